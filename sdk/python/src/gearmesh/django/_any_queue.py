"""With an empty QUEUES, a caller can choose any queue, so the worker reads their names from the cluster."""

import logging
from collections.abc import Callable, Container

from gearmesh import App, GearmeshError
from gearmesh._handler import Definition
from gearmesh._transport import Tries
from gearmesh.v1.common_pb2 import CONSISTENCY_EVENTUAL
from gearmesh.v1.queue_pb2 import ListQueuesRequest, ListQueuesResponse

log = logging.getLogger("gearmesh.worker")


class AnyQueue(dict[str, Definition]):
    """Handlers by name. A task gets one for a further queue at its first use, also in a child process."""

    def __init__(self, app: App, paths: Container[str], add: Callable[[str, str], None]) -> None:
        super().__init__(app._handlers.definitions)
        self._app = app
        self._paths = paths
        self._add = add

    def __missing__(self, name: str) -> Definition:
        queue, _, path = name.rpartition("/")
        self._add(queue, path)
        return self[name]

    def discover(self) -> list[str] | None:
        """Returns the functions of tasks that have unfinished jobs and no handler. None: not permitted."""
        transport, found = self._app._transport(), []
        request = ListQueuesRequest(namespace=transport.settings.namespace, consistency=CONSISTENCY_EVENTUAL)
        while True:
            try:
                tries = Tries(transport, changes=False)
                page = transport.call("QueueService/ListQueues", request, ListQueuesResponse, tries)
            except GearmeshError as error:
                if error.reason != "PERMISSION_DENIED":
                    return []
                log.error(
                    "QUEUES is empty, and tasks in queues that only callers name will not run: "
                    "set QUEUES or --queue, or let this worker read the queues (%s)",
                    error,
                )
                return None
            for one in page.queues:
                queue, _, path = one.function.rpartition("/")
                jobs = one.waiting_high + one.waiting_normal + one.waiting_low + one.scheduled + one.running
                if jobs and queue and path in self._paths and one.function not in self:
                    found.append(one.function)
            if not page.next_page_token:
                return found
            request.page_token = page.next_page_token
