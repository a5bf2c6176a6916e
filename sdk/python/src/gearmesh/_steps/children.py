"""The jobs of `Steps.call` and `Steps.map`."""

import hashlib
from collections.abc import Iterable, Mapping
from typing import Any, Protocol, TypeVar

from gearmesh._client import Client
from gearmesh._context import Context, Input, Producer
from gearmesh._errors import Failure, StepError
from gearmesh._options import Options
from gearmesh._steps.replay import Done, Replay, Turn
from gearmesh._submit import Submission, wrapped
from gearmesh._unset import without_unset
from gearmesh._values import base32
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


def one(replay: Replay, name: str, function: Child[Any, Any], args: Any, kwargs: Any) -> Turn:
    _check(function)
    turn = many(replay, name, function, [function._input(*args, **kwargs)])
    return Done(turn.value[0]) if isinstance(turn, Done) else turn


def many(replay: Replay, name: str, function: Child[Any, Any], given: Iterable[Any]) -> Turn:
    _check(function)
    if isinstance(given, str | bytes | set | frozenset | Mapping):
        raise TypeError(f"inputs: expected a list, not a {type(given).__name__}")
    inputs, entry = list(given), replay.stored.get(name)
    # An invalid input is rejected before the step is recorded.
    specs = [function._spec(one) for one in inputs] if not entry or entry.state == ENTRY_STATE_OPEN else []
    entry = entry or replay.record(StepRecord(kind=ENTRY_KIND_CALL, name=name, value=b"%d" % len(inputs)))
    if (count := int(entry.value)) != len(inputs):
        raise StepError(name, "STEP_CHANGED", f"it began with {count} inputs, and now has {len(inputs)}")
    if entry.state == ENTRY_STATE_OPEN:
        _submit(replay.ctx, entry, function, specs)
    return _results(replay, entry, function, inputs) if entry.state == ENTRY_STATE_ENDED else None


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
        if len(specs) > 1:
            spec.metadata[_HASH] = _hash(spec)
    jobs = [Submission(ctx.namespace, spec) for spec in specs]
    with wrapped(jobs, function._client._submit_middleware):
        for job in jobs:
            job.traceparent = job.traceparent or ctx.traceparent
        ctx._fill(entry.group_id, jobs)


def _hash(spec: JobSpec) -> str:
    """Ignores unset fields, so that neither a release nor a changed default makes it another input."""
    return hashlib.sha256(without_unset(spec.payload)).hexdigest()[:16]


def _places(name: str, before: list[str | None], now: list[str]) -> Iterable[int]:
    """For each input, the index of its child. If all have changed, as by a deploy, each keeps its child."""
    unused: dict[str | None, list[int]] = {}
    for index, digest in enumerate(before):
        unused.setdefault(digest, []).append(index)
    places = [unused[digest].pop(0) if unused.get(digest) else -1 for digest in now]
    if all(place < 0 for place in places):
        return range(len(before))
    if -1 in places:
        text = "some of its children have other inputs: compute the inputs in a step"
        raise StepError(name, "STEP_CHANGED", text)
    return places


def _results(replay: Replay, entry: JournalEntry, function: Child[Any, Any], inputs: list[Any]) -> Turn:
    ctx = replay.ctx
    members = {wire.job_id: wire for wire in ctx._listed(entry.name)}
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
            message = f"job {id} (index {index}) has no result: {failure.message}"
            return replay.failed(StepRecord(kind=ENTRY_KIND_CALL, name=entry.name), failure.code, message)
    before = [members[id].metadata.get(_HASH) for id in ids]
    now = [_hash(function._spec(one)) for one in inputs] if any(before) else []
    return Done([children[ids[place]].result for place in _places(entry.name, before, now)])
