"""The order of the commands of one channel. See PROTOCOL.md, "Waiting commands"."""

from __future__ import annotations

import bisect
import itertools
import math

from ._call import Call
from ._link import Link
from ._writes import Write


class Lane:
    """Decides which of a channel's unfinished calls may be sent. It does no I/O.

    Both lists are in the order of the calls, and all calls in ``sent`` are on the same link.
    """

    def __init__(self) -> None:
        self.waiting: list[Call] = []
        self.sent: list[Call] = []
        self.window = math.inf
        """The limit on unanswered updates. It shrinks after a failure, because the server then returns all later updates too."""

    def add_waiting(self, call: Call) -> None:
        bisect.insort(self.waiting, call, key=lambda other: other.order)

    def admits(self, call: Call, link: Link) -> bool:
        """Reports whether sending ``call`` on ``link`` now keeps the order."""
        if call.renewing or (self.waiting and self.waiting[0] is not call):
            return False
        if not self.sent:
            return True
        # A call that the server has returned waits for the later ones, which may yet succeed.
        last = self.sent[-1]
        if last.link is not link or last.order > call.order:
            return False
        if not (write := call.write):
            return True
        if write.disposable:  # it has no number, so the server cannot keep it behind an update that is repeated
            return not any(other.write and not other.write.disposable and other.write.keys & write.keys for other in self.sent)
        return len(self.sent) < self.window

    def find_predecessor(self) -> Write | None:
        """Returns the last numbered update that is unanswered."""
        return next((call.write for call in reversed(self.sent) if call.write and not call.write.disposable), None)

    def find_replaceable(self, write: Write) -> Call | None:
        """Returns the last update of the same key if that is waiting, and both only set an ephemeral key."""
        for call in reversed(self.waiting) if write.disposable else ():
            if call.write and call.write.keys & write.keys:
                return call if call.write.disposable and not self._is_rewritten(call, write) else None
        return None

    def _is_rewritten(self, call: Call, write: Write) -> bool:
        """Reports whether a later update of the same key is unanswered, which happens if the server has returned ``call``."""
        return any(later.order > call.order and later.write and later.write.keys & write.keys for later in self.sent)

    def find_overtaken(self, call: Call) -> list[Call]:
        """Returns the earlier writes that must not be repeated once ``call`` may have taken effect."""
        earlier = (other for calls in (self.sent, self.waiting) for other in itertools.takewhile(lambda one: one.order < call.order, calls))
        if call.write and call.write.disposable:
            return [other for other in earlier if other.write and other.write.keys & call.write.keys]
        return [other for other in earlier if other.publishes or other.write]
