"""A job whose handlers hang loses no attempt while they may still end, and does not wait for ever."""

from unittest.mock import Mock

import pytest

from gearmesh._worker.session import Session
from gearmesh.v1.worker_pb2 import ServeFrame, WorkerHello


@pytest.mark.parametrize(("waited", "delay", "code"), [(120, 30, ""), (600, 0, "HANDLER_STUCK")])
def test_the_refusal_depends_on_the_latest_loss(waited, delay, code):
    session = Session(Mock(), WorkerHello(functions=[{"name": "f"}]), 3)
    session.executor = Mock()

    def assign(token):
        session.receive(ServeFrame(assignments=[{"lease_token": token, "job_id": "j", "function": "f"}]))

    with session.lock:
        for token, seconds in enumerate((3_600, waited), 1):
            assign(token)
            session.start([session.running[token]])
            session.receive(ServeFrame(leases_lost=[{"lease_token": token}]))
            session.running[token].lost_at -= seconds
        assign(3)
    [outcome] = session.send_queue.outcomes
    assert (outcome.retry_after.seconds, outcome.error.code) == (delay, code)
