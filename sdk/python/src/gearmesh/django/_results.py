"""Builds the results of tasks."""

# The classes of Django are generic only for type checkers.
from __future__ import annotations

import contextlib
from collections.abc import Mapping
from datetime import datetime
from typing import Any, ParamSpec, TypeVar

from django.conf import settings
from django.utils import timezone

from gearmesh import InvalidPayload
from gearmesh._codec import untyped
from gearmesh._job import STATES
from gearmesh._values import to_datetime
from gearmesh.django._api import Task, TaskError, TaskResult, TaskResultStatus
from gearmesh.django._tasks import Call
from gearmesh.v1 import common_pb2

P = ParamSpec("P")
R = TypeVar("R")

#: Keys in the metadata of a job, for attributes of the task that the job cannot hold exactly.
PRIORITY = "django.priority"
RUN_AFTER = "django.run_after"
_STATUSES: dict[str, Any] = {
    "running": TaskResultStatus.RUNNING,
    "succeeded": TaskResultStatus.SUCCESSFUL,
    "failed": TaskResultStatus.FAILED,
    "cancelled": TaskResultStatus.FAILED,
    "expired": TaskResultStatus.FAILED,
}


class _Result(TaskResult):  # type: ignore[type-arg]
    """The result of a task whose return value may have been impossible to send."""

    __slots__ = ()

    @property
    def return_value(self) -> Any:
        if isinstance(value := super().return_value, InvalidPayload):
            raise value
        return value


def return_value(data: bytes, content_type: str) -> Any:
    """Returns the value, or the error that its reader gets."""
    try:
        return untyped().decode(data, content_type, "the return value")
    except InvalidPayload as error:
        return error


def new_result(task: Task[P, R], id: str, call: Call, **known: Any) -> TaskResult[P, R]:
    fields: dict[str, Any] = {"status": TaskResultStatus.READY, "errors": [], "worker_ids": []}
    fields |= dict.fromkeys(("enqueued_at", "started_at", "last_attempted_at", "finished_at"))
    result = _Result(task=task, id=id, args=call.args, kwargs=call.kwargs, backend=task.backend, **fields)
    update(result, **known)
    return result


def update(result: TaskResult[..., Any], **known: Any) -> None:
    for name, value in known.items():
        is_converted = isinstance(value, datetime) and timezone.is_aware(value) and not settings.USE_TZ
        object.__setattr__(result, name, timezone.make_naive(value) if is_converted else value)


def as_enqueued(task: Task[P, R], metadata: Mapping[str, str]) -> Task[P, R]:
    """Ignores invalid values, because any submitter can set metadata."""
    with contextlib.suppress(Exception):
        if (priority := int(metadata.get(PRIORITY, 0))) != task.priority:
            task = task.using(priority=priority)
        if RUN_AFTER in metadata:
            task = task.using(run_after=datetime.fromisoformat(metadata[RUN_AFTER]))
    return task


def failure(code: str, message: str) -> dict[str, Any]:
    """Returns the fields of a result whose task has failed without an exception."""
    error = task_error(common_pb2.JobError(code=code, message=message))
    return {"status": TaskResultStatus.FAILED, "errors": [error], "finished_at": timezone.now()}


def history(job: common_pb2.Job) -> dict[str, Any]:
    status = _STATUSES.get(STATES.get(job.state, ""), TaskResultStatus.READY)
    errors = [attempt.error for attempt in job.attempts if attempt.error.code]
    if status == TaskResultStatus.FAILED and (not errors or errors[-1].code != job.error.code):
        errors.append(job.error)
    # The cluster keeps only the latest attempts, and Django counts attempts by this list.
    workers = [attempt.worker for attempt in job.attempts]
    return {
        "status": status,
        "enqueued_at": to_datetime(job.created_at),
        "started_at": to_datetime(job.attempts[0].started_at if job.attempts else job.started_at),
        "last_attempted_at": to_datetime(job.started_at),
        "finished_at": to_datetime(job.finished_at),
        "errors": [task_error(error) for error in errors],
        "worker_ids": [""] * (job.attempt - len(workers)) + workers,
    }


def task_error(error: common_pb2.JobError) -> TaskError:
    """The stack of a Python worker ends with the path of the class. Errors of the cluster have none."""
    path = error.stack.rpartition("\n")[2]
    if "." in path and " " not in path:
        return TaskError(exception_class_path=path, traceback=f"{error.stack}: {error.message}\n")
    return TaskError(exception_class_path="gearmesh.JobFailed", traceback=f"{error.code}: {error.message}\n")
