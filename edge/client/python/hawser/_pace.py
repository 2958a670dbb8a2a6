"""Keeps a connection within the rate of its server."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Final

from ._types import Limits

USUAL: Final = Limits(0, 0, 100, 200)
"""The rate of servers that do not say theirs: the defaults of edge.rate_messages and edge.rate_burst."""

NO_LIMIT: Final = 1e9

KEPT: Final = 0.35
"""What is left of a burst for the application, however much the client itself has to ask."""

TICK: Final = 0.1
"""How often commands go out that had to wait, in seconds: by default ten in a frame."""

MAX_READS: Final = 8
"""Pages and presence lists that are asked for at once: half of edge.max_rpc_in_flight."""

MAX_PIPELINED: Final = 128 - MAX_READS
"""Subscriptions that may precede the welcome. The server queues 128 commands until then, which include the reads."""

Job = Callable[[Callable[[], None]], bool]
"""Sends a command, and calls its argument when that is answered. Returns whether there was anything left to send."""


class Lane:
    """Jobs that wait, and how many are under way."""

    def __init__(self, most: float) -> None:
        self.jobs: deque[Job] = deque()
        self.most = most
        self.out = 0


class Pace:
    """Knows the server's token bucket, and fills it first with what the application does.

    The client's own commands, such as subscribing to hundreds of channels again, leave a part of
    the burst to it. While both have more to say than may go out, each gets half.
    """

    def __init__(self, limits: Limits | None, slower: int) -> None:
        """Each ``slower`` halves the rate."""
        self._loop = asyncio.get_running_loop()
        self._slower = slower
        self._rate = self._burst = 0.0
        self._strict = False  # the rate is the server's word, and not a guess
        self._subscribes = Lane(0)
        self._reads = Lane(MAX_READS)
        self._level = 0.0  # commands that may go out now
        self._due = 0.0  # how many of them are the client's own in any case
        self._at = self._loop.time()  # when both were right
        self._running = False
        self._over = False
        self._tick: asyncio.TimerHandle | None = None
        self.more: Callable[[], object] = lambda: None
        """Called when a command of the application that had to wait may go."""
        self.set_limits(limits)

    def set_limits(self, limits: Limits | None, pipelined: bool = False) -> None:
        """Applies the server's limits. If ``pipelined`` is true, they are those of the previous connection, and the welcome is pending."""
        rate, burst = (limits or USUAL)[2:]
        spent = self._burst - self._level
        self._rate = (rate or NO_LIMIT) / 2**self._slower
        self._burst = max(1.0, ((rate and burst) or NO_LIMIT) / 2**self._slower - 1)  # one was connect
        self._level = self._burst - spent
        self._strict = limits is not None
        # As many as may be unanswered, so that a burst stays one when the network held it up.
        self._subscribes.most = min(max(1.0, self._burst * (1 - KEPT)), MAX_PIPELINED if pipelined else NO_LIMIT)
        self._run()

    def add(self, job: Job, read: bool = False) -> None:
        """Has a command of the client's own go out in its turn, maybe now. ``read``: it asks for a page or a presence list."""
        (self._reads if read else self._subscribes).jobs.append(job)
        self._run()

    def take(self) -> bool:
        """Takes the place of an application's command. False: it has to wait for ``more``."""
        self._refill()
        if self._strict and self._level < 1:
            self._tick_soon()
            return False
        self._level = max(0.0, self._level - 1)  # what goes on at a guess owes nothing
        return True

    def stop(self) -> None:
        """The connection is over: nothing more goes out."""
        self._over = True
        if self._tick:
            self._tick.cancel()

    def _run(self) -> None:
        if self._running or self._over:  # running: by a job of the loop below
            return
        self._running = True
        self._refill()
        waits = False
        for lane in (self._subscribes, self._reads):
            while lane.jobs and lane.out < lane.most and not waits and not self._over:
                if self._take_own():
                    self._start(lane)
                else:
                    waits = True
        self._running = False
        if waits:
            self._tick_soon()

    def _start(self, lane: Lane) -> None:
        under = True
        lane.out += 1

        def answered() -> None:
            nonlocal under
            if under:
                under = False
                lane.out -= 1
                self._run()

        if not lane.jobs.popleft()(answered):
            self._level += 1
            answered()

    def _take_own(self) -> bool:
        if self._level - 1 < self._burst * KEPT:
            if self._due < 1:
                return False
            self._due -= 1
        self._level -= 1
        return True

    def _refill(self) -> None:
        now = self._loop.time()
        more = (now - self._at) * self._rate
        self._at = now
        self._level = min(self._burst, self._level + more)
        self._due = min(self._rate * TICK, self._due + more / 2)

    def _tick_soon(self) -> None:
        if not self._over and self._tick is None:
            self._tick = self._loop.call_later(TICK, self._ticked)

    def _ticked(self) -> None:
        self._tick = None
        self._run()
        self.more()
