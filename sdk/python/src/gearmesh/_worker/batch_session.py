"""The session of one batch function, which divides its jobs into batches as they arrive.

A worker that dies costs each job that it holds an attempt, and the run timeout of a held job passes. The session
therefore holds only jobs whose batch has a slot. It returns the others to their places, and lowers its limit
for the function so that they stay there.
"""

import logging
import math
import threading
import time
from typing import NamedTuple

from gearmesh._handler import Definition
from gearmesh._transport import Transport
from gearmesh._values import duration, to_seconds
from gearmesh._worker import outcomes
from gearmesh._worker.send_queue import Lease
from gearmesh._worker.session import Session
from gearmesh.v1.worker_pb2 import Assignment, JobOutcome, WorkerFunction, WorkerHello

log = logging.getLogger("gearmesh.worker")

#: Largest concurrency of a function that a node accepts.
_LIMIT_MAX = 1_000_000
#: Each failed attempt divides the size of a job's batch by this number.
_SHRINK = 10
#: Attempt from which a job runs alone, whatever the size.
_ALONE_FROM = 4
#: Share of its own run timeout for which a job may gather. The node counts that timeout from the assignment.
_TIMEOUT_SHARE = 0.01
#: Time between the end of the wait and the start of a batch that the declared run timeout allows for.
_START_SECONDS = 1.0
#: Number of batches that may outlast all their leases without a slot. The neighbours of a hanging job can then run.
HUNG_MAX = 10
#: Number of hanging handlers from which a job is snoozed. It is above the number that a job can share with another.
_HUNG_PER_JOB = 5
_ONE_ATTEMPT = (
    "%s: job %s runs alone, because it has only one attempt: give the jobs of a batch function at least 2"
)


class _Allowance(NamedTuple):
    """The largest batch in which an attempt may run."""

    size: int
    #: True for a last attempt. No other batch runs beside it, because that could end the process.
    is_exclusive: bool


class _Batch:
    def __init__(self, allowance: _Allowance) -> None:
        self.allowance = allowance
        #: The jobs that have a lease, and the number of those whose handler runs without one.
        self.held: dict[int, Lease] = {}
        self.lost = 0
        #: Tokens of the jobs whose acknowledgement or download is not complete.
        self.unready: set[int] = set()
        #: End of the wait, by `time.monotonic`.
        self.due_at = math.inf
        self.timer: threading.Timer | None = None
        self.is_started = False


class BatchSession(Session):
    """`slots` counts batches. Each call of `Executor.start` gets one batch."""

    def __init__(
        self, transport: Transport, hello: WorkerHello, slots: int, definition: Definition, hung_max: int
    ) -> None:
        assert definition.batching is not None
        self._size, self._wait = definition.batching.size, definition.batching.wait
        super().__init__(transport, hello, slots * self._size)
        self._handlers_max = _HUNG_PER_JOB
        self._batches_max, self._hung_max = slots, hung_max
        policy = definition.policy.wire
        #: Counts from the start of each batch. 0: each job keeps its own.
        self._timeout = 0 if policy is None else to_seconds(policy.run_timeout)
        self._batches: list[_Batch] = []
        self._batch_of: dict[int, _Batch] = {}
        #: The batch that gathers.
        self._open: _Batch | None = None
        #: That of the latest batch, or of the job for which there was no room.
        self._expected = _Allowance(self._size, False)
        #: True from the refusal of a job until there is room for it. Later jobs must not take that room.
        self._is_closed = False
        self._limit = self._present_limit()
        self._has_warned = self._size == 1

    def stop_accepting(self) -> None:
        super().stop_accepting()
        for lease in [lease for lease in self.running.values() if lease.is_live and not lease.is_started]:
            self._release(lease)

    def _offered(self) -> list[WorkerFunction]:
        """Is empty while hanging batches have all slots."""
        functions = super()._offered() if self._limit else []
        for function in functions:
            function.concurrency = self._limit
            if self._timeout:
                seconds = self._timeout + self._wait + _START_SECONDS
                function.run_timeout.CopyFrom(duration("run_timeout", seconds))
        return functions

    def _admit(self, lease: Lease) -> None:
        if not self._is_closed:
            allowance = self._allowance_of(lease.job)
            if self._open is not None and len(self._open.held) >= allowance.size:
                self._end_gathering()
            if self._open is None and self._has_slot(allowance):
                self._open = _Batch(allowance)
                self._batches.append(self._open)
            if self._open is not None:
                self._gather(self._open, lease, allowance)
                return self._update()
            self._is_closed, self._expected = True, allowance
        self._end(lease, outcomes.returned(lease.job))
        self._update()

    def _launch(self, leases: list[Lease]) -> None:
        for lease in leases:
            self._batch_of[lease.token].unready.discard(lease.token)
        for batch in self._batches:
            if batch.is_started or batch is self._open or batch.unready or self.is_stopping:
                continue
            batch.is_started = True
            for lease in batch.held.values():
                lease.is_started = True
                if self._timeout:
                    lease.deadline = min(lease.deadline or math.inf, time.monotonic() + self._timeout)
                    end = self._transport.now() + lease.deadline - time.monotonic()
                    lease.job.deadline.FromMilliseconds(round(end * 1000))
            self.executor.start([lease.job for lease in batch.held.values()])

    def _watch(self, lease: Lease) -> None:
        """The jobs of a batch share one handler, which is watched through the last of them."""
        batch = self._batch_of[lease.token]
        del batch.held[lease.token]
        batch.lost += 1
        lease.has_slot = False
        if not self.is_stopping:
            self.send_queue.credit += 1
        if not batch.held:
            super()._watch(lease)
        self._update()

    def _end(self, lease: Lease, outcome: JobOutcome | None) -> None:
        super()._end(lease, outcome)
        if (batch := self._batch_of.pop(lease.token, None)) is None:
            return
        if batch.held.pop(lease.token, None) is None:
            batch.lost -= 1
        if not batch.held and not batch.lost:
            self._batches.remove(batch)
            if batch is self._open:
                self._end_gathering()
        if lease.token in batch.unready:
            batch.unready.remove(lease.token)
            self._launch([])
        self._update()

    def _allowance_of(self, job: Assignment) -> _Allowance:
        if job.max_attempts == 1 and not self._has_warned:
            self._has_warned = True
            log.warning(_ONE_ATTEMPT, job.function, job.job_id)
        is_exclusive = job.attempt >= job.max_attempts
        is_alone = is_exclusive or job.attempt >= _ALONE_FROM
        return _Allowance(
            1 if is_alone else math.ceil(self._size / _SHRINK ** (job.attempt - 1)), is_exclusive
        )

    def _has_slot(self, allowance: _Allowance) -> bool:
        active = [batch for batch in self._batches if batch.held]
        hung = len(self._batches) - len(active)
        if len(active) + max(0, hung - self._hung_max) >= self._batches_max:
            return False
        return not any(allowance.is_exclusive or batch.allowance.is_exclusive for batch in active)

    def _present_limit(self) -> int:
        """The limit 1 admits no job while the session holds one."""
        if self._is_closed:
            return int(any(batch.held for batch in self._batches))
        return 1 if self._expected.is_exclusive else min(self._expected.size * self._batches_max, _LIMIT_MAX)

    def _update(self) -> None:
        self._is_closed = self._is_closed and not self._has_slot(self._expected)
        before, self._limit = self._limit, self._present_limit()
        if self._limit != before:
            self.offer(list(self._functions.values()))

    def _gather(self, batch: _Batch, lease: Lease, allowance: _Allowance) -> None:
        batch.held[lease.token], self._batch_of[lease.token] = lease, batch
        batch.unready.add(lease.token)
        self._expected = batch.allowance = min(batch.allowance, allowance)
        now = time.monotonic()
        own = math.inf if self._timeout or lease.deadline is None else lease.deadline - now
        due_at = now + min(self._wait, own * _TIMEOUT_SHARE)
        if len(batch.held) >= batch.allowance.size:
            self._end_gathering()
        elif due_at < batch.due_at:
            if batch.timer is not None:
                batch.timer.cancel()
            batch.due_at, batch.timer = due_at, threading.Timer(due_at - now, self._wait_ended, [batch])
            batch.timer.daemon = True
            batch.timer.start()

    def _wait_ended(self, batch: _Batch) -> None:
        with self.lock:
            if batch is self._open:
                self._end_gathering()
                self._launch([])

    def _end_gathering(self) -> None:
        """The batch starts with the next call of `_launch`, which follows each acknowledgement."""
        if self._open is not None and self._open.timer is not None:
            self._open.timer.cancel()
        self._open = None
