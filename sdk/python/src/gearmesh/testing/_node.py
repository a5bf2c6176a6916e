"""A real cluster of one node, for the duration of a test."""

import contextlib
import os
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from unittest import mock

from gearmesh._app import App
from gearmesh._settings import resolve
from gearmesh._submit import Submitter
from gearmesh._transport import Transport
from gearmesh.testing._offline import replaced

_READY_SECONDS = 120
#: Number of starts. Another program can take a free port before the node opens it.
_TRIES = 5


@contextlib.contextmanager
def local_node(
    *apps: App, command: Sequence[str] = ("gearmesh",), flags: Sequence[str] = ()
) -> Iterator[str]:
    """Starts a node on free ports with a temporary folder, and yields its endpoint.

    The apps use this node during the block, and so do child processes that read GEARMESH_ENDPOINT.
    `command` starts the program `gearmesh`, and `flags` are added to those of `gearmesh server`.
    """
    # The variables of the application must configure neither the node nor its clients.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("GEARMESH_")}
    with contextlib.ExitStack() as cleanup:
        endpoint = _start(cleanup, command, ["--grow-segments", *flags], environment)
        cleanup.enter_context(
            mock.patch.dict(os.environ, {**environment, "GEARMESH_ENDPOINT": endpoint}, clear=True)
        )
        for app in apps:
            cleanup.enter_context(
                replaced(app, Submitter(Transport(resolve(endpoint, None, None, None, 60, {}))))
            )
        yield endpoint


def _start(
    cleanup: contextlib.ExitStack, command: Sequence[str], flags: Sequence[str], environment: dict[str, str]
) -> str:
    for _ in range(_TRIES):
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="gearmesh-test-")))
        grpc, peer, http = _free_addresses(3)
        arguments = [
            *(*command, "server", "--id", "n1", "--data-dir", str(folder / "data"), "--log-format", "json"),
            *("--listen-grpc", grpc, "--listen-peer", peer, "--listen-http", http, "--listen-gearman="),
            # A single node has no rival, so a short election is safe.
            *("--election-timeout-ms", "100", "--heartbeat-ms", "25", *flags),
        ]
        with (folder / "log").open("wb") as log:
            try:
                node = subprocess.Popen(
                    arguments, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log
                )
            except FileNotFoundError:
                raise RuntimeError(
                    f"cannot run {command[0]}: add it to PATH, or pass command=[...]"
                ) from None
        cleanup.callback(node.wait)
        cleanup.callback(node.kill)
        until = time.monotonic() + _READY_SECONDS
        while True:
            is_running = node.poll() is None
            output = (folder / "log").read_text("utf-8", errors="replace")
            if is_running and '"leader.changed"' in output:
                return grpc
            if not is_running or time.monotonic() > until:
                break
            time.sleep(0.02)
        if "EADDRINUSE" not in output and "in use" not in output:
            break
    raise RuntimeError(f"the test node did not start:\n{output[-4000:]}")


def _free_addresses(count: int) -> list[str]:
    with contextlib.ExitStack() as opened:
        servers = [opened.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [f"127.0.0.1:{server.getsockname()[1]}" for server in servers]
