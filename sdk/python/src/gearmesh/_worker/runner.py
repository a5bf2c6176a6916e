"""Calls handlers in this process: plain functions in threads, `async` functions on an event loop."""

import asyncio
import contextlib
import contextvars
import logging
import threading
from collections import deque
from collections.abc import Callable, Sequence
from typing import Any, Protocol

from gearmesh._context import Context, Host, current
from gearmesh._errors import Interrupted, InvalidPayload, PermanentError, Release, RetryLater, Snooze
from gearmesh._handler import Definition, Handlers
from gearmesh._threads import spawn
from gearmesh._transport import Transport
from gearmesh._worker import outcomes
from gearmesh.v1.worker_pb2 import OUTCOME_KIND_COMPLETE, OUTCOME_KIND_FAIL, Assignment, JobOutcome

log = logging.getLogger("gearmesh.worker")


class Executor(Protocol):
    """Calls `Host.finish` exactly once for each started job. Its methods neither block nor call the host."""

    def start(self, jobs: Sequence[Assignment]) -> None: ...
    def interrupt(self, token: int, interruption: Interrupted) -> None: ...
    def close(self) -> None: ...


class Runner:
    def __init__(
        self,
        handlers: Handlers,
        host: Host,
        transport: Transport,
        loop: asyncio.AbstractEventLoop | None = None,
    ) -> None:
        self._definitions = handlers.definitions
        self.middleware = handlers.middleware
        self._host = host
        self._transport = transport
        self._contexts: dict[int, Context] = {}
        self._threads = _Threads(self.run)
        self._loop = loop
        self._close_loop: Callable[[], object] | None = None

    def context(self, job: Assignment) -> Context:
        ctx = self._contexts[job.lease_token] = Context(job, self._host, self._transport)
        return ctx

    def start(self, jobs: Sequence[Assignment]) -> None:
        threaded, awaited = [], []
        for job in jobs:
            ctx = self.context(job)
            if self._definitions[job.function].is_async:
                awaited.append(ctx)
            else:
                threaded.append(ctx)
        if threaded:
            self._threads.add(threaded)
        if awaited:
            self._event_loop().call_soon_threadsafe(self._create_tasks, awaited)

    def interrupt(self, token: int, interruption: Interrupted) -> None:
        ctx = self._contexts.get(token)
        if ctx is not None and ctx.interruption is None:
            ctx._interrupt(interruption)
            if self._loop is not None:
                self._loop.call_soon_threadsafe(_cancel, ctx)

    def close(self) -> None:
        self._threads.close()
        if self._close_loop is not None:
            self._close_loop()

    def _event_loop(self) -> asyncio.AbstractEventLoop:
        if self._loop is None:
            loop = self._loop = asyncio.new_event_loop()
            closed = asyncio.Event()
            self._close_loop = lambda: loop.call_soon_threadsafe(closed.set)

            def run() -> None:
                with asyncio.Runner(loop_factory=lambda: loop) as runner:
                    runner.run(closed.wait())

            spawn("asyncio", run)
        return self._loop

    def _create_tasks(self, contexts: list[Context]) -> None:
        for ctx in contexts:
            ctx._task = asyncio.create_task(self.arun(ctx))

    def run(self, ctx: Context) -> None:
        definition = self._definitions[ctx._assignment.function]
        current.set(ctx)
        try:
            ctx.check()
            if self.middleware:
                outcome = None
                with self._wrapped(ctx):
                    outcome = _completed(ctx, definition, _call(ctx, definition))
            else:
                outcome = _completed(ctx, definition, _call(ctx, definition))
        except BaseException as error:
            outcome = _raised(ctx, error)
        self._finish(ctx, outcome)

    async def arun(self, ctx: Context) -> None:
        definition = self._definitions[ctx._assignment.function]
        current.set(ctx)
        outcome = None
        try:
            ctx.check()
            with self._wrapped(ctx):
                outcome = _completed(ctx, definition, await _call(ctx, definition))
        except BaseException as error:
            outcome = _raised(ctx, error)
        ctx._task = None
        self._finish(ctx, outcome)

    def _wrapped(self, ctx: Context) -> contextlib.ExitStack:
        with contextlib.ExitStack() as entered:
            for middleware in self.middleware:
                entered.enter_context(middleware(ctx))
            return entered.pop_all()

    def _finish(self, ctx: Context, outcome: JobOutcome | None) -> None:
        """`outcome` is None if middleware has suppressed an exception."""
        job = ctx._assignment
        del self._contexts[job.lease_token]
        if outcome is None:
            outcome = JobOutcome(lease_token=job.lease_token, job_id=job.job_id, kind=OUTCOME_KIND_COMPLETE)
        self._host.finish(outcome)


def _call(ctx: Context, definition: Definition) -> Any:
    try:
        arguments = definition.arguments(ctx)
    except InvalidPayload as error:
        raise PermanentError(str(error), code="INVALID_INPUT") from None
    assert definition.handler is not None
    return definition.handler(*arguments)


def _completed(ctx: Context, definition: Definition, result: object) -> JobOutcome:
    # A handler that returns such an exception has forgotten `raise`.
    if isinstance(result, (PermanentError, RetryLater, Snooze, Release)):
        raise result
    try:
        data, content_type = definition.result.encode(result, definition.result_subject)
    except InvalidPayload as error:
        raise PermanentError(str(error), code="INVALID_RESULT") from None
    job = ctx._assignment
    return JobOutcome(
        lease_token=job.lease_token,
        job_id=job.job_id,
        kind=OUTCOME_KIND_COMPLETE,
        result=data,
        result_content_type=content_type,
    )


def _raised(ctx: Context, error: BaseException) -> JobOutcome:
    outcome = outcomes.raised(ctx._assignment, error, ctx.interruption)
    current.set(None)
    if outcome.kind == OUTCOME_KIND_FAIL and ctx.interruption is None:
        log.warning(
            "job %s of %s failed in attempt %d of %d: %s: %s",
            *(
                ctx.job_id,
                ctx.function,
                ctx.attempt,
                ctx.max_attempts,
                outcome.error.code,
                outcome.error.message,
            ),
            exc_info=None if isinstance(error, PermanentError | RetryLater) else error,
        )
    return outcome


def _cancel(ctx: Context) -> None:
    """A task that is cancelled before its first step would never run, and so never finish its job."""
    asyncio.get_running_loop().call_soon(lambda: ctx._task and ctx._task.cancel(str(ctx.interruption)))


class _Threads:
    """Pool that grows on demand. One thread at a time is woken, so short jobs cause few thread switches."""

    def __init__(self, run: Callable[[Context], None]) -> None:
        self._run = run
        self._lock = threading.Lock()
        self._queue: deque[Context] = deque()
        #: Each idle thread waits for its lock.
        self._idle: list[threading.Lock] = []
        #: True while a thread is on its way to the queue.
        self._is_waking = False
        self._is_closed = False

    def add(self, contexts: list[Context]) -> None:
        with self._lock:
            self._queue.extend(contexts)
            if not self._is_waking:
                self._wake()

    def close(self) -> None:
        with self._lock:
            self._is_closed = True
            while self._idle:
                self._idle.pop().release()

    def _wake(self) -> None:
        self._is_waking = True
        if self._idle:
            self._idle.pop().release()
            return
        try:
            spawn("handler", self._work)
        except RuntimeError as error:
            self._is_waking = False
            log.error("jobs wait for a thread: %s; lower the concurrency", error)

    def _work(self) -> None:
        wakeup = threading.Lock()
        wakeup.acquire()
        was_woken = True
        while True:
            with self._lock:
                self._is_waking = self._is_waking and not was_woken
                ctx = self._queue.popleft() if self._queue else None
                if ctx is None:
                    if self._is_closed:
                        return
                    self._idle.append(wakeup)
                elif self._queue and not self._is_waking:
                    self._wake()
            was_woken = ctx is None
            if ctx is None:
                wakeup.acquire()
            else:
                # Context variables of one job must not reach the next.
                contextvars.Context().run(self._run, ctx)
