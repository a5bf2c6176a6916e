"""Generates src/gearmesh/v1 from the protos. With --check, fails if that folder is out of date."""

import sys
import tempfile
from importlib import resources
from pathlib import Path

from grpc_tools import protoc

SDK = Path(__file__).resolve().parents[1]
TARGET = SDK / "src/gearmesh/v1"
PROTOS = ["calls", "common", "fitness", "group", "job", "payloads", "queue", "schedule", "worker"]


def contents(folder: Path) -> dict[str, str]:
    return {file.name: file.read_text("utf-8") for file in folder.glob("*_pb2.py*")}


def generate() -> dict[str, str]:
    with tempfile.TemporaryDirectory() as out:
        includes = [f"-I{SDK.parents[1] / 'proto'}", f"-I{resources.files('grpc_tools') / '_proto'}"]
        files = [f"gearmesh/v1/{name}.proto" for name in PROTOS]
        if protoc.main(["protoc", *includes, f"--python_out={out}", f"--pyi_out={out}", *files]) != 0:
            sys.exit("protoc failed")
        return contents(Path(out, "gearmesh/v1"))


if __name__ == "__main__":
    generated = generate()
    if "--check" not in sys.argv:
        for name, text in generated.items():
            (TARGET / name).write_text(text, "utf-8")
    elif generated != contents(TARGET):
        sys.exit("sdk/python/src/gearmesh/v1 is out of date: run sdk/python/tools/generate.py")
