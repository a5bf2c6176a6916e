"""What a handler can read and do during an attempt."""

import contextlib
import logging
import math
import threading
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from contextvars import ContextVar
from datetime import datetime
from typing import Any, Generic, Protocol, TypeVar, cast, overload

from google.protobuf.message import Message

from gearmesh._codec import Codec, exactly, untyped
from gearmesh._errors import OF_WORKER, GearmeshError, Interrupted, InvalidPayload
from gearmesh._job import STATES, Job, State, failure_of
from gearmesh._payloads import download
from gearmesh._step_calls import StepCalls
from gearmesh._submit import Submission, Submitter
from gearmesh._threads import Cancellable, Stop, in_thread
from gearmesh._transport import Transport, Tries
from gearmesh._values import Seconds, cut, remaining, to_datetime
from gearmesh.v1 import common_pb2, group_pb2, payloads_pb2, worker_pb2

T = TypeVar("T")
Out = TypeVar("Out", covariant=True)
M = TypeVar("M", bound=Message)

_CHECKPOINT_BYTES = 64 << 10
#: Guards the first use of `Context._event`.
_lock = threading.Lock()
current: ContextVar["Context | None"] = ContextVar("gearmesh_context", default=None)


class Host(Protocol):
    """Receiver of everything that a handler reports. Jobs are identified by their lease tokens."""

    def progress(self, token: int, done: int, total: int, message: str) -> None: ...
    def log(self, token: int, text: bytes) -> None: ...
    def data(self, token: int, chunk: bytes) -> None: ...
    def finish(self, outcome: worker_pb2.JobOutcome) -> None: ...


class Producer(Protocol[Out]):
    """A `Function`, as far as a reader of its results needs it."""

    @property
    def name(self) -> str: ...
    @property
    def _result_codec(self) -> Codec: ...
    def job(self, id: str) -> Job[Out]: ...


class Input(Generic[T]):
    """A job for which the running job has waited."""

    def __init__(self, wire: worker_pb2.Input, data: bytes, codec: Codec) -> None:
        self.job_id = wire.job_id
        self.function = wire.function
        self.state: State = STATES.get(wire.state, "unknown")
        self.metadata = dict(wire.metadata)
        self.failure = failure_of(wire.error)
        self._content = data, wire.result_content_type
        self._codec = codec

    @property
    def result(self) -> T:
        """Raises GearmeshError unless the job has succeeded, and INVALID_RESULT if it could not be sent."""
        if self.state != "succeeded":
            raise GearmeshError(f"job {self.job_id} has no result: its state is {self.state}", "WRONG_STATE")
        return cast(T, self._codec.decode(*self._content, f"the result of job {self.job_id}"))


class _LastTry(Stop):
    """Prevents further tries, but ends no call: a paused cluster may have kept the lease."""

    def attach(self, call: Cancellable) -> None:
        pass


class Context:
    """The running attempt of a job. Its methods may be called from any thread."""

    __slots__ = (
        "cost",
        "_ending",
        "_is_aware",
        "_cleans_up",
        "_assignment",
        "_host",
        "_transport",
        "_step_calls",
        "_has_free_slot",
        "_event",
        "_lost",
        "_saves",
        "_task",
    )

    def __init__(
        self,
        assignment: worker_pb2.Assignment,
        host: Host,
        transport: Transport,
        step_calls: StepCalls | None = None,
        has_free_slot: Callable[[], bool] = lambda: False,
    ) -> None:
        self._ending: Interrupted | None = None
        #: True if the handler could have noticed an interruption, so that a return may mean it has given up.
        self._is_aware = False
        #: True if a clean-up needs the results of running actions, which then get the grace period.
        self._cleans_up = False
        #: Set it to the true cost of this attempt, which replaces the estimate in the shared limit.
        self.cost: float | None = None
        self._assignment = assignment
        self._host = host
        self._transport = transport
        self._step_calls = step_calls
        #: Returns true if this process could start a child beside the job.
        self._has_free_slot = has_free_slot
        #: Created at first use, because most handlers never wait.
        self._event: threading.Event | None = None
        #: Set when the lease is lost or in doubt, also after another interruption. Created at first use.
        self._lost: _LastTry | None = None
        self._saves = 0
        self._task: Any = None

    @property
    def interruption(self) -> Interrupted | None:
        """Set when the handler should end. An `async` handler is also cancelled."""
        self._is_aware = True
        return self._ending

    @interruption.setter
    def interruption(self, interruption: Interrupted | None) -> None:
        self._ending = interruption

    @property
    def job_id(self) -> str:
        """Id of the job, the same in each attempt."""
        return self._assignment.job_id

    @property
    def namespace(self) -> str:
        return self._assignment.namespace

    @property
    def function(self) -> str:
        return self._assignment.function

    @property
    def attempt(self) -> int:
        """Begins at 1."""
        return self._assignment.attempt

    @property
    def max_attempts(self) -> int:
        """Number of the last possible attempt."""
        return self._assignment.max_attempts

    @property
    def snoozes(self) -> int:
        """Number of times that the job was snoozed."""
        return self._assignment.snoozes

    @property
    def lease_token(self) -> int:
        """Increases with each lease in the cluster, so that other systems can reject an outdated worker."""
        return self._assignment.lease_token

    @property
    def key(self) -> str:
        """Party for whom the job runs, such as a tenant. Empty if it has none."""
        return self._assignment.key

    @property
    def group_id(self) -> str:
        """Empty if the job is in no group."""
        return self._assignment.group_id

    @property
    def schedule_id(self) -> str:
        """Empty if no schedule has submitted the job."""
        return self._assignment.schedule_id

    @property
    def metadata(self) -> Mapping[str, str]:
        return dict(self._assignment.metadata)

    @property
    def content_type(self) -> str:
        """Media type of the payload."""
        return self._assignment.content_type

    @property
    def traceparent(self) -> str:
        """W3C trace context of the submission. Empty if it has none."""
        return self._assignment.traceparent

    @property
    def created_at(self) -> datetime | None:
        return to_datetime(self._assignment.created_at)

    @property
    def deadline(self) -> datetime | None:
        """End of the run timeout, by the clock of the cluster."""
        return to_datetime(self._assignment.deadline)

    @property
    def nominal_at(self) -> datetime | None:
        """Time in the schedule for which the job was created."""
        return to_datetime(self._assignment.nominal_at)

    @property
    def checkpoint(self) -> Any:
        """Value that an earlier attempt has saved, as bytes or plain JSON data. None if there is none."""
        saved = self._assignment.checkpoint
        return untyped().decode(saved.value, saved.content_type, "the checkpoint")

    def load_checkpoint(self, type: type[T]) -> T | None:
        """Like `checkpoint`, for a value that was saved with its type."""
        saved = self._assignment.checkpoint
        if not saved.value and not saved.content_type:
            return None
        codec = exactly(cast(Any, type))
        return cast(T, codec.decode(saved.value, saved.content_type, "the checkpoint", is_own=True))

    def check(self) -> None:
        """Raises Interrupted if the handler should end. Call it in long loops."""
        if self.interruption is not None:
            raise self.interruption

    def sleep(self, duration: Seconds) -> None:
        """Like `time.sleep`, but raises Interrupted as soon as the handler should end."""
        self._interrupted().wait(remaining("duration", duration))
        self.check()

    def progress(self, done: int, total: int = 0, message: str = "") -> None:
        for name, number in (("done", done), ("total", total)):
            if not isinstance(number, int) or not 0 <= number < 2**53:
                raise ValueError(f"{name}: expected a whole number of at least 0, not {number!r}")
        self._host.progress(self.lease_token, done, total, cut(str(message), 4 << 10))

    def log(self, *values: object) -> None:
        """Adds a line to the log of the attempt, formatted as by `print`."""
        line = " ".join(map(str, values)) + "\n"
        self._host.log(self.lease_token, line.encode(errors="backslashreplace"))

    def send(self, chunk: bytes | str) -> None:
        """Sends data to the callers that follow the job. Blocks while too much data is unsent.

        A worker that is disconnected beyond its grace period drops the chunk instead.
        """
        self._host.data(
            self.lease_token, chunk.encode() if isinstance(chunk, str) else bytes(memoryview(chunk))
        )

    async def asend(self, chunk: bytes | str) -> None:
        await in_thread(lambda: self.send(chunk))

    def save_checkpoint(self, value: Any, type: Any = Any) -> None:
        """Stores up to 64 KiB for the next attempts. Raises Interrupted if the lease has ended.

        Without its `type`, here and in `load_checkpoint`, a value must be bytes or plain JSON data.
        """
        data, content_type = exactly(type).encode(value, "the checkpoint", _CHECKPOINT_BYTES)
        if len(data) > _CHECKPOINT_BYTES:
            message = f"the checkpoint has {len(data)} bytes; the limit is {_CHECKPOINT_BYTES}"
            raise InvalidPayload(message, "PAYLOAD_TOO_LARGE")
        with _lock:
            number = self._saves = self._saves + 1
        request = worker_pb2.SaveCheckpointRequest(
            lease_token=self.lease_token,
            checkpoint=common_pb2.Checkpoint(value=data, content_type=content_type),
            number=number,
        )
        self._call("SaveCheckpoint", request, worker_pb2.SaveCheckpointResponse)

    async def asave_checkpoint(self, value: Any, type: Any = Any) -> None:
        await in_thread(lambda: self.save_checkpoint(value, type))

    @overload
    def inputs(self) -> Iterator[Input[Any]]: ...
    @overload
    def inputs(self, function: Producer[T]) -> Iterator[Input[T]]: ...
    def inputs(self, function: Producer[Any] | None = None) -> Iterator[Input[Any]]:
        """Yields the jobs for which this job has waited, or only those of `function`."""
        codec = untyped() if function is None else function._result_codec
        for wire in self._listed():
            if function is None or wire.function == function.name:
                yield Input(wire, self._result_of(wire), codec)

    def _listed(self, step: str | None = None) -> Iterator[worker_pb2.Input]:
        """Yields the predecessors, or the children of a step."""
        request = worker_pb2.ListInputsRequest(lease_token=self.lease_token, step=step)
        while True:
            page = self._call("ListInputs", request, worker_pb2.ListInputsResponse)
            yield from page.inputs
            if not page.next_page_token:
                return
            request.page_token = page.next_page_token

    @overload
    def ainputs(self) -> AsyncIterator[Input[Any]]: ...
    @overload
    def ainputs(self, function: Producer[T]) -> AsyncIterator[Input[T]]: ...
    async def ainputs(self, function: Any = None) -> AsyncIterator[Input[Any]]:
        inputs = self.inputs(function)
        while (found := await in_thread(lambda: next(inputs, None))) is not None:
            yield found

    def _fill(self, group_id: str, jobs: Sequence[Submission]) -> None:
        """Submits the children of a step, and closes their group."""
        with self._until_lost(changes=True) as tries:
            Submitter(self._transport, self._transport.stall_seconds, tries.stop).submit(jobs)
            for job in jobs:
                # The child of an earlier attempt stays, even if a deploy has changed its input.
                if job._error is not None and job._error.reason != "ID_REUSED":
                    raise job._error
            request = group_pb2.CloseGroupRequest(namespace=self.namespace, group_id=group_id)
            tries.restart()
            self._transport.call("GroupService/CloseGroup", request, group_pb2.Group, tries)

    def _result_of(self, wire: worker_pb2.Input) -> bytes:
        if not wire.HasField("result_blob"):
            return wire.result
        part, token = payloads_pb2.PAYLOAD_PART_INPUT, self.lease_token
        with self._until_lost() as tries:
            return download(
                self._transport, wire.job_id, part, wire.result_blob, lease_token=token, tries=tries
            )

    def _call(self, method: str, request: Message, response: type[M]) -> M:
        """Tries until the handler is interrupted, and at least once: a cancelled job can save its state."""
        stop = Stop(self._interrupted())
        try:
            tries = Tries(self._transport, changes=False, timeout=math.inf, stop=stop)
            if self._step_calls and isinstance(request, worker_pb2.RecordStepsRequest):
                shared = self._step_calls.record(request, tries)
                if shared is not None:
                    return cast(M, shared)
            return self._transport.call(f"WorkerService/{method}", request, response, tries)
        except GearmeshError as error:
            if self.interruption is None and error.reason != "LEASE_LOST":
                raise
            raise self.interruption or Interrupted("lease-lost", "the lease has ended") from error

    def _check_return(self) -> None:
        """Raises Interrupted if a handler that has returned may have given up because of its worker."""
        if self._is_aware and self._ending is not None and self._ending.reason in OF_WORKER:
            raise self._ending

    def _interrupted(self) -> threading.Event:
        with _lock:
            if self._event is None:
                self._event = threading.Event()
                if self._ending is not None:
                    self._event.set()
            return self._event

    def _interrupt(self, interruption: Interrupted) -> None:
        with _lock:
            self._ending = self._ending or interruption
            if self._event is not None:
                self._event.set()
        if interruption.reason == "lease-lost":
            self._loss().event.set()

    def _loss(self) -> _LastTry:
        with _lock:
            self._lost = self._lost or _LastTry()
            return self._lost

    @contextlib.contextmanager
    def _until_lost(self, *, changes: bool = False) -> Iterator[Tries]:
        """Encloses calls that outlast a cancellation. Raises Interrupted if they fail after the lease was lost."""
        stop = self._loss()
        try:
            yield Tries(self._transport, changes=changes, timeout=self._transport.stall_seconds, stop=stop)
        except GearmeshError as error:
            if stop.event.is_set() and self.interruption is not None:
                raise self.interruption from error
            raise


def current_context() -> Context:
    """Returns the context of the handler that runs this code. Raises LookupError outside a handler."""
    ctx = current.get()
    if ctx is None:
        raise LookupError("current_context() was called outside a handler")
    return ctx


class JobLogHandler(logging.Handler):
    """Copies the records that handlers log into the logs of their jobs."""

    def handle(self, record: logging.LogRecord) -> bool:
        """Takes no lock. The worker logs while it holds the lock that `emit` needs."""
        is_wanted = bool(self.filter(record))
        if is_wanted:
            self.emit(record)
        return is_wanted

    def emit(self, record: logging.LogRecord) -> None:
        if (ctx := current.get()) is not None:
            try:
                ctx.log(self.format(record))
            except Exception:
                self.handleError(record)
