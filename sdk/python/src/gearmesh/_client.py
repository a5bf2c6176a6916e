"""The connection of an application to its cluster."""

import os
from collections import deque
from collections.abc import Callable

from gearmesh._outbox import TABLE
from gearmesh._settings import Settings
from gearmesh._submit import Middleware, Submitter
from gearmesh._transport import Transport


class Client:
    """The part of `App` that functions, jobs and groups use for their calls."""

    def __init__(self, settings: Callable[[], Settings]) -> None:
        self._settings = settings
        self._outbox_table = TABLE
        #: Ids of the latest groups that got members through the outbox. A group can have several `Group` objects.
        self._outbox_groups: deque[str] = deque(maxlen=1_000)
        self._submit_middleware: list[Middleware] = []
        #: By process id. A forked process must neither use nor close the connections of its parent.
        self._submitters: dict[int, Submitter] = {}

    def close(self) -> None:
        """Closes the connections of this process. A later call opens new ones."""
        submitter = self._submitters.pop(os.getpid(), None)
        if submitter is not None:
            submitter.transport.close()

    def _before_submit(self, function: str) -> None:
        """Precedes each submission that does not use the outbox."""

    async def _abefore_submit(self, function: str) -> None:
        pass

    def _submitter(self) -> Submitter:
        """Uses no lock, which a fork could copy while it is held. A surplus transport has no channels."""
        pid = os.getpid()
        return self._submitters.get(pid) or self._submitters.setdefault(
            pid, Submitter(Transport(self._settings()))
        )

    def _transport(self) -> Transport:
        return self._submitter().transport
