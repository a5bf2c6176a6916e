"""Runs handlers in child processes. A child can be killed, and its GIL cannot delay the heartbeats."""

import atexit
import contextlib
import importlib
import logging
import multiprocessing
import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Sequence
from functools import partial
from multiprocessing.connection import Connection
from typing import Any

from gearmesh._app import App
from gearmesh._context import Host
from gearmesh._errors import Interrupted, InvalidPayload
from gearmesh._threads import spawn
from gearmesh._worker import outcomes
from gearmesh._worker.runner import Runner
from gearmesh.v1.worker_pb2 import Assignment, JobOutcome

log = logging.getLogger("gearmesh.worker")

#: Time for which a handler may continue after the loss of its lease.
KILL_SECONDS = 5.0
#: Number of unsent messages above which `Context.send` waits.
_BACKLOG_MAX = 64

Loader = Callable[[], App]


def loader_of(app: App) -> Loader:
    """Returns a function with which a new process finds the app again."""
    modules = list(
        dict.fromkeys(getattr(d.handler, "__module__", "") for d in app._handlers.definitions.values())
    )
    for name in [*modules, *sys.modules]:
        for attribute, value in list(getattr(sys.modules.get(name), "__dict__", {}).items()):
            if value is app:
                return partial(_import, modules, name, attribute)
    raise ValueError("processes: the app must be a global variable of a module, which each process imports")


def _import(modules: list[str], name: str, attribute: str) -> App:
    for module in modules:
        importlib.import_module(module)
    app: App = getattr(importlib.import_module(name), attribute)
    return app


class _Pipe:
    """Sends messages in batches from its own thread."""

    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        self._changed = threading.Condition(threading.Lock())
        self._queue: list[tuple[Any, ...]] = []
        self._is_closed = False
        self._writer = spawn("pipe", self._write)

    def send(self, *message: Any, wait: bool = False) -> None:
        with self._changed:
            if wait:
                self._changed.wait_for(lambda: len(self._queue) < _BACKLOG_MAX or self._is_closed)
            self._queue.append(message)
            if len(self._queue) == 1:
                self._changed.notify_all()

    def close(self) -> None:
        """Call it after the other process has ended."""
        with self._changed:
            self._is_closed = True
            self._changed.notify_all()
        self._writer.join()
        self.connection.close()

    def _write(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                with self._changed:
                    self._changed.wait_for(lambda: self._queue or self._is_closed)
                    if self._is_closed:
                        return
                    batch, self._queue = self._queue, []
                    self._changed.notify_all()
                self.connection.send(batch)


class _Child:
    def __init__(self, load: Loader) -> None:
        # A forked child would inherit the threads and connections of gRPC.
        context = multiprocessing.get_context("spawn")
        ours, theirs = context.Pipe()
        self.process = context.Process(target=_serve, args=(load, theirs), name="gearmesh-handlers")
        self.process.start()
        theirs.close()
        self.pipe = _Pipe(ours)
        self.jobs: dict[int, Assignment] = {}
        #: Times at which the child is killed, by the token of a handler that should have ended.
        self.overdue: dict[int, float] = {}
        self.is_ready = False
        self.was_killed = False


class Processes:
    """Pool whose children each run up to `concurrency` jobs."""

    def __init__(self, load: Loader, host: Host, count: int, on_broken: Callable[[Exception], None]) -> None:
        self._load = load
        self._host = host
        self._on_broken = on_broken
        self._lock = threading.Lock()
        self._closed = threading.Event()
        self._owners: dict[int, _Child] = {}
        self._children = [_Child(load) for _ in range(count)]
        #: Released once by each child, when it is ready or has ended.
        self._started = threading.Semaphore(0)
        for child in self._children:
            spawn("child", self._read, child)
        spawn("children", self._supervise)
        # Without it, a program that ends without `Worker.stop` would wait for the children forever.
        atexit.register(self.close)

    def wait_until_started(self) -> None:
        for _ in self._children:
            self._started.acquire()

    def start(self, jobs: Sequence[Assignment]) -> None:
        with self._lock:
            for job in jobs:
                # The session has as many slots as all children together, so the least busy one has room.
                child = min(self._children, key=lambda child: len(child.jobs))
                child.jobs[job.lease_token] = job
                self._owners[job.lease_token] = child
                child.pipe.send("start", job.SerializeToString())

    def interrupt(self, token: int, interruption: Interrupted) -> None:
        with self._lock:
            if (child := self._owners.get(token)) is not None:
                child.pipe.send("interrupt", token, interruption)
                if interruption.reason == "lease-lost":
                    child.overdue.setdefault(token, time.monotonic() + KILL_SECONDS)

    def close(self) -> None:
        atexit.unregister(self.close)
        with self._lock:
            self._closed.set()
        for child in self._children:
            child.pipe.send("close")
        until = time.monotonic() + KILL_SECONDS
        while any(self._is_alive(child) for child in self._children):
            if time.monotonic() >= until:
                for child in self._children:
                    child.process.kill()
            time.sleep(0.02)

    def _is_alive(self, child: _Child) -> bool:
        # `Process.is_alive` is not safe for several threads.
        with self._lock:
            return child.process.is_alive()

    def _supervise(self) -> None:
        while not self._closed.wait(0.2):
            with self._lock:
                for child in self._children:
                    if not child.was_killed and any(at <= time.monotonic() for at in child.overdue.values()):
                        log.warning("killing process %s, because a handler does not end", child.process.pid)
                        child.was_killed = True
                        child.process.kill()

    def _read(self, child: _Child) -> None:
        connection = child.pipe.connection
        with contextlib.suppress(EOFError, OSError):
            # A process that the child has forked can keep the pipe open.
            while (has_data := connection.poll(1)) or self._is_alive(child):
                for kind, *arguments in connection.recv() if has_data else ():
                    self._relay(child, kind, arguments)
        until = time.monotonic() + KILL_SECONDS
        while self._is_alive(child):
            if time.monotonic() >= until:
                child.process.kill()
            time.sleep(0.02)
        self._replace(child)
        child.pipe.close()

    def _relay(self, child: _Child, kind: str, arguments: list[Any]) -> None:
        if kind == "finish":
            outcome = JobOutcome.FromString(arguments[0])
            with self._lock:
                del child.jobs[outcome.lease_token], self._owners[outcome.lease_token]
                child.overdue.pop(outcome.lease_token, None)
            self._host.finish(outcome)
        elif kind == "ready":
            child.is_ready = True
            self._started.release()
        else:
            try:
                getattr(self._host, kind)(*arguments)
            except InvalidPayload as error:
                log.error("data of a job was dropped: %s", error)

    def _replace(self, child: _Child) -> None:
        how = f"process {child.process.pid} ended with {_describe(child.process.exitcode)}"
        with self._lock:
            is_closed = self._closed.is_set()
            if child.is_ready and not is_closed:
                log.warning("%s; starting another", how)
                successor = self._children[self._children.index(child)] = _Child(self._load)
                spawn("child", self._read, successor)
            jobs = list(child.jobs.values())
            for job in jobs:
                del self._owners[job.lease_token]
        if not child.is_ready:
            if not is_closed:
                self._on_broken(RuntimeError(f"{how} before it had loaded the app"))
            self._started.release()
        for job in jobs:
            # The other jobs of a killed child are not at fault.
            is_innocent = child.was_killed or not child.is_ready
            failure = outcomes.failed(job, "PROCESS_DIED", how, retryable=True)
            self._host.finish(outcomes.released(job) if is_innocent else failure)


def _describe(exit_code: int | None) -> str:
    if exit_code is not None and exit_code < 0:
        return f"signal {-exit_code} ({signal.strsignal(-exit_code)})"
    return f"exit code {exit_code}"


class _Relay:
    """Host of the runner in a child."""

    def __init__(self, pipe: _Pipe) -> None:
        self._pipe = pipe

    def progress(self, token: int, done: int, total: int, message: str) -> None:
        self._pipe.send("progress", token, done, total, message)

    def log(self, token: int, text: bytes) -> None:
        self._pipe.send("log", token, text)

    def data(self, token: int, chunk: bytes) -> None:
        self._pipe.send("data", token, chunk, wait=True)

    def finish(self, outcome: JobOutcome) -> None:
        self._pipe.send("finish", outcome.SerializeToString())


def _serve(load: Loader, connection: Connection) -> None:
    """Main function of a child. It ends with its parent."""
    # Terminals and systemd signal all processes. SIG_IGN would be inherited by the commands of handlers.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: None)
    if os.name == "posix":
        os.set_inheritable(connection.fileno(), False)
    app = load()
    pipe = _Pipe(connection)
    runner = Runner(app._handlers, _Relay(pipe), app._transport())
    pipe.send("ready")
    with contextlib.suppress(EOFError, OSError):
        while True:
            for kind, *arguments in connection.recv():
                if kind == "start":
                    runner.start([Assignment.FromString(arguments[0])])
                elif kind == "interrupt":
                    runner.interrupt(*arguments)
                else:
                    return
