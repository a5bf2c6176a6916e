"""What the codec needs to know about the types and models of Pydantic."""

from collections.abc import Iterator
from typing import Any

Node = dict[str, Any]


class Schema:
    """The core schema of a type."""

    def __init__(self, root: Any) -> None:
        nodes = list(_nodes(root))
        self._root = root
        self._definitions = {node["ref"]: node for node in nodes if "ref" in node}
        self.has_models = any(node["type"] == "model" for node in nodes)
        self.has_untyped = any(node["type"] == "any" for node in nodes)
        self.has_sets = any(node["type"] in ("set", "frozenset") for node in nodes)
        own = [node["schema"] for node in nodes if node["type"] in ("function-before", "function-wrap")]
        #: True if Pydantic reads a part whose JSON form other languages can mean otherwise.
        self.may_mislead = any(
            node["type"] in ("bytes", "timedelta", "decimal") and not any(node is one for one in own)
            for node in nodes
        )
        #: True if the application has chosen the JSON form of a part, or has excluded one.
        self.is_shaped = any(_has_own_serializer(node) or node.get("serialization_exclude") for node in nodes)
        #: True if a field is written under a name that Pydantic does not read.
        self.has_write_aliases = any(map(_write_alias, nodes))

    def restore_names(self, data: Any, node: Node | None = None) -> None:
        """Replaces those aliases in parsed JSON by the names of their fields."""
        node = node or self._root
        inner: list[tuple[Any, Any]] = []
        if "fields" in node and "schema" not in node and isinstance(data, dict):
            fields = node["fields"]
            named = fields if isinstance(fields, dict) else {field["name"]: field for field in fields}
            aliases = {name: _write_alias(field) for name, field in named.items()}
            data.update({name: data.pop(alias) for name, alias in aliases.items() if alias in data})
            inner = [(data.get(f.get("serialization_alias"), data.get(n)), f) for n, f in named.items()]
        elif "values_schema" in node and isinstance(data, dict):
            inner = [(value, node["values_schema"]) for value in data.values()]
        elif (items := node.get("items_schema")) and isinstance(data, list):
            items = items if isinstance(items, list) else [items]
            inner = [(value, items[min(at, len(items) - 1)]) for at, value in enumerate(data)]
        elif choices := node.get("choices"):
            choices = choices.values() if isinstance(choices, dict) else choices
            inner = [(data, choice[0] if isinstance(choice, tuple) else choice) for choice in choices]
        elif "schema_ref" in node:
            inner = [(data, self._definitions[node["schema_ref"]])]
        else:
            inner = [(data, node[key]) for key in ("schema", "json_schema", "lax_schema") if key in node]
        for value, schema in inner:
            if isinstance(value, dict | list):
                self.restore_names(value, schema)


def _has_own_serializer(node: Node) -> bool:
    function = node.get("serialization", {}).get("function")
    function = getattr(function, "func", function)
    return function is not None and not str(getattr(function, "__module__", "")).startswith(
        ("pydantic", "operator")
    )


def _write_alias(field: Node) -> str | None:
    alias = field.get("serialization_alias")
    return None if alias == field.get("validation_alias") else alias


def _nodes(schema: Any) -> Iterator[Node]:
    if isinstance(schema, dict):
        is_node = isinstance(schema.get("type"), str)
        if is_node:
            yield schema
        skipped = ("metadata", "default", "serialization") if is_node else ()
        schema = [value for key, value in schema.items() if key not in skipped]
    if isinstance(schema, list | tuple):
        for value in schema:
            yield from _nodes(value)
