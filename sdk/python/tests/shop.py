"""An application for the tests that start other processes."""

import asyncio
import ctypes
import decimal
import logging
import os
import signal
import subprocess
import time
from pathlib import Path

import gearmesh

app = gearmesh.App(timeout=120)


@app.function("pid")
def pid(ctx: gearmesh.Context) -> int:
    ctx.log("in a handler")
    ctx.save_checkpoint("saved")
    return os.getpid()


@app.function("echo")
async def echo(data: bytes) -> bytes:
    return data


@app.function("wait")
def wait(folder: Path, ctx: gearmesh.Context) -> int:
    """Ignores interruptions, and ends when the file `end` exists."""
    (folder / f"{ctx.job_id}-{os.getpid()}").touch()
    while not (folder / "end").exists():
        time.sleep(0.02)
    return ctx.attempt


@app.function("hold")
def hold(seconds: int) -> None:
    """Keeps the GIL."""
    ctypes.PyDLL(None).sleep(seconds)


@app.function("crash", backoff=gearmesh.Backoff(initial=0.001))
def crash(ctx: gearmesh.Context) -> int:
    if ctx.attempt == 1:
        os.kill(os.getpid(), 9)
    return ctx.attempt


@app.function("convert", attempts=1)
def convert(folder: Path, ctx: gearmesh.Context) -> None:
    command = subprocess.Popen(["sleep", "1000"])
    (folder / f"{ctx.job_id}-{command.pid}").touch()
    hold(1000)


@app.function("publish")
async def publish(pages: int, step: gearmesh.Steps) -> list:
    first = await step.arun("begin", os.getpid)
    scans = [bytes(600_000 * page) for page in range(pages)]
    copies, approval = await asyncio.gather(
        step.amap("copy", echo, scans), step.await_signal("approval", 600)
    )
    return [first, os.getpid(), list(map(len, copies)), approval.value]


if "PRECISION" in os.environ:
    decimal.getcontext().prec = int(os.environ["PRECISION"])


@app.function("third")
def third() -> str:
    result = decimal.Decimal(1) / 3
    decimal.getcontext().prec = 1
    return str(result)


leaked = []


@app.function("leak")
def leak(mib: int) -> int:
    """Fails outside the main thread."""
    signal.signal(signal.SIGALRM, signal.SIG_DFL)
    leaked.append(b"x" * (mib << 20))
    return os.getpid()


@app.around_process
def announce():
    logging.getLogger("shop").info("start of %d", os.getpid())
    yield
    logging.getLogger("shop").info("stop of %d", os.getpid())
