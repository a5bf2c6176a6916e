"""Runs all attempts of a durable handler without a cluster, and skips the time between them."""

import asyncio
import contextvars
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, TypedDict, TypeVar, Unpack, cast

from google.protobuf.message import Message

from gearmesh._codec import untyped
from gearmesh._context import Context, M
from gearmesh._errors import Interrupted, described
from gearmesh._function import _NONE, Function, takes_arguments
from gearmesh._handler import Definition
from gearmesh._steps.replay import CLEANED_UP
from gearmesh._submit import Submission
from gearmesh._values import Seconds, duration
from gearmesh.testing._handler import Report, _Attempt, _input
from gearmesh.v1 import common_pb2, worker_pb2
from gearmesh.v1.common_pb2 import (
    ENTRY_KIND_RECEIVE,
    ENTRY_KIND_WAIT,
    ENTRY_STATE_ENDED,
    ENTRY_STATE_WAITING,
    JournalEntry,
)
from gearmesh.v1.job_pb2 import JobSpec

In = TypeVar("In")
Out = TypeVar("Out")

_ATTEMPTS_MAX = 20_000
#: Default limits of the cluster, so that a test finds a journal that outgrows them.
_STEPS_MAX, _BYTES_MAX = 1_000, 32 << 20
_NEVER = 1 << 62


class StepOptions(TypedDict, total=False):
    #: Values of the signals, by name.
    signals: Mapping[str, Any]
    #: Time from the start until a signal arrives. Default 0.
    signal_delays: Mapping[str, Seconds]
    #: For each function of children, a plain function with its parameters, or the function itself.
    children: Mapping[Function[Any, Any], Callable[..., Any]]
    #: Name, value and time from the start of each message for `Steps.receive`.
    sent_messages: Sequence[tuple[str, Any, Seconds]]
    #: Time that the children of a function take. Default 0.
    child_durations: Mapping[Function[Any, Any], Seconds]
    #: Time from the start at which the job is cancelled, if it then waits.
    cancel_after: Seconds
    #: Time from the start, and the handler with the same parameters that runs from then on.
    deploy_after: tuple[Seconds, Callable[..., Any]]


@dataclass(eq=False, frozen=True)
class _Sent:
    """A signal or a message. `kind` is that of the steps that it ends."""

    kind: int
    name: str
    value: bytes
    at: int


def _ms(field: str, time: Seconds) -> int:
    return duration(field, time).ToMilliseconds()


class _Journal:
    """Times are milliseconds since the start."""

    def __init__(self, options: StepOptions, job: worker_pb2.Assignment) -> None:
        signals, delays = options.get("signals", {}), options.get("signal_delays", {})
        if unknown := delays.keys() - signals.keys():
            raise ValueError(f"signal_delays: {min(unknown)} is not in signals")
        given = [
            (ENTRY_KIND_WAIT, name, value, _ms("signal_delays", delays.get(name, 0)))
            for name, value in signals.items()
        ]
        given += [
            (ENTRY_KIND_RECEIVE, name, value, _ms("sent_messages", at))
            for name, value, at in options.get("sent_messages", ())
        ]
        self._sent = [
            _Sent(kind, name, untyped().json(value, f"the signal {name}"), at)
            for kind, name, value, at in given
        ]
        self._sent.sort(key=lambda sent: sent.at)
        self._children = {one.name: (one, answer) for one, answer in options.get("children", {}).items()}
        self._durations = {
            one.name: _ms("child_durations", time) for one, time in options.get("child_durations", {}).items()
        }
        self._cancel_at = (
            _ms("cancel_after", options["cancel_after"]) if "cancel_after" in options else _NEVER
        )
        self._job, self._lock = job, threading.Lock()
        self.now, self._bytes, self.is_cancelled = 0, 0, False
        self.replay = common_pb2.ReplayState()
        #: Of the steps of all rounds.
        self.names: list[str] = []
        self.members: dict[str, list[worker_pb2.Input]] = {}
        self._entries: dict[str, JournalEntry] = {}
        #: The end of each step, which may lie ahead, and the message of each `receive`.
        self._ends: dict[str, int] = {}
        self._taken: dict[_Sent, str] = {}

    def view(self) -> common_pb2.Journal:
        self.replay.room.CopyFrom(self._room())
        return common_pb2.Journal(entries=map(self._read, self._entries), replay=self.replay)

    def record(self, step: worker_pb2.StepRecord) -> worker_pb2.StepResult:
        with self._lock:
            self.replay.order.extend([step.order] if step.order else [])
            self.replay.cleans_up |= step.cleans_up
            if step.HasField("restart"):
                self._restart(step)
            position, entry = len(self._entries) - self.is_cancelled, None
            if step.name:
                if step.name not in self._entries:
                    self._add(step)
                entry = self._read(step.name)
                entry.error_code, entry.error_message = step.error_code, step.error_message
            for lost in (self._entries.get(name) for name in step.lost.steps):
                if lost and lost.kind == ENTRY_KIND_RECEIVE:
                    lost.signal, self._ends[lost.name] = "", min(self._ends[lost.name], self.now)
                    self._taken = {sent: name for sent, name in self._taken.items() if name != lost.name}
            return worker_pb2.StepResult(entry=entry, room=self._room(), position=position, withdrawn=True)

    def wake(self, names: Sequence[str], delay: int) -> None:
        """Advances the clock by the delay, or to the first end of these steps. Stops at the cancellation."""
        due = max(self.now + delay, min((self._ends.get(name, 0) for name in names), default=0))
        self.now = min(due, self._cancel_at)
        if due >= self._cancel_at:
            self._ends = {name: end if end <= self.now else _NEVER for name, end in self._ends.items()}
            self._taken = {sent: name for sent, name in self._taken.items() if sent.at <= self.now}
            self._entries[""], self._ends[""] = JournalEntry(kind=common_pb2.ENTRY_KIND_CANCEL), self.now
            self.is_cancelled, self._cancel_at, self._job.attempt = True, _NEVER, 1

    def fill(self, name: str, jobs: Sequence[Submission]) -> None:
        end = self.now + (self._durations.get(jobs[0].function, 0) if jobs else 0)
        self._ends[name] = min(end, self._ends[name], self._cancel_at)
        self.members[name] = [self.child(job) if self._ends[name] == end else _cancelled(job) for job in jobs]

    def _add(self, step: worker_pb2.StepRecord) -> None:
        kind, name, names = step.kind, step.name, list(step.signals or [step.name])
        if not self.is_cancelled and len(self._entries) >= _STEPS_MAX:
            raise ValueError("the job has reached limits.journal-steps-max")
        for other in self._entries.values() if kind == ENTRY_KIND_RECEIVE else ():
            if (
                other.kind == kind
                and self.now < self._ends[other.name] < _NEVER
                and {*other.signals} & {*names}
            ):
                raise ValueError(
                    "an earlier step still waits for these messages: use its timeout, not a race"
                )
        entry = JournalEntry(kind=kind, name=name, value=step.value, group_id=name, signals=names)
        end = self.now + (0 if kind == common_pb2.ENTRY_KIND_RUN else step.duration.ToMilliseconds())
        if step.HasField("timeout"):
            entry.due_at.FromMilliseconds(end := self.now + step.timeout.ToMilliseconds())
        elif kind == common_pb2.ENTRY_KIND_CALL:
            end = _NEVER
        for sent in self._sent:
            if sent.kind == kind and sent.name in names and sent.at <= end and sent not in self._taken:
                entry.signal, entry.value, end = sent.name, sent.value, max(sent.at, self.now)
                if kind == ENTRY_KIND_RECEIVE:
                    self._taken[sent] = name
                break
        self._entries[name], self._ends[name] = entry, end
        self._bytes += len(entry.value)
        self.names.append(name)

    def _restart(self, step: worker_pb2.StepRecord) -> None:
        if self.is_cancelled:
            raise ValueError("a clean-up cannot restart its job")
        read = {name: entry for name, entry in self._entries.items() if name not in step.awaited.steps}
        used = {(one.kind, one.signal) for one in read.values() if one.kind == ENTRY_KIND_WAIT}
        self._sent = [
            one
            for one in self._sent
            if one.at > self.now or not (self._taken.get(one) in read or (one.kind, one.name) in used)
        ]
        self._entries, self._ends, self._taken, self.members, self._bytes = {}, {}, {}, {}, 0
        self.replay = common_pb2.ReplayState(round=self.replay.round + 1, cleans_up=self.replay.cleans_up)
        job = self._job
        job.payload, job.content_type, job.attempt = step.restart.payload, step.restart.content_type, 1

    def _room(self) -> common_pb2.JournalRoom:
        if self._bytes >= _BYTES_MAX and not self.is_cancelled:
            return common_pb2.JournalRoom(limit="limits.journal-bytes-max")
        steps = max(0, _STEPS_MAX + 100 * self.is_cancelled - len(self._entries))
        return common_pb2.JournalRoom(steps=steps, limit="limits.journal-steps-max")

    def _read(self, name: str) -> JournalEntry:
        entry = self._entries[name]
        entry.state = ENTRY_STATE_ENDED if self._ends[name] <= self.now else ENTRY_STATE_WAITING
        entry.ended_at.FromMilliseconds(min(self._ends[name], self.now))
        if entry.kind == common_pb2.ENTRY_KIND_CALL and name not in self.members:
            entry.state = common_pb2.ENTRY_STATE_OPEN
        return entry

    def child(self, job: Submission) -> worker_pb2.Input:
        if job.function not in self._children:
            raise TypeError(f"children: expected an entry for the function {job.function}")
        (function, answer), spec = self._children[job.function], job._spec
        try:
            result = _called(answer, function._definition, spec)
            child = _input(function, asyncio.run(result) if asyncio.iscoroutine(result) else result)
        except Exception as error:
            child = worker_pb2.Input(state=common_pb2.JOB_STATE_FAILED)
            child.error.code, child.error.message = described(error)
        child.job_id = job.job_id = spec.id
        child.metadata.update(spec.metadata)
        return child


def _cancelled(job: Submission) -> worker_pb2.Input:
    job.job_id, error = job._spec.id, common_pb2.JobError(code="CANCELLED")
    return worker_pb2.Input(job_id=job.job_id, state=common_pb2.JOB_STATE_CANCELLED, error=error)


def _called(answer: Callable[..., Any], definition: Definition, spec: JobSpec) -> Any:
    input = definition.decode(spec.payload, spec.content_type)
    if definition.has_several:
        return answer(**input)
    return answer() if definition.handler and definition.signature.only is None else answer(input)


class _Context(Context):
    journal: _Journal

    def _call(self, method: str, request: Message, response: type[M]) -> M:
        if not isinstance(request, worker_pb2.RecordStepsRequest):
            return super()._call(method, request, response)
        results = [self.journal.record(step) for step in request.steps]
        return cast(M, worker_pb2.RecordStepsResponse(results=results))

    def _listed(self, step: str | None = None) -> Iterator[worker_pb2.Input]:
        return iter(self.journal.members[step] if step else ())

    def _fill(self, group_id: str, jobs: Sequence[Submission]) -> None:
        self.journal.fill(group_id, jobs)


def _contexts(attempt: _Attempt, options: StepOptions) -> Iterator[Context]:
    """Yields the context of each attempt, which must have ended before the next one is read."""
    report, job, definition = attempt.report, attempt.ctx._assignment, attempt._definition
    journal, handler, deploy = _Journal(options, job), definition.handler, options.get("deploy_after")
    for _ in range(_ATTEMPTS_MAX):
        job.journal.CopyFrom(journal.view())
        ctx = attempt.runner._contexts[job.lease_token] = _Context(job, attempt, attempt.ctx._transport)
        ctx.journal, report.error = journal, None
        if deploy and journal.now >= _ms("deploy_after", deploy[0]):
            definition.handler = (
                deploy[1]._definition.handler if isinstance(deploy[1], Function) else deploy[1]
            )
        try:
            yield ctx
        finally:
            definition.handler = handler
        if journal.replay.round != job.journal.replay.round:
            report.checkpoint = None
        report.steps, report.elapsed = journal.names, timedelta(milliseconds=journal.now)
        if report.outcome == "failed" and report.retryable and job.attempt < job.max_attempts:
            job.attempt += 1
        elif report.outcome in ("succeeded", "failed"):
            return
        waits = attempt.sent.suspension.steps
        job.snoozes += report.outcome == "snoozed" and not waits
        job.checkpoint.value, job.checkpoint.content_type = untyped().encode(report.checkpoint, "checkpoint")
        journal.wake(waits, attempt.sent.retry_after.ToMilliseconds())
        if journal.is_cancelled and (CLEANED_UP in waits or not journal.replay.cleans_up):
            report.outcome, report.error = "failed", Interrupted("cancelled", "the job was cancelled")
            report.cancelled, report.retryable, report.elapsed = (
                True,
                False,
                timedelta(milliseconds=journal.now),
            )
            return
    raise RuntimeError(f"the handler has not ended after {_ATTEMPTS_MAX} attempts")


@takes_arguments(*StepOptions.__annotations__)
def run_steps(
    function: Function[In, Out], input: In = _NONE, /, **options: Unpack[StepOptions]
) -> Report[Out]:
    """Runs a durable handler with its middleware until its job ends. Backoffs and children take no time."""
    if function._definition.is_async:
        return asyncio.run(arun_steps(function, input, **options))
    attempt = _Attempt(function, input, {}, has_journal=True)
    for ctx in _contexts(attempt, options):
        contextvars.copy_context().run(attempt.runner.run, ctx)
    attempt.runner.close()
    return attempt.report


@takes_arguments(*StepOptions.__annotations__)
async def arun_steps(
    function: Function[In, Out], input: In = _NONE, /, **options: Unpack[StepOptions]
) -> Report[Out]:
    """Like `run_steps`. An `async` handler runs on the current event loop."""
    if not function._definition.is_async:
        return await asyncio.to_thread(lambda: run_steps(function, input, **options))
    attempt = _Attempt(function, input, {}, has_journal=True)
    for ctx in _contexts(attempt, options):
        await asyncio.shield(attempt.runner.arun(ctx))
    return attempt.report
