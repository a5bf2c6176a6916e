"""The handlers of an application, and the conversion between their arguments and payloads."""

import contextlib
import inspect
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import cached_property, partial
from typing import Any

import pydantic

from gearmesh._batch import Batching, BatchSignature
from gearmesh._codec import JSON, Codec
from gearmesh._context import Context
from gearmesh._errors import InvalidPayload, PermanentError
from gearmesh._newer import leave_to_newer_worker
from gearmesh._policy import Policy
from gearmesh._signature import Signature
from gearmesh._steps.parallel import AsyncReplay
from gearmesh._steps.steps import Steps
from gearmesh.v1.worker_pb2 import Assignment, JobOutcome

#: Stands for a type that the annotations of the handler provide.
FROM_HANDLER: Any = object()
_NO_DEFAULT = inspect.Parameter.empty


@dataclass(frozen=True, slots=True)
class Arguments:
    """The arguments of a submission, where they are not exactly the one input."""

    args: tuple[Any, ...]
    kwargs: Mapping[str, Any]


class Definition:
    """Name, types and handler of a function. The results of `Function.using` share it."""

    handler: Callable[..., Any] | None = None
    #: Set with the handler.
    signature: Signature
    policy: Policy
    #: None unless the handler takes batches.
    batching: Batching | None = None

    def __init__(self, name: str, input_type: Any = FROM_HANDLER, result_type: Any = FROM_HANDLER) -> None:
        self.name = name
        self.input_subject = f"the input of {name}"
        self.result_subject = f"the result of {name}"
        self.is_async = False
        self.has_several = False
        #: Most jobs of this function at a time in one worker. 0: no limit.
        self.concurrency = 0
        #: Name of the handler of failures. Empty: none.
        self.on_failure = ""
        self._default: Any = _NO_DEFAULT
        self._input_type = input_type
        self._result_type = result_type

    def set_handler(self, handler: Callable[..., Any], batching: Batching | None = None) -> None:
        if self.handler is not None:
            raise ValueError(f"the function {self.name} already has a handler")
        if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
            raise TypeError(f"the handler of {self.name} must return its result, not yield it")
        signature = self.signature = (BatchSignature if batching else Signature)(self.name, handler)
        if signature.has_several and self._input_type is not FROM_HANDLER:
            raise TypeError(
                f"the handler of {self.name} must take the declared input, not {signature.inputs}"
            )
        self.has_several = signature.has_several
        self._default = _NO_DEFAULT if signature.only is None or batching else signature.only.default
        self.is_async = any(map(inspect.iscoroutinefunction, (handler, type(handler).__call__)))
        self.handler, self.batching = handler, batching

    def call(self, ctx: Context) -> Any:
        """Calls the handler with the input of a job."""
        assert self.handler is not None
        only, arguments = self.signature.only, {}
        if only is not None:
            arguments = {only.name: self.input_of(ctx)}
        elif self.has_several:
            arguments = self.input_of(ctx)
        if self.signature.steps is not None:
            arguments[self.signature.steps] = Steps(replay := AsyncReplay(ctx), self._encode_arguments)
            return replay.through(partial(self.signature.call, self.handler, arguments, ctx), self.is_async)
        return self.signature.call(self.handler, arguments, ctx)

    def input_of(self, ctx: Context) -> Any:
        """Raises the error that ends the attempt if the payload does not fit."""
        try:
            return self.decode(ctx._assignment.payload, ctx._assignment.content_type)
        except InvalidPayload as error:
            if self.has_several and _has_only_surplus(error):
                leave_to_newer_worker(ctx, str(error))
            raise PermanentError(str(error), code="INVALID_INPUT") from None

    def decode(self, payload: bytes, content_type: str) -> Any:
        """A job without a payload gets the defaults of the handler."""
        if not payload:
            if self.has_several:
                payload = b"{}"
            elif self._default is not _NO_DEFAULT and not content_type:
                return self._default
        return self.input.decode(payload, content_type, self.input_subject)

    def encode(self, input: Any) -> tuple[bytes, str, Any]:
        """Returns the payload, its media type, and the input as the handler will receive it."""
        if self.has_several:
            payload, content_type, received = self.input.convey(self._bound(input), self.input_subject)
            defaults = {p.name: p.default for p in self.signature.inputs.parameters.values()}
            return payload, content_type, defaults | received
        if type(input) is Arguments:
            if input.args or input.kwargs:
                [input] = self._bound(input).values()
            elif self._default is _NO_DEFAULT:
                input = None
            else:
                # A default outside the type, such as a sentinel, is left to the worker.
                with contextlib.suppress(InvalidPayload):
                    return self.encode(self._default)
                return b"", "", self._default
        payload, content_type, received = self.input.convey(input, self.input_subject)
        if not content_type and self._default is not None and self._default is not _NO_DEFAULT:
            return b"null", JSON, None
        return payload, content_type, received

    def _encode_arguments(self, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> tuple[bytes, str, Any]:
        return self.encode(Arguments(args, kwargs))

    def _bound(self, given: Any) -> dict[str, Any]:
        if isinstance(given, tuple | Mapping):
            given = Arguments(given, {}) if isinstance(given, tuple) else Arguments((), given)
        if not isinstance(given, Arguments):
            raise TypeError(f"{self.input_subject}: expected a tuple or a dict of arguments")
        if self.handler is None:
            unknown = "".join(f"{name}: unknown option; " for name in given.kwargs)
            raise TypeError(
                f"{unknown}{self.name} takes one input by position; pass several values as a dict"
            )
        try:
            return self.signature.inputs.bind(*given.args, **given.kwargs).arguments
        except TypeError as error:
            raise TypeError(f"{self.name}{self.signature.inputs}: {error}") from None

    # The types are resolved at first use, because annotations can name classes that are defined later.
    @cached_property
    def input(self) -> Codec:
        return self._codec(self._input_type, lambda one: one.input_type(), self.input_subject)

    @cached_property
    def result(self) -> Codec:
        return self._codec(
            self._result_type, lambda one: one.result_type(), self.result_subject, is_result=True
        )

    def _codec(
        self, declared: Any, read: Callable[[Signature], Any], subject: str, is_result: bool = False
    ) -> Codec:
        try:
            exact = declared is FROM_HANDLER
            return Codec(read(self.signature) if exact else declared, exact=exact, is_result=is_result)
        except (NameError, pydantic.PydanticUserError) as error:
            reason = str(error).partition(". ")[0]
            raise TypeError(f"{subject} needs a type that can be written as JSON: {reason}") from error


def _has_only_surplus(error: InvalidPayload) -> bool:
    """True if the arguments would be valid without the unknown ones."""
    return isinstance(error.__context__, pydantic.ValidationError) and all(
        one["type"] == "extra_forbidden" and len(one["loc"]) == 1 for one in error.__context__.errors()
    )


class Handlers:
    """The functions of an `App` that have a handler, by name, and the middleware around them."""

    def __init__(self) -> None:
        self.definitions: dict[str, Definition] = {}
        self.middleware: list[Callable[[Context], contextlib.AbstractContextManager[object]]] = []
        #: Each returns a context manager, plain or `async`, that encloses the jobs of a process.
        self.process_hooks: list[Callable[[], Any]] = []
        #: Returns an `async` context manager that encloses the coroutine of a handler.
        self.async_scope: Callable[[], Any] | None = None
        #: Returns the functions that a running worker should add, or None if it need not ask again.
        self.discover: Callable[[], list[str] | None] | None = None
        #: Receives each attempt with the outcome that the cluster has confirmed, or None after a lost lease.
        self.on_settled: Callable[[Assignment, JobOutcome | None], None] | None = None

    def add(self, definition: Definition) -> None:
        if self.definitions.setdefault(definition.name, definition) is not definition:
            raise ValueError(f"the function {definition.name} already has a handler")
