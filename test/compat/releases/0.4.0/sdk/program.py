"""A print shop: the functions and options that release 0.4.0 adds to the Python SDK, except those that need a database.

Later versions run it as it stands. Its arguments are the command of the program gearmesh.
"""

import asyncio
import math
import sys
from collections.abc import Iterator
from datetime import date
from decimal import Decimal

import django
from django.conf import settings
from django.core.management import call_command
from pydantic import BaseModel

import gearmesh as gm
from gearmesh.testing import arun_steps, local_node, run_steps

WAIT = 120
HOUR = 3600
app = gm.App(outbox_table="shop.outbox")
events: list[str] = []


class Change(BaseModel):
    copies: int = 1
    weight: float = 80


@app.around_process
def connect() -> Iterator[None]:
    events.append("start")
    yield
    events.append("stop")


@app.function("count", cost=len)
def count(text: str, ctx: gm.Context) -> int:
    ctx.cost = 2
    return len(text)


@app.function("invoice")
def invoice(ctx: gm.Context, amount: Decimal, due: date, copies: int = 2) -> str:
    if (saved := ctx.load_checkpoint(date)) is None:
        ctx.save_checkpoint(due, date)
        raise gm.Snooze(0.001)
    return f"{amount * copies} by {saved.year}"


@app.function("patch")
def patch(change: Change) -> str:
    return str(change.model_dump(exclude_unset=True))


@app.function("split")
def split() -> list[dict]:
    return [{"copies": 2}, {}]


@app.function("release", at_most_once=True)
def release() -> None:
    raise gm.Release()


def gild() -> None:
    raise gm.PermanentError("no gold", code="SOLD_OUT")


@app.function("order")
def order(pages: list[str], step: gm.Steps) -> str:
    price = step.run("price", lambda key: Decimal("1.50" if key else 0), step.id("price"), type=Decimal)
    try:
        step.run("gild", gild)
    except gm.StepError as error:
        failure = f"{error.step} {error.code}"
    counts = [step.call("cover", count.using(priority="high"), "title"), *step.map("pages", count, pages)]
    step.sleep("dry", 0.001)
    proof: gm.Signal[str] = step.wait("proof", HOUR, signals=["yes", "no"], type=str)
    return f"{price} {failure} {counts} {proof.name} {proof.value}"


@app.function("reprint")
async def reprint(step: gm.Steps) -> int:
    cover, pages, _ = await asyncio.gather(
        step.acall("cover", count, "title"), step.amap("pages", count, ["a"]), step.asleep("dry", 0.001)
    )
    copies = await step.await_signal("copies", HOUR)
    return await step.arun("total", lambda: (cover + sum(pages)) * copies.value)


ORDERED = "1.50 gild SOLD_OUT [5, 1, 2] yes ada"


def take_steps() -> None:
    job = order.using(unique="o").submit(["a", "bb"])
    assert order.signal("note", 7, unique="o") == ""
    note: gm.StepInfo = next(step for step in job.info().steps if step.kind == "signal")
    assert (note.name, note.value) == ("note", 7)
    job.signal("yes", "ada")
    assert job.result(WAIT) == ORDERED
    report = run_steps(
        order, ["a", "bb"], signals={"yes": "ada"}, signal_delays={"yes": 60}, children={count: count}
    )
    assert (report.result, report.steps[-1], report.elapsed.seconds) == (ORDERED, "proof", 60)


def pass_values() -> None:
    assert invoice.using(delay=-1).run(Decimal("0.10"), due=date(2030, 1, 31)) == "0.20 by 2030"
    assert patch.run(Change(weight=math.inf)) == "{'weight': inf}"
    assert count("direct") == 6


def share_limit() -> None:
    app.set_limit(
        "press", functions=[count, "idle"], running=2, starts=9, cost=50, per=HOUR, default_cost=3, pause=0
    )
    count.run("seven")
    limit: gm.LimitInfo = app.limits()[0]
    assert (limit.name, limit.per, limit.used["cost"], limit.paused_until) == ("press", HOUR, 2, None)
    app.delete_limit("press")
    assert gm.Snooze(1, pause_limit=True).pause_limit and gm.RetryLater(1, pause_limit=True).pause_limit


def repair_jobs() -> None:
    job = release.submit()
    for repair in (job.retry, job.delete):
        try:
            job.result(WAIT)
        except gm.GearmeshError:
            found = app.jobs(function="release", state="failed", error_code="INTERRUPTED", newest_first=True)
            assert [one.id for one in found] == [job.id]
            repair()
    assert not list(app.jobs(function="release"))


def group_jobs() -> None:
    with app.group(keep=True) as book:
        patch.using(group=book, after=gm.After(split.using(group=book).submit(), on="each")).submit(Change())
    assert list(book.watch())[-1].state == "succeeded"
    with app.group(keep=True) as unwanted:
        ship = count.using(group=unwanted, delay=HOUR).submit("ship")
        refund = count.using(group=unwanted, after=gm.After(ship, on="undo")).submit("refund")
    unwanted.cancel(clean_up=True)
    assert refund.result(WAIT) == 6


async def with_asyncio() -> None:
    job = await reprint.using(delay=HOUR).asubmit()
    await job.acancel()
    await job.aretry()
    await job.asignal("copies", 2)
    assert await job.aresult(WAIT) == 12
    await job.adelete()
    assert not [one async for one in app.ajobs(function="reprint")]
    await app.aset_limit("press", functions=[count], running=1)
    assert (await app.alimits())[0].running == 1
    await app.adelete_limit("press")
    assert (await arun_steps(reprint, signals={"copies": 2}, children={count: len})).result == 12


def sweep(room: int) -> None: ...


def with_django(endpoint: str) -> None:
    from django.tasks import task

    from gearmesh.django import get_app

    options = {
        "ENDPOINTS": endpoint,
        "SCHEDULES": {"yearly": {"task": "__main__.sweep", "args": [1], "cron": "0 3 1 1 *"}},
    }
    backend = {"BACKEND": "gearmesh.django.Backend", "OPTIONS": options}
    settings.configure(INSTALLED_APPS=["gearmesh.django"], TASKS={"default": backend})
    django.setup()
    globals()["sweep"] = task(sweep)
    call_command("gearmesh_schedules", "shop", stdout=sys.stderr)
    assert get_app().job(sweep.enqueue(1).id).info().state == "queued"


if __name__ == "__main__":
    with local_node(app, command=sys.argv[1:]) as endpoint:
        with gm.Worker(app):
            for part in (take_steps, pass_values, share_limit, repair_jobs, group_jobs):
                part()
            asyncio.run(with_asyncio())
        with_django(endpoint)
    assert events == ["start", "stop"]
    print("everything works")
