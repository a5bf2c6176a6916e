"""What Go and Java send arrives, or causes a warning that names the portable type."""

import json
import warnings
from dataclasses import dataclass, field, make_dataclass
from datetime import timedelta
from typing import Annotated, Any

import pydantic
import pytest

import gearmesh
from gearmesh._codec import JSON, Codec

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


def test_a_model_keeps_its_values(caplog: pytest.LogCaptureFixture) -> None:
    class File(pydantic.BaseModel):
        data: gearmesh.Bytes
        size: gearmesh.BigInt

    file = File(data=DATA, size=2**70)
    data, _, received = Codec(File, exact=True).convey(file, "the input", strict=True)
    assert json.loads(data) == {"data": "+//+AQ==", "size": str(2**70)}
    assert (received.data, received.size, caplog.text) == (DATA, 2**70, "")


@pytest.mark.parametrize(
    ("kind", "sent", "arrives", "advice"),
    [
        (bytes, "+//+AQ==", b"+//+AQ==", "gearmesh.Bytes"),
        (list[bytes], ["aGk="], [b"aGk="], "gearmesh.Bytes"),
        (timedelta, 5_000_000_000, timedelta(seconds=5e9), "milliseconds"),
        (bytes, "plain text", b"plain text", None),
        (pydantic.Base64Bytes, "+//+AQ==", DATA, None),
        (timedelta, 5, timedelta(seconds=5), None),
        (timedelta, "P400D", timedelta(400), None),
        (timedelta, "PT5000000S", timedelta(seconds=5e6), None),
    ],
)
def test_a_misleading_value_warns_once(
    kind: Any, sent: Any, arrives: Any, advice: str | None, caplog: pytest.LogCaptureFixture
) -> None:
    codec = Codec(box(kind))
    assert [read(codec, sent, f"the result of job {n}") for n in range(2)] == [arrives, arrives]
    assert [advice in message for message in caplog.messages] == ([True] if advice else [])


def test_the_url_alphabet_warns_its_sender(caplog: pytest.LogCaptureFixture) -> None:
    class File(pydantic.BaseModel, ser_json_bytes="base64", val_json_bytes="base64"):
        data: bytes

    assert Codec(File).encode(File(data=DATA), "the input")[0] == b'{"data":"-__-AQ=="}'
    assert "data: Go and Java reject the URL alphabet" in caplog.text


def test_the_check_reads_few_parts_of_a_large_value(caplog: pytest.LogCaptureFixture) -> None:
    reads = []

    class Row(dict[str, int]):
        def items(self) -> Any:
            reads.append(self)
            return super().items()

    class Big(pydantic.BaseModel):
        rows: list[list[Annotated[dict[str, int], pydantic.AfterValidator(Row)]]]
        ttl: timedelta

    data = json.dumps({"rows": [[{"a": 1}] * 100] * 100, "ttl": 5_000_000_000}).encode()
    Codec(Big).decode(data, JSON, "the input")
    assert 0 < len(reads) < 200
    assert "ttl: a timedelta reads" in caplog.text


def test_the_check_uses_no_deprecated_field(caplog: pytest.LogCaptureFixture) -> None:
    class Old(pydantic.BaseModel):
        ttl: timedelta = pydantic.Field(deprecated=True)

    with warnings.catch_warnings(action="error"):
        Codec(Old).decode(b'{"ttl":5000000000}', JSON, "the input")
    assert "ttl: a timedelta reads" in caplog.text


def test_no_error_leaves_the_check() -> None:
    class Closed(dict[str, bytes]):
        def items(self) -> Any:
            raise RuntimeError

    kind = Annotated[dict[str, bytes], pydantic.AfterValidator(Closed)]
    assert read(Codec(box(kind)), {"a": "b"}) == {"a": b"b"}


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
