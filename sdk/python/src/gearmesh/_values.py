"""Checks of simple values, and their conversion to and from the protocol."""

import math
import os
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import TypeVar

from google.protobuf.duration_pb2 import Duration
from google.protobuf.timestamp_pb2 import Timestamp

T = TypeVar("T")
Seconds = float | timedelta

_SECONDS_MAX = 3650 * 86_400
_BASE32 = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
_TO_BASE32 = _BASE32.encode() * 8


def seconds(field: str, value: object) -> float:
    number = value.total_seconds() if isinstance(value, timedelta) else value
    if isinstance(number, bool) or not isinstance(number, int | float):
        raise TypeError(f"{field}: expected a number of seconds or a timedelta, not {value!r}")
    if not 0 <= number <= _SECONDS_MAX:
        raise ValueError(f"{field}: expected a duration from 0 seconds to 3,650 days, not {value!r}")
    return number


def remaining(field: str, value: object) -> float:
    """Like `seconds`, for the time until an event. An event in the past is due now."""
    number = value.total_seconds() if isinstance(value, timedelta) else value
    return 0 if isinstance(number, int | float) and number < 0 else seconds(field, value)


def duration(field: str, value: object) -> Duration:
    """Rounds up to whole milliseconds, because zero means "default" in most fields."""
    whole, ms = divmod(math.ceil(round(seconds(field, value) * 1000, 6)), 1000)
    return Duration(seconds=whole, nanos=ms * 1_000_000)


def optional_duration(field: str, value: object) -> Duration | None:
    return None if value is None else duration(field, value)


def timestamp(field: str, value: object) -> Timestamp:
    if not isinstance(value, datetime) or value.utcoffset() is None:
        raise TypeError(f"{field}: expected a datetime with a time zone, not {value!r}")
    converted = Timestamp()
    converted.FromDatetime(value)
    return converted


def to_seconds(value: Duration | Timestamp) -> float:
    return value.seconds + value.nanos / 1e9


def to_datetime(value: Timestamp) -> datetime | None:
    return value.ToDatetime(UTC) if value.seconds else None


def text(field: str, value: object) -> str:
    if not isinstance(value, str) or not value:
        raise TypeError(f"{field}: expected a string that is not empty, not {value!r}")
    return value


def key_text(field: str, value: object) -> str:
    return str(value) if type(value) is int else text(field, value)


def strings(field: str, value: object) -> dict[str, str]:
    if not isinstance(value, Mapping) or not all(isinstance(s, str) for pair in value.items() for s in pair):
        raise TypeError(f"{field}: expected a dict of strings, not {value!r}")
    return dict(value)


def whole(field: str, value: object, least: int, most: int) -> int:
    if isinstance(value, bool) or not isinstance(value, int) or not least <= value <= most:
        raise ValueError(f"{field}: expected a whole number from {least} to {most}, not {value!r}")
    return value


def choice(field: str, value: str, choices: Mapping[str, T]) -> T:
    if not isinstance(value, str) or value not in choices:
        raise ValueError(f"{field}: expected one of {', '.join(choices)}, not {value!r}")
    return choices[value]


def cut(value: str, bytes_max: int) -> str:
    """Returns valid UTF-8 of at most `bytes_max` bytes. Longer text loses its middle."""
    encoded = value.encode(errors="backslashreplace")
    if len(encoded) <= bytes_max:
        return encoded.decode()
    mark = " [cut] "
    half = (bytes_max - len(mark)) // 2
    return encoded[:half].decode(errors="ignore") + mark + encoded[-half:].decode(errors="ignore")


def base32(number: int, digits: int) -> str:
    return "".join(_BASE32[number >> shift & 31] for shift in range(5 * digits - 5, -1, -5))


def ulids(now: float, count: int) -> list[str]:
    """Returns new ids for the time `now`, in seconds since 1970."""
    prefix = base32(int(now * 1000), 10)
    random = os.urandom(16 * count).translate(_TO_BASE32).decode()
    return [prefix + random[at : at + 16] for at in range(0, 16 * count, 16)]
