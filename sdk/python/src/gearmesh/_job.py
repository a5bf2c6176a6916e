"""A submitted job: its result, its events and its state."""

import contextlib
import math
import time
from collections.abc import AsyncIterator, Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Generic, Literal, TypeVar, cast

from gearmesh._client import Client
from gearmesh._codec import JSON, Codec, untyped
from gearmesh._errors import Failure, GearmeshError, InvalidPayload, JobFailed, TimedOut
from gearmesh._messages import send_message, send_signal
from gearmesh._payloads import download, load_values
from gearmesh._run_stream import Followed, await_until, wait_until
from gearmesh._status import connection_lost
from gearmesh._submit import Disposition
from gearmesh._threads import Stop, in_thread
from gearmesh._transport import Transport, Tries
from gearmesh._values import Seconds, optional_duration, remaining, to_datetime
from gearmesh.v1 import common_pb2, job_pb2, payloads_pb2
from gearmesh.v1.job_pb2 import JobEvent, WatchJobRequest

Out = TypeVar("Out", covariant=True)
State = Literal["scheduled", "queued", "running", "succeeded", "failed", "cancelled", "expired", "unknown"]
EventKind = Literal[
    "queued", "started", "progress", "data", "data-gap", "attempt-failed", "cancelling", "ended"
]

#: Deadline of a timeout of zero: the state is read once.
POLL = -math.inf
#: A wait with a longer id has its own call, because a large request ends a shared stream.
_SHARED_ID_MAX = 64
STATES: dict[int, State] = {
    1: "scheduled",
    2: "queued",
    3: "running",
    4: "succeeded",
    5: "failed",
    6: "cancelled",
    7: "expired",
}
_STEP_KINDS = {
    1: "run",
    2: "sleep",
    3: "wait",
    4: "call",
    5: "signal",
    6: "receive",
    7: "message",
    8: "cancel",
}
_KINDS: dict[int, EventKind] = {
    2: "queued",
    3: "started",
    4: "progress",
    5: "data",
    6: "data-gap",
    7: "attempt-failed",
    8: "cancelling",
    9: "ended",
}


@dataclass(frozen=True, slots=True)
class Progress:
    done: int
    #: 0 if it is unknown.
    total: int = 0
    message: str = ""


@dataclass(frozen=True, slots=True)
class Event:
    """Change of a job. Fields that do not belong to its kind are empty."""

    kind: EventKind
    attempt: int
    worker: str = ""
    progress: Progress | None = None
    data: bytes = b""
    failure: Failure | None = None


@dataclass(frozen=True, slots=True)
class Attempt:
    number: int
    worker: str
    started_at: datetime | None
    ended_at: datetime | None
    failure: Failure | None
    log: str


@dataclass(frozen=True, slots=True)
class StepInfo:
    """A durable step, or a signal that has arrived."""

    name: str
    #: "run", "sleep", "wait", "call", "receive", "signal", an unread "message", or "cancel".
    kind: str
    has_ended: bool
    #: Plain JSON: the result of a run, the value of a signal, or the number of children.
    value: Any
    #: A failure that the handler has caught.
    failure: Failure | None
    #: The signals of a wait, and the one that has ended it.
    signals: tuple[str, ...]
    signal: str
    started_at: datetime | None
    due_at: datetime | None


@dataclass(frozen=True, slots=True)
class JobInfo:
    """State of a job at the time of the call."""

    id: str
    function: str
    state: State
    key: str
    metadata: Mapping[str, str]
    attempt: int
    attempts: tuple[Attempt, ...]
    progress: Progress | None
    failure: Failure | None
    #: Log of the latest attempt.
    log: str
    created_at: datetime | None
    due_at: datetime | None
    finished_at: datetime | None
    steps: tuple[StepInfo, ...] = ()


class Job(Generic[Out]):
    """Reference to a job in the cluster. `disposition` is the effect of the submission that returned it."""

    __slots__ = ("id", "disposition", "_client", "_codec")

    def __init__(
        self, client: Client, id: str, codec: Codec | None, disposition: Disposition | None = None
    ) -> None:
        self.id = id
        self.disposition = disposition
        self._client = client
        self._codec = codec

    def __repr__(self) -> str:
        return f"<Job {self.id}>"

    def result(self, timeout: Seconds | None = None) -> Out:
        """Waits for the end of the job. Raises JobFailed, INVALID_RESULT, or TimedOut after `timeout`."""
        deadline = deadline_of(timeout)
        with self._waiting(deadline) as (transport, shared):
            if shared is not None:
                wait_until(shared.released, deadline)
                shared.leave()
            return self._result(transport, shared, deadline, Stop())

    async def aresult(self, timeout: Seconds | None = None) -> Out:
        deadline, stop = deadline_of(timeout), Stop()
        with self._waiting(deadline) as (transport, shared):
            if shared is not None:
                await await_until(shared.released, deadline)
                shared.leave()
                if shared.has_inline_end:
                    return self._result(transport, shared, deadline, stop)
                if shared.end is None:
                    time_left(deadline, self.id)
            return await in_thread(lambda: self._result(transport, shared, deadline, stop), stop)

    def events(self, timeout: Seconds | None = None) -> Iterator[Event]:
        """Yields the events of the job until it has ended. Raises TimedOut after `timeout`."""
        return _events(watch(self._client._transport(), self.id, deadline_of(timeout), Stop()))

    async def aevents(self, timeout: Seconds | None = None) -> AsyncIterator[Event]:
        stop = Stop()
        events = _events(watch(self._client._transport(), self.id, deadline_of(timeout), stop))
        try:
            while (event := await in_thread(lambda: next(events, None))) is not None:
                yield event
        finally:
            stop.set()

    def info(self) -> JobInfo:
        return info_of(_with_values(self._client._transport(), self.id))

    async def ainfo(self) -> JobInfo:
        return await in_thread(self.info)

    def cancel(self, reason: str = "", *, grace: Seconds | None = None) -> None:
        """Cancels the job. A running handler has `grace` to end. Raises WRONG_STATE if the job has ended."""
        transport = self._client._transport()
        request = job_pb2.CancelJobRequest(
            namespace=transport.settings.namespace,
            job_id=self.id,
            reason=reason,
            grace=optional_duration("grace", grace),
        )
        transport.call("JobService/CancelJob", request, job_pb2.CancelJobResponse)

    async def acancel(self, reason: str = "", *, grace: Seconds | None = None) -> None:
        await in_thread(lambda: self.cancel(reason, grace=grace))

    def signal(self, name: str, value: Any = None) -> str:
        """Sends a signal to a durable handler. Returns the name of the wait that it has ended, or "".

        A job takes each name once: another value raises ID_REUSED. Raises WRONG_STATE if the job has ended.
        """
        return send_signal(self._client, name, value, job_id=self.id)

    async def asignal(self, name: str, value: Any = None) -> str:
        return await in_thread(lambda: self.signal(name, value))

    def send(self, name: str, value: Any = None, *, id: str | None = None) -> str:
        """Like `signal`, for a message that one `Steps.receive` takes. A repeated `id` has no effect."""
        return send_message(self._client, name, value, id, job_id=self.id)

    async def asend(self, name: str, value: Any = None, *, id: str | None = None) -> str:
        return await in_thread(lambda: self.send(name, value, id=id))

    def retry(self) -> None:
        """Queues a failed, cancelled or expired job again, with all its attempts. Raises WRONG_STATE."""
        transport = self._client._transport()
        request = job_pb2.RetryJobRequest(namespace=transport.settings.namespace, job_id=self.id)
        transport.call(
            "JobService/RetryJob", request, job_pb2.RetryJobResponse, _Once(transport, changes=True)
        )

    async def aretry(self) -> None:
        await in_thread(self.retry)

    def delete(self) -> None:
        """Deletes the job and its result. Raises WRONG_STATE unless it has ended."""
        transport = self._client._transport()
        request = job_pb2.DeleteJobRequest(namespace=transport.settings.namespace, job_id=self.id)
        transport.call("JobService/DeleteJob", request, job_pb2.DeleteJobResponse)

    async def adelete(self) -> None:
        await in_thread(self.delete)

    @contextlib.contextmanager
    def _waiting(
        self, deadline: float | None
    ) -> Iterator[tuple[Transport, Followed[WatchJobRequest] | None]]:
        """Encloses a wait. Its first try uses the shared stream if another wait is in progress."""
        submitter, shared = self._client._submitter(), None
        transport = submitter.transport
        request = WatchJobRequest(namespace=transport.settings.namespace, job_id=self.id)
        with submitter.waits.running() as has_company:
            try:
                if has_company and deadline != POLL and 0 < len(request.job_id) <= _SHARED_ID_MAX:
                    shared = submitter.waits.follow(request, Tries(transport, changes=False))
                yield transport, shared
            finally:
                if shared is not None:
                    shared.leave()

    def _result(
        self,
        transport: Transport,
        shared: Followed[WatchJobRequest] | None,
        deadline: float | None,
        stop: Stop,
    ) -> Out:
        end = shared.end if shared else None
        events = watch(transport, self.id, deadline, stop) if end is None else iter([end])
        return cast(Out, result_of(transport, events, self._codec))


class _Once(Tries):
    """Tries of a call whose repetition could take effect a second time."""

    def failed(self, error: GearmeshError) -> None:
        if error.in_doubt:
            raise error
        super().failed(error)


def _with_values(transport: Transport, job_id: str, tries: int = 3) -> common_pb2.Job:
    job = read_job(transport, job_id)
    try:
        load_values(transport, job_id, list(job.journal.entries))
    except GearmeshError as error:
        # A restart of the job has removed the values meanwhile.
        if error.reason != "NOT_FOUND" or tries == 1:
            raise
        return _with_values(transport, job_id, tries - 1)
    return job


def info_of(job: common_pb2.Job) -> JobInfo:
    return JobInfo(
        id=job.id,
        function=job.function,
        state=STATES.get(job.state, "unknown"),
        key=job.key,
        metadata=dict(job.metadata),
        attempt=job.attempt,
        attempts=tuple(map(_attempt, job.attempts)),
        progress=_progress(job),
        failure=failure_of(job.error),
        log=job.log,
        created_at=to_datetime(job.created_at),
        due_at=to_datetime(job.due_at),
        finished_at=to_datetime(job.finished_at),
        steps=tuple(map(_step, job.journal.entries)),
    )


def _step(entry: common_pb2.JournalEntry) -> StepInfo:
    value: Any = entry.value
    # A worker without an SDK can store any bytes.
    with contextlib.suppress(InvalidPayload):
        value = untyped().decode(value, JSON, "the value")
    return StepInfo(
        name=entry.name,
        kind=_STEP_KINDS.get(entry.kind, "unknown"),
        has_ended=entry.state == common_pb2.ENTRY_STATE_ENDED,
        value=value,
        failure=Failure(entry.error_code, entry.error_message) if entry.error_code else None,
        signals=tuple(entry.signals),
        signal=entry.signal,
        started_at=to_datetime(entry.started_at),
        due_at=to_datetime(entry.due_at),
    )


def read_job(transport: Transport, job_id: str) -> common_pb2.Job:
    namespace = transport.settings.namespace
    request = job_pb2.GetJobRequest(namespace=namespace, job_id=job_id, view=common_pb2.JOB_VIEW_FULL)
    return transport.call("JobService/GetJob", request, common_pb2.Job)


def deadline_of(timeout: Seconds | None) -> float | None:
    if timeout is None:
        return None
    left = remaining("timeout", timeout)
    return time.monotonic() + left if left else POLL


def time_left(deadline: float | None, job_id: str) -> float | None:
    if deadline is None:
        return None
    left = deadline - time.monotonic()
    if left <= 0:
        raise TimedOut(
            f"job {job_id} has not ended in time", "TIMED_OUT", metadata={"job_id": job_id}
        ) from None
    return left


def watch(transport: Transport, job_id: str, deadline: float | None, stop: Stop) -> Iterator[JobEvent]:
    """Yields events up to ENDED. After a change of the node, earlier events can occur again."""
    request = WatchJobRequest(namespace=transport.settings.namespace, job_id=job_id)
    tries = Tries(transport, changes=False, stop=stop)
    if deadline == POLL:
        read = job_pb2.GetJobRequest(namespace=request.namespace, job_id=job_id)
        if transport.call("JobService/GetJob", read, common_pb2.Job, tries).HasField("finished_at"):
            deadline = deadline_of(transport.settings.timeout)
    while True:
        timeout = time_left(deadline, job_id)
        is_attached = False
        try:
            for event in until_end(
                transport.stream("JobService/WatchJob", request, JobEvent, tries, timeout)
            ):
                is_attached = True
                yield event
            return
        except GearmeshError as error:
            time_left(deadline, job_id)
            if is_attached:
                tries.restart()
            tries.failed(error)


def until_end(stream: Iterator[JobEvent]) -> Iterator[JobEvent]:
    """Yields the events of one call up to ENDED. Raises if that event is missing."""
    for event in stream:
        if event.kind == job_pb2.JOB_EVENT_KIND_ENDED:
            # A thread of gRPC serves the call until its status is read. A fork at that moment can crash the child.
            with contextlib.suppress(GearmeshError):
                next(stream, None)
            yield event
            return
        yield event
    raise connection_lost("the stream ended before the job did")


def result_of(transport: Transport, events: Iterator[JobEvent], codec: Codec | None) -> Any:
    end = next(event for event in events if event.kind == job_pb2.JOB_EVENT_KIND_ENDED)
    if end.state != common_pb2.JOB_STATE_SUCCEEDED:
        state = STATES.get(end.state, "failed")
        failure = failure_of(end.error) or Failure(state.upper(), "")
        verb = "was cancelled" if state == "cancelled" else state
        error = JobFailed(
            f"job {end.job_id} {verb}: {failure.code}: {failure.message}".removesuffix(": "),
            f"JOB_{state.upper()}",
        )
        error.job_id, error.failure = end.job_id, failure
        if failure.stack:
            error.add_note(f"In the worker:\n{failure.stack}")
        raise error
    data = end.result
    if end.HasField("result_blob"):
        data = download(transport, end.job_id, payloads_pb2.PAYLOAD_PART_RESULT, end.result_blob)
    return (codec or untyped()).decode(data, end.result_content_type, f"the result of job {end.job_id}")


def failure_of(error: common_pb2.JobError) -> Failure | None:
    return Failure(error.code, error.message, error.stack, error.details) if error.code else None


def _progress(source: common_pb2.Job | JobEvent) -> Progress | None:
    if not source.HasField("progress"):
        return None
    return Progress(source.progress.numerator, source.progress.denominator, source.progress.message)


def _attempt(attempt: common_pb2.Attempt) -> Attempt:
    started, ended = to_datetime(attempt.started_at), to_datetime(attempt.ended_at)
    return Attempt(attempt.number, attempt.worker, started, ended, failure_of(attempt.error), attempt.log)


class _Position:
    """How far the events of a job were delivered. Attempts can repeat their numbers."""

    def __init__(self) -> None:
        self.lease = self.next_chunk = 0
        #: True from the start of that lease until its end.
        self.is_running = False
        self.failed = JobEvent()

    def enter(self, event: JobEvent) -> bool:
        """Counts from 0 if the event belongs to a later lease. Returns false for an earlier one."""
        if event.lease > self.lease:
            self.lease, self.next_chunk, self.is_running = event.lease, 0, False
        return event.lease in (0, self.lease)

    def is_new_failure(self, event: JobEvent) -> bool:
        now, before = event.failed_at.ToMilliseconds(), self.failed.failed_at.ToMilliseconds()
        return now > before if now and before and now != before else event.attempt > self.failed.attempt


def _events(received: Iterator[JobEvent]) -> Iterator[Event]:
    """Omits the events that a second node repeats, and those of later releases."""
    at = _Position()
    for event in received:
        kind, attempt = _KINDS.get(event.kind), event.attempt
        if event.kind == job_pb2.JOB_EVENT_KIND_ACCEPTED and event.HasField("progress"):
            kind = "progress"
        if kind == "data-gap" and event.lease and not attempt:
            yield Event(kind, attempt)
            continue
        if kind in ("started", "data", "data-gap") and not at.enter(event):
            continue
        if kind == "data":
            for number, chunk in enumerate(event.data, event.data_first):
                if number >= at.next_chunk:
                    at.next_chunk = number + 1
                    yield Event(kind, attempt, data=chunk)
            continue
        if kind == "data-gap":
            if event.gap_to < at.next_chunk:
                continue
            at.next_chunk = event.gap_to + 1
        elif kind == "started":
            if at.is_running:
                continue
            at.is_running = True
        elif kind == "attempt-failed":
            if not at.is_new_failure(event):
                continue
            at.failed, at.is_running = event, False
        elif kind == "queued" or STATES.get(event.state) in ("queued", "scheduled"):
            at.is_running = False
        if kind is not None:
            yield Event(kind, attempt, event.worker, _progress(event), failure=failure_of(event.error))
