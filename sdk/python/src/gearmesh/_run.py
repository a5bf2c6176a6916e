"""Foreground jobs. Concurrent ones share a stream. A single job, and each further try, has its own call."""

import contextlib
import itertools
from collections.abc import Iterator
from typing import Any

from gearmesh._codec import Codec
from gearmesh._errors import GearmeshError, JobFailed, TimedOut
from gearmesh._job import POLL, result_of, time_left, until_end, watch
from gearmesh._payloads import INLINE_BYTES
from gearmesh._run_stream import Followed, await_until, wait_until
from gearmesh._status import is_temporary
from gearmesh._submit import Submission, Submitter, reject
from gearmesh._threads import Stop, in_thread
from gearmesh._transport import Transport, Tries
from gearmesh.v1 import job_pb2
from gearmesh.v1.job_pb2 import JobEvent


class Run:
    """Submits a job and waits for it. The variants for asyncio need a thread only for a call of its own."""

    def __init__(self, submitter: Submitter, spec: job_pb2.JobSpec, deadline: float | None) -> None:
        self._submitter, self._transport = submitter, submitter.transport
        self.job = Submission(self._transport.settings.namespace, spec)
        self._deadline, self._stop = deadline, Stop()
        self._has_company = False
        self._followed: Followed[job_pb2.JobSpec] | None = None
        #: The further events of its own call.
        self._events: Iterator[JobEvent] | None = None

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Encloses the calls of the other methods."""
        with self._submitter.runs.running() as self._has_company:
            try:
                yield
            finally:
                if self._followed is not None:
                    self._followed.leave()

    def start(self) -> None:
        """Gives the job its `job_id` or its `_error`."""
        tries = self._tries()
        if followed := self._share(tries):
            wait_until(followed.answered, self._deadline)
        if not self._is_accepted():
            self._start_alone(tries)

    async def astart(self) -> None:
        tries = self._tries()
        if followed := self._share(tries):
            await await_until(followed.answered, self._deadline)
        if not self._is_accepted():
            await in_thread(lambda: self._start_alone(tries), self._stop)

    def result(self, codec: Codec) -> Any:
        if self._followed is not None:
            wait_until(self._followed.released, self._deadline)
        return self._result(codec)

    async def aresult(self, codec: Codec) -> Any:
        if (followed := self._followed) is not None:
            await await_until(followed.released, self._deadline)
            if followed.has_inline_end:
                return self._result(codec)
        return await in_thread(lambda: self._result(codec), self._stop)

    def _tries(self) -> Tries:
        limit = self._transport.settings.timeout
        if self._deadline != POLL:
            limit = min(limit, time_left(self._deadline, "") or limit)
        return Tries(self._transport, changes=True, timeout=limit, stop=self._stop)

    def _share(self, tries: Tries) -> Followed[job_pb2.JobSpec] | None:
        spec = self.job._spec
        # A large job would delay the others. Only RunJob reports that the job of a window is gone.
        is_special = spec.ByteSize() > INLINE_BYTES or spec.unique.HasField("window")
        if self._has_company and not is_special and self._deadline != POLL:
            self._submitter.name([self.job])
            # The call of its own gets the same error.
            with contextlib.suppress(GearmeshError):
                self._followed = self._submitter.runs.follow(spec, tries)
        return self._followed

    def _is_accepted(self) -> bool:
        if (followed := self._followed) is not None:
            if not followed.job_id:
                followed.leave()
            self.job.job_id = followed.job_id
        return bool(self.job.job_id)

    def _start_alone(self, tries: Tries) -> None:
        submitter, transport, job, deadline = self._submitter, self._transport, self.job, self._deadline
        if deadline == POLL:
            submitter.submit([job])
            return
        try:
            self._count_shared_try(tries)
            while True:
                submitter.prepare([job], tries, atomic=True)
                request = job_pb2.RunJobRequest(namespace=transport.settings.namespace, job=job._spec)
                timeout = time_left(deadline, job._spec.id)
                events = until_end(transport.stream("JobService/RunJob", request, JobEvent, tries, timeout))
                try:
                    accepted = next(events)
                except GearmeshError as error:
                    if not submitter.repair(job, error, tries.in_doubt):
                        tries.failed(error)
                    elif not job._spec.id:
                        _read_clock(transport)
                    continue
                transport.observe(accepted.server_time)
                job.job_id = accepted.job_id
                events = itertools.chain([accepted], events)
                self._events = _follow(transport, job.job_id, events, deadline, self._stop)
                return
        except GearmeshError as error:
            reject(job, error, tries.in_doubt)

    def _count_shared_try(self, tries: Tries) -> None:
        """Prepares the next try after one on the stream, or raises."""
        followed, self._followed = self._followed, None
        if followed is None:
            return
        if followed.refusal is not None:
            if not self._submitter.repair(self.job, followed.refusal, tries.in_doubt):
                tries.failed(followed.refusal)
        elif followed.failure is None:
            tries.failed(TimedOut("the node did not answer in time", "TIMED_OUT", in_doubt=followed.is_sent))
        else:
            tries.failed_with_others(followed.failure, is_sent=followed.is_sent)

    def _result(self, codec: Codec) -> Any:
        job, events = self.job, self._events
        if job._error is not None:
            raise job._error
        if self._followed is not None and self._followed.end is not None:
            events = iter([self._followed.end])
        try:
            events = events or watch(self._transport, job.job_id, self._deadline, self._stop)
            return result_of(self._transport, events, codec)
        except GearmeshError as error:
            # The job exists, so a repetition without its id would run it a second time.
            error.in_doubt = not isinstance(error, JobFailed) and error.reason != "INVALID_RESULT"
            error.metadata.setdefault("job_id", job.job_id)
            raise


def _read_clock(transport: Transport) -> None:
    """The errors of RunJob lack the time of the cluster. SubmitJobs returns it even for an invalid job."""
    request = job_pb2.SubmitJobsRequest(namespace=transport.settings.namespace, jobs=[job_pb2.JobSpec()])
    tries = Tries(transport, changes=False)
    transport.observe(
        transport.call("JobService/SubmitJobs", request, job_pb2.SubmitJobsResponse, tries).server_time
    )


def _follow(
    transport: Transport, job_id: str, events: Iterator[JobEvent], deadline: float | None, stop: Stop
) -> Iterator[JobEvent]:
    try:
        yield from events
    except GearmeshError as error:
        if stop.event.is_set() or not (is_temporary(error) or error.reason == "UNAUTHENTICATED"):
            raise
        yield from watch(transport, job_id, deadline, stop)
