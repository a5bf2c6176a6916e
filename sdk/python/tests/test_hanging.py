"""A job whose handlers hang leaves one slot to other jobs, and loses no attempt for that."""

from unittest.mock import Mock

import pytest

from gearmesh._worker.session import Session
from gearmesh.v1.worker_pb2 import OUTCOME_KIND_SNOOZE, ServeFrame, WorkerHello


@pytest.mark.parametrize(("waited", "delay"), [(0, 1), (86_400, 30)])
def test_the_snooze_depends_on_the_latest_loss(waited, delay):
    session = Session(Mock(), WorkerHello(functions=[{"name": "f"}]), 3)
    session.executor = Mock()

    def assign(token):
        session.receive(ServeFrame(assignments=[{"lease_token": token, "job_id": "j", "function": "f"}]))

    with session.lock:
        for token, seconds in enumerate((100_000, waited), 1):
            assign(token)
            session.start([session.running[token]])
            session.receive(ServeFrame(leases_lost=[{"lease_token": token}]))
            session.running[token].lost_at -= seconds
        assign(3)
    [outcome] = session.send_queue.outcomes
    assert (outcome.kind, outcome.retry_after.seconds) == (OUTCOME_KIND_SNOOZE, delay)
