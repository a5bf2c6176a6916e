"""What Go and Java send arrives, or causes a warning that names the portable type."""

import json
from dataclasses import dataclass, make_dataclass
from datetime import timedelta
from typing import Any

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


@dataclass
class Tagged:
    tags: list[str]


@pytest.mark.parametrize(
    ("kind", "sent", "arrives"),
    [
        (list[int], None, []),
        (set[int], None, set()),
        (dict[str, int], None, {}),
        (gearmesh.Bytes, None, b""),
        (list[Tagged | int], [{"tags": None}], [Tagged([])]),
        (list[int] | None, None, None),
    ],
)
def test_nil_of_go_is_empty(kind: Any, sent: Any, arrives: Any) -> None:
    assert read(Codec(box(kind)), sent) == arrives


@pytest.mark.parametrize("kind", [int, str, Tagged, tuple[int, int], list[int] | int])
def test_null_is_no_other_value(kind: Any) -> None:
    with pytest.raises(gearmesh.InvalidPayload):
        read(Codec(box(kind)), None)


def test_a_sender_cannot_pass_none_as_a_list() -> None:
    with pytest.raises(gearmesh.InvalidPayload, match="tags"):
        Codec(Tagged).encode(Tagged(None), "the input")
    with pytest.raises(gearmesh.InvalidPayload):
        Codec(list[int]).decode(b"", JSON, "the input")
