"""The driver of the Python SDK. `Driver` in drivers.ts describes its input and output."""

import asyncio
import logging
import sys
import threading
import uuid
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

import gearmesh

UNIT_BYTES = 10_000
LANES = 64


@dataclass
class Order:
    order: int
    to: str


Scene = Callable[[int], float]
ORDER = Order(17, "ada@example.com")
app = gearmesh.App()
ran = threading.Semaphore(0)


def each(count: int, call: Callable[[int], Awaitable[object]]) -> int:
    """Makes the calls concurrently, and returns how many had a true result."""
    indexes = iter(range(count))

    async def lane() -> int:
        return sum([bool(await call(index)) for index in indexes])

    async def lanes() -> int:
        return sum(await asyncio.gather(*(lane() for _ in range(min(count, LANES)))))

    return asyncio.run(lanes())


def until_run(submit: Callable[[int], Awaitable[object]]) -> Scene:
    return lambda n: sum(ran.acquire() for _ in range(each(n, submit)))


def cycles(
    name: str, work: Callable[[gearmesh.Context], object] = id, options: Callable[[int], Any] | None = None
) -> Scene:
    @app.function(f"python-{name}")
    def job(order: Order, ctx: gearmesh.Context) -> None:
        work(ctx)
        ran.release()

    return until_run(lambda i: (job.using(**options(i)) if options else job).asubmit(ORDER))


def fail_once(ctx: gearmesh.Context) -> None:
    if ctx.attempt == 1:
        raise OSError("no route")


def answering(name: str) -> gearmesh.Function[Order, int]:
    @app.function(f"python-{name}")
    def job(order: Order) -> int:
        return 1

    return job


run, serial, member, child = map(answering, ["run", "serial", "group", "child"])
idle = {
    name: app.declare(f"python-{name}", Order) for name in ["submit", "batch", "cancel", "get", "schedules"]
}


@app.function("python-steps")
def steps(order: Order, step: gearmesh.Steps) -> None:
    for i in range(5):
        step.run(f"s{i}", lambda: 1)
    ran.release()


@app.function("python-signal")
def waiter(order: Order, step: gearmesh.Steps) -> None:
    step.wait("go", timeout=3600)
    ran.release()


@app.function("python-journal")
def journal(n: int, step: gearmesh.Steps) -> int:
    return sum(step.run(f"s{i}", lambda: 1) for i in range(n))


@app.function("python-calls")
def calls(n: int, step: gearmesh.Steps) -> int:
    return sum(step.call(f"s{i}", child, ORDER) for i in range(n))


@app.function("python-map")
def mapped(n: int, step: gearmesh.Steps) -> int:
    return sum(step.map("all", child, [ORDER] * n))


@app.function("python-payload")
def payload(content: bytes) -> int:
    return len(content) // UNIT_BYTES


@app.function("python-result")
def result(n: int) -> bytes:
    return bytes(n * UNIT_BYTES)


@app.function("python-json")
def records(orders: list[Order]) -> int:
    return len(orders) // 250


async def signal(_: int) -> bool:
    await (await waiter.asubmit(ORDER)).asignal("go", 1)
    return True


async def cancel(_: int) -> bool:
    await (await idle["cancel"].asubmit(ORDER)).acancel()
    return True


def group(n: int) -> int:
    with app.group() as members:
        jobs = member.using(group=members).submit_many([ORDER] * n)
    members.wait()
    return len(jobs)


def get(n: int) -> int:
    job = idle["get"].submit(ORDER)
    return each(n, lambda _: job.ainfo())


def schedules(n: int) -> int:
    declared = {f"s{i}": idle["schedules"].schedule(ORDER, cron=f"{i % 60} 3 1 1 *") for i in range(n)}
    app.apply_schedules("python", declared)
    return len(app.apply_schedules("python", {}, allow_empty=True).removed)


SCENES: dict[str, Scene] = {
    "plain": cycles("plain"),
    "key": cycles("key", options=lambda i: {"key": f"k{i}"}),
    "unique": cycles("unique", options=lambda _: {"unique": uuid.uuid4().hex}),
    "delay": cycles("delay", options=lambda _: {"delay": 0.001}),
    "metadata": cycles("metadata", options=lambda _: {"metadata": dict.fromkeys("abcde", "shop")}),
    "retry": cycles("retry", fail_once, lambda _: {"backoff": gearmesh.Backoff(initial=0.001)}),
    "log": cycles("log", lambda ctx: [ctx.log(f"line {i}") for i in range(10)]),
    "progress": cycles("progress", lambda ctx: [ctx.progress(i, 10) for i in range(10)]),
    "checkpoint": cycles("checkpoint", lambda ctx: ctx.save_checkpoint(1)),
    "steps": until_run(lambda _: steps.asubmit(ORDER)),
    "signal": until_run(signal),
    "run": lambda n: each(n, lambda _: run.arun(ORDER)),
    "serial": lambda n: sum(serial.run(ORDER) for _ in range(n)),
    "group": group,
    "submit": lambda n: len([idle["submit"].submit(ORDER) for _ in range(n)]),
    "batch": lambda n: len(idle["batch"].submit_many([ORDER] * n)),
    "cancel": lambda n: each(n, cancel),
    "list": lambda _: sum(1 for _ in app.jobs(function="python-list", state="queued")),
    "get": get,
    "schedules": schedules,
    "journal": journal.run,
    "calls": calls.run,
    "map": mapped.run,
    "payload": lambda n: payload.run(bytes(n * UNIT_BYTES)),
    "result": lambda n: len(result.run(n)) / UNIT_BYTES,
    "json": lambda n: records.run([Order(i, ORDER.to) for i in range(250 * n)]),
}

logging.disable(logging.ERROR)
with gearmesh.Worker(app, concurrency=LANES):
    print(*SCENES, flush=True)
    for line in sys.stdin:
        feature, units = line.split()
        print(SCENES[feature](int(units)), flush=True)
