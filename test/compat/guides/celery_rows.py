"""The rows of docs/using/from-celery.md in both systems. `celery_rows.py SIDE NAME…` prints the effects of these comparisons."""

import json
import os
import signal
import sys
import time
import uuid
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any

import celery
import redis
from celery.signals import task_retry

import gearmesh

URL = os.environ["REDIS_URL"]
WAIT_S = 120
notes = redis.Redis.from_url(URL, decode_responses=True)
theirs = celery.Celery("celery_rows", broker=URL, backend=URL)
ours = gearmesh.App()
QUICK = gearmesh.Backoff(initial=0.01)


def until(condition: Callable[[], object]) -> None:
    end = time.monotonic() + WAIT_S
    while not condition():
        if time.monotonic() > end:
            raise TimeoutError
        time.sleep(0.05)


def act(what: str, tag: str, sleep: Callable[[float], object] = time.sleep) -> None:
    """The body of each task. `dies` and `hangs` affect only the first run."""
    is_first = notes.incr(tag) == 1
    if what == "raises":
        raise KeyError(tag)
    if what == "dies" and is_first:
        os.kill(os.getpid(), signal.SIGKILL)
    if what == "hangs" and is_first:
        sleep(WAIT_S)
    if what == "waits":
        while not notes.exists(f"{tag}.go"):
            sleep(0.05)


def runs(tag: str) -> int:
    return int(str(notes.get(tag) or 0))


def task(name: str, **options: Any) -> Any:
    return theirs.task(name=name, **options)(act)


plain = task("plain")
retried = task("retried", autoretry_for=(KeyError,), max_retries=3, default_retry_delay=0)
selective = task("selective", autoretry_for=(OSError,))
fixed = task("fixed", autoretry_for=(KeyError,))
growing = task("growing", autoretry_for=(KeyError,), retry_backoff=100, retry_jitter=False)


@theirs.task(name="again", bind=True)
def their_again(self: Any, tag: str) -> None:
    notes.rpush(tag, self.request.retries)
    raise self.retry(countdown=0)


@task_retry.connect
def note_delay(request: Any, reason: Any, **_: Any) -> None:
    notes.set(f"{request.id}.delay", reason.when)


@ours.function("job")
def job(what: str, tag: str, ctx: gearmesh.Context) -> None:
    act(what, tag, ctx.sleep)


@ours.function("deaf")
def deaf(what: str, tag: str) -> None:
    act(what, tag)


@ours.function("selective")
def our_selective(tag: str) -> None:
    try:
        act("raises", tag)
    except KeyError as error:
        raise gearmesh.PermanentError(str(error)) from error


@ours.function("again", attempts=4)
def our_again(tag: str, ctx: gearmesh.Context) -> None:
    notes.rpush(tag, ctx.attempt - 1)
    raise gearmesh.RetryLater(0)


def their_end(result: Any, tag: str) -> list[object]:
    until(result.ready)
    return [{"SUCCESS": "succeeded", "FAILURE": "failed", "REVOKED": "not run"}[result.state], runs(tag)]


def our_end(submitted: Any, tag: str) -> list[object]:
    with suppress(gearmesh.JobFailed):
        submitted.result(timeout=WAIT_S)
    state = submitted.info().state
    return ["not run" if state in ("cancelled", "expired") and runs(tag) == 0 else state, runs(tag)]


def in_celery(name: str, tag: str) -> object:
    def run(one: Any, what: str, **options: Any) -> list[object]:
        return their_end(one.apply_async((what, tag), **options), tag)

    def delay(one: Any, retries: int) -> float:
        result = one.apply_async(("raises", tag), retries=retries)
        until(lambda: notes.exists(f"{result.id}.delay"))
        return float(str(notes.get(f"{result.id}.delay")))

    match name:
        case "death":
            return run(plain, "dies")
        case "exception":
            return run(plain, "raises")
        case "max_retries":
            return run(retried, "raises")
        case "default delay":
            return [delay(fixed, retries) for retries in range(3)]
        case "backoff":
            return [delay(growing, retries) for retries in range(3)]
        case "autoretry_for":
            return run(selective, "raises")
        case "retry":
            until(their_again.delay(tag).ready)
            return notes.lrange(tag, 0, -1)
        case "soft_time_limit":
            return run(plain, "hangs", soft_time_limit=5)
        case "time_limit":
            return run(plain, "hangs", time_limit=5)
        case "expires":
            return run(plain, "returns", countdown=1, expires=0.5)
        case "task_id":
            for _ in range(2):
                plain.apply_async(("returns", tag), task_id=tag, countdown=1)
            until(lambda: runs(tag) == 2)
            return runs(tag)
        case "ignore_result":
            result = plain.apply_async(("returns", tag), ignore_result=True)
            until(lambda: runs(tag))
            time.sleep(1)
            return result.state
        case "revoke waiting":
            theirs.control.revoke(tag, reply=True, limit=1, timeout=WAIT_S)
            return run(plain, "returns", task_id=tag)
        case "revoke running":
            result = plain.delay("waits", tag)
            until(lambda: runs(tag))
            result.revoke(wait=True, timeout=2)
            notes.set(f"{tag}.go", 1)
            until(lambda: result.state == "SUCCESS")
            return their_end(result, tag)
    raise ValueError(name)


def in_gearmesh(name: str, tag: str) -> object:
    def run(one: Any, what: str, **options: Any) -> list[object]:
        return our_end(one.using(backoff=QUICK, **options).submit(what, tag), tag)

    def delays(backoff: gearmesh.Backoff) -> object:
        """Returns the id of a failing job. The caller reads and skips its delays."""
        return {"delaysOf": job.using(attempts=4, backoff=backoff).submit("raises", tag).id}

    match name:
        case "death":
            return run(job, "dies")
        case "exception":
            submitted = job.submit("raises", tag)
            until(lambda: runs(tag) >= 2)
            submitted.cancel()
            return "retried"
        case "max_retries":
            return run(job, "raises", attempts=4)
        case "default delay":
            return delays(gearmesh.Backoff(initial=180, multiplier=1, jitter=0))
        case "backoff":
            return delays(gearmesh.Backoff(initial=100, max=600, jitter=0))
        case "autoretry_for":
            return our_end(our_selective.submit(tag), tag)
        case "retry":
            with suppress(gearmesh.JobFailed):
                our_again.submit(tag).result(timeout=WAIT_S)
            return notes.lrange(tag, 0, -1)
        case "soft_time_limit":
            return run(job, "hangs", run_timeout=5)
        case "time_limit":
            return run(deaf, "hangs", run_timeout=5)
        case "expires":
            deadline = datetime.now(UTC) + timedelta(seconds=0.5)
            return our_end(ours.declare("unserved").using(start_deadline=deadline).submit(tag), tag)
        case "task_id":
            return len({job.using(unique=tag, delay=3600).submit("returns", tag).id for _ in range(2)})
        case "ignore_result":
            submitted = job.using(retention=0).submit("returns", tag)
            try:
                until(lambda: submitted.info() is None)
            except gearmesh.GearmeshError as error:
                return error.reason
        case "revoke waiting":
            submitted = job.using(delay=3600).submit("returns", tag)
            submitted.cancel()
            return our_end(submitted, tag)
        case "revoke running":
            submitted = job.submit("waits", tag)
            until(lambda: runs(tag))
            submitted.cancel()
            return our_end(submitted, tag)
    raise ValueError(name)


if __name__ == "__main__":
    side = in_celery if sys.argv[1] == "celery" else in_gearmesh
    print(json.dumps({name: side(name, str(uuid.uuid4())) for name in sys.argv[2:]}))
