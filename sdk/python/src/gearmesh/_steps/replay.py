"""One attempt of a durable handler: which steps may begin, and how the attempt ends."""

import contextlib
import inspect
import logging
import re
import threading
import time
from collections.abc import Callable, Container
from contextvars import ContextVar
from typing import Any, NoReturn

from gearmesh._context import Context
from gearmesh._errors import STEP, GearmeshError, Snooze, StepError, Suspension
from gearmesh._steps.journal import Journal
from gearmesh._steps.order import Order, Resumption
from gearmesh._steps.racers import Racers, current_racers, has_lost
from gearmesh._steps.signals import Signal, Unread
from gearmesh._steps.stay import Stay
from gearmesh._values import cut
from gearmesh.v1.common_pb2 import (
    ENTRY_KIND_CALL,
    ENTRY_KIND_RECEIVE,
    ENTRY_KIND_RUN,
    ENTRY_STATE_ENDED,
    ENTRY_STATE_OPEN,
    EntryKind,
)
from gearmesh.v1.worker_pb2 import Restart, StepRecord

#: Errors of the cluster that every attempt would get.
_FINAL = ("INVALID_FIELD", "PAYLOAD_TOO_LARGE", "ID_REUSED", "NOT_FOUND", "LIMIT_REACHED")
_NAME = re.compile(r"[^\x00-\x1f\x7f-\x9f\ud800-\udfff]+")
#: See `StepRecord.cleans_up`.
CLEANED_UP = "gearmesh:cleaned-up"
_warned: set[tuple[str, str]] = set()

#: The step whose action is running.
inside: ContextVar["tuple[Replay, str] | None"] = ContextVar("gearmesh_step", default=None)
#: Each returns true if this thread is in a transaction, whose rollback would undo a recorded step.
transaction_checks: list[Callable[[], bool]] = []


class AttemptEnded(BaseException):
    """Unwinds the handler. The outcome is already decided, so catching it changes nothing."""


class Returned(BaseException):
    """The end of an attempt whose result counts, or that restarts its job."""

    def __init__(self, restart: Restart | None = None) -> None:
        self.restart = restart


class Halted(BaseException):
    """The end of the replay that precedes a clean-up."""


def is_name(name: object) -> bool:
    return isinstance(name, str) and bool(_NAME.fullmatch(name)) and len(name.encode()) <= 200


class Replay:
    """Runs blocking steps. `AsyncReplay` adds those of asyncio."""

    def __init__(self, ctx: Context) -> None:
        self.ctx = ctx
        self._order = Order(ctx._assignment.journal)
        self.journal = Journal(ctx, self._order)
        #: True once an action has run, or a child was submitted.
        self.has_worked = False
        #: Names that no further step may have, and all names so far with their racers. A clean-up frees some.
        self._called: set[str] = set()
        self._seen: dict[str, Racers] = {}
        #: The steps at which the losers of races have stopped.
        self._lost: set[str] = set()
        #: Steps whose end the handler has not got, with `_turns` at their start. None: not awaited.
        self._unseen: dict[str, int | None] = {}
        #: Number of steps that have continued the handler, and the latest stored one.
        self._turns, self._latest = 0, ""
        #: True after a failure, or a wait that has ended beside other steps. Both leave steps behind.
        self._may_leave = False
        #: By step, the messages of tasks that nothing awaited at their end.
        self._unawaited: dict[str, Signal] = {}
        #: New failures that the handler has not got.
        self._held: dict[str, StepRecord] = {}
        self._clean_ups: list[Callable[[], Any]] = []
        self._is_before_clean_up = self.journal.cancelled_at is not None
        #: Once set, no step begins, and no step continues the handler.
        self._end: BaseException | None = None
        #: The thread of the event loop of an `async` handler.
        self._thread: int | None = None
        self._stay = Stay()

    @property
    def has_ended(self) -> bool:
        return self._end is not None

    def stop(self, end: BaseException, step: str = "") -> None:
        if self._end is None:
            self._end = end
            if step:
                vars(end)[STEP] = step

    def take(self, kind: EntryKind, name: str, act: Callable[[], Resumption]) -> Any:
        if threading.get_ident() == self._thread:
            text = "an async handler must use arun, asleep, await_signal, areceive, acall or amap"
            self.stop(StepError(name, "INVALID_STEP", text))
        self._claim(kind, name)
        resumption: Resumption = None
        if name not in self.journal.stored and not self._halts(name):
            self._leave_unknown_patch()
        if self._end is None and not self._halts(name):
            try:
                if self._prepare(kind, name):
                    self.journal.flush()
                resumption = self._stored_failure(name) or act()
                if resumption is None and kind == ENTRY_KIND_CALL and self._ends_soon(name):
                    resumption = act()
            except BaseException as error:
                self._broken(name, error)
        if self._halts(name):
            self.stop(Halted())
        if resumption is None:
            self.stop(Suspension([name]))
        return self._deliver(name, resumption)

    def patched(self, name: str) -> bool:
        self._claim(ENTRY_KIND_RUN, name)
        if self._end is not None:
            raise AttemptEnded
        del self._unseen[name]
        return self.journal.patched(name, self._latest, self._called)

    def on_cancel(self, clean_up: Callable[[], Any]) -> None:
        self._refuse_nested("on_cancel")
        if not callable(clean_up):
            self._abort(StepError("on_cancel", "INVALID_STEP", "expected a function, not its result"))
        if not self._clean_ups and not self.ctx._assignment.journal.replay.cleans_up:
            self.journal.queued.append(StepRecord(cleans_up=True))
            if self._turns:
                cure = "register the first clean-up before the first step"
                self.notify("on_cancel", f"a cancellation during an earlier wait or child skips it: {cure}")
        self._clean_ups.append(clean_up)
        self.ctx._cleans_up = True

    def restart(self, encode: Callable[[], Restart]) -> NoReturn:
        self._refuse_nested("restart")
        if current_racers.get():
            self._abort(StepError("restart", "INVALID_STEP", "it is inside a race: call it after that"))
        if self.ctx._ending is not None:
            self.stop(self.ctx._ending)
        try:
            self._returned(Returned(encode()))
        except Exception as error:
            self._broken("restart", error)
        raise AttemptEnded

    def notify(self, step: str, text: str) -> None:
        """Writes a warning into the log of the job, and once for each function into that of the process."""
        self.ctx.log(f'warning: step "{step}": {text}')
        if (self.ctx.function, text) not in _warned:
            _warned.add((self.ctx.function, text))
            logging.getLogger("gearmesh.steps").warning('%s, step "%s": %s', self.ctx.function, step, text)

    def failed(self, step: StepRecord, code: str, message: str) -> StepError:
        step.error_code, step.error_message = code if is_name(code) else "ERROR", cut(message, 1_024)
        self._held[step.name] = step
        return StepError(step.name, step.error_code, step.error_message)

    def lost_receiver(self, name: str, messages: Container[str]) -> str | None:
        """The step with a message that this new one would skip. The cluster checks the steps that wait."""
        entries = self.journal.entries
        for loser in () if name in entries else self._unread():
            entry, is_earlier = entries.get(loser), self._unseen.get(loser) != self._unseen.get(name)
            if entry and is_earlier and entry.kind == ENTRY_KIND_RECEIVE and entry.signal in messages:
                return loser
        return None

    def _stay_pause(self) -> float | None:
        """See `Stay.pause`."""
        may_stay = self.journal.may_wait and self.ctx._ending is None and self.ctx._has_free_slot()
        return self._stay.pause(len(self.journal.positions)) if may_stay else None

    def _ends_soon(self, name: str) -> bool:
        """Blocks while the attempt stays. Returns true if the step has ended meanwhile."""
        journal = self.journal
        if journal.entries[name].state == ENTRY_STATE_ENDED:
            return False
        while len(self._unseen) == 1 and (pause := self._stay_pause()) is not None:
            time.sleep(pause)
            journal.record(StepRecord(awaited={"steps": [name]}))
            if journal.news:
                journal.entries[name] = journal.news.pop()
                return True
        return False

    def _leave_unknown_patch(self) -> None:
        """Leaves the job to a worker that knows the patch."""
        patch = self.journal.patches.unknown(self._seen)
        if patch and patch.is_passed and self._end is None:
            text = (
                "the job has taken this patch, so it waits for a worker whose code calls step.patched for it"
            )
            self.notify(patch.name, text)
            self.stop(Snooze(min(2 ** min(self.ctx.snoozes, 6), 60)))

    def _unread(self) -> list[str]:
        return [*self._unseen, *(name for name, one in list(self._unawaited.items()) if type(one) is Unread)]

    def _prepare(self, kind: EntryKind, name: str) -> bool:
        """Returns true if the step has effects, before which the journal must be flushed."""
        entry = self.journal.entries.get(name)
        if entry is None:
            self.journal.reserve(kind, name)
        return entry is None or entry.state == ENTRY_STATE_OPEN

    def _halts(self, name: str) -> bool:
        return self._is_before_clean_up and (
            name in self._held or not self.journal.has_ended_before_cancel(name)
        )

    def _returned(self, end: BaseException) -> None:
        """The losers of a race, and the other steps after a failure in `gather`, are rightly left behind."""
        if self._is_before_clean_up:
            self.stop(Halted())
        self._leave_unknown_patch()
        for name, since in list(self._unseen.items()):
            if since is None or not (self._may_leave or since < self._turns):
                text = "the handler returned before its end: await each step, and use step.using(timeout=)"
                self.stop(StepError(name, "INVALID_STEP", f"{text} instead of a timer"))
        self.stop(end)
        # An unawaited task looks like the loser of a race.
        for step in self._order.pending.values() if self._end is end else ():
            if step.kind in (ENTRY_KIND_RUN, ENTRY_KIND_CALL) and not step.is_abandoned:
                self.ctx.log(f'warning: step "{step.name}": the handler has ended without its result')
                break

    def _raised(self, error: BaseException) -> None:
        cleans_up = self._is_before_clean_up and self._clean_ups and self.ctx._ending is None
        self.stop(Halted() if cleans_up else error)

    def _begin_clean_up(self) -> list[Callable[[], Any]]:
        """A clean-up may share a step, such as a refund, with the rest of the handler."""
        journal = self.journal
        self._called = {
            name
            for name in self._called
            if journal.precedes_cancel(name) and not journal.has_ended_before_cancel(name)
        }
        self._end, self._is_before_clean_up, self._unseen, self._held = None, False, {}, {}
        self._order.pending.clear()
        self._unawaited.clear()
        return self._clean_ups[::-1]

    def _clean_up(self) -> None:
        try:
            for clean_up in self._begin_clean_up():
                if inspect.isawaitable(clean_up()):
                    self._abort(
                        StepError("on_cancel", "INVALID_STEP", "an async clean-up needs an async handler")
                    )
            self._returned(Suspension([CLEANED_UP]))
        except BaseException as error:
            self.stop(error)

    def _conclude(self, result: Any) -> Any:
        end, ctx, journal = self._end, self.ctx, self.journal
        assert end is not None
        # Code after the last wait may call a metered service outside of any step.
        waits = isinstance(end, Suspension) and CLEANED_UP not in end.steps
        if ctx.cost is None and not self.has_worked and waits:
            ctx.cost = 0
        if isinstance(end, Returned | Suspension) or (STEP in vars(end) and ctx._ending is None):
            journal.flush()
        elif any(record.cleans_up for record in journal.queued):
            # The cancellation may have come just before the first clean-up.
            with contextlib.suppress(GearmeshError, ValueError):
                journal.record(StepRecord(cleans_up=True))
        if not isinstance(end, Returned):
            raise end
        if end.restart is None:
            return result
        self._end = None
        try:
            journal.record(
                StepRecord(restart=end.restart, awaited={"steps": sorted({*self._unread(), *self._lost})})
            )
        except Exception as error:
            self._broken("restart", error)
        raise self._end or Suspension(["restart"])

    def _abort(self, error: StepError) -> NoReturn:
        self.stop(error)
        raise AttemptEnded

    def _deliver(self, name: str, resumption: Resumption) -> Any:
        if resumption is None or self._end is not None:
            raise AttemptEnded
        del self._unseen[name]
        self._turns += 1
        self._stay.continued()
        if name in self.journal.stored:
            self._latest = name
            if not self._order.having("deferred"):
                self.journal.patches.passed(name)
        if isinstance(resumption, StepError):
            self._may_leave = True
            self._queue_failure(name)
            raise resumption
        return resumption.value

    def _queue_failure(self, name: str) -> None:
        if name in self._held:
            self.journal.queued.append(self._held.pop(name))

    def _refuse_nested(self, name: str) -> None:
        if outer := self._outer():
            text = f'it is inside the step "{outer}": call it from the handler'
            self._abort(StepError(name, "INVALID_STEP", text))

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
        elif name in self.journal.stored and self.journal.stored[name].kind != kind:
            before = EntryKind.Name(self.journal.stored[name].kind).removeprefix("ENTRY_KIND_").lower()
            code, text = "STEP_CHANGED", f"it is stored as a {before}: give it a new name"
        else:
            self._called.add(name)
            self._unseen[name], self._seen[name] = None, current_racers.get()
            if self.ctx._ending is not None:
                self.stop(self.ctx._ending)
            return
        self.stop(StepError(cut(str(name), 400), code, text))

    def _broken(self, name: str, error: BaseException) -> None:
        """Ends the attempt after an error that does not come from an action. The handler does not see it."""
        if has_lost(current_racers.get()):
            return
        is_final = isinstance(error, TypeError | ValueError)
        if isinstance(error, GearmeshError):
            is_final = error.reason in _FINAL and error.retry_after is None
        if isinstance(error, GearmeshError) and error.reason == "INVALID_RESULT":
            error = StepError(name, error.reason, str(error))
        elif is_final:
            error = StepError(name, "INVALID_STEP", str(error).replace(f'step "{name}": ', ""))
        self.stop(error, "" if isinstance(error, StepError) else name)

    def _stored_failure(self, name: str) -> StepError | None:
        entry = self.journal.stored.get(name)
        return StepError(name, entry.error_code, entry.error_message) if entry and entry.error_code else None
