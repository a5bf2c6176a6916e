"""Values between languages: the types that Pydantic lacks, and the encodings that other languages read differently."""

import base64
import json
import re
from collections import Counter
from collections.abc import Callable, Iterable
from datetime import timedelta
from decimal import Decimal
from typing import Annotated, Any

import pydantic
import pydantic_core

from gearmesh._compare import at, leaves

_BASE64 = re.compile(rb"[A-Za-z0-9+/]+={0,2}")
#: The errors that the null of a nil slice or map causes.
_NIL_ERRORS = {"list_type", "tuple_type", "set_type", "frozen_set_type", "dict_type", "bytes_type"}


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


def ambiguity(value: Any, data: bytes, write: Callable[[], bytes]) -> str | None:
    """Describes a part of a decoded value that another language would mean otherwise by the JSON `data`.

    `write` returns the JSON that the type gives the value.
    """
    decimals = {leaf: path for path, leaf in leaves(value) if isinstance(leaf, Decimal) and leaf.is_finite()}
    for _, exact in leaves(json.loads(data, parse_float=Decimal) if decimals else None):
        if (
            isinstance(exact, Decimal)
            and exact != (rounded := Decimal(repr(float(exact))))
            and rounded in decimals
        ):
            return at(decimals[rounded], "this number would be rounded; send a Decimal as text")
    found = [(path, leaf) for path, leaf in leaves(value) if isinstance(leaf, bytes | timedelta) and leaf]
    sent = _scalars(data) if found else Counter()
    if any(isinstance(leaf, timedelta) and leaf.total_seconds() in sent for _, leaf in found):
        numbers = sent - _scalars(write())
        for path, leaf in found:
            if isinstance(leaf, timedelta) and leaf.total_seconds() in numbers:
                return at(path, 'a number has no unit; send a duration such as "PT5S", or declare an int')
    for path, leaf in found:
        if not isinstance(leaf, bytes) or len(leaf) % 4 or not _BASE64.fullmatch(leaf):
            continue
        if leaf.decode() in sent and _to_base64(leaf) not in sent:
            return at(
                path, "the type bytes would hold the text of this Base64; declare gearmesh.Bytes or str"
            )
    return None


def _scalars(data: bytes) -> Counter[Any]:
    return Counter(
        leaf for _, leaf in leaves(pydantic_core.from_json(data)) if isinstance(leaf, str | int | float)
    )


def advice_on_null(errors: Iterable[pydantic_core.ErrorDetails]) -> str:
    """Returns the end of a message if null was rejected as a list, dict or bytes, and otherwise no text."""
    if any(error["input"] is None and error["type"] in _NIL_ERRORS for error in errors):
        return " (Go writes a nil slice or map as null: send an empty one, or let the type accept None)"
    return ""
