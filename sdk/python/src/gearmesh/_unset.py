"""Carries in JSON which fields of models were not set.

The name of such a member has a tab and a space before its colon. Every parser ignores them, and no string can
contain a raw tab. Unlike metadata, the marks have no size limit, and also fit into checkpoints and steps.
"""

import contextlib
from collections.abc import Container, Iterator, Mapping
from typing import Any, Literal, get_origin

import pydantic
from pydantic_core import from_json, to_json

from gearmesh._compare import parts

MARK = b'"\t :'
#: Ends the JSON if its `bytes` are text that looks like the Base64 of another language.
OWN = b"\t \t"
#: Ends the name of a marked member in parsed JSON.
_SUFFIX = "\0unset"
_WRITTEN_SUFFIX = to_json(_SUFFIX)[1:] + b":"

#: A model, and the name of one of its fields.
Field = tuple[type, str]


def omitted(value: Any, sent: Container[Field] = ()) -> dict[Any, Any]:
    """Returns the unset fields that a receiver can fill in, apart from `sent`, in the form of `exclude`."""
    if isinstance(value, pydantic.RootModel):
        return omitted(value.root, sent)
    found: dict[Any, Any] = {}
    fields = type(value).model_fields if isinstance(value, pydantic.BaseModel) else {}
    for name, part in (parts(value) or {}).items():
        field = fields.get(name)
        # A Literal with one value is the tag of a union. Other factories give the receiver another value.
        if (
            field is not None
            and name not in value.model_fields_set
            and not (get_origin(field.annotation) is Literal and field.annotation == Literal[part])
            and field.default_factory in (None, list, dict, set)
            and part == field.get_default(call_default_factory=True)
            and (type(value), name) not in sent
        ):
            found[name] = True
        elif not isinstance(part, str | int | float) and (inner := omitted(part, sent)):
            found[name] = inner
    # With an entry for each index, Pydantic 2.11 takes quadratic time.
    if type(value) is list and 0 in found and [*found.values()].count(found[0]) == len(value):
        return {"__all__": found[0]}
    return found


def unset_fields(value: Any) -> Iterator[Field]:
    is_model = isinstance(value, pydantic.BaseModel)
    for name, part in (parts(value) or {}).items():
        if is_model and name not in value.model_fields_set:
            yield type(value), name
        elif not isinstance(part, str | int | float):
            yield from unset_fields(part)


def marked(full: bytes, sparse: bytes) -> bytes:
    """Marks the members of `full` that `sparse` lacks. Raises ValueError if they differ in another way."""

    def mark(ours: Any, theirs: Any) -> Any:
        if ours == theirs:
            return ours
        if isinstance(ours, dict) and isinstance(theirs, dict) and theirs.keys() <= ours.keys():
            return {k if k in theirs else k + _SUFFIX: mark(v, theirs.get(k, v)) for k, v in ours.items()}
        if isinstance(ours, list) and isinstance(theirs, list):
            return [mark(*pair) for pair in zip(ours, theirs, strict=True)]
        raise ValueError("the unset fields change other members")

    return _written(mark(from_json(full), from_json(sparse)))


def without_marks(data: bytes) -> bytes:
    """Returns the payload that release 0.3.0 wrote."""
    return data.replace(MARK, b'":')


def without_unset(data: bytes, names: Container[object] | None = None) -> bytes:
    """Removes the marked members with these names. By default, returns the payload that release 0.4.0 wrote."""

    def is_kept(key: str) -> bool:
        return not key.endswith(_SUFFIX) or (names is not None and key.removesuffix(_SUFFIX) not in names)

    def strip(part: Any) -> Any:
        if isinstance(part, dict):
            return {key: strip(inner) for key, inner in part.items() if is_kept(key)}
        return [*map(strip, part)] if isinstance(part, list) else part

    if MARK in data:
        # Binary data can contain the mark too.
        with contextlib.suppress(ValueError):
            return _written(strip(_parsed(data))) + OWN * data.endswith(OWN)
    return data


def without_equal(data: bytes, other: bytes) -> bytes:
    """Removes the marked members that have the same value in the other JSON."""

    def strip(ours: Any, theirs: Any) -> Any:
        if isinstance(ours, list) and isinstance(theirs, list) and len(ours) == len(theirs):
            return [*map(strip, ours, theirs)]
        if not (isinstance(ours, dict) and isinstance(theirs, dict)):
            return ours
        equal = {name + _SUFFIX: to_json(part) for name, part in theirs.items() if name + _SUFFIX in ours}
        return {
            key: strip(part, theirs.get(key))
            for key, part in ours.items()
            if key not in equal or equal[key] != to_json(part)
        }

    return _written(strip(_parsed(data), from_json(other)))


def restore(value: Any, data: bytes) -> None:
    """Makes the marked fields of a decoded value unset again. They keep their values."""
    _restore(value, _parsed(data))


def _restore(value: Any, written: Any) -> None:
    if isinstance(value, pydantic.RootModel):
        return _restore(value.root, written)
    if not isinstance(written, dict | list) or (ours := parts(value)) is None:
        return
    if isinstance(written, list):
        written = dict(enumerate(written))
    elif isinstance(value, Mapping) and ours.keys() != written.keys():
        written = dict(zip(ours, written.values(), strict=False))
    fields = getattr(type(value), "__pydantic_fields__", {})
    for name, part in ours.items():
        for key in (getattr(fields.get(name), "serialization_alias", None) or name, name):
            if key in written:
                _restore(part, written[key])
                break
            if f"{key}{_SUFFIX}" in written and isinstance(value, pydantic.BaseModel):
                value.model_fields_set.discard(name)
                # The default itself knows which of its own fields are set.
                with contextlib.suppress(Exception):
                    if parts(part) and part == (default := fields[name].get_default()):
                        vars(value)[name] = default
                break


def _parsed(data: bytes) -> Any:
    return from_json(data.replace(MARK, _WRITTEN_SUFFIX))


def _written(parsed: Any) -> bytes:
    return to_json(parsed).replace(_WRITTEN_SUFFIX, MARK)
