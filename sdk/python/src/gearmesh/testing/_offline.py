"""Replaces the cluster of an app during a test."""

import contextlib
import os
from collections.abc import Callable, Iterator
from typing import Any

from google.protobuf.message import Message

from gearmesh._app import App
from gearmesh._monitor import Link
from gearmesh._settings import Settings
from gearmesh._submit import Submitter
from gearmesh._transport import ConnectionGroup, M, Transport, Tries


class Offline(Transport):
    """Answers the methods in `answers`, and never connects."""

    def __init__(self, answers: dict[str, Callable[[Any], Any]]) -> None:
        super().__init__(Settings(("offline",), "", None, None, 30))
        self._answers = answers

    def link(self, index: int, group: ConnectionGroup) -> Link:
        raise RuntimeError("this call needs a cluster: use gearmesh.testing.local_node")

    def call(self, method: str, request: Message, response: type[M], tries: Tries | None = None) -> M:
        if method not in self._answers:
            return super().call(method, request, response, tries)
        return self._answers[method](request) or response()


@contextlib.contextmanager
def replaced(app: App, submitter: Submitter) -> Iterator[None]:
    previous = app._settings, app._submitters
    app._settings, app._submitters = lambda: submitter.transport.settings, {os.getpid(): submitter}
    try:
        yield
    finally:
        app.close()
        app._settings, app._submitters = previous
