"""Converts the end of a handler to the outcome of its attempt."""

import re
import traceback
from pathlib import Path

from gearmesh._errors import OF_WORKER, STEP, Interrupted, Suspension, control_of, described
from gearmesh._values import cut, duration
from gearmesh.v1 import worker_pb2
from gearmesh.v1.common_pb2 import JobError
from gearmesh.v1.worker_pb2 import Assignment, JobOutcome

_DELAY_SECONDS_MAX = 365 * 86_400
_PACKAGE = str(Path(__file__).parents[1])


def released(job: Assignment, has_started: bool = True) -> JobOutcome:
    """A job with `at_most_once` returns to its queue only if it has not started."""
    kind, reason = worker_pb2.OUTCOME_KIND_RELEASE, "" if has_started else "NOT_STARTED"
    return JobOutcome(lease_token=job.lease_token, job_id=job.job_id, kind=kind, reason=reason)


def returned(job: Assignment) -> JobOutcome:
    """Releases a job that has not started, to its place in the queue."""
    outcome = released(job)
    outcome.reason = "KEEP_PLACE"
    return outcome


def snoozed(job: Assignment, seconds: float) -> JobOutcome:
    kind, delay = worker_pb2.OUTCOME_KIND_SNOOZE, duration("delay", seconds)
    return JobOutcome(lease_token=job.lease_token, job_id=job.job_id, kind=kind, retry_after=delay)


def failed(job: Assignment, code: str, message: str, *, retryable: bool, stack: str = "") -> JobOutcome:
    """Cuts the texts to the sizes that a node stores."""
    code = re.sub(r"[\x00-\x1f\x7f-\x9f]", " ", code) or "ERROR"
    return JobOutcome(
        lease_token=job.lease_token,
        job_id=job.job_id,
        kind=worker_pb2.OUTCOME_KIND_FAIL,
        error=JobError(code=cut(code, 255), message=cut(message, 4 << 10), stack=cut(stack, 16 << 10)),
        retryable=retryable,
    )


def raised(job: Assignment, error: BaseException, interruption: Interrupted | None) -> JobOutcome:
    kind, control = control_of(error)
    if kind == "Release" or (not kind and interruption is not None and interruption.reason in OF_WORKER):
        return released(job)
    if kind == "Snooze":
        outcome = JobOutcome(
            lease_token=job.lease_token, job_id=job.job_id, kind=worker_pb2.OUTCOME_KIND_SNOOZE
        )
    else:
        outcome = _failure(job, error, kind, control, interruption)
    if isinstance(control, Suspension):
        outcome.suspension.steps.extend(control.steps)
    if kind in ("Snooze", "RetryLater"):
        outcome.retry_after.CopyFrom(
            duration("delay", min(control.delay.total_seconds(), _DELAY_SECONDS_MAX))
        )
        if control.pause_key and job.key:
            outcome.pause_key.CopyFrom(outcome.retry_after)
        if getattr(control, "pause_limit", False):
            outcome.pause_limit.CopyFrom(outcome.retry_after)
    return outcome


def _failure(
    job: Assignment,
    error: BaseException,
    kind: str,
    control: BaseException | None,
    interruption: Interrupted | None,
) -> JobOutcome:
    trace = traceback.TracebackException.from_exception(error)
    code, message = described(error)
    if step := vars(error).get(STEP):
        message = f'step "{step}": {message}'
    permanent = control if kind == "PermanentError" else None
    retryable = permanent is None
    if interruption is not None and interruption.reason in ("cancelled", "timeout"):
        code, message = interruption.reason.upper(), message or interruption.message
        retryable = retryable and interruption.reason == "timeout"
    outcome = failed(job, code, message, retryable=retryable, stack=_stack(trace, type(error)))
    if isinstance(details := getattr(permanent, "details", b""), bytes):
        outcome.error.details = details
    return outcome


def _stack(trace: traceback.TracebackException, kind: type) -> str:
    """Ends with the full name of the class. Omits the message, so that equal stacks share their storage."""
    trace.stack[:] = [frame for frame in trace.stack if not frame.filename.startswith(_PACKAGE)]
    text = "".join(trace.format())
    if issubclass(kind, BaseExceptionGroup):
        text += "\n"
    else:
        text = text.removesuffix("".join(trace.format_exception_only()))
    return f"{text}{kind.__module__}.{kind.__qualname__}"
