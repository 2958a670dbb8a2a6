"""Who is in a channel, as its subscriptions were told."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from typing import NamedTuple

from ._replica import is_same
from ._types import Member, Presence

Attendance = Callable[[Member], object]


class Ears(NamedTuple):
    """What a subscription wants to hear."""

    join: Attendance
    leave: Attendance
    change: Attendance


class Roll:
    """What the server says counts from the answer to presence on.

    It keeps that in order with joins and leaves; so an interruption shows as the difference.
    """

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._members: dict[str, Member] = {}
        self._counted: object = None  # the link whose answer was taken

    def greet(self, ears: Ears) -> None:
        """A subscription that came later hears of all who are there."""
        for member in self._members.values():
            self._loop.call_soon(ears.join, member)

    def count(self, link: object, presence: Presence, all_ears: Iterable[Ears]) -> None:
        """Takes the answer of ``link``. Of one that is cut off, only who is in it says something."""
        self._counted = link
        there = {member.session for member in presence.members}
        if presence.total == len(there):
            for member in [member for session, member in self._members.items() if session not in there]:
                self._leave(member, all_ears)
        for member in presence.members:
            self._join(member, all_ears)

    def attended(self, link: object, member: Member, joined: bool, all_ears: Iterable[Ears]) -> None:
        """Takes a join or a leave on ``link``. Before the count they are in its answer."""
        if self._counted is link:
            (self._join if joined else self._leave)(member, all_ears)

    def _join(self, member: Member, all_ears: Iterable[Ears]) -> None:
        known = self._members.get(member.session)
        if not known or not is_same(known.data, member.data):
            self._members[member.session] = member
            for ears in all_ears:
                self._loop.call_soon(ears.change if known else ears.join, member)

    def _leave(self, member: Member, all_ears: Iterable[Ears]) -> None:
        if self._members.pop(member.session, None):
            for ears in all_ears:
                self._loop.call_soon(ears.leave, member)
