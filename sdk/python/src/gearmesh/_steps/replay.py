"""One attempt of a durable handler: which steps may begin, and how the attempt ends."""

import asyncio
import re
import threading
from collections.abc import Awaitable, Callable, Coroutine
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any, NoReturn

from gearmesh._context import Context
from gearmesh._errors import STEP, GearmeshError, Interrupted, StepError, Suspension
from gearmesh._status import error_of_status
from gearmesh._steps.order import Order
from gearmesh._steps.pending import Pending
from gearmesh._threads import in_thread
from gearmesh._values import cut
from gearmesh.v1.common_pb2 import ENTRY_KIND_RUN, ENTRY_KIND_SIGNAL, EntryKind, JournalEntry
from gearmesh.v1.worker_pb2 import RecordStepsRequest, RecordStepsResponse, StepRecord

#: Errors of the cluster that every attempt would get.
_FINAL = ("INVALID_FIELD", "PAYLOAD_TOO_LARGE", "ID_REUSED", "NOT_FOUND", "LIMIT_REACHED")
_NAME = re.compile(r"[^\x00-\x1f\x7f-\x9f\ud800-\udfff]+")
#: Turns of the event loop without a new step, after which the handler is idle. A nested `gather` takes 3.
_QUIET_TURNS = 50

#: The step whose action is running.
inside: ContextVar["tuple[Replay, str] | None"] = ContextVar("gearmesh_step", default=None)
#: Each returns true if this thread is in a transaction, whose rollback would undo a recorded step.
transaction_checks: list[Callable[[], bool]] = []


class AttemptEnded(BaseException):
    """Unwinds the handler. The outcome is already decided, so catching it changes nothing."""


@dataclass(frozen=True, slots=True)
class Done:
    value: Any


#: How a step continues the handler. None: it waits, or has ended the attempt.
Turn = Done | StepError | None


def is_name(name: object) -> bool:
    return isinstance(name, str) and bool(_NAME.fullmatch(name)) and len(name.encode()) <= 200


class Replay:
    def __init__(self, ctx: Context) -> None:
        self.ctx = ctx
        entries = ctx._assignment.journal.entries
        self.stored = {one.name: one for one in entries if one.kind != ENTRY_KIND_SIGNAL}
        self.signals = {one.name: one.value for one in entries if one.kind == ENTRY_KIND_SIGNAL}
        self._called: set[str] = set()
        #: Steps whose value or failure the handler has not got, and whether it has awaited them.
        self._unseen: dict[str, bool] = {}
        self._waiting: dict[str, EntryKind] = {}
        #: New failures that the handler has not got.
        self._held: dict[str, StepRecord] = {}
        #: They are stored only if the handler continues, so a retry by hand repeats an uncaught one.
        self._failures: list[StepRecord] = []
        self._storing = threading.Lock()
        self._has_raised = False
        #: Once set, no step begins, and no step continues the handler.
        self._end: BaseException | None = None
        #: The remaining fields serve `async` handlers. This is the thread of their event loop.
        self._thread: int | None = None
        self._active: set[asyncio.Task[Turn]] = set()
        self._order = Order(self.stored)
        #: Counts the calls of `_check_idle`. Only the latest takes effect.
        self._checks = 0
        #: Set when the attempt has its end, and no step is active.
        self._idle = asyncio.Event()

    def through(self, handler: Callable[[], Any]) -> Any:
        """Returns or raises the outcome of the attempt. Returns a coroutine if the handler does."""
        result = None
        try:
            result = handler()
            if isinstance(result, Coroutine):
                return self._athrough(result)
            self._returned()
        except BaseException as error:
            self.stop(error)
        return self._conclude(result)

    async def _athrough(self, handler: Awaitable[Any]) -> Any:
        self._thread, result = threading.get_ident(), None
        try:
            result = await handler
            self._returned()
        except BaseException as error:
            self.stop(error)
        try:
            if self._active and self.ctx._ending is None:
                await asyncio.wait(self._active)
        finally:
            while self._active:
                for task in self._active:
                    task.cancel()
                # The worker repeats its cancellation while an action swallows it.
                try:
                    await asyncio.wait(self._active)
                except asyncio.CancelledError:
                    continue
            self._check_idle()
        # The next attempt must not repeat an action that has failed for good.
        self._failures += [step for step in self._held.values() if step.kind == ENTRY_KIND_RUN]
        return await in_thread(lambda: self._conclude(result)) if self._failures else self._conclude(result)

    def _returned(self) -> None:
        """After a failure within `gather`, the other steps are rightly left behind."""
        for name, is_awaited in list(self._unseen.items()):
            if not (is_awaited and self._has_raised):
                text = "the handler returned before its end: await each step, without a race or a timeout"
                self.stop(StepError(name, "INVALID_STEP", text))
        self.stop(_Returned())

    def _conclude(self, result: Any) -> Any:
        assert self._end is not None
        if isinstance(self._end, _Returned | Suspension) or (
            STEP in vars(self._end) and self.ctx._ending is None
        ):
            self._store_failures()
        if isinstance(self._end, _Returned):
            return result
        raise self._end

    def stop(self, end: BaseException, step: str = "") -> None:
        if self._end is None:
            self._end = end
            if step:
                vars(end)[STEP] = step

    def take(self, kind: EntryKind, name: str, act: Callable[[], Turn]) -> Any:
        if threading.get_ident() == self._thread:
            text = "an async handler must use arun, asleep, await_signal, acall or amap"
            self.stop(StepError(name, "INVALID_STEP", text))
        self._claim(kind, name)
        turn: Turn = None
        if self._end is None:
            try:
                self._store_failures()
                turn = self._stored_failure(name) or act()
            except BaseException as error:
                self._broken(name, error)
        if turn is None:
            self.stop(Suspension([name]))
        return self._deliver(name, turn)

    def atake(
        self, kind: EntryKind, name: str, act: Callable[[], Awaitable[Turn]]
    ) -> Coroutine[Any, Any, Any]:
        """Claims the name at once, so that a missing `await` is noticed."""
        self._claim(kind, name)
        text = "its result is used without await"
        return Pending(
            self._join(kind, name, act), lambda: self._abort(StepError(name, "INVALID_STEP", text))
        )

    def _abort(self, error: StepError) -> NoReturn:
        self.stop(error)
        raise AttemptEnded

    async def _join(self, kind: EntryKind, name: str, act: Callable[[], Awaitable[Turn]]) -> Any:
        turn: Turn = None
        if self._end is None:
            self._unseen[name] = True
            if self._order.ahead and name not in self.stored:
                await self._stand(self._order.deferred, name)
                if self.ctx._ending is not None:
                    self.stop(self.ctx._ending)
        if self._end is None:
            # In its own task, a step is stored even if a task group cancels its caller.
            task = asyncio.create_task(self._perform(kind, name, act))
            self._active.add(task)
            task.add_done_callback(self._performed)
            try:
                turn = await asyncio.shield(task)
            except asyncio.CancelledError:
                if self.ctx._ending is not None:
                    self.stop(self.ctx._ending)
                    task.cancel()
                    await asyncio.wait([task])
                raise
        if isinstance(turn, StepError):
            if name not in self._held:
                self._order.ahead.add(name)
            await self._stand(self._order.held, name)
        elif turn is not None and not (kind == ENTRY_KIND_RUN and self._is_alone(name)):
            await self._stand(self._order.ready, name)
        # An enclosing action must end, because the attempt waits for it.
        if (turn is None or self._end is not None) and not self._outer():
            self._check_idle()
            await self._idle.wait()
        return self._deliver(name, turn)

    def _is_alone(self, name: str) -> bool:
        return len(self._unseen) == 1 and self._order.ranks[name][1] < len(self._called)

    async def _stand(self, line: dict[str, asyncio.Event], name: str) -> None:
        event = line[name] = asyncio.Event()
        self._check_idle()
        try:
            await event.wait()
        finally:
            line.pop(name, None)

    async def _perform(self, kind: EntryKind, name: str, act: Callable[[], Awaitable[Turn]]) -> Turn:
        try:
            if self._failures:
                await in_thread(self._store_failures)
            turn = self._stored_failure(name) or await act()
        except BaseException as error:
            self._broken(name, error)
            return None
        if turn is None:
            self._waiting[name] = kind
        return turn

    def _performed(self, task: "asyncio.Task[Turn]") -> None:
        self._active.discard(task)
        self._check_idle()

    def _check_idle(self) -> None:
        self._checks += 1
        self._advance(self._checks, _QUIET_TURNS)

    def _advance(self, check: int, turns: int) -> None:
        if check != self._checks:
            return
        if self._end is not None:
            if not self._active:
                self._idle.set()
                self._order.release_all()
        elif turns:
            asyncio.get_running_loop().call_soon(self._advance, check, turns - 1)
        elif self._order.advance(bool(self._active), list(self._waiting.values())):
            self._check_idle()
        elif self._waiting and not self._active:
            self.stop(Suspension(list(self._waiting)))
            self._check_idle()

    def _deliver(self, name: str, turn: Turn) -> Any:
        if turn is None or self._end is not None:
            raise AttemptEnded
        del self._unseen[name]
        if isinstance(turn, StepError):
            self._has_raised = True
            if name in self._held:
                self._failures.append(self._held.pop(name))
            raise turn
        return turn.value

    def _outer(self) -> str:
        outer = inside.get()
        return outer[1] if outer is not None and outer[0] is self else ""

    def _claim(self, kind: EntryKind, name: str) -> None:
        code = "INVALID_STEP"
        if not is_name(name):
            text = "expected a name of 1 to 200 bytes without control characters"
        elif outer := self._outer():
            text = f'it is inside the step "{outer}": call it from the handler'
        elif any(check() for check in transaction_checks):
            text = "it is inside a transaction, which a wait or failure rolls back: open that in the action"
        elif name in self._called:
            text = "the name occurs twice: in a loop, put the index into the name"
        elif name in self.stored and self.stored[name].kind != kind:
            before = EntryKind.Name(self.stored[name].kind).removeprefix("ENTRY_KIND_").lower()
            code, text = "STEP_CHANGED", f"it is stored as a {before}: give it a new name"
        else:
            self._called.add(name)
            self._unseen[name] = False
            if self.ctx._ending is not None:
                self.stop(self.ctx._ending)
            return
        self.stop(StepError(cut(str(name), 400), code, text))

    def _broken(self, name: str, error: BaseException) -> None:
        """Ends the attempt after an error that does not come from an action. The handler does not see it."""
        is_final = isinstance(error, TypeError | ValueError)
        if isinstance(error, GearmeshError):
            is_final = error.reason in _FINAL and error.retry_after is None
        if is_final:
            error = StepError(name, "INVALID_STEP", str(error).replace(f'step "{name}": ', ""))
        self.stop(error, "" if isinstance(error, StepError) else name)

    def _stored_failure(self, name: str) -> StepError | None:
        entry = self.stored.get(name)
        return StepError(name, entry.error_code, entry.error_message) if entry and entry.error_code else None

    def failed(self, step: StepRecord, code: str, message: str) -> StepError:
        step.error_code, step.error_message = code if is_name(code) else "ERROR", cut(message, 1_024)
        self._held[step.name] = step
        return StepError(step.name, step.error_code, step.error_message)

    def _store_failures(self) -> None:
        with self._storing:
            while self._failures:
                self.record(self._failures[0])
                del self._failures[0]

    def record(self, step: StepRecord) -> JournalEntry:
        step.lease_token = self.ctx.lease_token
        [result] = self.ctx._call(
            "RecordSteps", RecordStepsRequest(steps=[step]), RecordStepsResponse
        ).results
        if result.HasField("error"):
            error = error_of_status(result.error)
            raise Interrupted("lease-lost", "the lease has ended") if error.reason == "LEASE_LOST" else error
        self.ctx._assignment.attempt = 1
        self._order.rank(step.kind, step.name, result.entry)
        return result.entry


class _Returned(BaseException):
    """The end of an attempt whose result counts."""
