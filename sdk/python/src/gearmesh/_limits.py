"""Limits that several functions share."""

from collections.abc import Sequence
from typing import Any, TypedDict

from gearmesh._function import Function
from gearmesh._transport import Transport
from gearmesh._values import Seconds, duration, text, whole
from gearmesh.v1.queue_pb2 import SetSharedLimitRequest, SetSharedLimitResponse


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
