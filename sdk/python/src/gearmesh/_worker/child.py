"""A child process that runs handlers, and the pipe to it."""

import contextlib
import contextvars
import decimal
import multiprocessing
import os
import signal
import sys
import threading
from collections.abc import Callable, Sequence
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any

from gearmesh._app import App
from gearmesh._threads import spawn
from gearmesh._worker.batch_runner import BatchRunner
from gearmesh._worker.runner import Runner
from gearmesh.v1.worker_pb2 import Assignment, JobOutcome

#: Number of unsent messages above which `Context.send` waits.
_BACKLOG_MAX = 64

Loader = Callable[[], App]


class Pipe:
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


class _Relay:
    """Host of the runner in a child."""

    def __init__(self, pipe: Pipe, mib_max: int | None) -> None:
        self._mib_max = mib_max
        self._pipe = pipe

    def progress(self, token: int, done: int, total: int, message: str) -> None:
        self._pipe.send("progress", token, done, total, message)

    def log(self, token: int, text: bytes) -> None:
        self._pipe.send("log", token, text)

    def data(self, token: int, chunk: bytes) -> None:
        self._pipe.send("data", token, chunk, wait=True)

    def finish(self, outcome: JobOutcome) -> None:
        self.finish_all([outcome])

    def finish_all(self, outcomes: Sequence[JobOutcome]) -> None:
        # The outcome frees the slot, so it comes second.
        if self._mib_max is not None:
            with contextlib.suppress(OSError):
                if (mib := _resident_bytes() >> 20) >= self._mib_max:
                    self._pipe.send("retire", f"uses {mib} MiB")
        self._pipe.send("finish", *[outcome.SerializeToString() for outcome in outcomes])


def serve(
    load: Loader, connection: Connection, concurrency: int, mib_max: int | None, takes_batches: bool
) -> None:
    """Main function of a child."""
    # systemd signals all processes. SIG_IGN would be inherited by the commands of handlers.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: None)
    if os.name == "posix":
        os.set_inheritable(connection.fileno(), False)
        # The commands of handlers join this process group, and are killed with it.
        os.setpgid(0, 0)
        # The group is in the background, so a terminal would suspend it when a command such as ffmpeg reads.
        for number in (signal.SIGTTIN, signal.SIGTTOU):
            signal.signal(number, signal.SIG_IGN)
    _end_with_parent()
    app = load()
    pipe = Pipe(connection)
    # Libraries that set signal handlers need the main thread.
    uses_main_thread = concurrency == 1
    threads = 0 if uses_main_thread else concurrency
    kind = BatchRunner if takes_batches else Runner
    runner = kind(app._handlers, _Relay(pipe, mib_max), app._transport(), threads_max=threads)
    with runner.serving():
        # Without the queue of the pipe: the parent takes the jobs of an unready child as not started.
        connection.send([("ready",)])
        reader = spawn("parent", _read, connection, runner)
        if uses_main_thread:
            runner.threads.work(_inherited)
        reader.join()


def _inherited() -> contextvars.Context:
    """Returns a copy of the context variables that modules and hooks have set on this thread."""
    variables = contextvars.copy_context()
    # Programs change this one in place, which would reach the next job.
    variables.run(decimal.setcontext, decimal.getcontext().copy())
    return variables


def kill_group(pid: int) -> None:
    """Kills a child with the processes that its handlers have started."""
    if os.name == "posix":
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(pid, signal.SIGKILL)


def _read(connection: Connection, runner: Runner) -> None:
    with contextlib.suppress(EOFError, OSError):
        while True:
            for kind, *arguments in connection.recv():
                if kind == "start":
                    runner.start([Assignment.FromString(job) for job in arguments])
                elif kind == "close":
                    return runner.threads.close()
                else:
                    getattr(runner, kind)(*arguments)
    kill_group(os.getpid())
    os._exit(1)


def _end_with_parent() -> None:
    """Lets Linux kill this group when the pipe of the parent closes, even while a handler holds the GIL."""
    if sys.platform == "linux" and (parent := multiprocessing.parent_process()) is not None:
        import fcntl

        with contextlib.suppress(OSError):
            fcntl.fcntl(parent.sentinel, fcntl.F_SETOWN, -os.getpid())
            fcntl.fcntl(parent.sentinel, fcntl.F_SETSIG, signal.SIGKILL)
            fcntl.fcntl(parent.sentinel, fcntl.F_SETFL, os.O_ASYNC)


def _resident_bytes() -> int:
    """Other systems than Linux report the peak."""
    import resource

    if sys.platform == "linux":
        return int(Path("/proc/self/statm").read_bytes().split()[1]) * resource.getpagesize()
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024)
