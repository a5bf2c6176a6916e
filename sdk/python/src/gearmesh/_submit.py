"""Submits jobs in batches, and repeats them with the same ids until the cluster has answered."""

import contextlib
import threading
from collections import deque
from collections.abc import Callable, Iterator, MutableMapping, Sequence
from concurrent.futures import Future
from typing import Literal

from gearmesh._codec import JSON
from gearmesh._errors import GearmeshError
from gearmesh._payloads import INLINE_BYTES, upload
from gearmesh._run_stream import RunStream, Sharing, WaitStream
from gearmesh._status import error_of_status, is_local_to_node, is_temporary
from gearmesh._threads import Stop, spawn
from gearmesh._transport import Transport, Tries
from gearmesh._unset import MARK, without_marks, without_unset
from gearmesh._values import ulids
from gearmesh.v1 import job_pb2

Disposition = Literal["created", "same-id", "coalesced", "replaced"]
DISPOSITIONS: dict[int, Disposition] = {1: "created", 2: "same-id", 3: "coalesced", 4: "replaced"}

_BATCH_JOBS = 1_000
_BATCH_BYTES = 1 << 20
_BATCH_LIMITS = ("all-or-nothing-bytes-max", "message-bytes-max")
#: Seconds after which the idle thread for asyncio calls ends.
_IDLE_SECONDS = 5


class Submission:
    """A job before its acceptance. Middleware may change `metadata` and `traceparent` before it yields.

    An assignment of anything else, such as a payload, raises AttributeError.
    """

    __slots__ = (
        "job_id",
        "_namespace",
        "_spec",
        "_disposition",
        "_error",
        "_upload",
        "_is_medium",
        "_reuploads",
        "_renewals",
        "_earlier",
    )

    def __init__(self, namespace: str, spec: job_pb2.JobSpec) -> None:
        #: Empty until the cluster has accepted the job.
        self.job_id = ""
        self._namespace = namespace or "default"
        self._spec = spec
        self._disposition: Disposition | None = None
        self._error: GearmeshError | None = None
        #: Payload that is too large for `_spec`.
        self._upload: bytes | None = None
        #: True during the one try of a payload above `INLINE_BYTES` in a message.
        self._is_medium = False
        self._reuploads = 0
        #: Number of times that the SDK may still choose an id. 0 if the caller has chosen it.
        self._renewals = 0 if spec.id else 2
        #: Untried payloads with which an earlier release may have submitted this id. None: not computed.
        self._earlier: list[bytes] | None = None

    @property
    def namespace(self) -> str:
        return self._namespace

    @property
    def function(self) -> str:
        return self._spec.function

    @property
    def key(self) -> str:
        return self._spec.key

    @property
    def metadata(self) -> MutableMapping[str, str]:
        return self._spec.metadata

    @property
    def traceparent(self) -> str:
        return self._spec.traceparent

    @traceparent.setter
    def traceparent(self, value: str) -> None:
        self._spec.traceparent = value


class Submitter:
    #: True if it also takes the jobs that are meant for the outbox.
    is_recorder = False

    def __init__(self, transport: Transport, timeout: float | None = None, stop: Stop | None = None) -> None:
        self.transport = transport
        self.runs = Sharing(transport, RunStream)
        self.waits = Sharing(transport, WaitStream)
        self._stop = stop
        self._timeout = timeout
        self._queued: deque[tuple[Sequence[Submission], Future[None]]] = deque()
        self._changed = threading.Condition()
        self._has_thread = False

    def submit(self, jobs: Sequence[Submission], *, atomic: bool = False) -> None:
        """Gives each job its `job_id` or its `_error`."""
        outage: GearmeshError | None = None
        for batch in [list(jobs)] if atomic else _batches(jobs):
            try:
                if outage is not None:
                    raise outage
                self._submit_batch(batch, atomic)
            except GearmeshError as error:
                for job in batch:
                    if not job.job_id and job._error is None:
                        reject(job, error, error.in_doubt)
                # Each further batch would wait for the whole time limit again.
                if error.reason == "TIMED_OUT":
                    outage = error

    def send_or_start(self, job: Submission, request: job_pb2.SendOrStartRequest) -> None:
        """Gives the job its `job_id`, or raises the error."""
        request.job.CopyFrom(job._spec)
        response = self.transport.call("JobService/SendOrStart", request, job_pb2.SendOrStartResponse)
        job.job_id = response.message.job_id
        job._disposition = (
            "created" if response.started else "same-id" if response.message.duplicate else "coalesced"
        )

    def enqueue(self, jobs: Sequence[Submission]) -> Future[None]:
        """Like `submit`, in the background. Calls that arrive during a batch form the next one."""
        future: Future[None] = Future()
        with self._changed:
            self._queued.append((jobs, future))
            self._changed.notify()
            if not self._has_thread:
                spawn("submit", self._drain)
                self._has_thread = True
        return future

    def _drain(self) -> None:
        while True:
            with self._changed:
                if not self._changed.wait_for(lambda: self._queued, _IDLE_SECONDS):
                    self._has_thread = False
                    return
                taken = [self._queued.popleft() for _ in range(min(_BATCH_JOBS, len(self._queued)))]
            taken = [(jobs, future) for jobs, future in taken if future.set_running_or_notify_cancel()]
            try:
                self.submit([job for jobs, _ in taken for job in jobs])
            except Exception as error:
                for _, future in taken:
                    future.set_exception(error)
            else:
                for _, future in taken:
                    future.set_result(None)

    def _submit_batch(self, jobs: list[Submission], atomic: bool) -> None:
        transport = self.transport
        tries = Tries(transport, changes=True, timeout=self._timeout, stop=self._stop)
        # An atomic batch uploads its medium payloads, because it must fit into one log entry.
        while jobs := self.prepare(jobs, tries, atomic=atomic, allows_medium=not atomic):
            tries.is_single = jobs[0]._is_medium
            request = job_pb2.SubmitJobsRequest(
                namespace=transport.settings.namespace,
                jobs=[job._spec for job in jobs],
                all_or_nothing=atomic,
            )
            try:
                response = transport.call("JobService/SubmitJobs", request, job_pb2.SubmitJobsResponse, tries)
            except GearmeshError as error:
                if atomic and error.metadata.get("limit") in _BATCH_LIMITS and _shrink(jobs):
                    continue
                if len(jobs) == 1 and self.repair(jobs[0], error, tries.in_doubt):
                    continue
                if not tries.is_single:
                    raise
                transport.medium_bytes = 0
                tries.failed(error)
                continue
            transport.observe(response.server_time)
            jobs = self._settle(jobs, response.results, tries, atomic)

    def _settle(
        self, jobs: list[Submission], results: Sequence[job_pb2.SubmitResult], tries: Tries, atomic: bool
    ) -> list[Submission]:
        """Records the results, and returns the jobs to send again."""
        again: list[Submission] = []
        temporary: GearmeshError | None = None
        for job, result in zip(jobs, results, strict=True):
            if result.job_id:
                job.job_id = result.job_id
                job._disposition = DISPOSITIONS.get(result.disposition)
                continue
            error = error_of_status(result.error)
            if is_temporary(error) or is_local_to_node(error) or error.reason == "UNAUTHENTICATED":
                temporary = error if temporary is None or error.in_doubt else temporary
                again.append(job)
            elif self.repair(job, error, tries.in_doubt):
                again.append(job)
            else:
                reject(job, error, tries.in_doubt)
        if atomic and again:
            again = jobs
            for job in jobs:
                job._error = None
        if temporary is not None:
            tries.failed(temporary)
        return again

    def prepare(
        self, jobs: list[Submission], tries: Tries, *, atomic: bool, allows_medium: bool = True
    ) -> list[Submission]:
        """Uploads large payloads and assigns ids. Returns the jobs to send."""
        for job in jobs:
            spec = job._spec
            try:
                if job._upload is None and spec.ByteSize() > INLINE_BYTES:
                    fits = INLINE_BYTES < len(spec.payload) <= self.transport.medium_bytes
                    if fits and allows_medium and not job._is_medium:
                        job._is_medium = True
                    else:
                        _move_to_upload(job)
                if job._upload is not None and not spec.HasField("payload_blob"):
                    transfer = Tries(self.transport, changes=False, timeout=self._timeout, stop=tries.stop)
                    spec.payload_blob.CopyFrom(upload(self.transport, job._upload, transfer))
                    tries.restart()
            except GearmeshError as error:
                if atomic or error.reason == "TIMED_OUT":
                    error.in_doubt = tries.in_doubt
                    raise
                reject(job, error, tries.in_doubt)
        ready = [job for job in jobs if job._error is None]
        self.name(ready)
        return ready

    def name(self, jobs: Sequence[Submission]) -> None:
        """Gives an id to each job that has none."""
        nameless = [job for job in jobs if not job._spec.id]
        for job, ulid in zip(nameless, ulids(self.transport.now(), len(nameless)), strict=True):
            job._spec.id = ulid
            job._renewals -= 1

    def repair(self, job: Submission, error: GearmeshError, in_doubt: bool) -> bool:
        """Changes a rejected job so that `prepare` makes it acceptable, or returns false."""
        spec = job._spec
        if error.reason in ("ID_TOO_OLD", "ID_IN_FUTURE") and job._renewals > 0 and not in_doubt:
            spec.id = ""
            return True
        if error.reason == "ID_REUSED":
            return _use_earlier_payload(job)
        is_crowded = job._is_medium and error.metadata.get("limit") == "pending-bytes-max"
        if error.reason == "PAYLOAD_TOO_LARGE" or is_crowded:
            return job._upload is None and _move_to_upload(job)
        # With `field`, the error is about a predecessor or group. Otherwise the node has lost the upload.
        if error.reason == "NOT_FOUND" and job._upload is not None and "field" not in error.metadata:
            job._reuploads += 1
            spec.ClearField("payload_blob")
            return job._reuploads <= 3
        return False


def _use_earlier_payload(job: Submission) -> bool:
    """The cluster recognises a repetition by its bytes, and the releases write unset fields differently."""
    if job._earlier is None:
        payload = job._upload or job._spec.payload
        job._earlier = [without_marks(payload), without_unset(payload)] if MARK in payload else []
    if not job._earlier:
        return False
    job._spec.payload, job._upload = job._earlier.pop(), None
    job._spec.ClearField("payload_blob")
    return True


def _shrink(jobs: Sequence[Submission]) -> bool:
    """Removes the values of unset fields. Returns false if there are none."""
    before = sum(len(job._spec.payload) for job in jobs)
    for job in jobs:
        if job._spec.content_type == JSON:
            job._spec.payload = without_unset(job._spec.payload)
    return sum(len(job._spec.payload) for job in jobs) < before


def _move_to_upload(job: Submission) -> bool:
    job._is_medium = False
    job._upload = job._spec.payload or None
    job._spec.payload = b""
    return job._upload is not None


def reject(job: Submission, error: GearmeshError, in_doubt: bool) -> None:
    """Gives the job its own copy of the error, with the id for a safe repetition."""
    in_doubt = (in_doubt or error.in_doubt) and bool(job._spec.id)
    metadata = {**error.metadata, "job_id": job._spec.id} if in_doubt else error.metadata
    job._error = type(error)(
        str(error), error.reason, in_doubt=in_doubt, metadata=metadata, retry_after=error.retry_after
    )
    for note in getattr(error, "__notes__", ()):
        job._error.add_note(note)


def _batches(jobs: Sequence[Submission]) -> Iterator[list[Submission]]:
    """A job that may need an upload has its own batch, because it could overtake the others, or they it."""
    batch: list[Submission] = []
    total = 0
    for job in jobs:
        size = job._spec.ByteSize()
        if size > INLINE_BYTES:
            size = _BATCH_BYTES
        if batch and (total + size > _BATCH_BYTES or len(batch) == _BATCH_JOBS):
            yield batch
            batch, total = [], 0
        batch.append(job)
        total += size
    if batch:
        yield batch


Middleware = Callable[[Submission], contextlib.AbstractContextManager[object]]


@contextlib.contextmanager
def wrapped(jobs: Sequence[Submission], chain: Sequence[Middleware]) -> Iterator[None]:
    """Runs the block inside the middleware of all jobs. Each middleware sees the error of its own job."""
    with contextlib.ExitStack() as entered:
        for job in jobs if chain else ():
            entered.enter_context(_around(job, chain))
        yield


@contextlib.contextmanager
def _around(job: Submission, chain: Sequence[Middleware]) -> Iterator[None]:
    escaped: BaseException | None = None
    try:
        with contextlib.ExitStack() as entered:
            for middleware in chain:
                entered.enter_context(middleware(job))
            try:
                yield
            except BaseException as error:
                escaped = error
                raise
            if job._error is not None:
                raise job._error
    except GearmeshError as error:
        if error is not job._error:
            raise
    # Middleware cannot hide that a job was not submitted.
    if escaped is not None:
        raise escaped
