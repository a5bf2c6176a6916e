"""The context of a handler that is called directly, without a job."""

import contextlib
import time
from collections.abc import Iterator, Sequence
from typing import Any, cast

from google.protobuf.message import Message

from gearmesh._context import Context, M, current
from gearmesh._values import ulids
from gearmesh.v1.worker_pb2 import Assignment, Input, ListInputsResponse


class _Discard:
    def __getattr__(self, name: str) -> Any:
        return lambda *_: None


class Detached(Context):
    """The only attempt of a job that no cluster knows. Progress, logs and checkpoints have no effect."""

    def __init__(self, function: str, job_id: str = "", inputs: Sequence[Input] = ()) -> None:
        job_id = job_id or ulids(time.time(), 1)[0]
        job = Assignment(job_id=job_id, namespace="default", function=function, attempt=1, max_attempts=1)
        job.created_at.GetCurrentTime()
        super().__init__(job, _Discard(), cast(Any, None))
        self._inputs = inputs

    def _call(self, method: str, request: Message, response: type[M]) -> M:
        return cast(M, ListInputsResponse(inputs=self._inputs)) if method == "ListInputs" else response()


@contextlib.contextmanager
def made_current(ctx: Context) -> Iterator[None]:
    token = current.set(ctx)
    try:
        yield
    finally:
        current.reset(token)
