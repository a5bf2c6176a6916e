"""Runs the programs of steps.test.ts. The arguments are the functions."""

import asyncio
import logging
import sys
from typing import Any

import gearmesh

logging.disable(logging.ERROR)
app = gearmesh.App()


async def handler(program: dict[str, Any], step: gearmesh.Steps, ctx: gearmesh.Context) -> None:
    def note(effect: str) -> None:
        print(f"{ctx.job_id} {effect}", flush=True)

    def act(kind: str, name: str) -> None:
        if kind == "refuse":
            raise gearmesh.PermanentError("refused")
        if kind == "flaky" and ctx.attempt == 1:
            raise ConnectionError("503")
        note(f"inside {name}")

    async def run(kind: str, name: str, a: Any = None, b: Any = None) -> None:
        match kind:
            case "act" | "flaky" | "refuse":
                await step.arun(name, act, kind, name)
            case "sleep":
                await step.asleep(name, 0.03)
            case "note":
                note(f"outside {name}")
            case "then":
                await run(**a)
                await run(**b)
            case "all":
                await asyncio.gather(run(**a), run(**b))
            case "late":
                later = asyncio.create_task(run(**b))
                await run(**a)
                await later
            case "finally":
                try:
                    await run(**a)
                finally:
                    note(f"outside finally {name}")
                    await run(**b)
            case _:
                try:
                    await run(**a)
                except Exception as error:
                    note(f"outside catch {name}")
                    if kind == "wrap":
                        raise RuntimeError(f"in {name}") from error
                    await run(**b)
                    if kind == "undo":
                        raise

    await run(**program)


for function in sys.argv[1:]:
    app.function(function)(handler)
with gearmesh.Worker(app, concurrency=4):
    print("ready", flush=True)
    sys.stdin.read()
