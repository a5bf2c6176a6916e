"""Tools for the tests of an application: run one handler, record submissions, or start a real node."""

from gearmesh.testing._batch import arun_batch, run_batch
from gearmesh.testing._handler import Report, arun_handler, run_handler
from gearmesh.testing._node import local_node
from gearmesh.testing._record import RecordedJob, Recording, record
from gearmesh.testing._steps import arun_steps, run_steps

__all__ = [
    "RecordedJob",
    "Recording",
    "Report",
    "arun_batch",
    "arun_handler",
    "arun_steps",
    "local_node",
    "record",
    "run_batch",
    "run_handler",
    "run_steps",
]
