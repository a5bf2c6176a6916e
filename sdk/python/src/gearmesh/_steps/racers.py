"""A *racer* is one function of `Steps.arace`. A step has one racer for each race around it."""

from asyncio import Event
from contextvars import ContextVar
from dataclasses import dataclass, field

from gearmesh.v1.common_pb2 import ENTRY_STATE_ENDED, JournalEntry


@dataclass(eq=False, slots=True)
class Race:
    #: None until a function has finished, unless an earlier attempt has recorded it.
    winner: str | None
    #: The steps at which the losers have stopped.
    lost: list[str]
    #: True once the winner has finished in this attempt.
    is_closed: bool = False
    #: Also set if the race ends without a winner.
    ended: Event = field(default_factory=Event)


#: Each with its race and its key.
Racers = tuple[tuple[Race, str], ...]

current_racers: ContextVar[Racers] = ContextVar("gearmesh_racers", default=())


def has_lost(racers: Racers) -> bool:
    return any(race.is_closed and race.winner != key for race, key in racers)


def is_undecided(racers: Racers) -> bool:
    return any(race.winner is None for race, _ in racers)


def are_rivals(one: Racers, other: Racers) -> bool:
    return any(a[0] is b[0] and a[1] != b[1] for a, b in zip(one, other, strict=False))


def stopping_race(racers: Racers, name: str, entry: JournalEntry | None) -> Race | None:
    """A replay runs a loser as far as it came, so that it leaves the same values in shared variables."""
    has_ended = entry is not None and entry.state == ENTRY_STATE_ENDED
    for race, key in racers:
        if race.winner not in (None, key) and (race.is_closed or name in race.lost or not has_ended):
            return race
    return None
