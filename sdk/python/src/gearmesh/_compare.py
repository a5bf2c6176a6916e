"""Finds the part of a value that JSON changes or cannot hold. Messages name types, and never values."""

import dataclasses
import io
import math
from collections import deque
from collections.abc import Iterator, Mapping, Set
from datetime import datetime, time
from enum import Enum
from typing import Any

import pydantic
import pydantic_core

_SECRETS = (pydantic.SecretStr, pydantic.SecretBytes, pydantic.Secret)
_PLAIN = (str, int, float, bool, list, dict, type(None))
_SEQUENCES = (list, tuple, deque)
_CHANGED = "the value would arrive changed; check the validators, serializers and exclusions of the field"
_SECRET = "a secret is not stored; pass its name, or reveal it with a serializer of the field"
_DEPTH_MAX = 100


def parts(value: Any) -> Mapping[Any, Any] | None:
    """Returns the fields or elements of a value, or None if it has no parts."""
    if isinstance(value, Mapping):
        return value
    if isinstance(value, _SEQUENCES):
        return dict(enumerate(value))
    if isinstance(value, pydantic.BaseModel):
        # The attribute of a deprecated field would warn.
        fields = {name: vars(value).get(name) for name in type(value).model_fields}
        return fields | (value.model_extra or {})
    if dataclasses.is_dataclass(type(value)):
        return {field.name: getattr(value, field.name, None) for field in dataclasses.fields(value)}
    return None


def leaves(value: Any, path: str = "", outer: tuple[int, ...] = ()) -> Iterator[tuple[str, Any]]:
    """Yields the values without parts, and those that contain themselves, with their paths."""
    inner = dict(enumerate(value)) if isinstance(value, Set) else parts(value)
    if inner is None or id(value) in outer or len(outer) > _DEPTH_MAX:
        yield path, value
        return
    for name, part in inner.items():
        yield from leaves(part, f"{path}.{name}", (*outer, id(value)))


def unwritable(value: Any) -> str | None:
    """Describes the first part that has no form in JSON."""
    for path, leaf in leaves(value):
        try:
            pydantic_core.to_json(leaf)
        except ValueError:
            if isinstance(leaf, bytes | bytearray):
                return at(path, "binary data cannot be written as JSON; give it the type gearmesh.Bytes")
            return at(path, f"this {type(leaf).__name__} cannot be written as JSON")
    return None


@dataclasses.dataclass(frozen=True)
class Comparison:
    """Decides whether a value arrives unchanged."""

    #: True if a value may arrive in its JSON form, such as a date as text.
    allows_plain: bool
    #: True if a field with `exclude=True` may be lost.
    allows_excluded: bool
    #: True if a value may arrive as another of its type, such as a rounded number.
    allows_formatted: bool
    #: True if a private attribute of a model may be lost.
    allows_private: bool = True

    def change(self, sent: Any, got: Any, path: str = "", in_model: bool = False) -> str | None:
        """Describes the first difference between a value and its decoded JSON."""
        if _is_equal(sent, got):
            return None
        is_plain = self.allows_plain and type(got) in _PLAIN
        if is_plain and isinstance(sent, pydantic.RootModel):
            return self.change(sent.root, got, path)
        if is_plain and isinstance(sent, Set):
            sent = list(sent)
        ours, theirs = parts(sent), parts(got)
        if ours is None or theirs is None:
            problem = _leaf_change(sent, got, is_plain, in_model)
            if problem == _CHANGED and self.allows_formatted:
                return None
            return problem and at(path, problem)
        is_alike = any(isinstance(sent, kind) and isinstance(got, kind) for kind in (Mapping, _SEQUENCES))
        if not (is_alike or is_plain or _class(sent) is _class(got)):
            return at(path, _other_type(sent, got))
        if is_alike and len(ours) == len(theirs) and is_plain and ours.keys() != theirs.keys():
            theirs = dict(zip(ours, theirs.values(), strict=True))
        fields = getattr(type(sent), "__pydantic_fields__", {})
        for name, part in ours.items():
            field, key = fields.get(name), name
            if field is not None and field.exclude and self.allows_excluded:
                continue
            if field is not None and is_plain:
                key = field.serialization_alias or name
                if key not in theirs:
                    # The model has its own serializer.
                    continue
            if key not in theirs:
                kind = "entry" if isinstance(key, str) else f"key of the type {type(key).__name__}"
                return at(f"{path}.{name}", f"this {kind} would be lost; declare it in the type")
            is_validated = in_model or (not is_plain and (bool(fields) or _is_computed(sent, name)))
            if problem := self.change(part, theirs[key], f"{path}.{name}", is_validated):
                return problem
        private = {} if self.allows_private or is_plain else getattr(sent, "__pydantic_private__", None)
        for name, part in (private or {}).items():
            if self.change(part, getattr(got, name, None), in_model=True):
                return at(f"{path}.{name}", "a private attribute would be lost; make it a field")
        return None


def _is_equal(sent: Any, got: Any) -> bool:
    try:
        return bool(sent == got)
    except Exception:
        # Arrays with their own serializer have no truth value.
        return type(sent) is type(got) and parts(sent) is None


def _leaf_change(sent: Any, got: Any, is_plain: bool, in_model: bool) -> str | None:
    if isinstance(sent, _SECRETS):
        if is_plain and got == sent.get_secret_value():
            return None
        return _SECRET
    if isinstance(sent, float) and not math.isfinite(sent):
        is_kept = isinstance(got, float) and math.isnan(sent) and math.isnan(got)
        return None if is_kept else f"JSON has no {sent}; declare the type float"
    if isinstance(sent, io.IOBase):
        return "a file cannot be sent; pass its bytes or its path"
    if is_plain and isinstance(sent, bytes | bytearray) and got == sent.decode(errors="replace") != "":
        return "bytes would arrive as text; use a field of a model with the type gearmesh.Bytes"
    if is_plain or (isinstance(sent, Iterator | list | tuple | Set) and isinstance(got, Iterator)):
        return None
    if isinstance(sent, datetime | time) and isinstance(got, datetime | time):
        # In a repeated hour, a time never equals one of another zone.
        return None if sent.isoformat() == got.isoformat() else _CHANGED
    if type(sent) is not type(got):
        return _other_type(sent, got)
    # Outside a model, the validators of the type run for the first time at the receiver.
    is_normalized = not in_model and type(sent) in _PLAIN
    is_comparable = isinstance(sent, Enum) or any("__eq__" in vars(kind) for kind in type(sent).__mro__[:-1])
    if is_normalized or not is_comparable or (sent != sent and got != got):
        return None
    return _CHANGED


def _is_computed(value: Any, name: Any) -> bool:
    """True for a field of a dataclass whose value the receiver may compute again."""
    field = getattr(value, "__dataclass_fields__", {}).get(name)
    return field is not None and (not field.init or hasattr(value, "__post_init__"))


def _class(value: Any) -> Any:
    """`Page[int]` and `Page` are the same model."""
    return getattr(value, "__pydantic_generic_metadata__", {}).get("origin") or type(value)


def _other_type(sent: Any, got: Any) -> str:
    advice = f"pass a {type(got).__name__}, or declare its exact type"
    if type(sent) not in _PLAIN and type(got) not in _PLAIN and parts(got) is not None:
        advice = "declare a union of classes that differ in a Literal field"
    return f"{type(sent).__name__} would arrive as {type(got).__name__}; {advice}"


def at(path: str, problem: str) -> str:
    return f"{path[1:]}: {problem}" if path else problem
