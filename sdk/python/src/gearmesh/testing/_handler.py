"""Runs one attempt of a handler without a cluster."""

import asyncio
import contextlib
import contextvars
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any, Generic, Literal, TypedDict, TypeVar, Unpack, cast

from gearmesh._codec import untyped
from gearmesh._context import Context
from gearmesh._errors import Interrupted, InterruptionReason, InvalidPayload
from gearmesh._function import _NONE, Function, takes_arguments
from gearmesh._job import Progress
from gearmesh._values import ulids
from gearmesh._worker.runner import Runner
from gearmesh.testing._offline import Offline
from gearmesh.v1 import common_pb2, worker_pb2
from gearmesh.v1.worker_pb2 import JobOutcome

In = TypeVar("In")
Out = TypeVar("Out")

Outcome = Literal["succeeded", "failed", "released", "snoozed"]
_OUTCOMES: dict[int, Outcome] = {1: "succeeded", 2: "failed", 3: "released", 4: "snoozed"}


class AttemptOptions(TypedDict, total=False):
    attempt: int
    #: Value that an earlier attempt has saved.
    checkpoint: Any
    #: Functions and results of the predecessors, for `Context.inputs`.
    inputs: Sequence[tuple[Function[Any, Any], Any]]
    #: Interrupts the handler as soon as it has started.
    interrupt: InterruptionReason


@dataclass
class Report(Generic[Out]):
    """What an attempt has done."""

    outcome: Outcome = "succeeded"
    error: BaseException | None = None
    #: True if the cluster would retry the failed attempt, given further attempts.
    retryable: bool = False
    progress: list[Progress] = field(default_factory=list)
    log: list[str] = field(default_factory=list)
    data: list[bytes] = field(default_factory=list)
    #: Latest saved value.
    checkpoint: Any = None
    #: What the handler has set as `Context.cost`.
    cost: int | None = None
    #: After `run_steps`: the names of the recorded steps, and the skipped time.
    steps: list[str] = field(default_factory=list)
    elapsed: timedelta = timedelta()
    _result: Any = field(default=None, repr=False)
    #: True if the job has ended by its cancellation, after its clean-up. `outcome` is then "failed".
    cancelled: bool = False

    @property
    def result(self) -> Out:
        """The result as a caller would receive it. Raises the exception of the handler, or INVALID_RESULT."""
        if self.error is not None:
            raise self.error
        if isinstance(self._result, InvalidPayload):
            raise self._result
        return cast(Out, self._result)


class _TestContext(Context):
    __slots__ = ()

    def _check_return(self) -> None:
        """The report has the returned value, also where a stopping worker would release the job."""


class _Attempt:
    def __init__(
        self,
        function: Function[Any, Any],
        input: Any,
        options: Mapping[str, Any],
        has_journal: bool = False,
        token: int | None = None,
    ) -> None:
        """`token` is the position of the job in its batch."""
        self._definition = function._definition
        if self._definition.handler is None:
            raise ValueError(f"the function {function.name} has no handler")
        if self._definition.signature.steps and not has_journal:
            raise TypeError(f"{function.name} has steps: use run_steps")
        if self._definition.batching is not None and token is None:
            raise TypeError(f"{function.name} has a batch handler: use run_batch")
        self.report: Report[Any] = Report(checkpoint=options.get("checkpoint"))
        self._interrupt: InterruptionReason | None = options.get("interrupt")
        spec = function._spec(input)
        saved, saved_type = untyped().encode(self.report.checkpoint, "checkpoint")
        job = worker_pb2.Assignment(
            lease_token=1 if token is None else token,
            job_id=spec.id or ulids(time.time(), 1)[0],
            namespace="default",
            attempt=options.get("attempt", 1),
            max_attempts=1 if function._options.get("at_most_once") else spec.retry.max_attempts,
            checkpoint=common_pb2.Checkpoint(value=saved, content_type=saved_type),
            **{
                n: getattr(spec, n)
                for n in ("function", "payload", "content_type", "metadata", "key", "traceparent")
            },
        )
        job.created_at.GetCurrentTime()
        inputs = worker_pb2.ListInputsResponse(inputs=[_input(*given) for given in options.get("inputs", ())])
        answers = {"WorkerService/SaveCheckpoint": self._save, "WorkerService/ListInputs": lambda _: inputs}
        self.runner = Runner(function._handlers, self, Offline(answers))
        self.runner.middleware = [self._observe, *self.runner.middleware]
        self.ctx = self.runner.context(job)
        self.ctx.__class__ = _TestContext

    @contextlib.contextmanager
    def _observe(self, ctx: Context) -> Iterator[None]:
        if self._interrupt is not None:
            ctx._interrupt(Interrupted(self._interrupt, "the test has interrupted the handler"))
            if self._definition.is_async and (task := asyncio.current_task()) is not None:
                task.cancel()
        try:
            yield
        except BaseException as error:
            self.report.error = error
            raise

    def _save(self, request: worker_pb2.SaveCheckpointRequest) -> None:
        saved = request.checkpoint
        self.report.checkpoint = untyped().decode(saved.value, saved.content_type, "the checkpoint")

    def progress(self, token: int, done: int, total: int, message: str) -> None:
        self.report.progress.append(Progress(done, total, message))

    def log(self, token: int, text: bytes) -> None:
        self.report.log.append(text.decode().removesuffix("\n"))

    def data(self, token: int, chunk: bytes) -> None:
        self.report.data.append(chunk)

    def finish(self, outcome: JobOutcome) -> None:
        self.sent = outcome
        self.report.cost = outcome.cost if outcome.HasField("cost") else None
        self.report.outcome, self.report.retryable = _OUTCOMES[outcome.kind], outcome.retryable
        if self.report.error is None:
            codec, subject = self._definition.result, self._definition.result_subject
            try:
                self.report._result = codec.decode(outcome.result, outcome.result_content_type, subject)
            except InvalidPayload as error:
                self.report._result = error


def _input(function: Function[Any, Any], result: Any) -> worker_pb2.Input:
    data, content_type = function._definition.result.result(result, function._definition.result_subject)
    return worker_pb2.Input(
        job_id=ulids(time.time(), 1)[0],
        function=function.name,
        state=common_pb2.JOB_STATE_SUCCEEDED,
        result=data,
        result_content_type=content_type,
    )


@takes_arguments(*AttemptOptions.__annotations__)
def run_handler(
    function: Function[In, Out], input: In = _NONE, /, **options: Unpack[AttemptOptions]
) -> Report[Out]:
    """Runs the handler with its middleware in this thread. Input and result pass through JSON."""
    if function._definition.is_async:
        return asyncio.run(arun_handler(function, input, **options))
    attempt = _Attempt(function, input, options)
    contextvars.copy_context().run(attempt.runner.run, attempt.ctx)
    attempt.runner.close()
    return attempt.report


@takes_arguments(*AttemptOptions.__annotations__)
async def arun_handler(
    function: Function[In, Out], input: In = _NONE, /, **options: Unpack[AttemptOptions]
) -> Report[Out]:
    """Like `run_handler`. An `async` handler runs on the current event loop."""
    if not function._definition.is_async:
        return await asyncio.to_thread(lambda: run_handler(function, input, **options))
    attempt = _Attempt(function, input, options)
    await asyncio.wait([task := asyncio.create_task(attempt.runner.arun(attempt.ctx))])
    if not task.cancelled():
        task.result()
    return attempt.report
