"""Converts between values of a declared type and payloads."""

import contextlib
import json
from collections.abc import Iterator
from functools import cache, cached_property, lru_cache
from types import UnionType
from typing import Any, Union, get_args, get_origin

import pydantic
import pydantic_core

from gearmesh._compare import Comparison, leaves, unwritable
from gearmesh._errors import InvalidPayload
from gearmesh._schema import Schema, omitted

JSON = "application/json"
_BYTES = "application/octet-stream"
_BINARY = (bytes, bytearray, memoryview)
_LISTED_MAX = 5


class Codec:
    """Bytes pass through, `None` is an empty payload, and other values are JSON.

    A value is accepted only if its payload decodes to the same value. `exact` states that the receiver
    decodes with this very type. Other receivers may have a more precise type, and may lack our defaults.
    """

    def __init__(self, annotation: Any, *, exact: bool = False, is_result: bool = False) -> None:
        self._is_result = is_result
        self._is_exact = exact
        self._may_be_bytes = get_origin(annotation) in (Union, UnionType) and bytes in get_args(annotation)
        self._type = annotation
        self._is_none = annotation is None or annotation is type(None)
        self._adapter: pydantic.TypeAdapter[Any] = pydantic.TypeAdapter(annotation)

    def encode(self, value: Any, subject: str) -> tuple[bytes, str]:
        """Returns the bytes and their media type. `subject` names the value in errors."""
        return self.convey(value, subject)[:2]

    def json(self, value: Any, subject: str) -> bytes:
        """Like `encode`, for a place that has no media type."""
        data, content_type = self.encode(value, subject)
        if content_type == _BYTES:
            raise InvalidPayload(f"{subject}: bytes without their type are not JSON", "INVALID_FIELD")
        return data

    def convey(self, value: Any, subject: str) -> tuple[bytes, str, Any]:
        """Like `encode`, and also returns the decoded value."""
        if value is None and (self._is_none or self._type is Any):
            return b"", "", None
        if isinstance(value, _BINARY) and (self._type is bytes or self._type is Any):
            return (data := bytes(value)), _BYTES, data
        if self._is_none or self._type is bytes:
            expected = "None" if self._is_none else "bytes"
            raise InvalidPayload(
                f"{subject}: expected {expected}, not {type(value).__name__}", "INVALID_FIELD"
            )
        try:
            return self._checked(value, self._dump(value, subject), subject)
        except InvalidPayload:
            if self._may_be_bytes and isinstance(value, _BINARY):
                return (data := bytes(value)), _BYTES, data
            # The first try has consumed each iterator.
            if not any(isinstance(leaf, Iterator) for _, leaf in leaves(value)):
                with contextlib.suppress(ValueError, TypeError):
                    for data in self._other_forms(value):
                        with contextlib.suppress(InvalidPayload):
                            return self._checked(value, data, subject)
            raise

    @cached_property
    def _schema(self) -> Schema:
        return Schema(dict(self._adapter.core_schema))

    @cached_property
    def _comparison(self) -> Comparison:
        is_open, schema = not self._is_exact, self._schema
        return Comparison(is_open and schema.has_untyped, is_open, is_open and schema.has_serializers)

    def _dump(self, value: Any, subject: str) -> bytes:
        try:
            exclude = omitted(value) if self._is_exact and self._schema.has_models else None
            return self._adapter.serializer.to_json(
                value, exclude=exclude or None, by_alias=True, round_trip=True, warnings="error"
            )
        except (ValueError, TypeError, RecursionError) as error:
            problem = unwritable(value)
            detail = f"cannot be written as JSON: {' '.join(str(error).split())}"
        if problem is None:
            # Unlike the serializer, the validator names the field.
            with contextlib.suppress(pydantic_core.PydanticSerializationError):
                data = self._adapter.dump_json(value, by_alias=True, warnings=False)
                problem = self._comparison.change(value, self.decode(data, JSON, subject))
        raise InvalidPayload(f"{subject}: {problem or detail}", "INVALID_FIELD")

    def _other_forms(self, value: Any) -> Iterator[bytes]:
        """With all fields, without aliases, and with "NaN" and "Infinity" in place of null."""
        for by_alias in (True, False):
            options: dict[str, Any] = {"by_alias": by_alias, "round_trip": True, "warnings": "error"}
            yield self._adapter.dump_json(value, **options)
            exclude = omitted(value) if self._is_exact else None
            written = json.loads(self._adapter.dump_json(value, exclude=exclude, **options))
            original = self._adapter.dump_python(value, exclude=exclude, **options)
            yield pydantic_core.to_json(_with_floats(written, original), inf_nan_mode="strings")

    def _checked(self, value: Any, data: bytes, subject: str) -> tuple[bytes, str, Any]:
        try:
            received = self.decode(data, JSON, subject)
            problem = self._comparison.change(value, received)
        except InvalidPayload:
            if not self._is_result:
                raise
            # The work is done, and a reader with another type can use its result. One with this type gets the error.
            received, problem = value, Comparison(True, True, True).change(value, json.loads(data))
        if problem:
            raise InvalidPayload(f"{subject}: {problem}", "INVALID_FIELD")
        return data, JSON, received

    def decode(self, data: bytes, content_type: str, subject: str) -> Any:
        if self._is_none:
            return None
        if self._type is bytes or (self._may_be_bytes and content_type == _BYTES):
            return data
        try:
            if self._type is Any or self._type is str:
                media = content_type.partition(";")[0].strip().lower()
                if media != JSON and not media.endswith("+json"):
                    is_text = self._type is str or media.startswith("text/")
                    return data.decode() if is_text else data if data or media else None
            if self._schema.has_write_aliases:
                with contextlib.suppress(ValueError):
                    self._schema.restore_names(parsed := pydantic_core.from_json(data))
                    data = pydantic_core.to_json(parsed)
            return self._adapter.validator.validate_json(data or b"null", by_alias=True, by_name=True)
        except pydantic.ValidationError as error:
            problems = [
                f"{'.'.join(map(str, problem['loc']))}: {problem['msg']}".removeprefix(": ")
                for problem in error.errors()[:_LISTED_MAX]
            ]
            raise InvalidPayload(f"{subject}: {'; '.join(problems)}", "INVALID_FIELD") from None
        except UnicodeDecodeError as error:
            raise InvalidPayload(f"{subject}: {error}", "INVALID_FIELD") from None


def _with_floats(written: Any, original: Any) -> Any:
    """Puts the numbers back for which Pydantic has written null."""
    if isinstance(written, dict) and isinstance(original, dict):
        return dict(zip(written, _with_floats([*written.values()], [*original.values()]), strict=True))
    if isinstance(written, list) and isinstance(original, list | tuple | set | frozenset):
        return [_with_floats(*pair) for pair in zip(written, original, strict=True)]
    return original if written is None and isinstance(original, float) else written


def in_json(annotation: Any) -> Any:
    """Returns the type with which a value travels where only JSON can."""
    if annotation in (bytes, bytes | None):
        return pydantic.Base64Bytes if annotation is bytes else pydantic.Base64Bytes | None
    return annotation


@lru_cache
def exactly(annotation: Any) -> Codec:
    return Codec(annotation, exact=True)


@cache
def untyped() -> Codec:
    return Codec(Any)
