"""Records submissions instead of sending them."""

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, TypeVar

from gearmesh._app import App
from gearmesh._function import Function
from gearmesh._submit import Submission, Submitter
from gearmesh._values import to_datetime, to_seconds
from gearmesh.testing._offline import Offline, replaced
from gearmesh.v1 import common_pb2, group_pb2, job_pb2

In = TypeVar("In")


@dataclass(frozen=True, slots=True)
class RecordedJob:
    id: str
    function: str
    payload: bytes
    content_type: str
    key: str
    unique_key: str
    priority: str
    #: Seconds.
    delay: float
    run_at: datetime | None
    group_id: str
    #: Ids of jobs and groups.
    after: tuple[str, ...]
    metadata: Mapping[str, str]


@dataclass
class Recording:
    """All submissions in their order. Unique keys do not join them."""

    jobs: list[RecordedJob] = field(default_factory=list)

    def inputs(self, function: Function[In, Any]) -> list[In]:
        """Returns the inputs of the jobs of one function, as its handler would receive them."""
        decode = function._definition.decode
        return [decode(job.payload, job.content_type) for job in self.jobs if job.function == function.name]


class _Recorder(Submitter):
    is_recorder = True

    def __init__(self, recording: Recording) -> None:
        def group(state: group_pb2.GroupState) -> Any:
            return lambda request: group_pb2.Group(id=request.group_id, state=state)

        answers = {
            "GroupService/CreateGroup": group(group_pb2.GROUP_STATE_OPEN),
            "GroupService/CloseGroup": group(group_pb2.GROUP_STATE_CLOSED),
            "GroupService/WindDownGroup": group(group_pb2.GROUP_STATE_CANCELLED),
            "GroupService/CancelGroup": group(group_pb2.GROUP_STATE_CANCELLED),
        }
        super().__init__(Offline(answers))
        self._recording = recording

    def submit(self, jobs: Sequence[Submission], *, atomic: bool = False) -> None:
        for job in jobs:
            spec = job._spec
            job.job_id, job._disposition = spec.id or self.transport.new_id(), "created"
            priority = common_pb2.Priority.Name(spec.priority or common_pb2.PRIORITY_NORMAL)
            recorded = RecordedJob(
                id=job.job_id,
                function=spec.function,
                payload=spec.payload,
                content_type=spec.content_type,
                key=spec.key,
                unique_key=spec.unique_key,
                priority=priority.removeprefix("PRIORITY_").lower(),
                delay=to_seconds(spec.delay),
                run_at=to_datetime(spec.run_at),
                group_id=spec.group_id,
                after=tuple(after.job_id or after.group_id for after in spec.after),
                metadata=dict(spec.metadata),
            )
            self._recording.jobs.append(recorded)

    def send_or_start(self, job: Submission, request: job_pb2.SendOrStartRequest) -> None:
        self.submit([job])


@contextlib.contextmanager
def record(app: App) -> Iterator[Recording]:
    """Records the submissions of the app after its middleware. Calls that need a cluster raise an error."""
    recording = Recording()
    with replaced(app, _Recorder(recording)):
        yield recording
