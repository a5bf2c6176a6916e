"""The parameters of a handler, also behind decorators, partials and callable objects."""

import inspect
import typing
from collections.abc import Callable
from typing import Any, NotRequired

import pydantic
from typing_extensions import TypedDict

from gearmesh._annotations import annotated, resolved
from gearmesh._codec import in_json
from gearmesh._context import Context
from gearmesh._steps.steps import Steps

_VARIADIC = (inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD)


class Signature:
    def __init__(self, name: str, handler: Callable[..., Any]) -> None:
        self._function = annotated(handler)
        self._full = _signature(handler)
        parameters = list(self._full.parameters.values())
        if any(p.kind in _VARIADIC for p in parameters):
            raise TypeError(
                f"the handler of {name} needs named parameters, not {self._full}; "
                "a decorator must use functools.wraps"
            )
        #: Name of the parameter for the context.
        self.context = next((p.name for p in reversed(parameters) if self._is_context(p)), None)
        #: Name of the parameter for the steps of a durable handler.
        self.steps = next((p.name for p in parameters if self._names(p.annotation, Steps)), None)
        bound = getattr(handler, "keywords", ())
        inputs = [p for p in parameters if p.name not in (self.context, self.steps, *bound)]
        # Beside one input, optional keywords are not part of the job.
        main = [p for p in inputs if p.kind != p.KEYWORD_ONLY or p.default is p.empty]
        #: True if the input of a job is an object with the arguments by name.
        self.has_several = len(main) > 1 or any(p.kind == p.KEYWORD_ONLY for p in main)
        self.inputs = inspect.Signature(inputs if self.has_several else main)
        self.only = main[0] if main and not self.has_several else None
        self.without_context = inspect.Signature([p for p in parameters if p.name != self.context])
        self._positional = [(p.name, p.default) for p in parameters if p.kind != p.KEYWORD_ONLY]
        names = [name for name, _ in self._positional]
        #: True for the usual forms, whose calls need no rearrangement.
        self._is_in_order = (
            not self.has_several
            and self.steps is None
            and self.context in (None, *names[-1:])
            and all(p.default is p.empty for p in parameters)
        )

    def call(self, handler: Callable[..., Any], arguments: dict[str, Any], ctx: object) -> Any:
        """Consumes `arguments`. Passes them by position where it can, because decorators may rename them."""
        if self.context is not None:
            arguments[self.context] = ctx
        if self._is_in_order:
            return handler(*arguments.values())
        positional = [arguments.pop(name, default) for name, default in self._positional]
        return handler(*positional, **arguments)

    def input_type(self) -> Any:
        if not self.has_several:
            return None if self.only is None else resolved(self._function, self.only.annotation)
        fields: dict[str, Any] = {}
        for p in self.inputs.parameters.values():
            kind = in_json(resolved(self._function, p.annotation))
            fields[p.name] = kind if p.default is p.empty else NotRequired[kind]
        arguments = typing.cast(Any, TypedDict)("Arguments", fields)
        config = pydantic.ConfigDict(extra="forbid")
        return pydantic.with_config(config)(arguments)

    def result_type(self) -> Any:
        return resolved(self._function, self._full.return_annotation)

    def _is_context(self, parameter: inspect.Parameter) -> bool:
        annotation = parameter.annotation
        if annotation is parameter.empty:
            is_setting = parameter.kind == parameter.KEYWORD_ONLY and parameter.default is not parameter.empty
            return parameter.name in ("ctx", "context") and not is_setting
        return self._names(annotation, Context)

    def _names(self, annotation: Any, kind: type) -> bool:
        if not isinstance(annotation, str):
            return annotation is kind
        # The application can have its own class of that name, or import ours only for type checkers.
        known = getattr(self._function, "__globals__", {}).get(annotation, kind)
        return known is kind and annotation.rpartition(".")[2] == kind.__name__


def _signature(handler: Callable[..., Any]) -> inspect.Signature:
    """A decorator that supplies or consumes arguments has other parameters than the function in it."""
    inner = inspect.signature(handler)
    while inspect.isfunction(handler) and hasattr(handler, "__wrapped__"):
        outer = inspect.signature(handler, follow_wrapped=False)
        is_named = not any(p.kind in _VARIADIC for p in outer.parameters.values())
        if is_named and len(outer.parameters) != len(inner.parameters):
            return outer
        handler = handler.__wrapped__
    return inner
