"""What the steps of an `async` handler return."""

import inspect
from collections.abc import Callable, Coroutine, Generator
from typing import Any, NoReturn


class Pending(Coroutine[Any, Any, Any]):
    """A coroutine without a truth value. A plain one is true, so `if step.await_signal(…)` would approve."""

    def __init__(self, inner: Coroutine[Any, Any, Any], misused: Callable[[], NoReturn]) -> None:
        self._inner, self._misused = inner, misused

    def __bool__(self) -> bool:
        # The text of a task tests its coroutine.
        if inspect.getcoroutinestate(self._inner) != inspect.CORO_CREATED:
            return True
        self.close()
        self._misused()

    def __getattr__(self, name: str) -> Any:
        """AnyIO and debuggers read the state of a coroutine from its attributes."""
        return getattr(self._inner, name)

    def __await__(self) -> Generator[Any, None, Any]:
        return self._inner.__await__()

    def send(self, value: Any, /) -> Any:
        return self._inner.send(value)

    def throw(self, *exception: Any) -> Any:
        return self._inner.throw(*exception)

    def close(self) -> None:
        self._inner.close()
