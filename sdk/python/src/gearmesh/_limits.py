"""Limits that several functions share."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, TypedDict

from gearmesh._function import Function
from gearmesh._transport import Transport
from gearmesh._values import Seconds, duration, text, to_datetime, to_seconds, whole
from gearmesh.v1.queue_pb2 import (
    DeleteSharedLimitRequest,
    DeleteSharedLimitResponse,
    ListQueuesRequest,
    ListQueuesResponse,
    SetSharedLimitRequest,
    SetSharedLimitResponse,
    SharedLimit,
)


class Limit(TypedDict, total=False):
    """Absent fields keep their values. 0 removes a bound, or ends a pause."""

    functions: Sequence[Function[Any, Any] | str]
    running: int
    starts: int
    cost: int
    #: Window for `starts` and `cost`.
    per: Seconds
    default_cost: int
    pause: Seconds


@dataclass(frozen=True, slots=True)
class LimitInfo:
    """A shared limit with the figures of `App.set_limit`. 0: no bound."""

    name: str
    functions: list[str]
    running: int
    starts: int
    cost: int
    #: Seconds.
    per: float
    default_cost: int
    #: Current counts for "running", "starts" and "cost".
    used: dict[str, int]
    paused_until: datetime | None


_COUNTS = {
    "running": "running_max",
    "starts": "starts_max",
    "cost": "cost_max",
    "default_cost": "default_cost",
}


def set_limit(transport: Transport, name: str, changes: Limit) -> None:
    fields: dict[str, Any] = {}
    for option, value in changes.items():
        if option in _COUNTS:
            fields[_COUNTS[option]] = whole(option, value, 0, 2**32 - 1)
        elif option in ("per", "pause"):
            fields[option] = duration(option, value)
        elif option != "functions":
            raise TypeError(f"{option}: unknown option; expected {', '.join(Limit.__annotations__)}")
        elif isinstance(value, list | tuple) and value:
            fields[option] = [one.name if isinstance(one, Function) else text(option, one) for one in value]
        else:
            raise TypeError(f"functions: expected a list that is not empty, not {value!r}")
    request = SetSharedLimitRequest(namespace=transport.settings.namespace, name=text("name", name), **fields)
    transport.call("QueueService/SetSharedLimit", request, SetSharedLimitResponse)


def list_limits(transport: Transport) -> list[LimitInfo]:
    request = ListQueuesRequest(namespace=transport.settings.namespace)
    found: dict[str, LimitInfo] = {}
    while True:
        page = transport.call("QueueService/ListQueues", request, ListQueuesResponse)
        for queue in page.queues:
            if name := queue.shared_limit.name:
                found.setdefault(name, _info(queue.shared_limit)).functions.append(queue.function)
        if not page.next_page_token:
            return [found[name] for name in sorted(found)]
        request.page_token = page.next_page_token


def _info(limit: SharedLimit) -> LimitInfo:
    return LimitInfo(
        name=limit.name,
        functions=[],
        per=to_seconds(limit.per),
        used={"running": limit.running, "starts": limit.starts, "cost": limit.cost},
        paused_until=to_datetime(limit.paused_until),
        **{option: getattr(limit, field) for option, field in _COUNTS.items()},
    )


def delete_limit(transport: Transport, name: str) -> None:
    request = DeleteSharedLimitRequest(namespace=transport.settings.namespace, name=text("name", name))
    transport.call("QueueService/DeleteSharedLimit", request, DeleteSharedLimitResponse)
