"""The leases of a worker: what it holds, what it has to send, and what it does with the answers."""

import logging
import math
import threading
import time
from collections import Counter
from collections.abc import Iterable, Mapping

from gearmesh._codec import invalid_result
from gearmesh._errors import GearmeshError, Interrupted, InvalidPayload
from gearmesh._handler import Definition
from gearmesh._payloads import INLINE_BYTES, download, upload
from gearmesh._status import error_of_status, is_temporary
from gearmesh._threads import Stop, spawn
from gearmesh._transport import Transport, Tries
from gearmesh._values import to_seconds
from gearmesh._worker import outcomes
from gearmesh._worker.runner import Executor
from gearmesh._worker.send_queue import JobLog, Lease, SendQueue
from gearmesh.v1 import payloads_pb2, worker_pb2
from gearmesh.v1.common_pb2 import Progress
from gearmesh.v1.worker_pb2 import (
    Assignment,
    JobOutcome,
    ServeFrame,
    Welcome,
    WorkerFunction,
    WorkerHello,
    WorkFrame,
)

log = logging.getLogger("gearmesh.worker")

#: Size of the unsent data above which `Context.send` waits.
_DATA_BYTES = 1 << 20
_REPAIRS_MAX = 3
_OVERLAP = "job %s of %s starts again while its earlier handler still runs: end a handler that is interrupted"
#: Time after the end of its lease from which a running handler is stuck.
_STUCK_SECONDS = 10.0
_STUCK = "job %s of %s is stuck, and keeps a slot: end a handler that is interrupted"
#: Number of handlers that one job may have in any case. The second one lets a job succeed whose first handler hangs.
_HANDLERS_PER_JOB = 2
#: Delay of a job that would take the last slot.
_SNOOZE_SECONDS = 60
_REFUSAL = "the handlers of {} earlier attempts still run on this worker, so it starts no further one"
_SECOND_START = (
    "the handler must not start twice, and an earlier attempt has begun: check its effects before a retry"
)
_LOST_MESSAGES: dict[int, str] = {
    worker_pb2.LEASE_LOST_REASON_TIMEOUT: "the run timeout has passed",
    worker_pb2.LEASE_LOST_REASON_CANCELLED: "the job was cancelled, and its grace period has passed",
    worker_pb2.LEASE_LOST_REASON_DETACHED: "the worker was disconnected for too long",
    worker_pb2.LEASE_LOST_REASON_UNACKNOWLEDGED: "the worker did not acknowledge the job in time",
}


class Session:
    """The methods of `Host` take `lock`. The other public methods need it to be held."""

    executor: Executor
    #: True if the executor needs the answer of the cluster to each attempt.
    settles = False

    def __init__(self, transport: Transport, hello: WorkerHello, slots: int) -> None:
        self.lock = threading.Lock()
        #: Wakes the sender of frames.
        self.sendable = threading.Condition(self.lock)
        #: Wakes those that wait for room in the send queue, or for the steps of a stop.
        self.changed = threading.Condition(self.lock)
        self.send_queue = SendQueue()
        #: Jobs that occupy a slot. A handler keeps its slot after the loss of its lease.
        self.running: dict[int, Lease] = {}
        self.unanswered: dict[int, Lease] = {}
        #: The newest lease in `running` of each job id.
        self._latest: dict[str, Lease] = {}
        #: Number of the leases in `running` that have a `lost_at`, by job id.
        self._lost: Counter[str] = Counter()
        self.definitions: Mapping[str, Definition] = {}
        self.welcome: Welcome | None = None
        self.is_stopping = False
        #: True from the end of the grace period until the next welcome.
        self._is_cut_off = False
        self._transport = transport
        self._hello = hello
        self._functions = {function.name: function for function in hello.functions}
        #: Nodes do not confirm a change of the functions, so each resumption repeats it.
        self._has_changed_functions = False
        self._slots = slots
        #: Number of the lost handlers of a job from which it is snoozed.
        self._handlers_max = max(_HANDLERS_PER_JOB, self._slots - 1)
        self._inline_bytes = INLINE_BYTES

    def hello(self) -> WorkFrame:
        """Returns the first frame of a stream, which resumes the session if there is one."""
        frame = WorkFrame(hello=self._hello)
        live = [lease for lease in self.running.values() if lease.is_live]
        held = [*live, *self.unanswered.values()]
        if self.welcome is not None:
            frame.hello.resume.session_id = self.welcome.session_id
            frame.hello.resume.secret = self.welcome.secret
            frame.hello.resume.held_tokens.extend([lease.token for lease in held])
        else:
            frame.hello.ClearField("functions")
            frame.hello.functions.extend(self._offered())
        send_queue = self.send_queue
        send_queue.acks = live
        send_queue.outcomes.clear()
        send_queue.outcomes.extend(lease.outcome for lease in self.unanswered.values() if lease.outcome)
        for lease in held:
            if lease.log is not None:
                lease.log.sent = 0
                send_queue.logs[lease.token] = lease.log
        send_queue.sent_credit = send_queue.sent_stuck = 0
        send_queue.credit = (
            0 if self.is_stopping else self._slots - sum(lease.has_slot for lease in self.running.values())
        )
        is_repeated = self._has_changed_functions and self.welcome is not None
        send_queue.functions = self._offered() if is_repeated else None
        send_queue.take(frame)
        return frame

    def welcomed(self, welcome: Welcome) -> None:
        self.welcome = welcome
        self._is_cut_off = False
        self._inline_bytes = welcome.limits.payload_bytes_max or INLINE_BYTES
        self._transport.observe(welcome.server_time)
        # Jobs whose acknowledgement was lost with the previous stream start after the next frame.
        self.send_queue.acks += [lease for lease in self.running.values() if not lease.is_started]

    def receive(self, frame: ServeFrame) -> GearmeshError | None:
        """Returns an error if outcomes must be sent again on another stream."""
        temporary = None
        for result in frame.outcome_results:
            if not result.HasField("error"):
                if (lease := self.unanswered.pop(result.lease_token, None)) and self.settles:
                    self._settle(lease, lease.outcome)
            elif result.lease_token in self.unanswered:
                error = error_of_status(result.error)
                if is_temporary(error) or error.reason == "UNAUTHENTICATED":
                    temporary = error
                else:
                    self._rejected(self.unanswered.pop(result.lease_token), error)
        for job in frame.assignments:
            self._assigned(job)
        for lost in frame.leases_lost:
            if lease := self.running.get(lost.lease_token):
                self._lose(lease, _LOST_MESSAGES.get(lost.reason, "the lease was lost"))
        for cancel in frame.cancels:
            if lease := self.running.get(cancel.lease_token):
                message = cancel.reason or "the job was cancelled"
                self._interrupt(lease, Interrupted("cancelled", message, to_seconds(cancel.grace)))
        if self.is_stopping:
            self.changed.notify_all()
        return temporary

    def start(self, acked: Iterable[Lease]) -> None:
        """Starts jobs whose acknowledgements have left the process."""
        ready = []
        for lease in acked:
            if lease.is_started or not lease.is_live or lease.transfer is not None:
                continue
            if lease.job.HasField("payload_blob") and not lease.job.payload:
                lease.transfer = Stop()
                spawn("download", self._download, lease, lease.transfer)
            else:
                ready.append(lease)
        self._launch(ready)

    def tick(self, now: float) -> None:
        for lease in list(self.running.values()):
            if lease.deadline is not None and lease.deadline <= now:
                lease.deadline = None
                self._interrupt(lease, Interrupted("timeout", "the run timeout has passed"))
            if lease.log is not None and lease.is_live and lease.log.due_at <= now:
                self._queue_log(lease)
            is_stuck = lease.lost_at is not None and lease.lost_at + _STUCK_SECONDS <= now
            if is_stuck and lease.token not in self.send_queue.stuck:
                log.warning(_STUCK, lease.job.job_id, lease.job.function)
                self.send_queue.stuck.add(lease.token)
                self.sendable.notify()

    def doubt_all(self) -> None:
        """Asks the handlers to stop after the grace period. A cluster that was paused still has their leases."""
        why = "the worker was disconnected for longer than the cluster keeps a session"
        for lease in self.running.values():
            if lease.is_live and lease.is_started:
                log.warning("interrupting job %s of %s: %s", lease.job.job_id, lease.job.function, why)
                self.executor.interrupt(lease.token, Interrupted("lease-lost", why))
        self._is_cut_off = True
        self.changed.notify_all()

    def lose_all(self, why: str) -> None:
        for lease in list(self.running.values()):
            self._lose(lease, why)

    def forget(self, why: str) -> None:
        """Handles the end of the session in the cluster. The next stream opens a new one."""
        self.lose_all(why)
        for token, lease in self.unanswered.items():
            self._settle(lease, None)
            self.send_queue.forget(token)
        self.unanswered.clear()
        self.welcome = None
        self.changed.notify_all()

    def offer(self, functions: Iterable[WorkerFunction]) -> None:
        if not self.is_stopping:
            self._functions = {function.name: function for function in functions}
            self._has_changed_functions = True
            self.send_queue.functions = self._offered()
            self.sendable.notify()

    def withdraw_added(self, refusal: GearmeshError) -> bool:
        """Removes the functions that were added after the start, if the refusal may be about them."""
        first = {function.name for function in self._hello.functions}
        added = [name for name in self._functions if name not in first]
        if refusal.reason == "PERMISSION_DENIED":
            added = [name for name in added if name == refusal.metadata.get("function")]
        elif refusal.reason not in ("INVALID_FIELD", "LIMIT_REACHED"):
            return False
        if added:
            log.error("the cluster refuses the functions %s: %s", ", ".join(added), refusal)
            self.offer([function for name, function in self._functions.items() if name not in added])
        return bool(added)

    def stop_accepting(self) -> None:
        self.offer([])
        self.is_stopping = True
        self.send_queue.credit = self.send_queue.sent_credit

    def interrupt_all(self) -> None:
        """Asks the handlers to stop. The job of one that then fails is released."""
        for lease in self.running.values():
            if lease.is_live and lease.is_started:
                self.executor.interrupt(lease.token, Interrupted("stopping", "the worker stops"))

    def release_all(self) -> None:
        for lease in list(self.running.values()):
            if lease.is_live:
                self._release(lease)

    def progress(self, token: int, done: int, total: int, message: str) -> None:
        with self.lock:
            if self._live(token):
                self.send_queue.progress[token] = Progress(numerator=done, denominator=total, message=message)
                self.sendable.notify()

    def log(self, token: int, text: bytes) -> None:
        with self.lock:
            if lease := self._live(token):
                lease.log = lease.log or JobLog()
                lease.log.add(text)
                if lease.log.due_at <= time.monotonic():
                    self._queue_log(lease)

    def data(self, token: int, chunk: bytes) -> None:
        if len(chunk) > self._inline_bytes:
            message = f"the chunk has {len(chunk)} bytes; the limit is {self._inline_bytes}"
            raise InvalidPayload(message, "PAYLOAD_TOO_LARGE")
        with self.lock:
            self.changed.wait_for(lambda: self._has_room() or self._is_cut_off or not self._live(token))
            if lease := self._live(token):
                # A dropped chunk keeps its number, so that clients notice the gap.
                if self._has_room():
                    self.send_queue.add_data(token, lease.chunks, chunk)
                lease.chunks += 1
                self.sendable.notify()

    def finish(self, outcome: JobOutcome) -> None:
        self.finish_all([outcome])

    def finish_all(self, outcomes: Iterable[JobOutcome]) -> None:
        with self.lock:
            for outcome in outcomes:
                lease = self.running[outcome.lease_token]
                if lease.is_live and len(outcome.result) > self._inline_bytes:
                    self._begin_upload(lease, outcome)
                else:
                    self._end(lease, outcome)

    def _offered(self) -> list[WorkerFunction]:
        return list(self._functions.values())

    def _admit(self, lease: Lease) -> None:
        """Receives each job that may start. A subclass can still end it."""

    def _launch(self, leases: list[Lease]) -> None:
        """Receives the jobs that are acknowledged, and have their payloads."""
        for lease in leases:
            lease.is_started = True
        self.executor.start([lease.job for lease in leases])

    def _watch(self, lease: Lease) -> None:
        """Counts a handler that has lost its lease."""
        lease.lost_at = time.monotonic()
        self._lost[lease.job.job_id] += 1

    def _release(self, lease: Lease) -> None:
        self._report(lease, outcomes.released(lease.job, lease.is_started))
        self._abandon(lease, Interrupted("stopping", "the worker stops"))

    def _has_room(self) -> bool:
        return self.send_queue.data_bytes < _DATA_BYTES

    def _live(self, token: int) -> Lease | None:
        lease = self.running.get(token)
        return lease if lease is not None and lease.is_live else None

    def _assigned(self, job: Assignment) -> None:
        lease = Lease(job)
        self.send_queue.acks.append(lease)
        if lease.token in self.running or lease.token in self.unanswered:
            lease.is_live = False
            return
        self.running[lease.token] = lease
        earlier, self._latest[job.job_id] = self._latest.get(job.job_id), lease
        if earlier is not None:
            self._lose(earlier, "the job was assigned again")
        if (definition := self.definitions.get(job.function)) is not None:
            definition.policy.warn_of_unset_options(job)
        if (offered := self._functions.get(job.function)) is None:
            self._end(lease, outcomes.released(job, has_started=False))
        elif offered.at_most_once and job.attempt > 1:
            log.error("job %s of %s failed: INTERRUPTED: %s", job.job_id, job.function, _SECOND_START)
            self._end(lease, outcomes.failed(job, "INTERRUPTED", _SECOND_START, retryable=False))
        elif (snooze := self._snooze(lease)) is not None:
            self._end(lease, snooze)
        else:
            if self._lost[job.job_id]:
                log.warning(_OVERLAP, job.job_id, job.function)
            if job.HasField("deadline"):
                lease.deadline = time.monotonic() + to_seconds(job.deadline) - self._transport.now()
            self._admit(lease)

    def _snooze(self, lease: Lease) -> JobOutcome | None:
        """Keeps the last slot from a job whose handlers hold all others. None: the job may start."""
        job = lease.job
        if self._lost[job.job_id] < self._handlers_max:
            return None
        message = _REFUSAL.format(self._lost[job.job_id])
        log.warning("job %s of %s is snoozed: %s", job.job_id, job.function, message)
        # A snooze has no reason, but `jobs explain` shows the last line of the log.
        lease.log = JobLog()
        lease.log.add(f"{message}\n".encode())
        return outcomes.snoozed(job, _SNOOZE_SECONDS)

    def _end(self, lease: Lease, outcome: JobOutcome | None) -> None:
        """Frees the slot. The outcome counts only while the lease is live."""
        if lease.is_live and outcome is not None:
            self._report(lease, outcome)
        elif lease.token not in self.unanswered:
            self._settle(lease, None)
        del self.running[lease.token]
        if self._latest.get(lease.job.job_id) is lease:
            del self._latest[lease.job.job_id]
        if lease.lost_at is not None:
            self._lost[lease.job.job_id] -= 1
            if not self._lost[lease.job.job_id]:
                del self._lost[lease.job.job_id]
            self.send_queue.stuck.discard(lease.token)
        if self.is_stopping:
            self.changed.notify_all()
        elif lease.has_slot:
            self.send_queue.credit += 1
        self.sendable.notify()

    def _settle(self, lease: Lease, outcome: JobOutcome | None) -> None:
        if self.settles and lease.is_started and not lease.is_settled:
            lease.is_settled = True
            self.executor.settle(lease.job, outcome)

    def _report(self, lease: Lease, outcome: JobOutcome) -> None:
        if lease.chunks:
            outcome.data_count = lease.chunks
        lease.is_live = False
        lease.outcome = outcome
        self.unanswered[lease.token] = lease
        if lease.log is not None:
            self._queue_log(lease)
        self.send_queue.outcomes.append(outcome)

    def _queue_log(self, lease: Lease) -> None:
        if lease.log is not None and lease.log.sent < lease.log.end:
            self.send_queue.logs[lease.token] = lease.log
            self.sendable.notify()

    def _interrupt(self, lease: Lease, interruption: Interrupted) -> None:
        if not lease.is_live:
            return
        if lease.is_started:
            self.executor.interrupt(lease.token, interruption)
        else:
            self._report(lease, outcomes.raised(lease.job, interruption, interruption))
            self._abandon(lease, interruption)

    def _lose(self, lease: Lease, why: str) -> None:
        if lease.is_live:
            log.warning(
                "job %s of %s is no longer on this worker: %s", lease.job.job_id, lease.job.function, why
            )
            lease.is_live = False
            self.send_queue.forget(lease.token)
            if lease.is_started and lease.transfer is None:
                self._watch(lease)
            self._abandon(lease, Interrupted("lease-lost", why))

    def _abandon(self, lease: Lease, interruption: Interrupted) -> None:
        """Ends the work for a lease that is no longer live. A transfer or handler frees its slot itself."""
        if lease.transfer is not None:
            lease.transfer.set()
        elif lease.is_started:
            self.executor.interrupt(lease.token, interruption)
        else:
            self._end(lease, None)
        self.sendable.notify()
        self.changed.notify_all()

    def _rejected(self, lease: Lease, error: GearmeshError) -> None:
        """The lease continues after a rejection other than LEASE_LOST, so the job needs another outcome."""
        job, outcome = lease.job, lease.outcome
        assert outcome is not None
        log.warning("the outcome of job %s of %s was rejected: %s", job.job_id, job.function, error)
        lease.repairs += 1
        if error.reason == "LEASE_LOST" or lease.repairs > _REPAIRS_MAX:
            self._settle(lease, None)
            return
        is_limit_lowered = error.metadata.get("limit") == "limits.payload-bytes-max"
        if is_limit_lowered:
            self._inline_bytes = int(error.metadata.get("value", self._inline_bytes))
        is_upload_lost = error.reason == "NOT_FOUND" and lease.result
        if (is_upload_lost or (is_limit_lowered and outcome.result)) and lease.repairs < _REPAIRS_MAX:
            # The slot has already been given to the next job.
            lease.is_live, lease.has_slot = True, False
            self.running[lease.token] = lease
            self._begin_upload(lease, outcome)
            return
        if outcome.kind == worker_pb2.OUTCOME_KIND_COMPLETE and error.reason == "PAYLOAD_TOO_LARGE":
            outcome.ClearField("result_blob")
            outcome.result, outcome.result_content_type = invalid_result(str(error))
        elif outcome.error.details:
            outcome.error.details = b""
        else:
            outcome = outcomes.failed(job, error.reason, str(error), retryable=error.reason == "NOT_FOUND")
        self._report(lease, outcome)

    def _download(self, lease: Lease, stop: Stop) -> None:
        job, part = lease.job, payloads_pb2.PAYLOAD_PART_PAYLOAD
        tries = Tries(self._transport, changes=False, timeout=math.inf, stop=stop)
        failure = None
        try:
            payload = download(
                self._transport, job.job_id, part, job.payload_blob, lease_token=lease.token, tries=tries
            )
            job.payload = payload
        except GearmeshError as error:
            failure = outcomes.failed(
                job, error.reason, f"cannot download the payload: {error}", retryable=True
            )
        with self.lock:
            lease.transfer = None
            if failure is None and lease.is_live:
                self._launch([lease])
            else:
                self._end(lease, failure)

    def _begin_upload(self, lease: Lease, outcome: JobOutcome) -> None:
        lease.result = lease.result or outcome.result
        outcome.result = b""
        lease.transfer = Stop()
        spawn("upload", self._upload, lease, outcome, lease.transfer)

    def _upload(self, lease: Lease, outcome: JobOutcome, stop: Stop) -> None:
        tries = Tries(self._transport, changes=False, timeout=math.inf, stop=stop)
        try:
            outcome.result_blob.CopyFrom(upload(self._transport, lease.result, tries))
        except GearmeshError as error:
            text = f"cannot upload the result: {error}"
            if error.reason == "PAYLOAD_TOO_LARGE":
                outcome.ClearField("result_blob")
                outcome.result, outcome.result_content_type = invalid_result(text)
            else:
                outcome = outcomes.failed(lease.job, error.reason, text, retryable=True)
        with self.lock:
            lease.transfer = None
            self._end(lease, outcome)
