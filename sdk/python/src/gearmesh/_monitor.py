"""Notices a frozen or isolated node by the reports of WatchFitness.

The lock of the transport guards this class. Time is counted in ticks, so that a handler that keeps the
GIL does not look like a silent node.
"""

import contextlib
import math
import random
import time
from collections.abc import Callable
from typing import Any, Literal

import grpc

from gearmesh._threads import spawn
from gearmesh._values import to_seconds
from gearmesh.v1.fitness_pb2 import WatchFitnessResponse

#: The processes of a fleet must differ, even if their program seeds the module `random`.
chance = random.SystemRandom()
TICK_SECONDS = 0.1
#: Ticks by which a report may be late before the search for another node begins.
_PATIENCE = 4
#: Added to the patience while only idle workers wait. It is shortened at random, by up to half.
_IDLE_PATIENCE_MAX = 30
#: Lateness after which a calm search begins beside a TLS handshake.
_HEDGE = 8
#: Usual number of ticks between two reports.
_INTERVAL = 2.5
#: Lateness that the report of an unfit node stands for. The rest of the patience covers a usual election.
_UNFIT = 2
#: Ticks for which calls wait before reports are requested, and for which reports wait for the first call.
_LINGER = 2
#: Ticks between a temporary error and the next request for reports.
_REOPEN = 5
#: Time after a move after which the new channel returns to the usual patience.
_SETTLED_SECONDS = 5.0
#: Size of a request that could delay the request for reports on a slow line.
_LARGE_BYTES = 32 << 10

#: Codes with which a stopping node or a lost connection ends the reports.
_ENDED_CODES = ("UNAVAILABLE", "CANCELLED", "INTERNAL", "UNKNOWN")

#: Result of a request for reports. "not-offered": it was rejected for a reason other than fitness.
Fitness = Literal["pending", "fit", "unfit", "not-offered", "ended"]
#: Returns true if a delay of seconds would do no harm to a call.
Idleness = Callable[[], bool]


class Link:
    """A channel to one endpoint. It reads the reports of its node while calls wait."""

    def __init__(self, index: int, channel: grpc.Channel, metadata: Callable[[], object]) -> None:
        self.index = index
        self.channel = channel
        #: Index of the endpoint with a fit node, once the channel was given up for it.
        self.successor: int | None = None
        self.fitness: Fitness = "pending"
        #: Time by `time.monotonic` after which the latest report proves nothing.
        self.expires_at = 0.0
        self.has_answered = False
        self._idle_patience = _IDLE_PATIENCE_MAX * chance.uniform(0.5, 1)
        self._patience: float = _PATIENCE
        self._settles_at = 0.0
        self._metadata = metadata
        self._calls: list[Idleness | None] = []
        self._reports: Any = None
        #: Ticks since the next report of a fit node was due.
        self._late = 0.0
        self._idle = 0
        #: Ticks until reports are requested. Infinite if the node offers none.
        self._opens_in: float = _LINGER

    @property
    def needs_ticks(self) -> bool:
        return bool(self._calls) or self._reports is not None

    @property
    def is_still_fit(self) -> bool:
        """True if the node is fit, and its next report is not overdue."""
        return self.fitness == "fit" and self._reports is not None and self._late < _PATIENCE

    @property
    def is_urgent(self) -> bool:
        return not all(is_idle is not None and is_idle() for is_idle in self._calls)

    @property
    def needs_hedge(self) -> bool:
        return self._late >= _HEDGE

    def received(self, size: int) -> None:
        """Counts a large message as a sign of life, because a report may wait behind it. Needs no lock.

        gRPC shows only whole messages, so the patience grows to twice the time that a late one has taken.
        """
        if size < _LARGE_BYTES or self.fitness == "unfit" or self._reports is None:
            return
        if self._late > 0:
            self._set_patience(max(self._patience, 2 * self._late))
        self._late = min(self._late, -_INTERVAL)

    def follow(self, left: "Link") -> None:
        """Doubles the patience with each move in a row, because the line of the client can delay reports."""
        self._set_patience(2 * left._patience)

    def _set_patience(self, ticks: float) -> None:
        self._patience = ticks
        self._settles_at = time.monotonic() + self._patience * TICK_SECONDS + _SETTLED_SECONDS

    def begin_call(self, size: int, is_idle: Idleness | None) -> None:
        self._calls.append(is_idle)
        self.sending(size)

    def sending(self, size: int) -> None:
        if self._calls and size >= _LARGE_BYTES and self._opens_in < math.inf:
            self.request_reports()

    def end_call(self, is_idle: Idleness | None) -> None:
        """The reports end with the last call, because the application may fork next."""
        self._calls.remove(is_idle)
        if not self._calls:
            self._end_reports()

    def request_reports(self) -> None:
        if self._reports is not None:
            return
        invoke: Any = self.channel.unary_stream("/gearmesh.v1.FitnessService/WatchFitness")
        self._late, self.fitness = 0, "pending"
        # No thread can start while the interpreter exits.
        with contextlib.suppress(RuntimeError):
            self._reports = reports = invoke(b"", metadata=self._metadata())
            spawn("fitness", self._read, reports)

    def tick(self) -> bool:
        """Returns true if calls wait and the report of a fit node is overdue."""
        self._late += 1
        if time.monotonic() >= self._settles_at:
            self._patience = _PATIENCE
        if not self._calls:
            self._idle += 1
            if self._idle > _LINGER:
                self._end_reports()
        elif self._reports is None:
            self._opens_in -= 1
            if self._opens_in <= 0:
                self.request_reports()
        elif self._reports.done():
            self._end_reports()
        elif self._late >= self._patience:
            return self.is_urgent or self._late >= self._patience + self._idle_patience
        return False

    def _end_reports(self) -> None:
        reports, self._reports = self._reports, None
        self._opens_in = max(self._opens_in, _LINGER)
        if reports is not None and not reports.cancel():
            self._opens_in = math.inf if reports.code() == grpc.StatusCode.UNIMPLEMENTED else _REOPEN

    def _read(self, reports: Any) -> None:
        """Runs without the lock. A lost update delays or advances a search by one report."""
        ending: Fitness = "ended"
        try:
            for body in reports:
                report = WatchFitnessResponse.FromString(body)
                self.has_answered = True
                self.expires_at = time.monotonic() + to_seconds(report.interval) + TICK_SECONDS
                self.fitness = "fit" if report.fit else "unfit"
                if report.fit:
                    self._late = -to_seconds(report.interval) / TICK_SECONDS
                else:
                    self._late = max(self._late, _UNFIT)
        except (grpc.RpcError, ValueError) as error:
            if isinstance(error, grpc.Call) and error.code().name not in _ENDED_CODES:
                ending = "not-offered"
        if self._reports is reports or self._reports is None:
            self.fitness = ending
