"""The steps of an `async` handler, which can run in parallel."""

import asyncio
import contextlib
import inspect
import math
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

from gearmesh._context import Context
from gearmesh._errors import GearmeshError, Interrupted, StepError, Suspension
from gearmesh._steps.order import Resumption, Step, waiters
from gearmesh._steps.pending import Pending
from gearmesh._steps.racers import Race, has_lost, stopping_race
from gearmesh._steps.replay import CLEANED_UP, Halted, Replay, Returned
from gearmesh._steps.signals import Unread
from gearmesh._threads import in_thread
from gearmesh.v1.common_pb2 import (
    ENTRY_KIND_CALL,
    ENTRY_KIND_RECEIVE,
    ENTRY_KIND_RUN,
    ENTRY_STATE_OPEN,
    EntryKind,
)
from gearmesh.v1.worker_pb2 import StepRecord

#: Turns of the event loop without a new step, after which the handler is idle. A nested `gather` takes 3.
_QUIET_TURNS = 50
#: Seconds after which the handler has had the chance to begin further steps.
_TURN = 0.005
#: While an action runs, seconds between the questions whether a step has ended: in parallel, in a race, due.
_ASK, _RACE, _OVERDUE = 1.0, 0.5, 0.1
#: Longest wait for a late step, which a deploy may have removed.
_LATE_MAX = 60


class AsyncReplay(Replay):
    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self._started = time.monotonic()
        self._active: dict[asyncio.Task[None], Step] = {}
        #: The task of the handler itself.
        self._task: asyncio.Task[Any] | None = None
        #: Counts the calls of `_check_idle`. Only the latest takes effect.
        self._checks = 0
        #: True from a step's end until the handler has had the chance to react.
        self._is_in_turn = True
        #: Number of races whose losers are ending. No step continues the handler meanwhile.
        self._closing = 0
        self._timer: asyncio.TimerHandle | None = None
        self._asking: asyncio.Task[None] | None = None
        #: Set when the attempt has its end, and no step is active.
        self._idle = asyncio.Event()

    def through(self, handler: Callable[[], Any], is_async: bool) -> Any:
        """Returns or raises the outcome of the attempt. Returns a coroutine if the handler does."""
        result, unloaded = None, [one for one in self.journal.stored.values() if one.value_id]
        if not is_async:
            self.journal.values.load(unloaded)
        try:
            result = handler()
            if isinstance(result, Coroutine):
                return self._athrough(result, is_async and bool(unloaded))
            self._returned(Returned())
        except BaseException as error:
            self._raised(error)
        if isinstance(self._end, Halted):
            self._clean_up()
        return self._conclude(result)

    async def _athrough(self, handler: Awaitable[Any], must_load: bool) -> Any:
        self._thread, self._task, journal = threading.get_ident(), asyncio.current_task(), self.journal
        if must_load:
            await in_thread(lambda: journal.values.load(journal.stored.values()))
        result = await self._until_idle(handler, Returned())
        if isinstance(self._end, Halted):
            # The other branches unwind first.
            for _ in range(_QUIET_TURNS):
                await asyncio.sleep(0)
            self._idle.clear()
            await self._until_idle(self._aclean_up(), Suspension([CLEANED_UP]))
        # The next attempt must not repeat an action that has failed for good.
        journal.queued += [step for step in self._held.values() if step.kind == ENTRY_KIND_RUN]
        if not isinstance(self._end, Returned):
            journal.queue_order()
        if journal.queued or (isinstance(self._end, Returned) and self._end.restart):
            return await in_thread(lambda: self._conclude(result))
        return self._conclude(result)

    async def _aclean_up(self) -> None:
        for clean_up in self._begin_clean_up():
            if inspect.isawaitable(result := clean_up()):
                await result

    async def _until_idle(self, code: Awaitable[Any], end: BaseException) -> Any:
        result = None
        try:
            result = await code
            self._returned(end)
        except BaseException as error:
            self._raised(error)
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
        return result

    def atake(
        self, kind: EntryKind, name: str, act: Callable[[], Awaitable[Resumption]]
    ) -> Coroutine[Any, Any, Any]:
        return self.claimed(kind, name, self._join(kind, name, act))

    def claimed(self, kind: EntryKind, name: str, step: Coroutine[Any, Any, Any]) -> Coroutine[Any, Any, Any]:
        """Claims the name at once, so that a missing `await` is noticed."""
        self._claim(kind, name)
        text = "its result is used without await"
        return Pending(step, lambda: self._abort(StepError(name, "INVALID_STEP", text)))

    def enter(self, race: str) -> None:
        self._unseen[race], self._is_in_turn = self._turns, True
        self._check_idle()

    def close(self, race: Race) -> "list[asyncio.Task[None]]":
        """Stops the steps of the losers, and returns the tasks that must end before `leave`."""
        race.is_closed = True
        race.ended.set()
        self._closing += 1
        lost = [name for name in self._unseen if has_lost(self._seen[name])]
        race.lost += [name for name in lost if name not in race.lost]
        for name in lost:
            self._drop(name)
        losing = [task for task, step in self._active.items() if has_lost(step.racers)]
        for task in losing:
            # Any other step must be recorded before the cluster can withdraw it.
            if self._active[task].kind == ENTRY_KIND_RUN:
                task.cancel()
        return losing

    def leave(self, name: str, race: Race) -> None:
        for lost in race.lost:
            self._drop(lost)
        self._unseen.pop(name, None)
        self._closing, self._is_in_turn = self._closing - 1, True
        self._check_idle()

    def _drop(self, name: str) -> None:
        if step := self._order.pending.pop(name, None):
            step.passed.set()
        self._order.ahead.discard(name)
        self._unseen.pop(name, None)
        self._held.pop(name, None)
        self._seen.setdefault(name, ())
        self._lost.add(name)

    async def _join(self, kind: EntryKind, name: str, act: Callable[[], Awaitable[Resumption]]) -> Any:
        step = Step(kind, name, act, asyncio.current_task())
        if race := stopping_race(step.racers, name, self.journal.stored.get(name)):
            self._order.begin(step, False, None)
            self._drop(name)
            self._check_idle()
            # A closed race waits for its losers, so they must not wait for a race around it.
            if not has_lost(step.racers):
                await race.ended.wait()
            raise asyncio.CancelledError
        if self._end is None:
            self._begin(step)
            try:
                await step.passed.wait()
            except asyncio.CancelledError:
                await self._abandon(step)
                raise
        if has_lost(step.racers):
            raise asyncio.CancelledError
        # An enclosing action must end, because the attempt waits for it.
        if self._end is not None and not self._outer():
            self._check_idle()
            await self._idle.wait()
            # asyncio would log the end of each task that the handler has not awaited.
            step.task.add_done_callback(lambda task: task.cancelled() or task.exception())
        is_overtaken = (
            self._unseen.get(name) != self._turns and step.task is not self._task and not step.racers
        )
        value = self._deliver(name, step.resumption)
        if kind == ENTRY_KIND_RECEIVE and value is not None and is_overtaken and not waiters(step.task):
            value = self._unawaited[name] = Unread(value.name, value.value)
        return value

    def _begin(self, step: Step) -> None:
        late_ms = None if self._is_in_turn else math.ceil((time.monotonic() - self._started) * 1000)
        self._is_in_turn, self._unseen[step.name] = True, self._turns
        is_new = step.name not in self.journal.stored
        is_doubtful = is_new and self.journal.patches.unknown(self._seen) is not None
        is_deferred = self._order.begin(step, is_new, late_ms, is_doubtful)
        if self._halts(step.name):
            step.phase = "halted"
        elif not is_deferred:
            self._start(step)
        if step.phase in ("active", "loading") and len(self._order.pending) == 1:
            # Nothing is due before its end, so a sequence of steps needs no idle turns.
            self._checks += 1
            self._later(_TURN, self._check_idle)
            return
        self._check_idle()

    def _start(self, step: Step, overtakes: bool = False) -> None:
        """In its own task, a step is stored even if a task group cancels its caller."""
        entry = self.journal.entries.get(step.name)
        step.phase = "active" if entry is None or entry.state == ENTRY_STATE_OPEN else "loading"
        task = asyncio.create_task(self._perform(step, overtakes), context=step.context)
        self._active[task] = step
        task.add_done_callback(self._performed)

    async def _abandon(self, step: Step) -> None:
        step.is_abandoned, self._is_in_turn = True, False
        self._review(step)
        if self.ctx._ending is not None:
            self.stop(self.ctx._ending)
            for task in [task for task, own in self._active.items() if own is step]:
                task.cancel()
                await asyncio.wait([task])
        self._check_idle()

    def _review(self, step: Step) -> None:
        """An abandoned step counts only while its action or its children run, which delay a failure."""
        is_running = step.phase in ("active", "loading") or (step.phase, step.kind) == (
            "waiting",
            ENTRY_KIND_CALL,
        )
        if (step.is_abandoned and not is_running) or (self._halts(step.name) and step.phase == "held"):
            step.phase = "halted"
            self._order.ahead.discard(step.name)

    async def _perform(self, step: Step, overtakes: bool) -> None:
        name, journal = step.name, self.journal
        try:
            if self._prepare(step.kind, name):
                journal.queue_order()
                if journal.must_flush:
                    await in_thread(journal.flush)
            step.resumption = self._stored_failure(name) or await step.act()
        except BaseException as error:
            self._broken(name, error)
        if step.kind != ENTRY_KIND_RUN and name in journal.entries:
            step.end_ms = journal.entries[name].ended_at.ToMilliseconds() - (overtakes << 53)
        step.position = journal.positions.get(name, math.inf)
        step.phase = (
            "waiting"
            if step.resumption is None
            else "held"
            if isinstance(step.resumption, StepError)
            else "ready"
        )
        if step.phase == "held" and name not in self._held:
            self._order.ahead.add(name)
        self._review(step)

    def _performed(self, task: "asyncio.Task[None]") -> None:
        step = self._active.pop(task)
        # Without another branch, an action need not wait until the handler is idle.
        is_alone = (
            step.kind == ENTRY_KIND_RUN and len(self._unseen) == 1 and step.position < len(self._called)
        )
        is_plain = step.phase == "ready" and not self.ctx._assignment.journal.replay.order
        self._check_idle(0 if is_alone and is_plain else _QUIET_TURNS)

    def _check_idle(self, turns: int = _QUIET_TURNS) -> None:
        self._checks += 1
        if self._timer is not None:
            self._timer.cancel()
        self._count_down(self._checks, turns)

    def _count_down(self, check: int, turns: int) -> None:
        if check != self._checks:
            return
        if self._end is not None:
            if not self._active:
                self._idle.set()
                for step in self._order.pending.values():
                    step.passed.set()
        elif turns:
            asyncio.get_running_loop().call_soon(self._count_down, check, turns - 1)
        elif self._advance():
            self._check_idle()

    def _advance(self) -> bool:
        """Continues the handler or ends the attempt. Returns false if it must wait for something else."""
        order, journal, self._is_in_turn = self._order, self.journal, False
        if self._closing:
            return False
        while journal.news:
            entry = journal.news.pop(0)
            if (step := order.pending.get(entry.name)) and step.phase == "waiting":
                journal.entries[entry.name] = entry
                self._start(step, overtakes=True)
        if self.ctx._ending is not None and order.having("deferred"):
            self.stop(self.ctx._ending)
        elif late := order.missing():
            # A timer of the handler that has won a race must win again.
            self._later(min(order.late[late][0] * 1.5 / 1000, _LATE_MAX) + _ASK, lambda: self._give_up(late))
        elif released := self._released():
            for step in released:
                self._start(step)
            return True
        elif due := order.due():
            for step in due:
                self._queue_failure(step.name)
            self._may_leave |= due[0].kind not in (ENTRY_KIND_RUN, ENTRY_KIND_CALL) and bool(order.pending)
            self._is_in_turn = True
            due[0].passed.set()
        else:
            self._rest(order.having("waiting"))
        return self._is_in_turn or self._end is not None

    def _released(self) -> list[Step]:
        """A parallel branch may still ask for an unknown marker, or reach the steps after it."""
        patch = self.journal.patches.unknown(self._seen) if self._order.having("deferred") else None
        if patch and (patch.is_passed or self._order.having("active", "loading", "ready", "held")):
            return []
        return self._order.released()

    def _rest(self, waiting: list[Step]) -> None:
        if not self._active and self._order.having("deferred"):
            self._leave_unknown_patch()
        if self._active:
            if waiting and self.ctx._ending is None:
                dues = [self.journal.entries[s.name].due_at for s in waiting if s.kind != ENTRY_KIND_CALL]
                left = min((due.ToMilliseconds() / 1000 - time.time() for due in dues), default=_ASK)
                period = _RACE if any(step.racers for step in waiting) else _ASK
                self._later(min(period, left + 0.001) if left > 0 else _OVERDUE, self._ask)
        elif all(step.is_abandoned for step in self._order.pending.values()):
            return
        elif waiting:
            has_timeout = self._warn_of_timeout(waiting)
            has_children = any(step.kind == ENTRY_KIND_CALL and not step.is_abandoned for step in waiting)
            if has_children and not has_timeout and (pause := self._stay_pause()) is not None:
                self._later(pause, self._ask)
            else:
                self.stop(Suspension([step.name for step in waiting]))
        elif self._is_before_clean_up:
            self.stop(Halted())

    def _warn_of_timeout(self, waiting: list[Step]) -> bool:
        """Returns true if it has warned. Only the standard event loop shows its timers."""
        names, has_warned = {step.task: step.name for step in waiting}, False
        for timer in getattr(asyncio.get_running_loop(), "_scheduled", ()):
            owner = getattr(getattr(timer, "_callback", None), "__self__", None)
            if isinstance(owner, asyncio.Timeout) and (name := names.get(getattr(owner, "_task", None))):
                self.notify(name, "a timeout of asyncio cannot end a wait: use the timeout of the step")
                has_warned = True
        return has_warned

    def _later(self, delay: float, call: Callable[[], None]) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = asyncio.get_running_loop().call_later(delay, call)

    def _give_up(self, name: str) -> None:
        self.notify(name, "it has not begun as in the first run, so a race may have another winner")
        self._order.late.clear()
        self._check_idle()

    def _ask(self) -> None:
        async def ask() -> None:
            # The record of the action reports a lasting error.
            with contextlib.suppress(GearmeshError, Interrupted):
                await in_thread(lambda: self.journal.record_and_ask(StepRecord()))
            self._check_idle()

        self._asking = asyncio.create_task(ask())
