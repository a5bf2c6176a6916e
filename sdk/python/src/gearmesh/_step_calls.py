"""The calls of RecordSteps that the jobs of a process share. A shared call is one try, and is not repeated."""

import threading
from collections.abc import Sequence

from gearmesh._errors import GearmeshError
from gearmesh._monitor import Link
from gearmesh._status import connection_lost
from gearmesh._transport import Transport, Tries
from gearmesh.v1.worker_pb2 import RecordStepsRequest, RecordStepsResponse, StepRecord, StepResult

#: Limits of one call.
RECORDS_MAX = 64
_BYTES_MAX = 512 << 10
#: A larger request has its own call, which could be slow.
_SHARED_BYTES_MAX = 64 << 10
#: Longest time for which a batch waits for the calls in progress, and collects further records.
_PATIENCE_SECONDS = 0.025


class _Batch:
    def __init__(self, link: Link) -> None:
        self.link = link
        self.steps: list[StepRecord] = []
        self.size = 0
        #: Number of handlers that have not yet left `record`.
        self.callers = 0
        #: Held until there is an outcome. Unlike an event, it wakes one thread at a time.
        self.gate = threading.Lock()
        self.gate.acquire()
        self.outcome: Sequence[StepResult] | GearmeshError = connection_lost("the call was interrupted")


class StepCalls:
    """Has no thread: the handler that begins a batch sends it."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._changed = threading.Condition()
        #: A sent batch counts until its last handler has woken, so that the next steps of all share one call.
        self._sent: set[_Batch] = set()
        #: The batch that further records can join.
        self._open: _Batch | None = None

    def record(self, request: RecordStepsRequest, tries: Tries) -> RecordStepsResponse | None:
        """Returns None if the caller must continue with its own call."""
        size, count = request.ByteSize(), len(request.steps)
        if size > _SHARED_BYTES_MAX:
            return None
        link = tries.link("calls")
        with self._changed:
            batch = self._open
            if (
                batch is None
                or batch.link is not link
                or len(batch.steps) + count > RECORDS_MAX
                or batch.size + size > _BYTES_MAX
            ):
                batch = self._open = _Batch(link)
            at = len(batch.steps)
            batch.steps.extend(request.steps)
            batch.size += size
            batch.callers += 1
        try:
            if at == 0:
                self._send(batch, tries)
            else:
                with batch.gate:
                    pass
        finally:
            with self._changed:
                batch.callers -= 1
                if not batch.callers:
                    self._sent.discard(batch)
                    self._changed.notify()
        if isinstance(batch.outcome, GearmeshError):
            tries.failed_with_others(batch.outcome)
            return None
        return RecordStepsResponse(results=batch.outcome[at : at + count])

    def _send(self, batch: _Batch, tries: Tries) -> None:
        try:
            with self._changed:
                try:
                    self._changed.wait_for(lambda: not self._sent, _PATIENCE_SECONDS)
                finally:
                    if self._open is batch:
                        self._open = None
                self._sent.add(batch)
                tries.is_single = True
            request = RecordStepsRequest(steps=batch.steps)
            response = self._transport.call("WorkerService/RecordSteps", request, RecordStepsResponse, tries)
            batch.outcome = response.results
        except GearmeshError as error:
            batch.outcome = error
        finally:
            tries.is_single = False
            batch.gate.release()
