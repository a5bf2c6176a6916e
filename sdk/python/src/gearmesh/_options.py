"""Options of jobs, and their conversion to a `JobSpec`."""

import difflib
import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from datetime import datetime
from typing import Any, Literal, TypedDict

from gearmesh._codec import JSON
from gearmesh._group import Group
from gearmesh._job import Job
from gearmesh._unset import without_unset
from gearmesh._values import (
    Seconds,
    choice,
    duration,
    key_text,
    optional_duration,
    remaining,
    seconds,
    strings,
    text,
    timestamp,
    whole,
)
from gearmesh.v1 import common_pb2, job_pb2

#: A string or number, or a function that computes one from the input of the job.
Key = str | int | Callable[[Any], str | int]


@dataclass(frozen=True, kw_only=True)
class Backoff:
    """Delays between attempts. Each is `multiplier` times the previous one, varied by the share `jitter`."""

    initial: Seconds | None = None
    max: Seconds | None = None
    multiplier: float | None = None
    jitter: float | None = None


@dataclass(frozen=True)
class Debounce:
    """Runs only the newest submission of a key, `delay` after it, and at most `max_delay` after the first."""

    key: Key
    delay: Seconds
    _: KW_ONLY
    max_delay: Seconds | None = None


@dataclass(frozen=True)
class Unique:
    """Joins an existing job with the same key. docs/using/unique.md explains the rules."""

    key: Key
    _: KW_ONLY
    scope: Literal["live", "waiting"] = "live"
    replace: bool = False
    max_delay: Seconds | None = None
    window: Seconds | None = None
    from_end: bool = False


@dataclass(frozen=True)
class After:
    """Condition that a job or group has ended in a certain way."""

    #: `gearmesh.django.using` also accepts the result of a task.
    predecessor: Job[Any] | Group | Any
    on: Literal["succeeded", "ended", "failed", "each", "undo"] = "succeeded"


Predecessor = Job[Any] | Group | After


class Options(TypedDict, total=False):
    """Options of a job. Durations are seconds or a `timedelta`. `None` removes an option."""

    key: Key | None
    cost: float | Callable[[Any], float] | None
    priority: Literal["high", "normal", "low"] | None
    delay: Seconds | None
    run_at: datetime | None
    start_deadline: datetime | None
    attempts: int | None
    at_most_once: bool | None
    backoff: Backoff | None
    run_timeout: Seconds | None
    retention: Seconds | None
    unique: Key | Unique | Debounce | None
    group: Group | None
    after: Predecessor | Sequence[Predecessor] | None
    metadata: Mapping[str, str] | None
    traceparent: str | None
    content_type: str | None
    exclude_unset: bool | None
    id: str | None


_COST = "gearmesh-cost"
_PRIORITIES = {
    "high": common_pb2.PRIORITY_HIGH,
    "normal": common_pb2.PRIORITY_NORMAL,
    "low": common_pb2.PRIORITY_LOW,
}
_SCOPES = {"live": job_pb2.UNIQUE_SCOPE_LIVE, "waiting": job_pb2.UNIQUE_SCOPE_WAITING}
_ONS = {
    "succeeded": common_pb2.ON_SUCCEEDED,
    "ended": common_pb2.ON_ENDED,
    "failed": common_pb2.ON_FAILED,
    "each": common_pb2.ON_EACH,
    "undo": common_pb2.ON_UNDO,
}


def _group(field: str, value: object) -> str:
    if not isinstance(value, Group):
        raise TypeError(f"{field}: expected the result of app.group(), not {value!r}")
    return value.id


def _conditions(field: str, value: Any) -> list[common_pb2.After]:
    conditions = []
    for given in value if isinstance(value, list | tuple) else [value]:
        after = given if isinstance(given, After) else After(given)
        on = choice(f"{field}.on", after.on, _ONS)
        if isinstance(after.predecessor, Job):
            conditions.append(common_pb2.After(job_id=after.predecessor.id, on=on))
        elif isinstance(after.predecessor, Group):
            conditions.append(common_pb2.After(group_id=after.predecessor.id, on=on))
        else:
            raise TypeError(f"{field}: expected a job or a group, not {given!r}; for an id, use app.job(id)")
    return conditions


#: Options that set one field of a `JobSpec`: the name of the field, and the conversion.
_FIELDS: dict[str, tuple[str, Callable[[str, Any], Any]]] = {
    "priority": ("priority", lambda field, value: choice(field, value, _PRIORITIES)),
    "delay": ("delay", lambda field, value: duration(field, remaining(field, value))),
    "run_at": ("run_at", timestamp),
    "start_deadline": ("start_deadline", timestamp),
    "run_timeout": ("run_timeout", duration),
    "retention": ("result_retention", duration),
    "group": ("group_id", _group),
    "after": ("after", _conditions),
    "metadata": ("metadata", strings),
    "traceparent": ("traceparent", text),
    "content_type": ("content_type", text),
    "id": ("id", text),
}


def merged(defaults: Options, given: Options) -> Options:
    """Later options win. Metadata are combined, and `run_at` and `delay` replace each other."""
    for name in given:
        if name not in Options.__annotations__:
            similar = difflib.get_close_matches(name, Options.__annotations__, 1)
            hint = (
                f"did you mean {similar[0]}?" if similar else f"expected {', '.join(Options.__annotations__)}"
            )
            raise TypeError(f"{name}: unknown option; {hint}")
    options = defaults.copy()
    if "delay" in given or "run_at" in given:
        options["delay"] = options["run_at"] = None
    if given.get("at_most_once"):
        options["attempts"] = None
    options.update(given)
    if (metadata := given.get("metadata")) is not None:
        options["metadata"] = {**(defaults.get("metadata") or {}), **strings("metadata", metadata)}
    return options


class Template:
    """Checked options of a function. Raises TypeError or ValueError with the name of an invalid option."""

    def __init__(self, function: str, options: Options) -> None:
        fields = {
            _FIELDS[name][0]: _FIELDS[name][1](name, value)
            for name, value in options.items()
            if value is not None and name in _FIELDS
        }
        if "delay" in fields and "run_at" in fields:
            raise TypeError("delay cannot be combined with run_at")
        unique = options.get("unique")
        if isinstance(unique, Debounce):
            for name in ("delay", "run_at", "after"):
                if name in fields:
                    raise TypeError(f"a Debounce cannot be combined with {name}")
            fields["delay"] = duration("unique.delay", unique.delay)
            unique = Unique(unique.key, scope="waiting", replace=True, max_delay=unique.max_delay)
        if isinstance(unique, Unique):
            fields["unique"] = _unique(unique)
            unique = unique.key if callable(unique.key) else key_text("unique.key", unique.key)
        self._keys: list[tuple[str, str, Callable[[Any], object]]] = []
        for option, field, key in (("key", "key", options.get("key")), ("unique", "unique_key", unique)):
            if callable(key):
                self._keys.append((option, field, key))
            elif key is not None:
                fields[field] = key_text(option, key)
        cost = options.get("cost")
        self._cost = cost if callable(cost) else None
        if cost is not None and not callable(cost):
            fields.setdefault("metadata", {})[_COST] = _cost(cost)
        retry = _retry(options.get("attempts"), options.get("backoff") or Backoff())
        if not isinstance(once := options.get("at_most_once"), bool | None):
            raise TypeError(f"at_most_once: expected True or False, not {once!r}")
        if once:
            if retry.max_attempts > 1:
                raise ValueError(f"at_most_once cannot be combined with attempts={retry.max_attempts}")
            retry.max_attempts = common_pb2.ATTEMPTS_AT_MOST_ONCE
        if not isinstance(sparse := options.get("exclude_unset"), bool | None):
            raise TypeError(f"exclude_unset: expected True or False, not {sparse!r}")
        self._is_sparse = bool(sparse)
        self.foreground = job_pb2.JobSpec(function=function, retry=retry, **fields)
        self._background = job_pb2.JobSpec(function=function, retry=_for_a_day(retry), **fields)

    def spec(self, value: Any, payload: bytes, content_type: str, *, foreground: bool) -> job_pb2.JobSpec:
        if self._is_sparse and content_type == JSON:
            payload = without_unset(payload)
        spec = job_pb2.JobSpec(payload=payload, content_type=content_type)
        spec.MergeFrom(self.foreground if foreground else self._background)
        for option, field, compute in self._keys:
            setattr(spec, field, key_text(option, compute(value)))
        if self._cost is not None:
            spec.metadata[_COST] = _cost(self._cost(value))
        return spec


def _cost(value: object) -> str:
    if isinstance(value, bool) or not isinstance(value, int | float) or not 0 <= value <= 999_999_999:
        raise ValueError(f"cost: expected a number from 0 to 999,999,999, not {value!r}")
    return str(math.ceil(value))


def _unique(unique: Unique) -> job_pb2.Unique:
    if unique.window is not None and seconds("unique.window", unique.window) == 0:
        raise ValueError("unique.window: expected more than 0 seconds")
    return job_pb2.Unique(
        scope=choice("unique.scope", unique.scope, _SCOPES),
        replace=unique.replace,
        max_delay=optional_duration("unique.max_delay", unique.max_delay),
        window=optional_duration("unique.window", unique.window),
        from_end=unique.from_end,
    )


def _retry(attempts: int | None, backoff: Backoff) -> common_pb2.RetryPolicy:
    if not isinstance(backoff, Backoff):
        raise TypeError(f"backoff: expected gearmesh.Backoff(initial=...), not {backoff!r}")
    for name, value in (("initial", backoff.initial), ("max", backoff.max)):
        if value is not None and seconds(f"backoff.{name}", value) == 0:
            raise ValueError(f"backoff.{name}: expected at least 0.001 seconds")
    for name, number, least, most in (
        ("multiplier", backoff.multiplier, 1, 1000),
        ("jitter", backoff.jitter, 0, 1),
    ):
        if number is not None and not (isinstance(number, int | float) and least <= number <= most):
            raise ValueError(f"backoff.{name}: expected a number from {least} to {most}, not {number!r}")
    return common_pb2.RetryPolicy(
        max_attempts=None if attempts is None else whole("attempts", attempts, 1, 10_000),
        initial_backoff=optional_duration("backoff.initial", backoff.initial),
        max_backoff=optional_duration("backoff.max", backoff.max),
        multiplier=backoff.multiplier,
        jitter=backoff.jitter,
    )


def _for_a_day(chosen: common_pb2.RetryPolicy) -> common_pb2.RetryPolicy:
    """Fills the gaps so that a job is retried for about 24 hours, unless its function has defaults."""
    initial = chosen.initial_backoff.ToMilliseconds()
    longest = chosen.max_backoff.ToMilliseconds()
    gaps = [chosen.max_attempts == 0, initial == 0, longest == 0, chosen.multiplier == 0]
    policy = common_pb2.RetryPolicy(
        max_attempts=chosen.max_attempts or 36,
        multiplier=chosen.multiplier or 2,
        jitter=chosen.jitter if chosen.HasField("jitter") else None,
        fallbacks=sum(gap << bit for bit, gap in enumerate(gaps)),
    )
    policy.initial_backoff.FromMilliseconds(initial or min(1_000, longest or 1_000))
    policy.max_backoff.FromMilliseconds(longest or max(3_600_000, initial))
    return policy
