"""`Steps.arace`."""

import asyncio
import inspect
import json
from collections.abc import Callable, Mapping
from typing import Any

from gearmesh._errors import StepError
from gearmesh._steps.parallel import AsyncReplay
from gearmesh._steps.racers import Race, current_racers, has_lost
from gearmesh._steps.replay import AttemptEnded
from gearmesh.v1.worker_pb2 import StepRecord


async def run_race(
    replay: AsyncReplay, name: str, functions: Mapping[str, Callable[[], Any]]
) -> tuple[str, Any]:
    """The winner is recorded only if the handler continues, so a retry by hand repeats a failed race."""
    stored, outer = replay.journal.stored.get(name), current_racers.get()
    verdict = json.loads(stored.value or b"{}") if stored else {}
    verdict = verdict if isinstance(verdict, dict) else {}
    race = Race(verdict.get("winner"), verdict.get("lost") or [])
    if not functions or not all(map(callable, functions.values())):
        replay.stop(StepError(name, "INVALID_STEP", "expected functions as keywords, not their results"))
    elif stored and race.winner not in [*functions]:
        replay.stop(StepError(name, "STEP_CHANGED", "it is stored with another winner: give it a new name"))
    if replay.has_ended:
        raise AttemptEnded
    tasks: dict[str, asyncio.Task[Any]] = {}
    losing: list[asyncio.Task[None]] = []

    async def run(key: str) -> Any:
        current_racers.set((*outer, (race, key)))
        try:
            result = functions[key]()
            return await result if inspect.isawaitable(result) else result
        finally:
            if replay.has_ended:
                race.ended.set()
            elif not race.ended.is_set() and race.winner in (None, key):
                race.winner = key
                losing.extend(replay.close(race))

    replay.enter(name)
    for key in functions:
        tasks[key] = asyncio.create_task(run(key))
        tasks[key].add_done_callback(lambda task: task.cancelled() or task.exception())
    try:
        await race.ended.wait()
    finally:
        race.ended.set()
        for task in tasks.values():
            task.cancel()
        try:
            await asyncio.wait([*tasks.values(), *losing])
        finally:
            if race.is_closed:
                replay.leave(name, race)
    if replay.has_ended or race.winner is None:
        raise AttemptEnded
    if not stored and not has_lost(outer):
        value = json.dumps({"winner": race.winner, "lost": race.lost}, separators=(",", ":")).encode()
        replay.journal.queue_order()
        replay.journal.decide(StepRecord(name=name, value=value, lost={"steps": race.lost}))
    return race.winner, tasks[race.winner].result()
