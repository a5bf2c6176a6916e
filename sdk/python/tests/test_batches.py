"""Batch handlers: their types, middleware and processes. The conformance suite has the rules of all SDKs."""

import asyncio
import contextvars
import os
from dataclasses import dataclass

import pytest
from conftest import WAIT, until

import gearmesh
from gearmesh import BatchContext, BatchJob
from gearmesh.testing import run_batch, run_handler

NEVER = 3_000


@dataclass
class Doc:
    id: int


def test_types_middleware_and_reports():
    app, tenant, seen = gearmesh.App(), contextvars.ContextVar("tenant", default=None), []

    @app.around_handler
    def with_tenant(ctx):
        tenant.set(ctx.lease_token)
        try:
            yield
        finally:
            seen.append(tenant.get())

    @app.batch("copy", size=3, wait=1)
    def copy(jobs: list[BatchJob[Doc]]) -> list[Doc | Exception]:
        seen.append(tenant.get())
        jobs[0].ctx.log("first")
        return [job.input if job.input.id else gearmesh.Snooze(5) for job in jobs]

    first, second = run_batch(copy, [Doc(1), Doc(0)])
    assert (first.result, first.log, second.outcome, second.log) == (Doc(1), ["first"], "snoozed", [])
    assert seen == [None, 1, 0]
    with pytest.raises(gearmesh.InvalidPayload):
        run_batch(copy, ["no document"])
    with pytest.raises(TypeError, match="use run_batch"):
        run_handler(copy, Doc(1))


def test_a_failure_of_the_whole_batch_is_logged_once_and_final_only_for_a_single_job(caplog):
    @gearmesh.App().batch("refuse", size=3, wait=1)
    async def refuse(jobs):
        raise gearmesh.PermanentError("no")

    assert [report.retryable for report in run_batch(refuse, [1, 2, 3])] == [True] * 3
    assert ["with its batch of 3" in line for line in caplog.messages] == [True]
    assert [report.retryable for report in run_batch(refuse, [1])] == [False]


def test_the_class_of_an_exception_is_no_result():
    @gearmesh.App().batch("mixed", size=2, wait=1)
    def mixed(jobs):
        return [ValueError, 7]

    assert [report.outcome for report in run_batch(mixed, [1, 2])] == ["failed", "succeeded"]


def test_mistakes_are_named():
    def worker_of(handler, **options):
        app = gearmesh.App()
        app.batch("f", **{"size": 2, "wait": 1, **options})(handler)
        gearmesh.Worker(app)

    def handles(jobs: list[gearmesh.Job[Doc]]): ...
    def no_list(jobs: list[BatchJob[Doc]]) -> None: ...
    def with_context(jobs, ctx: gearmesh.Context): ...

    for field, value in [("size", 0), ("size", 1.5), ("wait", -1), ("wait", 4_000), ("wait_ms", 1)]:
        with pytest.raises((TypeError, ValueError), match=f"^{field}: "):
            worker_of(lambda jobs: [], **{field: value})
    for handler, text in [
        (handles, r"must take list\[gearmesh.BatchJob"),
        (no_list, r"must return list\[Result"),
        (with_context, "optionally a BatchContext"),
    ]:
        with pytest.raises(TypeError, match=text):
            worker_of(handler)


def test_an_async_handler_shares_the_loop_of_the_hooks_and_is_cancelled_with_its_last_job(app):
    loops, running = [], []

    @app.around_process
    async def hook():
        loops.append(asyncio.get_running_loop())
        yield

    @app.batch("hold", size=2, wait=NEVER)
    async def hold(jobs: list[BatchJob[int]], batch: BatchContext) -> list[None]:
        loops.append(asyncio.get_running_loop())
        running.extend([batch, *jobs])
        await asyncio.sleep(NEVER)

    with gearmesh.Worker(app):
        jobs = hold.submit_many([1, 2])
        batch, first, _ = until(lambda: running)
        jobs[0].cancel()
        until(lambda: first.ctx.interruption)
        assert batch.interruption is None
        assert jobs[0].info().state == "running"
        jobs[1].cancel()
        until(lambda: all(job.info().state == "cancelled" for job in jobs))
        assert batch._task is None
    assert len(loops) == 2 and loops[0] is loops[1]


def test_a_large_payload_joins_its_batch(app):
    @app.batch("sizes", size=2, wait=NEVER)
    def sizes(jobs: list[BatchJob[bytes]]) -> list[list[int]]:
        return [[len(job.input) for job in jobs]] * len(jobs)

    with gearmesh.Worker(app):
        jobs = [sizes.submit(b"x" * 3_000_000), sizes.submit(b"y")]
        assert jobs[1].result(timeout=WAIT) == [3_000_000, 1]


def crashing_app():
    app = gearmesh.App()

    @app.batch("crash", size=40, wait=0.05, attempts=3, backoff=gearmesh.Backoff(initial=0.001))
    def crash(jobs: list[BatchJob[int]]) -> list[None]:
        if any(job.input == 0 for job in jobs):
            os._exit(3)
        return [None] * len(jobs)

    return app


def test_a_job_that_ends_its_process_fails_alone(app):
    jobs = app.declare("crash", int, None, attempts=3).submit_many(range(40))
    with gearmesh.Worker(crashing_app, processes=1, concurrency=2):
        with pytest.raises(gearmesh.JobFailed, match="exit code 3"):
            jobs[0].result(timeout=WAIT)
        assert [job.result(timeout=WAIT) for job in jobs[1:]] == [None] * 39
