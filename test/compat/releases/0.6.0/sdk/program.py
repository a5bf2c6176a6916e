"""An assistant with a stop button: the functions and options that release 0.6.0 adds to the Python SDK.

Later versions run it as it stands. Its arguments are the command of the program gearmesh.
"""

import asyncio
import sys

from pydantic import BaseModel

import gearmesh as gm
from gearmesh.testing import local_node, record, run_steps

WAIT = 120
HOUR = 3600
app = gm.App()
search = app.declare("search", str, str)


class Style(BaseModel):
    words: int = 100


@app.function("assistant")
async def assistant(greeting: str, step: gm.Steps) -> str:
    async def stopped() -> str:
        return (await step.areceive("stop", "stopped", HOUR, type=str)).value

    question = await step.areceive("question", "asked", HOUR, type=str)
    winner, value = await step.arace(
        "answer", found=lambda: step.acall("search", search, question.value), stopped=stopped
    )
    return f"{greeting} {winner} {value}"


@app.function("write")
def write(style: Style) -> int:
    return style.words


chat = assistant.using(unique="ada")


def with_cluster() -> None:
    job = chat.send_or_start("asked", "why", "hello", id="first")
    assert chat.send_or_start("asked", "why", "hello", id="first").id == job.id
    assert asyncio.run(chat.asend_or_start("stopped", "enough", "unused")).id == job.id
    assert job.result(WAIT) == "hello stopped enough"
    assert write.using(exclude_unset=True).submit(Style()).result(WAIT) == 100


def without_cluster() -> None:
    report = run_steps(assistant, "hello", sent_messages=[("asked", "why", 0)], children={search: str.upper})
    assert report.result == "hello found WHY"
    with record(app) as recording:
        write.using(exclude_unset=True).submit(Style())
        chat.send_or_start("asked", "why", "hello")
    assert [job.payload for job in recording.jobs] == [b"{}", b'"hello"']


if __name__ == "__main__":
    with local_node(app, command=sys.argv[1:]), gm.Worker(app):
        with_cluster()
    without_cluster()
    print("everything works")
