"""Looks for a fit node on new channels. The lock of the transport guards these classes."""

import math
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from gearmesh._monitor import TICK_SECONDS, Link, chance

#: Time for which a channel waits for its first answer. A busy node queues handshakes. If each attempt began
#: at the end of that queue, hardly any would succeed.
HANDSHAKE_SECONDS = 20
#: Interval between two new channels of a round. A frozen node therefore does not block the search.
_STAGGER_SECONDS = 0.08
#: A channel without an answer may wait at a busy node, where more of them only lengthen the queue. After
#: `_URGENT_TRIES` such channels with TLS, an urgent search therefore waits for up to `_URGENT_GAP_SECONDS`.
#: Any other search waits for up to `_CALM_GAP_SECONDS` after the first. Both double with each further one.
_URGENT_TRIES = 3
_URGENT_GAP_SECONDS = 1.0
_CALM_GAP_SECONDS = 3.0
#: Channels per round to a single address. A balancer may pass several of them to the same node.
_BALANCED_TRIES = 6
#: The same after a round without a move, which suggests that no node is fit. It also limits the open
#: channels of a calm search.
_LATER_TRIES = 2
#: Duration of a round, and time for which a channel stays open after its first answer.
_ROUND_SECONDS = 2.0
#: Pause after a round without a move. It doubles with each such round.
_PAUSE_SECONDS_MIN = 0.5
_PAUSE_SECONDS_MAX = 30.0
#: Time after the end of a pause without a new round, after which the pauses are short again.
_QUIET_SECONDS = 5.0


@dataclass(frozen=True)
class Goal:
    """The channel that a caller of the search needs."""

    #: True if jobs or calls wait for the channel. Otherwise the search is calm.
    is_urgent: bool = False
    #: True: any node that is not unfit will do, also one without reports. Otherwise it must have been fit at
    #: an earlier poll too, so that the caller's own node had time to report a recovery of the whole cluster.
    is_decided: bool = False
    #: Endpoints to try first. They may include the caller's own, which otherwise counts only as the only one.
    proposed: Sequence[int] = ()


@dataclass
class _Candidate:
    """All times are by `time.monotonic`."""

    link: Link
    closes_at: float
    is_pending: bool = True
    fit_since: float = math.inf


class Search:
    """Opens channels only while a caller polls it."""

    def __init__(self, endpoints: int, is_encrypted: bool, connect: Callable[[int], Link]) -> None:
        #: Pending channels outlast their round, so that they keep their place in the queue of a busy node.
        self._open: list[_Candidate] = []
        self._endpoints = endpoints
        self._is_encrypted = is_encrypted
        self._connect = connect
        self._opened_at = -math.inf
        #: Factor of the gap after the latest channel.
        self._spread = 1.0
        self._pause = _PAUSE_SECONDS_MIN
        self.restart()

    @property
    def links(self) -> list[Link]:
        return [one.link for one in self._open]

    @property
    def is_exhausted(self) -> bool:
        """True if the round has tried each other endpoint, and all of its channels have ended."""
        is_over = all(link.fitness == "ended" for link in self.links)
        return is_over and len(self._tried) >= max(1, self._endpoints - 1)

    @property
    def has_balanced_try(self) -> bool:
        """True if the round may still reach another node through a single address."""
        tries = _LATER_TRIES if self._pause > _PAUSE_SECONDS_MIN else _BALANCED_TRIES
        return self._endpoints == 1 and len(self._tried) < tries

    def restart(self) -> None:
        """Lets the next poll begin a round, whatever earlier rounds have found."""
        self._round_ends_at = self._paused_until = -math.inf
        #: Endpoint of each channel of the round.
        self._tried: list[int] = []

    def poll(self, index: int, goal: Goal) -> Link | None:
        """Returns a channel that replaces the one to this endpoint."""
        now = time.monotonic()
        for one in self._open:
            at, fitness = one.link.index, one.link.fitness
            is_fit = fitness == "fit" and now <= one.link.expires_at
            is_good = is_fit or (fitness == "not-offered" and goal.is_decided)
            is_permitted = at != index or self._endpoints == 1 or at in goal.proposed
            one.fit_since = (
                min(now, one.fit_since) if is_good and is_permitted and one.closes_at else math.inf
            )
        found = min(self._open, key=lambda one: one.fit_since, default=None)
        if found is None or found.fit_since == math.inf:
            if self._is_due(goal, now):
                self._extend(index, goal, now)
        elif goal.is_decided or now - found.fit_since >= TICK_SECONDS / 2:
            self._open.remove(found)
            for one in self._open:
                one.closes_at, one.is_pending = 0, False
            self.restart()
            return found.link
        return None

    def expired(self) -> list[Link]:
        """Removes the channels that have ended or whose time has passed. The caller closes them."""
        now = time.monotonic()
        for one in self._open:
            if one.is_pending and one.link.fitness != "pending":
                one.closes_at, one.is_pending = now + _ROUND_SECONDS, False
        ended = [one.link for one in self._open if one.link.fitness == "ended" or now >= one.closes_at]
        self._open = [one for one in self._open if one.link not in ended]
        return ended

    def _is_due(self, goal: Goal, now: float) -> bool:
        states = [link.fitness for link in self.links if link.fitness != "ended"]
        pending, gap = states.count("pending"), _STAGGER_SECONDS
        if not goal.is_urgent and len(states) - pending >= _LATER_TRIES:
            return False
        if not goal.is_urgent and pending > 0:
            gap = self._spread * _CALM_GAP_SECONDS * 2 ** (pending - 1)
        elif self._is_encrypted and pending >= _URGENT_TRIES:
            gap = self._spread * _URGENT_GAP_SECONDS * 2 ** (pending - _URGENT_TRIES)
        return now >= self._opened_at + gap and not self._round_ends_at < now < self._paused_until

    def _extend(self, index: int, goal: Goal, now: float) -> None:
        if now > self._round_ends_at:
            is_again = now <= self._paused_until + _QUIET_SECONDS
            self._pause = min(_PAUSE_SECONDS_MAX, 2 * self._pause) if is_again else _PAUSE_SECONDS_MIN
            self._round_ends_at = now + _ROUND_SECONDS
            self._paused_until = self._round_ends_at + self._pause * chance.uniform(0.5, 1)
            self._tried = []
        if choices := self._choices(index, goal):
            # The choice is random, so that the workers of one node spread over all others.
            link = self._connect(chance.choice(choices))
            self._open.append(_Candidate(link, now + HANDSHAKE_SECONDS))
            self._tried.append(link.index)
            self._opened_at, self._spread = now, chance.uniform(0.5, 1)
            link.request_reports()

    def _choices(self, index: int, goal: Goal) -> list[int]:
        if self._endpoints == 1:
            return [index] if self.has_balanced_try else []
        taken = {*self._tried, *(link.index for link in self.links)}
        proposed = [at for at in goal.proposed if at not in taken]
        return proposed or [at for at in range(self._endpoints) if at != index and at not in taken]
