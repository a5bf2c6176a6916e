"""Runs the attempts of tasks, and sends their signals."""

# The classes of Django are generic only for type checkers.
from __future__ import annotations

import asyncio
import contextlib
import contextvars
import inspect
import os
import re
import socket
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from asgiref.sync import async_to_sync
from django.db import close_old_connections, connections, reset_queries
from django.utils import timezone

from gearmesh import Context, GearmeshError, InvalidPayload
from gearmesh._codec import INVALID_RESULT
from gearmesh._job import read_job
from gearmesh._newer import leave_to_newer_worker
from gearmesh._values import to_datetime
from gearmesh.django._api import Task, TaskContext, TaskResult, TaskResultStatus, normalize_json, signals
from gearmesh.django._backend import Backend
from gearmesh.django._outbox import RESULT_ID
from gearmesh.django._results import as_enqueued, history, new_result, return_value, task_error, update
from gearmesh.django._tasks import Call
from gearmesh.v1 import common_pb2, worker_pb2
from gearmesh.v1.worker_pb2 import Assignment, JobOutcome

_LEASE_LOST = common_pb2.JobError(code="LEASE_LOST", message="the task has timed out or lost its lease")


@contextlib.contextmanager
def fresh_connections() -> Iterator[None]:
    """Treats the database connections of this thread as Django does around a request."""
    reset_queries()
    # A persistent connection can die between two jobs, and most tasks have only one attempt.
    for connection in connections.all(initialized_only=True):
        connection.health_check_enabled = True
    close_old_connections()
    try:
        yield
    finally:
        close_old_connections()


@dataclass
class _Attempt:
    result: TaskResult[..., Any]
    #: Context variables after `task_started`, for the receivers of `task_finished`.
    variables: contextvars.Context
    has_returned: bool = False
    value: Any = None
    error: BaseException | None = None


class Attempts:
    def __init__(self, backend: Backend) -> None:
        #: By the name of the function.
        self.tasks: dict[str, Task[..., Any]] = {}
        self._backend = backend
        self._worker = f"{socket.gethostname()}-{os.getpid()}"
        #: By lease token, until the cluster has answered.
        self._unsettled: dict[int, _Attempt] = {}

    def run(self, call: Call, ctx: Context) -> Any:
        result = self._running(ctx._assignment, call)
        if ctx.attempt > 1 and (stored := self._stored(ctx.job_id)) and stored.attempt == ctx.attempt:
            update(result, **history(stored))
        signals.task_started.send(type(self._backend), task_result=result)
        attempt = self._unsettled[ctx.lease_token] = _Attempt(result, contextvars.copy_context())
        task = result.task
        args = [TaskContext(task_result=result), *call.args] if task.takes_context else call.args
        try:
            if inspect.iscoroutinefunction(task.func):
                value = async_to_sync(_interruptible)(ctx, lambda: task.acall(*args, **call.kwargs))
            else:
                value = task.call(*args, **call.kwargs)
            attempt.value, attempt.has_returned = _as_json(value), True
        except BaseException as error:
            if isinstance(error, TypeError) and _is_surplus(error, task.func, args, call.kwargs):
                leave_to_newer_worker(ctx, str(error))
            attempt.error = error
            raise
        return attempt.value

    def settled(self, job: Assignment, outcome: JobOutcome | None) -> None:
        """Sends `task_finished` if the attempt has ended its job, with the status that the cluster has."""
        attempt = self._unsettled.pop(job.lease_token, None)
        if job.function not in self.tasks:
            return
        attempt = attempt or _Attempt(self._running(job, self._call_of(job)), contextvars.Context())
        result = attempt.result
        if outcome is not None and outcome.kind == worker_pb2.OUTCOME_KIND_COMPLETE:
            update(result, status=TaskResultStatus.SUCCESSFUL)
            if outcome.result_content_type == INVALID_RESULT:
                attempt.value = return_value(outcome.result, INVALID_RESULT)
        elif (stored := self._stored(job.job_id)) is not None:
            # Another worker may have ended the job since. Only a lost answer can hide a success of this one.
            may_have_succeeded = outcome is None and attempt.has_returned
            is_ours = may_have_succeeded or stored.state != common_pb2.JOB_STATE_SUCCEEDED
            if stored.attempt <= job.attempt and is_ours:
                update(result, **history(stored))
        elif outcome is None or outcome.kind == worker_pb2.OUTCOME_KIND_FAIL:
            result.errors.append(task_error(outcome.error if outcome else _LEASE_LOST))
            if job.attempt >= job.max_attempts or (outcome is not None and not outcome.retryable):
                update(result, status=TaskResultStatus.FAILED)
        if result.is_finished:
            update(result, finished_at=result.finished_at or timezone.now(), _return_value=attempt.value)
            attempt.variables.run(self._announce, attempt)

    def _announce(self, attempt: _Attempt) -> None:
        """As with Django's backends, the receivers find the exception in `sys.exc_info`."""
        with fresh_connections(), contextlib.suppress(BaseException):
            try:
                if attempt.error is not None:
                    raise attempt.error
            finally:
                signals.task_finished.send_robust(type(self._backend), task_result=attempt.result)

    def _running(self, job: Assignment, call: Call) -> TaskResult[..., Any]:
        now = timezone.now()
        return new_result(
            as_enqueued(self.tasks[job.function], job.metadata),
            job.metadata.get(RESULT_ID, job.job_id),
            call,
            status=TaskResultStatus.RUNNING,
            enqueued_at=to_datetime(job.created_at),
            started_at=now,
            last_attempted_at=now,
            worker_ids=[""] * (job.attempt - 1) + [self._worker],
        )

    def _call_of(self, job: Assignment) -> Call:
        try:
            return Call.decode(job.payload)
        except InvalidPayload:
            return Call()

    def _stored(self, job_id: str) -> common_pb2.Job | None:
        """Returns None if the job is gone, or if this worker cannot read it."""
        try:
            return read_job(self._backend.app._transport(), job_id)
        except GearmeshError:
            return None


def _is_surplus(error: TypeError, function: Any, args: list[Any], kwargs: dict[str, Any]) -> bool:
    """True if the task has not begun because of an argument that it lacks.

    The signature alone cannot show this, because a decorator may consume the argument.
    """
    name = re.escape(getattr(function, "__qualname__", ""))
    if re.match(rf"{name}\(\) (got an unexpected keyword|takes .* positional) argument", str(error)):
        try:
            inspect.signature(function).bind_partial(*args, **kwargs)
        except TypeError:
            return True
    return False


async def _interruptible(ctx: Context, call: Any) -> Any:
    ctx._task = asyncio.current_task()
    try:
        ctx.check()
        return await call()
    finally:
        ctx._task = None


def _as_json(value: Any) -> Any:
    """Leaves a value that Django rejects to the codec, which names its path."""
    try:
        return normalize_json(value)
    except (TypeError, ValueError, RecursionError):
        return value
