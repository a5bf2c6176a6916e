"""What a wait returns."""

from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True, slots=True)
class Signal:
    """The signal or message that has ended a wait. It is true unless its value is `False`."""

    name: str
    value: Any

    def __bool__(self) -> bool:
        return self.value is not False


class Unread(Signal):
    """The message of a task that may have lost a race. Its first use turns it into a `Signal`."""

    __slots__ = ()

    def __getattribute__(self, name: str) -> Any:
        object.__setattr__(self, "__class__", Signal)
        return getattr(self, name)
