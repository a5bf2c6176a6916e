"""Turns the tasks of a project into handlers."""

# The classes of Django are generic only for type checkers.
from __future__ import annotations

import os
import socket
import traceback
from collections.abc import Callable, Iterator
from typing import Any

import django
from django.apps import apps
from django.conf import settings
from django.core.management import CommandError
from django.db import close_old_connections, reset_queries
from django.tasks import Task, TaskContext, TaskResult, TaskResultStatus, task_backends
from django.tasks.base import TaskError
from django.tasks.signals import task_finished, task_started
from django.utils import timezone
from django.utils.json import normalize_json

from gearmesh import App, Context, PermanentError, Release, Snooze
from gearmesh._worker.command import configure_logging
from gearmesh.django._backend import Backend
from gearmesh.django._tasks import Call, discover


def load(alias: str, queues: list[str] | None) -> App:
    """Returns the app of a backend, with a handler for each task in each queue. Runs once in each process."""
    if not apps.ready:
        django.setup()
    if alias not in task_backends or not isinstance(backend := task_backends[alias], Backend):
        raise CommandError(f"TASKS[{alias!r}]['BACKEND'] must be 'gearmesh.django.Backend'")
    # The URLs import the views, and so the tasks that the views enqueue.
    urls = [settings.ROOT_URLCONF] if isinstance(getattr(settings, "ROOT_URLCONF", None), str) else []
    tasks = discover([*urls, *backend.options.get("MODULES", ())])
    if unknown := backend._shared.task_options.keys() - tasks.keys():
        raise CommandError(f"TASK_OPTIONS: there is no task {min(unknown)}")
    if backend.queues and (unknown := set(queues or ()) - backend.queues):
        raise CommandError(
            f"--queue: expected one of {', '.join(sorted(backend.queues))}, not {min(unknown)!r}"
        )
    if not tasks and not backend.app._handlers.definitions:
        raise CommandError(
            "no tasks were found: put them into the module tasks of an app, or list it in MODULES"
        )
    for queue in sorted(set(queues or backend.queues or [task.queue_name for task in tasks.values()])):
        for task in tasks.values():
            function = backend._function(task, queue)
            if function._definition.handler is None:
                function.handle(_handler(backend, task.using(queue_name=queue, backend=alias)))
    # Outermost, so that the middleware of the project also has a usable connection.
    backend.app.around_handler(_fresh_connections)
    backend.app._handlers.middleware.insert(0, backend.app._handlers.middleware.pop())
    configure_logging()
    return backend.app


def _fresh_connections(ctx: Context) -> Iterator[None]:
    """Treats the database connections as Django does around a request."""
    reset_queries()
    close_old_connections()
    try:
        yield
    finally:
        close_old_connections()


def _handler(backend: Backend, task: Task[..., Any]) -> Callable[[Call, Context], Any]:
    worker = f"{socket.gethostname()}-{os.getpid()}"

    def run(call: Call, ctx: Context) -> Any:
        now = timezone.now()
        result = backend._result(
            task,
            ctx.job_id,
            call,
            status=TaskResultStatus.RUNNING,
            enqueued_at=ctx.created_at,
            started_at=now,
            last_attempted_at=now,
            worker_ids=[""] * (ctx.attempt - 1) + [worker],
        )
        task_started.send(type(backend), task_result=result)
        context: list[Any] = [TaskContext(task_result=result)] if task.takes_context else []
        try:
            value = _as_json(task.call(*context, *call.args, **call.kwargs))
        except (Snooze, Release):
            raise
        except BaseException as error:
            if isinstance(error, PermanentError) or ctx.attempt >= ctx.max_attempts:
                path = f"{type(error).__module__}.{type(error).__qualname__}"
                result.errors.append(TaskError(exception_class_path=path, traceback=traceback.format_exc()))
                _finish(backend, result, TaskResultStatus.FAILED, None)
            raise
        _finish(backend, result, TaskResultStatus.SUCCESSFUL, value)
        return value

    return run


def _as_json(value: Any) -> Any:
    try:
        return normalize_json(value)
    except (TypeError, ValueError) as error:
        raise PermanentError(f"the return value is not JSON: {error}", code="INVALID_RESULT") from error


def _finish(backend: Backend, result: TaskResult[..., Any], status: Any, value: Any) -> None:
    for name, new in (("status", status), ("finished_at", timezone.now()), ("_return_value", value)):
        object.__setattr__(result, name, new)
    # A receiver that fails must not cause another attempt of a finished task.
    task_finished.send_robust(type(backend), task_result=result)
