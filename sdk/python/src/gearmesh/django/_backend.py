"""Enqueues tasks as jobs, and reads their results."""

# The classes of Django are generic only for type checkers.
from __future__ import annotations

import re
from datetime import datetime
from typing import Any, ParamSpec, TypeVar

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.tasks import Task, TaskResult, TaskResultStatus
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.base import TaskError
from django.tasks.exceptions import TaskResultDoesNotExist
from django.tasks.signals import task_enqueued
from django.utils import timezone
from django.utils.json import normalize_json

from gearmesh import App, Function, GearmeshError, Options
from gearmesh._codec import untyped
from gearmesh._job import STATES, read_job
from gearmesh._options import Template, merged
from gearmesh._payloads import download
from gearmesh._values import to_datetime
from gearmesh.django._tasks import Call, find, function_name
from gearmesh.v1 import common_pb2, payloads_pb2

P = ParamSpec("P")
R = TypeVar("R")

_CONNECTION = ("ENDPOINTS", "NAMESPACE", "TOKEN", "TLS", "TIMEOUT")
_OPTIONS = (*_CONNECTION, "MODULES", "JOB_OPTIONS", "TASK_OPTIONS")
_STATUSES: dict[str, Any] = {
    "running": TaskResultStatus.RUNNING,
    "succeeded": TaskResultStatus.SUCCESSFUL,
    "failed": TaskResultStatus.FAILED,
    "cancelled": TaskResultStatus.FAILED,
    "expired": TaskResultStatus.FAILED,
}


class _Shared:
    """State of one entry of the setting TASKS. Django creates a backend for each thread, and all share it."""

    def __init__(self, options: dict[str, Any]) -> None:
        for name in options:
            if name not in _OPTIONS:
                raise TypeError(f"{name}: unknown option; expected {', '.join(_OPTIONS)}")
        if isinstance(options.get("MODULES"), str):
            raise TypeError("MODULES: expected a list of names")
        self.options = options
        self.app = App(**{name.lower(): options[name] for name in _CONNECTION if name in options})
        self.functions: dict[str, Function[Call, Any]] = {}
        # Django's own backends run a task once.
        self.job_options = merged({"attempts": 1}, options.get("JOB_OPTIONS", {}))
        self.task_options = {
            path: merged(self.job_options, given) for path, given in options.get("TASK_OPTIONS", {}).items()
        }
        for checked in (self.job_options, *self.task_options.values()):
            Template("", checked)


_shared: dict[str, _Shared] = {}


class Backend(BaseTaskBackend):
    """The job of a task calls the function `QUEUE/MODULE.NAME` with `{"args": [...], "kwargs": {...}}`."""

    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = True

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        if alias not in _shared or _shared[alias].options != self.options:
            try:
                _shared[alias] = _Shared(self.options)
            except (TypeError, ValueError) as error:
                raise ImproperlyConfigured(f"TASKS[{alias!r}]['OPTIONS']: {error}") from error
        self._shared = _shared[alias]

    @property
    def app(self) -> App:
        """The app behind this backend, for middleware, typed functions and `gearmesh.testing`."""
        return self._shared.app

    def enqueue(self, task: Task[P, R], args: Any, kwargs: Any) -> TaskResult[P, R]:
        function, call = self._prepare(task, args, kwargs)
        result = self._result(task, function.submit(call).id, call, enqueued_at=timezone.now())
        task_enqueued.send(type(self), task_result=result)
        return result

    async def aenqueue(self, task: Task[P, R], args: Any, kwargs: Any) -> TaskResult[P, R]:
        function, call = self._prepare(task, args, kwargs)
        result = self._result(task, (await function.asubmit(call)).id, call, enqueued_at=timezone.now())
        await task_enqueued.asend(type(self), task_result=result)
        return result

    def get_result(self, result_id: str) -> TaskResult[..., Any]:
        if not re.fullmatch(r"[0-9A-Za-z]{26}", str(result_id)):
            raise TaskResultDoesNotExist(result_id)
        try:
            job = read_job(self.app._transport(), result_id)
        except GearmeshError as error:
            if error.reason in ("NOT_FOUND", "INVALID_FIELD"):
                raise TaskResultDoesNotExist(result_id) from error
            raise
        queue, _, path = job.function.rpartition("/")
        task = find(path, self.options.get("MODULES", ()))
        if task is None or (self.queues and queue not in self.queues):
            raise TaskResultDoesNotExist(f"{result_id} is a job of {job.function}, which is not a task")
        task = task.using(queue_name=queue, backend=self.alias)
        payload = self._content(job, job.payload, job.payload_blob, payloads_pb2.PAYLOAD_PART_PAYLOAD)
        call = self._function(task, queue)._definition.input.decode(
            payload, job.content_type, "the arguments"
        )
        result = self._result(task, job.id, call, **_history(job))
        if result.status == TaskResultStatus.SUCCESSFUL:
            data = self._content(job, job.result, job.result_blob, payloads_pb2.PAYLOAD_PART_RESULT)
            value = untyped().decode(data, job.result_content_type, "the return value")
            object.__setattr__(result, "_return_value", value)
        return result

    def _content(
        self, job: common_pb2.Job, data: bytes, blob: common_pb2.Blob, part: payloads_pb2.PayloadPart
    ) -> bytes:
        return download(self.app._transport(), job.id, part, blob) if blob.size else data

    def _function(self, task: Task[..., Any], queue: str) -> Function[Call, Any]:
        name, shared = function_name(queue, task), self._shared
        if name not in shared.functions:
            options = shared.task_options.get(task.module_path, shared.job_options)
            shared.functions[name] = self.app.declare(name, Call, Any, **options)
        return shared.functions[name]

    def _prepare(self, task: Task[..., Any], args: Any, kwargs: Any) -> tuple[Function[Call, Any], Call]:
        self.validate_task(task)
        options: Options = {}
        if task.priority:
            options["priority"] = "high" if task.priority > 0 else "low"
        if task.run_after is not None:
            is_aware = timezone.is_aware(task.run_after)
            options["run_at"] = task.run_after if is_aware else timezone.make_aware(task.run_after)
        function = self._function(task, task.queue_name)
        call = Call(
            [normalize_json(value) for value in args], {k: normalize_json(v) for k, v in kwargs.items()}
        )
        return (function.using(**options) if options else function), call

    def _result(self, task: Task[P, R], job_id: str, call: Call, **known: Any) -> TaskResult[P, R]:
        fields: dict[str, Any] = {"status": TaskResultStatus.READY, "errors": [], "worker_ids": []}
        fields |= dict.fromkeys(("enqueued_at", "started_at", "last_attempted_at", "finished_at"))
        for name, value in known.items():
            is_converted = isinstance(value, datetime) and timezone.is_aware(value) and not settings.USE_TZ
            fields[name] = timezone.make_naive(value) if is_converted else value
        return TaskResult(
            task=task, id=job_id, args=call.args, kwargs=call.kwargs, backend=self.alias, **fields
        )


def _history(job: common_pb2.Job) -> dict[str, Any]:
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
        "errors": [_task_error(error) for error in errors],
        "worker_ids": [""] * (job.attempt - len(workers)) + workers,
    }


def _task_error(error: common_pb2.JobError) -> TaskError:
    """The stack of a Python worker ends with the path of the class. Errors of the cluster have none."""
    path = error.stack.rpartition("\n")[2]
    if "." in path and " " not in path:
        return TaskError(exception_class_path=path, traceback=f"{error.stack}: {error.message}\n")
    return TaskError(exception_class_path="gearmesh.JobFailed", traceback=f"{error.code}: {error.message}\n")
