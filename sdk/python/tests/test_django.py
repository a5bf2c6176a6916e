"""The project in the folder `project`, with gunicorn and the worker command."""

import json
import re
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path

import django
import pytest
from conftest import WAIT, until
from django.core.exceptions import ImproperlyConfigured
from django.tasks import default_task_backend
from django.tasks.exceptions import TaskResultDoesNotExist

import gearmesh
from gearmesh.django import Backend

PROJECT = Path(__file__).parent / "project"


@pytest.fixture
def tasks(app, tmp_path, monkeypatch):
    monkeypatch.setenv("DJANGO_SETTINGS_MODULE", "settings")
    monkeypatch.setenv("DATABASE", str(tmp_path / "db"))
    monkeypatch.syspath_prepend(PROJECT)
    django.setup()
    __import__("store.tasks")
    yield sys.modules["store.tasks"]
    default_task_backend.app.close()


def work(start, *flags):
    return start("-m", "django", "gearmesh_worker", *flags, cwd=PROJECT)


def finished(result):
    until(lambda: result.refresh() or result.is_finished)
    return result


def test_results(tasks, start):
    waiting = tasks.add.using(queue_name="slow", priority=-5).enqueue(1, y=2)
    deferred = tasks.add.using(run_after=datetime(2099, 1, 1, tzinfo=UTC)).enqueue(0, 0)
    worker = work(start, "--queue", "default", "--name", "w1")

    result = finished(tasks.add.enqueue("x" * 300_000, "y"))
    assert (result.status, result.worker_ids, len(result.return_value)) == ("SUCCESSFUL", ["w1"], 300_001)
    assert result.enqueued_at <= result.started_at <= result.finished_at
    assert finished(tasks.shout.enqueue("hey")).return_value == "HEY"
    assert [finished(tasks.query.enqueue()).return_value for _ in range(2)] == [False, False]

    result = finished(tasks.flaky.enqueue())
    assert (result.return_value, result.attempts) == (2, 2)
    assert [error.exception_class for error in result.errors] == [ConnectionResetError]
    result = finished(tasks.divide.enqueue(1, 0))
    assert (result.status, result.attempts, result.errors[0].exception_class) == (
        "FAILED",
        1,
        ZeroDivisionError,
    )
    assert "return x / y" in result.errors[0].traceback and "division by zero" in result.errors[0].traceback
    assert "division by zero" in worker.output()

    assert tasks.add.get_result(waiting.id).status == tasks.add.get_result(deferred.id).status == "READY"
    default_task_backend.app.job(deferred.id).cancel()
    assert finished(deferred).errors[0].exception_class is gearmesh.JobFailed
    work(start, "--queue", "slow")
    finished(waiting)
    result = default_task_backend.get_result(waiting.id)
    assert (result.task.queue_name, result.args, result.kwargs, result.return_value) == (
        "slow",
        [1],
        {"y": 2},
        3,
    )


def test_only_tasks_have_results(tasks, app):
    foreign = app.declare("default/os.system").submit({"args": ["true"]})
    for result_id in ("", "17", "0" * 26, foreign.id):
        with pytest.raises(TaskResultDoesNotExist):
            default_task_backend.get_result(result_id)


@pytest.mark.parametrize(
    "flags", [["--preload", "--workers", 2, "--threads", 2], ["--worker-class", "gevent"]]
)
def test_gunicorn(flags, tasks, start):
    options = ["--bind", "127.0.0.1:0", "--timeout", 0, "--no-control-socket"]
    server = start("-m", "gunicorn", *options, *flags, "wsgi", cwd=PROJECT)
    url = until(lambda: re.search(r"Listening at: (\S+)", server.output()))[1]
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def get(path):
        return json.load(direct.open(url + path, timeout=WAIT))

    with ThreadPoolExecutor() as pool:
        # Without a worker, both requests wait. The first must not block the second.
        blocked = [pool.submit(get, f"/wait/{n}") for n in range(2)]
        until(lambda: server.output().count("is waiting") == 2)
        work(start, "--processes", 1, "--concurrency", 2)
        assert [answer.result() for answer in blocked] == [1, 2]
        assert list(pool.map(get, [f"/wait/{n}" for n in range(8)])) == [*range(1, 9)]
    if "gevent" not in flags:
        assert default_task_backend.app.job(get("/enqueue/4")["id"]).result(WAIT) == 5


def test_wrong_settings_are_explained(tasks, start):
    with pytest.raises(ImproperlyConfigured, match=r"TASKS\['other'\].*ENDPOINT: unknown option"):
        Backend("other", {"OPTIONS": {"ENDPOINT": "n1:7730"}})
    with pytest.raises(ImproperlyConfigured, match="did you mean attempts"):
        Backend("other", {"OPTIONS": {"JOB_OPTIONS": {"atempts": 2}}})
    worker = work(start, "--queue", "quick")
    assert worker.wait(WAIT) == 1
    assert "--queue: expected one of default, slow, not 'quick'" in worker.output()
