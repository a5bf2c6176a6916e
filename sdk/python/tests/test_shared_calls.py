"""Jobs that share calls, and a line to the node that loses connections or damages bytes."""

import asyncio
import contextlib
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import WAIT, Line, until

import gearmesh
from gearmesh import Steps, Worker, _step_calls
from gearmesh._transport import Transport
from gearmesh.v1.worker_pb2 import RecordStepsRequest


@pytest.fixture
def line(app, endpoint, monkeypatch):
    """The calls of `app` use this line."""
    line = Line(endpoint)
    monkeypatch.setenv("GEARMESH_ENDPOINT", line.endpoint)
    yield line
    app.close()
    line.close()


async def accepted(app, runs):
    """Starts the runs, and returns their tasks when the node has all jobs."""
    tasks = [asyncio.create_task(run) for run in runs]
    await asyncio.to_thread(until, lambda: len(list(app.jobs())) == len(tasks))
    return tasks


def test_concurrent_runs_share_a_stream_and_get_their_own_outcomes(app, streams):
    @app.function("fill")
    def fill(size: int) -> bytes:
        if size < 0:
            raise gearmesh.PermanentError("negative")
        return bytes(size)

    async def main():
        tasks = await accepted(app, [fill.arun(size) for size in [*range(100), 3_000_000, -1]])
        with pytest.raises(gearmesh.GearmeshError) as refused:
            await fill.using(id="not an id").arun(1)
        assert (refused.value.reason, refused.value.in_doubt) == ("INVALID_FIELD", False)
        async with Worker(app):
            assert await asyncio.to_thread(fill.run, 2) == bytes(2)
            return await asyncio.gather(*tasks, return_exceptions=True)

    *results, failed = asyncio.run(asyncio.wait_for(main(), WAIT))
    assert list(map(len, results)) == [*range(100), 3_000_000]
    assert (failed.failure.message, failed.in_doubt) == ("negative", False)
    assert streams["JobService/RunJob"] <= 2 and not streams["JobService/WatchJob"]
    until(lambda: all(thread.name != "gearmesh-runs" for thread in threading.enumerate()))


def test_a_run_that_gives_up_leaves_its_job_and_the_other_runs(app):
    echo = app.function("echo")(lambda number: number)

    async def main():
        first, cancelled, last = await accepted(app, map(echo.arun, range(3)))
        cancelled.cancel()
        with pytest.raises(gearmesh.TimedOut) as late:
            await echo.arun(3, timeout=1)
        assert late.value.in_doubt and cancelled.cancelled()
        async with Worker(app):
            assert [await first, await last] == [0, 2]
            assert await echo.job(late.value.metadata["job_id"]).aresult() == 3

    asyncio.run(asyncio.wait_for(main(), WAIT))


def test_closing_the_app_ends_its_runs(app):
    async def main():
        tasks = await accepted(app, [app.declare("idle").arun() for _ in range(3)])
        app.close()
        return await asyncio.gather(*tasks, return_exceptions=True)

    errors = asyncio.run(asyncio.wait_for(main(), WAIT))
    assert [(error.reason, error.in_doubt) for error in errors] == [("CLOSED", True)] * 3


@pytest.mark.parametrize("is_accepted", [False, True])
def test_runs_outlast_their_stream(app, line, is_accepted):
    echo = app.function("echo")(lambda text: text)
    texts = [f"text-{number}" for number in range(20)]

    def cut_once(data):
        if b"text-9" in data:
            line.change = bytes
            line.cut()
        return data

    async def main():
        line.change = bytes if is_accepted else cut_once
        tasks = await accepted(app, map(echo.arun, texts))
        assert line.change is bytes
        if is_accepted:
            line.cut()
        async with Worker(app):
            return await asyncio.gather(*tasks)

    assert asyncio.run(asyncio.wait_for(main(), WAIT)) == texts
    assert len(list(app.jobs())) == len(texts)


def test_runs_leave_a_silent_node(app, endpoint):
    app.function("echo")(lambda number: number)
    lines = [Line(endpoint), Line(endpoint)]

    async def main(client):
        echo = client.declare("echo")
        tasks = await accepted(app, map(echo.arun, range(5)))
        lines[client._transport().current].is_silent = True
        tasks += [asyncio.create_task(echo.arun(number)) for number in range(5, 10)]
        async with Worker(app):
            return await asyncio.gather(*tasks)

    endpoints = [line.endpoint for line in lines]
    with contextlib.closing(lines[0]), contextlib.closing(lines[1]), gearmesh.App(endpoints) as client:
        assert asyncio.run(asyncio.wait_for(main(client), WAIT)) == list(range(10))
    assert len(list(app.jobs())) == 10


@pytest.mark.parametrize("is_cut", [False, True])
def test_jobs_share_the_calls_for_their_steps(app, line, monkeypatch, is_cut):
    count, sizes, actions, call = 8, [], Counter(), Transport.call
    together = threading.Barrier(count)
    monkeypatch.setattr(_step_calls, "_PATIENCE_SECONDS", WAIT)

    def delay_the_first(transport, method, request, *rest):
        if isinstance(request, RecordStepsRequest):
            sizes.append(len(request.steps))
            if len(sizes) == 1:
                calls = gearmesh.current_context()._step_calls
                until(lambda: sizes[0] + len(calls._open.steps if calls._open else ()) == count)
        return call(transport, method, request, *rest)

    def cut_once(data):
        if data.count(b"the-step") > 1:
            line.change = bytes
            line.cut()
        return data

    def act(number):
        actions[number] += 1
        together.wait(WAIT)
        return number

    @app.function("steps")
    def steps(number: int, step: Steps) -> int:
        value = step.run("the-step", act, number)
        step.sleep("replay", 0.001)
        return value

    monkeypatch.setattr(Transport, "call", delay_the_first)
    line.change = cut_once if is_cut else bytes
    with Worker(app, concurrency=count), ThreadPoolExecutor(count) as threads:
        assert list(threads.map(steps.run, range(count), timeout=WAIT)) == list(range(count))
    assert sum(sizes[:2]) >= count and line.change is bytes
    assert actions == Counter(range(count))


@pytest.mark.parametrize("letter", [b"p", b"r"], ids=["payload", "result"])
def test_an_upload_that_is_damaged_on_the_way_is_repeated(app, line, letter):
    @app.function("replace")
    def replace(data: bytes) -> bytes:
        return data.replace(b"p", b"r")

    def damage_once(data):
        if letter * 100 in data:
            line.change = bytes
        return data.replace(letter * 100, letter * 99 + b"!", 1)

    line.change = damage_once
    with Worker(app):
        result = replace.run(b"p" * 3_000_000, timeout=WAIT)
    assert line.change is bytes
    assert (len(result), set(result)) == (3_000_000, set(b"r"))
