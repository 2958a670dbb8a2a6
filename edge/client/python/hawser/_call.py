"""The state of one unfinished command."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field

from ._errors import HawserError
from ._link import Link
from ._renewals import Mark
from ._wire import Message
from ._writes import Write

Done = Callable[["Message | HawserError"], None]
"""Told how a call ended: its answer, or why there is none."""


@dataclass(eq=False, slots=True)
class Call:
    """One command that waits for its answer, or for its turn."""

    id: int
    order: int
    """Increases with each call. Unlike the id, it never wraps around."""
    text: bytes
    done: Done
    timeout: float
    urgent: bool
    """Made by the client itself: it is not repeated on another link, unless it is a refresh."""
    streams: bool
    """It may have several answers, and lasts as long as they come."""
    channel: str
    """The channel in whose order the call takes its place, if any."""
    write: Write | None
    """Set for an update of a state channel."""
    publishes: bool
    refreshes: bool
    """It presents a new connection token."""
    timer: asyncio.TimerHandle = field(init=False)
    pings: bool = False
    answered: bool = False
    """A part of a stream has arrived, so the call must not be repeated."""
    link: Link | None = None
    """That it was sent by; None while it waits."""
    replaced: list[Done] = field(default_factory=lambda: [])
    """The waiting updates that this one has replaced. They share its outcome."""
    mark: Mark = (0, 0)
    """The state of the token when the call was last sent."""
    overtaken: bool = False
    """A later write to its channel may have taken effect, so it gets no second attempt."""
    refusal: HawserError | None = None
    """The error 403 of its first attempt."""
    renewing: bool = False
    """It waits for a new token."""

    @property
    def delays_close(self) -> bool:
        """Whether closing waits for it. A stream may never end, and an ephemeral key ends with the session."""
        return not (self.urgent or self.streams or (self.write and self.write.disposable))
