"""The event loop of `async` handlers, in its own thread."""

import asyncio
import contextlib

from gearmesh._threads import spawn


class EventLoop:
    def __init__(self) -> None:
        self.loop = asyncio.new_event_loop()
        self._is_closed = False
        spawn("asyncio", self._run)

    def close(self) -> None:
        self.loop.call_soon_threadsafe(self._stop)

    def _stop(self) -> None:
        self._is_closed = True
        self.loop.stop()

    def _run(self) -> None:
        with asyncio.Runner(loop_factory=lambda: self.loop):
            # `sys.exit` in any task ends `run_forever`. The task keeps the exception for those that await it.
            while not self._is_closed:
                with contextlib.suppress(SystemExit, KeyboardInterrupt):
                    self.loop.run_forever()
