"""`patched` records its answer as a *marker*.

Code that never asks for a marker with the answer true is either older than the patch, and would repeat its
work in the old way, or the finished patch was removed from it. Only the latter takes the *guarded* step,
which began directly after the marker. Later deploys may add and remove the steps after that one.
"""

from collections.abc import Container, Iterable
from typing import NamedTuple

from gearmesh.v1.common_pb2 import JournalEntry

OLD_CODE, NEW_CODE = b'{"patched":false}', b'{"patched":true}'
#: An action can have effects before it is recorded, so the first one after a marker is *announced* in the
#: order, with this prefix. No step has such a name.
ANNOUNCED = "\n"


class Unknown(NamedTuple):
    name: str
    #: True if the handler has come as far as the marker.
    is_passed: bool


class Patches:
    def __init__(self, stored: Iterable[JournalEntry], events: Iterable[str]) -> None:
        self._steps: list[str] = []
        #: Each with the number of steps before it.
        self._markers: dict[str, int] = {}
        for entry in stored:
            if (value := entry.value) == NEW_CODE:
                self._markers[entry.name] = len(self._steps)
            elif value != OLD_CODE:
                self._steps.append(entry.name)
        self.announced = [one.removeprefix(ANNOUNCED) for one in events if one.startswith(ANNOUNCED)]
        places = list(self._markers.values())
        self._guarded = {
            name: self._guarded_by(at, min((end for end in places if end > at), default=None))
            for name, at in self._markers.items()
        }

    def _guarded_by(self, at: int, end: int | None) -> str | None:
        """The steps of a parallel branch can be recorded before an announced action."""
        steps = self._steps[at:end]
        if end is None:
            steps += [one for one in self.announced if one not in self._steps]
        return next((one for one in steps if one in self.announced), steps[0] if steps else None)

    def passed(self, step: str) -> None:
        """Notes that this step has continued the handler, and that no new step has begun beside it."""
        if self._markers:
            self._markers = {name: at for name, at in self._markers.items() if self._guarded[name] != step}

    def unknown(self, seen: Container[str]) -> Unknown | None:
        """The first marker that the handler has not asked for, unless it has begun all later steps."""
        name = next((one for one in self._markers if one not in seen), None)
        if name is None:
            return None
        at = self._markers[name]
        if all(one in seen for one in self._steps[at:] + self.announced):
            return None
        return Unknown(name, at == 0 or any(one in seen for one in self._steps[at - 1 :]))
