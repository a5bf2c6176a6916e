"""The order in which parallel steps continue an `async` handler. It is the same in each replay.

The handler gets them one by one, in the recorded order as far as there is one. Beyond that, actions come
first, by their position in the journal, then the others by the time of their end.

A failure is *held* until no action and no child runs. The branches that then wait are *behind* it: their
next steps are *deferred* until the *reaction* has no step left, so that nothing is booked after an undo.
The functions of a race do not hold up one another. Their new steps are deferred until no step is ready,
because that one may win.
"""

import json
import math
from asyncio import Event
from collections.abc import Awaitable, Callable, Iterable
from contextvars import Context, copy_context
from dataclasses import dataclass, field
from typing import Any, Literal

from gearmesh._errors import StepError
from gearmesh._steps.racers import Racers, are_rivals, current_racers, is_undecided
from gearmesh.v1.common_pb2 import ENTRY_KIND_CALL, ENTRY_KIND_RUN, EntryKind, Journal

#: loading: it has ended, and its value is being read. halted: the handler will not get its end.
Phase = Literal["deferred", "active", "waiting", "loading", "ready", "held", "halted"]
Side = Literal["", "behind", "reaction"]


@dataclass(frozen=True, slots=True)
class Done:
    value: Any


#: How a step continues the handler. None: it waits, or has ended the attempt.
Resumption = Done | StepError | None


@dataclass(eq=False, slots=True)
class Step:
    """A step whose end the handler has not got."""

    kind: EntryKind
    name: str
    act: Callable[[], Awaitable[Resumption]]
    #: The task that awaits the step, and the waiters of that task at the latest failure.
    task: Any
    waiters: list[Any] = field(default_factory=list)
    context: Context = field(default_factory=copy_context)
    racers: Racers = field(default_factory=current_racers.get)
    #: Set when the handler may continue.
    passed: Event = field(default_factory=Event)
    phase: Phase = "deferred"
    side: Side = ""
    resumption: Resumption = None
    #: Time of its end; -1 for an action. Below that if it has ended while an action ran.
    end_ms: int = -1
    position: float = math.inf
    #: True if its task was cancelled.
    is_abandoned: bool = False


class Order:
    def __init__(self, journal: Journal) -> None:
        self.pending: dict[str, Step] = {}
        #: True if a replay could differ without the events of `take`.
        self.must_save = False
        #: True if the answers to records have overtaken one another.
        self.is_shuffled = False
        #: Stored and due failures that the handler has not got in this attempt.
        self.ahead = {entry.name for entry in journal.entries if entry.error_code}
        #: Steps that began after a timer or I/O outside the steps, and have not begun in this attempt. Each
        #: has the milliseconds since the start of its attempt, and the first rank that waits for it.
        self.late: dict[str, tuple[int, int]] = {}
        self._ranks: dict[str, int] = {}
        self._unsaved: list[str | tuple[str, int]] = []
        #: The steps that were pending at the latest failure.
        self._beside: set[Step] = set()
        #: Side of the code that runs now.
        self._side: Side = ""
        for part in journal.replay.order:
            for event in json.loads(part):
                if isinstance(event, str):
                    self._ranks.setdefault(event, len(self._ranks))
                else:
                    self.late[event[0]] = event[1], len(self._ranks)

    @property
    def events(self) -> Iterable[str]:
        return self._ranks

    def having(self, *phases: Phase) -> list[Step]:
        return [step for step in list(self.pending.values()) if step.phase in phases]

    def begin(self, step: Step, is_new: bool, late_ms: int | None, must_defer: bool = False) -> bool:
        """Adds a step, and returns true if it must be deferred."""
        if self.late.pop(step.name, None) is None and is_new and late_ms is not None and self.pending:
            self._unsaved.append((step.name, late_ms))
            self.must_save = True
        step.side, self.pending[step.name] = self._side, step
        # A new step with a rank is a failure whose record was lost.
        if not is_new or step.name in self._ranks:
            return False
        if must_defer or is_undecided(step.racers):
            return True
        return bool(self.ahead) or (step.side == "behind" and self._is_reacting())

    def missing(self) -> str | None:
        """The late step that must begin before the next one continues the handler."""
        name = next(iter(self.late), None)
        if name is None or len(self.having("halted")) == len(self.pending):
            return None
        ranked = self._first_ranked()
        return name if ranked is None or self._ranks[ranked.name] >= self.late[name][1] else None

    def due(self) -> list[Step]:
        """Removes the step that continues the handler now. Returns it with the failures that follow it."""
        if self.having("loading"):
            return []
        if ranked := self._first_ranked():
            due = [] if ranked.phase == "active" else [ranked]
        else:
            for step in (due := self._choose()):
                self._ranks[step.name] = len(self._ranks)
                self._unsaved.append(step.name)
                is_plain = step.phase == "ready" and step.kind == ENTRY_KIND_RUN and not self.is_shuffled
                self.must_save |= len(self.pending) > 1 and not is_plain
        self.ahead.update(step.name for step in due if step.phase == "held")
        if due:
            self._pass(due[0])
        return due

    def released(self) -> list[Step]:
        """The deferred steps that may begin."""
        if (
            self.having("held", "loading")
            or self._first_ranked()
            or (self.ahead and self.having("active", "ready"))
        ):
            return []
        deferred = [
            s for s in self.having("deferred") if not (is_undecided(s.racers) and self.having("ready"))
        ]
        return [step for step in deferred if step.side != "behind" or not self._is_reacting()]

    def take(self) -> bytes:
        """Returns the events since the last call, for `StepRecord.order`."""
        events, self._unsaved, self.must_save = self._unsaved, [], False
        return json.dumps(events, ensure_ascii=False, separators=(",", ":")).encode()

    def _choose(self) -> list[Step]:
        first = min(self.having("ready"), key=lambda step: (step.end_ms, step.position), default=None)
        calls = [s for s in self.having("ready", "waiting") if s.kind == ENTRY_KIND_CALL]
        running = self.having("active") + calls
        free = [
            s for s in self.having("held") if all(are_rivals(s.racers, other.racers) for other in running)
        ]
        if held := sorted(free, key=lambda step: step.position):
            replayed = [step for step in held if step.name in self.ahead]
            if first is None:
                return replayed or held
            is_earlier = any(s.kind == ENTRY_KIND_CALL and s.end_ms <= first.end_ms for s in held)
            if is_earlier and not replayed:
                return held
        return [first] if first else []

    def _pass(self, step: Step) -> None:
        del self.pending[step.name]
        self._side = "reaction" if step.phase == "held" or self._is_joined(step) else step.side
        self.ahead.discard(step.name)
        if step.phase == "held" and step not in self._beside:
            self._beside = {
                other for other in self.pending.values() if not are_rivals(other.racers, step.racers)
            }
            for other in self._beside:
                other.side, other.waiters = "behind", waiters(other.task)

    def _is_joined(self, step: Step) -> bool:
        """True if the reaction has awaited the task of a step behind the failure, as in another race."""
        return step in self._beside and any(one not in step.waiters for one in waiters(step.task))

    def _is_reacting(self) -> bool:
        return any(step.side == "reaction" and not step.is_abandoned for step in self.pending.values())

    def _first_ranked(self) -> Step | None:
        ranked = [s for s in self.having("active", "loading", "ready", "held") if s.name in self._ranks]
        return min(ranked, key=lambda step: self._ranks[step.name], default=None)


def waiters(task: Any) -> list[Any]:
    """asyncio has no public list of the callbacks of a task. Without them, its branch stays behind."""
    return [callback for callback, _ in getattr(task, "_callbacks", None) or ()]
