"""Bytes that release 0.8.0 has written, also with the changes that it accepted, keep their meaning."""

from dataclasses import make_dataclass
from datetime import date, timedelta
from typing import Annotated, Any

import pydantic
import pytest

from gearmesh._codec import JSON, Codec

File = make_dataclass("File", [("data", bytes), ("pause", timedelta)])


class User(pydantic.BaseModel):
    id: int = pydantic.Field(alias="userId")
    role: str = "guest"


class Pause(pydantic.BaseModel, ser_json_timedelta="float"):
    pause: timedelta


class Price(pydantic.BaseModel):
    cents: Annotated[int, pydantic.AfterValidator(lambda euros: euros * 100)]


@pytest.mark.parametrize(
    ("kind", "stored", "value"),
    [
        (Any, b'"0.10"', "0.10"),
        (
            dict,
            b'{"1":"2030-01-02","mean":null,"id":1180591620717411303424}',
            {"1": "2030-01-02", "mean": None, "id": 2**70},
        ),
        (list[float | None], b'["-Infinity"]', [float("-inf")]),
        (set[date], b'["2030-01-02"]', {date(2030, 1, 2)}),
        (User, b'{"userId":7,"role"\t :"admin"}', User(userId=7, role="admin")),
        (Price, b'{"cents":500}', Price(cents=500)),
        (File, b'{"data":"a b","pause":"PT5S"}', File(b"a b", timedelta(seconds=5))),
        (Pause, b'{"pause":5.0}', Pause(pause=timedelta(seconds=5))),
    ],
)
def test_a_stored_value_is_read_as_before(kind, stored, value):
    assert Codec(kind, exact=True).decode(stored, JSON, "it") == value
