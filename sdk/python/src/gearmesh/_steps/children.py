"""The jobs of `Steps.call` and `Steps.map`."""

import copy
import hashlib
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Protocol, TypeVar

from gearmesh._client import Client
from gearmesh._context import Context, Input, Producer
from gearmesh._errors import Failure, StepError
from gearmesh._options import Options
from gearmesh._steps.order import Done, Resumption
from gearmesh._steps.replay import Replay
from gearmesh._submit import Submission, wrapped
from gearmesh._unset import without_unset
from gearmesh._values import base32, optional_duration
from gearmesh.v1.common_pb2 import ENTRY_KIND_CALL, ENTRY_STATE_ENDED, ENTRY_STATE_OPEN, JournalEntry
from gearmesh.v1.job_pb2 import JobSpec
from gearmesh.v1.worker_pb2 import StepRecord

In = TypeVar("In", contravariant=True)
Out = TypeVar("Out", covariant=True)

#: Key in the metadata of a child for a hash of its input.
_HASH = "input-hash"
_MISSING = Failure("NOT_FOUND", "it was deleted, or its group ended before its submission")


class Child(Producer[Out], Protocol[In, Out]):
    """A `Function`, as far as a step needs it."""

    _client: Client
    _options: Options

    def _input(self, *args: Any, **kwargs: Any) -> Any: ...
    def _spec(self, input: In) -> JobSpec: ...


class Children:
    """Encodes the inputs at once, because the handler may change them before the step begins."""

    def __init__(
        self,
        replay: Replay,
        name: str,
        function: Child[Any, Any],
        read: Callable[[], Iterable[Any]],
        timeout: float | None,
        inherit: bool,
    ) -> None:
        self._replay, self._name, self._function, self._timeout = replay, name, function, timeout
        self._specs: list[JobSpec] = []
        self._count, self._error = -1, None
        try:
            _check(function)
            if isinstance(given := read(), str | bytes | set | frozenset | Mapping):
                raise TypeError(f"inputs: expected a list, not a {type(given).__name__}")
            self._count = len(inputs := list(given))
            self._specs = [function._spec(one) for one in inputs]
        except Exception as error:
            self._error = error
        for spec in self._specs if inherit else ():
            spec.priority = replay.ctx._assignment.priority
            if replay.ctx.key:
                spec.key = replay.ctx.key

    def one(self) -> Resumption:
        resumption = self.many()
        return Done(resumption.value[0]) if isinstance(resumption, Done) else resumption

    def many(self) -> Resumption:
        replay, name, count = self._replay, self._name, self._count
        entry = replay.journal.entries.get(name)
        # An invalid input is rejected before the step is recorded. That of a submitted child has changed.
        if self._error and not (entry and entry.state != ENTRY_STATE_OPEN and count == 1):
            raise self._error
        timeout = optional_duration("timeout", self._timeout)
        entry = entry or replay.journal.record(
            StepRecord(kind=ENTRY_KIND_CALL, name=name, value=b"%d" % count, timeout=timeout)
        )
        if int(entry.value) != count:
            raise StepError(
                name, "STEP_CHANGED", f"it began with {int(entry.value)} inputs, and now has {count}"
            )
        if entry.state == ENTRY_STATE_OPEN:
            replay.has_worked = True
            # Middleware may change the jobs, whose hashes are needed again.
            _submit(replay.ctx, entry, self._function, copy.deepcopy(self._specs))
        return (
            _results(replay, entry, self._function, self._specs) if entry.state == ENTRY_STATE_ENDED else None
        )


def _check(function: Child[Any, Any]) -> None:
    if not hasattr(function, "_spec"):
        raise TypeError(f"function: expected the result of app.function or app.declare, not {function!r}")
    for option in ("id", "unique", "group", "after"):
        if function._options.get(option) is not None:
            raise TypeError(f"{option}: a child cannot have this option; remove it with using({option}=None)")


def _child_id(entry: JournalEntry, index: int) -> str:
    """As worker.proto defines it. Every SDK and every release must compute the same."""
    digest = hashlib.sha256(f"{entry.group_id}/{index}".encode()).digest()
    return base32(entry.started_at.ToMilliseconds() << 80 | int.from_bytes(digest[6:16]), 26)


def _submit(ctx: Context, entry: JournalEntry, function: Child[Any, Any], specs: list[JobSpec]) -> None:
    for index, spec in enumerate(specs):
        spec.id, spec.group_id, spec.metadata["index"] = _child_id(entry, index), entry.group_id, str(index)
        spec.metadata[_HASH] = _hash(spec)
    jobs = [Submission(ctx.namespace, spec) for spec in specs]
    with wrapped(jobs, function._client._submit_middleware):
        for job in jobs:
            job.traceparent = job.traceparent or ctx.traceparent
        ctx._fill(entry.group_id, jobs)


def _hash(spec: JobSpec) -> str:
    """Ignores unset fields, so that neither a release nor a changed default makes it another input."""
    return hashlib.sha256(without_unset(spec.payload)).hexdigest()[:16]


def _places(replay: Replay, name: str, before: list[str | None], now: list[str]) -> Iterable[int]:
    """For each input, the index of its child. If all have changed, as by a deploy, each keeps its child."""
    unused: dict[str | None, list[int]] = {}
    for index, digest in enumerate(before):
        unused.setdefault(digest, []).append(index)
    places = [unused[digest].pop(0) if unused.get(digest) else -1 for digest in now]
    if all(place < 0 for place in places):
        # Release 0.4.0 stored no hash for a single child.
        if any(before):
            text = "its input has changed, and it returns the result for the earlier input"
            replay.notify(name, f"{text}: compute the input in a step")
        return range(len(before))
    if -1 in places:
        text = "some of its children have other inputs: compute the inputs in a step"
        raise StepError(name, "STEP_CHANGED", text)
    return places


def _results(
    replay: Replay, entry: JournalEntry, function: Child[Any, Any], specs: list[JobSpec]
) -> Resumption:
    ctx = replay.ctx
    members = {wire.job_id: wire for wire in replay.journal.values.children(entry)}
    ids = [_child_id(entry, index) for index in range(int(entry.value))]
    children: dict[str, Input[Any]] = {
        id: Input(members[id], ctx._result_of(members[id]), function._result_codec)
        for id in ids
        if id in members
    }
    # A child runs again, or the node lags behind.
    if any(child.state in ("scheduled", "queued", "running") for child in children.values()):
        return None
    for index, id in enumerate(ids):
        if (child := children.get(id)) is None or child.state != "succeeded":
            failure = (child.failure if child else None) or _MISSING
            if (
                failure.code == "CANCELLED"
                and entry.HasField("due_at")
                and entry.ended_at.ToMilliseconds() >= entry.due_at.ToMilliseconds()
            ):
                failure = Failure("TIMEOUT", "the timeout of the step has passed")
            message = f"job {id} (index {index}) has no result: {failure.message}"
            return replay.failed(StepRecord(kind=ENTRY_KIND_CALL, name=entry.name), failure.code, message)
    before = [members[id].metadata.get(_HASH) for id in ids]
    now = [_hash(spec) for spec in specs]
    return Done([children[ids[place]].result for place in _places(replay, entry.name, before, now)])
