import asyncio
import logging
import os
import sys
import time
from decimal import Decimal

from api import signals, task
from asgiref.sync import sync_to_async
from django.db import connection, transaction
from django.dispatch import receiver

import gearmesh
from gearmesh.django import get_app


@receiver(signals.task_finished)
def announce(task_result, **_):
    logging.getLogger("store").info("finished %s %s", task_result.id, task_result.status)


@task
def add(x, y):
    return x + y


@task
@transaction.atomic
def book(cents):
    return cents + 1


@task
async def shout(text):
    return text.upper()


@task(takes_context=True)
def flaky(context):
    if context.attempt == 1:
        raise ConnectionResetError("the bank hung up")
    assert context.task_result.errors[0].exception_class is ConnectionResetError
    return context.attempt


@task
def divide(x, y):
    return x / y


@task
def price():
    return {"total": Decimal("0.10")}


@task
def query():
    """Returns whether the previous task has left its connection open."""
    was_open = connection.connection is not None
    connection.cursor().execute("SELECT 1")
    return was_open


@get_app().function("disconnect", attempts=1)
async def disconnect() -> None:
    await query.acall()
    await sync_to_async(lambda: connection.connection.close())()


@task
def total():
    gearmesh.current_context().progress(1)
    return sum(one.result for one in gearmesh.current_context().inputs())


@task
def outlast():
    """Returns normally after the cluster has ended its job."""
    while get_app().job(gearmesh.current_context().job_id).info().state == "running":
        time.sleep(0.1)


@task
def crash():
    os._exit(1)


@task
async def hang():
    await asyncio.Future()


@task
async def leave():
    async def tool():
        sys.exit(2)

    await asyncio.gather(tool())


@task
def keep_connection():
    """Has the effect of CONN_MAX_AGE = None, and returns the process of the session."""
    with connection.cursor() as cursor:
        cursor.execute("SELECT pg_backend_pid()")
        connection.close_at = None
        return cursor.fetchone()[0]
