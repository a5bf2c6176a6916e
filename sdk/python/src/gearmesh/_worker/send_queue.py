"""Messages that wait for the next frame. The lock of the session guards all of them."""

import time
from collections import deque

from gearmesh._threads import Stop
from gearmesh.v1.common_pb2 import Progress
from gearmesh.v1.worker_pb2 import AppendLogRequest, Assignment, JobOutcome, WorkerFunction, WorkFrame

#: Approximate size limit of a frame. A larger part has its own frame.
_FRAME_BYTES = 1 << 20
#: Estimated size of a chunk or an outcome without its content.
_OVERHEAD_BYTES = 64
_LOG_BYTES = 64 << 10
#: Shortest time between two transmissions of a log. The nodes write each of them to disk.
_LOG_SECONDS = 1.0


class JobLog:
    """End of the log of an attempt. Nodes do not confirm logs, so each new stream gets the text again."""

    def __init__(self) -> None:
        self.end = 0
        #: Number of bytes that were logged before the latest transmission on this stream.
        self.sent = 0
        self.due_at = 0.0
        self._kept = bytearray()

    def add(self, text: bytes) -> None:
        self.end += len(text)
        self._kept += text[-_LOG_BYTES:]
        del self._kept[:-_LOG_BYTES]

    def take(self, token: int) -> AppendLogRequest:
        # Drops the rest of a character whose first byte is no longer kept.
        text = self._kept[max(0, len(self._kept) - (self.end - self.sent)) :].lstrip(bytes(range(0x80, 0xC0)))
        self.sent = self.end
        self.due_at = time.monotonic() + _LOG_SECONDS
        return AppendLogRequest(lease_token=token, text=text.decode(), offset=self.end - len(text))


class Lease:
    """A job on this worker, from its assignment until its outcome is answered or its lease is lost."""

    __slots__ = (
        "job",
        "token",
        "is_live",
        "is_started",
        "is_settled",
        "has_slot",
        "deadline",
        "lost_at",
        "log",
        "chunks",
        "outcome",
        "transfer",
        "result",
        "repairs",
    )

    def __init__(self, job: Assignment) -> None:
        self.job = job
        self.token = job.lease_token
        #: False after the lease was lost or the job has an outcome.
        self.is_live = True
        self.is_started = False
        self.is_settled = False
        self.has_slot = True
        #: End of the run timeout, by `time.monotonic`.
        self.deadline: float | None = None
        #: Time at which the running handler has lost its lease, by `time.monotonic`.
        self.lost_at: float | None = None
        self.log: JobLog | None = None
        self.chunks = 0
        self.outcome: JobOutcome | None = None
        #: Ends the download of the payload or the upload of the result.
        self.transfer: Stop | None = None
        #: Uploaded result, for another upload.
        self.result = b""
        #: Number of outcomes that the cluster has rejected.
        self.repairs = 0


class SendQueue:
    def __init__(self) -> None:
        self.acks: list[Lease] = []
        self.progress: dict[int, Progress] = {}
        #: Lease token, number and content of each chunk.
        self.data: deque[tuple[int, int, bytes]] = deque()
        self.data_bytes = 0
        self.logs: dict[int, JobLog] = {}
        self.outcomes: deque[JobOutcome] = deque()
        #: Total credit of the current stream, and the part of it that was sent.
        self.credit = 0
        self.sent_credit = 0
        self.functions: list[WorkerFunction] | None = None
        #: Lease tokens of the stuck handlers, and their number in the latest report of this stream.
        self.stuck: set[int] = set()
        self.sent_stuck = 0
        self.says_goodbye = False

    def __bool__(self) -> bool:
        return bool(
            self.outcomes
            or self.acks
            or self.credit > self.sent_credit
            or self.progress
            or self.data
            or self.logs
            or self.functions is not None
            or len(self.stuck) != self.sent_stuck
            or self.says_goodbye
        )

    def add_data(self, token: int, number: int, chunk: bytes) -> None:
        self.data.append((token, number, chunk))
        self.data_bytes += len(chunk) + _OVERHEAD_BYTES

    def forget(self, token: int) -> None:
        """Removes what a job has reported, because its lease was lost."""
        self.progress.pop(token, None)
        self.logs.pop(token, None)
        self.data = deque(entry for entry in self.data if entry[0] != token)
        self.data_bytes = sum(len(chunk) + _OVERHEAD_BYTES for _, _, chunk in self.data)

    def take(self, frame: WorkFrame) -> list[Lease]:
        """Moves messages into the frame. Returns the leases that it acknowledges."""
        acked, self.acks = self.acks, []
        frame.acks.extend([lease.token for lease in acked])
        for token, progress in self.progress.items():
            frame.progress.add(lease_token=token, progress=progress)
        self.progress.clear()
        if self.functions is not None:
            frame.functions_changed.SetInParent()
            frame.functions_changed.functions.extend(self.functions)
            self.functions = None
        if len(self.stuck) != self.sent_stuck:
            frame.stuck_slots = self.sent_stuck = len(self.stuck)
        left = _FRAME_BYTES
        while self.data and left > 0:
            token, number, chunk = self.data.popleft()
            frame.data.add(lease_token=token, first=number, chunks=[chunk])
            left -= len(chunk) + _OVERHEAD_BYTES
            self.data_bytes -= len(chunk) + _OVERHEAD_BYTES
        # An outcome must follow the data and the log of its job, and credit must not precede its outcome.
        while self.logs and left > 0:
            token, log = self.logs.popitem()
            frame.logs.append(log.take(token))
            left -= frame.logs[-1].ByteSize()
        while self.outcomes and left > 0:
            outcome = self.outcomes.popleft()
            frame.outcomes.append(outcome)
            left -= outcome.ByteSize() + _OVERHEAD_BYTES
        if not self.outcomes:
            if self.credit > self.sent_credit:
                frame.credit = self.sent_credit = self.credit
            if self.says_goodbye:
                frame.goodbye.reason = "the worker stops"
                self.says_goodbye = False
        return acked
