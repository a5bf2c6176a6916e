"""Goal: a random program of steps, races, errors and `finally` keeps its branches through any crash.

Threads send the records, so two runs can have different winners. Each run must agree with its own effects.
"""

import asyncio
import os
from functools import partial
from random import Random

import pytest

import gearmesh
from gearmesh import PermanentError, StepError, Steps
from gearmesh.testing import _steps, run_steps

quick, slow, bad = (gearmesh.App().declare(name, int, int) for name in ("quick", "slow", "bad"))
SIGNALS = {"early": 0, "soon": 15, "late": 90}
LONG = int(os.environ.get("TEST_LONG") or 0)
#: 99 and 113 fail without the recorded order.
SEEDS = range(LONG, LONG + 600) if LONG else range(90, 120)


def refuse(_=0):
    raise PermanentError("refused")


async def caught(branch):
    try:
        return await branch
    except StepError as error:
        return f"!{error.step}"


async def race(branches, cancels):
    tasks = [asyncio.create_task(branch) for branch in branches]
    for task in tasks:
        task.add_done_callback(lambda task: task.cancelled() or task.exception())
    done, losers = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    for loser in losers if cancels else ():
        loser.cancel()
    return min(done, key=tasks.index).result()


async def program(step, act, name, depth, has_races):
    """Returns the branches that it has taken. `name` is also its seed."""
    random = Random(name)
    if depth == 0 or random.random() < 0.15:
        leaves = [
            lambda: act(name, name),
            lambda: step.arun(name, refuse),
            lambda: step.asleep(name, random.randrange(80)),
            lambda: step.acall(name, random.choice([quick, slow, bad]), 1),
            lambda: step.await_signal(name, random.randrange(80), signals=[random.choice([*SIGNALS])]),
        ]
        return f"{name} {bool(await random.choice(leaves)())}"
    a, b = (lambda side=side: program(step, act, name + side, depth - 1, has_races) for side in "ab")
    match random.randrange(8 if has_races else 6):
        case 6 | 7:
            done = []

            async def noting(one, text):
                await act(one, text)
                done.append(one)
                return text

            sides = {side: partial(program, step, noting, name + side, depth - 1, True) for side in "ab"}
            text = await caught(step.arace(f"{name}r", **sides)), sorted(done)
        case 0:
            text = await a(), await b()
        case 1:
            text = await race([a(), b()], random.random() < 0.5)
        case 2:
            text = await caught(race([a(), b()], random.random() < 0.5))
        case 3:
            text = await caught(asyncio.gather(a(), b()))
        case 4:
            text = await asyncio.gather(caught(a()), caught(b()))
        case _:
            try:
                text = await a()
            finally:
                await b()
    return await act(name, str(text))


@pytest.mark.usefixtures("no_deadlock")
@pytest.mark.parametrize("has_races", [False, True])
@pytest.mark.parametrize("seed", SEEDS)
def test_a_program_keeps_its_branches(seed, has_races, monkeypatch):
    random, dead, effects, conflicts = Random(seed), [], {}, []

    def guarded(method):
        def boundary(ctx):
            if ctx in dead or random.random() < 0.12:
                dead.append(ctx)
                raise ConnectionError("the worker has died")

        def call(ctx, *args):
            boundary(ctx)
            result = method(ctx, *args)
            boundary(ctx)
            return result

        return call

    for method in ("_call", "_fill"):
        monkeypatch.setattr(_steps._Context, method, guarded(getattr(_steps._Context, method)))

    @gearmesh.App().function("f", attempts=1000)
    async def handler(step: Steps):
        async def act(name, text):
            await step.arun(name, lambda: effects.setdefault(name, text))
            if effects[name] != text:
                conflicts.append((name, effects[name], text))
            return text

        return await act("end", await caught(program(step, act, str(seed), 3, has_races)))

    report = run_steps(
        handler,
        signals=dict.fromkeys(SIGNALS),
        signal_delays=SIGNALS,
        children={quick: abs, slow: abs, bad: refuse},
        child_durations={quick: 7, slow: 70, bad: 23},
    )
    assert (conflicts, report.error, report.result) == ([], None, effects.get("end"))
