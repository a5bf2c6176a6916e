"""The application: its connection, its functions and its middleware."""

# The first form of a handler that matches decides.
# mypy: disable-error-code="overload-overlap, overload-cannot-match"

import contextlib
import inspect
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Mapping, Sequence
from functools import partial, update_wrapper
from typing import Any, Concatenate, ParamSpec, Protocol, Self, TypeVar, Unpack, overload

from gearmesh import _schedules
from gearmesh._batch import BatchContext, BatchJob
from gearmesh._client import Client
from gearmesh._context import Context
from gearmesh._failed_job import FailedJob
from gearmesh._function import Function, FunctionOfArguments
from gearmesh._group import Group
from gearmesh._handler import Definition, Handlers
from gearmesh._job import Job, JobInfo
from gearmesh._limits import Limit, LimitInfo, delete_limit, list_limits, set_limit
from gearmesh._listing import Filter, pages
from gearmesh._options import Options, merged
from gearmesh._outbox import TABLE, table_name
from gearmesh._schedules import Schedule, ScheduleChanges
from gearmesh._settings import TLS, Token, resolve
from gearmesh._steps.steps import Steps
from gearmesh._submit import Submission
from gearmesh._threads import in_thread
from gearmesh._values import Seconds, optional_duration, seconds, text, whole
from gearmesh.v1.group_pb2 import CreateGroupRequest

In = TypeVar("In")
Out = TypeVar("Out")
Second = TypeVar("Second")
P = ParamSpec("P")
Async = Coroutine[Any, Any, Out]
Jobs = list[BatchJob[In]]
Entries = Sequence[Out | BaseException]
OnFailure = Function[FailedJob, Any] | str | None
AroundSubmit = TypeVar("AroundSubmit", bound=Callable[[Submission], Iterator[None]])
AroundHandler = TypeVar("AroundHandler", bound=Callable[[Context], Iterator[None]])
AroundProcess = TypeVar("AroundProcess", bound=Callable[[], Iterator[None] | AsyncIterator[None]])


class Decorator(Protocol):
    """The forms that a handler can have."""

    @overload
    def __call__(self, handler: Callable[[In, Context], Async[Out]], /) -> Function[In, Out]: ...
    @overload
    def __call__(self, handler: Callable[[In, Context], Out], /) -> Function[In, Out]: ...
    @overload
    def __call__(self, handler: Callable[[In, Steps], Async[Out]], /) -> Function[In, Out]: ...
    @overload
    def __call__(self, handler: Callable[[In, Steps], Out], /) -> Function[In, Out]: ...
    @overload
    def __call__(
        self, handler: Callable[Concatenate[In, Second, P], Async[Out]], /
    ) -> FunctionOfArguments[Out]: ...
    @overload
    def __call__(self, handler: Callable[Concatenate[In, Second, P], Out], /) -> FunctionOfArguments[Out]: ...
    @overload
    def __call__(self, handler: Callable[[In], Async[Out]], /) -> Function[In, Out]: ...
    @overload
    def __call__(self, handler: Callable[[In], Out], /) -> Function[In, Out]: ...
    @overload
    def __call__(self, handler: Callable[[], Async[Out]], /) -> Function[None, Out]: ...
    @overload
    def __call__(self, handler: Callable[[], Out], /) -> Function[None, Out]: ...
    @overload
    def __call__(self, handler: Callable[..., Async[Out]], /) -> FunctionOfArguments[Out]: ...
    @overload
    def __call__(self, handler: Callable[..., Out], /) -> FunctionOfArguments[Out]: ...


class BatchDecorator(Protocol):
    """The forms that a batch handler can have."""

    @overload
    def __call__(self, handler: Callable[[Jobs[In]], Async[Entries[Out]]], /) -> Function[In, Out]: ...
    @overload
    def __call__(self, handler: Callable[[Jobs[In]], Entries[Out]], /) -> Function[In, Out]: ...
    @overload
    def __call__(
        self, handler: Callable[[Jobs[In], BatchContext], Async[Entries[Out]]], /
    ) -> Function[In, Out]: ...
    @overload
    def __call__(self, handler: Callable[[Jobs[In], BatchContext], Entries[Out]], /) -> Function[In, Out]: ...


class App(Client):
    """Functions, and the cluster that runs them. Connects at its first use in each process.

    It reads the same environment variables as the command `gearmesh`; with `endpoints`, only the namespace.
    `token` may be a function, which is called again when the token expires. `timeout` limits the time for
    which a call searches for a node that answers. `outbox_table` is for `submit_in_transaction`.
    """

    def __init__(
        self,
        endpoints: str | Sequence[str] | None = None,
        *,
        namespace: str | None = None,
        token: Token | None = None,
        tls: TLS | None = None,
        timeout: Seconds = 30,
        outbox_table: str = TABLE,
    ) -> None:
        super().__init__(partial(resolve, endpoints, namespace, token, tls, seconds("timeout", timeout)))
        if endpoints is not None:
            self._settings()
        self._outbox_table = table_name("outbox_table", outbox_table)
        self._handlers = Handlers()

    def function(
        self,
        name: str,
        *,
        concurrency: int | None = None,
        on_failure: OnFailure = None,
        **options: Unpack[Options],
    ) -> Decorator:
        """Decorator that defines a function by its handler. The annotations give the types.

        `options` are the defaults of its jobs, also of those that are submitted by name.
        `concurrency` limits its jobs in each worker. `on_failure` is another function, or its name,
        which gets one job with a `FailedJob` for each job that fails for good.
        """
        if callable(name):
            raise TypeError('name: expected the name of the function, as in @app.function("mail/send")')
        function = self._function(Definition(text("name", name)), concurrency, on_failure, options)

        def decorate(handler: Callable[..., Any], /) -> Any:
            function.handle(handler)
            return update_wrapper(function, handler, updated=())

        return decorate

    def batch(
        self,
        name: str,
        *,
        size: int,
        wait: Seconds,
        concurrency: int | None = None,
        on_failure: OnFailure = None,
        **options: Unpack[Options],
    ) -> BatchDecorator:
        """Like `function`, for a handler that takes `list[BatchJob[Input]]`, and optionally a `BatchContext`.

        The handler returns one result or exception for each job, in their order. If it raises or returns
        anything else, all attempts fail, and are retried in smaller batches. A batch starts with `size` jobs,
        up to 10,000, or `wait` after its first one. The function has slots of its own, and `concurrency` counts
        batches. `run_timeout` counts from the start of a batch, and replaces the timeouts of single jobs.
        """
        function = self._function(Definition(text("name", name)), concurrency, on_failure, options)
        handle = function.handle_batch(size=size, wait=wait)

        def decorate(handler: Callable[..., Any], /) -> Any:
            return update_wrapper(function, handle(handler), updated=())

        return decorate

    @overload
    def declare(
        self,
        name: str,
        input: type[In],
        result: type[Out],
        *,
        concurrency: int | None = None,
        on_failure: OnFailure = None,
        **options: Unpack[Options],
    ) -> Function[In, Out]: ...
    @overload
    def declare(
        self,
        name: str,
        input: Any = Any,
        result: Any = Any,
        *,
        concurrency: int | None = None,
        on_failure: OnFailure = None,
        **options: Unpack[Options],
    ) -> Function[Any, Any]: ...
    def declare(
        self,
        name: str,
        input: Any = Any,
        result: Any = Any,
        *,
        concurrency: int | None = None,
        on_failure: OnFailure = None,
        **options: Unpack[Options],
    ) -> Function[Any, Any]:
        """Defines a function whose handler is in another module, program or language."""
        return self._function(Definition(text("name", name), input, result), concurrency, on_failure, options)

    def job(self, id: str) -> Job[Any]:
        """Returns a job of any function. Its result is decoded by its media type. Makes no call."""
        return Job(self, text("id", id), None)

    def jobs(self, *, newest_first: bool = False, **filter: Unpack[Filter]) -> Iterator[JobInfo]:
        """Yields the jobs that match, page by page. `job(id).info()` adds attempts, steps and logs."""
        for page in pages(self._transport(), filter, newest_first):
            yield from page

    async def ajobs(self, *, newest_first: bool = False, **filter: Unpack[Filter]) -> AsyncIterator[JobInfo]:
        found = pages(self._transport(), filter, newest_first)
        while (page := await in_thread(lambda: next(found, None))) is not None:
            for job in page:
                yield job

    def group(
        self,
        id: str | None = None,
        *,
        name: str = "",
        parent: Group | None = None,
        keep: bool = False,
        fail_fast: bool = False,
        idle_timeout: Seconds | None = None,
        retention: Seconds | None = None,
    ) -> Group:
        """Returns a new or existing group. Makes no call. `Context.inputs` needs a group with `keep`."""
        request = CreateGroupRequest(
            group_id=self._transport().new_id() if id is None else text("id", id),
            name=name,
            parent_id=None if parent is None else parent.id,
            keep=keep,
            fail_fast=fail_fast,
            idle_timeout=optional_duration("idle_timeout", idle_timeout),
            retention=optional_duration("retention", retention),
        )
        return Group(self, request)

    def apply_schedules(
        self,
        name: str,
        schedules: Mapping[str, Schedule],
        *,
        dry_run: bool = False,
        allow_empty: bool = False,
    ) -> ScheduleChanges:
        """Creates, changes and deletes schedules so that the set `name` equals `schedules`."""
        return _schedules.apply(self._transport(), name, schedules, dry_run, allow_empty)

    async def aapply_schedules(
        self,
        name: str,
        schedules: Mapping[str, Schedule],
        *,
        dry_run: bool = False,
        allow_empty: bool = False,
    ) -> ScheduleChanges:
        return await in_thread(
            partial(_schedules.apply, self._transport(), name, schedules, dry_run, allow_empty)
        )

    def set_limit(self, name: str, **changes: Unpack[Limit]) -> None:
        """Creates or changes a shared limit. Its counts stay, so each process may repeat the call."""
        set_limit(self._transport(), name, changes)

    async def aset_limit(self, name: str, **changes: Unpack[Limit]) -> None:
        await in_thread(lambda: self.set_limit(name, **changes))

    def limits(self) -> list[LimitInfo]:
        """Returns the shared limits with their current use, sorted by name."""
        return list_limits(self._transport())

    async def alimits(self) -> list[LimitInfo]:
        return await in_thread(self.limits)

    def delete_limit(self, name: str) -> None:
        """Deletes a shared limit. Its functions keep their own limits."""
        delete_limit(self._transport(), name)

    async def adelete_limit(self, name: str) -> None:
        await in_thread(lambda: self.delete_limit(name))

    def around_submit(self, middleware: AroundSubmit) -> AroundSubmit:
        """Decorator for a generator that yields once, during a submission. The first is the outermost."""
        self._submit_middleware.append(_context_manager(middleware))
        return middleware

    def around_handler(self, middleware: AroundHandler) -> AroundHandler:
        """Decorator for a generator that yields once, while a handler runs. The first is the outermost."""
        self._handlers.middleware.append(_context_manager(middleware))
        return middleware

    def around_process(self, hook: AroundProcess) -> AroundProcess:
        """Decorator for a generator that yields once, while a process runs handlers.

        An `async` generator runs on the event loop of the handlers.
        """
        if inspect.isasyncgenfunction(hook):
            self._handlers.process_hooks.append(contextlib.asynccontextmanager(hook))
        elif inspect.isgeneratorfunction(hook):
            self._handlers.process_hooks.append(contextlib.contextmanager(hook))
        else:
            raise TypeError("a hook must be a function with one yield, between its start and its stop")
        return hook

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _function(
        self, definition: Definition, concurrency: int | None, on_failure: OnFailure, options: Options
    ) -> Function[Any, Any]:
        if concurrency is not None:
            definition.concurrency = whole("concurrency", concurrency, 1, 1_000_000)
        if on_failure is not None:
            name = on_failure.name if isinstance(on_failure, Function) else on_failure
            if not isinstance(name, str) or not name:
                expected = "the result of app.function or app.declare, or a name that is not empty"
                raise TypeError(f"on_failure: expected {expected}, not {name!r}")
            if name == definition.name:
                raise ValueError(f"on_failure: expected another function than {name} itself")
            definition.on_failure = name
        return Function(self, self._handlers, definition, merged({}, options))


def _context_manager(
    middleware: Callable[[In], Iterator[None]],
) -> Callable[[In], contextlib.AbstractContextManager[None]]:
    if not inspect.isgeneratorfunction(middleware):
        raise TypeError("middleware must be a plain function with one yield, also for async handlers")
    return contextlib.contextmanager(middleware)
