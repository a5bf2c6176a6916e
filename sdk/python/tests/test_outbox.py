"""Submissions in a transaction, with PostgreSQL and the relay."""

import asyncio
from datetime import UTC, datetime

import psycopg
import pydantic
import pytest
import sqlalchemy
from conftest import until
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

import gearmesh
from gearmesh import After, Backoff, Debounce, Unique
from gearmesh._job import read_job


def stored(app, function, count):
    until(lambda: len([*app.jobs(function=function)]) >= count)
    return [read_job(app._transport(), job.id) for job in app.jobs(function=function)]


def test_only_committed_rows_become_jobs(app, database, relay):
    note = app.function("note")(lambda library, end: None)
    address = database.partition(":")[2]
    engine = sqlalchemy.create_engine(f"postgresql+psycopg:{address}")

    async def with_asyncio(end):
        pool = create_async_engine(f"postgresql+asyncpg:{address}")
        async with await psycopg.AsyncConnection.connect(database) as direct, AsyncSession(pool) as session:
            for number, connection in enumerate((direct, session), 2):
                with pytest.raises(TypeError, match="use asubmit_in_transaction"):
                    note.submit_in_transaction(connection, number, end)
                await note.asubmit_in_transaction(connection, number, end)
                await getattr(connection, end)()
        await pool.dispose()

    for end in ("rollback", "commit"):
        with psycopg.connect(database) as direct, Session(engine) as session:
            for number, connection in enumerate((direct, session)):
                note.submit_in_transaction(connection, number, end=end)
                getattr(connection, end)()
        asyncio.run(with_asyncio(end))
    with pytest.raises(TypeError, match="not Engine"):
        note.submit_in_transaction(engine, 0, "")
    relay()
    payloads = [job.payload for job in stored(app, "note", 4)]
    assert payloads == [b'{"library":%d,"end":"commit"}' % n for n in range(4)]


def test_a_connection_without_a_transaction_is_rejected(app, database):
    note, address = app.declare("note"), database.partition(":")[2]
    engine = sqlalchemy.create_engine(f"postgresql+psycopg:{address}", isolation_level="AUTOCOMMIT")

    async def with_asyncio():
        pool = create_async_engine(f"postgresql+asyncpg:{address}", isolation_level="AUTOCOMMIT")
        direct = await psycopg.AsyncConnection.connect(database, autocommit=True)
        async with direct, AsyncSession(pool) as session:
            for connection in direct, session:
                with pytest.raises(ValueError, match="in no transaction"):
                    await note.asubmit_in_transaction(connection)
        await pool.dispose()

    asyncio.run(with_asyncio())
    with psycopg.connect(database, autocommit=True) as direct, Session(engine) as session:
        for connection in direct, direct.cursor(), session:
            for write in note.submit_in_transaction, app.group().close_in_transaction:
                with pytest.raises(ValueError, match="in no transaction"):
                    write(connection)
        with direct.transaction(force_rollback=True):
            note.submit_in_transaction(direct)
        assert direct.execute("SELECT * FROM gearmesh_outbox").fetchall() == []


def test_unset_fields_pass_the_outbox_and_a_schedule(app, database, relay):
    class Invoice(pydantic.BaseModel):
        vat: int = 19

    @app.function("bill")
    def bill(invoice: Invoice): ...

    with psycopg.connect(database) as connection:
        bill.submit_in_transaction(connection, Invoice())
    relay()
    stored(app, "bill", 1)
    app.apply_schedules("set", {"bill": bill.schedule(Invoice(), every=1, overlap="skip")})
    assert {job.payload for job in stored(app, "bill", 2)} == {b'{"vat"\t :19}'}


def test_a_row_becomes_the_job_that_submit_creates(app, database, relay):
    later, first, group = datetime(2099, 1, 1, tzinfo=UTC), app.declare("first").submit(), app.group()
    group.create()
    cases = [
        (None, {}),
        (0, {"at_most_once": True}),
        (b"\xff\0", {"key": 7, "priority": "low", "metadata": {"a": "%s"}, "delay": 900}),
        (b"{", {"content_type": "application/json", "attempts": 3, "backoff": Backoff(max=9, jitter=0)}),
        ({"a": "\0é"}, {"run_at": later, "start_deadline": later, "run_timeout": 1.5, "retention": 0}),
        (1, {"group": group, "after": After(first, "failed"), "unique": "u"}),
        (2, {"unique": Debounce("d", 900, max_delay=1000)}),
        (3, {"unique": Unique("w", window=5, from_end=True)}),
    ]
    with psycopg.connect(database) as connection:
        for value, options in cases:
            app.declare("direct", **options).submit(value)
            app.declare("relayed", **options).submit_in_transaction(connection, value)
        assert connection.execute("SELECT * FROM pg_prepared_statements").fetchall() == []
    relay()
    direct, relayed = (stored(app, name, len(cases)) for name in ("direct", "relayed"))
    for job in direct + relayed:
        for field in ("id", "function", "created_at", "due_at", "revision", "gearman_handle"):
            job.ClearField(field)
    assert sorted(map(str, relayed)) == sorted(map(str, direct))


def test_what_the_cluster_rejects_is_not_inserted(app, database):
    job, year = app.declare("f").submit(), 366 * 86_400
    with psycopg.connect(database) as connection:
        for options in [
            {"key": "é" * 128},
            {"content_type": "a\n"},
            {"metadata": {"": "a"}},
            {"metadata": {"a": "b" * 8192}},
            {"traceparent": "00"},
            {"run_timeout": year},
            {"backoff": Backoff(initial=2, max=1)},
            {"after": app.job("17")},
            {"after": After(job, "each")},
            {"after": [job] * 101},
            {"after": job, "unique": Unique("k", scope="waiting")},
            {"unique": "k" * 1025},
            {"unique": Debounce("k", 2, max_delay=1)},
            {"unique": Unique("k", max_delay=1)},
            {"unique": Unique("k", window=1, replace=True)},
            {"unique": Unique("k", from_end=True)},
        ]:
            function, field = app.declare("f", **options), next(iter(options))
            with pytest.raises(gearmesh.GearmeshError) as by_cluster:
                function.submit()
            with pytest.raises(gearmesh.GearmeshError, match=f"^{field}") as by_sdk:
                function.submit_in_transaction(connection)
            assert by_sdk.value.reason == by_cluster.value.reason
        with pytest.raises(gearmesh.GearmeshError, match="limit of the outbox"):
            app.declare("f").submit_in_transaction(connection, bytes(16 << 20))
        assert connection.execute("SELECT * FROM gearmesh_outbox").fetchall() == []


def test_a_group_is_closed_behind_its_members(app, database, relay):
    with psycopg.connect(database) as connection, app.group() as group:
        app.declare("f", group=group).submit_in_transaction(connection)
        for same in group, app.group(group.id):
            with pytest.raises(RuntimeError, match="close_in_transaction"):
                same.close()
        group.close_in_transaction(connection)
    assert group.info().state == "open"
    relay()
    until(lambda: group.info().state == "closed")
    assert group.info().jobs == 1
