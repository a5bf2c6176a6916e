"""Lists the jobs that match a filter."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any, TypedDict

from gearmesh._job import STATES, JobInfo, State, info_of
from gearmesh._transport import Transport
from gearmesh._values import choice, key_text, strings, text, timestamp
from gearmesh.v1 import job_pb2


class Filter(TypedDict, total=False):
    """Conditions that a job must all meet. An empty one is an error, so that it cannot widen a selection."""

    function: str
    state: State | Sequence[State]
    key: str | int
    unique_key: str | int
    group_id: str
    schedule_id: str
    error_code: str
    metadata: Mapping[str, str]
    since: datetime
    until: datetime


def _states(field: str, value: Any) -> list[int]:
    numbers: dict[str, int] = {name: number for number, name in STATES.items()}
    names = value if isinstance(value, list | tuple | set) and value else [value]
    return [choice(field, name, numbers) for name in names]


def _metadata(field: str, value: Any) -> dict[str, str]:
    if not (entries := strings(field, value)):
        raise ValueError(f"{field}: expected at least one entry; omit the filter to list all jobs")
    return {text(field, name): text(f"{field}.{name}", one) for name, one in entries.items()}


_CONVERSIONS: dict[str, Any] = dict.fromkeys(Filter.__annotations__, text) | {
    "state": _states,
    "key": key_text,
    "unique_key": key_text,
    "metadata": _metadata,
    "since": timestamp,
    "until": timestamp,
}


def pages(transport: Transport, given: Filter, newest_first: bool) -> Iterator[list[JobInfo]]:
    if unknown := given.keys() - _CONVERSIONS.keys():
        raise TypeError(f"{min(unknown)}: unknown filter; expected {', '.join(_CONVERSIONS)}")
    fields = {name: _CONVERSIONS[name](name, value) for name, value in given.items()}
    fields["states"] = fields.pop("state", ())
    order = job_pb2.JOB_ORDER_NEWEST_FIRST if newest_first else job_pb2.JOB_ORDER_OLDEST_FIRST
    request = job_pb2.ListJobsRequest(namespace=transport.settings.namespace, order=order, filter=fields)
    while True:
        page = transport.call("JobService/ListJobs", request, job_pb2.ListJobsResponse)
        yield [info_of(job) for job in page.jobs]
        if not page.next_page_token:
            return
        request.page_token = page.next_page_token
