"""What a durable handler can call."""

import copy
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Sequence
from typing import Any, NoReturn, TypeVar, TypeVarTuple, cast, overload

from gearmesh._codec import JSON, exactly, in_json
from gearmesh._errors import InvalidPayload, StepError
from gearmesh._steps.action import Action
from gearmesh._steps.children import Child, Children
from gearmesh._steps.order import Done, Resumption
from gearmesh._steps.parallel import AsyncReplay
from gearmesh._steps.race import run_race
from gearmesh._steps.replay import is_name
from gearmesh._steps.signals import Signal
from gearmesh._threads import in_thread
from gearmesh._values import Seconds, duration, remaining
from gearmesh.v1.common_pb2 import (
    ENTRY_KIND_CALL,
    ENTRY_KIND_RECEIVE,
    ENTRY_KIND_RUN,
    ENTRY_KIND_SLEEP,
    ENTRY_KIND_WAIT,
    ENTRY_STATE_ENDED,
    EntryKind,
)
from gearmesh.v1.worker_pb2 import Restart, StepRecord

In = TypeVar("In")
T = TypeVar("T")
Args = TypeVarTuple("Args")
Async = Coroutine[Any, Any, T]


class Steps:
    """A parameter of this type makes a handler durable. Each step needs a name of its own.

    The handler starts again after each wait or failure, so I/O, time and randomness belong inside steps.
    """

    def __init__(self, replay: AsyncReplay, encode: Callable[..., tuple[bytes, str, Any]]) -> None:
        self._replay, self._encode = replay, encode
        self._timeout: float | None = None
        self._inherit = False

    def using(self, *, timeout: Seconds | None = None, inherit: bool = False) -> "Steps":
        """Returns these steps with options for `run`, `call` and `map`.

        `timeout` fails each longer run of an action with the code TIMEOUT; a blocking action then runs in a
        thread of its own. It also cancels unfinished children. `inherit` gives children the key and the
        priority of this job.
        """
        steps = copy.copy(self)
        steps._timeout = self._timeout if timeout is None else remaining("timeout", timeout)
        steps._inherit |= inherit
        return steps

    def id(self, name: str) -> str:
        """Returns an idempotency key for a step, which is the same in all attempts."""
        job_id, round = self._replay.ctx.job_id, self._replay.journal.round
        return f"{job_id}.{round}/{name}" if round else f"{job_id}/{name}"

    def run(self, name: str, action: Callable[[*Args], T], /, *args: *Args, type: Any = None) -> T:
        """Calls `action(*args)`, and stores its result as `type`, by default that of its annotation.

        An exception fails the attempt. In the last attempt, or after a PermanentError, raises StepError.
        """
        replay = self._replay
        return cast(
            T,
            replay.take(
                ENTRY_KIND_RUN, name, lambda: Action(replay, name, action, type, self._timeout).run(args)
            ),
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
        return replay.atake(
            ENTRY_KIND_RUN, name, lambda: Action(replay, name, action, type, self._timeout).arun(args)
        )

    def sleep(self, name: str, delay: Seconds) -> None:
        """Waits without a worker for up to 365 days, counted from the first call."""
        self._replay.take(ENTRY_KIND_SLEEP, name, lambda: self._sleep(name, delay))

    def asleep(self, name: str, delay: Seconds) -> Async[None]:
        return self._later(ENTRY_KIND_SLEEP, name, lambda: self._sleep(name, delay))

    def wait(
        self, name: str, timeout: Seconds, *, signals: Sequence[str] | None = None, type: Any = Any
    ) -> Signal | None:
        """Returns the signal `name` or the earliest of `signals`, with a value of `type`. None: timeout."""
        signal = self._replay.take(
            ENTRY_KIND_WAIT, name, lambda: self._wait(ENTRY_KIND_WAIT, name, timeout, signals, type)
        )
        return cast(Signal | None, signal)

    def await_signal(
        self, name: str, timeout: Seconds, *, signals: Sequence[str] | None = None, type: Any = Any
    ) -> Async[Signal | None]:
        """`wait` for asyncio."""
        return self._later(
            ENTRY_KIND_WAIT, name, lambda: self._wait(ENTRY_KIND_WAIT, name, timeout, signals, type)
        )

    def receive(
        self, name: str, messages: str | Sequence[str], timeout: Seconds, *, type: Any = Any
    ) -> Signal | None:
        """Takes the oldest unread message with one of these names, or waits for it. None: timeout."""
        return cast(
            Signal | None,
            self._replay.take(ENTRY_KIND_RECEIVE, name, self._receive(name, messages, timeout, type)),
        )

    def areceive(
        self, name: str, messages: str | Sequence[str], timeout: Seconds, *, type: Any = Any
    ) -> Async[Signal | None]:
        return self._later(ENTRY_KIND_RECEIVE, name, self._receive(name, messages, timeout, type))

    def call(self, name: str, function: Child[Any, T], /, *args: Any, **kwargs: Any) -> T:
        """Submits a job, and returns its result. Raises StepError if it does not succeed."""
        children = self._children(name, function, lambda: [function._input(*args, **kwargs)])
        return cast(T, self._replay.take(ENTRY_KIND_CALL, name, children.one))

    def acall(self, name: str, function: Child[Any, T], /, *args: Any, **kwargs: Any) -> Async[T]:
        children = self._children(name, function, lambda: [function._input(*args, **kwargs)])
        return self._later(ENTRY_KIND_CALL, name, children.one)

    def map(self, name: str, function: Child[In, T], inputs: Iterable[In]) -> list[T]:
        """Like `call`, with one job for each input. Waits for all of them, and keeps their order."""
        return list(
            self._replay.take(ENTRY_KIND_CALL, name, self._children(name, function, lambda: inputs).many)
        )

    def amap(self, name: str, function: Child[In, T], inputs: Iterable[In]) -> Async[list[T]]:
        return self._later(ENTRY_KIND_CALL, name, self._children(name, function, lambda: inputs).many)

    def arace(self, name: str, /, **functions: Callable[[], Any]) -> Async[tuple[str, Any]]:
        """Runs all functions, and records the one that finishes first. Returns its keyword and its value.

        The others are cancelled at their current steps: actions are not retried, children are cancelled, and
        a message of such a step is unread again.
        """
        return self._replay.claimed(ENTRY_KIND_RUN, name, run_race(self._replay, name, functions))

    def restart(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Starts the handler afresh with this input and no steps. Also for an `async` handler.

        The job keeps its id, its options, and its unread messages and signals.
        """

        def encode() -> Restart:
            payload, content_type, _ = self._encode(args, kwargs)
            if len(payload) > 1 << 20:
                raise ValueError(f"the input has {len(payload)} bytes, and may have {1 << 20}")
            return Restart(payload=payload, content_type=content_type)

        self._replay.restart(encode)

    def on_cancel(self, clean_up: Callable[[], Any]) -> None:
        """Registers a clean-up, which can have steps, and can be `async` if the handler is.

        After a cancellation, and the end of all children, the handler is replayed up to its first unfinished
        step. The clean-ups then run, the latest first.
        """
        self._replay.on_cancel(clean_up)

    def patched(self, name: str) -> bool:
        """Guards new code: false if the job had passed this point before the call was deployed."""
        return self._replay.patched(name)

    def _children(self, name: str, function: Child[Any, Any], read: Callable[[], Iterable[Any]]) -> Children:
        return Children(self._replay, name, function, read, self._timeout, self._inherit)

    def _receive(self, name: str, messages: Any, timeout: Seconds, type: Any) -> Callable[[], Resumption]:
        names = list(messages) if isinstance(messages, list | tuple) else [messages]
        return lambda: self._wait(ENTRY_KIND_RECEIVE, name, timeout, names, type)

    def _later(self, kind: EntryKind, name: str, act: Callable[[], Resumption]) -> Async[Any]:
        async def perform() -> Resumption:
            is_local = kind != ENTRY_KIND_CALL and name in self._replay.journal.entries
            return act() if is_local else await in_thread(act)

        return self._replay.atake(kind, name, perform)

    def _sleep(self, name: str, delay: Seconds) -> Resumption:
        step = StepRecord(
            kind=ENTRY_KIND_SLEEP, name=name, duration=duration("delay", remaining("delay", delay))
        )
        entry = self._replay.journal.entries.get(name) or self._replay.journal.record(step)
        return Done(None) if entry.state == ENTRY_STATE_ENDED else None

    def _wait(
        self, kind: EntryKind, name: str, timeout: Seconds, signals: Sequence[str] | None, type: Any
    ) -> Resumption:
        if signals is not None and not (
            isinstance(signals, list | tuple) and signals and all(map(is_name, signals))
        ):
            field = "signals" if kind == ENTRY_KIND_WAIT else "messages"
            raise TypeError(f"{field}: expected a list of names, not {signals!r}")
        if kind == ENTRY_KIND_RECEIVE and (loser := self._replay.lost_receiver(name, signals or ())):
            cure = "await that step, or use its timeout instead of a race"
            raise ValueError(f'the step "{loser}" takes these messages first: {cure}')
        codec, left = exactly(in_json(type)), duration("timeout", remaining("timeout", timeout))
        step = StepRecord(kind=kind, name=name, duration=left, signals=signals)
        entry = self._replay.journal.entries.get(name) or self._replay.journal.record(step)
        if entry.state != ENTRY_STATE_ENDED:
            return None
        if not entry.signal:
            return Done(None)
        sent = self._replay.journal.signals if kind == ENTRY_KIND_WAIT else {}
        value = sent.get(entry.signal, entry.value)
        try:
            return Done(Signal(entry.signal, codec.decode(value, JSON, f"the signal {entry.signal}")))
        except InvalidPayload as error:
            return StepError(name, "INVALID_SIGNAL", str(error))
