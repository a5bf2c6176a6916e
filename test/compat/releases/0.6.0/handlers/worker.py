"""The handlers of worker.ts in Python."""

import os
from datetime import timedelta

from pydantic import BaseModel

import gearmesh as gm

SDK = os.environ["SDK"]
app = gm.App()


class Item(BaseModel):
    name: str
    vat: int = 19


class Charge(BaseModel):
    sdk: str
    verb: str = "charged"


ITEMS = [Item(name="pen"), Item(name="book", vat=7), Item(name="größe", vat=19)]


def turned(values: list) -> list:
    return values[::-1] if SDK == "present" else values


def describe(item: Item) -> str:
    return f"{item.name} {item.vat} {SDK}"


price = app.function("price")(describe)
pack = app.function("pack")(describe)


def reserve() -> str:
    if SDK == "released":
        raise gm.PermanentError("sold out", code="SOLD_OUT")
    return "repeated"


@app.function("order")
def order(waits_in: str, step: gm.Steps) -> list[str]:
    charge = step.run("charge", lambda: Charge(sdk=SDK), type=Charge)
    try:
        code = step.run("reserve", reserve)
    except gm.StepError as error:
        code = error.code
    first = step.call("first", price, ITEMS[0])
    prices = turned(step.map("prices", price, turned(ITEMS)))
    approval = step.wait("approval", timedelta(days=30), type=str)
    if waits_in == "rest":
        step.sleep("rest", timedelta(days=1))
    parcels = turned(step.map("parcels", pack, turned(ITEMS)))
    return [f"{charge.verb} {charge.sdk}", code, first, *prices, approval.value, *parcels]


@app.function("chat")
def chat(history: list[str], step: gm.Steps) -> list[str]:
    def following(name: str) -> str:
        return step.receive(name, "said", timedelta(days=30), type=str).value

    step.on_cancel(lambda: step.run("farewell", lambda: SDK))
    if not history:
        step.restart([following("first")])
    is_early = step.patched("early")
    large = step.run("large", lambda: SDK * 50_000)
    is_late = SDK == "present" and step.patched("late")
    step.wait("go", timedelta(days=30))
    texts = [large, following("second"), following("third")]
    return [*history, *(f"{text[:8]} {len(text)}" for text in texts), f"{is_early} {is_late}".lower()]


search = app.declare("search", str, str)


@app.function("desk")
async def desk(turn: str, step: gm.Steps) -> list[str]:
    async def question() -> str:
        return (await step.areceive("question", "asked", timedelta(days=30), type=str)).value

    if turn == "next":
        return [await question()]
    first, value = await step.arace("first", search=lambda: step.acall("search", search, turn), question=question)
    second, _ = await step.arace(
        "second",
        patience=lambda: step.asleep("patience", timedelta(days=30)),
        stop=lambda: step.await_signal("stop", timedelta(days=30)),
    )
    return [first, value, second]


gm.Worker(app).run()
