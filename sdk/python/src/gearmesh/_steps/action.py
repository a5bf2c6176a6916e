"""The action of `Steps.run`, and the storage of its result."""

import asyncio
import contextvars
import inspect
import time
from collections.abc import Awaitable, Callable
from concurrent import futures
from types import FunctionType
from typing import Any

from gearmesh._annotations import annotated, resolved
from gearmesh._codec import JSON, Codec, exactly, in_json
from gearmesh._errors import InvalidPayload, StepError, control_of, described
from gearmesh._steps.order import Done, Resumption
from gearmesh._steps.racers import current_racers, has_lost
from gearmesh._steps.replay import Replay, inside
from gearmesh._threads import in_thread, spawn
from gearmesh.v1.common_pb2 import ENTRY_KIND_RUN
from gearmesh.v1.worker_pb2 import StepRecord

_VALUE_BYTES_MAX = 1 << 20
#: A larger result omits the values of its unset fields, which could fill the journal.
_DEFAULTS_BYTES_MAX = 16 << 10
_ADVICE = "the option type or the annotation of the action sets the type"


class _TimedOut(TimeoutError):
    def __init__(self, seconds: float | None) -> None:
        super().__init__(f"it has not ended within {seconds} s")


# The name of an exception is the code of its attempt.
_TimedOut.__name__ = "TIMEOUT"


class Action:
    def __init__(
        self, replay: Replay, name: str, action: Callable[..., Any], type: Any, timeout: float | None
    ) -> None:
        if not callable(action):
            raise TypeError("expected a function, not its result")
        self._replay = replay
        self._action = action
        self._timeout = timeout
        self._codec = _codec_of(action) if type is None else exactly(in_json(type))
        self._stored = replay.journal.stored.get(name)
        self._step = StepRecord(kind=ENTRY_KIND_RUN, name=name)

    def run(self, args: tuple[Any, ...]) -> Resumption:
        if self._stored is not None:
            return self._read(self._stored.value)
        try:
            with self:
                result = self._action(*args) if self._timeout is None else self._in_thread(args)
        except BaseException as error:
            return self._raised(error)
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("an async action needs arun in an async handler")
        return self._store(result)

    async def arun(self, args: tuple[Any, ...]) -> Resumption:
        if self._stored is not None:
            return self._read(self._stored.value)
        try:
            with self:
                result = self._action(*args)
                if inspect.isawaitable(result):
                    result = await (result if self._timeout is None else self._in_time(result))
        except BaseException as error:
            return self._raised(error)
        return await in_thread(lambda: self._store(result))

    def _in_thread(self, args: tuple[Any, ...]) -> Any:
        """Nothing can stop a blocking action, so it is left behind after the timeout."""
        future: futures.Future[Any] = futures.Future()

        def run() -> None:
            try:
                future.set_result(self._action(*args))
            except BaseException as error:
                future.set_exception(error)

        spawn("step", contextvars.copy_context().run, run).join(self._timeout)
        if not future.done():
            raise _TimedOut(self._timeout)
        return future.result()

    async def _in_time(self, action: Awaitable[Any]) -> Any:
        try:
            async with asyncio.timeout(self._timeout) as limit:
                return await action
        finally:
            if limit.expired():
                raise _TimedOut(self._timeout)

    def __enter__(self) -> None:
        self._replay.has_worked = True
        self._token, self._started = inside.set((self._replay, self._step.name)), time.monotonic()

    def __exit__(self, *exception: object) -> None:
        inside.reset(self._token)
        self._step.duration.FromMilliseconds(round((time.monotonic() - self._started) * 1000))

    def _read(self, value: bytes) -> Done:
        return Done(self._codec.decode(value, JSON, "the stored result", is_own=True))

    def _store(self, result: Any) -> Resumption:
        # An action that returns such an exception has forgotten `raise`.
        if isinstance(result, Exception) and control_of(result)[0]:
            return self._raised(result)
        # An action that has noticed an interruption may have done only a part of its work.
        if self._replay.ctx._is_aware:
            self._replay.ctx.check()
        name, kept = self._step.name, None if self._codec.is_none else result
        try:
            value = self._step.value = self._codec.json(kept, "its result", _DEFAULTS_BYTES_MAX)
        except Exception as error:
            # The work is done, so the job fails for good, and the handler cannot catch this.
            cause = (
                error
                if isinstance(error, InvalidPayload)
                else f"a validator has raised {type(error).__name__}"
            )
            raise StepError(name, "INVALID_STEP", f"{cause} ({_ADVICE})") from None
        if len(value) > _VALUE_BYTES_MAX:
            text = f"its result has {len(value)} bytes, and a step may have {_VALUE_BYTES_MAX}: use step.call"
            raise StepError(name, "INVALID_STEP", text)
        done = self._read(value)
        self._replay.journal.record_and_ask(self._step)
        return done

    def _raised(self, error: BaseException) -> Resumption:
        if has_lost(current_racers.get()):
            return None
        ctx, kind = self._replay.ctx, control_of(error)[0]
        is_last = kind == "PermanentError" or (kind in ("", "RetryLater") and ctx.attempt >= ctx.max_attempts)
        if is_last and isinstance(error, Exception) and ctx._ending is None:
            # A cause would exist only in this attempt, so a handler must not decide by it.
            return self._replay.failed(self._step, *described(error)).with_traceback(error.__traceback__)
        self._replay.stop(error, self._step.name)
        return None


def _codec_of(action: Any) -> Codec:
    """Without a usable annotation, the result must be plain JSON data."""
    try:
        # `inspect.signature` costs a sixth of a step. It follows the attributes of a wrapper.
        if isinstance(action, FunctionType) and not vars(action) and not action.__annotations__:
            return exactly(Any)
        kind = action if isinstance(action, type) else inspect.signature(action).return_annotation
        return exactly(in_json(resolved(annotated(action), kind)))
    except Exception:
        return exactly(Any)
