"""The tests share one real node. Each has its own namespace. The program must be built: `npm run build`."""

import contextlib
import os
import signal
import socket
import subprocess
import sys
import time
import uuid
from collections import Counter
from pathlib import Path

import pytest

import gearmesh
from gearmesh._threads import spawn
from gearmesh._transport import Transport
from gearmesh.testing import local_node

ROOT = Path(__file__).resolve().parents[3]
GEARMESH = ["node", str(ROOT / "dist/gearmesh.mjs")]
#: Seconds. It is reached only if a test fails.
WAIT = int(os.environ.get("TEST_WAIT", 120))


@pytest.fixture(scope="session")
def endpoint():
    # A busy machine must not cost a worker its jobs.
    patient = ["--workers-ack-timeout-ms", "60000", "--workers-session-grace-ms", "120000"]
    with local_node(command=GEARMESH, flags=patient) as address:
        yield address


@pytest.fixture
def app(endpoint, monkeypatch):
    monkeypatch.setenv("GEARMESH_NAMESPACE", uuid.uuid4().hex)
    with gearmesh.App(timeout=WAIT) as app:
        yield app


@pytest.fixture
def start(tmp_path):
    """Starts Python with arguments. `output()` of the process returns what it has printed."""
    started = []

    def start(*arguments, cwd=None, **variables):
        path = tmp_path / f"output-{len(started)}"
        with path.open("w") as output:
            process = subprocess.Popen(
                [sys.executable, *map(str, arguments)],
                cwd=cwd or Path(__file__).parent,
                env={**os.environ, **variables},
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
        process.output = path.read_text
        started.append(process)
        return process

    yield start
    for process in started:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, 9)
        process.wait()
        print(process.output())


@pytest.fixture(scope="session")
def database():
    """URL of a PostgreSQL with the table of the outbox. test/compat/python-sdk.test.ts starts it."""
    return os.environ.get("TEST_DATABASE_URL") or pytest.skip("needs PostgreSQL")


@pytest.fixture
def relay(app, database, monkeypatch):
    """Starts a relay for the namespace of the test."""
    monkeypatch.setenv("GEARMESH_OUTBOX_URL", database)
    started = []
    yield lambda: started.append(subprocess.Popen([*GEARMESH, "outbox", "relay"]))
    for process in started:
        process.terminate()
        process.wait()


def until(condition):
    """Returns the first true value of the condition."""
    deadline = time.monotonic() + WAIT
    while not (value := condition()):
        assert time.monotonic() < deadline, "the condition was never met"
        time.sleep(0.02)
    return value


@pytest.fixture
def no_deadlock():
    """Fails a test that hangs, so that the report names it. Repeats, because the unwinding can hang too."""
    before = signal.signal(signal.SIGALRM, lambda *_: pytest.fail("the test hangs"))
    signal.setitimer(signal.ITIMER_REAL, WAIT, 1)
    yield
    signal.setitimer(signal.ITIMER_REAL, 0)
    signal.signal(signal.SIGALRM, before)


@pytest.fixture
def streams(monkeypatch):
    """Counts the calls that follow one job."""
    methods, stream = Counter(), Transport.stream
    monkeypatch.setattr(
        Transport, "stream", lambda self, name, *rest: methods.update([name]) or stream(self, name, *rest)
    )
    return methods


class Line:
    """A TCP proxy. `change` gets the bytes on their way to the node."""

    def __init__(self, endpoint):
        self.change = lambda data: data
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.is_silent = False
        self.endpoint = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self._sockets = []
        host, _, port = endpoint.rpartition(":")
        spawn("line", self._accept, (host, int(port)))

    def _accept(self, address):
        with contextlib.suppress(OSError):
            while True:
                client, node = self.listener.accept()[0], socket.create_connection(address)
                self._sockets += [client, node]
                spawn("line", self._copy, client, node, lambda data: self.change(data))
                spawn("line", self._copy, node, client, bytes)

    def _copy(self, source, target, change):
        with contextlib.suppress(OSError), source:
            while data := source.recv(1 << 16):
                target.sendall(b"" if self.is_silent else change(data))

    def close(self):
        self.listener.close()
        self.cut()

    def cut(self):
        for one in list(self._sockets):
            with contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)
