"""A job whose handlers hang leaves one slot to other jobs."""

from unittest.mock import Mock

import pytest

from gearmesh._worker.session import Session
from gearmesh.v1.worker_pb2 import OUTCOME_KIND_SNOOZE, ServeFrame, WorkerHello


@pytest.mark.parametrize("waited", [0, 86_400])
def test_a_hanging_job_never_gets_the_last_slot(waited):
    session = Session(Mock(), WorkerHello(functions=[{"name": "f"}]), 3)
    session.executor = Mock()

    def assign(token):
        session.receive(ServeFrame(assignments=[{"lease_token": token, "job_id": "j", "function": "f"}]))

    with session.lock:
        for token in (1, 2):
            assign(token)
            session.start([session.running[token]])
            session.receive(ServeFrame(leases_lost=[{"lease_token": token}]))
            session.running[token].lost_at -= waited
        assign(3)
    sent = [(outcome.kind, outcome.retry_after.seconds) for outcome in session.send_queue.outcomes]
    assert sent == [(OUTCOME_KIND_SNOOZE, 60)]
    assert 3 not in session.running
