"""Sets of schedules that are declared in code."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal, TypedDict

from gearmesh._transport import Transport
from gearmesh._values import Seconds, choice, duration, text, timestamp, whole
from gearmesh.v1 import job_pb2, schedule_pb2


class Timing(TypedDict, total=False):
    """Times of a schedule, with either `cron` or `every`. See docs/using/schedules.md."""

    cron: str
    every: Seconds
    time_zone: str
    overlap: Literal["allow", "skip", "replace"]
    jitter: Seconds
    start_at: datetime
    end_at: datetime
    catch_up_max: int
    catch_up_window: Seconds
    gap: Literal["run-after", "skip"]
    fold: Literal["first", "both"]


_CONVERSIONS: dict[str, Any] = {
    "cron": text,
    "every": duration,
    "time_zone": text,
    "overlap": lambda field, value: choice(field, value, {"allow": 1, "skip": 2, "replace": 3}),
    "jitter": duration,
    "start_at": timestamp,
    "end_at": timestamp,
    "catch_up_max": lambda field, value: whole(field, value, 0, 1_000),
    "catch_up_window": duration,
    "gap": lambda field, value: choice(field, value, {"run-after": 1, "skip": 2}),
    "fold": lambda field, value: choice(field, value, {"first": 1, "both": 2}),
}


class Schedule:
    """Result of `Function.schedule`, for `App.apply_schedules`."""

    def __init__(self, job: job_pb2.JobSpec, timing: Timing, paused: bool) -> None:
        for name in timing:
            if name not in _CONVERSIONS:
                raise TypeError(f"{name}: unknown option; expected {', '.join(_CONVERSIONS)} or paused")
        if ("cron" in timing) == ("every" in timing):
            raise TypeError("a schedule needs either cron or every")
        fields = {name: _CONVERSIONS[name](name, value) for name, value in timing.items()}
        self._declared = schedule_pb2.DeclaredSchedule(
            timing=schedule_pb2.Timing(**fields), job=job, paused=paused
        )


@dataclass(frozen=True, slots=True)
class ScheduleChanges:
    """Names of the schedules of a set, by the effect of the call."""

    created: list[str]
    changed: list[str]
    removed: list[str]
    unchanged: list[str]


def apply(
    transport: Transport, name: str, schedules: Mapping[str, Schedule], dry_run: bool, allow_empty: bool
) -> ScheduleChanges:
    request = schedule_pb2.ApplySchedulesRequest(
        namespace=transport.settings.namespace,
        set=text("name", name),
        dry_run=dry_run,
        allow_empty=allow_empty,
        request_id=transport.new_id(),
    )
    for key, schedule in schedules.items():
        if not isinstance(schedule, Schedule):
            raise TypeError(
                f"schedules[{key!r}]: expected the result of function.schedule(), not {schedule!r}"
            )
        request.schedules.append(schedule._declared)
        request.schedules[-1].name = key
    done = transport.call("ScheduleService/ApplySchedules", request, schedule_pb2.ApplySchedulesResponse)
    return ScheduleChanges(list(done.created), list(done.changed), list(done.removed), list(done.unchanged))
