"""Reads the signature of a handler."""

import inspect
import typing
from collections.abc import Callable
from functools import cached_property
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
        parameters = list(inspect.signature(handler).parameters.values())
        is_positional = all(p.kind in (p.POSITIONAL_ONLY, p.POSITIONAL_OR_KEYWORD) for p in parameters)
        self.takes_context = bool(parameters) and _is_context(parameters[-1])
        if len(parameters) - self.takes_context > 1 or not is_positional:
            raise TypeError(
                f"the handler of {self.name} must take (input), (input, ctx), (ctx) or nothing, not "
                f"{inspect.signature(handler)}; to pass several values, put them into a dataclass"
            )
        if len(parameters) > self.takes_context:
            self._input_parameter = parameters[0].name
        self.is_async = inspect.iscoroutinefunction(handler)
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
            return Codec(typing.get_type_hints(self.handler, include_extras=True).get(parameter, Any))
        except (NameError, pydantic.PydanticUserError) as error:
            reason = str(error).partition(". ")[0]
            raise TypeError(f"{subject} needs a type that can be written as JSON: {reason}") from error


def _is_context(parameter: inspect.Parameter) -> bool:
    annotation = parameter.annotation
    if annotation is parameter.empty:
        return parameter.name in ("ctx", "context")
    return annotation is Context or annotation in ("Context", "gearmesh.Context")
