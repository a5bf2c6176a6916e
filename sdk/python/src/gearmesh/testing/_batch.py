"""Runs one call of a batch handler without a cluster."""

import asyncio
import contextlib
import contextvars
from collections.abc import Iterable, Sequence
from typing import Any, TypeVar, Unpack

from gearmesh._context import Context
from gearmesh._function import Function
from gearmesh._worker.batch_runner import BatchRunner
from gearmesh.testing._handler import AttemptOptions, Report, _Attempt
from gearmesh.testing._offline import Offline
from gearmesh.v1.worker_pb2 import JobOutcome

In = TypeVar("In")
Out = TypeVar("Out")


class _Batch(BatchRunner):
    """Runner and host of the batch. Each context reports to its own attempt."""

    def __init__(self, function: Function[Any, Any], inputs: Iterable[Any], options: AttemptOptions) -> None:
        if function._definition.batching is None:
            raise TypeError(f"{function.name} has no batch handler: use run_handler")
        self.attempts = [_Attempt(function, one, options, token=at) for at, one in enumerate(inputs)]
        if not self.attempts:
            raise ValueError("inputs: expected at least one input")
        host: Any = self
        super().__init__(function._handlers, host, Offline({}))
        self.contexts = [attempt.ctx for attempt in self.attempts]
        self._contexts.update(enumerate(self.contexts))

    def _wrapped(self, ctx: Context) -> contextlib.ExitStack:
        return self.attempts[ctx.lease_token].runner._wrapped(ctx)

    def finish_all(self, outcomes: Sequence[JobOutcome]) -> None:
        for attempt, outcome in zip(self.attempts, outcomes, strict=True):
            attempt.finish(outcome)


def run_batch(
    function: Function[In, Out], inputs: Iterable[In], /, **options: Unpack[AttemptOptions]
) -> list[Report[Out]]:
    """Like `run_handler`. Calls a batch handler once, and returns a report for each input."""
    if function._definition.is_async:
        return asyncio.run(arun_batch(function, inputs, **options))
    batch = _Batch(function, inputs, options)
    contextvars.copy_context().run(batch.run_batch, batch.contexts)
    batch.close()
    return [attempt.report for attempt in batch.attempts]


async def arun_batch(
    function: Function[In, Out], inputs: Iterable[In], /, **options: Unpack[AttemptOptions]
) -> list[Report[Out]]:
    """Like `run_batch`. An `async` handler runs on the current event loop."""
    if not function._definition.is_async:
        return await asyncio.to_thread(lambda: run_batch(function, inputs, **options))
    batch = _Batch(function, inputs, options)
    await asyncio.wait([task := asyncio.create_task(batch.arun_batch(batch.contexts))])
    if not task.cancelled():
        task.result()
    return [attempt.report for attempt in batch.attempts]
