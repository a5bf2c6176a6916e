"""Converts a job to a row of the outbox. docs/using/outbox.md describes the table."""

import base64
import json
import re
from collections.abc import Iterator
from typing import Any

from gearmesh._codec import JSON
from gearmesh._errors import GearmeshError
from gearmesh.v1 import common_pb2
from gearmesh.v1.job_pb2 import UNIQUE_SCOPE_WAITING, JobSpec

#: The limit of the table, less room for the options in their stored form.
_PAYLOAD_BYTES_MAX = (16 << 20) - (128 << 10)
_DURATION_MS_MAX = 365 * 86_400_000
_CONDITIONS_MAX = 100
_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f]")
_TRACEPARENT = re.compile(r"([0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2})?")
ULID = re.compile(r"[0-7][0-9A-HJKMNP-TV-Z]{25}", re.IGNORECASE | re.ASCII)

Row = dict[str, str | None]


def row_of(spec: JobSpec) -> Row:
    """Raises GearmeshError for a job that the table or the cluster would reject."""
    for field, is_broken, problem in _rules(spec):
        if is_broken:
            raise GearmeshError(f"{field}: {problem}", "INVALID_FIELD", metadata={"field": field})
    payload = spec.payload
    if len(payload) > _PAYLOAD_BYTES_MAX:
        message = f"the input has {len(payload)} bytes; the limit of the outbox is {_PAYLOAD_BYTES_MAX}"
        raise GearmeshError(message, "PAYLOAD_TOO_LARGE")
    text = _json_text(payload) if spec.content_type == JSON else None
    options = _options(spec)
    if text is None and spec.content_type:
        options["contentType"] = spec.content_type
    return {
        "function": spec.function,
        "key": spec.key or None,
        "payload": text,
        "bytes": base64.b64encode(payload).decode() if payload and text is None else None,
        "options": json.dumps(options),
    }


def closing_row(group_id: str) -> Row:
    """Returns the row that closes a group after its earlier rows."""
    return row_of(JobSpec(group_id=group_id)) | {"function": group_id, "options": '{"closeGroup": true}'}


def _json_text(payload: bytes) -> str | None:
    """Returns None for bytes that the column `payload` would reject, which would abort the transaction."""
    try:
        json.loads(text := payload.decode(), parse_constant=int)
    except (ValueError, RecursionError):
        return None
    return text


def _options(spec: JobSpec) -> dict[str, Any]:
    def ms(message: Any, field: str) -> int | None:
        return getattr(message, field).ToMilliseconds() if message.HasField(field) else None

    def time(field: str) -> str | None:
        return getattr(spec, field).ToJsonString() if spec.HasField(field) else None

    retry, unique = spec.retry, spec.unique
    # In the order of the bits of `fallbacks`. With `longRetry`, the relay fills in the same values.
    policy = {
        "maxAttempts": retry.max_attempts,
        "initialBackoffMs": ms(retry, "initial_backoff"),
        "maxBackoffMs": ms(retry, "max_backoff"),
        "multiplier": retry.multiplier,
        "jitter": retry.jitter if retry.HasField("jitter") else None,
    }
    chosen = {name: policy[name] for bit, name in enumerate(policy) if not retry.fallbacks >> bit & 1}
    if retry.max_attempts == common_pb2.ATTEMPTS_AT_MOST_ONCE:
        chosen |= {"maxAttempts": None, "atMostOnce": True}
    rules = _present(
        scope="waiting" if unique.scope == UNIQUE_SCOPE_WAITING else "live",
        replace=unique.replace or None,
        maxDelayMs=ms(unique, "max_delay") or None,
        windowMs=ms(unique, "window"),
        fromEnd=unique.from_end or None,
    )
    after = [
        _present(jobId=one.job_id or None, groupId=one.group_id or None, on=_word(common_pb2.On, one.on))
        for one in spec.after
    ]
    return _present(
        longRetry=True,
        retry=_present(**chosen) or None,
        priority=_word(common_pb2.Priority, spec.priority),
        metadata=dict(spec.metadata) or None,
        traceparent=spec.traceparent or None,
        delayMs=ms(spec, "delay"),
        runTimeoutMs=ms(spec, "run_timeout"),
        resultRetentionMs=ms(spec, "result_retention"),
        runAt=time("run_at"),
        startDeadline=time("start_deadline"),
        uniqueKey=spec.unique_key or None,
        unique=rules if spec.HasField("unique") else None,
        groupId=spec.group_id or None,
        after=after or None,
    )


def _present(**values: Any) -> dict[str, Any]:
    return {name: value for name, value in values.items() if value is not None}


def _word(enum: Any, number: int) -> str | None:
    return enum.Name(number).partition("_")[2].lower() if number else None


def _rules(spec: JobSpec) -> Iterator[tuple[str, object, str]]:
    """The checks of a node (src/server/api/common/checks/validate-job.ts) that `Template` does not make."""
    yield "id", spec.id, "the relay sets the id; use unique"
    names = [("function", spec.function), ("key", spec.key), ("content_type", spec.content_type)]
    names += [("group", spec.group_id), *(("after", one.group_id) for one in spec.after)]
    for field, name in (*names, *(("metadata", key) for key in spec.metadata)):
        yield field, len(name.encode()) > 255, "is longer than 255 bytes"
        yield field, _CONTROL.search(name), "contains control characters"
    yield "metadata", "" in spec.metadata, "has an empty name"
    metadata = "".join(key + value for key, value in spec.metadata.items())
    for field, text, most in (("metadata", metadata, 8 << 10), ("unique", spec.unique_key, 1 << 10)):
        yield field, len(text.encode()) > most, f"is longer than {most} bytes"
        yield field, "\0" in text, "contains the character NUL, which PostgreSQL cannot store"
    yield "traceparent", not _TRACEPARENT.fullmatch(spec.traceparent), "is not a valid W3C traceparent"
    retry, unique = spec.retry, spec.unique
    ms = {
        "run_timeout": spec.run_timeout.ToMilliseconds(),
        "retention": spec.result_retention.ToMilliseconds(),
        "backoff.initial": retry.initial_backoff.ToMilliseconds(),
        "backoff.max": retry.max_backoff.ToMilliseconds(),
        "unique.window": unique.window.ToMilliseconds(),
    }
    for field, value in ms.items():
        yield field, value > _DURATION_MS_MAX, "is longer than 365 days"
    yield "backoff.max", ms["backoff.max"] < ms["backoff.initial"], "is shorter than backoff.initial"
    yield "after", len(spec.after) > _CONDITIONS_MAX, f"has over {_CONDITIONS_MAX} elements: use a group"
    for one in spec.after:
        yield "after", one.job_id and not ULID.fullmatch(one.job_id), "is not a ULID of 26 characters"
    if lists := [one for one in spec.after if one.on == common_pb2.ON_EACH]:
        yield "after", len(lists) > 1 or lists[0].group_id, "can have the condition each only once, on a job"
        yield "after", not spec.group_id, "the condition each needs the option group"
        yield "unique", spec.unique_key, "cannot be combined with the condition each"
    is_waiting, max_delay = unique.scope == UNIQUE_SCOPE_WAITING, unique.max_delay.ToMilliseconds()
    has_window = ms["unique.window"] > 0
    yield "after", is_waiting and spec.after, "cannot be combined with the unique scope waiting"
    yield "unique.max_delay", max_delay and not unique.replace, "requires replace"
    yield "unique.max_delay", 0 < max_delay < spec.delay.ToMilliseconds(), "is shorter than delay"
    yield "unique.window", has_window and is_waiting, "cannot be combined with the scope waiting"
    yield "unique.window", has_window and unique.replace, "cannot be combined with replace"
    yield "unique.from_end", unique.from_end and not has_window, "requires window"
