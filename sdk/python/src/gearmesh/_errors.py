"""Exceptions of calls, and exceptions with which a handler ends its attempt."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Literal

from gearmesh._values import Seconds, remaining


class GearmeshError(Exception):
    """A call failed.

    `reason` is a reason of docs/reference/errors.md, or CONNECTION_FAILED, CONNECTION_LOST,
    CREDENTIALS_FAILED, TIMED_OUT or OTHER. If `in_doubt` is true, the change may have been applied.
    A submission can then be repeated safely with `id=error.metadata["job_id"]`.
    """

    def __init__(
        self,
        message: str,
        reason: str = "OTHER",
        *,
        in_doubt: bool = False,
        metadata: Mapping[str, str] | None = None,
        retry_after: float | None = None,
    ) -> None:
        super().__init__(message)
        self.reason = reason
        self.in_doubt = in_doubt
        self.metadata = dict(metadata or {})
        self.retry_after = retry_after


class TimedOut(GearmeshError, TimeoutError):
    """The time limit of a call or a wait has passed. The job is not affected."""


class InvalidPayload(GearmeshError, ValueError):
    """An input, result or checkpoint does not match its type, or would arrive changed.

    With the reason INVALID_RESULT, the job has succeeded, but its worker could not send the result.
    """


class BatchError(GearmeshError):
    """Some jobs of `submit_many` were rejected. `results` has a `Job` or an exception for each input."""

    results: Sequence[Any] = ()


@dataclass(frozen=True, slots=True)
class Failure:
    """Error of an attempt or a job, as the cluster stores it."""

    code: str
    message: str
    stack: str = ""
    details: bytes = b""


class JobFailed(GearmeshError):
    """The job ended without success. `reason` is JOB_FAILED, JOB_CANCELLED or JOB_EXPIRED."""

    job_id: str
    failure: Failure


class PermanentError(Exception):
    """Raised by a handler to fail its job without further attempts. `code` defaults to the class name."""

    def __init__(self, message: str = "", *, code: str | None = None, details: bytes = b"") -> None:
        super().__init__(message)
        self.code = code
        self.details = bytes(details)


class StepError(PermanentError):
    """A step has failed for good. If the handler continues, later attempts get the same code and message."""

    code: str

    def __init__(self, step: str, code: str, message: str) -> None:
        super().__init__(code=code)
        self.args = step, code, message
        self.step = step

    def __str__(self) -> str:
        return f'step "{self.step}": {self.args[2]}'


class _Delay(Exception):
    delay = timedelta()
    pause_key = False
    pause_limit = False

    def __reduce__(self) -> tuple[Any, ...]:
        """A pool of processes pickles exceptions, and `args` are not those of the constructor."""
        return type(self).__new__, (type(self), *self.args), vars(self)


class RetryLater(_Delay):
    """Raised by a handler to fail the attempt and to set the delay before the next one.

    With `pause_key`, no job of the function with the same key starts during the delay.
    With `pause_limit`, no job of its shared limit does.
    """

    def __init__(
        self, delay: Seconds, message: str = "", *, pause_key: bool = False, pause_limit: bool = False
    ) -> None:
        self.delay = timedelta(seconds=remaining("delay", delay))
        self.pause_key = pause_key
        self.pause_limit = pause_limit
        super().__init__(message or f"retry after {self.delay.total_seconds():g} s")


class Snooze(_Delay):
    """Raised by a handler to run the job again after a delay. The attempt does not count."""

    def __init__(self, delay: Seconds, *, pause_key: bool = False, pause_limit: bool = False) -> None:
        self.delay = timedelta(seconds=remaining("delay", delay))
        self.pause_key = pause_key
        self.pause_limit = pause_limit
        super().__init__(f"snooze for {self.delay.total_seconds():g} s")


class Suspension(Snooze):
    """Ends an attempt whose steps wait. Middleware sees it as a snooze."""

    def __init__(self, steps: Sequence[str]) -> None:
        super().__init__(0)
        self.steps = steps
        self.args = (f"waiting for the steps {', '.join(steps)}",)


class Release(Exception):
    """Raised by a handler to return the job to its queue. The attempt does not count."""


#: If a group contains several of them, the first in this order decides.
_CONTROLS = ("PermanentError", "RetryLater", "Snooze", "Release")


def control_of(error: BaseException | None, outer: tuple[int, ...] = ()) -> tuple[str, Any]:
    """Returns the class name and the exception that decide the outcome of an attempt, or `("", None)`.

    Searches explicit causes and groups. Compares names, because a second copy of the package has other classes.
    """
    if error is None or id(error) in outer:
        return "", None
    for kind in type(error).__mro__:
        if kind.__name__ in _CONTROLS and "gearmesh" in kind.__module__.split("."):
            return kind.__name__, error
    inner = [*(error.exceptions if isinstance(error, BaseExceptionGroup) else ()), error.__cause__]
    found = [control_of(one, (*outer, id(error))) for one in inner]
    return min(found, key=lambda control: (*_CONTROLS, "").index(control[0]))


#: Attribute of an exception, with the name of the step in which it has ended the attempt.
STEP = "_gearmesh_step"


def described(error: BaseException) -> tuple[str, str]:
    """Returns the code and the message that the cluster stores."""
    kind, control = control_of(error)
    # The message of a group only counts its members.
    named = control if control is not None and isinstance(error, BaseExceptionGroup) else error
    code = type(named).__name__
    try:
        message = str(named)
    except Exception:
        message = f"<unprintable {code}>"
    code = getattr(type(named), "_gearmesh_code", code)
    # A subclass may not have called the constructor.
    return str((kind == "PermanentError" and getattr(control, "code", None)) or code), message


InterruptionReason = Literal["cancelled", "timeout", "lease-lost", "stopping"]
#: Reasons that the worker has caused, and not the job. A handler that gives up then returns its job.
OF_WORKER = ("stopping", "lease-lost")


class Interrupted(BaseException):
    """Request to end a handler. Like `asyncio.CancelledError`, it passes `except Exception`.

    After a cancellation, a result still counts if the handler returns it within `grace` seconds.
    """

    def __init__(self, reason: InterruptionReason, message: str, grace: float = 0.0) -> None:
        super().__init__(reason, message, grace)
        self.reason = reason
        self.message = message
        self.grace = grace

    def __str__(self) -> str:
        return self.message
