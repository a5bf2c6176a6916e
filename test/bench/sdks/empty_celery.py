"""A Celery app whose task does nothing. As a program, it adds a number of tasks to the queue `staged`."""

import os
import sys

from celery import Celery

app = Celery(broker=os.environ["BROKER"])
app.conf.update(task_ignore_result=True)


@app.task(name="empty")
def empty(payload: str) -> None:
    pass


if __name__ == "__main__":
    with app.producer_or_acquire() as producer:
        for _ in range(int(sys.argv[1])):
            empty.apply_async(("x" * 100,), queue="staged", producer=producer)
