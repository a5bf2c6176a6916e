"""Submissions and results, with a worker in the same process."""

import asyncio
import logging
import os
import re
import socket
import sys
import threading
import traceback
from concurrent import futures
from contextlib import closing
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

import pydantic
import pytest
from conftest import GEARMESH, WAIT, until
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

import gearmesh
from gearmesh import After, Backoff, Context, Debounce, Progress, Unique, Worker
from gearmesh._job import _events, read_job
from gearmesh._settings import Settings
from gearmesh._steps.stored_values import StoredValues
from gearmesh._transport import Transport
from gearmesh._worker.runner import Runner
from gearmesh._worker.send_queue import Lease
from gearmesh._worker.session import Session
from gearmesh.opentelemetry import instrument
from gearmesh.testing import local_node, run_handler
from gearmesh.v1.common_pb2 import JournalEntry
from gearmesh.v1.job_pb2 import JobEvent
from gearmesh.v1.worker_pb2 import Assignment, Input, WorkerHello

QUICK = Backoff(initial=0.001)


@dataclass
class Mail:
    to: str
    sent_at: datetime | None = None


class Receipt(pydantic.BaseModel):
    mail: Mail
    lease_token: int = pydantic.Field(alias="leaseToken")


def stored(app, job):
    return read_job(app._transport(), job.id)


def failure_of(job):
    with pytest.raises(gearmesh.JobFailed) as raised:
        job.result(WAIT)
    return raised.value.failure


def test_typed_values_travel_as_plain_json(app):
    @app.function("send")
    def send(mail: Mail, ctx: Context) -> Receipt:
        return Receipt(mail=mail, leaseToken=ctx.lease_token)

    mail = Mail("zoë@example.com", datetime(2030, 1, 2, tzinfo=UTC))
    with Worker(app):
        job = send.submit(mail)
        assert job.result(WAIT).mail == send.run(mail, timeout=WAIT).mail == mail
    assert stored(app, job).payload.decode() == '{"to":"zoë@example.com","sent_at":"2030-01-02T00:00:00Z"}'
    assert stored(app, job).content_type == "application/json"
    assert app.job(job.id).result(WAIT)["leaseToken"] == send.job(job.id).result(WAIT).lease_token


def test_options_reach_the_cluster(app):
    send = app.declare("send", Mail, None, key=lambda mail: mail.to, metadata={"a": "1"}, attempts=3, delay=5)
    later = datetime(2099, 1, 1, tzinfo=UTC)
    options = {"priority": "low", "run_timeout": 1.5, "retention": timedelta(hours=1), "metadata": {"b": "2"}}
    job = stored(app, send.using(run_at=later, start_deadline=later, **options).submit(Mail("ada")))
    assert (job.key, job.priority, dict(job.metadata)) == ("ada", 3, {"a": "1", "b": "2"})
    assert job.due_at.ToDatetime(UTC) == job.start_deadline.ToDatetime(UTC) == later
    assert (job.run_timeout.ToMilliseconds(), job.result_retention.seconds) == (1500, 3600)
    assert (job.retry.max_attempts, job.retry.max_backoff.seconds) == (3, 3600)
    assert stored(app, send.using(attempts=None).submit(Mail("ada"))).retry.max_attempts == 36


def test_unique_keys_and_debounce(app):
    index = app.declare("index", str, None)
    once = index.using(unique="doc")
    assert [once.submit("a").disposition for _ in range(2)] == ["created", "coalesced"]
    debounced = index.using(unique=Debounce(lambda text: text[0], 3600, max_delay=7200))
    first, second = debounced.submit("d1"), debounced.submit("d2")
    assert (second.id, second.disposition, stored(app, first).payload) == (first.id, "replaced", b'"d2"')
    throttled = index.using(unique=Unique(7, window=3600))
    job = throttled.submit("x")
    job.cancel()
    assert throttled.submit("y").id == job.id


def test_a_batch_reports_each_rejection(app):
    keyed = app.declare("keyed", str, None, key=str)
    with pytest.raises(gearmesh.BatchError, match=r"1 of 3 jobs .* input 1: .*key") as raised:
        keyed.submit_many(["a", "k" * 300, "c"])
    first, error, third = raised.value.results
    assert (first.info().key, error.reason, third.info().key) == ("a", "INVALID_FIELD", "c")
    with pytest.raises(gearmesh.BatchError) as raised:
        keyed.submit_many(["a", "k" * 300], atomic=True)
    assert all(isinstance(result, gearmesh.GearmeshError) for result in raised.value.results)
    assert len(keyed.submit_many(["a", "b"], atomic=True)) == 2
    assert keyed.submit_many([]) == keyed.submit_many([], atomic=True) == []


def test_many_jobs_keep_their_order(app):
    seen = []
    note = app.function("note")(lambda number: seen.append(number))

    async def submit():
        return await asyncio.gather(*map(note.asubmit, range(1500, 1800)))

    jobs = note.submit_many(range(1500)) + asyncio.run(submit())
    with Worker(app, concurrency=1, functions=["note"]):
        jobs[20].result(WAIT)
    assert seen[:21] == list(range(21))
    revisions = [stored(app, job).gearman_handle for job in jobs[-5:]]
    assert revisions == sorted(revisions, key=lambda handle: int(handle.rpartition(":")[2]))
    with Worker(app, concurrency=200):
        until(lambda: len(set(seen)) == 1800)


def test_large_payloads_and_results(app):
    @app.function("reverse")
    def reverse(data: bytes) -> bytes:
        return data[::-1]

    data = os.urandom(700_000)
    with Worker(app):
        assert reverse.run(data, timeout=WAIT) == data[::-1]
        assert [job.result(WAIT) for job in reverse.submit_many([b"ab", data, b""])] == [
            b"ba",
            data[::-1],
            b"",
        ]


def test_medium_payloads_go_in_messages_unless_their_list_is_atomic(app):
    size = app.function("size")(lambda data: len(data))
    data = bytes(400_000)
    until(lambda: not stored(app, size.submit(data)).HasField("payload_blob"))
    with Worker(app):
        assert size.run(data, timeout=WAIT) == len(data)
        assert [job.result(WAIT) for job in size.submit_many([data] * 3, atomic=True)] == [len(data)] * 3


def test_a_cluster_with_lower_limits():
    app = gearmesh.App()
    double = app.function("double")(lambda data: data * 2)
    flags = ["--limits-payload-bytes-max", "16384", "--limits-blob-bytes-max", "1048576"]
    with local_node(app, command=GEARMESH, flags=flags), Worker(app):
        assert double.submit(b"a" * 20_000).result(WAIT) == double.run(b"a" * 20_000, timeout=WAIT)
        with pytest.raises(gearmesh.InvalidPayload, match="has succeeded: cannot upload the result"):
            double.run(b"a" * 600_000, timeout=WAIT)
        with pytest.raises(gearmesh.GearmeshError) as raised:
            double.submit(b"a" * 1_100_000)
        assert raised.value.reason == "PAYLOAD_TOO_LARGE"


def test_a_retry_continues_at_the_checkpoint(app):
    @app.function("import", backoff=QUICK)
    def load(ctx: Context) -> Any:
        logging.getLogger("shop").warning("attempt %d", ctx.attempt)
        if ctx.checkpoint is None:
            ctx.save_checkpoint({"row": 7})
            try:
                {}["column"]
            except KeyError as error:
                raise OSError("disk \udcff") from error
        if ctx.snoozes == 0:
            raise gearmesh.Snooze(0.001)
        return ctx.checkpoint

    logging.getLogger("shop").addHandler(gearmesh.JobLogHandler())
    with Worker(app):
        job = load.submit()
        assert job.result(WAIT) == {"row": 7}
    first, second = job.info().attempts
    assert (first.failure.code, first.failure.message, first.log) == (
        "OSError",
        "disk \\udcff",
        "attempt 1\n",
    )
    assert "KeyError: 'column'" in first.failure.stack and "runner.py" not in first.failure.stack
    assert first.failure.stack.endswith("\nbuiltins.OSError")
    assert (second.number, second.failure) == (2, None)


@pytest.mark.parametrize("options", [{"attempts": 1}, {"at_most_once": True}])
def test_a_job_with_a_new_argument_waits_for_a_new_worker(app, options, monkeypatch):
    @app.function("refund")
    def old(order: int, reason: str) -> str:
        return "everything"

    with gearmesh.App(timeout=WAIT) as deployed:

        @deployed.function("refund", **options)
        def new(order: int, reason: str, cents: int = 0) -> str:
            return f"{cents} cents"

        with Worker(app):
            job = new.submit(7, "late", cents=5)
            until(lambda: job.info().state == "scheduled")
            misspelt = app.declare("refund").submit({"order": 7, "raeson": ""})
            assert failure_of(misspelt).code == "INVALID_INPUT"
        with Worker(deployed):
            assert job.result(timeout=WAIT) == "5 cents"
        monkeypatch.setattr("gearmesh._newer._SNOOZES_MAX", 1)
        with Worker(app):
            assert failure_of(new.submit(7, "late", cents=5)).code == "INVALID_INPUT"


@pytest.mark.parametrize("payload", [b"s3cret", b'{"to": s3cret}', b"s3cret\xfe"])
def test_errors_quote_no_payload_that_is_not_json(app, payload, caplog):
    @app.function("mail")
    def mail(mail: Mail) -> None: ...

    @app.function("text")
    def text(text: str) -> None:
        raise gearmesh.PermanentError("it is text")

    with Worker(app):
        stored = [failure_of(app.declare(name).submit(payload)) for name in ("mail", "text")]
    assert stored[0].code == "INVALID_INPUT"
    assert not re.search("s3cret|0xfe", f"{[(one.message, one.stack) for one in stored]} {caplog.text}")


@pytest.mark.parametrize("field", ["payload", "input", "namespace", "function", "key"])
def test_middleware_cannot_assign_what_would_be_ignored(app, field):
    @app.around_submit
    def replace(job):
        setattr(job, field, "other")
        yield

    @app.around_handler
    def decrypt(ctx):
        setattr(ctx, field, "other")
        yield

    with pytest.raises(AttributeError, match=field):
        app.declare("f").submit(1)
    assert isinstance(run_handler(app.function("g")(lambda: None)).error, AttributeError)


def test_the_readers_of_a_result_that_cannot_travel_get_the_error(app):
    send = app.function("send")(lambda: {"peer": object()})
    follow = app.function("follow", attempts=1)(lambda ctx: [one.result for one in ctx.inputs()])
    with Worker(app):
        job, raw = send.submit(), app.declare("send", None, bytes)
        for read in (job.result, app.job(job.id).result, raw.job(job.id).result, send.run):
            with pytest.raises(
                gearmesh.InvalidPayload, match=r"has succeeded: .*peer: this object"
            ) as raised:
                read(timeout=WAIT)
            assert (raised.value.reason, raised.value.in_doubt) == ("INVALID_RESULT", False)
        assert "has succeeded" in failure_of(follow.using(after=job).submit()).message
    assert (job.info().state, job.info().attempt) == ("succeeded", 1)


def test_errors_that_a_retry_would_repeat(app):
    @app.function("send")
    def send(mail: Mail) -> int:
        raise gearmesh.PermanentError("no such user", code="NO_USER", details=b"x")

    with Worker(app):
        jobs = [app.declare("send").submit({"to": 5}), send.submit(Mail("nobody"))]
        invalid, permanent = map(failure_of, jobs)
    assert (invalid.code, invalid.message) == (
        "INVALID_INPUT",
        "the input of send: to: Input should be a valid string",
    )
    assert (permanent.code, permanent.details) == ("NO_USER", b"x")
    assert [job.info().attempt for job in jobs] == [1, 1]


def test_events_of_a_job(app):
    attached, seen = threading.Event(), threading.Event()

    @app.function("export")
    def export(ctx: Context) -> None:
        attached.wait(WAIT)
        ctx.progress(1, 2, "half")
        ctx.send("a")
        ctx.send(b"b")
        seen.wait(WAIT)

    events = export.submit().events(WAIT)
    with Worker(app):
        received = []
        for event in events:
            attached.set()
            received.append(event)
            if {"progress", "data"} <= {one.kind for one in received}:
                seen.set()
    assert Progress(1, 2, "half") in [event.progress for event in received]
    assert b"".join(event.data for event in received) == b"ab"
    assert received[-1].kind == "ended"


def test_a_wait_has_a_time_limit(app):
    idle = app.declare("idle")
    job = idle.submit()
    for wait, submits in ((job.result, False), (lambda seconds: idle.run(timeout=seconds), True)):
        with pytest.raises(TimeoutError) as late:
            wait(0.2)
        assert late.value.in_doubt == submits
        assert submits or "did not answer" not in "".join(traceback.format_exception(late.value))
    job.cancel("not needed")
    with pytest.raises(gearmesh.JobFailed, match="was cancelled") as raised:
        job.result(WAIT)
    assert raised.value.reason == "JOB_CANCELLED"


def test_cancellation_ends_a_sleeping_thread(app):
    started = threading.Event()

    @app.function("nap")
    def nap(ctx: Context) -> str:
        started.set()
        try:
            ctx.sleep(WAIT)
        except gearmesh.Interrupted as interruption:
            ctx.save_checkpoint(1)
            return f"{interruption.reason}: {interruption}"
        return "rested"

    with Worker(app):
        job = nap.submit()
        assert started.wait(WAIT)
        job.cancel("enough", grace=WAIT)
        assert job.result(WAIT) == "cancelled: enough"


def test_the_calls_of_a_handler_end_when_its_worker_is_cut_off():
    refusing = socket.socket()
    refusing.bind(("127.0.0.1", 0))
    transport = Transport(Settings((f"127.0.0.1:{refusing.getsockname()[1]}",), "", None, None, 10 * WAIT))
    session = Session(transport, WorkerHello(), 1)
    job = Assignment(lease_token=1, job_id="j", function="f")
    lease = session.running[1] = Lease(job)
    lease.is_started = True
    session.executor = runner = Runner(gearmesh.App()._handlers, session, transport)
    ctx = runner.context(job)
    large = Input(job_id="i", result_blob={"id": "b", "size": 1})
    calls = [
        lambda: [ctx.send(bytes(200_000)) for _ in range(20)],
        lambda: ctx._result_of(large),
        lambda: ctx._fill("group", []),
        lambda: StoredValues(ctx).load([JournalEntry(value_id="v")]),
    ]
    runner.interrupt(1, gearmesh.Interrupted("cancelled", "not needed"))
    with refusing, closing(transport), futures.ThreadPoolExecutor(len(calls)) as threads:
        sent, *waiting = map(threads.submit, calls)
        assert not futures.wait([sent, *waiting], 0.2).done
        with session.lock:
            session.doubt_all()
        assert len(sent.result(WAIT)) == lease.chunks == 20
        assert [type(call.exception(WAIT)) for call in waiting] == [gearmesh.Interrupted] * 3


def test_asyncio(app):
    async def main():
        loop, arrived, napping = asyncio.get_running_loop(), asyncio.Barrier(20), asyncio.Event()

        @app.function("meet")
        async def meet(number: int, ctx: Context) -> int:
            assert asyncio.get_running_loop() is loop and gearmesh.current_context() is ctx
            await arrived.wait()
            await ctx.asave_checkpoint(number)
            return number

        @app.function("nap")
        async def nap() -> None:
            napping.set()
            await asyncio.sleep(WAIT)

        async with Worker(app, concurrency=20):
            jobs = await meet.asubmit_many(range(10))
            waits = [job.aresult(WAIT) for job in jobs] + [meet.arun(n, timeout=WAIT) for n in range(10, 20)]
            assert await asyncio.gather(*waits) == list(range(20))
            job = await nap.asubmit()
            await napping.wait()
            await job.acancel(grace=WAIT)
            assert [event.kind async for event in job.aevents(WAIT)][-1] == "ended"
            assert (await job.ainfo()).state == "cancelled"

    asyncio.run(asyncio.wait_for(main(), WAIT))


def test_groups_and_inputs(app):
    @app.function("square", attempts=1)
    def square(number: int) -> int:
        return number**2 // number * number

    @app.function("total")
    def total(ctx: Context) -> int:
        return sum(one.result for one in ctx.inputs(square))

    numbers = app.function("numbers")(lambda: [2, 3])
    alarm = app.function("alarm")(lambda ctx: [one.failure.code for one in ctx.inputs()])
    with Worker(app, concurrency=4):
        with app.group(keep=True) as group:
            square.using(group=group).submit_many([1, 2, 3])
        assert total.using(after=group).submit().result(WAIT) == 14
        assert (group.wait(WAIT).state, group.info().succeeded) == ("succeeded", 3)
        broken = square.submit(0)
        assert alarm.using(after=[After(broken, on="failed")]).submit().result(WAIT) == ["ZeroDivisionError"]
        listing = numbers.submit()
        with app.group(keep=True) as each:
            square.using(group=each, after=After(listing, on="each")).submit(0)
        assert total.using(after=each).submit().result(WAIT) == 13
        with app.group() as order:
            late = square.using(group=order, delay=3600).submit(1)
            square.using(group=order, after=After(late, on="undo")).submit(2)

        async def cancelled():
            return [(info, await order.acancel())[0] async for info in order.awatch(WAIT)]

        first, *_, last = asyncio.run(cancelled())
        assert (first.live, last.state, last.succeeded) == (2, "cancelled", 1)
        with app.group() as stopped:
            late = square.using(group=stopped, delay=3600).submit(1)
            square.using(group=stopped, after=After(late, on="undo")).submit(2)
        stopped.cancel(clean_up=False)
        *_, last = stopped.watch(WAIT)
        assert (last.state, last.succeeded) == ("cancelled", 0)
    with pytest.raises(KeyError), app.group("half") as group:
        member = square.using(group=group).submit(1)
        raise KeyError
    assert (member.info().state, app.group("half").info().state) == ("cancelled", "cancelled")


def test_sets_of_schedules(app):
    fired = []
    report = app.function("report")(lambda name, ctx: fired.append((name, ctx.nominal_at)))
    nightly = report.schedule(
        "sales", cron="0 3 * * *", time_zone="Europe/Berlin", paused=True, overlap="replace"
    )
    assert app.apply_schedules("shop", {"nightly": nightly}).created == ["nightly"]
    changes = app.apply_schedules("shop", {"nightly": nightly, "tick": report.schedule("tick", every=1)})
    assert (changes.created, changes.unchanged) == (["tick"], ["nightly"])
    with Worker(app):
        until(lambda: fired)
    assert fired[0][0] == "tick" and fired[0][1].tzinfo is UTC
    assert sorted(app.apply_schedules("shop", {}, allow_empty=True).removed) == ["nightly", "tick"]


def test_middleware_sees_the_error_of_its_own_job(app):
    seen = {}

    @app.around_submit
    def note(job):
        job.metadata["request"] = "r1"
        try:
            yield
            seen[job.key[0]] = job.job_id
        except gearmesh.GearmeshError as error:
            seen[job.key[0]] = error.reason

    @app.around_handler
    def give_up(ctx):
        try:
            yield
        except KeyError as error:
            raise gearmesh.PermanentError(ctx.metadata["request"]) from error

    lookup = app.function("lookup", key=str)(lambda name: {}[name])
    with pytest.raises(gearmesh.BatchError) as raised:
        lookup.submit_many(["a", "k" * 300])
    job = raised.value.results[0]
    assert seen == {"a": job.id, "k": "INVALID_FIELD"}
    with Worker(app):
        assert failure_of(job).message == "r1"


def test_one_trace_leads_to_the_handler(app):
    provider, exporter = TracerProvider(), InMemorySpanExporter()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    instrument(app, provider)
    divide = app.function("divide", attempts=1)(lambda number: 1 / number)
    with Worker(app), provider.get_tracer("shop").start_as_current_span("request") as request:
        good, bad = divide.submit_many([1, 0])
        good.result(WAIT), failure_of(bad)
    spans = {(s.name, s.attributes.get("messaging.message.id")): s for s in exporter.get_finished_spans()}
    for job in (good, bad):
        assert spans["send divide", job.id].parent.span_id == request.context.span_id
        assert spans["process divide", job.id].parent.span_id == spans["send divide", job.id].context.span_id
    assert spans["process divide", bad.id].attributes["error.type"] == "ZeroDivisionError"
    assert spans["process divide", good.id].attributes["gearmesh.job.outcome"] == "succeeded"


def test_a_refused_function_is_withdrawn(app, caplog):
    first, _ = (app.function(name)(lambda: "done") for name in ("first", "x" * 300))
    with Worker(app, functions=["first"]) as worker:
        worker.offer(["first", "x" * 300])
        until(lambda: "the cluster refuses the functions xxx" in caplog.text)
        assert first.run(timeout=WAIT) == "done"


def test_a_wrong_clock_is_corrected(app):
    echo = app.function("echo")(lambda value: value)
    with Worker(app):
        for call in (lambda: echo.submit(1).result(WAIT), lambda: echo.run(1, timeout=WAIT)):
            for skew in (3600, -3600):
                app._transport()._skew = skew
                assert call() == 1


def test_list_poll_retry_and_delete(app):
    divide = app.function("divide", attempts=1, delay=timedelta(hours=-1))(lambda n: 6 // n)
    app.declare("other").submit_many([None] * 150)
    bad, good = divide.using(key="acme").submit_many([0, 2])
    with pytest.raises(gearmesh.TimedOut):
        good.result(0)
    with Worker(app):
        assert good.result(WAIT) == good.result(0) == 3
    assert len([*app.jobs()]) == 152
    assert [job.id for job in app.jobs(key="acme", newest_first=True)] == [good.id, bad.id]
    assert asyncio.run(anext(app.ajobs(state="failed"))).failure.code == "ZeroDivisionError"
    for wrong in ({"key": None}, {"state": []}, {"fuction": "divide"}):
        with pytest.raises((TypeError, ValueError), match=next(iter(wrong))):
            next(app.jobs(**wrong))
    bad.retry()
    good.delete()
    assert [job.state for job in app.jobs(function="divide")] == ["queued"]


def test_no_handler_ends_the_event_loop(app, monkeypatch):
    monkeypatch.setattr("gearmesh._worker.runner._CLEANUP_SECONDS", 0.05)
    loops = []

    @app.around_process
    async def connect():
        loops.append(asyncio.get_running_loop())
        yield
        loops.clear()

    @app.function("misbehave", attempts=1)
    async def misbehave(how: str) -> bool:
        async def tool():
            sys.exit(2)

        if how == "exit":
            await asyncio.gather(tool())
        elif how == "stop":
            asyncio.get_running_loop().stop()
        elif how == "swallow":
            try:
                await asyncio.Future()
            except asyncio.CancelledError:
                await asyncio.Future()
        return loops == [asyncio.get_running_loop()]

    with Worker(app):
        assert failure_of(misbehave.submit("exit")).code == "SystemExit"
        assert failure_of(misbehave.using(run_timeout=0.3).submit("swallow")).code == "TIMEOUT"
        assert misbehave.run("stop", timeout=WAIT) and misbehave.run("", timeout=WAIT)
    assert not loops


@pytest.mark.parametrize("released", [b'{"net":1,"vat":19}', b'{"net":1}'])
def test_a_submission_of_an_earlier_release_can_be_repeated(app, released):
    class Invoice(pydantic.BaseModel):
        net: int
        vat: int = 19

    @app.function("bill")
    def bill(invoice: Invoice): ...

    id = app.declare("bill", bytes, content_type="application/json").submit(released).id
    assert bill.using(id=id).submit(Invoice(net=1)).id == id
    with pytest.raises(gearmesh.GearmeshError) as raised:
        bill.using(id=id).submit(Invoice(net=2))
    assert raised.value.reason == "ID_REUSED"


@pytest.mark.parametrize(("count", "width"), [(1_000, 40), (100, 1_000)])
def test_unset_fields_do_not_make_an_atomic_batch_too_large(app, count, width):
    fields = {f"{'long' * (width // 100)}optional_field_{at}": (str | None, None) for at in range(width)}
    product = pydantic.create_model("Product", id=(int, ...), **fields)

    @app.function("change")
    def change(one: product) -> list[str]:
        return [*one.model_fields_set]

    jobs = change.submit_many([product(id=at) for at in range(count)], atomic=True)
    with Worker(app):
        assert jobs[0].result(WAIT) == ["id"]


def test_repeated_attempts_are_told_apart_by_their_leases():
    def event(kind, attempt, lease=None, first=0, data="", failed=None):
        failed_at = failed and {"seconds": failed}
        chunks = [one.encode() for one in data]
        kind = f"JOB_EVENT_KIND_{kind}"
        return JobEvent(
            kind=kind, attempt=attempt, lease=lease, data_first=first, data=chunks, failed_at=failed_at
        )

    received = [
        *(event("ATTEMPT_FAILED", 1, failed=1), event("STARTED", 2, 7), event("DATA", 2, 7, 0, "a")),
        *(
            event("QUEUED", 0),
            event("DATA", 2, 7, 1, "b"),
            event("STARTED", 1, 8),
            event("DATA", 1, 8, 0, "c"),
        ),
        event("DATA_GAP", 0, 7),
        # Another node, after the end of the lease 8.
        *(event("ACCEPTED", 1, 9), event("ATTEMPT_FAILED", 1, failed=1), event("STARTED", 1, 9)),
        *(event("DATA", 1, 9, 0, "d"), event("DATA", 1, 9, 0, "de"), event("ATTEMPT_FAILED", 1, failed=2)),
    ]
    seen = " ".join(one.data.decode() or one.kind for one in _events(iter(received)))
    assert seen == "attempt-failed started a queued b started c data-gap started d e attempt-failed"


def test_a_worker_warns_once_of_a_function_with_a_higher_concurrency(app, caplog):
    for name, concurrency in {"above": 10, "equal": 2, "open": None}.items():
        app.function(name, concurrency=concurrency)(lambda: None)
    Worker(app, concurrency=2).offer(["above"])
    (record,) = caplog.records
    assert "above: the function has the concurrency 10, but that of the worker, 2, applies" in record.message


def test_a_local_node_takes_little_disk_space(tmp_path, monkeypatch):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    with local_node(command=GEARMESH):
        newest = max(tmp_path.glob("*/data/wal/*.wal"))
        assert newest.stat().st_size <= 4 * 2**20
