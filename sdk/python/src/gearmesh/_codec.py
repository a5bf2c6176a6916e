"""Converts between values of a declared type and payloads."""

import contextlib
import json
import math
import re
from collections.abc import Container, Iterator
from dataclasses import replace
from functools import cache, cached_property, lru_cache
from types import UnionType
from typing import Any, NamedTuple, Union, get_args, get_origin

import pydantic
import pydantic_core

from gearmesh import _unset
from gearmesh._compare import Comparison, leaves, unwritable
from gearmesh._errors import InvalidPayload
from gearmesh._portable import advice_on_null, ambiguity
from gearmesh._schema import Schema
from gearmesh._values import cut

JSON = "application/json"
#: Media type of a result that could not travel. Its bytes are a sentence with the cause.
INVALID_RESULT = "application/vnd.gearmesh.invalid-result"
_BYTES = "application/octet-stream"
_BINARY = (bytes, bytearray, memoryview)
_LISTED_MAX = 5


class _Form(NamedTuple):
    by_alias: bool = True
    keeps_unset: bool = True
    #: True for "NaN" and "Infinity" in place of null.
    spells_floats: bool = False
    #: True if unset fields are marked even for a receiver with another type, because a default is invalid.
    always_marks: bool = False


#: The first that changes nothing is used. The hashes of children in journals depend on this order.
_FORMS = (
    _Form(),
    _Form(keeps_unset=False),
    _Form(spells_floats=True),
    _Form(by_alias=False, keeps_unset=False),
    _Form(by_alias=False, spells_floats=True),
    _Form(always_marks=True),
)


class Codec:
    """Bytes pass through, `None` is an empty payload, and other values are JSON.

    `exact` states that the receiver decodes with this very type. Other receivers may have a more precise one.
    """

    def __init__(self, annotation: Any, *, exact: bool = False, is_result: bool = False) -> None:
        self.is_none = annotation is None or annotation is type(None)
        self._is_result = is_result
        self._is_exact = exact
        #: True if the serializers and exclusions of the type state what the receiver should get.
        self._may_shape = is_result or not exact
        self._may_be_bytes = get_origin(annotation) in (Union, UnionType) and bytes in get_args(annotation)
        self._type = annotation
        self._adapter: pydantic.TypeAdapter[Any] = pydantic.TypeAdapter(annotation)

    def encode(self, value: Any, subject: str, room: float = math.inf) -> tuple[bytes, str]:
        """Returns the bytes and their media type. Above `room` bytes, unset fields lose their values."""
        data, content_type, _ = self.convey(value, subject)
        if len(data) > room and content_type == JSON:
            data = _unset.without_unset(data)
        return data, content_type

    def json(self, value: Any, subject: str, room: float = math.inf) -> bytes:
        """Like `encode`, for a place that has no media type."""
        data, content_type = self.encode(value, subject, room)
        if content_type == _BYTES:
            raise InvalidPayload(f"{subject}: bytes without their type are not JSON", "INVALID_FIELD")
        return data

    def result(self, value: Any, subject: str) -> tuple[bytes, str]:
        """Like `encode`, for finished work: the reader gets the error."""
        try:
            return self.encode(value, subject)
        except InvalidPayload as error:
            return invalid_result(str(error))
        except Exception as error:
            return invalid_result(f"{subject}: a validator or serializer has raised {type(error).__name__}")

    def convey(self, value: Any, subject: str) -> tuple[bytes, str, Any]:
        """Returns the bytes, their media type and the decoded value. `subject` names the value in messages.

        Raises InvalidPayload if the value would arrive changed.
        """
        if value is None and (self.is_none or self._type is Any):
            return b"", "", None
        if isinstance(value, _BINARY) and (self._type is bytes or self._type is Any):
            return (data := bytes(value)), _BYTES, data
        if self.is_none or self._type is bytes:
            expected = "None" if self.is_none else "bytes"
            raise InvalidPayload(
                f"{subject}: expected {expected}, not {type(value).__name__}", "INVALID_FIELD"
            )
        rejections: list[Exception] = []
        for form in _FORMS:
            try:
                data = self._dump(value, form, subject)
                received = self._received(value, form, data, subject)
            except Exception as error:
                # A validator can raise anything for a form that it does not expect.
                rejections.append(error)
            else:
                if self._tracks_unset(form):
                    data, received = self._with_defaults(value, form, data, received)
                return data + _unset.OWN * bool(self._ambiguity(received, data)), JSON, received
            if self._may_be_bytes and isinstance(value, _BINARY):
                return (data := bytes(value)), _BYTES, data
            # The first form has consumed each iterator.
            if form is _FORMS[0] and any(isinstance(leaf, Iterator) for _, leaf in leaves(value)):
                break
        raise rejections[0]

    @cached_property
    def schema(self) -> Schema:
        return Schema(dict(self._adapter.core_schema))

    @cached_property
    def _comparison(self) -> Comparison:
        allows_plain = not self._is_exact and self.schema.has_untyped
        return Comparison(allows_plain, self._may_shape, False, allows_private=self._is_result)

    def _write(self, value: Any, form: _Form, exclude: Any = None) -> bytes:
        options: dict[str, Any] = {"by_alias": form.by_alias, "round_trip": True, "warnings": "error"}
        data = self._adapter.serializer.to_json(value, exclude=exclude or None, **options)
        if not form.spells_floats:
            return data
        original = self._adapter.dump_python(value, exclude=exclude or None, **options)
        return pydantic_core.to_json(_with_floats(json.loads(data), original), inf_nan_mode="strings")

    def _tracks_unset(self, form: _Form) -> bool:
        return (form.always_marks or (form.keeps_unset and not self._may_shape)) and self.schema.has_models

    def _dump(self, value: Any, form: _Form, subject: str) -> bytes:
        """Leaves out the unset fields."""
        try:
            return self._write(value, form, self._tracks_unset(form) and _unset.omitted(value))
        except (ValueError, TypeError, RecursionError) as error:
            problem = unwritable(value)
            cause = re.sub("input_value=.*input_type", "input_type", " ".join(str(error).split()))
            cause = re.sub(r".*?(Expected `.+?`).*input_type=(\w+).*", r"\1, not `\2`", cause)
        if problem is None:
            # Unlike the serializer, the validator names the field.
            with contextlib.suppress(pydantic_core.PydanticSerializationError, RecursionError):
                data = self._adapter.dump_json(value, by_alias=True, warnings=False)
                problem = self._comparison.change(value, self._decode(data, JSON, subject))
        raise InvalidPayload(
            f"{subject}: {problem or f'cannot be written as JSON: {cause}'}", "INVALID_FIELD"
        )

    def _received(self, value: Any, form: _Form, data: bytes, subject: str) -> Any:
        """Returns what the receiver would get. Raises InvalidPayload if that is not the value."""
        is_shaped = self._may_shape and self.schema.is_shaped
        try:
            received = self._decode(data, JSON, subject, takes_unset=True)
        except Exception:
            if not (self._is_result and is_shaped):
                raise
            # The result has the form that its type asks for, which only a reader with another type can use.
            received, change = value, Comparison(True, True, True).change(value, json.loads(data))
        else:
            change = self._comparison.change(value, received)
            # A serializer writes the same again. A validator that changes its own output does not.
            if change and is_shaped and self._write(received, form) == data:
                change = replace(self._comparison, allows_formatted=True).change(value, received)
        if change:
            raise InvalidPayload(f"{subject}: {change}", "INVALID_FIELD")
        return received

    def _with_defaults(self, value: Any, form: _Form, sparse: bytes, received: Any) -> tuple[bytes, Any]:
        """Adds the values of unset fields, because the receiver may have other defaults.

        Pydantic does not validate defaults. One that would not arrive, as in `name: str = None`, stays out.
        """
        if not (fields := dict.fromkeys(_unset.unset_fields(value))):
            return sparse, received
        unset = [*_unset.unset_fields(received)]

        def including(sent: Container[_unset.Field] | None) -> tuple[bytes, Any] | None:
            # A validator can raise anything for a default that it has never seen.
            with contextlib.suppress(Exception):
                full = self._write(value, form, sent is not None and _unset.omitted(value, sent))
                got = self._received(value, form, data := _unset.marked(full, sparse), "")
                # `decode` forgives an invalid default, but the workers of earlier releases do not.
                self._decode(full, JSON, "")
                if unset == [*_unset.unset_fields(got)]:
                    return data, got
            return None

        return including(None) or including({one for one in fields if including({one})}) or (sparse, received)

    def _ambiguity(self, value: Any, data: bytes) -> str | None:
        if not self.schema.may_mislead or not data:
            return None
        return ambiguity(value, data, lambda: self._adapter.dump_json(value, warnings=False))

    def decode(self, data: bytes, content_type: str, subject: str, *, is_own: bool = False) -> Any:
        """Reads what any language has sent, or with `is_own` what this handler has stored."""
        if content_type == INVALID_RESULT and not self.is_none:
            cause = data.decode(errors="replace")
            raise InvalidPayload(
                f"{subject} cannot be read, but the job has succeeded: {cause}", "INVALID_RESULT"
            )
        if self._type is bytes or (self._may_be_bytes and content_type == _BYTES):
            return data
        value = self._decode(data, content_type, subject, is_foreign=True)
        if not (is_own or data.endswith(_unset.OWN)) and (problem := self._ambiguity(value, data)):
            raise InvalidPayload(f"{subject}: {problem}", "INVALID_FIELD")
        return value

    def _decode(
        self,
        data: bytes,
        content_type: str,
        subject: str,
        *,
        takes_unset: bool = False,
        is_foreign: bool = False,
    ) -> Any:
        """`takes_unset` validates the values of all unset fields, as a receiver with other defaults does.

        `is_foreign` states that another language may have written the data.
        """
        if self.is_none:
            return None
        try:
            if self._type is Any or self._type is str:
                media = content_type.partition(";")[0].strip().lower()
                if media != JSON and not media.endswith("+json"):
                    is_text = self._type is str or media.startswith("text/")
                    return data.decode() if is_text else data if data or media else None
            is_marked = self.schema.has_models and _unset.MARK in data
            return self._validate_marked(data, takes_unset) if is_marked else self._validate(data)
        except pydantic.ValidationError as error:
            # A deploy may have removed or retyped a field that the sender has not set.
            rest = _unset.without_unset(data, {name for one in error.errors() for name in one["loc"]})
            if rest.count(_unset.MARK) < data.count(_unset.MARK):
                return self._decode(
                    rest, content_type, subject, takes_unset=takes_unset, is_foreign=is_foreign
                )
            problems = [
                f"{'.'.join(map(str, problem['loc']))}: {problem['msg']}".removeprefix(": ")
                for problem in error.errors()[:_LISTED_MAX]
            ]
            advice = advice_on_null(error.errors()[:_LISTED_MAX]) if is_foreign and data else ""
            raise InvalidPayload(f"{subject}: {'; '.join(problems)}{advice}", "INVALID_FIELD") from None
        except UnicodeDecodeError as error:
            raise InvalidPayload(f"{subject}: invalid UTF-8 at byte {error.start}", "INVALID_FIELD") from None

    def _validate(self, data: bytes) -> Any:
        if self.schema.has_write_aliases:
            with contextlib.suppress(ValueError):
                self.schema.restore_names(parsed := pydantic_core.from_json(data))
                data = pydantic_core.to_json(parsed)
        return self._adapter.validator.validate_json(data or b"null", by_alias=True, by_name=True)

    def _validate_marked(self, data: bytes, takes_unset: bool) -> Any:
        """A model sees an unset field only if it would otherwise get another value than at the sender."""
        if not takes_unset:
            # A field may have lost its default, and a validator can raise anything without it.
            with contextlib.suppress(Exception):
                value = self._validate(_unset.without_unset(data))
                data = _unset.without_equal(data, self._write(value, _FORMS[0]))
                if _unset.MARK not in data:
                    return value
        value = self._validate(data)
        _unset.restore(value, data)
        return value


def invalid_result(cause: str) -> tuple[bytes, str]:
    """Returns the bytes and the media type that replace a result. `cause` must not quote the value."""
    return cut(cause, 4 << 10).encode(), INVALID_RESULT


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
