"""Converts the end of a handler to the outcome of its attempt."""

import re
import traceback
from pathlib import Path

from gearmesh._errors import Interrupted, PermanentError, Release, RetryLater, Snooze
from gearmesh._values import cut, duration
from gearmesh.v1 import worker_pb2
from gearmesh.v1.common_pb2 import JobError
from gearmesh.v1.worker_pb2 import Assignment, JobOutcome

_DELAY_SECONDS_MAX = 365 * 86_400
_PACKAGE = str(Path(__file__).parents[1])


def released(job: Assignment) -> JobOutcome:
    return JobOutcome(lease_token=job.lease_token, job_id=job.job_id, kind=worker_pb2.OUTCOME_KIND_RELEASE)


def failed(job: Assignment, code: str, message: str, *, retryable: bool, stack: str = "") -> JobOutcome:
    """Cuts the texts, because nodes of release 0.2.0 reject those above their limits."""
    code = re.sub(r"[\x00-\x1f\x7f-\x9f]", " ", code) or "ERROR"
    return JobOutcome(
        lease_token=job.lease_token,
        job_id=job.job_id,
        kind=worker_pb2.OUTCOME_KIND_FAIL,
        error=JobError(code=cut(code, 255), message=cut(message, 4 << 10), stack=cut(stack, 16 << 10)),
        retryable=retryable,
    )


def raised(job: Assignment, error: BaseException, interruption: Interrupted | None) -> JobOutcome:
    if isinstance(error, Release):
        return released(job)
    if isinstance(error, Snooze):
        outcome = JobOutcome(
            lease_token=job.lease_token, job_id=job.job_id, kind=worker_pb2.OUTCOME_KIND_SNOOZE
        )
    else:
        outcome = _failure(job, error, interruption)
    if isinstance(error, Snooze | RetryLater):
        outcome.retry_after.CopyFrom(duration("delay", min(error.delay.total_seconds(), _DELAY_SECONDS_MAX)))
        if error.pause_key and job.key:
            outcome.pause_key.CopyFrom(outcome.retry_after)
    return outcome


def _failure(job: Assignment, error: BaseException, interruption: Interrupted | None) -> JobOutcome:
    described = traceback.TracebackException.from_exception(error)
    code = type(error).__name__
    try:
        message = str(error)
    except Exception:
        message = f"<unprintable {code}>"
    permanent = error if isinstance(error, PermanentError) else None
    # A subclass may not have called the constructor.
    code = str(getattr(permanent, "code", None) or code)
    retryable = permanent is None
    if interruption is not None and interruption.reason in ("cancelled", "timeout"):
        code, message = interruption.reason.upper(), message or interruption.message
        retryable = retryable and interruption.reason == "timeout"
    outcome = failed(job, code, message, retryable=retryable, stack=_stack(described, type(error)))
    outcome.error.details = getattr(permanent, "details", b"")
    return outcome


def _stack(described: traceback.TracebackException, kind: type) -> str:
    """Ends with the full name of the class. Omits the message, so that equal stacks share their storage."""
    described.stack[:] = [frame for frame in described.stack if not frame.filename.startswith(_PACKAGE)]
    text = "".join(described.format())
    if issubclass(kind, BaseExceptionGroup):
        text += "\n"
    else:
        text = text.removesuffix("".join(described.format_exception_only()))
    return f"{text}{kind.__module__}.{kind.__qualname__}"
