"""The operations of an update to a state channel.

::

    await client.update("board", [ops.Set("card-7", {"done": False}), ops.Delete("draft")])

A ``ttl`` is the time after which the key is deleted, as a number of seconds or a timedelta.
"""

from __future__ import annotations

from dataclasses import KW_ONLY, dataclass
from datetime import timedelta
from typing import Any, Literal

__all__ = ["Append", "Check", "Delete", "End", "Increment", "Operation", "Patch", "Set"]


@dataclass(frozen=True)
class Set:
    """Replaces the value of a key with any JSON value. Without ``ttl``, it removes an earlier expiry."""

    key: str
    value: Any
    _: KW_ONLY
    ttl: float | timedelta | None = None
    ephemeral: bool = False
    """The key belongs to this client's session, and is deleted when the session leaves the channel. It must not exist as a shared key."""


@dataclass(frozen=True)
class Patch:
    """Merges an object into a value that is an object. A member that is ``None`` is removed (RFC 7396)."""

    key: str
    patch: Any
    _: KW_ONLY
    ttl: float | timedelta | None = None


@dataclass(frozen=True)
class Increment:
    """Adds to a value that is a number. A key that does not exist counts as 0. The sum of two 64-bit integers is exact."""

    key: str
    by: float = 1
    _: KW_ONLY
    ttl: float | timedelta | None = None


@dataclass(frozen=True)
class Check:
    """Makes its update fail with error 409 if the key has changed. Put it before the operations that change the key."""

    key: str
    version: int
    """The ``version`` of the key's Entry, or 0 to require that the key does not exist."""


@dataclass(frozen=True)
class Append:
    """Adds text to a key. The first append creates the key with the status ``streaming``."""

    key: str
    text: str
    _: KW_ONLY
    offset: int | None = None
    """The number of UTF-8 bytes that precede the text. With an offset, a retry is harmless."""
    fence: int = 0
    """The ``seq`` that the first append returned. The operation fails with error 410 if the key has been deleted or replaced since."""
    cancellable: bool = False
    """Every subscriber may cancel the key. Only the append that creates the key decides this."""
    ttl: float | timedelta | None = None
    """The time starts when the key ends."""


@dataclass(frozen=True)
class End:
    """Ends a streaming key."""

    key: str
    status: Literal["done", "cancelled"] = "done"
    _: KW_ONLY
    offset: int | None = None
    """The length that the text must have, in UTF-8 bytes."""
    fence: int = 0
    """See ``Append.fence``."""
    failed: bool = False
    """With the status ``cancelled``, sets ``Entry.failed``."""


@dataclass(frozen=True)
class Delete:
    """Removes a key. It succeeds even if the key does not exist."""

    key: str


Operation = Set | Patch | Increment | Append | End | Delete | Check
