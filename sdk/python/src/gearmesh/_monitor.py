"""Notices a frozen or isolated node by the reports of WatchFitness, and looks for a fit one.

The lock of the transport guards these classes. Time is counted in ticks, so that a handler that keeps the
GIL does not look like a silent node.
"""

import contextlib
import math
import random
import time
from collections.abc import Callable
from typing import Any

import grpc

from gearmesh._threads import spawn
from gearmesh._values import to_seconds
from gearmesh.v1.fitness_pb2 import WatchFitnessResponse

TICK_SECONDS = 0.1
#: Ticks by which a report may be late before the search for another node begins.
_PATIENCE = 4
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

#: Channels per round to a single address. A balancer may pass several of them to the same node.
_BALANCED_TRIES = 6
#: The same after a round without a move, which suggests that no node is fit.
_LATER_TRIES = 2
_ROUND_SECONDS = 2.0
#: Pause after a round without a move. It doubles with each such round.
_PAUSE_SECONDS_MIN = 0.5
_PAUSE_SECONDS_MAX = 30.0
#: Time after the end of a pause without a new round, after which the pauses are short again.
_CALM_SECONDS = 5.0


class Link:
    """A channel to one endpoint. It reads the reports of its node while calls wait."""

    def __init__(self, index: int, channel: grpc.Channel, metadata: Callable[[], object]) -> None:
        self.index = index
        self.channel = channel
        #: Index of the endpoint with a fit node, once the channel was given up for it.
        self.successor: int | None = None
        self.is_fit = False
        self.has_answered = False
        #: Unlike `not is_fit`, this is false before the first report.
        self._is_unfit = False
        self._patience: float = _PATIENCE
        self._settles_at = 0.0
        self._metadata = metadata
        self._calls = 0
        self._reports: Any = None
        #: Ticks since the next report of a fit node was due.
        self._late = 0.0
        self._idle = 0
        #: Ticks until reports are requested. Infinite if the node offers none.
        self._opens_in: float = _LINGER

    @property
    def needs_ticks(self) -> bool:
        return self._calls > 0 or self._reports is not None

    @property
    def is_still_fit(self) -> bool:
        """As `is_fit`, but false if the next report is overdue."""
        return self.is_fit and self._reports is not None and self._late < _PATIENCE

    def received(self, size: int) -> None:
        """Counts a large message as a sign of life, because a report may wait behind it. Needs no lock.

        gRPC shows only whole messages, so the patience grows to twice the time that a late one has taken.
        """
        if size < _LARGE_BYTES or self._is_unfit or self._reports is None:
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

    def begin_call(self, size: int) -> None:
        self._calls += 1
        if size >= _LARGE_BYTES and self._opens_in < math.inf:
            self.request_reports()

    def end_call(self) -> None:
        """The reports end with the last call, because the application may fork next."""
        self._calls -= 1
        if self._calls == 0:
            self._end_reports()

    def request_reports(self) -> None:
        if self._reports is not None:
            return
        invoke: Any = self.channel.unary_stream("/gearmesh.v1.FitnessService/WatchFitness")
        self._late, self._is_unfit = 0, False
        # No thread can start while the interpreter exits.
        with contextlib.suppress(RuntimeError):
            self._reports = reports = invoke(b"", metadata=self._metadata())
            spawn("fitness", self._read, reports)

    def tick(self) -> bool:
        """Returns true if calls wait and the report of a fit node is overdue."""
        self._late += 1
        if time.monotonic() >= self._settles_at:
            self._patience = _PATIENCE
        if self._calls == 0:
            self._idle += 1
            if self._idle > _LINGER:
                self._end_reports()
        elif self._reports is None:
            self._opens_in -= 1
            if self._opens_in <= 0:
                self.request_reports()
        elif self._reports.done():
            self._end_reports()
        else:
            return self._late >= self._patience
        return False

    def _end_reports(self) -> None:
        reports, self._reports = self._reports, None
        self._opens_in = max(self._opens_in, _LINGER)
        if reports is not None and not reports.cancel():
            self._opens_in = math.inf if reports.code() == grpc.StatusCode.UNIMPLEMENTED else _REOPEN

    def _read(self, reports: Any) -> None:
        """Runs without the lock. A lost update delays or advances a search by one report."""
        with contextlib.suppress(grpc.RpcError, ValueError):
            for body in reports:
                report = WatchFitnessResponse.FromString(body)
                self.has_answered = True
                self.is_fit = report.fit
                self._is_unfit = not report.fit
                if report.fit:
                    self._late = -to_seconds(report.interval) / TICK_SECONDS
                else:
                    self._late = max(self._late, _UNFIT)
        self.is_fit = False


class Search:
    """Looks for a fit node, with one new channel at each poll. A frozen node therefore does not block it."""

    def __init__(self, endpoints: int, connect: Callable[[int], Link]) -> None:
        #: Channels of the current round.
        self.candidates: list[Link] = []
        self._endpoints = endpoints
        self._connect = connect
        self._found: Link | None = None
        #: End of the current round, or of the pause after it, by `time.monotonic`.
        self._until = 0.0
        self._pause = _PAUSE_SECONDS_MIN

    def poll(self, index: int) -> Link | None:
        """Returns a channel that replaces the one to this endpoint.

        That channel was fit at the previous poll too, so the caller's own node had time to report a recovery
        of the whole cluster.
        """
        others = (one for one in self.candidates if one.index != index or self._endpoints == 1)
        previous, self._found = self._found, next((one for one in others if one.is_fit), None)
        if self._found is None:
            self._extend(index)
        elif previous in self.candidates:
            self.candidates.remove(self._found)
            self._until, self._pause = 0, 0
            return self._found
        return None

    def expired(self) -> list[Link]:
        """Ends a round that has succeeded or whose time has passed. The caller closes its channels."""
        now = time.monotonic()
        if not self.candidates or now < self._until:
            return []
        self._until = now + self._pause * random.uniform(0.5, 1)
        self._pause = min(_PAUSE_SECONDS_MAX, max(_PAUSE_SECONDS_MIN, 2 * self._pause))
        ended, self.candidates = self.candidates, []
        return ended

    def _extend(self, index: int) -> None:
        now, count = time.monotonic(), len(self.candidates)
        tries = _LATER_TRIES if self._pause > _PAUSE_SECONDS_MIN else _BALANCED_TRIES
        if count == (self._endpoints - 1 or tries) or (count == 0 and now < self._until):
            return
        if count == 0:
            if now > self._until + _CALM_SECONDS:
                self._pause = _PAUSE_SECONDS_MIN
            self._until = now + _ROUND_SECONDS
        self.candidates.append(self._connect((index + 1 + count) % self._endpoints))
        self.candidates[-1].request_reports()
