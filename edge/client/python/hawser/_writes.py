"""What makes the update of a state channel safe to repeat or to replace. See PROTOCOL.md, "Numbered updates"."""

from __future__ import annotations

import secrets
from dataclasses import dataclass
from typing import Final

from ._errors import HawserError
from ._replica import Replica
from ._wire import Message, encode, wire_position

MAX_NUMBER: Final = 2**32 - 1  # uint32 in client.proto

TOO_EARLY: Final = 425
"""The error of an update whose predecessor has not been applied."""

CODES_OF_STATE: Final = (409, 410, 412, 413)
"""The errors that the server returns only after it has looked for an earlier transmission of the update."""


@dataclass(eq=False)
class Write:
    """One update that is waiting for a connection or a response."""

    keys: frozenset[str]
    disposable: bool
    """It only sets an ephemeral key, so the next such update of that key can replace it."""
    since: Message
    """The value for ``retry_since``."""
    writer: str = ""
    """Empty until the update is sent, and for a disposable update."""
    number: int = 0
    after: int = 0
    """The number of the update that was unanswered when this one was last sent. The server applies that one first."""
    lost: HawserError | None = None
    """Why the response to an earlier transmission did not arrive."""

    def add_numbering(self, text: bytes) -> bytes:
        """Adds members to the update, which is the last member of the encoded command."""
        members: Message = {"writer": self.writer, "number": self.number}
        if self.after:
            members["after"] = self.after
        if self.lost:
            members["retry_since"] = self.since
        return text[:-2] + b"," + encode(members)[1:] + b"}"

    def explain(self, error: HawserError) -> HawserError:
        """Returns the error for the caller. A refusal of a repeat may say nothing about the first transmission."""
        is_conclusive = error.kind == "closed" or (error.kind == "server" and error.code in CODES_OF_STATE)
        return self.lost if self.lost and not is_conclusive else error


class Numbering:
    """Numbers the updates of one user, and ties each to its predecessor, so that a repeat cannot follow a later update."""

    def __init__(self) -> None:
        self._writer = ""
        self._number = MAX_NUMBER

    def assign(self, write: Write, predecessor: Write | None) -> None:
        """Prepares an update for a transmission. A repeat keeps its number."""
        if not write.writer:
            if self._number == MAX_NUMBER:
                self._writer, self._number = secrets.token_urlsafe(16), 0
            self._number += 1
            write.writer, write.number = self._writer, self._number
        write.after = predecessor.number if predecessor and predecessor.writer == write.writer else 0


def prepare_write(update: Message, replica: Replica | None) -> Write:
    """Describes an update, and ties its checks to the client's copy of the channel. See PROTOCOL.md, "Versions"."""
    operations: list[Message] = update["ops"]
    since: Message = {}
    if replica and replica.position:
        since = wire_position(replica.position)
        for check in (operation for operation in operations if operation.get("version")):
            check["incarnation"] = replica.position.incarnation
            entry = replica.entries.get(check["key"])
            if entry and entry.version == check["version"]:
                check["version"] = replica.position.seq
    disposable = len(operations) == 1 and "ephemeral" in operations[0] and "if_position" not in update
    return Write(frozenset(operation["key"] for operation in operations), disposable, since)
