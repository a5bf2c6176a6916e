"""The project in the folder `project`, with gunicorn and the worker command."""

import json
import re
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import django
import pytest
from asgiref.sync import async_to_sync
from conftest import WAIT, until
from django.core.exceptions import ImproperlyConfigured
from django.core.management import CommandError, call_command
from django.db import connection, transaction
from django.test import TestCase, override_settings
from project.api import default_task_backend, exceptions

import gearmesh
from gearmesh.django import Backend, get_app, using
from gearmesh.testing import record, run_steps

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


def configured(backend="gearmesh.django.Backend", **options):
    return override_settings(TASKS={"default": {"BACKEND": backend, "OPTIONS": options}})


def finished(result):
    until(lambda: result.refresh() or result.is_finished)
    return result


def test_results(tasks, start):
    waiting = tasks.add.using(queue_name="slow", priority=-5).enqueue(1, y=2)
    deferred = tasks.add.using(run_after=datetime(2099, 1, 1, tzinfo=UTC)).enqueue(0, 0)
    worker = work(start, "--queue", "default", "--name", "w1")

    result = finished(tasks.add.enqueue("x" * 600_000, "y"))
    assert (result.status, result.worker_ids, len(result.return_value)) == ("SUCCESSFUL", ["w1"], 600_001)
    assert result.enqueued_at <= result.started_at <= result.finished_at
    assert finished(tasks.shout.enqueue("hey")).return_value == "HEY"
    assert [finished(tasks.query.enqueue()).return_value for _ in range(2)] == [False, False]

    result = finished(tasks.price.enqueue())
    assert (result.status, result.attempts, result.errors) == ("SUCCESSFUL", 1, [])
    with pytest.raises(gearmesh.InvalidPayload, match=r"has succeeded: .*total: Decimal would arrive as str"):
        _ = result.return_value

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
    assert [tasks.disconnect.run(timeout=WAIT) for _ in range(2)] == [None, None]
    if connection.vendor == "postgresql":
        session = finished(tasks.keep_connection.enqueue()).return_value
        connection.cursor().execute("SELECT pg_terminate_backend(%s, 60000)", [session])
        assert finished(tasks.query.enqueue()).status == "SUCCESSFUL"
    assert finished(using(tasks.hang, run_timeout=0.3).enqueue()).status == "FAILED"
    assert finished(tasks.leave.enqueue()).status == "FAILED"
    assert tasks.add.get_result(deferred.id).task == deferred.task
    slow = work(start, "--queue", "slow")
    assert tasks.add.get_result(finished(waiting).id).task.priority == -5
    assert "slow/store.tasks.add" in slow.output() and "disconnect" not in slow.output()
    result = default_task_backend.get_result(waiting.id)
    assert (result.task.queue_name, result.args, result.kwargs, result.return_value) == (
        "slow",
        [1],
        {"y": 2},
        3,
    )


def test_empty_queues_allow_any_name(tasks, app, start, monkeypatch):
    monkeypatch.setenv("QUEUES", "")
    foreign = app.declare("slow/os.system").submit({"args": ["true"]})
    work(start, "--processes", 1)
    assert finished(tasks.add.enqueue(1, 1)).return_value == 2
    assert finished(tasks.add.using(queue_name="slow").enqueue(1, 2)).return_value == 3
    assert foreign.info().state == "queued"


def test_all_functions(tasks, app, start):
    work(start, "--queue", "slow", "--all-functions")
    assert app.declare("disconnect").run(timeout=WAIT) is None


def test_a_job_that_is_submitted_by_name_has_the_options_of_its_task(tasks, app, start):
    worker, job = work(start), app.declare("default/store.tasks.divide").submit({"args": [1, 0]})
    with pytest.raises(gearmesh.JobFailed):
        job.result(timeout=WAIT)
    assert len(job.info().attempts) == 1 and "of its definition" not in worker.output()


def test_tasks_have_handlers_of_failures(tasks, app, start, monkeypatch):
    monkeypatch.setenv("ON_FAILURE", "common")
    monkeypatch.setenv("ON_FAILURE_OF_DIVIDE", "own")
    work(start)
    for handler, result in (("own", tasks.divide.enqueue(1, 0)), ("common", tasks.add.enqueue(1, "a"))):
        assert finished(result).status == "FAILED"
        assert [job.metadata["gearmesh-failed-job"] for job in app.jobs(function=handler)] == [result.id]


def test_only_tasks_have_results(tasks, app):
    foreign = app.declare("default/os.system").submit({"args": ["true"]})
    for result_id in ("", "17", "0" * 26, foreign.id):
        with pytest.raises(exceptions.TaskResultDoesNotExist):
            default_task_backend.get_result(result_id)


def test_task_finished_agrees_with_the_result(tasks, start):
    worker = work(start, "--processes", 1)
    first = tasks.add.enqueue(1, 2)
    results = [first, using(tasks.total, after=first).enqueue(), tasks.flaky.enqueue()]
    results += [
        using(tasks.outlast, run_timeout=1).enqueue(),
        tasks.divide.enqueue(1, 0),
        tasks.crash.enqueue(),
    ]
    assert [finished(result).status for result in results] == ["SUCCESSFUL"] * 3 + ["FAILED"] * 3
    assert results[1].return_value == 3
    worker.terminate()
    assert worker.wait(WAIT) == 0
    announced = re.findall(r"finished (\w+) (\w+)", worker.output())
    assert sorted(announced) == sorted((result.id, result.status) for result in results)


def test_the_immediate_backend(tasks):
    with configured(f"{exceptions.__package__}.backends.immediate.ImmediateBackend"):
        assert using(tasks.total, after=tasks.add.enqueue(1, 2), attempts=3).enqueue().return_value == 3
        failed = tasks.divide.enqueue(1, 0)
        assert using(tasks.add, after=failed).enqueue(1, 1).status == "FAILED"
        assert using(tasks.add, after=gearmesh.After(failed, "failed")).enqueue(1, 1).return_value == 2
        assert isinstance(get_app(), gearmesh.App)
    with pytest.raises(LookupError):
        gearmesh.current_context()


def test_the_outbox(tasks, app, relay):
    with configured(OUTBOX="default", TASK_OPTIONS={"store.tasks.add": {"key": lambda call: call.args[0]}}):
        with transaction.atomic():
            undone = tasks.add.enqueue(0, 0)
            app.declare("typed").submit_in_transaction(connection.connection)
            transaction.set_rollback(True)
        with transaction.atomic():
            old, first = tasks.add.enqueue(1, 1), tasks.add.using(priority=7).enqueue(2, 2)
            second = using(tasks.total, after=[old, first]).enqueue()
            rejected = using(tasks.total, after=undone).enqueue()
            app.declare("typed").submit_in_transaction(connection)
        connection.cursor().execute("UPDATE gearmesh_outbox SET created_at = '2020-01-01' WHERE key = '1'")
        waiting = tasks.add.get_result(first.id)
        assert (waiting.status, waiting.args, waiting.task.priority) == ("READY", [2, 2], 7)
        with pytest.raises(exceptions.TaskResultDoesNotExist):
            undone.refresh()
        relay()
        assert "NOT_FOUND" in finished(rejected).errors[0].traceback
        connection.cursor().execute(
            "DELETE FROM gearmesh_outbox WHERE error IS NOT NULL AND retry_at IS NULL"
        )
        until(lambda: len([*app.jobs()]) == 4)
        assert app.job(first.id).info().key == "2"
        for job in app.jobs(function="default/store.tasks.add"):
            app.job(job.id).cancel()
        assert [finished(result).status for result in (old, first, second)] == ["FAILED"] * 3


def test_a_step_cannot_be_inside_a_transaction(tasks, app):
    @app.function("f")
    def handler(step: gearmesh.Steps):
        step.run("around", transaction.atomic(lambda: None))
        with transaction.atomic():
            step.run("within", list)

    atomics = TestCase._enter_atomics()
    report = run_steps(handler)
    TestCase._rollback_atomics(atomics)
    assert report.steps == ["around"] and '"within": it is inside a transaction' in str(report.error)


def test_a_typed_function_does_not_bypass_the_outbox(tasks, app, database):
    with configured(OUTBOX="default"), get_app() as own:
        typed = own.declare("typed", unique="u")
        calls = [typed.submit, partial(typed.run, timeout=0), partial(typed.submit_many, [1])]
        calls += [async_to_sync(typed.asubmit), partial(typed.send_or_start, "m", 1)]
        for call in calls:
            with transaction.atomic(), pytest.raises(RuntimeError, match="submit_in_transaction"):
                call()
        for outside in connection, connection.connection:
            with pytest.raises(ValueError, match="in no transaction"):
                typed.submit_in_transaction(outside)
        assert [*app.jobs()] == []
        with transaction.atomic():
            transaction.on_commit(typed.submit)
        assert len([*app.jobs()]) == 1
        with record(own) as recording, transaction.atomic():
            assert tasks.add.enqueue(1, 2).id == recording.jobs[0].id


def test_another_backend_reaches_no_cluster(tasks, app, monkeypatch):
    monkeypatch.setattr(get_app()._handlers, "definitions", {})
    typed = get_app().function("typed")(lambda: None)
    job = typed.submit()
    with configured(f"{exceptions.__package__}.backends.immediate.ImmediateBackend"):
        for call in typed.submit, job.cancel, partial(job.signal, "go"), gearmesh.Worker(get_app()).start:
            with pytest.raises(RuntimeError, match="ImmediateBackend"):
                call()
        with record(get_app()) as recording:
            typed.submit()
        assert len(recording.jobs) == 1
    assert [one.state for one in app.jobs()] == ["queued"]


def test_wrong_arguments_are_named(tasks):
    with pytest.raises(TypeError, match=r"argument y of store\.tasks\.add"):
        tasks.add.enqueue(1, y=datetime.now())
    with pytest.raises(gearmesh.InvalidPayload, match=r"kwargs\.y: JSON has no nan"):
        tasks.add.enqueue(1, y=float("nan"))
    schedules = {"sum": {"task": "store.tasks.add", "args": [1], "every": 60}}
    with configured(SCHEDULES=schedules), pytest.raises(CommandError, match=r"\['sum'\]: missing .* 'y'"):
        call_command("gearmesh_schedules", "store")


def test_reload(tasks, app, start, tmp_path):
    pytest.importorskip("watchfiles")
    source = "import gearmesh\napp = gearmesh.App()\napp.function('version')(lambda: {})"
    (tmp_path / "jobs.py").write_text(source.format(1))
    worker = start("-m", "gearmesh", "work", "jobs", "--reload", cwd=tmp_path)
    assert app.declare("version").run(timeout=WAIT) == 1
    (tmp_path / "jobs.py").write_text(source.format(22))
    until(lambda: app.declare("version").run(timeout=WAIT) == 22)
    worker.terminate()
    assert worker.wait(WAIT) == 0


@pytest.mark.parametrize(
    "flags", [["--preload", "--workers", 2, "--threads", 2], ["--worker-class", "gevent"]]
)
def test_gunicorn(flags, tasks, start):
    pytest.importorskip("gunicorn")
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


def test_greenlets_share_their_calls(app, start):
    pytest.importorskip("gevent")
    script = """
import gevent.monkey; gevent.monkey.patch_all()
import gearmesh, gevent.pool
app = gearmesh.App()
@app.function("same")
def same(number: int, step: gearmesh.Steps) -> int:
    return step.run("one", lambda: number)
with gearmesh.Worker(app, concurrency=5):
    assert gevent.pool.Pool(5).map(same.run, range(20)) == list(range(20))
    assert gevent.pool.Pool(5).map(gearmesh.Job.result, same.submit_many(range(20))) == list(range(20))
"""
    assert start("-c", script).wait(WAIT) == 0


def test_a_task_with_a_new_argument_waits_for_a_new_worker(tasks, start):
    work(start)
    newer = [tasks.add.enqueue(1, 2, 3), tasks.shout.enqueue("a", times=2), tasks.book.enqueue(1, note="")]
    for result in newer:
        until(lambda id=result.id: get_app().job(id).info().state == "scheduled")
    for result in (tasks.add.enqueue(1), tasks.book.enqueue("1")):
        assert finished(result).errors[0].exception_class is TypeError


def test_wrong_settings_are_explained(tasks, start):
    with pytest.raises(ImproperlyConfigured, match=r"TASKS\['other'\].*ENDPOINT: unknown option"):
        Backend("other", {"OPTIONS": {"ENDPOINT": "n1:7730"}})
    with pytest.raises(ImproperlyConfigured, match="OUTBOX: unknown option"):
        Backend("other", {"OUTBOX": "default"})
    with pytest.raises(ImproperlyConfigured, match="did you mean attempts"):
        Backend("other", {"OPTIONS": {"JOB_OPTIONS": {"atempts": 2}}})
    worker = work(start, "--queue", "quick")
    assert worker.wait(WAIT) == 1
    assert "--queue: expected one of default, slow, not 'quick'" in worker.output()
