"""A typed function, through which callers submit jobs."""

import asyncio
import contextlib
import functools
import inspect
from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any, Generic, Self, TypeVar, Unpack, cast

from gearmesh import _outbox
from gearmesh._batch import Batching
from gearmesh._client import Client
from gearmesh._codec import Codec
from gearmesh._context import Context, current
from gearmesh._detached import Detached, made_current
from gearmesh._errors import BatchError
from gearmesh._handler import Arguments, Definition, Handlers
from gearmesh._job import Job, deadline_of
from gearmesh._messages import send_message, send_signal, start_request
from gearmesh._options import Options, Template, merged
from gearmesh._outbox_row import Row, row_of
from gearmesh._policy import Policy
from gearmesh._run import Run
from gearmesh._schedules import Schedule, Timing
from gearmesh._steps.steps import Steps
from gearmesh._submit import Submission, wrapped
from gearmesh._threads import in_thread
from gearmesh._values import Seconds, key_text, text
from gearmesh.v1.job_pb2 import JobSpec

In = TypeVar("In")
Out = TypeVar("Out")
H = TypeVar("H", bound=Callable[..., Any])

#: An input that the caller has omitted.
_NONE: Any = Arguments((), {})


def takes_arguments(*own: str, leading: int = 0) -> Callable[[H], H]:
    """Lets a method with one input take the arguments of the handler in its place.

    `own` are the keywords of the method itself, and `leading` is the number of its parameters before the input.
    """

    def decorate(method: Any) -> Any:
        def call(function: "Function[Any, Any]", /, *args: Any, **kwargs: Any) -> Any:
            definition = function._definition
            options = {name: kwargs.pop(name) for name in own if name in kwargs}
            is_one = len(args) == leading + 1 and not kwargs
            if is_one and (not definition.has_several or type(args[-1]) is Arguments):
                return method(function, *args, **options)
            given = Arguments(args[leading:], kwargs)
            if options and definition.has_several:
                for name in list(definition.signature.inputs.parameters)[len(given.args) :]:
                    if name in options:
                        raise TypeError(f"{name}: also a parameter of {function.name}; pass that by position")
            return method(function, *args[:leading], given, **options)

        async def acall(*args: Any, **kwargs: Any) -> Any:
            return await call(*args, **kwargs)

        return functools.wraps(method)(acall if inspect.iscoroutinefunction(method) else call)

    return decorate


class Function(Generic[In, Out]):
    """Result of `App.function` or `App.declare`. Each method that waits has a variant for asyncio."""

    def __init__(self, client: Client, handlers: Handlers, definition: Definition, options: Options) -> None:
        self._client = client
        self._handlers = handlers
        self._definition = definition
        self._options = options
        self._template = Template(definition.name, options)

    @property
    def name(self) -> str:
        return self._definition.name

    @property
    def _result_codec(self) -> Codec:
        return self._definition.result

    def __repr__(self) -> str:
        return f"<Function {self.name}>"

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        """Calls the handler here, without a job or middleware. The context may be omitted."""
        definition = self._definition
        handler = definition.handler
        if handler is None:
            raise TypeError(f"{self.name} has no handler in this program: use submit or run")
        if definition.batching is not None:
            raise TypeError(f"{self.name} takes batches: use submit, run or gearmesh.testing.run_batch")
        signature, ctx = definition.signature, current.get() or Detached(self.name)
        if signature.steps and not any(isinstance(one, Steps) for one in (*args, *kwargs.values())):
            raise TypeError(f"{self.name} has steps: use submit, run or gearmesh.testing.run_steps")
        is_given = signature.context in kwargs or any(isinstance(one, Context) for one in args)
        if signature.context is None or is_given or len(args) > len(signature.without_context.parameters):
            call = functools.partial(handler, *args, **kwargs)
        else:
            arguments = signature.without_context.bind(*args, **kwargs).arguments
            call = functools.partial(signature.call, handler, arguments, ctx)

        async def acall() -> Any:
            with made_current(ctx):
                return await call()

        with made_current(ctx):
            return acall() if definition.is_async else call()

    def handle(self, handler: H) -> H:
        """Decorator that gives a declared function its handler."""
        return self._handle(handler, None)

    def handle_batch(self, *, size: int, wait: Seconds) -> Callable[[H], H]:
        """Decorator that gives a declared function a handler as for `App.batch`."""
        batching = Batching(size, wait)
        return lambda handler: self._handle(handler, batching)

    def _handle(self, handler: H, batching: Batching | None) -> H:
        self._definition.set_handler(handler, batching)
        self._definition.policy = Policy(self.name, self._options, self._definition.on_failure)
        self._handlers.add(self._definition)
        return handler

    def using(self, **options: Unpack[Options]) -> "Function[In, Out]":
        """Returns the same function with further options for its jobs."""
        return Function(self._client, self._handlers, self._definition, merged(self._options, options))

    @takes_arguments()
    def submit(self, input: In = _NONE, /) -> Job[Out]:
        """Returns when the job is on disk on a majority of the nodes. Raises GearmeshError."""
        return self._job(self._submit([input], atomic=False)[0])

    @takes_arguments()
    async def asubmit(self, input: In = _NONE, /) -> Job[Out]:
        """Concurrent calls share their requests, and keep their order."""
        return self._job((await self._asubmit([input], atomic=False))[0])

    def submit_many(self, inputs: Iterable[In], /, *, atomic: bool = False) -> list[Job[Out]]:
        """Submits one job for each input, in batches. With `atomic`, the cluster accepts all or none.

        Raises BatchError if a job was rejected.
        """
        return self._jobs(self._submit(inputs, atomic))

    async def asubmit_many(self, inputs: Iterable[In], /, *, atomic: bool = False) -> list[Job[Out]]:
        return self._jobs(await self._asubmit(inputs, atomic))

    @takes_arguments(leading=1)
    def submit_in_transaction(self, connection: Any, input: In = _NONE, /) -> None:
        """Inserts the job into the outbox, so that it exists only if the transaction commits.

        `connection` belongs to psycopg, SQLAlchemy or Django, and must be in a transaction.
        """
        with self._outbox_row(input) as row:
            if row is not None:
                _outbox.insert(connection, self._client._outbox_table, row)

    @takes_arguments(leading=1)
    async def asubmit_in_transaction(self, connection: Any, input: In = _NONE, /) -> None:
        with self._outbox_row(input) as row:
            if row is not None:
                await _outbox.ainsert(connection, self._client._outbox_table, row)

    @takes_arguments("timeout")
    def run(self, input: In = _NONE, /, *, timeout: Seconds | None = None) -> Out:
        """Submits a foreground job and returns its result. Raises JobFailed, or TimedOut after `timeout`."""
        spec, deadline = self._spec(input, foreground=True), deadline_of(timeout)
        self._client._before_submit(self.name)
        run = Run(self._client._submitter(), spec, deadline)
        with run.running():
            with wrapped([run.job], self._client._submit_middleware):
                run.start()
            return cast(Out, run.result(self._result_codec))

    @takes_arguments("timeout")
    async def arun(self, input: In = _NONE, /, *, timeout: Seconds | None = None) -> Out:
        await self._client._abefore_submit(self.name)
        spec, deadline = self._spec(input, foreground=True), deadline_of(timeout)
        run = Run(self._client._submitter(), spec, deadline)
        with run.running():
            with wrapped([run.job], self._client._submit_middleware):
                await run.astart()
            return cast(Out, await run.aresult(self._result_codec))

    def job(self, id: str) -> Job[Out]:
        """Returns the job of an earlier submission. Makes no call."""
        return Job(self._client, text("id", id), self._result_codec)

    def signal(self, name: str, value: Any = None, *, unique: str | int) -> str:
        """Like `Job.signal`, for the unfinished job with this unique key. Raises NOT_FOUND."""
        key = key_text("unique", unique)
        return send_signal(self._client, name, value, function=self.name, unique_key=key)

    async def asignal(self, name: str, value: Any = None, *, unique: str | int) -> str:
        return await in_thread(lambda: self.signal(name, value, unique=unique))

    def send(self, name: str, value: Any = None, *, unique: str | int, id: str | None = None) -> str:
        """Like `Job.send`, for the unfinished job with this unique key. Raises NOT_FOUND."""
        key = key_text("unique", unique)
        return send_message(self._client, name, value, id, function=self.name, unique_key=key)

    async def asend(self, name: str, value: Any = None, *, unique: str | int, id: str | None = None) -> str:
        return await in_thread(lambda: self.send(name, value, unique=unique, id=id))

    @takes_arguments("id", leading=2)
    def send_or_start(
        self, name: str, value: Any, input: In = _NONE, /, *, id: str | None = None
    ) -> Job[Out]:
        """Like `send`, to the job with the option `unique`.

        Creates that job with this input if there is none, or if it ends without reading the message.
        """
        return self._send_or_start(name, value, input, id)

    @takes_arguments("id", leading=2)
    async def asend_or_start(
        self, name: str, value: Any, input: In = _NONE, /, *, id: str | None = None
    ) -> Job[Out]:
        await self._client._abefore_submit(self.name)
        return await in_thread(lambda: self._send_or_start(name, value, input, id))

    @takes_arguments("paused", *Timing.__annotations__)
    def schedule(self, input: In = _NONE, /, *, paused: bool = False, **timing: Unpack[Timing]) -> Schedule:
        """Declares a recurring job for `App.apply_schedules`. Makes no call."""
        return Schedule(self._spec(input), timing, paused)

    @takes_arguments()
    def _input(self, input: In = _NONE, /) -> In:
        return input

    def _spec(self, input: In, *, foreground: bool = False) -> JobSpec:
        payload, content_type, received = self._definition.encode(input)
        return self._template.spec(received, payload, content_type, foreground=foreground)

    def _submissions(self, inputs: Iterable[In]) -> list[Submission]:
        if isinstance(inputs, str | bytes | dict):
            raise TypeError(f"inputs: expected a list of inputs, not a {type(inputs).__name__}")
        namespace = self._client._transport().settings.namespace
        return [Submission(namespace, self._spec(input)) for input in inputs]

    @contextlib.contextmanager
    def _outbox_row(self, input: In) -> Iterator[Row | None]:
        """Runs the block inside the middleware. Yields None if a test records the job."""
        jobs, submitter = self._submissions([input]), self._client._submitter()
        with wrapped(jobs, self._client._submit_middleware):
            row = row_of(jobs[0]._spec)
            if submitter.is_recorder:
                submitter.submit(jobs)
            if (group := self._options.get("group")) is not None:
                group._expect_row()
            yield None if submitter.is_recorder else row

    def _submit(self, inputs: Iterable[In], atomic: bool) -> list[Submission]:
        self._client._before_submit(self.name)
        jobs = self._submissions(inputs)
        with wrapped(jobs, self._client._submit_middleware):
            self._client._submitter().submit(jobs, atomic=atomic)
        return jobs

    async def _asubmit(self, inputs: Iterable[In], atomic: bool) -> list[Submission]:
        await self._client._abefore_submit(self.name)
        jobs, submitter = self._submissions(inputs), self._client._submitter()
        with wrapped(jobs, self._client._submit_middleware):
            if atomic:
                await in_thread(lambda: submitter.submit(jobs, atomic=True))
            else:
                await asyncio.wrap_future(submitter.enqueue(jobs))
        return jobs

    def _send_or_start(self, name: str, value: Any, input: In, id: str | None) -> Job[Out]:
        self._client._before_submit(self.name)
        request, [job] = start_request(self._client, name, value, id), self._submissions([input])
        with wrapped([job], self._client._submit_middleware):
            self._client._submitter().send_or_start(job, request)
        return self._job(job)

    def _job(self, job: Submission) -> Job[Out]:
        if job._error is not None:
            raise job._error
        return Job(self._client, job.job_id, self._result_codec, job._disposition)

    def _jobs(self, jobs: list[Submission]) -> list[Job[Out]]:
        errors = [(at, job._error) for at, job in enumerate(jobs) if job._error is not None]
        if not errors:
            return [self._job(job) for job in jobs]
        at, first = errors[0]
        error = BatchError(
            f"{len(errors)} of {len(jobs)} jobs were not accepted; input {at}: {first}",
            first.reason,
            in_doubt=any(one.in_doubt for _, one in errors),
            retry_after=first.retry_after,
        )
        error.results = [job._error or self._job(job) for job in jobs]
        raise error


class FunctionOfArguments(Function[Any, Out]):
    """How type checkers see a function with several arguments."""

    if TYPE_CHECKING:

        def using(self, **options: Unpack[Options]) -> Self: ...
        def submit(self, *args: Any, **kwargs: Any) -> Job[Out]: ...
        async def asubmit(self, *args: Any, **kwargs: Any) -> Job[Out]: ...
        def submit_in_transaction(self, *args: Any, **kwargs: Any) -> None: ...
        async def asubmit_in_transaction(self, *args: Any, **kwargs: Any) -> None: ...
        def run(self, *args: Any, **kwargs: Any) -> Out: ...
        async def arun(self, *args: Any, **kwargs: Any) -> Out: ...
        def schedule(self, *args: Any, **kwargs: Any) -> Schedule: ...
