"""The portable types in Python. ../values.test.ts describes what this program does."""

import dataclasses
import json
import sys
from datetime import UTC, datetime
from decimal import Decimal
from typing import Any

import pydantic

import gearmesh

app = gearmesh.App()


def row(name: str, kind: Any, own: Any) -> tuple[str, Any, Any]:
    box = dataclasses.make_dataclass("Box", [("value", kind)])

    def handle(received: Any) -> Any:
        if received.value != own:
            raise gearmesh.PermanentError(f"received {received.value!r}")
        return box(own)

    app.declare(f"{name}/python", box, box).handle(handle)
    return name, box, own


ROWS = [
    row("bytes", gearmesh.Bytes, b"\xfb\xff\xfe\x01"),
    row("large integer", gearmesh.BigInt, 2**63 - 1),
    row("decimal", Decimal, Decimal("12345678901234567.10")),
    row("instant", pydantic.AwareDatetime, datetime(2030, 1, 31, 12, 0, 0, 123_000, UTC)),
    row("duration", int, 5_000),
    row("empty list", list[str], []),
    row("no value", str | None, None),
]

with gearmesh.Worker(app):
    caller = gearmesh.App()
    for name, box, own in ROWS:
        for language in sys.argv[1:]:
            try:
                got = caller.declare(f"{name}/{language}", box, box).run(box(own)).value
                problem = "" if got == own else f"returned {got!r}"
            except Exception as error:
                problem = str(error)
            print(json.dumps({"row": name, "to": language, "problem": problem}), flush=True)
    sys.stdin.read()
