"""Reads the annotations of functions, partials and callable objects."""

import inspect
import typing
from functools import partial
from types import SimpleNamespace
from typing import Any


def annotated(handler: Any) -> Any:
    """Returns the function that has the annotations of a partial or of a callable object."""
    while isinstance(handler, partial):
        handler = handler.func
    handler = inspect.unwrap(handler)
    return handler if inspect.isroutine(handler) else type(handler).__call__


def resolved(function: Any, annotation: Any) -> Any:
    """Resolves one annotation. The others may name classes that only type checkers import."""
    if annotation is inspect.Parameter.empty:
        return Any
    holder = SimpleNamespace(__annotations__={"value": annotation})
    names = getattr(function, "__globals__", {})
    generics = {p.__name__: p for p in getattr(function, "__type_params__", ())}
    return typing.get_type_hints(holder, names, generics, include_extras=True)["value"]
