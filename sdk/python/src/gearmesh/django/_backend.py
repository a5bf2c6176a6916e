"""Enqueues tasks as jobs, and reads their results."""

# The classes of Django are generic only for type checkers.
from __future__ import annotations

from typing import Any, cast

from asgiref.sync import sync_to_async
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db import connections
from django.utils import timezone

from gearmesh import App, Function, GearmeshError, Options
from gearmesh._codec import exactly
from gearmesh._job import read_job
from gearmesh._options import Template, merged
from gearmesh._outbox_row import ULID
from gearmesh._payloads import download
from gearmesh._settings import Settings
from gearmesh._steps.replay import transaction_checks
from gearmesh._submit import Submitter
from gearmesh.django import _outbox
from gearmesh.django._api import (
    BaseTaskBackend,
    Task,
    TaskResult,
    TaskResultDoesNotExist,
    TaskResultStatus,
    normalize_json,
    signals,
    task_backends,
)
from gearmesh.django._results import (
    PRIORITY,
    RUN_AFTER,
    P,
    R,
    as_enqueued,
    history,
    new_result,
    return_value,
    update,
)
from gearmesh.django._tasks import Call, find, function_name
from gearmesh.v1 import common_pb2, payloads_pb2

_APP_OPTIONS = ("ENDPOINTS", "NAMESPACE", "TOKEN", "TLS", "TIMEOUT", "OUTBOX_TABLE")
_OPTIONS = (*_APP_OPTIONS, "MODULES", "JOB_OPTIONS", "TASK_OPTIONS", "OUTBOX", "SCHEDULES")


def _is_atomic(connection: Any) -> bool:
    """Ignores the transaction around a test, as `atomic(durable=True)` does."""
    return any(not block._from_testcase for block in connection.atomic_blocks)


transaction_checks.append(
    lambda: settings.configured and any(map(_is_atomic, connections.all(initialized_only=True)))
)


class _App(App):
    """Rejects a call that would bypass the backend or the outbox of its entry of TASKS."""

    def __init__(self, alias: str, options: dict[str, Any]) -> None:
        super().__init__(**{name.lower(): options[name] for name in _APP_OPTIONS if name in options})
        self._alias, self._outbox, self._resolve = alias, options.get("OUTBOX"), self._settings
        self._settings = self._checked_settings

    def _checked_settings(self) -> Settings:
        self._check_backend()
        return self._resolve()

    def _submitter(self) -> Submitter:
        # `record` and `local_node` replace the settings.
        if self._settings == self._checked_settings:
            self._check_backend()
        return super()._submitter()

    def _check_backend(self) -> None:
        if self._alias in task_backends and not isinstance(backend := task_backends[self._alias], Backend):
            raise RuntimeError(
                f"TASKS[{self._alias!r}] has the backend {type(backend).__name__}, so get_app() calls no "
                "cluster: use gearmesh.testing.record or local_node, or a gearmesh.App of your own"
            )

    def _before_submit(self, function: str) -> None:
        if self._outbox is None:
            return
        database = connections[self._outbox]
        is_manual = database.connection is not None and not (database.autocommit or database.in_atomic_block)
        if is_manual or _is_atomic(database):
            raise RuntimeError(
                f"the job of {function} would run even if the transaction rolls back: use "
                "submit_in_transaction(connection, ...), or submit it outside the transaction"
            )

    async def _abefore_submit(self, function: str) -> None:
        # The transaction around `async_to_sync` belongs to the thread of its caller.
        if self._outbox is not None:
            await sync_to_async(self._before_submit)(function)


class _Shared:
    """State of one entry of the setting TASKS. Django creates a backend for each thread, and all share it."""

    def __init__(self, alias: str, options: dict[str, Any]) -> None:
        for name in options:
            if name not in _OPTIONS:
                raise TypeError(f"{name}: unknown option; expected {', '.join(_OPTIONS)}")
        if isinstance(options.get("MODULES"), str):
            raise TypeError("MODULES: expected a list of names")
        #: Alias of the database with the outbox.
        self.outbox: str | None = options.get("OUTBOX")
        if self.outbox is not None and self.outbox not in settings.DATABASES:
            raise ValueError(f"OUTBOX: expected a key of DATABASES, such as 'default', not {self.outbox!r}")
        self.options = options
        self.app = _App(alias, options)
        self.functions: dict[str, Function[Call, Any]] = {}
        common = dict(options.get("JOB_OPTIONS", {}))
        tasks = {path: dict(given) for path, given in options.get("TASK_OPTIONS", {}).items()}
        self.on_failure = common.pop("on_failure", None)
        self.task_on_failure = {
            path: given.pop("on_failure", self.on_failure) for path, given in tasks.items()
        }
        # Django's own backends run a task once.
        self.job_options = merged({"attempts": 1}, cast(Options, common))
        self.task_options = {
            path: merged(self.job_options, cast(Options, given)) for path, given in tasks.items()
        }
        for checked in (self.job_options, *self.task_options.values()):
            Template("", checked)


_shared: dict[str, _Shared] = {}


def get_app(alias: str = "default") -> App:
    """Returns the app of an entry of TASKS, also if the settings of a test give it another backend."""
    backend = task_backends[alias]
    if isinstance(backend, Backend):
        return backend.app
    return (_shared.get(alias) or _shared.setdefault(alias, _Shared(alias, {}))).app


class Backend(BaseTaskBackend):
    """The job of a task calls the function `QUEUE/MODULE.NAME` with `{"args": [...], "kwargs": {...}}`."""

    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = True

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        if unknown := params.keys() - {"BACKEND", "QUEUES", "OPTIONS"}:
            raise ImproperlyConfigured(
                f"TASKS[{alias!r}]: {min(unknown)}: unknown option; expected BACKEND, QUEUES, OPTIONS"
            )
        if alias not in _shared or _shared[alias].options != self.options:
            try:
                _shared[alias] = _Shared(alias, self.options)
            except (TypeError, ValueError) as error:
                raise ImproperlyConfigured(f"TASKS[{alias!r}]['OPTIONS']: {error}") from error
        self._shared = _shared[alias]

    @property
    def app(self) -> App:
        """The app behind this backend, for middleware, typed functions and `gearmesh.testing`."""
        return self._shared.app

    def enqueue(
        self, task: Task[P, R], args: Any, kwargs: Any, options: Options | None = None
    ) -> TaskResult[P, R]:
        function, call = self._prepare(task, args, kwargs, options)
        outbox = self._shared.outbox
        result_id = function.submit(call).id if outbox is None else _outbox.insert(outbox, function, call)
        result = new_result(task, result_id, call, backend=self.alias, enqueued_at=timezone.now())
        signals.task_enqueued.send(type(self), task_result=result)
        return result

    async def aenqueue(self, task: Task[P, R], args: Any, kwargs: Any) -> TaskResult[P, R]:
        if self._shared.outbox is not None:
            return await sync_to_async(lambda: self.enqueue(task, args, kwargs))()
        function, call = self._prepare(task, args, kwargs, None)
        job = await function.asubmit(call)
        result = new_result(task, job.id, call, backend=self.alias, enqueued_at=timezone.now())
        await signals.task_enqueued.asend(type(self), task_result=result)
        return result

    def get_result(self, result_id: str) -> TaskResult[..., Any]:
        job = self._job(result_id) if ULID.fullmatch(str(result_id)) else None
        if job is None:
            raise TaskResultDoesNotExist(result_id)
        queue, _, path = job.function.rpartition("/")
        task = find(path, self.options.get("MODULES", ()))
        if task is None or (self.queues and queue not in self.queues):
            raise TaskResultDoesNotExist(f"{result_id} is a job of {job.function}, which is not a task")
        task = as_enqueued(task.using(queue_name=queue, backend=self.alias), job.metadata)
        payload = self._content(job, job.payload, job.payload_blob, payloads_pb2.PAYLOAD_PART_PAYLOAD)
        result = new_result(task, result_id, Call.decode(payload), **history(job))
        if result.status == TaskResultStatus.SUCCESSFUL:
            data = self._content(job, job.result, job.result_blob, payloads_pb2.PAYLOAD_PART_RESULT)
            update(result, _return_value=return_value(data, job.result_content_type))
        return result

    def _job(self, result_id: str) -> common_pb2.Job | None:
        outbox = self._shared.outbox
        if outbox is None:
            return self._read(result_id)
        # The table comes first, because the relay deletes a row after it has submitted the job.
        if job := _outbox.waiting(outbox, self.app._outbox_table, result_id) or self._read(result_id):
            return job
        renewed = next(self.app.jobs(metadata={_outbox.RESULT_ID: result_id}, newest_first=True), None)
        return None if renewed is None else self._read(renewed.id)

    def _read(self, job_id: str) -> common_pb2.Job | None:
        try:
            return read_job(self.app._transport(), job_id)
        except GearmeshError as error:
            if error.reason == "NOT_FOUND":
                return None
            raise

    def _content(
        self, job: common_pb2.Job, data: bytes, blob: common_pb2.Blob, part: payloads_pb2.PayloadPart
    ) -> bytes:
        return download(self.app._transport(), job.id, part, blob) if blob.size else data

    def _function(self, task: Task[..., Any], queue: str) -> Function[Call, Any]:
        name, shared = function_name(queue, task), self._shared
        if name not in shared.functions:
            options = shared.task_options.get(task.module_path, shared.job_options)
            on_failure = shared.task_on_failure.get(task.module_path, shared.on_failure)
            function = self.app.declare(name, Call, Any, on_failure=on_failure, **options)
            function._definition.input, function._definition.result = exactly(Call), exactly(Any)
            shared.functions[name] = function
        return shared.functions[name]

    def _prepare(
        self, task: Task[..., Any], args: Any, kwargs: Any, options: Options | None
    ) -> tuple[Function[Call, Any], Call]:
        self.validate_task(task)
        function = self._function(task, task.queue_name)
        if task.priority:
            metadata = {PRIORITY: str(int(task.priority))}
            function = function.using(priority="high" if task.priority > 0 else "low", metadata=metadata)
        if (at := task.run_after) is not None:
            run_at = at if timezone.is_aware(at) else timezone.make_aware(at)
            function = function.using(run_at=run_at, metadata={RUN_AFTER: at.isoformat()})
        return (function.using(**options) if options else function), _normalized(task, Call(args, kwargs))


def _normalized(task: Task[..., Any], call: Call) -> Call:
    """Adds the name of the argument to the error of Django."""
    try:
        return Call([*map(normalize_json, call.args)], {k: normalize_json(v) for k, v in call.kwargs.items()})
    except (TypeError, ValueError):
        for name, value in (*enumerate(call.args), *call.kwargs.items()):
            try:
                normalize_json(value)
            except (TypeError, ValueError) as error:
                raise type(error)(f"argument {name} of {task.module_path}: {error}") from None
        raise
