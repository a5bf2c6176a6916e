"""Runs blocking calls for asyncio, and ends them from other threads."""

import asyncio
import contextvars
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Protocol, TypeVar

T = TypeVar("T")


class Cancellable(Protocol):
    def cancel(self) -> object: ...


class Stop:
    """Signal that ends the current gRPC call of another thread, and its pauses."""

    def __init__(self, event: threading.Event | None = None) -> None:
        self.event = event or threading.Event()
        self._call: Cancellable | None = None

    def attach(self, call: Cancellable) -> None:
        self._call = call
        if self.event.is_set():
            call.cancel()

    def set(self) -> None:
        self.event.set()
        if self._call is not None:
            self._call.cancel()


def spawn(name: str, target: Callable[..., object], *args: object) -> threading.Thread:
    thread = threading.Thread(target=target, args=args, name=f"gearmesh-{name}", daemon=True)
    thread.start()
    return thread


async def in_thread(call: Callable[[], T], stop: Stop | None = None) -> T:
    """Uses a new thread, because long waits would exhaust the executor of the event loop."""
    future: Future[T] = Future()

    def run() -> None:
        if future.set_running_or_notify_cancel():
            try:
                future.set_result(call())
            except BaseException as error:
                future.set_exception(error)

    spawn("call", contextvars.copy_context().run, run)
    try:
        return await asyncio.wrap_future(future)
    except asyncio.CancelledError:
        if stop is not None:
            stop.set()
        raise
