"""Values between languages: the types that Pydantic lacks, and the encodings that other languages read differently."""

import base64
import dataclasses
import re
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Set
from datetime import timedelta
from itertools import islice
from typing import Annotated, Any

import pydantic
import pydantic_core

from gearmesh._compare import parts

_BASE64 = re.compile(rb"[A-Za-z0-9+/]+={0,2}")
#: A millisecond in the nanoseconds of Go. As seconds, it is more than 11 days.
_NANOSECONDS_MIN = 1_000_000
#: The errors that the null of a nil slice or map causes.
_NIL_ERRORS = {"list_type", "tuple_type", "set_type", "frozen_set_type", "dict_type", "bytes_type"}
#: Limits of the search in one value: its parts, the elements of each list, and the entries of each dict.
_PARTS_MAX = 200
_ELEMENTS_MAX = 5
_ENTRIES_MAX = 50
_SCALARS = {str, int, float, bool, type(None)}


def _from_base64(value: object) -> object:
    """Accepts both alphabets, with or without padding."""
    if not isinstance(value, str):
        return value
    try:
        return base64.b64decode(value + "=" * (-len(value) % 4), altchars=b"-_", validate=True)
    except ValueError:
        raise ValueError("expected Base64") from None


def _to_base64(value: bytes) -> str:
    return base64.b64encode(value).decode()


#: Bytes that travel as standard Base64, like `[]byte` in Go and `byte[]` in Java.
Bytes = Annotated[
    bytes, pydantic.BeforeValidator(_from_base64), pydantic.PlainSerializer(_to_base64, when_used="json")
]

#: An integer that travels as text, because JavaScript rounds numbers above 2**53.
BigInt = Annotated[int, pydantic.PlainSerializer(str, return_type=str, when_used="json")]


def misleading(value: Any, data: bytes) -> Iterator[tuple[str, str]]:
    """Yields path and problem of parts of a value that another language means otherwise by the JSON `data`."""
    for path, part in _sample(value):
        if isinstance(part, bytes) and part:
            # Some libraries escape slashes.
            is_base64 = len(part) % 4 == 0 and _BASE64.fullmatch(part)
            if is_base64 and any(b'"%b"' % text in data for text in {part, part.replace(b"/", b"\\/")}):
                yield (
                    path,
                    "the type bytes takes the text as it is, but Go and Java mean Base64; use gearmesh.Bytes",
                )
                continue
            url_safe = base64.urlsafe_b64encode(part)
            if (b"-" in url_safe or b"_" in url_safe) and b'"%b"' % url_safe in data:
                yield path, "Go and Java reject the URL alphabet of Base64; use gearmesh.Bytes"
        elif isinstance(part, timedelta) and abs(part.total_seconds()) >= _NANOSECONDS_MIN:
            number = b"%d" % abs(part.total_seconds())
            # The digits may also be the seconds of an ISO 8601 duration.
            if not part.microseconds and number in data and number + b"S" not in data:
                yield (
                    path,
                    "a timedelta reads a number as seconds, but Go means nanoseconds; use an int of milliseconds",
                )


def _sample(value: Any) -> Iterator[tuple[str, Any]]:
    """Yields a bounded number of parts with their paths, the outer ones first. Elements of one list mislead alike."""
    found = [("", value)]
    for path, part in found:
        yield path, part
        inner = ((f"{path}.{name}", one) for name, one in _first_parts(part) if type(one) not in _SCALARS)
        found.extend(islice(inner, _PARTS_MAX - len(found)))


def _first_parts(value: Any) -> Iterable[tuple[Any, Any]]:
    if isinstance(value, list | tuple | deque | Set):
        return islice(enumerate(value), _ELEMENTS_MAX)
    if isinstance(value, Mapping):
        return islice(value.items(), _ENTRIES_MAX)
    # A descriptor of a field could run code of the application.
    stored = getattr(value, "__dict__", None) if dataclasses.is_dataclass(type(value)) else None
    return (stored or parts(value) or {}).items()


def advice_on_null(errors: Iterable[pydantic_core.ErrorDetails]) -> str:
    """Returns the end of a message if null was rejected as a list, dict or bytes, and otherwise no text."""
    if any(error["input"] is None and error["type"] in _NIL_ERRORS for error in errors):
        return " (Go writes a nil slice or map as null: send an empty one, or let the type accept None)"
    return ""
