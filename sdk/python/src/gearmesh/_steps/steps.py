"""What a durable handler can call."""

from collections.abc import Awaitable, Callable, Coroutine, Iterable, Sequence
from dataclasses import dataclass
from typing import Any, TypeVar, TypeVarTuple, cast, overload

from gearmesh._codec import JSON, exactly, in_json
from gearmesh._errors import InvalidPayload, StepError
from gearmesh._steps import children
from gearmesh._steps.action import Action
from gearmesh._steps.children import Child
from gearmesh._steps.replay import Done, Replay, Turn, is_name
from gearmesh._threads import in_thread
from gearmesh._values import Seconds, duration, remaining
from gearmesh.v1.common_pb2 import (
    ENTRY_KIND_CALL,
    ENTRY_KIND_RUN,
    ENTRY_KIND_SLEEP,
    ENTRY_KIND_WAIT,
    ENTRY_STATE_ENDED,
    EntryKind,
)
from gearmesh.v1.worker_pb2 import StepRecord

In = TypeVar("In")
T = TypeVar("T")
Args = TypeVarTuple("Args")
Async = Coroutine[Any, Any, T]


@dataclass(frozen=True, slots=True)
class Signal:
    """The signal that has ended a wait. It is true unless its value is `False`."""

    name: str
    value: Any

    def __bool__(self) -> bool:
        return self.value is not False


class Steps:
    """A parameter of this type makes a handler durable. Each step needs a name of its own.

    The handler starts again after each wait or failure, so I/O, time and randomness belong inside steps.
    """

    def __init__(self, replay: Replay) -> None:
        self._replay = replay

    def id(self, name: str) -> str:
        """Returns an idempotency key for a step, which is the same in all attempts."""
        return f"{self._replay.ctx.job_id}/{name}"

    def run(self, name: str, action: Callable[[*Args], T], /, *args: *Args, type: Any = None) -> T:
        """Calls `action(*args)`, and stores its result as `type`, by default that of its annotation.

        An exception fails the attempt. In the last attempt, or after a PermanentError, raises StepError.
        """
        replay = self._replay
        return cast(
            T, replay.take(ENTRY_KIND_RUN, name, lambda: Action(replay, name, action, type).run(args))
        )

    @overload
    def arun(
        self, name: str, action: Callable[[*Args], Awaitable[T]], /, *args: *Args, type: Any = None
    ) -> Async[T]: ...
    @overload
    def arun(
        self, name: str, action: Callable[[*Args], T], /, *args: *Args, type: Any = None
    ) -> Async[T]: ...
    def arun(
        self, name: str, action: Callable[[*Args], Any], /, *args: *Args, type: Any = None
    ) -> Async[Any]:
        replay = self._replay
        return replay.atake(ENTRY_KIND_RUN, name, lambda: Action(replay, name, action, type).arun(args))

    def sleep(self, name: str, delay: Seconds) -> None:
        """Waits without a worker for up to 365 days, counted from the first call."""
        self._replay.take(ENTRY_KIND_SLEEP, name, lambda: self._sleep(name, delay))

    def asleep(self, name: str, delay: Seconds) -> Async[None]:
        return self._later(ENTRY_KIND_SLEEP, name, lambda: self._sleep(name, delay))

    def wait(
        self, name: str, timeout: Seconds, *, signals: Sequence[str] | None = None, type: Any = Any
    ) -> Signal | None:
        """Returns the signal `name` or the earliest of `signals`, with a value of `type`. None: timeout."""
        signal = self._replay.take(ENTRY_KIND_WAIT, name, lambda: self._wait(name, timeout, signals, type))
        return cast(Signal | None, signal)

    def await_signal(
        self, name: str, timeout: Seconds, *, signals: Sequence[str] | None = None, type: Any = Any
    ) -> Async[Signal | None]:
        """`wait` for asyncio."""
        return self._later(ENTRY_KIND_WAIT, name, lambda: self._wait(name, timeout, signals, type))

    def call(self, name: str, function: Child[Any, T], /, *args: Any, **kwargs: Any) -> T:
        """Submits a job, and returns its result. Raises StepError if it does not succeed."""
        replay = self._replay
        return cast(
            T, replay.take(ENTRY_KIND_CALL, name, lambda: children.one(replay, name, function, args, kwargs))
        )

    def acall(self, name: str, function: Child[Any, T], /, *args: Any, **kwargs: Any) -> Async[T]:
        return self._later(
            ENTRY_KIND_CALL, name, lambda: children.one(self._replay, name, function, args, kwargs)
        )

    def map(self, name: str, function: Child[In, T], inputs: Iterable[In]) -> list[T]:
        """Like `call`, with one job for each input. Waits for all of them, and keeps their order."""
        replay = self._replay
        return list(replay.take(ENTRY_KIND_CALL, name, lambda: children.many(replay, name, function, inputs)))

    def amap(self, name: str, function: Child[In, T], inputs: Iterable[In]) -> Async[list[T]]:
        return self._later(ENTRY_KIND_CALL, name, lambda: children.many(self._replay, name, function, inputs))

    def _later(self, kind: EntryKind, name: str, act: Callable[[], Turn]) -> Async[Any]:
        async def perform() -> Turn:
            is_local = kind != ENTRY_KIND_CALL and name in self._replay.stored
            return act() if is_local else await in_thread(act)

        return self._replay.atake(kind, name, perform)

    def _sleep(self, name: str, delay: Seconds) -> Turn:
        step = StepRecord(
            kind=ENTRY_KIND_SLEEP, name=name, duration=duration("delay", remaining("delay", delay))
        )
        entry = self._replay.stored.get(name) or self._replay.record(step)
        return Done(None) if entry.state == ENTRY_STATE_ENDED else None

    def _wait(self, name: str, timeout: Seconds, signals: Sequence[str] | None, type: Any) -> Turn:
        if signals is not None and not (
            isinstance(signals, list | tuple) and signals and all(map(is_name, signals))
        ):
            raise TypeError(f"signals: expected a list of names, not {signals!r}")
        codec, left = exactly(in_json(type)), duration("timeout", remaining("timeout", timeout))
        step = StepRecord(kind=ENTRY_KIND_WAIT, name=name, duration=left, signals=signals)
        entry = self._replay.stored.get(name) or self._replay.record(step)
        if entry.state != ENTRY_STATE_ENDED:
            return None
        if not entry.signal:
            return Done(None)
        value = self._replay.signals.get(entry.signal, entry.value)
        try:
            return Done(Signal(entry.signal, codec.decode(value, JSON, f"the signal {entry.signal}")))
        except InvalidPayload as error:
            return StepError(name, "INVALID_SIGNAL", str(error))
