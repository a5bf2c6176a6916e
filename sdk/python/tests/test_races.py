"""`arace`, patches in a rollout, and the reads of a replay."""

import asyncio
from datetime import timedelta

import pytest
from conftest import WAIT, until

import gearmesh
from gearmesh import PermanentError, StepError, Steps
from gearmesh._context import Context
from gearmesh._steps import stored_values
from gearmesh.testing import run_steps

DAY = timedelta(days=1)
child = gearmesh.App().declare("child", int, int)


def run(handler, **options):
    return run_steps(gearmesh.App().function("f")(handler), **options)


def refuse():
    raise PermanentError("no", code="NO")


def test_a_replay_keeps_the_winner_and_the_work_of_a_loser():
    async def handler(step: Steps):
        notes = []

        async def read():
            while True:
                notes.append(await step.acall(f"read-{len(notes)}", child, len(notes)))

        winner, _ = await step.arace("race", read=read, stop=lambda: step.await_signal("stop", 9 * DAY))
        await step.asleep(f"after {winner} {notes}", 9 * DAY)

    around = {"signals": {"stop": 1}, "signal_delays": {"stop": 2.5 * DAY}, "child_durations": {child: DAY}}
    report = run(handler, children={child: abs}, **around)
    assert (report.error, report.steps[-3:]) == (None, ["read-2", "race", "after stop [0, 1]"])


@pytest.mark.usefixtures("no_deadlock")
def test_a_replay_ends_a_race_inside_a_loser():
    effects = []

    async def handler(step: Steps):
        async def slow():
            try:
                await step.asleep("slow", 9 * DAY)
            finally:
                await step.arun("finally", lambda: effects.append(1))

        async def nested():
            winners.append((await step.arace("inner", slow=slow, quick=lambda: step.asleep("quick", DAY)))[0])
            await step.asleep("rest", 9 * DAY)

        winners = []
        winners.append(
            (await step.arace("outer", nested=nested, stop=lambda: step.asleep("stop", 2 * DAY)))[0]
        )
        await step.asleep("after", DAY)
        return winners

    report = run(handler)
    assert (report.error, report.result, effects) == (None, ["quick", "stop"], [])


def test_a_failed_action_is_not_repeated_after_the_end_of_its_rival():
    tries = []

    def answer():
        tries.append(1)
        raise ConnectionError

    async def handler(step: Steps):
        winner, _ = await step.arace(
            "race", answer=lambda: step.arun("answer", answer), stop=lambda: step.asleep("stop", 0)
        )
        return winner

    assert (run(handler).result, tries) == ("stop", [1])


def test_an_error_wins_while_a_rival_has_a_child():
    async def handler(step: Steps):
        try:
            await step.arace("race", a=lambda: step.arun("a", refuse), b=lambda: step.acall("b", child, 1))
        except StepError as error:
            await step.asleep("replay", 1)
            return error.code

    report = run(handler, children={child: abs}, child_durations={child: DAY})
    assert (report.result, report.elapsed.total_seconds()) == ("NO", 1)


@pytest.mark.parametrize("after", [0, 1.5 * DAY])
def test_no_message_is_lost_to_a_loser(after):
    async def turn(step, i):
        return await step.arace(
            f"race-{i}",
            a=lambda: step.areceive(f"a-{i}", "a", 9 * DAY),
            b=lambda: step.areceive(f"b-{i}", "b", 9 * DAY),
            tick=lambda: step.asleep(f"tick-{i}", DAY),
        )

    async def handler(step: Steps):
        return sorted([(await turn(step, i))[0] for i in range(3)])

    assert run(handler, sent_messages=[("a", 1, after), ("b", 1, after)]).result == ["a", "b", "tick"]


@pytest.mark.parametrize(
    ("text", "mistake"),
    [
        ("expected functions", lambda step: step.arace("race")),
        ("expected functions", lambda step: step.arace("race", a=1)),
        ("it is inside a race", lambda step: step.arace("race", a=step.restart)),
    ],
)
def test_a_mistake_fails_the_job(text, mistake):
    async def handler(step: Steps):
        await mistake(step)

    assert text in str(run(handler).error)


def test_a_message_stops_an_action_children_and_a_receive(app):
    events = []

    async def answer():
        events.append("begun")
        try:
            await asyncio.Future()
        finally:
            events.append("stopped")

    @app.function("f")
    async def handler(step: Steps):
        winner, _ = await step.arace(
            "race",
            answer=lambda: step.arun("answer", answer),
            child=lambda: step.acall("child", child, 1),
            chat=lambda: step.areceive("chat", "chat", DAY),
            stop=lambda: step.areceive("stop", "stop", DAY),
        )
        return [winner, (await step.areceive("again", "chat", DAY)).value]

    with gearmesh.Worker(app):
        job = handler.submit()
        until(lambda: events)
        job.send("stop")
        until(lambda: job.info().state == "scheduled")
        assert next(one for one in job.info().steps if one.name == "child").has_ended
        job.send("chat", "hi")
        assert (job.result(WAIT), events) == (["stop", "hi"], ["begun", "stopped"])


@pytest.mark.parametrize("is_interrupted", [False, True])
@pytest.mark.parametrize("is_async", [False, True])
def test_old_code_leaves_a_job_with_an_unknown_patch(is_async, is_interrupted):
    """The new code runs first, then the old one, and then one without the finished patch."""
    starts, charges = [], []

    def name_of(step):
        starts.append(1)
        return "new" if len(starts) > 2 or (len(starts) == 1 and step.patched("bank")) else "old"

    def charge(name):
        if is_interrupted and len(starts) == 1:
            raise ConnectionError
        charges.append(name)

    def blocking(step: Steps):
        step.run(name := name_of(step), charge, name)
        step.sleep("pause", DAY)

    async def parallel(step: Steps):
        await asyncio.gather(step.arun(name := name_of(step), charge, name), step.asleep("pause", DAY))

    report = run(parallel if is_async else blocking)
    assert (report.outcome, charges, len(starts) > 2) == ("succeeded", ["new"], True)


@pytest.mark.parametrize("later", [["mail"], ["audit", "mail"], []])
@pytest.mark.parametrize("is_async", [False, True])
def test_a_job_outlives_the_retirement_of_its_patch(is_async, later):
    starts, done = [], []

    def names_of(step):
        starts.append(1)
        return ["charge", *(["mail"] if len(starts) == 1 and step.patched("bank") else later)]

    def blocking(step: Steps):
        for name in names_of(step):
            step.run(name, done.append, name)
        step.sleep("pause", DAY)
        step.run("ship", done.append, "ship")

    async def awaiting(step: Steps):
        for name in names_of(step):
            await step.arun(name, done.append, name)
        await step.asleep("pause", DAY)
        await step.arun("ship", done.append, "ship")

    report = run(awaiting if is_async else blocking)
    assert (report.outcome, len(starts), done) == ("succeeded", 2, ["charge", "mail", *later[:-1], "ship"])


def test_a_process_reads_each_result_once_and_all_in_one_call(app, monkeypatch):
    calls, call = [], Context._call
    monkeypatch.setattr(Context, "_call", lambda ctx, *args: calls.append(args[0]) or call(ctx, *args))

    @app.function("echo")
    def echo(number: int) -> int:
        return number

    @app.function("f")
    def handler(step: Steps) -> int:
        total = sum(step.call(str(turn), echo, turn) for turn in range(10))
        step.wait("end", DAY)
        return total

    with gearmesh.Worker(app):
        job = handler.submit()
        until(lambda: len(job.info().steps) == 11 and job.info().state == "scheduled")
        assert calls.count("ListInputs") == 10
        # This cache holds only a few results.
        monkeypatch.setattr(stored_values, "_cache", cache := stored_values.Cache(2_000))
        job.signal("end")
        assert (job.result(WAIT), calls.count("ListInputs")) == (45, 11)
        assert 0 < len(cache._values) < 5
