"""Each replay needs the large values and results of all earlier steps. A process keeps the final ones."""

import threading
from collections import OrderedDict
from collections.abc import Iterable

from gearmesh._context import Context
from gearmesh._payloads import load_values
from gearmesh.v1.common_pb2 import ENTRY_KIND_CALL, ENTRY_STATE_ENDED, JOB_STATE_SUCCEEDED, JournalEntry
from gearmesh.v1.worker_pb2 import Input, ListInputsRequest, ListInputsResponse

#: Estimate of the memory for a key and its entry.
_ENTRY_BYTES = 400
#: Limit of `ListInputsRequest.calls`, and of the children in its answer.
_CALLS_MAX = 1_000


class Cache:
    """Drops the oldest values first. They are read again together."""

    def __init__(self, bytes_max: int) -> None:
        self._values: OrderedDict[str, bytes] = OrderedDict()
        self._free, self._lock = bytes_max, threading.Lock()

    def get(self, key: str) -> bytes | None:
        return self._values.get(key)

    def set(self, key: str, value: bytes) -> None:
        with self._lock:
            if key not in self._values:
                self._values[key] = value
                self._free -= len(value) + _ENTRY_BYTES
            while self._free < 0:
                self._free += len(self._values.popitem(last=False)[1]) + _ENTRY_BYTES


_cache = Cache(64 << 20)


class StoredValues:
    """The reads of one attempt."""

    def __init__(self, ctx: Context) -> None:
        self._ctx = ctx
        #: By the id of the group, until their step takes them.
        self._read: dict[str, list[Input]] = {}
        self._reading = threading.Lock()

    def load(self, entries: Iterable[JournalEntry]) -> None:
        """Sets `value` of the steps that have only its id."""
        ctx, missing = self._ctx, []
        for entry in (one for one in entries if one.value_id):
            if (value := _cache.get(f"{ctx.job_id} {entry.value_id}")) is None:
                missing.append(entry)
            else:
                entry.value = value
        if missing:
            with ctx._until_lost() as tries:
                load_values(ctx._transport, ctx.job_id, missing, tries)
        for entry in missing:
            _cache.set(f"{ctx.job_id} {entry.value_id}", entry.value)

    def children(self, step: JournalEntry) -> Iterable[Input]:
        """Reads them together with those of the later steps."""
        with self._reading:
            if self._lacks(step):
                self._read_from(step)
            if step.group_id in self._read:
                return self._read.pop(step.group_id)
        cached = _cache.get(_key(step))
        return (
            self._ctx._listed(step.name) if cached is None else ListInputsResponse.FromString(cached).inputs
        )

    def _lacks(self, step: JournalEntry) -> bool:
        is_known = step.group_id in self._read or _cache.get(_key(step)) is not None
        return not is_known and step.value.isdigit() and int(step.value) <= _CALLS_MAX

    def _read_from(self, first: JournalEntry) -> None:
        steps, is_later = [first], False
        for one in self._ctx._assignment.journal.entries:
            if one.kind != ENTRY_KIND_CALL or len(steps) == _CALLS_MAX:
                continue
            if is_later and one.state == ENTRY_STATE_ENDED and not one.error_code and self._lacks(one):
                steps.append(one)
            is_later |= one.name == first.name
        request = ListInputsRequest(
            lease_token=self._ctx.lease_token, calls={"steps": [step.name for step in steps]}
        )
        groups: dict[str, list[Input]] = {}
        for child in self._ctx._call("ListInputs", request, ListInputsResponse).inputs:
            groups.setdefault(child.group_id, []).append(child)
        for step in steps:
            if len(inputs := groups.get(step.group_id, [])) != int(step.value):
                continue
            self._read[step.group_id] = inputs
            is_final = all(
                one.state == JOB_STATE_SUCCEEDED and not one.HasField("result_blob") for one in inputs
            )
            if is_final:
                _cache.set(_key(step), ListInputsResponse(inputs=inputs).SerializeToString())


def _key(step: JournalEntry) -> str:
    """After a restore, or a retry of a child, the group ends at another time."""
    return f"{step.group_id} {step.ended_at.ToMilliseconds()} {step.value!r}"
