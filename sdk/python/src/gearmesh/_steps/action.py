"""The action of `Steps.run`, and the storage of its result."""

import inspect
import time
from collections.abc import Callable
from typing import Any

from gearmesh._annotations import annotated, resolved
from gearmesh._codec import JSON, Codec, exactly, in_json, warn
from gearmesh._compare import Comparison
from gearmesh._errors import InvalidPayload, control_of, described
from gearmesh._steps.replay import Done, Replay, Turn, inside
from gearmesh._threads import in_thread
from gearmesh.v1.common_pb2 import ENTRY_KIND_RUN
from gearmesh.v1.worker_pb2 import StepRecord

_VALUE_BYTES_MAX = 256 << 10
#: A larger result omits the values of its unset fields, which could fill the journal.
_DEFAULTS_BYTES_MAX = 16 << 10
_ADVICE = "the option type or the annotation of the action sets the type"


class Action:
    def __init__(self, replay: Replay, name: str, action: Callable[..., Any], type: Any) -> None:
        if not callable(action):
            raise TypeError("expected a function, not its result")
        self._replay = replay
        self._action = action
        self._codec = _codec_of(action) if type is None else exactly(in_json(type))
        self._stored = replay.stored.get(name)
        self._step = StepRecord(kind=ENTRY_KIND_RUN, name=name)

    def run(self, args: tuple[Any, ...]) -> Turn:
        if self._stored is not None:
            return self._read(self._stored.value)
        try:
            with self:
                result = self._action(*args)
        except BaseException as error:
            return self._raised(error)
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("an async action needs arun in an async handler")
        return self._store(result)

    async def arun(self, args: tuple[Any, ...]) -> Turn:
        if self._stored is not None:
            return self._read(self._stored.value)
        try:
            with self:
                result = self._action(*args)
                if inspect.isawaitable(result):
                    result = await result
        except BaseException as error:
            return self._raised(error)
        return await in_thread(lambda: self._store(result))

    def __enter__(self) -> None:
        self._token, self._started = inside.set((self._replay, self._step.name)), time.monotonic()

    def __exit__(self, *exception: object) -> None:
        inside.reset(self._token)
        self._step.duration.FromMilliseconds(round((time.monotonic() - self._started) * 1000))

    def _read(self, value: bytes) -> Done:
        return Done(self._codec.decode(value, JSON, "the stored result"))

    def _store(self, result: Any) -> Turn:
        # An action that returns such an exception has forgotten `raise`.
        if isinstance(result, Exception) and control_of(result)[0]:
            return self._raised(result)
        # An action that has noticed an interruption may have done only a part of its work.
        if self._replay.ctx._is_aware:
            self._replay.ctx.check()
        ctx = self._replay.ctx
        subject = f"the result of a step of {ctx.function}"
        try:
            value = self._step.value = self._codec.json(
                result, subject, ctx._strict_values, _DEFAULTS_BYTES_MAX
            )
        except InvalidPayload as error:
            raise ValueError(f"{error} ({_ADVICE})") from None
        if len(value) > _VALUE_BYTES_MAX:
            raise ValueError(
                f"the result has {len(value)} bytes, and all steps of a job may have {_VALUE_BYTES_MAX}: "
                "use step.call"
            )
        done = self._read(value)
        # The handler continues with the stored form, while type checkers see the type of the action.
        if change := Comparison(False, False, False).change(result, done.value):
            warn(subject, f'step "{self._step.name}": {change} ({_ADVICE})')
        self._replay.record(self._step)
        return done

    def _raised(self, error: BaseException) -> Turn:
        ctx, kind = self._replay.ctx, control_of(error)[0]
        is_last = kind == "PermanentError" or (kind in ("", "RetryLater") and ctx.attempt >= ctx.max_attempts)
        if is_last and isinstance(error, Exception) and ctx._ending is None:
            # A cause would exist only in this attempt, so a handler must not decide by it.
            return self._replay.failed(self._step, *described(error)).with_traceback(error.__traceback__)
        self._replay.stop(error, self._step.name)
        return None


def _codec_of(action: Any) -> Codec:
    """Without a usable annotation, the result becomes plain JSON data."""
    try:
        kind = action if isinstance(action, type) else inspect.signature(action).return_annotation
        return exactly(in_json(resolved(annotated(action), kind)))
    except Exception:
        return exactly(Any)
