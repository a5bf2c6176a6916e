"""Seeded values of the kinds that users pass, each with the type that its handler declares."""

import dataclasses
import enum
import io
import math
import random
from collections import Counter, defaultdict, deque
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Any, Literal, NamedTuple
from uuid import UUID

import pydantic
from pydantic import BaseModel, Field, SecretStr
from typing_extensions import TypedDict

Colour = enum.Enum("Colour", "RED BLUE")
Charge = dataclasses.make_dataclass("Charge", [("order", int)])
Refund = dataclasses.make_dataclass("Refund", [("order", int)])


class Point(NamedTuple):
    x: int
    y: int


class Row(TypedDict):
    id: int


class User(BaseModel, extra="forbid", strict=True):
    kind: Literal["user"] = "user"
    id: int = Field(alias="userId")
    name: str | None = None
    role: str = "guest"
    tags: list[str] = []


class Admin(User):
    role: str = "admin"
    level: int = 1


class Event(BaseModel):
    data: Any
    source: str = "web"


class Visit(BaseModel):
    score: Annotated[float, pydantic.PlainSerializer(lambda score: round(score, 1), return_type=float)]
    cached: str = Field("", exclude=True)


class Login(BaseModel):
    token: SecretStr


class Price(BaseModel):
    cents: Annotated[int, pydantic.AfterValidator(lambda euros: euros * 100)]


class Sloppy(BaseModel):
    name: str = None
    size: int = 3


class Renamed(BaseModel):
    size: int = Field(0, serialization_alias="theSize")


def tree(rng, leaves, keys=("a", "zoë", ""), depth=3):
    form = rng.randrange(3) if depth else 0
    if form == 0:
        return rng.choice(leaves)
    parts = [tree(rng, leaves, keys, depth - 1) for _ in range(rng.randrange(1, 4))]
    return parts if form == 1 else dict(zip(rng.sample(keys, len(parts)), parts, strict=True))


def values(seed):
    """Returns a type and a value by the name of their kind."""
    rng = random.Random(seed)
    n = rng.randrange(1, 10**6)
    at, id = datetime(2030, 1, 2, tzinfo=UTC) + timedelta(seconds=n / 7), UUID(int=n)
    plain = [None, True, n, -n / 3, 2**70, "", '😀"\t :\0']
    rich = [at, at.date(), at.time(), timedelta(n), id, Decimal(n) / 100, Path("a/b"), Colour.RED, b"text"]
    classes = [
        Charge(n),
        User(userId=n),
        Point(n, 1),
        {n},
        (n, "a"),
        Counter("aab"),
        defaultdict(list, a=[n]),
    ]
    return {
        "plain": (Any, [tree(rng, plain)]),
        "none": (Any, None),
        "bytes": (bytes, rng.randbytes(20)),
        "typed": (tuple[datetime, UUID, set[date], deque[Colour]], (at, id, {at.date()}, deque(Colour))),
        "untyped dates and ids": (dict, {"one": tree(rng, rich), "all": rich}),
        "untyped classes": (list, [tree(rng, classes), *classes]),
        "number keys": (dict, {n: tree(rng, plain, (1, 2.5, None))}),
        "other keys": (dict, {id: tree(rng, plain, (at.date(), Colour.RED, (1, 2)))}),
        "colliding keys": (dict, {n: "a", str(n): "b"}),
        "untyped nan": (dict, {"mean": tree(rng, [math.nan, math.inf])}),
        "typed nan": (list[float | None], [rng.choice([math.nan, -math.inf])]),
        "iterators": (dict, {"rows": (row for row in (n, id)), "lines": io.StringIO("a\nb")}),
        "union with text": (tuple[str | Path, UUID | str], (Path(f"{n}.csv"), str(id))),
        "union of twins": (Charge | Refund, Refund(n)),
        "model": (list[User], [User(userId=n), User(userId=1, name=None, tags=["a"])]),
        "untyped field": (Event, Event(data=[tree(rng, rich + classes), User(userId=n)])),
        "subclass": (User, Admin(userId=n)),
        "undeclared entry": (Row, {"id": n, "more": 1}),
        "serializer": (Visit, Visit(score=n + 0.123, cached="<html>")),
        "validator": (Price, Price(cents=n)),
        "invalid default": (Sloppy, Sloppy()),
        "serialization alias": (Renamed, Renamed(size=n)),
        "secret": (Login, Login(token=str(n))),
    }
