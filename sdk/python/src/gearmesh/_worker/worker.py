"""Start and stop of a worker."""

import asyncio
import contextlib
import logging
import os
import signal
import socket
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, wait
from typing import Any, Self

from gearmesh._app import App
from gearmesh._handler import Definition
from gearmesh._threads import in_thread, spawn
from gearmesh._transport import Transport
from gearmesh._values import Seconds, duration, seconds, whole
from gearmesh._version import __version__
from gearmesh._worker.connection import Connection
from gearmesh._worker.processes import Processes, Sizes, loader_of
from gearmesh._worker.runner import Runner
from gearmesh._worker.session import Session
from gearmesh.v1.worker_pb2 import WorkerFunction, WorkerHello

log = logging.getLogger("gearmesh.worker")

#: Time for interrupted handlers to end before a stopping worker releases their jobs.
_INTERRUPT_SECONDS = 5.0
#: Time limit for each of the last steps of a stop.
_GOODBYE_SECONDS = 2.0
#: Interval at which a stopping or starting worker reads the flags that signal handlers set.
_POLL_SECONDS = 0.05
#: Interval of `Handlers.discover`.
_DISCOVER_SECONDS = 3.0


class Worker:
    """Runs the handlers of an app: plain functions in threads, `async` functions on an event loop.

    `app` is an `App`, or a module-level function that returns one. `concurrency` is the number of jobs at a
    time. With `processes`, that many child processes each run `concurrency` jobs. `functions` selects
    functions by name. `stop_timeout` is the time for running jobs after a stop. The cluster gives up on a
    worker that is silent for three times `heartbeat_interval`. A child is replaced after `max_jobs_per_child`
    jobs, or if it uses `max_mib_per_child` of memory after a job.
    """

    def __init__(
        self,
        app: App | Callable[[], App],
        *,
        concurrency: int = 1,
        processes: int = 0,
        functions: Iterable[str] | None = None,
        name: str | None = None,
        stop_timeout: Seconds = 30,
        heartbeat_interval: Seconds = 20,
        max_jobs_per_child: int | None = None,
        max_mib_per_child: int | None = None,
    ) -> None:
        self.name = name or f"{socket.gethostname()[:80]}-{os.getpid()}"
        self._processes = whole("processes", processes, 0, 1_000)
        self._slots = whole("concurrency", concurrency, 1, 1_000_000) * max(1, processes)
        for field, limit in (
            ("max_jobs_per_child", max_jobs_per_child),
            ("max_mib_per_child", max_mib_per_child),
        ):
            if limit is not None and whole(field, limit, 1, 1_000_000_000) and not processes:
                raise ValueError(f"{field}: needs child processes; set processes to 1 or more")
        if max_mib_per_child is not None and os.name != "posix":
            raise ValueError("max_mib_per_child: is not available on Windows")
        self._sizes = Sizes(processes, concurrency, max_jobs_per_child, max_mib_per_child)
        self._stop_seconds = seconds("stop_timeout", stop_timeout)
        self._heartbeat_seconds = seconds("heartbeat_interval", heartbeat_interval)
        if not 1 <= self._heartbeat_seconds <= 600:
            raise ValueError(f"heartbeat_interval: expected 1 to 600 seconds, not {heartbeat_interval!r}")
        self._app = app if isinstance(app, App) else app()
        self._load = None if isinstance(app, App) else app
        definitions = self._app._handlers.definitions
        self._definitions = dict(definitions) if processes else definitions
        self._functions = _selected(self._definitions, functions)
        self._checked: set[str] = set()
        self._warn_of_concurrency()
        if not self._functions:
            raise ValueError(
                "the worker has no functions: import the modules with the handlers before you create it"
            )
        self._session: Session | None = None
        self._offering = threading.Lock()
        self._ready: Future[None] = Future()
        self._ended: Future[None] | None = None
        self._error: BaseException | None = None
        # Signal handlers set plain flags, because they may interrupt the holder of a lock.
        self._stop_requested_at: float | None = None
        self._is_hurried = False

    def run(self) -> None:
        """Works until SIGTERM, SIGINT or `stop`. A second signal returns the running jobs within 2 s."""
        with self._signals():
            ended = self._begin(None)
            while not wait([ended], 1).done:
                pass
            ended.result()

    async def arun(self) -> None:
        """Works until it is cancelled or `stop` is called. `async` handlers run on the current event loop."""
        ended = asyncio.wrap_future(self._begin(asyncio.get_running_loop()))
        try:
            await asyncio.shield(ended)
        except asyncio.CancelledError:
            self._request_stop()
            await ended
            raise

    def start(self) -> None:
        """Works in the background. Returns when the session is open. Raises if the cluster refuses it."""
        self._begin(None)
        self._ready.result()

    def stop(self) -> None:
        """Accepts no more jobs, waits for the running ones, and returns the rest to their queues."""
        self._request_stop()
        if self._ended is not None:
            wait([self._ended])

    def offer(self, functions: Iterable[str]) -> None:
        """Replaces the functions for which the worker accepts jobs. Running jobs continue."""
        with self._offering:
            self._functions = _selected(self._definitions, functions)
            self._warn_of_concurrency()
            if self._session is not None:
                with self._session.lock:
                    self._session.offer(self._functions)

    @property
    def stuck(self) -> int:
        """Number of handlers that still run 10 s or more after their attempts. Each keeps a slot."""
        return 0 if self._session is None else len(self._session.send_queue.stuck)

    def _warn_of_concurrency(self) -> None:
        for one in self._functions:
            if one.concurrency > self._slots and one.name not in self._checked:
                self._checked.add(one.name)
                text = "%s: the function has the concurrency %d, but that of the worker, %d, applies"
                log.warning(f"{text}: raise it with --concurrency", one.name, one.concurrency, self._slots)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *exception: object) -> None:
        self.stop()

    async def __aenter__(self) -> Self:
        self._begin(asyncio.get_running_loop())
        try:
            await asyncio.shield(asyncio.wrap_future(self._ready))
        except asyncio.CancelledError:
            self._request_stop()
            raise
        return self

    async def __aexit__(self, *exception: object) -> None:
        await in_thread(self.stop)

    def _request_stop(self) -> None:
        self._stop_requested_at = self._stop_requested_at or time.monotonic()

    def _fail(self, error: Exception) -> None:
        self._error = self._error or error
        self._request_stop()

    @contextlib.contextmanager
    def _signals(self) -> Iterator[None]:
        def received(*_: object) -> None:
            # A terminal and a wrapper script often deliver the same signal twice.
            if self._stop_requested_at is not None and time.monotonic() >= self._stop_requested_at + 1:
                self._is_hurried = True
            self._request_stop()

        is_main = threading.current_thread() is threading.main_thread()
        numbers = (signal.SIGINT, signal.SIGTERM) if is_main else ()
        previous = {number: signal.signal(number, received) for number in numbers}
        try:
            yield
        finally:
            for number, handler in previous.items():
                signal.signal(number, handler)

    def _begin(self, loop: asyncio.AbstractEventLoop | None) -> Future[None]:
        if self._ended is not None:
            raise RuntimeError("the worker was already started: create a new one")
        ended: Future[None] = Future()
        ended.set_running_or_notify_cancel()
        self._ended = ended

        def live() -> None:
            try:
                self._work(loop)
            except BaseException as error:
                self._error = self._error or error
            for future in (self._ready, ended):
                if self._error is None and not future.done():
                    future.set_result(None)
                elif not future.done():
                    future.set_exception(self._error)

        spawn("worker", live)
        return ended

    def _work(self, loop: asyncio.AbstractEventLoop | None) -> None:
        with contextlib.ExitStack() as cleanup:
            # The worker has its own connections, so that `App.close` does not end its session.
            transport = Transport(self._app._settings())
            cleanup.callback(transport.close)
            with self._offering:
                session = self._session = Session(transport, self._hello(transport), self._slots)
            runner = Runner(self._app._handlers, session, transport, loop, self._slots)
            session.definitions = self._definitions
            session.settles = self._app._handlers.on_settled is not None
            if self._processes:
                heir = runner if session.settles else None
                load = self._load or loader_of(self._app)
                session.executor = pool = Processes(load, session, self._sizes, heir, self._fail)
                cleanup.callback(pool.close)
                pool.wait_until_started()
            else:
                session.executor = runner
                cleanup.enter_context(runner.serving())
            if self._stop_requested_at is not None:
                return
            connection = Connection(transport, session, self._heartbeat_seconds)
            reader = spawn("session", connection.run)
            cleanup.callback(reader.join, _GOODBYE_SECONDS)
            cleanup.callback(connection.close)
            while self._stop_requested_at is None and not wait([connection.opened], _POLL_SECONDS).done:
                pass
            if connection.opened.done():
                connection.opened.result()
                names = ", ".join(function.name for function in self._functions)
                log.info("worker %s runs %d jobs at a time: %s", self.name, self._slots, names)
                self._ready.set_result(None)
                if (discover := self._app._handlers.discover) is not None:
                    cleanup.callback((ended := threading.Event()).set)
                    spawn("discover", self._discover, discover, ended)
            while self._stop_requested_at is None and reader.is_alive():
                reader.join(_POLL_SECONDS)
            if self._stop_requested_at is None:
                self._error = RuntimeError("the connection of the worker has failed; see the traceback above")
            self._leave(session, connection)

    def _discover(self, discover: Callable[[], list[str] | None], ended: threading.Event) -> None:
        while not ended.is_set() and (names := discover()) is not None:
            if names:
                log.info("worker %s also runs %s", self.name, ", ".join(names))
                self._definitions.update({name: self._app._handlers.definitions[name] for name in names})
                self.offer([*(function.name for function in self._functions), *names])
            ended.wait(_DISCOVER_SECONDS)

    def _leave(self, session: Session, connection: Connection) -> None:
        def wait_until_idle(seconds: float) -> None:
            until = time.monotonic() + seconds
            while (
                (session.running or session.unanswered) and not self._is_hurried and time.monotonic() < until
            ):
                session.changed.wait(_POLL_SECONDS)

        with session.lock:
            log.info("stopping; %d jobs are running", len(session.running))
            session.stop_accepting()
            wait_until_idle(self._stop_seconds)
            # Another worker must not start a job while its handler still cleans up here.
            session.interrupt_all()
            if session.running and self._stop_seconds > 0:
                wait_until_idle(_INTERRUPT_SECONDS)
            if self._is_hurried or self._stop_seconds == 0:
                # Interrupted handlers get a moment for their `finally` blocks.
                session.changed.wait_for(lambda: not session.running, _GOODBYE_SECONDS)
            session.executor.kill()
            session.release_all()
            # A disconnected worker does not wait: the cluster takes its jobs back after the grace period.
            session.changed.wait_for(
                lambda: not session.unanswered or not connection.is_attached, _GOODBYE_SECONDS
            )
            connection.say_goodbye()
            session.changed.wait_for(lambda: not connection.is_attached, _GOODBYE_SECONDS)

    def _hello(self, transport: Transport) -> WorkerHello:
        return WorkerHello(
            functions=self._functions,
            namespace=transport.settings.namespace,
            worker_name=self.name,
            host=socket.gethostname(),
            sdk_name="gearmesh-python",
            sdk_version=__version__,
            heartbeat_interval=duration("heartbeat_interval", self._heartbeat_seconds),
        )


def _selected(definitions: dict[str, Definition], names: Iterable[str] | None) -> list[WorkerFunction]:
    if isinstance(names, str):
        raise TypeError(f"functions: expected a list of names, such as [{names!r}]")
    selected = []
    for name in dict.fromkeys(definitions if names is None else names):
        if name not in definitions:
            raise ValueError(f"functions: {name!r} has no handler; the app has {', '.join(definitions)}")
        definition = definitions[name]
        # Unusable annotations fail now, and not in each job.
        _ = definition.input, definition.result
        steps: Any = True if definition.signature.steps else None
        once: Any = definition.policy.at_most_once or None
        selected.append(
            WorkerFunction(
                name=name,
                concurrency=definition.concurrency,
                steps=steps,
                at_most_once=once,
                policy=definition.policy.wire,
            )
        )
    return selected
