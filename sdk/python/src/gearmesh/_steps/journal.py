"""The journal as one attempt reads and extends it."""

import json
import math
import threading
from collections.abc import Container

from gearmesh._context import Context
from gearmesh._errors import Interrupted
from gearmesh._status import error_of_status
from gearmesh._step_calls import RECORDS_MAX
from gearmesh._steps.order import Order
from gearmesh._steps.patches import ANNOUNCED, NEW_CODE, OLD_CODE, Patches
from gearmesh._steps.stored_values import StoredValues
from gearmesh.v1.common_pb2 import (
    ENTRY_KIND_CANCEL,
    ENTRY_KIND_RUN,
    ENTRY_KIND_SIGNAL,
    ENTRY_STATE_ENDED,
    JournalEntry,
    JournalRoom,
)
from gearmesh.v1.worker_pb2 import RecordStepsRequest, RecordStepsResponse, StepRecord, StepResult


class Journal:
    def __init__(self, ctx: Context, order: Order) -> None:
        self._ctx, self._order, wire = ctx, order, ctx._assignment.journal
        #: The steps of earlier attempts.
        self.stored: dict[str, JournalEntry] = {}
        self.signals: dict[str, bytes] = {}
        #: Number of steps before the cancellation. None: there is none.
        self.cancelled_at: int | None = None
        for entry in wire.entries:
            if entry.kind == ENTRY_KIND_SIGNAL:
                self.signals[entry.name] = entry.value
            elif entry.kind == ENTRY_KIND_CANCEL:
                self.cancelled_at = len(self.stored)
            else:
                self.stored[entry.name] = entry
        #: The latest entry of each step, except for new actions.
        self.entries = dict(self.stored)
        self.positions = {name: at for at, name in enumerate(self.stored)}
        self.round = wire.replay.round
        self.values, self.patches = StoredValues(ctx), Patches(self.stored.values(), order.events)
        #: True if the latest step is a marker of new code, and the action that `flush` announces.
        self._must_announce, self._announcing = False, ""
        #: Waiting steps that have ended during this attempt.
        self.news: list[JournalEntry] = []
        #: Records that wait for `flush`. A failure is stored only if the handler continues.
        self.queued: list[StepRecord] = []
        #: None before the first record of a job.
        self.room: JournalRoom | None = wire.replay.room if wire.HasField("replay") else None
        #: Number of steps with those that have begun, and the most that the journal can have.
        self._count = len(self.stored)
        self._capacity = self._count + self.room.steps if self.room else math.inf
        #: The latest `StepResult.may_wait`.
        self.may_wait = False
        self._flushing, self._counting = threading.Lock(), threading.Lock()

    def precedes_cancel(self, name: str) -> bool:
        return self.positions.get(name, math.inf) < (self.cancelled_at or 0)

    def has_ended_before_cancel(self, name: str) -> bool:
        return self.precedes_cancel(name) and self.stored[name].state == ENTRY_STATE_ENDED

    @property
    def must_flush(self) -> bool:
        return bool(self.queued or self._announcing)

    def reserve(self, kind: int, name: str) -> None:
        """Counts a new step. Raises ValueError if it could not be recorded."""
        self._count += 1
        if self._must_announce and kind == ENTRY_KIND_RUN and name not in self.patches.announced:
            self._announcing = name
        self._must_announce = False
        if self.room and (self._count > self._capacity or not self.room.steps):
            cure = "raise it and retry the job, or call step.restart earlier"
            raise ValueError(f"the job has reached {self.room.limit}: {cure}")

    def patched(self, name: str, latest: str, called: Container[str]) -> bool:
        """The job has passed this point if a stored step after `latest` is still to be replayed."""
        if name in self.stored:
            is_new = self.stored[name].value == NEW_CODE
            self._must_announce |= is_new and self.positions[name] == len(self.positions) - 1
            return is_new
        later = list(self.stored.values())[self.positions.get(latest, -1) + 1 :]
        is_new = all(step.name in called or step.value == OLD_CODE for step in later)
        self.decide(StepRecord(name=name, value=NEW_CODE if is_new else OLD_CODE))
        self._must_announce |= is_new
        return is_new

    def decide(self, step: StepRecord) -> None:
        """Queues a step whose value the worker has determined."""
        step.kind = ENTRY_KIND_RUN
        self._count += 1
        self.queued.append(step)

    def queue_order(self) -> None:
        if self._order.must_save and self.room:
            self.queued.append(StepRecord(order=self._order.take()))

    def flush(self) -> None:
        with self._flushing:
            while records := self.queued[:RECORDS_MAX]:
                self._record_all(records)
                del self.queued[: len(records)]
            if self._announcing:
                self.record(StepRecord(order=json.dumps([ANNOUNCED + self._announcing]).encode()))
            self._announcing = ""

    def record_and_ask(self, step: StepRecord) -> None:
        """Like `record`, and asks for the ends of the waiting steps."""
        if waiting := self._order.having("waiting"):
            step.awaited.steps.extend(one.name for one in waiting)
        self.record(step)

    def record(self, step: StepRecord) -> JournalEntry:
        return self._record_all([step])[0]

    def _record_all(self, steps: list[StepRecord]) -> list[JournalEntry]:
        for step in steps:
            step.lease_token, step.round = self._ctx.lease_token, self.round
        response = self._ctx._call("RecordSteps", RecordStepsRequest(steps=steps), RecordStepsResponse)
        return list(map(self._recorded, steps, response.results))

    def _recorded(self, step: StepRecord, result: StepResult) -> JournalEntry:
        if result.HasField("error"):
            error = error_of_status(result.error)
            raise Interrupted("lease-lost", "the lease has ended") if error.reason == "LEASE_LOST" else error
        # The answer to a restart has no room.
        room = result.room if result.HasField("room") else None
        self.values.load([result.entry, *result.ended.entries])
        with self._counting:
            if step.name and step.name not in self.positions:
                self._order.is_shuffled |= result.position != len(self.positions)
                self.positions[step.name] = result.position
            if room and not self.room:
                self._capacity = max(result.position + bool(step.name), len(self.positions)) + room.steps
            self.room = room or self.room
        if step.name:
            self._ctx._assignment.attempt = 1
        if result.HasField("entry"):
            self.entries[step.name] = result.entry
        if result.HasField("may_wait"):
            self.may_wait = result.may_wait
        self.news.extend(result.ended.entries)
        return result.entry
