"""A value arrives as it was sent, or is rejected with its field."""

import asyncio
import dataclasses
import enum
import io
import json
import math
import os
import random
import re
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Any, Literal
from uuid import UUID, uuid4
from zoneinfo import ZoneInfo

import pydantic
import pytest
from pydantic import BaseModel, Field, SecretStr

import gearmesh
from gearmesh._codec import Codec
from gearmesh.testing import record, run_handler

FIRST = int(os.environ.get("TEST_SEED") or os.environ.get("TEST_LONG") or 0)
Colour = enum.Enum("Colour", "RED BLUE")
SAMPLES = {
    int: [0, -1, 2**53 + 1, 10**30],
    float: [0.1, -0.0, 1e300, math.inf, -math.inf, math.nan],
    str: ["", "zoë\0", "NaN", "2030-01-02", "😀"],
    bool: [True, False],
    Decimal: [Decimal("0.10"), Decimal("1E+30")],
    date: [date(2030, 1, 2)],
    datetime: [datetime(2030, 1, 2, 3, 4, 5, 6, UTC), datetime(2030, 1, 2, 3)],
    timedelta: [timedelta(-1, 2, 3)],
    UUID: [UUID(int=7)],
    Path: [Path("a/b")],
    Colour: [*Colour],
}


def generate(rng, depth, risky):
    """Returns a type and a value. Only `risky` ones may be impossible to carry."""
    forms = ["list", "tuple", "set", "dict", "optional", "dataclass", "model"]
    form = rng.choice(forms + ["union", "any", "secret", "bytes"] * risky) if depth else "leaf"
    if form in ("leaf", "set"):
        kind = rng.choice([kind for kind in SAMPLES if form == "leaf" or kind is not float])
        value = rng.choice(SAMPLES[kind])
        return (kind, value) if form == "leaf" else (set[kind], {value})
    (a, x), (b, y) = (generate(rng, rng.randrange(depth), risky) for _ in range(2))
    if form == "dataclass":
        kind = dataclasses.make_dataclass(f"D{rng.getrandbits(32)}", [("x", a), ("y", b)])
        return kind, kind(x, y)
    if form == "model":
        alias = {rng.choice(["alias", "serialization_alias", "validation_alias", "title"]): "theX"}
        kind = pydantic.create_model(
            f"M{rng.getrandbits(32)}", x=(a | None, Field(None, **alias)), y=(b, ...)
        )
        return kind, kind.model_construct(x=x, y=y)
    key = rng.choice(["k", 7, UUID(int=1), date(2030, 1, 2)])
    return {
        "list": (list[a], [x, x]),
        "tuple": (tuple[a, b], (x, y)),
        "dict": (dict[type(key), a], {key: x}),
        "optional": (a | None, rng.choice([x, None])),
        "union": (a | b, y),
        "any": (list[Any], [x]),
        "secret": (SecretStr, SecretStr("hunter2")),
        "bytes": (list[bytes], [rng.choice([b"text", b"\xff"])]),
    }[form]


def shape(value):
    """A form in which NaN equals itself, and a tuple equals a list."""
    if isinstance(value, BaseModel) or dataclasses.is_dataclass(value):
        return type(value), shape(vars(value))
    if isinstance(value, dict):
        return {key: shape(part) for key, part in value.items()}
    if isinstance(value, list | tuple):
        return [*map(shape, value)]
    return ("nan",) if value != value else value


@pytest.mark.parametrize("risky", [False, True])
def test_random_values(risky):
    for seed in range(FIRST, FIRST + (5_000 if "TEST_LONG" in os.environ else 300)):
        kind, value = generate(random.Random(seed), 3, risky)
        adapter = pydantic.TypeAdapter(kind)
        try:
            released = adapter.dump_json(value, by_alias=True, round_trip=True, warnings="error")
            was_intact = shape(adapter.validate_json(released, by_alias=True, by_name=True)) == shape(value)
        except ValueError:
            was_intact = False
        codec = Codec(kind, exact=(exact := risky or seed % 2 == 0), is_result=not exact)
        try:
            data, content_type = codec.encode(value, "it")
        except gearmesh.InvalidPayload as error:
            assert risky and not was_intact and "hunter2" not in str(error), (seed, kind, value)
            continue
        assert shape(codec.decode(data, content_type, "it")) == shape(value), seed
        assert b"hunter2" not in data and (not was_intact or data.rstrip() == released), seed


class Login(BaseModel):
    token: SecretStr


class OpenLogin(BaseModel):
    token: Annotated[SecretStr, pydantic.PlainSerializer(SecretStr.get_secret_value, return_type=str)]


class Patch(BaseModel):
    kind: Literal["patch"] = "patch"
    id: UUID = Field(default_factory=uuid4)
    name: str | None = None
    note: str | None = None
    tags: list[str] = []
    dry_run: bool = Field(False, serialization_alias="dryRun")


class Price(BaseModel):
    cents: Annotated[int, pydantic.AfterValidator(lambda euros: euros * 100)]


@dataclass
class Charge:
    order: int


@dataclass
class Refund(Charge):
    pass


@dataclass
class Fee:
    cents: int

    def __post_init__(self):
        self.cents *= 100


class Purge(BaseModel):
    table: str
    _is_trial: bool = False

    def trial(self):
        self._is_trial = True
        return self


def echo(kind):
    def handler(value: kind) -> kind:
        return value

    return gearmesh.App().function("f")(handler)


@pytest.mark.parametrize(
    ("kind", "value", "message"),
    [
        (Login, Login(token="abc"), "token: a secret is not stored"),
        (list[Charge | Refund], [Refund(1)], "0: Refund would arrive as Charge"),
        (Charge, Refund(1), "Refund would arrive as Charge"),
        (Charge, Charge("x"), "order: Input should be a valid integer"),
        (Price, Price(cents=1), "cents: the value would arrive changed"),
        (Fee, Fee(1), "cents: the value would arrive changed"),
        (Any, {"at": date(2030, 1, 2)}, "at: date would arrive as str"),
        (dict, {"ids": {1: 2}}, "ids.1: this key of the type int would be lost"),
        (dict, {"mean": math.nan}, "mean: JSON has no nan"),
        (dict, {"rows": iter([1])}, "rows: list_iterator would arrive as list"),
        (dict, {"file": io.StringIO("a")}, "file: a file cannot be sent"),
        (dict, {"peer": object()}, "peer: this object cannot be written"),
        (dict[str, bytes], {"image": b"\xff"}, "image: binary data"),
        (Any, Decimal("0.10"), "Decimal would arrive as str"),
        (Purge, Purge(table="users").trial(), "_is_trial: a private attribute would be lost"),
    ],
)
def test_a_rejection_names_the_field(kind, value, message):
    with pytest.raises(gearmesh.InvalidPayload, match=re.escape(f"the input of f: {message}")):
        run_handler(echo(kind), value)


class Invoice(BaseModel):
    vat: int = 19


class Reduced(Invoice):
    vat: int = 7
    why: str = "books"


class Visit(BaseModel):
    score: Annotated[float, pydantic.PlainSerializer(round, return_type=int)]
    cached: str = Field("", exclude=True)


class Receipt(BaseModel):
    price: Price
    scan: gearmesh.Bytes


@pytest.mark.parametrize(
    ("kind", "value", "arrived"),
    [
        (dict, {1: UUID(int=0), "at": {date.min}}, {"1": str(UUID(int=0)), "at": ["0001-01-01"]}),
        (dict, {"rows": iter([1])}, {"rows": [1]}),
        (Visit, Visit(score=1.2, cached="x"), Visit(score=1)),
        (tuple[float, Any], (math.inf, date.min), (math.inf, "0001-01-01")),
    ],
)
def test_a_declared_function_sends_json_forms_for_the_types_of_its_handler(kind, value, arrived):
    assert Codec(kind).convey(value, "it")[2] == arrived


@pytest.mark.parametrize(
    ("kind", "value", "message"),
    [
        (Login, Login(token="hunter2"), "token: a secret"),
        (Any, [date.min, Login(token="hunter2")], "1.token: a secret"),
        (list[Charge | Refund], [Refund(1)], "0: Refund would arrive as Charge"),
        (dict, {"ids": {1: "a", "1": "b"}}, "ids.1: this key of the type int would be lost"),
        (Invoice, Reduced(), "Reduced would arrive as Invoice"),
        (dict, {"mean": [math.nan]}, "mean.0: JSON has no nan"),
        (dict, {"scan": b"hunter2"}, "scan: bytes would arrive as text"),
        (Receipt, Receipt(price=Price(cents=1), scan=b""), "price.cents: the value would arrive changed"),
        (Annotated[int, Field(gt=0)], -1, "Input should be greater than 0"),
        (list[int], ["hunter2"], "0: Input should be a valid integer"),
        (None, "hunter2", "expected None"),
    ],
)
def test_lost_content_rejects_an_input_and_the_reader_of_a_result(kind, value, message):
    app = gearmesh.App()
    with record(app), pytest.raises(gearmesh.InvalidPayload, match=re.escape(f"the input of f: {message}")):
        app.declare("f", kind).submit(value)
    function = app.declare("f", None, kind)
    function.handle(lambda: value)
    report = run_handler(function)
    assert (report.outcome, report.error) == ("succeeded", None)
    if kind is not None:
        with pytest.raises(gearmesh.InvalidPayload, match=f"has succeeded: .*{re.escape(message)}") as raised:
            _ = report.result
        assert raised.value.reason == "INVALID_RESULT" and "hunter2" not in str(raised.value)


def test_an_invalid_default_does_not_cost_a_result():
    class Sloppy(BaseModel):
        name: str = None

    assert run_handler(echo(Sloppy), Sloppy()).result == Sloppy()


@pytest.mark.parametrize("is_list", [False, True])
def test_a_handler_that_returns_its_work_has_not_done_it(is_list):
    async def forgets():
        return [work] if is_list else work

    work = asyncio.sleep(0)
    report = run_handler(gearmesh.App().function("f")(forgets))
    work.close()
    assert (report.outcome, report.retryable, report.error.code) == ("failed", False, "INVALID_RESULT")


def test_a_deploy_changes_neither_a_value_nor_what_is_unset():
    class Common(BaseModel, extra="forbid", strict=True, frozen=True):
        notes: dict
        invalid: str = None
        token: SecretStr = SecretStr("abc")
        inner: Invoice = Invoice()

    class Before(Common):
        vat: int = Field(19, alias="VAT")
        removed: int = 0

    class After(Common):
        vat: int = Field(7, alias="VAT")

    data, media = Codec(dict[int, list[Before]], exact=True).encode({1: [Before(notes={})]}, "it")
    assert json.loads(data)["1"][0].keys() == {"notes", "inner", "VAT", "removed"}
    [got] = Codec(dict[int, list[After]], exact=True).decode(data, media, "it")[1]
    assert (got.vat, got.token.get_secret_value()) == (19, "abc")
    assert (got.model_fields_set, got.inner.model_fields_set) == ({"notes"}, set())


@pytest.mark.parametrize("vat", [19, 7, ...])
def test_a_model_is_created_without_its_unset_fields(vat):
    seen = []

    class Sent(BaseModel):
        name: str | None = None
        email: str | None = Field(None, alias="Email")
        vat: int = 19

    class Line(pydantic.create_model("Base", __base__=Sent, vat=(int, vat))):
        def model_post_init(self, _):
            seen.append((self.vat, {*self.model_fields_set}))

    data, media = Codec(dict[str, list[Sent]], exact=True).encode({"a": [Sent(name="B")]}, "it")
    assert data == b'{"a":[{"name":"B","Email"\t :null,"vat"\t :19}]}'
    [got] = Codec(dict[str, list[Line]], exact=True).decode(data, media, "it")["a"]
    assert (got.vat, got.model_fields_set) == (19, {"name"})
    if vat == 19:
        assert seen == [(19, {"name"})]
    elif vat == 7:
        assert seen[-1] == (19, {"name", "vat"})


def test_the_option_exclude_unset_leaves_the_defaults_to_the_receiver():
    bill = (app := gearmesh.App()).function("bill")(echo_invoice)
    with gearmesh.testing.record(app) as recording:
        for function in bill, bill.using(exclude_unset=True):
            function.submit(Invoice())
    assert [job.payload for job in recording.jobs] == [b'{"vat"\t :19}', b"{}"]
    with pytest.raises(TypeError, match="exclude_unset: expected"):
        bill.using(exclude_unset="yes")


def echo_invoice(invoice: Invoice) -> Invoice:
    return invoice


def test_defaults_do_not_make_a_checkpoint_too_large():
    for count, first in (1, {"vat": 19}), (10_000, {}):
        save = gearmesh.App().function("f")(
            lambda n, ctx: ctx.save_checkpoint([Invoice()] * n, list[Invoice])
        )
        assert run_handler(save, count).checkpoint[0] == first


def test_values_that_are_carried():
    for kind, value in (OpenLogin, OpenLogin(token="abc")), (bytes | None, b"\xff"):
        assert run_handler(echo(kind), value).result == value
    repeated = datetime(2030, 10, 27, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Berlin"))
    assert run_handler(echo(datetime), repeated).result.timestamp() == repeated.timestamp()
    assert run_handler(echo(Annotated[str, pydantic.AfterValidator(str.lower)]), "A").result == "a"


def test_omitted_fields_stay_omitted_for_the_handler():
    patch = Patch(note=None, dry_run=True)
    patch.tags.append("late")
    [received] = Codec(list[Patch], exact=True).convey([patch], "it")[2]
    assert received == patch and Patch.model_fields.keys() - received.model_fields_set == {"name"}
    assert Codec(Patch).encode(patch, "it")[0].decode() == patch.model_dump_json(by_alias=True)


def test_an_untyped_result_must_be_plain_json():
    def result_of(value):
        return run_handler(gearmesh.App().function("f")(lambda: value)).result

    assert result_of({"a": (1, 2**70)}) == {"a": [1, 2**70]}
    circle = []
    circle.append(circle)
    for lossy in ([math.inf], Login(token="abc"), {1: "a", "1": "b"}, circle, Decimal(1), Charge(3)):
        with pytest.raises(gearmesh.InvalidPayload, match="the result of f"):
            result_of(lossy)


def test_a_result_may_have_the_form_that_its_type_asks_for():
    class View(BaseModel):
        day: Annotated[date, pydantic.PlainSerializer(lambda day: f"{day:%d.%m.}")]
        password: SecretStr = Field(exclude=True)

    view = View(day=date(2030, 1, 2), password="abc")
    assert Codec(View, is_result=True).encode(view, "it")[0] == b'{"day":"02.01."}'
    with pytest.raises(gearmesh.InvalidPayload, match="password"):
        Codec(View, exact=True).encode(view, "it")


def test_checkpoints():
    @gearmesh.App().function("f")
    def visit(day: date, ctx) -> set[date]:
        seen = (ctx.load_checkpoint(set[date]) or set()) | {day}
        with pytest.raises(gearmesh.InvalidPayload, match="the checkpoint: set would arrive as list"):
            ctx.save_checkpoint(seen)
        ctx.save_checkpoint(seen, set[date])
        return seen

    saved = run_handler(visit, date.min).checkpoint
    assert run_handler(visit, date.max, checkpoint=saved).result == {date.min, date.max}
