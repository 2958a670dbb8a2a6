"""Results of the HTTP API that carry positions."""

from __future__ import annotations

from dataclasses import dataclass

from ._errors import HawserError
from ._replica import Entry
from ._types import Position


class BroadcastResult(dict[str, HawserError]):
    """The channels that failed, each with its error."""

    positions: dict[str, Position]
    """The position of the publication in each channel that stored it."""


class BatchResult(list[HawserError | None]):
    """The error of each command, or None if the command succeeded."""

    positions: list[Position | None]
    """The position for each command. Only an update, or a publication that was stored, has one."""


@dataclass(frozen=True)
class Snapshot:
    """The keys of a state channel at one position."""

    entries: dict[str, Entry]
    position: Position
