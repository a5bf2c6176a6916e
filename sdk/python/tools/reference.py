"""Generates docs/reference/sdk-python.md from the sources. With --check, fails if that page is out of date."""

import re
import subprocess
import sys
from collections.abc import Iterator
from itertools import takewhile
from pathlib import Path

import griffe

SDK = Path(__file__).resolve().parents[1]
PAGE = SDK.parents[1] / "docs/reference/sdk-python.md"
MODULES = ["gearmesh", "gearmesh.testing", "gearmesh.django", "gearmesh.opentelemetry"]
#: The special methods that show how a user applies an object.
PROTOCOLS = {"__call__", "__enter__", "__aenter__", "__iter__", "__aiter__", "__bool__"}
HEAD = """# The Python SDK

<!-- Generated from sdk/python/src by sdk/python/tools/reference.py. Edit the docstrings instead. -->

[Python](../using/python.md) has the installation and examples. A handler's `ctx` is a [`Context`](#context).
The type `Seconds` takes a number or a `timedelta`."""


def description(item: griffe.Object) -> str:
    """Returns the docstring, or else the comment lines with `#:` above the item."""
    if item.docstring:
        return item.docstring.value
    above = reversed(item.module.lines[: (item.lineno or 1) - 1])
    comments = takewhile(lambda line: line.startswith("#:"), map(str.strip, above))
    return " ".join(line[2:].strip() for line in reversed(list(comments)))


def code(source: str) -> str:
    """Returns a block with the declarations, in which long signatures are wrapped."""
    command = [sys.executable, "-m", "ruff", "format", "--line-length=80", "--stdin-filename=page.pyi"]
    done = subprocess.run(command, input=source, stdout=subprocess.PIPE, text=True, check=True)
    return f"```python\n{done.stdout}```"


def signatures(function: griffe.Function) -> str:
    keyword = "async def" if "async" in function.labels else "def"
    # griffe omits the first parameter of a method.
    first = "(self, " if function.parent and function.parent.is_class else "("
    forms = (
        form.signature().replace("(", first, 1).replace(", )", ")")
        for form in function.overloads or [function]
    )
    return "\n".join(f"{keyword} {form}: ..." for form in forms)


def is_public(name: str) -> bool:
    return not name.startswith("_") or name in PROTOCOLS


def row(field: griffe.Attribute) -> str:
    annotation = field.annotation
    # A field that the constructor copies from a parameter has the type of that parameter.
    if (
        not annotation
        and isinstance(field.parent, griffe.Class)
        and str(field.value) in field.parent.parameters
    ):
        annotation = field.parent.parameters[str(field.value)].annotation
    kind = f"`{annotation}`" if annotation else ""
    cells = [f"`{field.name}`", kind, " ".join(description(field).split())]
    return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |"


def describe_class(item: griffe.Class) -> Iterator[str]:
    bases = ", ".join(str(base) for base in item.bases if is_public(str(base)))
    constructor = item.members.get("__init__")
    # A constructor that takes messages, connections or a replay is for the SDK alone.
    body = signatures(constructor) if isinstance(constructor, griffe.Function) else "..."
    if any(word in body for word in ("_pb2.", "Transport", "Codec", "Client", "Replay")):
        body = "..."
    yield code(f"class {item.name}({bases}):\n    " + body.replace("\n", "\n    "))
    yield description(item)
    members = [resolved(member) for name, member in item.all_members.items() if is_public(name)]
    if fields := [row(member) for member in members if isinstance(member, griffe.Attribute)]:
        yield "\n".join(["| field | type | meaning |", "|---|---|---|", *fields])
    for method in members:
        if isinstance(method, griffe.Function):
            yield from (f"#### `{item.name}.{method.name}`", code(signatures(method)), description(method))


def resolved(member: griffe.Object | griffe.Alias) -> griffe.Object:
    return member.final_target if isinstance(member, griffe.Alias) else member


def keyword_types(item: griffe.Object) -> Iterator[griffe.Object]:
    """Yields the types that list keyword arguments of a function or class, as in `**timing: Unpack[Timing]`."""
    if isinstance(item, griffe.Function):
        yield from (resolved(item.module[name]) for name in re.findall(r"Unpack\[(\w+)]", item.signature()))
    elif isinstance(item, griffe.Class):
        for name in filter(is_public, item.all_members):
            yield from keyword_types(resolved(item.all_members[name]))


def blocks() -> Iterator[str]:
    loader = griffe.GriffeLoader(search_paths=[SDK / "src"], allow_inspection=False)
    loader.load("gearmesh")
    yield HEAD
    for path in MODULES:
        module = loader.modules_collection[path]
        yield f"## Module {path}"
        items = {name: resolved(module[name]) for name in filter(is_public, module.exports)}
        items |= {keywords.name: keywords for item in items.values() for keywords in keyword_types(item)}
        for name, item in sorted(items.items(), key=lambda pair: pair[0].lower()):
            yield f"### `{name}`"
            if isinstance(item, griffe.Class):
                yield from describe_class(item)
            else:
                if isinstance(item, griffe.Function):
                    yield code(signatures(item))
                yield description(item)


if __name__ == "__main__":
    page = "\n\n".join(filter(None, blocks())) + "\n"
    if "--check" not in sys.argv:
        PAGE.write_text(page, "utf-8")
    elif page != PAGE.read_text("utf-8"):
        sys.exit("docs/reference/sdk-python.md is out of date: run sdk/python/tools/reference.py")
