"""Client and worker for the job server Gearmesh. docs/using/python.md is the introduction."""

from gearmesh._app import App
from gearmesh._batch import BatchContext, BatchJob
from gearmesh._context import Context, Input, JobLogHandler, current_context
from gearmesh._errors import (
    BatchError,
    Failure,
    GearmeshError,
    Interrupted,
    InvalidPayload,
    JobFailed,
    PermanentError,
    Release,
    RetryLater,
    Snooze,
    StepError,
    TimedOut,
)
from gearmesh._failed_job import FailedJob, FailedJobError
from gearmesh._function import Function
from gearmesh._group import Group, GroupInfo
from gearmesh._job import Attempt, Event, Job, JobInfo, Progress, StepInfo
from gearmesh._limits import LimitInfo
from gearmesh._options import After, Backoff, Debounce, Options, Unique
from gearmesh._portable import BigInt, Bytes
from gearmesh._schedules import Schedule, ScheduleChanges
from gearmesh._settings import TLS
from gearmesh._steps.signals import Signal
from gearmesh._steps.steps import Steps
from gearmesh._submit import Submission
from gearmesh._version import __version__
from gearmesh._worker.worker import Worker

__all__ = [
    "TLS",
    "After",
    "App",
    "Attempt",
    "Backoff",
    "BatchContext",
    "BatchError",
    "BatchJob",
    "BigInt",
    "Bytes",
    "Context",
    "Debounce",
    "Event",
    "FailedJob",
    "FailedJobError",
    "Failure",
    "Function",
    "GearmeshError",
    "Group",
    "GroupInfo",
    "Input",
    "Interrupted",
    "InvalidPayload",
    "Job",
    "JobFailed",
    "JobInfo",
    "JobLogHandler",
    "LimitInfo",
    "Options",
    "PermanentError",
    "Progress",
    "Release",
    "RetryLater",
    "Schedule",
    "ScheduleChanges",
    "Signal",
    "Snooze",
    "StepError",
    "StepInfo",
    "Steps",
    "Submission",
    "TimedOut",
    "Unique",
    "Worker",
    "__version__",
    "current_context",
]

# Tracebacks and stored stacks show the public names of the exceptions.
for _class in map(globals().get, __all__):
    if isinstance(_class, type) and issubclass(_class, BaseException):
        _class.__module__ = __name__
