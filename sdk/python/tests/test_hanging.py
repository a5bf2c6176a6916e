"""A job whose handlers hang leaves one slot to other jobs for a while, and does not wait for ever."""

from unittest.mock import Mock

import pytest

from gearmesh._worker.session import Session
from gearmesh.v1.worker_pb2 import OUTCOME_KIND_SNOOZE, ServeFrame, WorkerHello


@pytest.mark.parametrize(("waited", "delays"), [(0, [1]), (120, [30]), (600, [])])
def test_the_snooze_depends_on_the_latest_loss(waited, delays):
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
    sent = [(outcome.kind, outcome.retry_after.seconds) for outcome in session.send_queue.outcomes]
    assert sent == [(OUTCOME_KIND_SNOOZE, delay) for delay in delays]
    assert (3 in session.running) == (not delays)
