"""Converts between values of a declared type and payloads."""

import contextlib
import json
import logging
import math
from collections.abc import Container, Iterator
from dataclasses import dataclass
from functools import cache, cached_property, lru_cache
from types import UnionType
from typing import Any, NamedTuple, Union, get_args, get_origin

import pydantic
import pydantic_core

from gearmesh import _unset
from gearmesh._compare import Comparison, Loss, leaves, losses, unwritable
from gearmesh._errors import InvalidPayload
from gearmesh._portable import advice_on_null, misleading
from gearmesh._schema import Schema

JSON = "application/json"
_BYTES = "application/octet-stream"
_BINARY = (bytes, bytearray, memoryview)
_LISTED_MAX = 5
_WARNINGS_MAX = 1_000

#: Subjects and problems that this process has logged.
_warned: set[tuple[str, str]] = set()


class _Form(NamedTuple):
    by_alias: bool = True
    keeps_unset: bool = True
    #: True for "NaN" and "Infinity" in place of null.
    spells_floats: bool = False


#: The first that changes nothing is used. The hashes of children in journals depend on this order.
_FORMS = (
    _Form(),
    _Form(keeps_unset=False),
    _Form(spells_floats=True),
    _Form(by_alias=False, keeps_unset=False),
    _Form(by_alias=False, spells_floats=True),
)


@dataclass(slots=True)
class _Draft:
    """A value in one form, and what its receiver would get."""

    form: _Form
    data: bytes
    received: Any
    #: What `strict_values` rejects.
    change: str | None
    losses: list[Loss]


class Codec:
    """Bytes pass through, `None` is an empty payload, and other values are JSON.

    `exact` states that the receiver decodes with this very type. Other receivers may have a more precise one.
    """

    def __init__(self, annotation: Any, *, exact: bool = False, is_result: bool = False) -> None:
        self._is_result = is_result
        self._is_exact = exact
        self._may_be_bytes = get_origin(annotation) in (Union, UnionType) and bytes in get_args(annotation)
        self._type = annotation
        self._is_none = annotation is None or annotation is type(None)
        self._adapter: pydantic.TypeAdapter[Any] = pydantic.TypeAdapter(annotation)
        #: The misleading encodings that were logged.
        self._logged: set[str] = set()

    def encode(
        self, value: Any, subject: str, strict: bool = False, room: float = math.inf
    ) -> tuple[bytes, str]:
        """Returns the bytes and their media type. Above `room` bytes, unset fields lose their values."""
        data, content_type, _ = self.convey(value, subject, strict)
        if len(data) > room and content_type == JSON:
            data = _unset.without_unset(data)
        return data, content_type

    def json(self, value: Any, subject: str, strict: bool = False, room: float = math.inf) -> bytes:
        """Like `encode`, for a place that has no media type."""
        data, content_type = self.encode(value, subject, strict, room)
        if content_type == _BYTES:
            raise InvalidPayload(f"{subject}: bytes without their type are not JSON", "INVALID_FIELD")
        return data

    def convey(self, value: Any, subject: str, strict: bool = False) -> tuple[bytes, str, Any]:
        """Returns the bytes, their media type and the decoded value. `subject` names the value in messages.

        Raises InvalidPayload if content would be gone, except from a result. With `strict`, for any change.
        """
        if value is None and (self._is_none or self._type is Any):
            return b"", "", None
        if isinstance(value, _BINARY) and (self._type is bytes or self._type is Any):
            return (data := bytes(value)), _BYTES, data
        if self._is_none or self._type is bytes:
            expected = "None" if self._is_none else "bytes"
            raise InvalidPayload(
                f"{subject}: expected {expected}, not {type(value).__name__}", "INVALID_FIELD"
            )
        may_pass = self._may_be_bytes and isinstance(value, _BINARY)
        drafts: list[_Draft] = []
        rejection = None
        for form in _FORMS:
            try:
                draft = self._draft(value, form, self._dump(value, form, subject), subject)
            except Exception as error:
                # A validator can raise anything for a form that it does not expect.
                rejection = rejection or error
            else:
                if draft.change is None:
                    draft = self._with_defaults(value, draft, subject)
                    self._log_misleading(draft.received, draft.data, subject)
                    return draft.data, JSON, draft.received
                rejection = rejection or InvalidPayload(f"{subject}: {draft.change}", "INVALID_FIELD")
                if all(draft.data != other.data for other in drafts):
                    drafts.append(draft)
                if not (strict or may_pass or draft.losses or self._schema.has_models):
                    break
            if may_pass:
                return (data := bytes(value)), _BYTES, data
            # The first form has consumed each iterator.
            if form is _FORMS[0] and any(isinstance(leaf, Iterator) for _, leaf in leaves(value)):
                break
        if rejection and (strict or not drafts):
            raise rejection
        draft = min((self._with_defaults(value, one, subject) for one in drafts), key=lambda d: len(d.losses))
        self._report(draft, subject)
        self._log_misleading(draft.received, draft.data, subject)
        return draft.data, JSON, draft.received

    @cached_property
    def _schema(self) -> Schema:
        return Schema(dict(self._adapter.core_schema))

    @cached_property
    def _comparison(self) -> Comparison:
        is_open, schema = not self._is_exact, self._schema
        return Comparison(is_open and schema.has_untyped, is_open, is_open and schema.has_serializers)

    def _write(self, value: Any, form: _Form, exclude: Any = None) -> bytes:
        options: dict[str, Any] = {"by_alias": form.by_alias, "round_trip": True, "warnings": "error"}
        data = self._adapter.serializer.to_json(value, exclude=exclude or None, **options)
        if not form.spells_floats:
            return data
        original = self._adapter.dump_python(value, exclude=exclude or None, **options)
        return pydantic_core.to_json(_with_floats(json.loads(data), original), inf_nan_mode="strings")

    def _tracks_unset(self, form: _Form) -> bool:
        return form.keeps_unset and self._is_exact and self._schema.has_models

    def _dump(self, value: Any, form: _Form, subject: str) -> bytes:
        """Leaves out the unset fields."""
        try:
            return self._write(value, form, self._tracks_unset(form) and _unset.omitted(value))
        except (ValueError, TypeError, RecursionError) as error:
            problem = unwritable(value)
            detail = f"cannot be written as JSON: {' '.join(str(error).split())}"
        if problem is None:
            # Unlike the serializer, the validator names the field.
            with contextlib.suppress(pydantic_core.PydanticSerializationError, RecursionError):
                data = self._adapter.dump_json(value, by_alias=True, warnings=False)
                problem = self._comparison.change(value, self._decode(data, JSON, subject))
        raise InvalidPayload(f"{subject}: {problem or detail}", "INVALID_FIELD")

    def _draft(self, value: Any, form: _Form, data: bytes, subject: str) -> _Draft:
        try:
            received = got = self._decode(data, JSON, subject, takes_unset=True)
            comparison = self._comparison
        except Exception:
            if not self._is_result:
                raise
            # The work is done, and a reader with another type can use its result. One with this type gets the error.
            received, got, comparison = value, json.loads(data), Comparison(True, True, True)
        change = comparison.change(value, got)
        return _Draft(
            form, data, received, change, [*losses(value, got, self._schema.unions)] if change else []
        )

    def _with_defaults(self, value: Any, sparse: _Draft, subject: str) -> _Draft:
        """Adds the values of unset fields, because the receiver may have other defaults.

        Pydantic does not validate defaults. One that would not arrive, as in `name: str = None`, stays out.
        """
        if not self._tracks_unset(sparse.form) or not (fields := dict.fromkeys(_unset.unset_fields(value))):
            return sparse
        unset, lost = [*_unset.unset_fields(sparse.received)], {loss.path for loss in sparse.losses}

        def including(sent: Container[_unset.Field] | None) -> _Draft | None:
            # A validator can raise anything for a default that it has never seen.
            with contextlib.suppress(Exception):
                full = self._write(value, sparse.form, sent is not None and _unset.omitted(value, sent))
                draft = self._draft(value, sparse.form, _unset.marked(full, sparse.data), subject)
                is_intact = (sparse.change or not draft.change) and lost >= {one.path for one in draft.losses}
                # `decode` forgives an invalid default, but the workers of earlier releases do not.
                self._decode(full, JSON, subject)
                if is_intact and unset == [*_unset.unset_fields(draft.received)]:
                    return draft
            return None

        return including(None) or including({one for one in fields if including({one})}) or sparse

    def _report(self, draft: _Draft, subject: str) -> None:
        is_formatted = False
        if any(loss.kind == "changed" for loss in draft.losses):
            # A serializer writes the same again. A validator that changes its own output does not.
            with contextlib.suppress(Exception):
                is_formatted = self._write(draft.received, draft.form) == _unset.without_marks(draft.data)
        for loss in sorted(draft.losses, key=lambda loss: loss.kind != "gone"):
            if loss.kind == "gone" and not self._is_result:
                raise InvalidPayload(f"{subject}: {loss}", "INVALID_FIELD")
            if loss.kind != "changed" or not is_formatted:
                warn(subject, str(loss), loss.problem)

    def _log_misleading(self, value: Any, data: bytes, subject: str) -> None:
        """Logs each problem once for this type. The subject of a result differs for each job."""
        if not self._schema.may_mislead or not data:
            return
        # A warning must never fail a job, whatever the classes of the value do.
        with contextlib.suppress(Exception):
            for path, problem in misleading(value, data):
                if problem not in self._logged:
                    self._logged.add(problem)
                    field = f"{path.removeprefix('.')}: " if path else ""
                    logging.getLogger("gearmesh.values").warning("%s: %s%s", subject, field, problem)

    def decode(self, data: bytes, content_type: str, subject: str) -> Any:
        """Reads what any language has sent."""
        if self._type is bytes or (self._may_be_bytes and content_type == _BYTES):
            return data
        value = self._decode(data, content_type, subject, is_foreign=True)
        self._log_misleading(value, data, subject)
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
        if self._is_none:
            return None
        try:
            if self._type is Any or self._type is str:
                media = content_type.partition(";")[0].strip().lower()
                if media != JSON and not media.endswith("+json"):
                    is_text = self._type is str or media.startswith("text/")
                    return data.decode() if is_text else data if data or media else None
            is_marked = self._schema.has_models and _unset.MARK in data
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
        if self._schema.has_write_aliases:
            with contextlib.suppress(ValueError):
                self._schema.restore_names(parsed := pydantic_core.from_json(data))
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


def warn(subject: str, text: str, problem: str = "") -> None:
    """Logs each problem of a subject once. With `warnings`, a filter could turn it into a failure."""
    if (subject, problem) not in _warned and len(_warned) < _WARNINGS_MAX:
        _warned.add((subject, problem))
        logging.getLogger("gearmesh.values").warning("%s was accepted with a change: %s", subject, text)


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
