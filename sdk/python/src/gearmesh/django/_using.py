"""Options of Gearmesh for one call of a task, and their meaning under Django's other backends."""

# The classes of Django are generic only for type checkers.
from __future__ import annotations

import time
from collections.abc import Sequence
from contextvars import ContextVar
from typing import Any, Generic, cast

from asgiref.sync import sync_to_async

from gearmesh import After, Context, Options
from gearmesh._codec import exactly
from gearmesh._context import current
from gearmesh._detached import Detached
from gearmesh._options import Template, merged
from gearmesh._values import ulids
from gearmesh.django._api import Task, TaskResult, TaskResultStatus, signals
from gearmesh.django._backend import Backend, get_app
from gearmesh.django._results import P, R, failure, new_result
from gearmesh.django._tasks import Call, function_name
from gearmesh.v1 import common_pb2, worker_pb2

#: Predecessors of the task that another backend is about to run.
_predecessors: ContextVar[Sequence[TaskResult[..., Any]]] = ContextVar("gearmesh_predecessors", default=())
#: Contexts that the running tasks of other backends have replaced, innermost last.
_outer: ContextVar[tuple[Context | None, ...]] = ContextVar("gearmesh_outer", default=())


def using(task: Task[P, R], **options: Any) -> TaskWithOptions[P, R]:
    """Returns the task with options of `Function.using`. `after` and `After` also take results of tasks."""
    if not isinstance(task, Task):
        raise TypeError(f"task: expected a function with the decorator @task, not {task!r}")
    return TaskWithOptions(task, options)


class TaskWithOptions(Generic[P, R]):
    def __init__(self, task: Task[P, R], options: dict[str, Any]) -> None:
        self._task = task
        self._results: list[tuple[TaskResult[..., Any], str]] = []
        if (after := options.get("after")) is not None:
            options["after"] = [*map(self._condition, after if isinstance(after, list | tuple) else [after])]
        self._options = cast(Options, options)
        Template("", merged({}, self._options))

    def enqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> TaskResult[P, R]:
        backend = self._task.get_backend()
        if isinstance(backend, Backend):
            return backend.enqueue(self._task, args, kwargs, self._options)
        for result, on in self._results:
            end = "failed" if result.status == TaskResultStatus.FAILED else "succeeded"
            if result.is_finished and on.replace("undo", "failed") not in ("ended", end):
                skipped = failure("SKIPPED", f"task {result.id} has {end}")
                return new_result(self._task, ulids(time.time(), 1)[0], Call([*args], kwargs), **skipped)
        token = _predecessors.set([result for result, _ in self._results])
        try:
            return self._task.enqueue(*args, **kwargs)
        finally:
            _predecessors.reset(token)

    async def aenqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> TaskResult[P, R]:
        return await sync_to_async(lambda: self.enqueue(*args, **kwargs))()

    def _condition(self, given: Any) -> Any:
        on: Any
        result, on = (given.predecessor, given.on) if isinstance(given, After) else (given, "succeeded")
        if on == "each":
            raise ValueError("after.on: each needs a typed function; a task can enqueue one for each element")
        if not isinstance(result, TaskResult):
            return given
        self._results.append((result, on))
        return After(get_app(self._task.backend).job(result.id), on)


def _enter(sender: type, task_result: TaskResult[..., Any], **_: Any) -> None:
    """Makes `current_context` work in the tasks of other backends."""
    if not issubclass(sender, Backend):
        _outer.set((*_outer.get(), current.get()))
        task, inputs = task_result.task, [*map(_input, _predecessors.get())]
        current.set(Detached(function_name(task.queue_name, task), task_result.id, inputs))
        _predecessors.set(())


def _leave(sender: type, **_: Any) -> None:
    if not issubclass(sender, Backend) and (outer := _outer.get()):
        current.set(outer[-1])
        _outer.set(outer[:-1])


def _input(result: TaskResult[..., Any]) -> worker_pb2.Input:
    wire = worker_pb2.Input(job_id=result.id, function=function_name(result.task.queue_name, result.task))
    if result.status == TaskResultStatus.SUCCESSFUL:
        wire.state = common_pb2.JOB_STATE_SUCCEEDED
        wire.result, wire.result_content_type = exactly(Any).result(result.return_value, "the return value")
    elif result.errors:
        wire.state = common_pb2.JOB_STATE_FAILED
        wire.error.code = result.errors[-1].exception_class_path.rpartition(".")[2]
        wire.error.stack = result.errors[-1].traceback
    return wire


signals.task_started.connect(_enter)
signals.task_finished.connect(_leave)
