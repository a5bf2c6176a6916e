"""Durable steps and shared limits. The conformance suite checks their messages."""

import asyncio
import contextlib
import os
import re
import threading
from dataclasses import dataclass
from datetime import date, timedelta

import pytest
import shop
from conftest import WAIT, until

import gearmesh
from gearmesh import PermanentError, StepError, Steps
from gearmesh.testing import run_handler, run_steps

DAY = timedelta(days=1)
child = gearmesh.App().declare("child", int, int)


@dataclass
class Charge:
    day: date


def durable(handler, **options):
    return gearmesh.App().function("f", **options)(handler)


def refuse():
    raise PermanentError("sold out", code="SOLD_OUT")


def test_a_wait_without_await_approves_nothing():
    shipped = []

    async def handler(step: Steps):
        if step.await_signal("approval", DAY):
            await step.arun("ship", shipped.append, 1)

    with pytest.raises(StepError, match='step "approval": its result is used without await'):
        _ = run_steps(durable(handler)).result
    assert shipped == []


def test_steps_run_once_and_keep_their_types():
    ran = []

    def charge(day: int) -> Charge:
        ran.append("charge")
        return Charge(date(2030, 1, day))

    def handler(day: int, step: Steps, count: int):
        assert step.run("charge", charge, day) == Charge(date(2030, 1, 2))
        assert step.run("scan", lambda: b"\xff", type=bytes) == b"\xff"
        assert step.wait("day-1", DAY, signals=["yes", "no"]) is None
        answer = step.wait("day-3", 2 * DAY, signals=["yes", "no"], type=date)
        return [
            answer.name,
            answer.value.year,
            step.map("all", child, range(count)),
            step.call("one", child, 7),
        ]

    signals, delays = {"yes": None, "no": date(2031, 1, 1)}, {"yes": 2.5 * DAY, "no": 2 * DAY}
    children = {child: lambda n: -n}
    report = run_steps(
        durable(handler, attempts=1), 2, count=2, signals=signals, signal_delays=delays, children=children
    )
    assert (report.result, report.elapsed, ran) == (["no", 2031, [0, -1], -7], 2 * DAY, ["charge"])


def test_a_caught_wait_still_waits():
    def handler(step: Steps):
        try:
            step.sleep("night", DAY)
        except BaseException:
            with contextlib.suppress(BaseException):
                step.run("undo", list)
            return "caught"
        return "slept"

    report = run_steps(durable(handler))
    assert (report.result, report.steps) == ("slept", ["night"])


def test_each_step_gets_all_attempts_and_a_caught_failure_is_replayed():
    attempts = []

    def handler(step: Steps, ctx: gearmesh.Context):
        step.run("flaky", lambda: 1 / (ctx.attempt - 1))
        try:
            step.run("broken", lambda: attempts.append(ctx.attempt) or 1 / 0)
        except StepError as error:
            step.sleep("night", DAY)
            return [error.step, error.code]

    assert run_steps(durable(handler, attempts=2)).result == ["broken", "ZeroDivisionError"]
    assert attempts == [1, 2]


async def in_group(*steps):
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(one) for one in steps]
    return [task.result() for task in tasks]


@pytest.mark.parametrize("together", [asyncio.gather, in_group])
def test_parallel_steps_are_stored_before_a_wait_or_a_failure(together):
    ran, divisors = [], [1, 0]

    async def slow(name):
        ran.append(name)
        return await asyncio.sleep(0.02, name)

    async def handler(step: Steps):
        async def branch():
            await together(step.arun("a", slow, "a"), step.arun("flaky", lambda: 1 / divisors.pop()))
            await step.asleep("short", DAY)
            return await step.arun("b", slow, "b")

        results = await together(step.asleep("long", 3 * DAY), branch())
        with contextlib.suppress(StepError, ExceptionGroup):
            await together(step.arun("c", slow, "c"), step.arun("refused", refuse))
        return results

    report = run_steps(durable(handler))
    assert (report.result, report.elapsed, ran) == ([None, "b"], 3 * DAY, ["a", "b", "c"])
    assert {"c", "refused"} < set(report.steps)


async def unawaited(step):
    step.arun("x", list).close()


async def blocking(step):
    step.run("x", list)


async def raced(step):
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(0):
            await step.arun("x", asyncio.sleep, 0.01)


@pytest.mark.parametrize(
    "message, mistake",
    {
        "occurs twice": lambda step: [step.run("x", list) for _ in range(2)],
        'inside the step "a"': lambda step: step.run("a", lambda: step.sleep("x", 1)),
        'inside the step "b"': lambda step: step.arun("b", lambda: step.asleep("x", 1)),
        "expected a function": lambda step: step.run("x", 3),
        "needs arun": lambda step: step.run("x", asyncio.sleep, 0),
        "timeout: expected": lambda step: step.wait("x", None),
        "signals: expected": lambda step: step.wait("x", 1, signals="yes"),
        "unique: a child": lambda step: step.call("x", child.using(unique="u"), 1),
        "the input of child": lambda step: step.map("x", child, ["one"]),
        "await each step": unawaited,
        "must use arun": blocking,
        "instead of a timer": raced,
    }.items(),
)
def test_a_mistake_names_its_step(message, mistake):
    def handler(step: Steps):
        with contextlib.suppress(Exception):
            return mistake(step)

    with pytest.raises(StepError, match=f'^step "x": .*{message}') as raised:
        _ = run_steps(durable(handler)).result
    assert raised.value.code == "INVALID_STEP"


def test_a_child_in_a_test_takes_its_own_parameters():
    async def add(x: int, y: int = 1) -> int:
        return x + y

    several, none = durable(add), gearmesh.App().function("none")(lambda: 5)

    def handler(step: Steps):
        return step.call("sum", several, step.call("five", none))

    assert run_steps(durable(handler), children={several: several, none: none}).result == 6


def test_a_replay_finds_the_child_of_each_input():
    def results(later):
        first = [[1, 1, 2, 3]]

        def handler(step: Steps):
            return step.map("all", child, first.pop() if first else later)

        return run_steps(durable(handler), children={child: lambda n: -n}).result

    assert results([3, 1, 2, 1]) == [-3, -1, -2, -1]
    for later in [1, 1, 2, 9], [6, 7, 8, 9]:
        with pytest.raises(StepError, match="other inputs"):
            results(later)


@pytest.mark.parametrize(("later", "code"), [([8, 0], None), ([0, 9], "STEP_CHANGED")])
def test_a_call_notices_another_input_but_not_the_order_of_a_set(later, code):
    first, total = [{0, 8}], gearmesh.App().declare("total", set[int], int)
    assert [*first[0]] != [*set(later)]

    def handler(step: Steps):
        with contextlib.suppress(Exception):
            return step.call("sum", total, first.pop() if first else set(later))

    assert getattr(run_steps(durable(handler), children={total: sum}).error, "code", None) == code


@pytest.mark.parametrize(
    "message, take",
    {
        "date would arrive as str.*the option type": lambda step, act: step.run("x", act, date.min),
        "not JSON": lambda step, act: step.run("x", act, b"1"),
        "use step.call": lambda step, act: step.run("x", act, "x" * 1_100_000),
        "has succeeded": lambda step, act: step.call("x", child, 1),
    }.items(),
)
def test_a_value_that_cannot_travel_is_neither_undone_nor_repeated(message, take):
    ran = []

    def act(value):
        ran.append("work")
        return value

    def handler(step: Steps):
        try:
            take(step, act)
        except Exception:
            ran.append("undo")

    report = run_steps(durable(handler), children={child: lambda _: act(object())})
    code = "INVALID_RESULT" if message == "has succeeded" else "INVALID_STEP"
    assert (report.error.code, report.retryable, ran) == (code, False, ["work"])
    assert re.search(message, str(report.error))


def test_a_step_that_wants_no_value_continues():
    send = gearmesh.App().declare("send", None, None)

    def handler(step: Steps):
        return [step.call("child", send), step.run("action", object, type=type(None))]

    assert run_steps(durable(handler), children={send: lambda _: object()}).result == [None, None]


@pytest.mark.parametrize("together", [asyncio.gather, in_group])
@pytest.mark.parametrize("sibling", ["runs", "is retried", "has a child", "sleeps"])
def test_a_failed_action_runs_once_and_nothing_is_booked_after_its_undo(together, sibling):
    ran, divisors = [], [1, 0]

    async def handler(step: Steps):
        async def branch():
            await {
                "runs": lambda: step.arun("b", asyncio.sleep, 0.02),
                "is retried": lambda: step.arun("b", lambda: 1 / divisors.pop()),
                "has a child": lambda: step.acall("b", child, 1),
                "sleeps": lambda: step.asleep("b", 1),
            }[sibling]()
            await step.arun("book", ran.append, "book")

        with contextlib.suppress(StepError, ExceptionGroup):
            await together(step.arun("a", lambda: ran.append("a") or refuse()), branch())
        await step.arun("undo", ran.append, "undo")
        await step.asleep("pause", DAY)

    assert run_steps(durable(handler), children={child: abs}).outcome == "succeeded"
    assert ran == (["a", "book", "undo"] if sibling == "runs" else ["a", "undo"])


def test_a_race_keeps_its_winner():
    async def handler(step: Steps):
        tasks = [asyncio.create_task(step.asleep(name, int(name)), name=name) for name in "91"]
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        await step.asleep("pause", DAY)
        return [task.get_name() for task in done]

    assert run_steps(durable(handler)).result == ["1"]


@pytest.mark.parametrize("value, expected", [(True, True), (False, False), ("?", "INVALID_SIGNAL")])
def test_the_answer_of_a_signal(value, expected):
    def handler(step: Steps):
        try:
            return bool(step.wait("ok", DAY, type=bool))
        except StepError as error:
            step.sleep("pause", DAY)
            return error.code

    assert run_steps(durable(handler), signals={"ok": value}).result == expected


def test_a_job_shows_its_steps(app):
    @app.function("f")
    def handler(step: Steps):
        step.run("count", lambda: [1])
        with contextlib.suppress(StepError):
            step.run("reserve", refuse)
        step.wait("approval", DAY, signals=["yes"])

    with gearmesh.Worker(app):
        job = handler.submit()
        until(lambda: job.info().state == "scheduled")
    count, reserve, wait = job.info().steps
    assert (count.value, count.has_ended, reserve.failure.code) == ([1], True, "SOLD_OUT")
    assert (wait.kind, wait.has_ended, wait.signals, wait.value) == ("wait", False, ("yes",), None)
    job.cancel()
    with pytest.raises(gearmesh.JobFailed, match=r"CANCELLED$"):
        job.result(WAIT)


def test_steps_need_a_journal():
    for call in shop.publish, lambda pages: run_handler(shop.publish, pages):
        with pytest.raises(TypeError, match="run_steps"):
            call(1)


def test_a_job_continues_in_other_processes(app, start):
    publish = app.declare("publish")
    job = publish.using(unique="book").submit(2)
    assert publish.signal("approval", "early", unique="book") == ""
    with pytest.raises(gearmesh.GearmeshError) as raised:
        job.signal("approval", "another")
    assert raised.value.reason == "ID_REUSED"
    start("-m", "gearmesh", "work", "shop:app", "--processes", 1, "--max-jobs-per-child", 3)
    first, last, *values = job.result(WAIT)
    assert len({first, last, os.getpid()}) == 3 and values == [[0, 600_000], "early"]


def test_a_retry_repeats_only_the_failed_step(app):
    ran, divisors = [], [1, 0, 0]

    @app.function("f", attempts=2, backoff=gearmesh.Backoff(initial=0.001))
    def handler(step: Steps):
        step.run("charge", ran.append, 1)
        return step.run("ship", lambda: 1 / divisors.pop())

    with gearmesh.Worker(app):
        job = handler.submit()
        with pytest.raises(gearmesh.JobFailed):
            job.result(WAIT)
        failures = [(one.failure.code, one.failure.message) for one in job.info().attempts]
        assert failures == [("ZeroDivisionError", 'step "ship": division by zero')] * 2
        job.retry()
        assert (job.result(WAIT), ran) == (1, [1])


def test_an_action_that_gives_up_is_not_recorded(app):
    started = threading.Event()

    async def copy():
        if started.is_set():
            return "all"
        with contextlib.suppress(asyncio.CancelledError):
            started.set()
            await asyncio.sleep(WAIT)
        return "half"

    @app.function("f")
    async def handler(step: Steps):
        return await step.arun("copy", copy)

    with gearmesh.Worker(app):
        job = handler.submit()
        started.wait(WAIT)
        job.cancel()
        until(lambda: job.info().state == "cancelled")
        job.retry()
        assert job.result(WAIT) == "all"


def test_a_correction_frees_the_shared_budget(app):
    @app.function("ask", cost=lambda tokens: tokens)
    def ask(tokens: int, ctx: gearmesh.Context) -> None:
        ctx.cost = 0.5

    app.set_limit("llm", functions=[ask, "other"], cost=100, per=DAY)
    with pytest.raises(gearmesh.GearmeshError) as raised:
        ask.submit(101)
    assert raised.value.reason == "LIMIT_REACHED"
    with gearmesh.Worker(app):
        ask.run(100, timeout=WAIT), ask.run(99, timeout=WAIT)
    [limit] = app.limits()
    assert (limit.functions, limit.cost, limit.per, limit.used["cost"]) == (["ask", "other"], 100, 86_400, 2)
    app.delete_limit("llm")
    assert app.limits() == []
    for changes in {"costs": 1}, {"functions": "ask"}, {"running": -1}:
        with pytest.raises((TypeError, ValueError), match=f"^{min(changes)}: "):
            app.set_limit("llm", **changes)


@pytest.mark.parametrize("is_async", [False, True])
def test_a_subscription_with_a_deploy_and_a_cancellation(is_async):
    month, charges, invoices, refunds = 30 * DAY, [], [], []

    def code(has_invoices):
        def blocking(paid: int, step: Steps):
            step.on_cancel(lambda: step.run("refund", refunds.append, paid))
            step.on_cancel(lambda: step.sleep("notice", DAY))
            for i in range(12):
                step.run(f"charge-{i}", charges.append, step.id(f"charge-{i}"))
                paid += 1
                if has_invoices and step.patched(f"invoices-{i}"):
                    step.run(f"invoice-{i}", invoices.append, paid)
                step.sleep(f"month-{i}", month)
            step.restart(paid)

        async def concurrent(paid: int, step: Steps):
            step.on_cancel(lambda: step.arun("refund", refunds.append, paid))
            step.on_cancel(lambda: step.asleep("notice", DAY))
            for i in range(12):
                await step.arun(f"charge-{i}", charges.append, step.id(f"charge-{i}"))
                paid += 1
                if has_invoices and step.patched(f"invoices-{i}"):
                    await step.arun(f"invoice-{i}", invoices.append, paid)
                await step.asleep(f"month-{i}", month)
            step.restart(paid)

        return concurrent if is_async else blocking

    report = run_steps(
        durable(code(False)), 0, deploy_after=(116.5 * month, code(True)), cancel_after=119.5 * month
    )
    assert (report.cancelled, report.elapsed) == (True, 119.5 * month + DAY)
    assert (len(charges), len(set(charges)), invoices, refunds) == (120, 120, [118, 119, 120], [120])


def test_each_message_is_taken_once():
    def handler(text: str, step: Steps):
        if message := step.receive("next", "chat", 2 * DAY):
            step.restart(text + message.value)
        return text

    messages = [("chat", "a", 0), ("chat", "b", 0), ("chat", "c", DAY)]
    assert run_steps(durable(handler), ">", sent_messages=messages).result == ">abc"


@pytest.mark.parametrize("then", ["restart", "await", "receive", "cancel, restart", "cancel, receive"])
def test_the_loser_of_a_race_loses_no_message(then):
    async def handler(is_second: bool, step: Steps):
        first, message = asyncio.create_task(step.areceive("next", "chat", 30 * DAY)), None
        if is_second:
            return (await first).value
        await asyncio.wait(
            [first, asyncio.create_task(step.asleep("tick", DAY))], return_when="FIRST_COMPLETED"
        )
        if "cancel" in then:
            first.cancel()
        await step.asleep("work", 2 * DAY)
        if "restart" in then:
            step.restart(True)
        if then == "await":
            message = await first
            assert message == gearmesh.Signal("chat", "hi")
        await step.areceive("again", "chat", 0)
        return message and message.value

    report = run_steps(durable(handler), False, sent_messages=[("chat", "hi", 2 * DAY)])
    assert "takes these messages first" in str(report.error) if "receive" in then else report.result == "hi"


def test_the_log_has_a_child_that_was_left_behind():
    async def handler(step: Steps):
        steps = step.acall("pay", child, 1), step.asleep("late", 1)
        await asyncio.wait(map(asyncio.create_task, steps), return_when="FIRST_COMPLETED")

    report = run_steps(durable(handler), children={child: abs}, child_durations={child: DAY})
    assert report.log == ['warning: step "pay": the handler has ended without its result']


def test_timeouts_of_actions_and_children():
    never = threading.Event()

    async def handler(step: Steps):
        steps = (
            lambda: step.using(timeout=0.001).arun("async", asyncio.sleep, WAIT),
            lambda: asyncio.to_thread(step.using(timeout=0.001).run, "blocking", never.wait),
            lambda: step.using(timeout=DAY).acall("child", child, 1),
        )
        return [(await asyncio.gather(one(), return_exceptions=True))[0].code for one in steps]

    report = run_steps(durable(handler, attempts=2), children={child: abs}, child_durations={child: 2 * DAY})
    never.set()
    assert (report.result, report.elapsed) == (["TIMEOUT"] * 3, DAY)


def test_the_input_of_a_child_is_copied_at_the_call():
    async def handler(step: Steps):
        batch = []
        return await asyncio.gather(*[batch.append(n) or step.amap(str(n), child, batch) for n in (1, 2)])

    assert run_steps(durable(handler), children={child: abs}).result == [[1], [1, 2]]


@pytest.mark.parametrize("cancels", [False, True])
@pytest.mark.parametrize("days, winner", [(1, "pay"), (3, "deadline")])
def test_a_failing_child_against_a_deadline(cancels, days, winner):
    async def handler(step: Steps):
        steps = {"pay": step.acall("pay", child, 1), "deadline": step.asleep("deadline", 2 * DAY)}
        tasks = [asyncio.create_task(one, name=name) for name, one in steps.items()]
        [done], [loser] = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        if cancels:
            loser.cancel()
        await step.asleep(f"after-{done.get_name()}", 9 * DAY)
        return done.get_name()

    report = run_steps(
        durable(handler), children={child: lambda _: refuse()}, child_durations={child: days * DAY}
    )
    assert (report.result, report.steps[2:]) == (winner, [f"after-{winner}"])


def test_a_timeout_of_asyncio_also_wins_the_replay():
    async def handler(step: Steps):
        finish = asyncio.Event()
        try:
            winner = await asyncio.wait_for(step.arun("slow", finish.wait), 0.05)
        except TimeoutError:
            winner = await step.arun("fallback", lambda: finish.set() or "fallback")
        async with asyncio.timeout(WAIT):
            await step.asleep("replay", DAY)
        return winner

    report = run_steps(durable(handler))
    assert report.result == "fallback" and "cannot end a wait" in report.log[0]


def test_a_signal_wins_a_race_after_a_caught_failure():
    async def handler(step: Steps):
        stop = asyncio.create_task(step.await_signal("stop", 30 * DAY))
        with contextlib.suppress(StepError):
            await step.arun("tool", refuse)
        idle = asyncio.create_task(step.asleep("idle", 9 * DAY))
        await asyncio.wait([stop, idle], return_when=asyncio.FIRST_COMPLETED)
        return await step.arun("bye", stop.done)

    report = run_steps(durable(handler), signals={"stop": True}, signal_delays={"stop": DAY})
    assert (report.result, report.elapsed) == (True, DAY)


def test_large_values_a_stopped_loop_and_a_clean_up(app):
    seen, large = [], "x" * 300_000

    @app.function("report")
    def report(numbers: list[int], ctx: gearmesh.Context) -> None:
        seen.append((ctx.key, numbers))

    @app.function("f")
    async def handler(step: Steps):
        message, turns = await step.areceive("next", "chat", DAY), 0
        text = await step.arun("large", lambda: message.value * 2)
        step.on_cancel(lambda: step.using(inherit=True).acall("report", report, [len(text), min(turns, 9)]))
        stop = asyncio.create_task(step.await_signal("stop", DAY))
        while not stop.done():
            turns += 1
            await step.arun(str(turns), lambda turn: turn == 9 and job.asignal("stop"), turns)
        await step.asleep("rest", DAY)

    job = handler.using(key="tenant").submit()
    job.send("chat", large, id="1"), job.send("chat", large, id="1")
    assert [one.value for one in job.info().steps] == [large]
    with gearmesh.Worker(app):
        until(lambda: job.info().state == "scheduled")
        job.cancel("enough")
        with pytest.raises(gearmesh.JobFailed, match="enough"):
            job.result(WAIT)
    assert seen == [("tenant", [600_000, 9])]


def test_a_clean_up_sees_the_action_that_ran_at_the_cancellation(app):
    refunds = []

    async def charge(ctx):
        await job.acancel()
        await asyncio.to_thread(until, lambda: ctx._ending)
        return await asyncio.sleep(0.01, 900)

    @app.function("f")
    async def handler(step: Steps, ctx: gearmesh.Context):
        paid = None
        step.on_cancel(lambda: step.arun("refund", refunds.append, paid))
        paid = await step.arun("charge", charge, ctx)
        await step.asleep("rest", DAY)

    job = handler.submit()
    with gearmesh.Worker(app), pytest.raises(gearmesh.JobFailed):
        job.result(WAIT)
    assert refunds == [900]


def test_a_restart_keeps_a_signal_that_came_after_its_timeout():
    def handler(month: int, step: Steps) -> int:
        if month == 3 or step.wait("cancel", DAY) is not None:
            return month
        step.sleep("charge", 2 * DAY)
        step.restart(month + 1)

    report = run_steps(durable(handler), 0, signals={"cancel": None}, signal_delays={"cancel": 2 * DAY})
    assert report.result == 1


def test_a_continuation_that_ends_the_job_spends_its_cost():
    def handler(step: Steps) -> None:
        step.sleep("nap", DAY)

    assert run_steps(durable(handler)).cost is None


def test_a_message_starts_its_job_or_the_next_one(app):
    is_closing, is_sent, read = threading.Event(), threading.Event(), []

    @app.function("chat", unique=lambda given: given["user"])
    def chat(user: str, greeting: str, step: Steps) -> None:
        message = step.receive("next", "chat", DAY)
        step.run(
            "close",
            lambda: (read.append(f"{greeting} {message.value}"), is_closing.set(), is_sent.wait(WAIT)),
        )

    with gearmesh.Worker(app):
        first = chat.send_or_start("chat", 1, "ada", greeting="hi", id="m1")
        assert is_closing.wait(WAIT)
        second = asyncio.run(chat.asend_or_start("chat", 2, "ada", "again"))
        repeated = chat.send_or_start("chat", 1, "ada", "hi", id="m1")
        is_sent.set()
        until(lambda: len(read) == 2)
    assert [job.disposition for job in (first, second, repeated)] == ["created", "coalesced", "same-id"]
    assert (second.id, read) == (first.id, ["hi 1", "again 2"])
    with pytest.raises(gearmesh.GearmeshError, match="unique_key: is required"):
        chat.using(unique=None).send_or_start("chat", 3, "ada", "hi")


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize(
    ("slots", "options", "stays"), [(2, {}, True), (1, {}, False), (2, {"run_timeout": DAY}, False)]
)
def test_a_long_journal_is_replayed_as_seldom_as_its_settings_permit(app, is_async, slots, options, stays):
    runs = []

    @app.function("double")
    def double(number: int) -> int:
        if number == 1 << 11:
            refuse()
        return 2 * number

    def blocking(step: Steps):
        runs.append(number := 1)
        for i in range(900):
            step.patched(f"p{i}")
        with contextlib.suppress(StepError):
            for i in range(12):
                number = step.call(f"c{i}", double, number)
        return number

    async def awaiting(step: Steps):
        runs.append(number := 1)
        for i in range(900):
            step.patched(f"p{i}")
        with contextlib.suppress(StepError):
            for i in range(12):
                number = await step.acall(f"c{i}", double, number)
        return number

    handler = app.function("f", **options)(awaiting if is_async else blocking)
    with gearmesh.Worker(app, concurrency=slots):
        assert handler.run(timeout=WAIT) == 1 << 11
    assert (len(runs) < 13) == stays
