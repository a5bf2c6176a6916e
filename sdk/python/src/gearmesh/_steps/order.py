"""The order in which parallel steps continue an `async` handler. It is the same in each replay."""

from asyncio import Event

from gearmesh.v1.common_pb2 import ENTRY_KIND_CALL, ENTRY_KIND_RUN, EntryKind, JournalEntry


class Order:
    """A step stands in `ready`, `held` or `deferred` until its event is set."""

    def __init__(self, stored: dict[str, JournalEntry]) -> None:
        #: Values. The handler gets them one by one, so that a race keeps its winner.
        self.ready: dict[str, Event] = {}
        #: Failures. The handler gets them when no action and no child runs.
        self.held: dict[str, Event] = {}
        #: New steps that began before a replayed failure, and so may already have been undone.
        self.deferred: dict[str, Event] = {}
        #: Failures of earlier attempts that the handler has not got in this one.
        self.ahead = {name for name, entry in stored.items() if entry.error_code}
        #: The time of the end, or -1 for an action, and the position in the journal.
        self.ranks: dict[str, tuple[int, int]] = {}
        #: Number of steps that waited at the latest failure. Later ones belong to the reaction.
        self._waited_before = float("inf")
        for name, entry in stored.items():
            self.rank(entry.kind, name, entry)

    def rank(self, kind: EntryKind, name: str, entry: JournalEntry) -> None:
        """An attempt does not learn that a wait has ended while an action runs, so actions come first."""
        self.ranks[name] = -1 if kind == ENTRY_KIND_RUN else entry.ended_at.ToMilliseconds(), len(self.ranks)

    def advance(self, is_active: bool, waiting: list[EntryKind]) -> bool:
        """Lets the next steps pass. Returns false if none are due."""
        if self.ready:
            first = min(self.ready, key=self.ranks.__getitem__)
            return (self.ranks[first][0] < 0 or not is_active) and _release(self.ready, [first])
        if is_active or (self.held and ENTRY_KIND_CALL in waiting):
            return False
        if self.held:
            due = sorted(self.ahead & self.held.keys(), key=self.ranks.__getitem__) or list(self.held)
            self.ahead.difference_update(due)
            self._waited_before = len(waiting)
            return _release(self.held, due)
        return len(waiting) <= self._waited_before and _release(self.deferred, list(self.deferred))

    def release_all(self) -> None:
        for line in self.ready, self.held, self.deferred:
            _release(line, list(line))


def _release(line: dict[str, Event], names: list[str]) -> bool:
    for name in names:
        line.pop(name).set()
    return bool(names)
