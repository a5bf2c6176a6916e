"""The SubmitStream that concurrent foreground jobs share. It gives each job one try, and repeats nothing."""

import contextlib
import itertools
import threading
from collections import deque
from collections.abc import Iterator
from concurrent.futures import Future, InvalidStateError
from typing import Any

from gearmesh._errors import GearmeshError
from gearmesh._monitor import Link
from gearmesh._status import connection_lost, error_of_status
from gearmesh._threads import Stop, spawn
from gearmesh._transport import Transport, Tries
from gearmesh.v1.job_pb2 import JOB_EVENT_KIND_ENDED, JobEvent, JobSpec, SubmitFrame, SubmitFrameResult

#: Limits at which a frame is finished.
_FRAME_JOBS = 1_000
_FRAME_BYTES = 512 << 10
#: Time limit for the end of the thread that reads a cancelled stream.
_JOIN_SECONDS = 1


class Followed:
    """A job on a stream. Its fields are final after `leave`."""

    def __init__(self, stream: "_Stream", number: int, spec: JobSpec) -> None:
        self.number, self.spec = number, spec
        self.is_sent = False
        #: Done when there is a `job_id`, a `refusal` or a `failure`.
        self.answered: Future[None] = Future()
        self.job_id = ""
        self.refusal: GearmeshError | None = None
        #: Error of its whole frame or stream, which other jobs have too.
        self.failure: GearmeshError | None = None
        #: Done when the stream no longer follows the job. Without an `end`, the job may still run.
        self.released: Future[None] = Future()
        self.end: JobEvent | None = None
        self._stream = stream

    def leave(self) -> None:
        self._stream.remove(self)


class SharedRuns:
    """The foreground jobs of a process. No stream outlasts them, because the application may fork next."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        #: Reentrant, because the garbage collector can end an abandoned coroutine in any thread.
        self._lock = threading.RLock()
        self._count = 0
        self._stream: _Stream | None = None

    @contextlib.contextmanager
    def running(self) -> Iterator[bool]:
        """Encloses a run. Yields true if another one is in progress: for one job, a stream only adds cost."""
        with self._lock:
            self._count += 1
            has_company = self._count > 1
        try:
            yield has_company
        finally:
            with self._lock:
                self._count -= 1
                unused = None if self._count else self._stream
                if unused is not None:
                    self._stream = None
            if unused is not None:
                unused.retire()
                unused.join()

    def follow(self, spec: JobSpec, tries: Tries) -> Followed:
        """Submits the job with the node and the credentials of the next try. Only inside `running`."""
        route = tries.link("waits"), tries.metadata
        with self._lock:
            stream = self._stream
            if stream is not None and stream.route == route and (followed := stream.add(spec)):
                return followed
            if stream is not None:
                stream.retire()
            self._stream = None
            self._stream = stream = _Stream(self._transport, route, spec)
            return stream.first


class _Stream:
    def __init__(self, transport: Transport, route: tuple[Link, object], spec: JobSpec) -> None:
        self.route = route
        self._transport = transport
        self._changed = threading.Condition()
        self._numbers = itertools.count(1)
        self.first = Followed(self, next(self._numbers), spec)
        #: The jobs for which a caller waits, by number.
        self._jobs = {self.first.number: self.first}
        self._unsent = deque([self.first])
        self._unfollow: list[int] = []
        #: The jobs of each frame without a result, in the order of the frames.
        self._unanswered: deque[list[Followed]] = deque()
        #: True if the stream takes no further jobs, and ends with its last one.
        self._is_retired = False
        self._stop = Stop()
        self._reader = spawn("runs", self._read)

    def add(self, spec: JobSpec) -> Followed | None:
        with self._changed:
            if self._is_retired:
                return None
            job = Followed(self, next(self._numbers), spec)
            self._jobs[job.number] = job
            self._unsent.append(job)
            self._changed.notify()
            return job

    def remove(self, job: Followed) -> None:
        with self._changed:
            # The node ignores the number of a job that it has not accepted yet.
            if self._release(job) and job.job_id:
                self._unfollow.append(job.number)
                self._changed.notify()

    def retire(self) -> None:
        with self._changed:
            self._is_retired = True
            self._end_if_unused()

    def join(self) -> None:
        if self._reader is not threading.current_thread():
            self._reader.join(_JOIN_SECONDS)

    def _release(self, job: Followed) -> bool:
        if self._jobs.pop(job.number, None) is None:
            return False
        _finish(job.answered)
        _finish(job.released)
        self._end_if_unused()
        return True

    def _end_if_unused(self) -> None:
        if self._is_retired and not self._jobs:
            self._stop.set()
            self._changed.notify()

    def _frames(self) -> Iterator[bytes]:
        """Runs in a thread of gRPC. Jobs that arrive while it writes share the next frame."""
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._unsent or self._unfollow or self._stop.event.is_set())
                if self._stop.event.is_set():
                    return
                body = self._next_frame().SerializeToString()
            self._transport.sending(self.route[0], len(body))
            yield body

    def _next_frame(self) -> SubmitFrame:
        jobs: list[Followed] = []
        size = 0
        while self._unsent and len(jobs) < _FRAME_JOBS and size < _FRAME_BYTES:
            job = self._unsent.popleft()
            if job.number in self._jobs:
                job.is_sent = True
                jobs.append(job)
                size += job.spec.ByteSize()
        self._unanswered.append(jobs)
        unfollow, self._unfollow = self._unfollow, []
        return SubmitFrame(
            namespace=self._transport.settings.namespace,
            jobs=[job.spec for job in jobs],
            follow=[job.number for job in jobs],
            unfollow=unfollow,
            # Only such a frame may be without jobs.
            keep_order=not jobs,
        )

    def _read(self) -> None:
        link, metadata = self.route
        failure = connection_lost("the stream ended before its jobs did")
        try:
            # A channel that was closed meanwhile raises ValueError.
            with contextlib.suppress(ValueError), self._transport.calling(link) as channel:
                invoke: Any = channel.stream_stream("/gearmesh.v1.JobService/SubmitStream")
                call = invoke(self._frames(), metadata=metadata)
                self._stop.attach(call)
                for body in call:
                    link.received(len(body))
                    message = SubmitFrameResult.FromString(body)
                    with self._changed:
                        if message.events:
                            self._dispatch(message)
                        else:
                            self._answer(self._unanswered.popleft(), message)
        except GearmeshError as error:
            failure = error
        finally:
            with self._changed:
                for job in list(self._jobs.values()):
                    job.failure = failure
                    self._release(job)
                self.retire()

    def _answer(self, jobs: list[Followed], message: SubmitFrameResult) -> None:
        self._transport.observe(message.server_time)
        if message.HasField("error"):
            failure = error_of_status(message.error)
            for job in jobs:
                if job.number in self._jobs:
                    job.failure = failure
                    self._release(job)
            return
        for job, result in zip(jobs, message.results, strict=True):
            if job.number not in self._jobs:
                self._unfollow.append(job.number)
                self._changed.notify()
            elif result.job_id:
                job.job_id = result.job_id
                _finish(job.answered)
            else:
                job.refusal = error_of_status(result.error)
                self._release(job)

    def _dispatch(self, message: SubmitFrameResult) -> None:
        for followed in message.events:
            is_end = followed.event.kind == JOB_EVENT_KIND_ENDED
            if (is_end or not followed.HasField("event")) and (job := self._jobs.get(followed.number)):
                job.end = followed.event if is_end else None
                self._release(job)


def _finish(future: Future[None]) -> None:
    if not future.done():
        # The task that awaits it may be cancelled at this moment.
        with contextlib.suppress(InvalidStateError):
            future.set_result(None)
