"""Calls handlers in this process: plain functions in threads, `async` functions on an event loop."""

import asyncio
import contextlib
import contextvars
import inspect
import logging
import math
import threading
import time
from collections import deque
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Generator, Iterator, Sequence
from functools import partial
from typing import Any, Protocol

from gearmesh._codec import INVALID_RESULT
from gearmesh._context import Context, Host, current
from gearmesh._errors import OF_WORKER, Interrupted, PermanentError, control_of
from gearmesh._handler import Definition, Handlers
from gearmesh._step_calls import StepCalls
from gearmesh._threads import spawn
from gearmesh._transport import Transport
from gearmesh._worker import outcomes
from gearmesh._worker.event_loop import EventLoop
from gearmesh.v1.worker_pb2 import OUTCOME_KIND_COMPLETE, OUTCOME_KIND_FAIL, Assignment, JobOutcome

log = logging.getLogger("gearmesh.worker")

#: Time for which a handler may continue after it was interrupted, before it is cancelled again.
_CLEANUP_SECONDS = 5.0


class Executor(Protocol):
    """Calls `Host.finish` exactly once for each started job. Its methods neither block nor call the host."""

    def start(self, jobs: Sequence[Assignment]) -> None: ...
    def interrupt(self, token: int, interruption: Interrupted) -> None: ...
    def settle(self, job: Assignment, outcome: JobOutcome | None) -> None: ...
    def kill(self) -> None: ...
    def close(self) -> None: ...


class Runner:
    def __init__(
        self,
        handlers: Handlers,
        host: Host,
        transport: Transport,
        loop: asyncio.AbstractEventLoop | None = None,
        threads_max: float = math.inf,
    ) -> None:
        self._handlers = handlers
        self._definitions = handlers.definitions
        self.middleware = handlers.middleware
        self._host = host
        self._transport = transport
        self._step_calls = StepCalls(transport)
        self._contexts: dict[int, Context] = {}
        self.threads, self._slots = _Threads(threads_max), threads_max
        self._loop = loop
        self._own_loop: EventLoop | None = None
        self._lock = threading.Lock()
        #: Lease tokens for which `Handlers.on_settled` has not returned.
        self._settling: set[int] = set()

    @contextlib.contextmanager
    def serving(self) -> Iterator[None]:
        """Runs the block inside the hooks of the process, and closes the runner."""
        with contextlib.ExitStack() as entered:
            entered.callback(self.close)
            for hook in self._handlers.process_hooks:
                manager = hook()
                entered.enter_context(self._on_loop(manager) if hasattr(manager, "__aenter__") else manager)
            entered.callback(self._await_settling)
            yield

    def context(self, job: Assignment) -> Context:
        ctx = Context(job, self._host, self._transport, self._step_calls, self._has_free_slot)
        self._contexts[job.lease_token] = ctx
        return ctx

    def _has_free_slot(self) -> bool:
        return len(self._contexts) < self._slots

    def start(self, jobs: Sequence[Assignment]) -> None:
        threaded, awaited = [], []
        for job in jobs:
            ctx = self.context(job)
            if self._definitions[job.function].is_async:
                awaited.append(ctx)
            else:
                threaded.append(partial(self.run, ctx))
        if threaded:
            self.threads.add(threaded)
        if awaited:
            self.event_loop().call_soon_threadsafe(self._create_tasks, awaited)

    def interrupt(self, token: int, interruption: Interrupted) -> None:
        ctx = self._contexts.get(token)
        if ctx is not None:
            is_first = ctx._ending is None
            ctx._interrupt(interruption)
            if is_first and (task := ctx._task) is not None:
                # The loop of a Django task closes with its task.
                with contextlib.suppress(RuntimeError):
                    task.get_loop().call_soon_threadsafe(cancel, ctx, interruption)

    def settle(self, job: Assignment, outcome: JobOutcome | None) -> None:
        def call() -> None:
            try:
                assert self._handlers.on_settled is not None
                self._handlers.on_settled(job, outcome)
            except BaseException:
                log.exception("the end of job %s could not be announced", job.job_id)
            self._settling.discard(job.lease_token)

        self._settling.add(job.lease_token)
        self.threads.add([call])

    def kill(self) -> None:
        """Python cannot stop a thread."""

    def close(self) -> None:
        self._await_settling()
        self.threads.close()
        if self._own_loop is not None:
            self._own_loop.close()

    def _await_settling(self) -> None:
        if self._settling and self._contexts:
            self.threads.grow()
        until = time.monotonic() + _CLEANUP_SECONDS
        while self._settling and time.monotonic() < until:
            time.sleep(0.01)
        self._settling.clear()

    def event_loop(self) -> asyncio.AbstractEventLoop:
        with self._lock:
            if self._loop is None:
                self._own_loop = EventLoop()
                self._loop = self._own_loop.loop
            return self._loop

    @contextlib.contextmanager
    def _on_loop(self, manager: Any) -> Iterator[None]:
        """Enters and leaves an `async` context manager in one task, which task groups require."""
        loop, entered, stop = self.event_loop(), threading.Event(), asyncio.Event()

        async def hold() -> None:
            async with manager:
                entered.set()
                await stop.wait()

        held = asyncio.run_coroutine_threadsafe(hold(), loop)
        while not entered.wait(0.05):
            if held.done():
                held.result()
        try:
            yield
        finally:
            loop.call_soon_threadsafe(stop.set)
            held.result()

    def _create_tasks(self, contexts: list[Context]) -> None:
        tasks = [asyncio.create_task(self.arun(ctx)) for ctx in contexts]

        def after_first_steps() -> None:
            """A handler that cancels all tasks can cancel another one before its first step."""
            for task, ctx in zip(tasks, contexts, strict=True):
                if task.cancelled() and ctx.lease_token in self._contexts:
                    self._finish(ctx, unstarted(ctx))

        asyncio.get_running_loop().call_soon(after_first_steps)

    def run(self, ctx: Context) -> None:
        if ctx._ending is not None:
            return self._finish(ctx, unstarted(ctx))
        current.set(ctx)
        try:
            if self.middleware:
                with self._wrapped(ctx):
                    outcome = self._call(ctx)
            else:
                outcome = self._call(ctx)
        except BaseException as error:
            outcome = raised(ctx, error)
        self._finish(ctx, outcome)

    def _call(self, ctx: Context) -> JobOutcome:
        definition = self._definitions[ctx._assignment.function]
        result = definition.call(ctx)
        # A plain decorator around an `async` function returns its coroutine.
        if result is not None and inspect.iscoroutine(result):
            result = asyncio.run_coroutine_threadsafe(self._adopt(ctx, result), self.event_loop()).result()
        return completed(ctx, definition, result)

    async def _adopt(self, ctx: Context, coroutine: Any) -> Any:
        ctx._task = asyncio.current_task()
        with contextlib.closing(coroutine):
            ctx.check()
            return await self._scoped(ctx, coroutine)

    async def _scoped(self, ctx: Context, awaitable: Awaitable[Any]) -> Any:
        async with (self._handlers.async_scope or contextlib.nullcontext)():
            try:
                return await awaitable
            finally:
                ctx._task = None

    async def arun(self, ctx: Context) -> None:
        # The task is set first: `interrupt` sets the interruption, and then reads the task.
        ctx._task = asyncio.current_task()
        if ctx._ending is not None:
            return self._finish(ctx, unstarted(ctx))
        definition = self._definitions[ctx._assignment.function]
        current.set(ctx)
        try:
            with self._wrapped(ctx):
                call = definition.call(ctx)
                result = await (self._scoped(ctx, call) if self._handlers.async_scope else call)
                outcome = completed(ctx, definition, result)
        except BaseException as error:
            outcome = raised(ctx, error)
        self._finish(ctx, outcome)

    def _wrapped(self, ctx: Context) -> contextlib.ExitStack:
        """Middleware can replace the exception of a handler, but cannot suppress it."""
        with contextlib.ExitStack() as entered:
            for middleware in self.middleware:
                (manager := middleware(ctx)).__enter__()
                entered.push(partial(_leave, manager))
            return entered.pop_all()

    def _finish(self, ctx: Context, outcome: JobOutcome) -> None:
        self._host.finish(self._ended(ctx, outcome))

    def _ended(self, ctx: Context, outcome: JobOutcome) -> JobOutcome:
        del self._contexts[ctx.lease_token]
        ctx._task = None
        if ctx.cost is not None:
            # The work is done, so an unusable cost only leaves the estimate in place.
            with contextlib.suppress(Exception):
                outcome.cost = math.ceil(min(ctx.cost, 2**32 - 1))
        return outcome


def _leave(manager: contextlib.AbstractContextManager[object], *exception: Any) -> None:
    manager.__exit__(*exception)


def unstarted(ctx: Context) -> JobOutcome:
    if ctx._ending is None or ctx._ending.reason in OF_WORKER:
        return outcomes.released(ctx._assignment, has_started=False)
    return outcomes.raised(ctx._assignment, ctx._ending, ctx._ending)


def completed(ctx: Context, definition: Definition, result: object) -> JobOutcome:
    # A handler that returns such an exception has forgotten `raise`.
    if isinstance(result, Exception) and control_of(result)[0]:
        raise result
    ctx._check_return()
    data, content_type = definition.result.result(result, definition.result_subject)
    for part in (result if isinstance(result, list) else [result]) if content_type == INVALID_RESULT else []:
        if isinstance(part, Coroutine | Generator | AsyncGenerator):
            text = f"the handler has returned a {type(part).__name__}, whose work may be unfinished: await it, or return its values"
            raise PermanentError(text, code="INVALID_RESULT")
    job = ctx._assignment
    return JobOutcome(
        lease_token=job.lease_token,
        job_id=job.job_id,
        kind=OUTCOME_KIND_COMPLETE,
        result=data,
        result_content_type=content_type,
    )


def raised(ctx: Context, error: BaseException, sharers: int = 1, is_logged: bool = True) -> JobOutcome:
    """Never raises, whatever the exception or a log handler does: the job would keep its slot forever.

    `sharers` is the number of jobs of a batch that fail with this error. Each may be innocent, and is retried.
    """
    current.set(None)
    try:
        outcome = outcomes.raised(ctx._assignment, error, ctx._ending)
    except BaseException:
        outcome = outcomes.failed(ctx._assignment, type(error).__name__, "<unprintable>", retryable=True)
    if outcome.kind == OUTCOME_KIND_FAIL and outcome.error.code != "CANCELLED":
        outcome.retryable |= sharers > 1
        if not is_logged:
            return outcome
        others = f", with its batch of {sharers}" if sharers > 1 else ""
        is_final = not outcome.retryable or ctx.attempt >= ctx.max_attempts
        with contextlib.suppress(BaseException):
            log.log(
                logging.ERROR if is_final else logging.WARNING,
                "job %s of %s failed in attempt %d of %d%s: %s: %s",
                *(ctx.job_id, ctx.function, ctx.attempt, ctx.max_attempts, others),
                *(outcome.error.code, outcome.error.message),
                exc_info=None if control_of(error)[1] is error else error,
            )
    return outcome


def cancel(ctx: Context, interruption: Interrupted) -> None:
    """Repeats itself, because a handler or a library can swallow a cancellation."""
    if ctx._cleans_up and interruption.reason == "cancelled":
        ctx._cleans_up = False
        asyncio.get_running_loop().call_later(interruption.grace, cancel, ctx, interruption)
    elif ctx._task is not None and ctx._task.cancel(str(interruption)):
        ctx._is_aware = True
        pause = max(interruption.grace, _CLEANUP_SECONDS)
        asyncio.get_running_loop().call_later(pause, cancel, ctx, interruption)


class _Threads:
    """Pool that grows on demand. One thread at a time is woken, so short jobs cause few thread switches."""

    def __init__(self, most: float) -> None:
        #: Number of threads that may still be started.
        self._spare = most
        self._lock = threading.Lock()
        self._queue: deque[Callable[[], None]] = deque()
        #: Each idle thread waits for its lock.
        self._idle: list[threading.Lock] = []
        #: True while a thread is on its way to the queue.
        self._is_waking = False
        self._is_closed = False

    def add(self, calls: Sequence[Callable[[], None]]) -> None:
        with self._lock:
            self._queue.extend(calls)
            if not self._is_waking:
                self._wake()

    def close(self) -> None:
        with self._lock:
            self._is_closed = True
            while self._idle:
                self._idle.pop().release()

    def grow(self) -> None:
        """Adds a thread beyond the limit, for calls that wait behind stuck handlers."""
        spawn("handler", self.work)

    def _wake(self) -> None:
        if not self._idle and not self._spare:
            return
        self._is_waking = True
        if self._idle:
            self._idle.pop().release()
            return
        try:
            spawn("handler", self.work)
            self._spare -= 1
        except RuntimeError as error:
            self._is_waking = False
            log.error("jobs wait for a thread: %s; lower the concurrency", error)

    def work(self, variables: Callable[[], contextvars.Context] = contextvars.Context) -> None:
        """Makes the calling thread a member of the pool, until that is closed. Each call gets new `variables`."""
        wakeup = threading.Lock()
        wakeup.acquire()
        was_woken = True
        while True:
            with self._lock:
                self._is_waking = self._is_waking and not was_woken
                call = self._queue.popleft() if self._queue else None
                if call is None:
                    if self._is_closed:
                        return
                    self._idle.append(wakeup)
                elif self._queue and not self._is_waking:
                    self._wake()
            was_woken = call is None
            if call is None:
                wakeup.acquire()
            else:
                # Context variables of one job must not reach the next.
                variables().run(call)
