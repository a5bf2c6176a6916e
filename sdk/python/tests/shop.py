"""An application for the tests that start other processes."""

import ctypes
import os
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
