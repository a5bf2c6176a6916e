"""What a batch handler receives, and the types that its annotations give."""

import inspect
import types
import typing
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from gearmesh._context import Context
from gearmesh._errors import Interrupted
from gearmesh._signature import Signature
from gearmesh._values import Seconds, seconds, whole

In = TypeVar("In", covariant=True)

_SIZE_MAX = 10_000
_WAIT_SECONDS_MAX = 3_600


@dataclass(frozen=True, eq=False)
class BatchJob(Generic[In]):
    """A job of a batch."""

    input: In
    #: The attempt of this job alone.
    ctx: Context


class BatchContext:
    """The running batch. A handler gets it in an optional second parameter."""

    def __init__(self, _contexts: Sequence[Context]) -> None:
        self._contexts = _contexts
        self._task: Any = None

    @property
    def interruption(self) -> Interrupted | None:
        """Set when all jobs of the batch are interrupted. An `async` handler is then also cancelled."""
        self._notice()
        return self._ending

    def check(self) -> None:
        """Raises Interrupted if the handler should end. Call it in long loops."""
        if (interruption := self.interruption) is not None:
            raise interruption

    @property
    def _ending(self) -> Interrupted | None:
        is_ended = all(ctx._ending is not None for ctx in reversed(self._contexts))
        return self._contexts[-1]._ending if is_ended else None

    def _notice(self) -> None:
        for ctx in self._contexts:
            ctx._is_aware = True


class Batching:
    """The checked options of a batch handler."""

    def __init__(self, size: int, wait: Seconds) -> None:
        self.size = whole("size", size, 1, _SIZE_MAX)
        self.wait = seconds("wait", wait)
        if self.wait > _WAIT_SECONDS_MAX:
            raise ValueError(f"wait: expected 0 to {_WAIT_SECONDS_MAX} seconds, not {wait!r}")


class BatchSignature(Signature):
    """Its types are those of one job."""

    def __init__(self, name: str, handler: Callable[..., Any]) -> None:
        super().__init__(name, handler)
        self._subject = f"the batch handler of {name}"
        if self.only is None or self.steps is not None:
            raise TypeError(
                f"{self._subject} takes its jobs, and optionally a BatchContext, not {self._full}"
            )

    def input_type(self) -> Any:
        job = self._element(super().input_type(), "take list[gearmesh.BatchJob[Input]]")
        if job is Any or job is BatchJob:
            return Any
        if typing.get_origin(job) is not BatchJob:
            raise TypeError(f"{self._subject} must take list[gearmesh.BatchJob[Input]], not a list of {job}")
        return typing.get_args(job)[0]

    def result_type(self) -> Any:
        entry = self._element(super().result_type(), "return list[Result | Exception]")
        is_union = typing.get_origin(entry) in (typing.Union, types.UnionType)
        results = [
            kind
            for kind in (typing.get_args(entry) if is_union else [entry])
            if not (isinstance(kind, type) and issubclass(kind, BaseException))
        ]
        return typing.Union[tuple(results or [None])]  # noqa: UP007

    def _element(self, annotation: Any, expected: str) -> Any:
        if annotation is Any:
            return Any
        if (typing.get_origin(annotation) or annotation) not in (list, Sequence):
            raise TypeError(f"{self._subject} must {expected}, not {annotation}")
        return (typing.get_args(annotation) or [Any])[0]

    def _is_context(self, parameter: inspect.Parameter) -> bool:
        if parameter.annotation is parameter.empty:
            return (
                parameter.name != next(iter(self._full.parameters)) and parameter.default is parameter.empty
            )
        return self._names(parameter.annotation, BatchContext)
