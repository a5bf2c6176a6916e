"""Waits for the results of existing jobs that share a stream."""

import asyncio
import contextlib
import signal
import threading

import pytest
from conftest import WAIT, Line, until

import gearmesh
from gearmesh import Worker, _run_stream
from gearmesh._run_stream import WaitStream


def run(main):
    return asyncio.run(asyncio.wait_for(main, WAIT))


def threads(name):
    return sum(thread.name == f"gearmesh-{name}" for thread in threading.enumerate())


async def waiting(app, jobs):
    """Starts a wait for each job. Returns the tasks when the stream has sent all that it may."""
    tasks = [asyncio.create_task(job.aresult()) for job in jobs]
    waits, count = app._submitter().waits, min(len(jobs) - 1, _run_stream._CALLS_MAX)
    await asyncio.to_thread(until, lambda: waits._stream and len(waits._stream._calls) == count)
    return tasks


@pytest.fixture
def echo(app):
    return app.function("echo")(lambda number: number)


def test_waits_share_a_stream_and_get_their_own_outcomes(app, streams):
    @app.function("fill")
    def fill(size: int) -> bytes:
        if size < 0:
            raise gearmesh.PermanentError("negative")
        return bytes(size)

    sizes = [*range(_run_stream._CALLS_MAX + 100), 3_000_000]

    async def main():
        before = threads("call")
        tasks = await waiting(app, fill.submit_many([*sizes, -1]))
        assert threads("call") <= before + 1
        async with Worker(app):
            return await asyncio.gather(*tasks, return_exceptions=True)

    *results, failed = run(main())
    assert list(map(len, results)) == sizes
    assert failed.failure.message == "negative"
    assert streams["JobService/WatchJob"] == 1
    until(lambda: not threads("runs"))


def test_a_wait_that_fails_or_gives_up_leaves_the_others(app, echo, streams, monkeypatch):
    monkeypatch.setattr(_run_stream, "_CALLS_MAX", 2)
    first, second, idle = *echo.submit_many([1, 2]), app.declare("idle").submit()

    async def main():
        *tasks, cancelled = await waiting(app, [first, second, idle])
        cancelled.cancel()
        for timeout in (0, 0.1):
            with pytest.raises(gearmesh.TimedOut):
                await idle.aresult(timeout)
            with pytest.raises(gearmesh.TimedOut):
                await asyncio.to_thread(idle.result, timeout)
        # These need the place of the waits that have given up.
        for id, reason in [(app._transport().new_id(), "NOT_FOUND"), ("not an id", "INVALID_FIELD")]:
            with pytest.raises(gearmesh.GearmeshError) as refused:
                await echo.job(id).aresult()
            assert refused.value.reason == reason
        async with Worker(app):
            assert await asyncio.to_thread(first.result) == 1
            return await asyncio.gather(*tasks)

    assert run(main()) == [1, 2]
    assert streams["JobService/WatchJob"] <= 4


def test_closing_the_app_ends_its_waits(app, echo):
    async def main():
        tasks = await waiting(app, echo.submit_many(range(3)))
        app.close()
        return await asyncio.gather(*tasks, return_exceptions=True)

    assert [error.reason for error in run(main())] == ["CLOSED"] * 3


@pytest.mark.parametrize("is_silent", [False, True])
def test_waits_leave_a_lost_or_silent_node(app, echo, endpoint, is_silent):
    ids, lines = [job.id for job in echo.submit_many(range(5))], [Line(endpoint), Line(endpoint)]

    async def main(client):
        tasks = await waiting(client, list(map(client.job, ids)))
        line = lines[client._transport().current]
        line.is_silent = is_silent
        if not is_silent:
            line.close()
        async with Worker(app):
            return await asyncio.gather(*tasks)

    endpoints = [line.endpoint for line in lines]
    with contextlib.closing(lines[0]), contextlib.closing(lines[1]), gearmesh.App(endpoints) as client:
        assert run(main(client)) == list(range(5))


def test_a_new_token_gets_a_new_stream_and_earlier_waits_continue(app, echo, streams):
    tokens, ids = ["old"], [job.id for job in echo.submit_many(range(3))]

    async def main(client):
        jobs, waits = list(map(client.job, ids)), client._submitter().waits
        tasks = await waiting(client, jobs[:2])
        tokens.append("new")
        client._transport().renew()
        tasks.append(asyncio.create_task(jobs[2].aresult()))
        await asyncio.sleep(0)
        assert ("authorization", "Bearer new") in waits._stream.route[1]
        async with Worker(app):
            return await asyncio.gather(*tasks)

    with gearmesh.App(token=lambda: tokens[-1]) as client:
        assert run(main(client)) == [0, 1, 2]
    assert streams["JobService/WatchJob"] == 1
    until(lambda: not threads("runs"))


@pytest.mark.parametrize("method", ["CallService/Unknown", "JobService/SubmitStream"], ids=["absent", "mute"])
def test_waits_have_their_own_calls_if_the_stream_has_no_first_message(
    app, echo, streams, monkeypatch, method
):
    monkeypatch.setattr(WaitStream, "_method", method)
    monkeypatch.setattr(_run_stream, "_OPEN_SECONDS", WAIT if method.endswith("Unknown") else 0.1)
    jobs, waits = echo.submit_many(range(3)), app._submitter().waits

    async def main():
        tasks = [asyncio.create_task(job.aresult()) for job in jobs[:2]]
        await asyncio.to_thread(until, lambda: streams["JobService/WatchJob"] == 2)
        declined = waits._stream
        tasks.append(asyncio.create_task(jobs[2].aresult()))
        await asyncio.sleep(0)
        assert waits._stream is declined and not declined._calls
        async with Worker(app):
            return await asyncio.gather(*tasks)

    assert run(main()) == [0, 1, 2]


def test_a_process_can_fork_after_its_waits_and_exit_during_them(app, echo, start):
    script = """
import asyncio, os, threading, time, gearmesh
app = gearmesh.App()
async def results():
    return await asyncio.gather(*(job.aresult() for job in app.declare("echo").submit_many(range(5))))
assert asyncio.run(results()) == list(range(5))
if not (child := os.fork()):
    os._exit(asyncio.run(results()) != list(range(5)))
assert os.waitpid(child, 0)[1] == 0

idle, waits = app.declare("idle").submit(), app._submitter().waits
def report():
    while not waits._stream or len(waits._stream._calls) < 2:
        time.sleep(0.01)
    print("waiting", flush=True)
for target in (idle.result, idle.result, report):
    threading.Thread(target=target, daemon=True).start()
try:
    idle.result()
except KeyboardInterrupt:
    print("interrupted")
"""
    with Worker(app):
        process = start("-c", script)
        until(lambda: "waiting" in process.output() or process.poll() is not None)
    process.send_signal(signal.SIGINT)
    assert process.wait(WAIT) == 0
    assert process.output().endswith("interrupted\n")
