"""What Go and Java send arrives, or is rejected with the portable type."""

import json
from dataclasses import dataclass, field, make_dataclass
from datetime import timedelta
from decimal import Decimal
from typing import Annotated, Any

import pydantic
import pytest

import gearmesh
from gearmesh._codec import JSON, Codec
from gearmesh._steps.parallel import AsyncReplay
from gearmesh.testing import run_handler
from gearmesh.v1.common_pb2 import ENTRY_KIND_RUN
from gearmesh.v1.worker_pb2 import Assignment

DATA = bytes.fromhex("fbfffe01")


def box(kind: Any) -> Any:
    return make_dataclass("Box", [("value", kind)])


def read(codec: Codec, value: Any, subject: str = "the input") -> Any:
    return codec.decode(json.dumps({"value": value}).encode(), JSON, subject).value


@pytest.mark.parametrize("text", ["+//+AQ==", "-__-AQ==", "-__-AQ"])
def test_bytes_read_both_alphabets(text: str) -> None:
    assert read(Codec(box(gearmesh.Bytes)), text) == DATA


def test_bytes_reject_other_text() -> None:
    with pytest.raises(gearmesh.InvalidPayload, match=r"value: .*expected Base64"):
        read(Codec(box(gearmesh.Bytes)), "no Base64!")


def test_a_model_keeps_its_values() -> None:
    class File(pydantic.BaseModel):
        data: gearmesh.Bytes
        size: gearmesh.BigInt

    file = File(data=DATA, size=2**70)
    data, _, received = Codec(File, exact=True).convey(file, "the input")
    assert json.loads(data) == {"data": "+//+AQ==", "size": str(2**70)}
    assert (received.data, received.size) == (DATA, 2**70)


@pytest.mark.parametrize(
    ("kind", "sent", "message"),
    [
        (bytes, "+//+AQ==", "value: .*gearmesh.Bytes"),
        (list[bytes], ["no Base64"] * 500 + ["aGk="], "value.500: .*gearmesh.Bytes"),
        (timedelta, 5_000_000_000, "value: a number has no unit"),
        (dict[str, timedelta | None], {"a": None, "b": 1.5}, "value.b: a number has no unit"),
    ],
)
def test_a_value_with_two_meanings_is_rejected(kind: Any, sent: Any, message: str) -> None:
    with pytest.raises(gearmesh.InvalidPayload, match=message):
        read(Codec(box(kind)), sent)


@pytest.mark.parametrize(
    ("kind", "sent", "arrives"),
    [
        (bytes, "plain text", b"plain text"),
        (pydantic.Base64Bytes, "+//+AQ==", DATA),
        (tuple[str, pydantic.Base64Bytes], ["test", "dGVzdA=="], ("test", b"test")),
        (Annotated[bytes, pydantic.BeforeValidator(lambda text: text)], "test", b"test"),
        (timedelta, 0, timedelta()),
        (tuple[int, timedelta], [5, "PT5S"], (5, timedelta(seconds=5))),
        (
            Annotated[timedelta, pydantic.BeforeValidator(lambda n: timedelta(seconds=n))],
            5,
            timedelta(seconds=5),
        ),
    ],
)
def test_a_value_with_one_meaning_arrives(kind: Any, sent: Any, arrives: Any) -> None:
    assert read(Codec(box(kind)), sent) == arrives


def test_a_number_is_not_rounded_into_a_decimal() -> None:
    codec = Codec(box(Decimal))
    assert codec.decode(b'{"value":19.90}', JSON, "the input").value == Decimal("19.9")
    with pytest.raises(gearmesh.InvalidPayload, match="value: this number would be rounded"):
        codec.decode(b'{"value":12345678901234567.10}', JSON, "the input")


def test_a_value_of_another_type_names_the_declared_one() -> None:
    function = gearmesh.App().declare("f", Decimal, str)
    with pytest.raises(gearmesh.InvalidPayload, match=r"Expected `decimal`, not `int`$"):
        function.submit(20)
    with pytest.raises(TypeError, match="expected a list of inputs"):
        function.submit_many("20")


def test_bytes_of_python_arrive_although_they_look_like_base64() -> None:
    class File(pydantic.BaseModel):
        data: bytes
        name: str = ""

    def echo(file: File) -> File:
        return file

    function = gearmesh.App().function("f", exclude_unset=True)(echo)
    assert run_handler(function, File(data=b"test")).result.data == b"test"


def test_stored_steps_and_checkpoints_keep_bytes_that_look_like_base64() -> None:
    job = Assignment(checkpoint={"value": b'["test"]', "content_type": JSON})
    job.journal.entries.add(kind=ENTRY_KIND_RUN, name="scan", value=b'["test"]')
    ctx = gearmesh.Context(job, None, None)
    assert gearmesh.Steps(AsyncReplay(ctx), None).run("scan", list, type=list[bytes]) == [b"test"]
    assert ctx.load_checkpoint(list[bytes]) == [b"test"]


@dataclass
class Tagged:
    tags: list[str] = field(default_factory=lambda: ["a"])


@pytest.mark.parametrize(
    ("kind", "sent"),
    [
        (list[int], None),
        (set[int], None),
        (dict[str, int], None),
        (gearmesh.Bytes, None),
        (list[Tagged | int], [{"tags": None}]),
    ],
)
def test_the_rejection_of_nil_names_its_cause(kind: Any, sent: Any) -> None:
    with pytest.raises(gearmesh.InvalidPayload, match="Go writes a nil slice or map as null"):
        read(Codec(box(kind)), sent)


def test_other_rejections_do_not_name_go() -> None:
    for convert in (
        lambda: read(Codec(box(int)), None),
        lambda: Codec(Tagged).encode(Tagged(None), "the input"),
        lambda: Codec(list[int]).decode(b"", JSON, "the input"),
    ):
        with pytest.raises(gearmesh.InvalidPayload) as raised:
            convert()
        assert "Go" not in str(raised.value)
