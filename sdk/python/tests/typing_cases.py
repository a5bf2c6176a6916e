"""Checked by mypy, which also rejects an `ignore` that is not needed."""

from dataclasses import dataclass
from typing import assert_type

import gearmesh
from gearmesh import Function, Job
from gearmesh.testing import run_batch, run_handler

app = gearmesh.App()


@dataclass
class Mail:
    to: str


@app.function("send", attempts=3)
def send(mail: Mail, ctx: gearmesh.Context) -> int:
    return ctx.attempt


@app.function("fetch")
async def fetch(url: str) -> bytes:
    return b""


@app.function("tick")
async def tick() -> None:
    pass


@app.function("total")
def total(ctx: gearmesh.Context) -> int:
    return sum(one.result for one in ctx.inputs(send))


@app.function("add")
def add(x: int, y: int = 1) -> int:
    return x + y


@app.function("invite")
async def invite(mail: Mail, step: gearmesh.Steps) -> int:
    async def look_up(to: str) -> bool:
        return bool(to)

    assert_type(await step.arun("look-up", look_up, mail.to), bool)
    assert_type(step.run("upper", mail.to.upper), str)
    assert_type(await step.amap("all", send, [mail]), list[int])
    return await step.acall("one", send, mail)


@app.function("page")
def page(failed: gearmesh.FailedJob) -> str:
    return failed.error.code


@app.batch("index", size=400, wait=0.5)
def index(jobs: list[gearmesh.BatchJob[Mail]]) -> list[Exception | None]:
    return [None for _ in jobs]


@app.batch("embed", size=32, wait=0.1)
async def embed(jobs: list[gearmesh.BatchJob[str]], batch: gearmesh.BatchContext) -> list[int | Exception]:
    return [len(job.input) for job in jobs]


@app.batch("count", size=32, wait=0.1)
def count(jobs: list[gearmesh.BatchJob[str]]) -> list[int]:
    return [job.ctx.attempt for job in jobs]


async def cases() -> None:
    assert_type(index, Function[Mail, None])
    assert_type(embed, Function[str, int])
    assert_type(run_batch(count, ["a"])[0].result, int)
    app.function("watched", on_failure=page)
    app.function("mistaken", on_failure=send)  # type: ignore[arg-type]
    assert_type(invite, Function[Mail, int])
    assert_type(add.using(delay=1).submit(1, y=2), Job[int])
    assert_type(send.using(key="acme").submit(Mail("ada")), Job[int])
    assert_type(await fetch.arun("url"), bytes)
    assert_type(tick, Function[None, None])
    assert_type(total.submit().result(), int)
    assert_type(app.declare("resize", Mail, int), Function[Mail, int])
    assert_type(run_handler(send, Mail("ada")).result, int)
    send.submit("ada")  # type: ignore[arg-type]
    send.using(atempts=3)  # type: ignore[call-arg]
    send.using(priority="urgent")  # type: ignore[arg-type]
