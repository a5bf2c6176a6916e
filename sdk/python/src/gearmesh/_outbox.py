"""Inserts a row of the outbox through a connection of the application."""

import contextlib
import importlib
import inspect
import re
from collections.abc import Iterator
from typing import Any

from gearmesh._outbox_row import Row

TABLE = "gearmesh_outbox"
COLUMNS = "function, key, payload, payload_bytes, options"
#: The values are declared as text, because some drivers would encode a parameter of the type json again.
VALUES = (
    "%(function)s, %(key)s, CAST(%(payload)s AS text)::json, decode(%(bytes)s, 'base64'), "
    "CAST(%(options)s AS text)::jsonb"
)


def table_name(field: str, name: object) -> str:
    """Returns a name that needs no quotes in SQL."""
    if isinstance(name, str) and re.fullmatch(r"([a-z_][a-z0-9_]{0,62}\.)?[a-z_][a-z0-9_]{0,49}", name):
        return name
    raise ValueError(f'{field}: expected NAME or SCHEMA.NAME of a-z, 0-9 and "_", not {name!r}')


def insert(connection: Any, table: str, row: Row) -> None:
    with _statements(table, row) as statements:
        for sql, values in statements:
            _execute(connection, sql, values, is_async=False)


async def ainsert(connection: Any, table: str, row: Row) -> None:
    with _statements(table, row) as statements:
        for sql, values in statements:
            await _execute(connection, sql, values, is_async=True)


@contextlib.contextmanager
def _statements(table: str, row: Row) -> Iterator[list[tuple[str, Row]]]:
    """PostgreSQL rejects LOCK outside a transaction, with any driver. The INSERT takes the same lock."""
    try:
        yield [
            (f"LOCK TABLE {table} IN ROW EXCLUSIVE MODE", {}),
            (f"INSERT INTO {table} ({COLUMNS}) VALUES ({VALUES})", row),
        ]
    except Exception as error:
        # Django and SQLAlchemy wrap the error of the driver.
        codes = [
            getattr(one, name, "") for one in (error, error.__cause__) for name in ("sqlstate", "pgcode")
        ]
        if "25P01" not in codes:
            raise
        text = "connection: it is in no transaction, so no rollback could remove the job: begin one, or use submit"
        raise ValueError(text) from None


def _execute(connection: Any, sql: str, row: Row, *, is_async: bool) -> Any:
    """Returns an awaitable if `is_async`. Engines and pools are rejected: they have no transaction."""
    packages = {kind.__module__.partition(".")[0] for kind in type(connection).__mro__}
    execute = getattr(connection, "execute", None)
    is_modern = bool(packages & {"sqlalchemy", "psycopg"}) and execute is not None
    if not is_modern and not (packages & {"psycopg2", "django"} and hasattr(connection, "cursor")):
        raise TypeError(
            "connection: expected a connection of psycopg or Django, or a session or connection of "
            f"SQLAlchemy, not {type(connection).__name__}"
        )
    if inspect.iscoroutinefunction(execute) != is_async:
        method = "submit_in_transaction" if is_async else "asubmit_in_transaction"
        raise TypeError(f"connection: use {method} with this {type(connection).__name__}")
    if "sqlalchemy" in packages:
        statement = importlib.import_module("sqlalchemy").text(sql % {name: f":{name}" for name in row})
        return connection.execute(statement, row)
    if is_modern:
        # A prepared statement would stay in the session, which a pooler gives to other clients.
        return connection.execute(sql, row, prepare=False)
    with connection.cursor() as cursor:
        return cursor.execute(sql, row)
