"""The handlers of an application, and their signatures."""

import contextlib
import inspect
import typing
from collections.abc import Callable
from functools import cached_property, partial
from typing import Any

import pydantic

from gearmesh._codec import Codec
from gearmesh._context import Context

#: Stands for a type that the annotations of the handler provide.
FROM_HANDLER: Any = object()


class Definition:
    """Name, types and handler of a function. The results of `Function.using` share it."""

    def __init__(self, name: str, input_type: Any = FROM_HANDLER, result_type: Any = FROM_HANDLER) -> None:
        self.name = name
        self.input_subject = f"the input of {name}"
        self.result_subject = f"the result of {name}"
        self.handler: Callable[..., Any] | None = None
        self.is_async = False
        self.takes_context = False
        #: Most jobs of this function at a time in one worker. 0: no limit.
        self.concurrency = 0
        self._input_parameter: str | None = None
        self._input_type = input_type
        self._result_type = result_type

    def set_handler(self, handler: Callable[..., Any]) -> None:
        if self.handler is not None:
            raise ValueError(f"the function {self.name} already has a handler")
        if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
            raise TypeError(f"the handler of {self.name} must return its result, not yield it")
        parameters = [
            p
            for p in inspect.signature(handler).parameters.values()
            if p.kind != p.KEYWORD_ONLY or p.default is p.empty
        ]
        is_positional = all(p.kind in (p.POSITIONAL_ONLY, p.POSITIONAL_OR_KEYWORD) for p in parameters)
        self.takes_context = bool(parameters) and _is_context(handler, parameters[-1])
        if len(parameters) - self.takes_context > 1 or not is_positional:
            raise TypeError(
                f"the handler of {self.name} must take (input), (input, ctx), (ctx) or nothing, not "
                f"{inspect.signature(handler)}; to pass several values, put them into a dataclass"
            )
        if len(parameters) > self.takes_context:
            self._input_parameter = parameters[0].name
        self.is_async = any(map(inspect.iscoroutinefunction, (handler, type(handler).__call__)))
        self.handler = handler

    def arguments(self, ctx: Context) -> list[Any]:
        """Returns the arguments of the handler for a job. Raises InvalidPayload."""
        if self._input_parameter is None:
            return [ctx] if self.takes_context else []
        job = ctx._assignment
        value = self.input.decode(job.payload, job.content_type, self.input_subject)
        return [value, ctx] if self.takes_context else [value]

    # The types are resolved at first use, because annotations can name classes that are defined later.
    @cached_property
    def input(self) -> Codec:
        return self._codec(self._input_type, self._input_parameter, self.input_subject)

    @cached_property
    def result(self) -> Codec:
        return self._codec(self._result_type, "return", self.result_subject)

    def _codec(self, declared: Any, parameter: str | None, subject: str) -> Codec:
        try:
            if declared is not FROM_HANDLER:
                return Codec(declared)
            if parameter is None:
                return Codec(None)
            hints = typing.get_type_hints(_annotated(self.handler), include_extras=True)
            return Codec(hints.get(parameter, Any))
        except (NameError, pydantic.PydanticUserError) as error:
            reason = str(error).partition(". ")[0]
            raise TypeError(f"{subject} needs a type that can be written as JSON: {reason}") from error


class Handlers:
    """The functions of an `App` that have a handler, by name, and the middleware around them."""

    def __init__(self) -> None:
        self.definitions: dict[str, Definition] = {}
        self.middleware: list[Callable[[Context], contextlib.AbstractContextManager[object]]] = []

    def add(self, definition: Definition) -> None:
        if self.definitions.setdefault(definition.name, definition) is not definition:
            raise ValueError(f"the function {definition.name} already has a handler")


def _annotated(handler: Any) -> Any:
    """Returns the function that has the annotations of a partial or of a callable object."""
    while isinstance(handler, partial):
        handler = handler.func
    handler = inspect.unwrap(handler)
    return handler if inspect.isroutine(handler) else type(handler).__call__


def _is_context(handler: Callable[..., Any], parameter: inspect.Parameter) -> bool:
    annotation = parameter.annotation
    if annotation is parameter.empty:
        return parameter.name in ("ctx", "context")
    if not isinstance(annotation, str):
        return annotation is Context
    # The application can have its own class of that name, or import ours only for type checkers.
    known = getattr(_annotated(handler), "__globals__", {}).get(annotation, Context)
    return known is Context and annotation.rpartition(".")[2] == "Context"
