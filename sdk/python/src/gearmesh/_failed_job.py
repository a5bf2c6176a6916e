"""The input of a handler of failures."""

from dataclasses import dataclass


@dataclass(frozen=True)
class FailedJobError:
    """The error with which a job has ended. It is a value, not an exception."""

    code: str
    message: str


@dataclass(frozen=True)
class FailedJob:
    """Input of the function that another one names as `on_failure`. `app.job(id).info()` has more."""

    id: str
    function: str
    #: Number of attempts since the submission, or since the latest retry by hand.
    attempts: int
    error: FailedJobError
