"""A photo service: every function, option and field of the Python SDK in release 0.3.0.

Later versions run it as it stands. Its arguments are the command that starts `gearmesh`. It needs Django and OpenTelemetry.
"""

import asyncio
import logging
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import django
from django.conf import settings
from django.core.management import call_command
from opentelemetry.trace import NoOpTracerProvider

import gearmesh as gm
from gearmesh.django import Backend
from gearmesh.opentelemetry import instrument
from gearmesh.testing import RecordedJob, Recording, Report, arun_handler, local_node, record, run_handler

HOUR = timedelta(hours=1)
WAIT = 120
TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


@dataclass
class Photo:
    owner: str
    width: int


app = gm.App()
instrument(app, provider=NoOpTracerProvider())
logger = logging.getLogger("photos")
logger.addHandler(gm.JobLogHandler())
handled: list[str] = []
sleeping = threading.Event()


@app.around_submit
def stamp(job: gm.Submission) -> Iterator[None]:
    job.metadata["from"] = f"{job.namespace}/{job.function}/{job.key}"
    job.traceparent = job.traceparent or TRACE
    assert job.job_id == ""
    yield


@app.around_handler
def count(ctx: gm.Context) -> Iterator[None]:
    handled.append(ctx.function)
    yield


@app.function("resize", concurrency=2, attempts=3, key=lambda photo: photo.owner)
def resize(photo: Photo, ctx: gm.Context) -> int:
    tries = ctx.checkpoint
    ctx.check()
    ctx.progress(1, 2, message="loaded")
    ctx.log("width", photo.width)
    logger.warning("resized")
    ctx.send("chunk")
    ctx.save_checkpoint((tries or 0) + 1)
    if tries is None:
        raise gm.RetryLater(0.001, "cold", pause_key=True)
    return photo.width * tries


@app.function("album")
def album(_: None, ctx: gm.Context) -> list[int]:
    one: gm.Input[int]
    for one in ctx.inputs():
        assert (one.function, one.state, one.failure) == ("resize", "succeeded", None)
        assert one.job_id and one.metadata is not None
    return [one.result for one in ctx.inputs(resize)]


@app.function("total")
async def total(_: None, ctx: gm.Context) -> int:
    await ctx.asend(b"chunk")
    await ctx.asave_checkpoint("begun")
    return sum([one.result async for one in ctx.ainputs(resize)])


act: gm.Function[str, str] = app.declare("act", str, str, concurrency=4, priority="low")
#: No worker offers this function.
paper = app.declare("print", input=bytes, result=None)


@act.handle
def perform(what: str) -> str:
    ctx = gm.current_context()
    if what == "fail":
        raise gm.PermanentError("no film", code="NO_FILM", details=b"roll 7")
    if what == "snooze":
        raise gm.Snooze(HOUR, pause_key=True)
    if what == "release":
        raise gm.Release
    if what == "wait":
        try:
            sleeping.set()
            ctx.sleep(HOUR)
        except gm.Interrupted as interrupted:
            assert ctx.interruption is not None
            assert interrupted.grace >= 0 and interrupted.message == str(interrupted)
            return interrupted.reason
    assert ctx.job_id and ctx.lease_token > 0 and ctx.created_at < ctx.deadline
    assert (ctx.group_id, ctx.schedule_id, ctx.nominal_at, ctx.snoozes) == ("", "", None, 0)
    facts = [ctx.namespace, ctx.attempt, ctx.max_attempts, ctx.key, ctx.content_type, ctx.traceparent]
    return " ".join(map(str, [*facts, *sorted(ctx.metadata.values())]))


def error_of(kind: type[Exception], call: Callable[[], object]):
    try:
        call()
    except kind as error:
        return error
    raise AssertionError(f"no {kind.__name__}")


def run_jobs() -> None:
    assert resize.name == "resize" and resize.run(Photo("ada", 20), timeout=WAIT) == 20
    now = datetime.now(UTC)
    backoff = gm.Backoff(initial=1, max=HOUR, multiplier=2, jitter=0.5)
    options = gm.Options(key="bob", priority="high", run_at=now, start_deadline=now + HOUR, attempts=7)
    options |= gm.Options(backoff=backoff, run_timeout=HOUR, retention=3_600, unique="u", metadata={"k": "v"})
    options |= gm.Options(traceparent=TRACE, content_type="application/json")
    job: gm.Job[str] = act.using(**options).submit("tell")
    again = act.using(**options, id=job.id).submit("tell")
    assert (job.disposition, again.disposition) == ("created", "same-id")
    told = f"default 1 7 bob application/json {TRACE} default/act/bob v"
    assert act.job(job.id).result(timeout=WAIT) == app.job(job.id).result(WAIT) == told

    [resized] = resize.submit_many([Photo("ada", 5)], atomic=True)
    last: gm.Event = list(resized.events(timeout=WAIT))[-1]
    assert (last.kind, last.attempt, last.failure, last.progress, last.data) == ("ended", 2, None, None, b"")
    assert last.worker in ("studio", "")
    info: gm.JobInfo = resized.info()
    assert (info.id, info.function, info.state, info.key) == (resized.id, "resize", "succeeded", "ada")
    assert (info.attempt, info.failure, info.due_at, list(info.metadata)) == (2, None, None, ["from"])
    assert info.created_at <= info.finished_at and info.progress in (None, gm.Progress(1, 2, "loaded"))
    first: gm.Attempt = info.attempts[0]
    assert (first.number, first.worker, first.failure.message) == (1, "studio", "cold")
    assert first.log == info.log == "width 5\nresized\n" and first.started_at <= first.ended_at


def end_jobs() -> None:
    sleeping.clear()
    failed = error_of(gm.JobFailed, lambda: act.run("fail", timeout=WAIT))
    failure: gm.Failure = failed.failure
    assert (failure.code, failure.message, failure.details) == ("NO_FILM", "no film", b"roll 7")
    assert "perform" in failure.stack and failed.job_id

    waiting = act.submit("wait")
    assert error_of(gm.TimedOut, lambda: waiting.result(timeout=0.05)).reason == "TIMED_OUT"
    assert sleeping.wait(WAIT)
    waiting.cancel("enough", grace=HOUR)
    assert waiting.result(WAIT) == "cancelled"

    reused = error_of(gm.GearmeshError, lambda: act.using(id=waiting.id).submit("other"))
    assert (reused.reason, reused.in_doubt, reused.retry_after) == ("ID_REUSED", False, None)
    assert (
        len(error_of(gm.BatchError, lambda: act.using(after=app.group("none")).submit_many("ab")).results)
        == 2
    )
    error_of(gm.InvalidPayload, lambda: resize.using(key="k").submit(object()))
    made = gm.GearmeshError("full", "LIMIT_REACHED", in_doubt=True, metadata={"limit": "x"}, retry_after=1)
    assert made.metadata == {"limit": "x"}


def join_jobs() -> None:
    for rule, disposition in [
        (gm.Debounce("a", HOUR, max_delay=2 * HOUR), "replaced"),
        (gm.Unique("b", scope="waiting", replace=True, max_delay=HOUR), "replaced"),
        (gm.Unique(key=len, window=HOUR, from_end=True), "coalesced"),
    ]:
        first, second = paper.using(unique=rule).submit_many([b"1", b"2"])
        assert (second.id, second.disposition) == (first.id, disposition)


def group_jobs() -> None:
    everything: gm.Group = app.group("all")
    assert everything.create().state == "open"
    lasting = {"idle_timeout": HOUR, "retention": HOUR}
    with app.group(name="Summer", parent=everything, keep=True, fail_fast=True, **lasting) as summer:
        first, _ = resize.using(group=summer).submit_many([Photo("ada", 1), Photo("bob", 2)])
    cleanup = paper.using(after=[gm.After(first, on="failed")]).submit(b"")
    assert album.using(after=summer).run(timeout=WAIT) == [1, 2]
    info: gm.GroupInfo = summer.wait(timeout=WAIT)
    assert (info.id, info.state, info.jobs, info.succeeded) == (summer.id, "succeeded", 2, 2)
    assert (info.live, info.failed, info.skipped, cleanup.info().state) == (0, 0, 0, "cancelled")
    assert summer.close().state == "succeeded"
    assert everything.cancel().state == everything.info().state == "cancelled"


def schedule_jobs() -> None:
    start = datetime.now(UTC) + 24 * HOUR
    timing = {"cron": "30 2 * * *", "time_zone": "Europe/Berlin", "overlap": "skip", "jitter": 60}
    timing |= {"start_at": start, "end_at": start + 900 * HOUR, "catch_up_max": 2, "catch_up_window": HOUR}
    nightly: gm.Schedule = paper.schedule(b"x", **timing, gap="skip", fold="both")
    declared = {"a": paper.schedule(b"x", every=HOUR, paused=True), "b": nightly}
    assert app.apply_schedules("photos", declared).created == ["a", "b"]
    assert app.apply_schedules("photos", {}, dry_run=True, allow_empty=True).removed == ["a", "b"]
    declared["a"] = paper.schedule(b"y", every=HOUR, paused=True)
    changes: gm.ScheduleChanges = asyncio.run(app.aapply_schedules("photos", declared, dry_run=False))
    assert (changes.changed, changes.unchanged) == (["a"], ["b"])


async def with_asyncio() -> None:
    async with gm.Worker(app, functions=["resize"]) as worker:
        worker.offer(["resize", "total"])
        async with app.group(keep=True) as group:
            await resize.using(group=group).asubmit_many([Photo("ada", 3), Photo("bob", 4)], atomic=False)
        assert await total.using(after=group).arun(timeout=WAIT) == 7
        assert (await group.await_end(WAIT)) == (await group.ainfo()) == (await group.aclose())
    other = app.group()
    await other.acreate()
    job = await paper.using(group=other, delay=HOUR).asubmit(b"")
    await job.acancel("enough", grace=1)
    assert [event.kind async for event in job.aevents(WAIT)][-1] == "ended"
    assert (await job.ainfo()).state == (await other.acancel()).state == "cancelled"

    running = asyncio.create_task(gm.Worker(app, functions=["resize"]).arun())
    assert await (await resize.asubmit(Photo("ada", 6))).aresult(timeout=WAIT) == 6
    running.cancel()
    await asyncio.wait([running])


def with_command(endpoint: str) -> None:
    flags = ["--processes", "1", "--concurrency", "2", "--function", "resize", "--stop-timeout", "5"]
    command = [sys.executable, "-m", "gearmesh", "work", "program:app", *flags]
    with subprocess.Popen(command, cwd=os.path.dirname(__file__)) as worker:
        try:
            with gm.App([endpoint], namespace="default", timeout=WAIT) as other:
                assert other.declare("resize").run({"owner": "ada", "width": 8}, timeout=WAIT) == 8
        finally:
            worker.send_signal(signal.SIGTERM)
    assert worker.returncode == 0

    tls = gm.TLS(ca=None, cert=None, key=None, server_name="localhost")
    secure = gm.App(endpoint, token=lambda: "secret", tls=tls, timeout=0.2)
    error_of(gm.GearmeshError, secure.declare("resize").submit)
    secure.close()


def develop(film: int) -> str:
    return f"{film} in attempt 1 of {gm.current_context().max_attempts}"


def with_django(endpoint: str) -> None:
    from django.tasks import default_task_backend, task, task_backends

    options = {"ENDPOINTS": endpoint, "NAMESPACE": "django", "TOKEN": None, "TLS": None, "TIMEOUT": WAIT}
    options |= {"JOB_OPTIONS": {"run_timeout": 600}, "MODULES": ["__main__"]}
    options |= {"TASK_OPTIONS": {"__main__.develop": {"attempts": 9, "key": lambda call: call.args[0]}}}
    backend = {"BACKEND": "gearmesh.django.Backend", "OPTIONS": options}
    settings.configure(INSTALLED_APPS=["gearmesh.django"], TASKS={"default": backend})
    django.setup()
    assert isinstance(task_backends["default"], Backend)
    developing = globals()["develop"] = task(develop)
    results = [developing.enqueue(1), asyncio.run(developing.using(priority=10).aenqueue(2))]

    def stop_when_done() -> None:
        try:
            for result in results:
                default_task_backend.app.job(result.id).result(WAIT)
        finally:
            os.kill(os.getpid(), signal.SIGTERM)

    threading.Thread(target=stop_when_done).start()
    call_command("gearmesh_worker", "--backend", "default", "--queue", "default", "--concurrency", "1")
    assert default_task_backend.get_result(results[1].id).return_value == "2 in attempt 1 of 9"


def without_cluster() -> None:
    report: Report[int] = run_handler(resize, Photo("ada", 5), attempt=2, checkpoint=3)
    assert (report.outcome, report.result, report.checkpoint, report.error) == ("succeeded", 15, 4, None)
    assert report.progress == [gm.Progress(done=1, total=2, message="loaded")]
    assert (report.log, report.data) == (["width 5", "resized"], [b"chunk"])
    cold = run_handler(resize, Photo("ada", 5))
    assert (cold.retryable, cold.error.delay, cold.error.pause_key) == (True, timedelta(milliseconds=1), True)
    snoozed = run_handler(act, "snooze")
    assert (snoozed.outcome, snoozed.error.delay, snoozed.error.pause_key) == ("snoozed", HOUR, True)
    assert run_handler(act, "release").outcome == "released"
    assert run_handler(act, "wait", interrupt="stopping").result == "stopping"
    assert asyncio.run(arun_handler(total, inputs=[(resize, 1), (resize, 2)])).result == 3

    recording: Recording
    with record(app) as recording:
        first = resize.using(delay=60, unique="u").submit(Photo("ada", 1))
        paper.using(after=first).submit(b"x")
    one: RecordedJob = recording.jobs[0]
    assert (one.id, one.function, one.key, one.unique_key, one.delay) == (first.id, "resize", "ada", "u", 60)
    assert (one.priority, one.run_at, one.group_id, one.content_type) == (
        "normal",
        None,
        "",
        "application/json",
    )
    assert (recording.jobs[1].payload, recording.jobs[1].after) == (
        b"x",
        (first.id,),
    ) and "from" in one.metadata
    assert recording.inputs(resize) == [Photo("ada", 1)]


def main() -> None:
    without_cluster()
    with local_node(app, command=sys.argv[1:], flags=["--log-level", "info"]) as endpoint:
        worker = gm.Worker(
            app, concurrency=4, processes=0, name="studio", stop_timeout=5, heartbeat_interval=30
        )
        with worker:
            for part in (run_jobs, end_jobs, join_jobs, group_jobs, schedule_jobs):
                part()
        background = gm.Worker(lambda: app, functions=["album"])
        background.start()
        assert album.run(timeout=WAIT) == [] and worker.name == "studio"
        background.stop()
        asyncio.run(with_asyncio())
        with_command(endpoint)
        with_django(endpoint)
    assert set(handled) == {"resize", "album", "total", "act"} and gm.__version__
    print("everything works")


if __name__ == "__main__":
    main()
