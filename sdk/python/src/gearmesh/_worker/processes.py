"""Runs handlers in child processes. A child can be killed, and its GIL cannot delay the heartbeats."""

import atexit
import contextlib
import importlib
import logging
import math
import multiprocessing
import signal
import sys
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from gearmesh._app import App
from gearmesh._errors import Interrupted, InvalidPayload
from gearmesh._threads import spawn
from gearmesh._worker import outcomes
from gearmesh._worker.batch_runner import BatchHost
from gearmesh._worker.child import Loader, Pipe, kill_group, serve
from gearmesh._worker.runner import Runner
from gearmesh.v1.worker_pb2 import Assignment, JobOutcome

log = logging.getLogger("gearmesh.worker")

#: Time for which a handler may continue after the loss of its lease.
KILL_SECONDS = 5.0
#: Time for the hooks of a child that ends.
_EXIT_SECONDS = 10.0


@dataclass(frozen=True)
class Sizes:
    children: int
    #: Calls of handlers at a time in each child.
    concurrency: int
    #: A child is replaced after this many jobs, or at this much memory.
    jobs_max: int | None
    mib_max: int | None
    #: True if the jobs of each `start` are one batch.
    takes_batches: bool = False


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


class _Child:
    def __init__(self, load: Loader, sizes: Sizes) -> None:
        # A forked child would inherit the threads and connections of gRPC.
        context = multiprocessing.get_context("spawn")
        ours, theirs = context.Pipe()
        arguments = (load, theirs, sizes.concurrency, sizes.mib_max, sizes.takes_batches)
        self.process = context.Process(target=serve, args=arguments, name="gearmesh-handlers")
        self.process.start()
        theirs.close()
        self.pipe = Pipe(ours)
        self.jobs: dict[int, Assignment] = {}
        #: Number of the calls of handlers that have not ended.
        self.calls = 0
        #: For each job, the tokens of its call whose leases are not lost. The jobs of a batch share one set.
        self.leased: dict[int, set[int]] = {}
        #: Times at which the child is killed, by the token of a handler that should have ended.
        self.overdue: dict[int, float] = {}
        self.is_ready = False
        self.was_killed = False
        self.started_jobs = 0
        #: Tokens of the attempts for which the child awaits the answer of the cluster.
        self.unsettled: set[int] = set()
        #: Time at which the child is killed, once it was asked to end.
        self.ends_by: float | None = None

    def end(self) -> None:
        if self.ends_by is None:
            self.ends_by = time.monotonic() + _EXIT_SECONDS
            self.pipe.send("close")

    def kill(self) -> None:
        self.was_killed = True
        self.process.kill()
        self.kill_commands()

    def kill_commands(self) -> None:
        assert self.process.pid is not None
        kill_group(self.process.pid)


class Processes:
    """Pool of children. `heir` settles the attempts of a dead child, and is None if none are settled."""

    def __init__(
        self,
        load: Loader,
        host: BatchHost,
        sizes: Sizes,
        heir: Runner | None,
        on_broken: Callable[[Exception], None],
    ) -> None:
        self._load = load
        self._host = host
        self._sizes = sizes
        self._heir = heir
        self._on_broken = on_broken
        self._lock = threading.Lock()
        self._is_closed = False
        self._owners: dict[int, _Child] = {}
        #: Those that get jobs.
        self._children = [_Child(load, sizes) for _ in range(sizes.children)]
        #: Also those that have a successor, and finish their jobs.
        self._living = set(self._children)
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
            for call in [jobs] if self._sizes.takes_batches else [[job] for job in jobs]:
                # The session has as many slots as all children together, so the least busy one has room.
                child = min(self._children, key=lambda child: child.calls)
                tokens = {job.lease_token for job in call}
                for job in call:
                    child.jobs[job.lease_token], child.leased[job.lease_token] = job, tokens
                    self._owners[job.lease_token] = child
                child.pipe.send("start", *[job.SerializeToString() for job in call])
                if self._heir is not None:
                    child.unsettled |= tokens
                child.calls += 1
                child.started_jobs += len(call)
                if child.started_jobs >= (self._sizes.jobs_max or math.inf):
                    self._retire(child, logging.DEBUG, "has its last job")

    def interrupt(self, token: int, interruption: Interrupted) -> None:
        with self._lock:
            if (child := self._owners.get(token)) is not None:
                child.pipe.send("interrupt", token, interruption)
                if interruption.reason == "lease-lost":
                    child.leased[token].discard(token)
                if not child.leased[token]:
                    child.overdue.setdefault(token, time.monotonic() + KILL_SECONDS)

    def settle(self, job: Assignment, outcome: JobOutcome | None) -> None:
        with self._lock:
            for child in self._living:
                if job.lease_token in child.unsettled and not child.was_killed:
                    child.unsettled.remove(job.lease_token)
                    return child.pipe.send("settle", job, outcome)
        assert self._heir is not None
        self._heir.settle(job, outcome)

    def kill(self) -> None:
        """Kills the children that have jobs, and starts no more."""
        with self._lock:
            self._is_closed = True
            for child in self._living:
                if child.jobs:
                    child.kill()

    def close(self) -> None:
        atexit.unregister(self.close)
        self.kill()
        with self._lock:
            children = list(self._living)
            for child in children:
                child.end()
        while any(map(self._is_alive, children)):
            time.sleep(0.02)
        if self._heir is not None:
            self._heir.close()

    def _is_alive(self, child: _Child) -> bool:
        # `Process.is_alive` is not safe for several threads.
        with self._lock:
            return child.process.is_alive()

    def _supervise(self) -> None:
        while self._living:
            time.sleep(0.2)
            with self._lock:
                for child in self._living:
                    if child not in self._children and not child.jobs and not child.unsettled:
                        child.end()
                    due = min([child.ends_by or math.inf, *child.overdue.values()])
                    if not child.was_killed and due <= time.monotonic():
                        what = "a handler" if child.jobs else "a hook or thread"
                        log.warning("killing process %s, because %s does not end", child.process.pid, what)
                        child.kill()

    def _retire(self, child: _Child, level: int, why: str) -> None:
        """Gives the place of the child to a new one. Needs the lock."""
        if child in self._children and not self._is_closed:
            log.log(level, "process %s %s; starting another", child.process.pid, why)
            try:
                successor = _Child(self._load, self._sizes)
            except OSError as error:
                return self._on_broken(RuntimeError(f"cannot start a process: {error}"))
            self._children[self._children.index(child)] = successor
            self._living.add(successor)
            spawn("child", self._read, successor)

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
            ended = [JobOutcome.FromString(outcome) for outcome in arguments]
            with self._lock:
                child.calls -= 1
                for token in [outcome.lease_token for outcome in ended]:
                    del child.jobs[token], child.leased[token], self._owners[token]
                    child.overdue.pop(token, None)
            self._host.finish_all(ended)
        elif kind == "retire":
            with self._lock:
                self._retire(child, logging.INFO, arguments[0])
        elif kind == "ready":
            child.is_ready = True
            self._started.release()
        else:
            try:
                getattr(self._host, kind)(*arguments)
            except InvalidPayload as error:
                log.error("data of a job was dropped: %s", error)

    def _replace(self, child: _Child) -> None:
        ended = f"ended with {_describe(child.process.exitcode)}"
        how = f"process {child.process.pid} {ended}"
        with self._lock:
            if child.jobs:
                child.kill_commands()
            is_closed = self._is_closed
            if child.is_ready:
                self._retire(child, logging.WARNING, ended)
            self._living.remove(child)
            jobs = list(child.jobs.values())
            for job in jobs:
                del self._owners[job.lease_token]
        if not child.is_ready:
            if not is_closed:
                self._on_broken(RuntimeError(f"{how} before it had loaded the app"))
            self._started.release()
        # The other jobs of a killed child are not at fault.
        if child.was_killed or not child.is_ready:
            self._host.finish_all([outcomes.released(job, child.is_ready) for job in jobs])
        else:
            self._host.finish_all([outcomes.failed(job, "PROCESS_DIED", how, retryable=True) for job in jobs])


def _describe(exit_code: int | None) -> str:
    if exit_code is not None and exit_code < 0:
        return f"signal {-exit_code} ({signal.strsignal(-exit_code)})"
    return f"exit code {exit_code}"
