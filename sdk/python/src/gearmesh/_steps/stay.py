"""A suspension costs a replay of the whole journal.

An attempt with many steps therefore *stays* for about the time of that replay, and asks whether its children
have ended.
"""

import time

#: Number of steps below which a replay costs less than the questions.
_STEPS_MIN = 20
#: Estimated seconds of a suspension and a replay.
_REPLAY, _REPLAY_PER_STEP = 0.005, 0.000_1
#: Age of an attempt, in such times, from which it no longer stays. Its timers and locks thus end soon.
_REPLAYS = 20
_ASK_MIN = 0.001


class Stay:
    def __init__(self) -> None:
        self._begun = time.monotonic()
        #: Time at which the handler began to wait. None while it continues.
        self._since: float | None = None

    def continued(self) -> None:
        self._since = None

    def pause(self, steps: int) -> float | None:
        """Seconds until the next question; they double. None: the job must be suspended."""
        now, limit = time.monotonic(), _REPLAY + steps * _REPLAY_PER_STEP
        if self._since is None:
            self._since = now
        waited = now - self._since
        if steps < _STEPS_MIN or waited >= limit or self._since - self._begun > _REPLAYS * limit:
            return None
        return max(_ASK_MIN, min(waited, limit - waited))
