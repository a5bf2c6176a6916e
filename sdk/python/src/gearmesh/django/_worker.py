"""Turns the tasks of a project into handlers."""

import contextlib
import logging
from collections.abc import AsyncIterator

import django
from asgiref.sync import ThreadSensitiveContext, sync_to_async
from django.apps import apps
from django.core.management import CommandError
from django.db import connections

from gearmesh import App
from gearmesh.django._any_queue import AnyQueue
from gearmesh.django._api import task_backends
from gearmesh.django._attempts import Attempts, fresh_connections
from gearmesh.django._backend import Backend
from gearmesh.django._tasks import discover

log = logging.getLogger("gearmesh.worker")


def backend_of(alias: str) -> Backend:
    if alias not in task_backends or not isinstance(backend := task_backends[alias], Backend):
        raise CommandError(f"TASKS[{alias!r}]['BACKEND'] must be 'gearmesh.django.Backend'")
    return backend


def load(alias: str, flags: list[str], all_functions: bool) -> App:
    """Returns the app of a backend, with a handler for each task in each queue. Runs once in each process."""
    if not apps.ready:
        django.setup()
    backend = backend_of(alias)
    handlers = backend.app._handlers
    queues = [name for flag in flags for name in ([flag] if flag in backend.queues else flag.split(","))]
    tasks = discover(backend.options.get("MODULES", ()))
    if unknown := backend._shared.task_options.keys() - tasks.keys():
        raise CommandError(f"TASK_OPTIONS: there is no task {min(unknown)}")
    if backend.queues and (unknown := set(queues) - backend.queues):
        raise CommandError(
            f"--queue: expected one of {', '.join(sorted(backend.queues))}, not {min(unknown)!r}"
        )
    if not tasks and not handlers.definitions:
        raise CommandError(
            "no tasks were found: put them into the module tasks of an app, or list it in MODULES"
        )
    known = backend.queues or {"default", *queues, *(task.queue_name for task in tasks.values())}
    selected = set(queues) or known
    priorities = {task.priority for task in tasks.values()}
    for alike in ([p for p in priorities if p > 0], [p for p in priorities if p < 0]):
        if len(alike) > 1:
            log.warning("the priorities %s run in one order: only their sign counts", sorted(alike))
    for name in list(handlers.definitions):
        prefix = name.partition("/")[0]
        if (prefix if prefix in known else "default") in known - selected and not all_functions:
            del handlers.definitions[name]
    attempts = Attempts(backend)

    def add(queue: str, path: str) -> None:
        function = backend._function(tasks[path], queue)
        if function._definition.handler is None:
            priority = tasks[path].priority
            defined = function.using(priority="high" if priority > 0 else "low") if priority else function
            defined.handle(attempts.run)
            attempts.tasks[function.name] = tasks[path].using(queue_name=queue, backend=alias)

    for queue in sorted(selected):
        for path in tasks:
            add(queue, path)
    if not backend.queues and not queues:
        handlers.definitions = everywhere = AnyQueue(backend.app, tasks, add)
        handlers.discover = everywhere.discover
    if handlers.on_settled is None:
        handlers.on_settled = attempts.settled
        # Outermost, so that the middleware of the project also has a usable connection.
        handlers.middleware.insert(0, lambda _: fresh_connections())
        handlers.async_scope = _own_connections
    return backend.app


@contextlib.asynccontextmanager
async def _own_connections() -> AsyncIterator[None]:
    """Like a request under ASGI, an `async` job has its own thread for the ORM, and so its own connections."""
    async with ThreadSensitiveContext():
        try:
            yield
        finally:
            await sync_to_async(connections.close_all)()
