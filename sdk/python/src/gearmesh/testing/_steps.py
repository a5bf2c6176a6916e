"""Runs all attempts of a durable handler without a cluster, and skips the time between them."""

import asyncio
import contextvars
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import timedelta
from typing import Any, TypedDict, TypeVar, Unpack, cast

from google.protobuf.message import Message

from gearmesh._codec import untyped
from gearmesh._context import Context, M
from gearmesh._errors import GearmeshError, described
from gearmesh._function import _NONE, Function, takes_arguments
from gearmesh._handler import Definition
from gearmesh._submit import Submission
from gearmesh._values import Seconds, duration
from gearmesh.testing._handler import Report, _Attempt, _input
from gearmesh.v1 import common_pb2, worker_pb2
from gearmesh.v1.common_pb2 import ENTRY_STATE_ENDED, ENTRY_STATE_WAITING, JournalEntry
from gearmesh.v1.job_pb2 import JobSpec

In = TypeVar("In")
Out = TypeVar("Out")

_ATTEMPTS_MAX = 20_000


class StepOptions(TypedDict, total=False):
    #: Values of the signals, by name.
    signals: Mapping[str, Any]
    #: Time from the start until a signal arrives. Default 0.
    signal_delays: Mapping[str, Seconds]
    #: For each function of children, a plain function with its parameters, or the function itself.
    children: Mapping[Function[Any, Any], Callable[..., Any]]


class _Journal:
    """Times are milliseconds since the start."""

    def __init__(self, options: StepOptions) -> None:
        signals, delays = options.get("signals", {}), options.get("signal_delays", {})
        if unknown := delays.keys() - signals.keys():
            raise ValueError(f"signal_delays: {min(unknown)} is not in signals")
        self._values = {name: untyped().json(value, f"the signal {name}") for name, value in signals.items()}
        self._arrivals = {
            name: duration("signal_delays", delays.get(name, 0)).ToMilliseconds() for name in signals
        }
        self._children = {one.name: (one, answer) for one, answer in options.get("children", {}).items()}
        self.now = 0
        self.entries: dict[str, JournalEntry] = {}
        self.ends: dict[str, int] = {}
        self.members: dict[str, list[worker_pb2.Input]] = {}

    def record(self, step: worker_pb2.StepRecord) -> JournalEntry:
        name, entries = step.name, self.entries
        if name not in entries:
            size = len(step.value) + sum(len(one.value) for one in list(entries.values()))
            if len(entries) >= 1_000 or size > 256 << 10:
                raise GearmeshError("a job has up to 1,000 steps with 256 KiB together", "LIMIT_REACHED")
            entry = entries[name] = JournalEntry(kind=step.kind, name=name, value=step.value, group_id=name)
            end = self.now + (0 if step.kind == common_pb2.ENTRY_KIND_RUN else step.duration.ToMilliseconds())
            if step.kind == common_pb2.ENTRY_KIND_WAIT:
                timely = [
                    one for one, at in self._arrivals.items() if at <= end and one in (step.signals or [name])
                ]
                if timely:
                    entry.signal = min(timely, key=self._arrivals.__getitem__)
                    entry.value, end = self._values[entry.signal], self._arrivals[entry.signal]
            self.ends[name] = end
            entry.ended_at.FromMilliseconds(max(end, self.now))
        entries[name].error_code, entries[name].error_message = step.error_code, step.error_message
        return self.read(name)

    def read(self, name: str) -> JournalEntry:
        entry = self.entries[name]
        entry.state = ENTRY_STATE_ENDED if self.ends[name] <= self.now else ENTRY_STATE_WAITING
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
        results = [worker_pb2.StepResult(entry=self.journal.record(step)) for step in request.steps]
        return cast(M, worker_pb2.RecordStepsResponse(results=results))

    def _listed(self, step: str | None = None) -> Iterator[worker_pb2.Input]:
        return iter(self.journal.members[step] if step else ())

    def _fill(self, group_id: str, jobs: Sequence[Submission]) -> None:
        self.journal.members[group_id] = [self.journal.child(job) for job in jobs]


def _contexts(attempt: _Attempt, options: StepOptions) -> Iterator[Context]:
    """Yields the context of each attempt, which must have ended before the next one is read."""
    journal, report, job = _Journal(options), attempt.report, attempt.ctx._assignment
    for _ in range(_ATTEMPTS_MAX):
        job.journal.CopyFrom(common_pb2.Journal(entries=map(journal.read, journal.entries)))
        ctx = attempt.runner._contexts[job.lease_token] = _Context(job, attempt, attempt.ctx._transport)
        ctx.journal, report.error = journal, None
        yield ctx
        report.steps, report.elapsed = list(journal.entries), timedelta(milliseconds=journal.now)
        if report.outcome == "failed" and report.retryable and job.attempt < job.max_attempts:
            job.attempt += 1
        elif report.outcome in ("succeeded", "failed"):
            return
        waits = [journal.ends[name] for name in attempt.sent.suspension.steps]
        job.snoozes += report.outcome == "snoozed" and not waits
        job.checkpoint.value, job.checkpoint.content_type = untyped().encode(report.checkpoint, "checkpoint")
        journal.now = max(journal.now + attempt.sent.retry_after.ToMilliseconds(), min(waits, default=0))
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
