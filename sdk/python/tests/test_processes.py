"""The worker command, child processes, signals and forks."""

import os
import signal
import time
from pathlib import Path

import pytest
import shop
from conftest import WAIT, until

import gearmesh
from gearmesh._worker import processes


@pytest.fixture(autouse=True)
def namespace(app):
    yield
    shop.app.close()


def work(start, *flags):
    return start("-m", "gearmesh", "work", "shop:app", *flags)


def pids(folder, job):
    return [int(file.name.partition("-")[2]) for file in folder.glob(f"{job.id}-*")]


def has_ended(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "Z"
    except OSError:
        return True


def test_children_run_the_handlers_and_a_crash_costs_one_attempt(start, tmp_path):
    worker = work(start, "--processes", 2)
    data = os.urandom(600_000)
    assert shop.echo.run(data, timeout=WAIT) == data
    job = shop.pid.submit()
    assert job.result(WAIT) != worker.pid
    assert job.info().log == "in a handler\n"
    job = shop.crash.submit()
    assert job.result(WAIT) == 2
    assert job.info().attempts[0].failure.code == "PROCESS_DIED"

    jobs = shop.wait.submit_many([tmp_path, tmp_path])
    children = [until(lambda job=job: pids(tmp_path, job))[0] for job in jobs]
    assert len(set(children)) == 2
    # As systemd does, the signal goes to all processes.
    for pid in (worker.pid, *children):
        os.kill(pid, signal.SIGTERM)
    until(lambda: "stopping" in worker.output())
    (tmp_path / "end").touch()
    assert [job.result(WAIT) for job in jobs] == [1, 1]
    assert worker.wait(WAIT) == 0
    assert all(map(has_ended, children)) and "Traceback" not in worker.output()


def test_a_handler_that_ignores_its_cancellation_is_killed(tmp_path, monkeypatch):
    monkeypatch.setattr(processes, "KILL_SECONDS", 0.2)
    with gearmesh.Worker(shop.app, processes=1, concurrency=2):
        stubborn, neighbour = shop.wait.submit_many([tmp_path, tmp_path])
        [child] = until(lambda: pids(tmp_path, stubborn))
        until(lambda: pids(tmp_path, neighbour))
        stubborn.cancel(grace=0)
        until(lambda: len(pids(tmp_path, neighbour)) == 2)
        assert has_ended(child)
        (tmp_path / "end").touch()
        assert neighbour.result(WAIT) == 1


def test_a_run_timeout_ends_a_c_call_that_keeps_the_gil_and_its_commands(monkeypatch, tmp_path):
    monkeypatch.setattr(processes, "KILL_SECONDS", 0.2)
    with gearmesh.Worker(shop.app, processes=1):
        job = shop.convert.using(run_timeout=2).submit(tmp_path)
        with pytest.raises(gearmesh.JobFailed, match="TIMEOUT"):
            job.result(WAIT)
        until(lambda: all(map(has_ended, pids(tmp_path, job))))
        assert shop.echo.run(b"next", timeout=WAIT) == b"next"


def test_a_second_signal_returns_the_jobs_and_children_end_with_their_parent(start, tmp_path):
    worker = work(start, "--stop-timeout", 1000)
    job = shop.wait.submit(tmp_path)
    until(lambda: pids(tmp_path, job))
    worker.send_signal(signal.SIGINT)
    until(lambda: "stopping" in worker.output())
    while job.info().state == "running":
        worker.send_signal(signal.SIGINT)
        time.sleep(0.3)
    worker.wait(WAIT)
    assert (job.info().state, job.info().attempt) == ("queued", 0)

    worker = work(start, "--processes", 1, "--concurrency", 2)
    [child] = until(lambda: set(pids(tmp_path, job)) - {pid for pid in pids(tmp_path, job) if has_ended(pid)})
    busy = shop.convert.submit(tmp_path)
    [command] = until(lambda: pids(tmp_path, busy))
    worker.kill()
    until(lambda: has_ended(child) and has_ended(command))


def test_children_are_recycled_and_run_their_hooks(start):
    worker = work(start, "--processes", 1, "--max-jobs-per-child", 2, "--max-mib-per-child", 200)
    a, b, c, d = [job.result(WAIT) for job in shop.leak.submit_many([0, 0, 200, 0])]
    assert a == b != c != d
    until(lambda: has_ended(a) and has_ended(c))
    worker.terminate()
    assert worker.wait(WAIT) == 0
    assert all(
        worker.output().count(f"{end} of {pid}\n") == 1 for end in ("start", "stop") for pid in (a, c, d)
    )


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["nowhere:app"], "there is no module nowhere"),
        (["shop.py"], "expected the name of a module"),
        (["shop:pid"], "has no gearmesh.App named pid"),
        (["shop", "--function", "pod"], "'pod' has no handler; the app has pid, echo"),
    ],
)
def test_the_command_explains_wrong_arguments(start, arguments, message):
    worker = start("-m", "gearmesh", "work", *arguments)
    assert worker.wait(WAIT) == 2
    assert message in worker.output() and "Traceback" not in worker.output()


def test_a_child_that_cannot_load_the_app_stops_the_worker(start, tmp_path):
    (tmp_path / "fragile.py").write_text(
        "import multiprocessing, gearmesh\n"
        "assert multiprocessing.parent_process() is None\n"
        "app = gearmesh.App()\n"
        "app.function('f')(lambda: None)\n"
    )
    worker = start("-m", "gearmesh", "work", "fragile", "--processes", 1, cwd=tmp_path)
    assert worker.wait(WAIT) == 1
    assert "before it had loaded the app" in worker.output()


def test_forks_directly_after_a_wait(start):
    script = """
import contextlib, gearmesh, os, shop
for _ in range(200 if "TEST_LONG" in os.environ else 3):
    job = shop.pid.submit()
    job.cancel()
    with contextlib.suppress(gearmesh.JobFailed):
        job.result()
    if os.fork() == 0:
        shop.pid.submit()
        os._exit(0)
    assert os.wait()[1] == 0
"""
    assert start("-c", script).wait(WAIT) == 0


def test_forks_directly_after_concurrent_runs(start):
    script = """
import asyncio, os, shop
async def runs():
    await asyncio.gather(*(shop.pid.arun(timeout=0.05) for _ in range(5)), return_exceptions=True)
for _ in range(200 if "TEST_LONG" in os.environ else 3):
    asyncio.run(runs())
    if os.fork() == 0:
        shop.pid.submit()
        asyncio.run(runs())
        os._exit(0)
    assert os.wait()[1] == 0
"""
    assert start("-c", script).wait(WAIT) == 0


def test_ctrl_c_ends_a_program_whose_runs_share_a_stream(app, start):
    script = """
import shop, signal, threading, time
signal.signal(signal.SIGINT, signal.default_int_handler)
for _ in range(2):
    threading.Thread(target=shop.pid.run, daemon=True).start()
while len(list(shop.app.jobs())) < 2:
    time.sleep(0.02)
shop.pid.run()
"""
    program = start("-c", script)
    until(lambda: len(list(app.jobs())) == 3)
    program.send_signal(signal.SIGINT)
    assert program.wait(WAIT) == -signal.SIGINT
    assert program.output().strip().endswith("KeyboardInterrupt")


def test_a_program_can_end_without_stopping_its_worker(start):
    assert (
        start("-c", "import gearmesh, shop; gearmesh.Worker(shop.app, processes=1).start()").wait(WAIT) == 0
    )


def test_a_fork_without_the_support_of_grpc_fails_instead_of_hanging(start):
    script = "import os, shop\nshop.pid.submit()\nif os.fork(): os.wait()\nelse: shop.pid.submit()"
    program = start("-c", script, GRPC_ENABLE_FORK_SUPPORT="0")
    until(lambda: "GRPC_ENABLE_FORK_SUPPORT is 0" in program.output())


def test_each_job_on_the_main_thread_begins_with_the_context_of_its_module(app, start):
    start("-m", "gearmesh", "work", "shop", "--processes", 1, PRECISION="3")
    assert [app.declare("third").run(timeout=WAIT) for _ in range(2)] == ["0.333"] * 2
