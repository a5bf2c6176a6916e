"""The streams that concurrent runs and waits share. A stream gives each job one try, and repeats nothing."""

import asyncio
import contextlib
import itertools
import threading
import time
from abc import ABC, abstractmethod
from collections import OrderedDict, deque
from collections.abc import Iterator
from concurrent.futures import Future, InvalidStateError
from typing import Any, Generic, TypeVar

from google.protobuf.message import Message

from gearmesh._errors import GearmeshError
from gearmesh._monitor import Link
from gearmesh._status import connection_lost, error_of_status, is_temporary
from gearmesh._threads import Stop, spawn
from gearmesh._transport import Transport, Tries
from gearmesh.v1.calls_pb2 import AnswerFrame, CallFrame
from gearmesh.v1.job_pb2 import (
    JOB_EVENT_KIND_ENDED,
    JobEvent,
    JobSpec,
    SubmitFrame,
    SubmitFrameResult,
    WatchJobRequest,
)

R = TypeVar("R", bound=Message)

#: Limits at which a frame is finished.
_FRAME_JOBS = 1_000
_FRAME_BYTES = 512 << 10
#: Time limit for the end of the thread that reads a cancelled stream.
_JOIN_SECONDS = 1
#: Open calls of ShareCalls that a node allows on a connection.
_CALLS_MAX = 1_000
#: Time limit for the first message of ShareCalls, which a proxy may hold back.
_OPEN_SECONDS = 5.0
#: Pause after a node or a proxy has declined ShareCalls.
_DECLINED_SECONDS = 60


class Followed(Generic[R]):
    """A job on a stream. Its fields are final after `leave`."""

    def __init__(self, stream: "_Stream[R]", number: int, request: R) -> None:
        self.number, self.request = number, request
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

    @property
    def has_inline_end(self) -> bool:
        """True if the outcome of the job needs no further call."""
        return self.end is not None and not self.end.HasField("result_blob")


class Sharing(Generic[R]):
    """The runs or the waits of a process. No stream outlasts them, because the application may fork next."""

    def __init__(self, transport: Transport, kind: "type[_Stream[R]]") -> None:
        self._transport, self._kind = transport, kind
        #: Reentrant, because the garbage collector can end an abandoned coroutine in any thread.
        self._lock = threading.RLock()
        self._count = 0
        self._stream: _Stream[R] | None = None

    @contextlib.contextmanager
    def running(self) -> Iterator[bool]:
        """Encloses a run or a wait. Yields true if another one is in progress: for one job, a stream only adds cost."""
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

    def follow(self, request: R, tries: Tries) -> Followed[R] | None:
        """Uses the node and the credentials of the next try. Only inside `running`.

        Returns None if that node has declined the stream.
        """
        route = tries.link("waits"), tries.metadata
        with self._lock:
            stream = self._stream
            if stream is not None and stream.route == route:
                followed = stream.add(request)
                if followed or time.monotonic() < stream.declined_until:
                    return followed
            if stream is not None:
                stream.retire()
            self._stream = None
            self._stream = stream = self._kind(self._transport, route, request)
            return stream.first


class _Stream(ABC, Generic[R]):
    _method: str

    def __init__(self, transport: Transport, route: tuple[Link, object], request: R) -> None:
        self.route = route
        #: Time by `time.monotonic` before which no stream with this route may replace this one.
        self.declined_until = 0.0
        self._transport = transport
        self._changed = threading.Condition()
        self._numbers = itertools.count(1)
        self.first = Followed(self, next(self._numbers), request)
        #: The jobs for which a caller waits, by number.
        self._jobs = {self.first.number: self.first}
        self._unsent = OrderedDict(self._jobs)
        self._unfollow: list[int] = []
        #: True if the stream takes no further jobs, and ends with its last one.
        self._is_retired = False
        self._stop = Stop()
        self._reader = spawn("runs", self._read)

    def add(self, request: R) -> Followed[R] | None:
        with self._changed:
            if self._is_retired:
                return None
            job = Followed(self, next(self._numbers), request)
            self._jobs[job.number] = self._unsent[job.number] = job
            self._changed.notify()
            return job

    def remove(self, job: Followed[R]) -> None:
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

    def _release(self, job: Followed[R]) -> bool:
        if self._jobs.pop(job.number, None) is None:
            return False
        self._unsent.pop(job.number, None)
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
                self._changed.wait_for(
                    lambda: self._can_send() or self._unfollow or self._stop.event.is_set()
                )
                if self._stop.event.is_set():
                    return
                body = self._next_frame().SerializeToString()
            self._transport.sending(self.route[0], len(body))
            yield body

    def _can_send(self) -> bool:
        return bool(self._unsent)

    @abstractmethod
    def _next_frame(self) -> Message: ...

    @abstractmethod
    def _receive(self, body: bytes) -> None: ...

    def _read(self) -> None:
        link, metadata = self.route
        failure = connection_lost("the stream ended before its jobs did")
        try:
            # A channel that was closed meanwhile raises ValueError.
            with contextlib.suppress(ValueError), self._transport.calling(link) as channel:
                invoke: Any = channel.stream_stream(f"/gearmesh.v1.{self._method}")
                call = invoke(self._frames(), metadata=metadata)
                self._stop.attach(call)
                for body in call:
                    link.received(len(body))
                    with self._changed:
                        self._receive(body)
        except GearmeshError as error:
            failure = error
        finally:
            with self._changed:
                self._fail(failure)

    def _fail(self, failure: GearmeshError) -> None:
        for job in list(self._jobs.values()):
            job.failure = failure
            self._release(job)
        self.retire()


class RunStream(_Stream[JobSpec]):
    """Submits jobs and follows them."""

    _method = "JobService/SubmitStream"

    def __init__(self, transport: Transport, route: tuple[Link, object], request: JobSpec) -> None:
        #: The jobs of each frame without a result, in the order of the frames.
        self._unanswered: deque[list[Followed[JobSpec]]] = deque()
        super().__init__(transport, route, request)

    def _next_frame(self) -> SubmitFrame:
        jobs: list[Followed[JobSpec]] = []
        size = 0
        while self._unsent and len(jobs) < _FRAME_JOBS and size < _FRAME_BYTES:
            _, job = self._unsent.popitem(last=False)
            job.is_sent = True
            jobs.append(job)
            size += job.request.ByteSize()
        self._unanswered.append(jobs)
        unfollow, self._unfollow = self._unfollow, []
        return SubmitFrame(
            namespace=self._transport.settings.namespace,
            jobs=[job.request for job in jobs],
            follow=[job.number for job in jobs],
            unfollow=unfollow,
            # Only such a frame may be without jobs.
            keep_order=not jobs,
        )

    def _receive(self, body: bytes) -> None:
        message = SubmitFrameResult.FromString(body)
        if message.events:
            self._dispatch(message)
        else:
            self._answer(self._unanswered.popleft(), message)

    def _answer(self, jobs: list[Followed[JobSpec]], message: SubmitFrameResult) -> None:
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


class WaitStream(_Stream[WatchJobRequest]):
    """Carries calls of WatchJob. It drops their errors, because the next try of a wait gets its own."""

    _method = "CallService/ShareCalls"

    def __init__(self, transport: Transport, route: tuple[Link, object], request: WatchJobRequest) -> None:
        self._is_open = False
        #: Numbers of the calls that were sent, and have neither a status nor a sent cancellation.
        self._calls: set[int] = set()
        super().__init__(transport, route, request)

    def _frames(self) -> Iterator[bytes]:
        with self._changed:
            if not self._changed.wait_for(lambda: self._is_open or self._stop.event.is_set(), _OPEN_SECONDS):
                self.declined_until = time.monotonic() + _DECLINED_SECONDS
                self._stop.set()
        yield from super()._frames()

    def _can_send(self) -> bool:
        return bool(self._unsent) and len(self._calls) < _CALLS_MAX

    def _next_frame(self) -> CallFrame:
        cancelled, self._unfollow = self._unfollow, []
        self._calls.difference_update(cancelled)
        frame = CallFrame(cancelled=cancelled)
        while self._can_send():
            number, job = self._unsent.popitem(last=False)
            job.job_id = job.request.job_id
            self._calls.add(number)
            request = job.request.SerializeToString()
            frame.calls.add(id=number, path="/gearmesh.v1.JobService/WatchJob", request=request)
        return frame

    def _receive(self, body: bytes) -> None:
        self._is_open = True
        for answer in AnswerFrame.FromString(body).answers:
            if job := self._jobs.get(answer.id):
                event = JobEvent.FromString(answer.message)
                if event.kind == JOB_EVENT_KIND_ENDED:
                    job.end = event
                if answer.HasField("code"):
                    self._calls.remove(job.number)
                    self._release(job)
        if self._unsent:
            self._changed.notify()

    def _fail(self, failure: GearmeshError) -> None:
        if not self._is_open and not is_temporary(failure):
            self.declined_until = time.monotonic() + _DECLINED_SECONDS
        super()._fail(failure)


def wait_until(future: Future[None], deadline: float | None) -> None:
    """Returns when the future is done, or at the deadline, which is a time by `time.monotonic`."""
    with contextlib.suppress(TimeoutError):
        future.result(_seconds(deadline))


async def await_until(future: Future[None], deadline: float | None) -> None:
    if not future.done():
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(asyncio.wrap_future(future), _seconds(deadline))


def _seconds(deadline: float | None) -> float | None:
    return None if deadline is None else deadline - time.monotonic()


def _finish(future: Future[None]) -> None:
    if not future.done():
        # The task that awaits it may be cancelled at this moment.
        with contextlib.suppress(InvalidStateError):
            future.set_result(None)
