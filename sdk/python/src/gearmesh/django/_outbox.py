"""Writes the job of a task into the outbox, and finds it again by the id of its result."""

import json
import uuid
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.db import connections

from gearmesh import Function
from gearmesh._outbox import COLUMNS, VALUES
from gearmesh._submit import wrapped
from gearmesh._values import base32
from gearmesh.django._tasks import Call
from gearmesh.v1 import common_pb2

#: Key in the metadata for the id of the result. The relay gives the job another id after a long outage.
RESULT_ID = "django.id"


def insert(database: str, function: Function[Call, Any], call: Call) -> str:
    """Returns the id that the relay derives from the time and the nonce of the row (src/tools/outbox/row.ts)."""
    if function._client._submitter().is_recorder:
        [job] = function._submissions([call])
        with wrapped([job], function._client._submit_middleware):
            function._client._submitter().submit([job])
        return job.job_id
    connection = connections[database]
    if connection.vendor != "postgresql":
        raise ImproperlyConfigured(f"OUTBOX: the database {database!r} must be PostgreSQL")
    with connection.cursor() as cursor:
        cursor.execute("SELECT floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint")
        ms, nonce = cursor.fetchone()[0], uuid.uuid4().hex
        result_id = base32(ms << 80 | int(nonce[:8] + nonce[20:], 16), 26)
        with function.using(metadata={RESULT_ID: result_id})._outbox_row(call) as row:
            # In the middle of its millisecond, rounding errors cannot change the id.
            cursor.execute(
                f"INSERT INTO {function._client._outbox_table} ({COLUMNS}, nonce, created_at) "
                f"VALUES ({VALUES}, CAST(%(nonce)s AS uuid), to_timestamp(%(seconds)s))",
                {**(row or {}), "nonce": nonce, "seconds": (ms + 0.5) / 1000},
            )
    return result_id


def waiting(database: str, table: str, result_id: str) -> common_pb2.Job | None:
    """Returns a row that is still in the table as a job: queued, or failed if the relay has rejected it."""
    with connections[database].cursor() as cursor:
        cursor.execute(
            "SELECT function, payload::text, options->>'metadata', extract(epoch FROM created_at), "
            f"CASE WHEN retry_at IS NULL THEN error END FROM {table} "
            f"WHERE options->'metadata'->>'{RESULT_ID}' = %s",
            [result_id],
        )
        row = cursor.fetchone()
    if row is None:
        return None
    function, payload, metadata, seconds, error = row
    job = common_pb2.Job(function=function, payload=payload.encode(), metadata=json.loads(metadata))
    job.created_at.FromMilliseconds(int(seconds * 1000))
    job.state = common_pb2.JOB_STATE_FAILED if error else common_pb2.JOB_STATE_QUEUED
    job.error.code, _, job.error.message = (error or "").partition(": ")
    return job
