"""A typed function, through which callers submit jobs."""

import asyncio
from collections.abc import Callable, Iterable
from typing import Any, Generic, TypeVar, Unpack, cast

from gearmesh import _run
from gearmesh._client import Client
from gearmesh._codec import Codec
from gearmesh._errors import BatchError, GearmeshError, JobFailed
from gearmesh._handler import Definition, Handlers
from gearmesh._job import Job, deadline_of, result_of
from gearmesh._options import Options, Template, merged
from gearmesh._schedules import Schedule, Timing
from gearmesh._submit import Submission, wrapped
from gearmesh._threads import Stop, in_thread
from gearmesh._values import Seconds, text
from gearmesh.v1.job_pb2 import JobSpec

In = TypeVar("In")
Out = TypeVar("Out")
H = TypeVar("H", bound=Callable[..., Any])

#: Default input, for functions that take none.
_NONE: Any = None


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

    def handle(self, handler: H) -> H:
        """Decorator that gives a declared function its handler."""
        self._definition.set_handler(handler)
        self._handlers.add(self._definition)
        return handler

    def using(self, **options: Unpack[Options]) -> "Function[In, Out]":
        """Returns the same function with further options for its jobs."""
        return Function(self._client, self._handlers, self._definition, merged(self._options, options))

    def submit(self, input: In = _NONE, /) -> Job[Out]:
        """Returns when the job is on disk on a majority of the nodes. Raises GearmeshError."""
        return self._job(self._submit([input], atomic=False)[0])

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

    def run(self, input: In = _NONE, /, *, timeout: Seconds | None = None) -> Out:
        """Submits a foreground job and returns its result. Raises JobFailed, or TimedOut after `timeout`."""
        return self._run(self._spec(input, foreground=True), deadline_of(timeout), Stop())

    async def arun(self, input: In = _NONE, /, *, timeout: Seconds | None = None) -> Out:
        spec, deadline, stop = self._spec(input, foreground=True), deadline_of(timeout), Stop()
        return await in_thread(lambda: self._run(spec, deadline, stop), stop)

    def job(self, id: str) -> Job[Out]:
        """Returns the job of an earlier submission. Makes no call."""
        return Job(self._client, text("id", id), self._result_codec)

    def schedule(self, input: In = _NONE, /, *, paused: bool = False, **timing: Unpack[Timing]) -> Schedule:
        """Declares a recurring job for `App.apply_schedules`. Makes no call."""
        return Schedule(self._spec(input), timing, paused)

    def _spec(self, input: In, *, foreground: bool = False) -> JobSpec:
        codec, subject = self._definition.input, self._definition.input_subject
        payload, content_type = codec.encode(input, subject)
        # An input that the worker would reject fails here, where the caller sees it.
        received = codec.decode(payload, content_type, subject)
        return self._template.spec(received, payload, content_type, foreground=foreground)

    def _submissions(self, inputs: Iterable[In]) -> list[Submission]:
        namespace = self._client._transport().settings.namespace
        return [Submission(namespace, self._spec(input)) for input in inputs]

    def _submit(self, inputs: Iterable[In], atomic: bool) -> list[Submission]:
        jobs = self._submissions(inputs)
        with wrapped(jobs, self._client._submit_middleware):
            self._client._submitter().submit(jobs, atomic=atomic)
        return jobs

    async def _asubmit(self, inputs: Iterable[In], atomic: bool) -> list[Submission]:
        jobs, submitter = self._submissions(inputs), self._client._submitter()
        with wrapped(jobs, self._client._submit_middleware):
            if atomic:
                await in_thread(lambda: submitter.submit(jobs, atomic=True))
            else:
                await asyncio.wrap_future(submitter.enqueue(jobs))
        return jobs

    def _run(self, spec: JobSpec, deadline: float | None, stop: Stop) -> Out:
        submitter = self._client._submitter()
        job = Submission(submitter.transport.settings.namespace, spec)
        with wrapped([job], self._client._submit_middleware):
            events = _run.start(submitter, job, deadline, stop)
        if job._error is not None:
            raise job._error
        try:
            return cast(Out, result_of(submitter.transport, events, self._result_codec))
        except GearmeshError as error:
            # The job exists, so a repetition without its id would run it a second time.
            error.in_doubt = not isinstance(error, JobFailed)
            error.metadata.setdefault("job_id", job.job_id)
            raise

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
