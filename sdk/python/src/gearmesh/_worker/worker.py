"""Start and stop of a worker."""

import asyncio
import contextlib
import logging
import math
import os
import signal
import socket
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, wait
from dataclasses import replace
from typing import Any, Self

from gearmesh._app import App
from gearmesh._handler import Definition
from gearmesh._threads import in_thread, spawn
from gearmesh._transport import Transport
from gearmesh._values import Seconds, duration, seconds, whole
from gearmesh._version import __version__
from gearmesh._worker.batch_runner import BatchRunner
from gearmesh._worker.batch_session import HUNG_MAX, BatchSession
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
    jobs, or if it uses `max_mib_per_child` of memory after a job. Each batch function has as many slots for
    batches beside these, and with `processes` its own children.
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
        #: By the name of their batch function. All other functions share the one with the name "".
        self._sessions: dict[str, Session] = {}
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
        """Replaces the functions for which the worker accepts jobs. Running jobs continue.

        A batch function must have been there at the start. The others need one of their kind at the start.
        """
        with self._offering:
            selected = _selected(self._definitions, functions)
            grouped = self._by_session(selected)
            for key in grouped.keys() - self._sessions.keys() if self._sessions else ():
                raise ValueError(
                    f"functions: the worker has started without slots for {grouped[key][0].name}"
                )
            self._functions = selected
            self._warn_of_concurrency()
            for key, session in self._sessions.items():
                with session.lock:
                    session.offer(grouped.get(key, []))

    @property
    def stuck(self) -> int:
        """Number of handlers that still run 10 s or more after their attempts. Each keeps a slot."""
        return sum(len(session.send_queue.stuck) for session in self._sessions.values())

    def _by_session(self, functions: list[WorkerFunction]) -> dict[str, list[WorkerFunction]]:
        """All functions of a session share its credit, so each batch function has a session of its own."""
        grouped: dict[str, list[WorkerFunction]] = {}
        for one in functions:
            grouped.setdefault(one.name if self._definitions[one.name].batching else "", []).append(one)
        return grouped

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
            transports = self._create_sessions(cleanup)
            self._create_executors(transports, loop, cleanup)
            if self._stop_requested_at is not None:
                return
            connections, readers = {}, []
            for key, session in self._sessions.items():
                connection = connections[session] = Connection(
                    transports[key], session, self._heartbeat_seconds
                )
                readers.append(spawn("session", connection.run))
                cleanup.callback(readers[-1].join, _GOODBYE_SECONDS)
                cleanup.callback(connection.close)
            opened = [connection.opened for connection in connections.values()]
            while self._stop_requested_at is None and wait(opened, _POLL_SECONDS).not_done:
                if any(one.done() and one.exception() for one in opened):
                    break
            for one in opened:
                if one.done():
                    one.result()
            if all(one.done() for one in opened):
                names = ", ".join(function.name for function in self._functions)
                log.info("worker %s runs %d jobs at a time: %s", self.name, self._slots, names)
                self._ready.set_result(None)
                if (discover := self._app._handlers.discover) is not None:
                    cleanup.callback((ended := threading.Event()).set)
                    spawn("discover", self._discover, discover, ended)
            while self._stop_requested_at is None and all(reader.is_alive() for reader in readers):
                readers[0].join(_POLL_SECONDS)
            if self._stop_requested_at is None:
                self._error = RuntimeError("the connection of the worker has failed; see the traceback above")
            first, *others = connections.items()
            for thread in [spawn("stop", self._leave, *other) for other in others]:
                cleanup.callback(thread.join)
            self._leave(*first)

    def _create_sessions(self, cleanup: contextlib.ExitStack) -> dict[str, Transport]:
        """Returns the transport of each session. It is not that of the app, which `App.close` would end."""
        transports, sessions = {}, {}
        with self._offering:
            for key, functions in self._by_session(self._functions).items():
                transport = transports[key] = Transport(self._app._settings())
                cleanup.callback(transport.close)
                hello = self._hello(transport, functions)
                if key:
                    # A hanging child is killed, which frees its slot.
                    hung_max = 0 if self._processes else HUNG_MAX
                    session: Session = BatchSession(
                        transport, hello, self._slots_of(key), self._definitions[key], hung_max
                    )
                else:
                    session = Session(transport, hello, self._slots)
                    session.settles = self._app._handlers.on_settled is not None
                session.definitions = self._definitions
                sessions[key] = session
            self._sessions = sessions
        return transports

    def _slots_of(self, batch_function: str) -> int:
        return min(self._definitions[batch_function].concurrency or self._slots, self._slots)

    def _create_executors(
        self,
        transports: dict[str, Transport],
        loop: asyncio.AbstractEventLoop | None,
        cleanup: contextlib.ExitStack,
    ) -> None:
        handlers = self._app._handlers
        # This runner also has the hooks and the event loop of the process.
        main = "" if "" in transports else next(iter(transports))
        runner = Runner(handlers, self._sessions[main], transports[main], loop, self._slots)
        if not self._processes:
            cleanup.enter_context(runner.serving())
        pools = []
        for key, session in self._sessions.items():
            if self._processes:
                sizes = self._sizes
                if key:
                    children = math.ceil(self._slots_of(key) / sizes.concurrency)
                    sizes = replace(sizes, children=children, takes_batches=True)
                heir = runner if session.settles else None
                session.executor = pool = Processes(
                    self._load or loader_of(self._app), session, sizes, heir, self._fail
                )
                cleanup.callback(pool.close)
                pools.append(pool)
            elif key:
                session.executor = BatchRunner(handlers, session, transports[key], loop_owner=runner)
                cleanup.callback(session.executor.close)
            else:
                session.executor = runner
        for pool in pools:
            pool.wait_until_started()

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

    def _hello(self, transport: Transport, functions: list[WorkerFunction]) -> WorkerHello:
        return WorkerHello(
            functions=functions,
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
