"""Jobs with an argument that only a newer version of their handler has."""

import logging

from gearmesh._context import Context
from gearmesh._errors import Snooze

#: About an hour. After that, the argument is a mistake, and no part of a rolling deployment.
_SNOOZES_MAX = 64


def leave_to_newer_worker(ctx: Context, problem: str) -> None:
    """Raises Snooze, or returns if the job has waited long enough and must fail.

    A run without the argument could succeed with another effect than its caller has asked for.
    """
    if ctx.snoozes < _SNOOZES_MAX:
        text = f"{problem}. The job waits up to an hour for a worker whose handler has this argument"
        ctx.log(f"warning: {text}")
        if ctx.snoozes == 0:
            logging.getLogger("gearmesh.worker").warning("job %s: %s", ctx.job_id, text)
        raise Snooze(min(2**ctx.snoozes, 60)) from None
