from django.db import connection
from django.tasks import task


@task
def add(x, y):
    return x + y


@task
async def shout(text):
    return text.upper()


@task(takes_context=True)
def flaky(context):
    if context.attempt == 1:
        raise ConnectionResetError("the bank hung up")
    return context.attempt


@task
def divide(x, y):
    return x / y


@task
def query():
    """Returns whether the previous task has left its connection open."""
    was_open = connection.connection is not None
    connection.cursor().execute("SELECT 1")
    return was_open
