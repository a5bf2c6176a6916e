"""Calls the handler of a batch function in this process."""

import asyncio
import contextlib
import contextvars
import inspect
from collections.abc import Callable, Generator, Sequence
from functools import partial
from typing import Any, Protocol

from gearmesh._batch import BatchContext, BatchJob
from gearmesh._context import Context, Host, current
from gearmesh._errors import Interrupted
from gearmesh._handler import Definition, Handlers
from gearmesh._transport import Transport
from gearmesh._worker.runner import Runner, cancel, completed, raised, unstarted
from gearmesh.v1.worker_pb2 import Assignment, JobOutcome


class BatchHost(Host, Protocol):
    def finish_all(self, outcomes: Sequence[JobOutcome]) -> None:
        """Ends all jobs of a batch at once, so that its slot is free when their credit is."""


class BatchMismatch(Exception):
    """The handler has not returned one entry for each job."""

    #: Read by `described`.
    _gearmesh_code = "BATCH_MISMATCH"


class _Member:
    """A job inside its middleware, with context variables of its own."""

    def __init__(
        self, ctx: Context, definition: Definition, wrapped: Callable[[Context], contextlib.ExitStack]
    ) -> None:
        self.ctx = ctx
        self.outcome: JobOutcome | None = None
        #: Number of the jobs that fail with the same error, and whether this one is the first of them.
        self._sharers, self._is_first = 1, True
        self._variables = contextvars.copy_context()
        self._steps = self._attempt(definition, wrapped)
        #: None if the job has ended before the handler.
        self.job = self._variables.run(next, self._steps, None)

    def end(self, entry: object) -> None:
        with contextlib.suppress(StopIteration):
            self._variables.run(self._steps.send, entry)

    def fail(self, error: BaseException, sharers: int, is_first: bool) -> None:
        self._sharers, self._is_first = sharers, is_first
        if sharers > 1:
            self.ctx.log(f"the whole batch of {sharers} jobs has failed")
        self.end(error)

    def _attempt(
        self, definition: Definition, wrapped: Callable[[Context], contextlib.ExitStack]
    ) -> Generator[BatchJob[Any], object, None]:
        ctx = self.ctx
        if ctx._ending is not None:
            self.outcome = unstarted(ctx)
            return
        current.set(ctx)
        entry, trace = None, None
        try:
            with wrapped(ctx):
                entry = yield BatchJob(definition.input_of(ctx), ctx)
                if isinstance(entry, type) and issubclass(entry, BaseException):
                    raise entry
                if isinstance(entry, BaseException):
                    trace = entry.__traceback__
                    raise entry
                self.outcome = completed(ctx, definition, entry)
        except BaseException as error:
            self.outcome = raised(ctx, error, self._sharers, self._is_first)
        # Several jobs can have the same exception, whose traceback would grow with each.
        if isinstance(entry, BaseException):
            entry.__traceback__ = trace


class BatchRunner(Runner):
    """Each call of `start` is one batch."""

    def __init__(
        self,
        handlers: Handlers,
        host: BatchHost,
        transport: Transport,
        loop_owner: Runner | None = None,
        threads_max: float = float("inf"),
    ) -> None:
        super().__init__(handlers, host, transport, None, threads_max)
        self._loop_owner = loop_owner
        self._finish_all = host.finish_all
        #: The batch of each job whose handler has been called.
        self._batches: dict[int, BatchContext] = {}

    def event_loop(self) -> asyncio.AbstractEventLoop:
        return super().event_loop() if self._loop_owner is None else self._loop_owner.event_loop()

    def start(self, jobs: Sequence[Assignment]) -> None:
        contexts = [self.context(job) for job in jobs]
        if self._definitions[jobs[0].function].is_async:
            self.event_loop().call_soon_threadsafe(self._create_task, contexts)
        else:
            self.threads.add([partial(self.run_batch, contexts)])

    def interrupt(self, token: int, interruption: Interrupted) -> None:
        ctx = self._contexts.get(token)
        is_first = ctx is not None and ctx._ending is None
        super().interrupt(token, interruption)
        batch = self._batches.get(token)
        if is_first and batch is not None and batch._ending is not None and (task := batch._task) is not None:
            task.get_loop().call_soon_threadsafe(_cancel_all, batch, interruption)

    def run_batch(self, contexts: list[Context]) -> None:
        with self._around(contexts) as call:
            if call.jobs:
                call.entries = call.handler()
                # A plain decorator around an `async` function returns its coroutine.
                if inspect.iscoroutine(call.entries):
                    awaited = self._awaited(call.batch, call.entries)
                    call.entries = asyncio.run_coroutine_threadsafe(awaited, self.event_loop()).result()

    async def arun_batch(self, contexts: list[Context]) -> None:
        with self._around(contexts) as call:
            if call.jobs:
                call.entries = await self._awaited(call.batch, call.handler())

    def _create_task(self, contexts: list[Context]) -> None:
        def after_first_step() -> None:
            """A handler that cancels all tasks can cancel this one before its first step."""
            if task.cancelled() and contexts[0].lease_token in self._contexts:
                self._finish_all([self._ended(ctx, unstarted(ctx)) for ctx in contexts])

        task = asyncio.create_task(self.arun_batch(contexts))
        asyncio.get_running_loop().call_soon(after_first_step)

    async def _awaited(self, batch: BatchContext, coroutine: Any) -> Any:
        # The task is set first: `interrupt` sets the interruption, and then reads the task.
        batch._task = asyncio.current_task()
        with contextlib.closing(coroutine):
            if batch._ending is not None:
                raise batch._ending
            try:
                return await self._scoped(batch._contexts[-1], coroutine)
            finally:
                batch._task = None

    @contextlib.contextmanager
    def _around(self, contexts: list[Context]) -> Generator["_Call", None, None]:
        """Runs the block inside the middleware of all jobs, and ends them with its entries or its exception."""
        definition = self._definitions[contexts[0].function]
        members = [_Member(ctx, definition, self._wrapped) for ctx in contexts]
        waiting = {id(member.job): member for member in members if member.job is not None}
        call = _Call(definition, [member.job for member in waiting.values() if member.job is not None])
        self._batches.update({member.ctx.lease_token: call.batch for member in waiting.values()})
        failure = None
        try:
            yield call
            _check_length(call.entries, len(waiting))
        except BaseException as error:
            failure = error
        # The handler may have sorted its jobs in place, for example to take locks in order.
        order = [id(job) for job in call.jobs]
        entries = (
            {}
            if failure
            else dict(zip(order if sorted(order) == sorted(waiting) else waiting, call.entries, strict=True))
        )
        # Middleware that keeps a stack, such as one of transactions, needs the reverse order.
        for at, (key, member) in enumerate(reversed(waiting.items())):
            del self._batches[member.ctx.lease_token]
            if failure is None:
                member.end(entries[key])
            else:
                member.fail(failure, len(waiting), at == 0)
        self._finish_all([self._ended(one.ctx, one.outcome) for one in members if one.outcome is not None])


class _Call:
    def __init__(self, definition: Definition, jobs: list[BatchJob[Any]]) -> None:
        assert definition.handler is not None and definition.signature.only is not None
        self.jobs = jobs
        self.batch = BatchContext([job.ctx for job in jobs])
        arguments = {definition.signature.only.name: jobs}
        self.handler: Callable[[], Any] = partial(
            definition.signature.call, definition.handler, arguments, self.batch
        )
        self.entries: Any = []


def _check_length(entries: object, jobs: int) -> None:
    if not isinstance(entries, list | tuple) or len(entries) != jobs:
        found = f"a list of {len(entries)}" if isinstance(entries, list | tuple) else "no list"
        cure = "return one result or error for each job, in their order"
        raise BatchMismatch(f"the handler has returned {found} for a batch of {jobs}: {cure}")


def _cancel_all(batch: BatchContext, interruption: Interrupted) -> None:
    """`Runner._scoped` clears the task of the last job when the handler ends."""
    if batch._task is not None:
        batch._notice()
        batch._contexts[-1]._task = batch._task
        cancel(batch._contexts[-1], interruption)
