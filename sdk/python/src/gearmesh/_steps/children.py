"""The jobs of `Steps.call` and `Steps.map`."""

import copy
import hashlib
from collections.abc import Callable, Iterable, Mapping, Set
from typing import Any, Protocol, TypeVar

import pydantic
from pydantic_core import to_json

from gearmesh._client import Client
from gearmesh._compare import parts
from gearmesh._context import Context, Input, Producer
from gearmesh._errors import Failure, StepError
from gearmesh._options import Options
from gearmesh._steps.order import Done, Resumption
from gearmesh._steps.replay import Replay
from gearmesh._submit import Submission, wrapped
from gearmesh._unset import OWN, without_unset
from gearmesh._values import base32, optional_duration
from gearmesh.v1.common_pb2 import ENTRY_KIND_CALL, ENTRY_STATE_ENDED, ENTRY_STATE_OPEN, JournalEntry
from gearmesh.v1.job_pb2 import JobSpec
from gearmesh.v1.worker_pb2 import StepRecord

In = TypeVar("In", contravariant=True)
Out = TypeVar("Out", covariant=True)

#: Keys in the metadata of a child for the hashes of its input. The second ignores the order of sets.
_HASH, _SET_HASH = "input-hash", "set-hash"
_MISSING = Failure("NOT_FOUND", "it was deleted, or its group ended before its submission")


class Child(Producer[Out], Protocol[In, Out]):
    """A `Function`, as far as a step needs it."""

    _client: Client
    _options: Options
    _definition: Any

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
        self._error = None
        try:
            _check(function)
            if isinstance(given := read(), str | bytes | set | frozenset | Mapping):
                raise TypeError(f"inputs: expected a list, not a {type(given).__name__}")
            self._specs = [function._spec(one) for one in given]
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
        if self._error:
            raise self._error
        replay, name, count = self._replay, self._name, len(self._specs)
        timeout = optional_duration("timeout", self._timeout)
        entry = replay.journal.entries.get(name) or replay.journal.record(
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
        spec.metadata.update(_hashes(function, spec))
    jobs = [Submission(ctx.namespace, spec) for spec in specs]
    with wrapped(jobs, function._client._submit_middleware):
        for job in jobs:
            job.traceparent = job.traceparent or ctx.traceparent
        ctx._fill(entry.group_id, jobs)


def _hashes(function: Child[Any, Any], spec: JobSpec) -> dict[str, str]:
    """Ignores unset fields, so that neither a release nor a changed default makes it another input."""
    forms = {_HASH: without_unset(spec.payload).removesuffix(OWN)}
    # Each process has its own order for a set of strings.
    if function._definition.input.schema.has_sets:
        forms[_SET_HASH] = _in_order(function._definition.decode(spec.payload, spec.content_type))
    return {key: hashlib.sha256(form).hexdigest()[:16] for key, form in forms.items()}


def _in_order(value: Any) -> bytes:
    if isinstance(value, Set):
        return b"{%b}" % b",".join(sorted(map(_in_order, value)))
    if (inner := parts(value)) is None:
        return to_json(value, bytes_mode="hex", serialize_unknown=True)
    given = value.model_fields_set if isinstance(value, pydantic.BaseModel) else inner
    return b"[%b]" % b",".join(
        b"%b:%b" % (_in_order(k), _in_order(v)) for k, v in inner.items() if k in given
    )


def _places(name: str, before: list[Mapping[str, str]], now: list[dict[str, str]]) -> Iterable[int]:
    """For each input, the index of its child. Raises STEP_CHANGED if an input has none."""
    for key in now[0] if now else (_HASH,):
        # The child is gone, or an earlier release has not stored this hash.
        if not all(key in hashes for hashes in before):
            return range(len(before))
        unused: dict[str, list[int]] = {}
        for index, hashes in enumerate(before):
            unused.setdefault(hashes[key], []).append(index)
        places = [unused[one[key]].pop(0) if unused.get(one[key]) else -1 for one in now]
        if -1 not in places:
            return places
    raise StepError(name, "STEP_CHANGED", "its children have other inputs: compute the inputs in a step")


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
    before: list[Mapping[str, str]] = [members[id].metadata if id in members else {} for id in ids]
    places = _places(entry.name, before, [_hashes(function, spec) for spec in specs])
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
    return Done([children[ids[place]].result for place in places])
