"""Notices that a stream's heartbeats have stopped."""

import asyncio
import threading
from typing import Any

# A stream has ended if it misses two heartbeats. Other streams have none.
SILENCE_SECONDS_MAX = {"/cashe.v1.KV/Watch": 10, "/cashe.v1.KV/Subscribe": 30}


class Silence:
    """Cancels a call whose reader waits too long. It counts ticks, so a pause of ours adds one."""

    def __init__(self, path: str, call: Any) -> None:
        self._limit = SILENCE_SECONDS_MAX.get(path)
        self._call = call
        self._ticks = 0
        self._stopped = threading.Event()
        self._timer: asyncio.TimerHandle | None = None
        self.is_waiting = True
        self.has_cancelled = False

    def start_thread(self) -> None:
        def run() -> None:
            while not self._stopped.wait(1):
                self._tick()

        if self._limit is not None:
            threading.Thread(target=run, name="cashe heartbeats", daemon=True).start()

    def start_timer(self) -> None:
        def run() -> None:
            self._tick()
            self.start_timer()

        if self._limit is not None:
            self._timer = asyncio.get_running_loop().call_later(1, run)

    def note_response(self) -> None:
        self.is_waiting, self._ticks = False, 0

    def stop(self) -> None:
        self._stopped.set()
        if self._timer is not None:
            self._timer.cancel()

    def _tick(self) -> None:
        if self.is_waiting and self._limit is not None:
            self._ticks += 1
            if self._ticks > self._limit:
                self.has_cancelled = True
                self._call.cancel()
