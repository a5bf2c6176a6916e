"""Values between languages: the types that Pydantic lacks, and the encodings that other languages read differently."""

import base64
import re
from collections.abc import Iterable, Iterator, Mapping
from datetime import timedelta
from typing import Annotated, Any

import pydantic
import pydantic_core

from gearmesh._compare import leaves

_BASE64 = re.compile(rb"[A-Za-z0-9+/]+={0,2}")
#: A millisecond in the nanoseconds of Go. As seconds, it is more than 11 days.
_NANOSECONDS_MIN = 1_000_000
#: What Go means by the null of a nil slice or map, by the error that it causes.
_EMPTY: Mapping[str, Any] = {
    **dict.fromkeys(("list_type", "tuple_type", "set_type", "frozen_set_type"), ()),
    "dict_type": {},
    "bytes_type": "",
}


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
    """Yields path and problem of each part of a value that another language means otherwise by the JSON `data`."""
    written = {leaf for _, leaf in leaves(pydantic_core.from_json(data)) if type(leaf) in (str, int)}
    for path, leaf in leaves(value):
        if isinstance(leaf, bytes) and leaf:
            url_safe = base64.urlsafe_b64encode(leaf).decode()
            if len(leaf) % 4 == 0 and _BASE64.fullmatch(leaf) and leaf.decode() in written:
                yield (
                    path,
                    "the type bytes takes the text as it is, but Go and Java mean Base64; use gearmesh.Bytes",
                )
            elif url_safe in written and url_safe != _to_base64(leaf):
                yield path, "Go and Java reject the URL alphabet of Base64; use gearmesh.Bytes"
        elif isinstance(leaf, timedelta):
            seconds = leaf.total_seconds()
            if abs(seconds) >= _NANOSECONDS_MIN and seconds in written:
                yield (
                    path,
                    "a timedelta reads a number as seconds, but Go means nanoseconds; use an int of milliseconds",
                )


def without_nulls(data: bytes, errors: Iterable[pydantic_core.ErrorDetails]) -> bytes | None:
    """Puts an empty value in place of each null that was rejected as a list, dict or bytes. Returns None if there is none."""
    nulls = [error for error in errors if error["input"] is None and error["type"] in _EMPTY]
    if not data or not nulls:
        return None
    root = [pydantic_core.from_json(data)]
    is_changed = False
    for error in nulls:
        *above, last = (0, *error["loc"])
        parent: Any = root
        for name in above:
            # A location also names the members of unions.
            parent = parent[name] if _has(parent, name) else parent
        if _has(parent, last) and parent[last] is None:
            parent[last], is_changed = _EMPTY[error["type"]], True
    return pydantic_core.to_json(root[0]) if is_changed else None


def _has(parent: Any, name: int | str) -> bool:
    if isinstance(parent, list):
        return isinstance(name, int) and name < len(parent)
    return isinstance(parent, dict) and name in parent
