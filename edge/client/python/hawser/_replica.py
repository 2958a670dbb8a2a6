"""The client's copy of a state channel. It does no I/O."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Any, Literal, cast

from ._types import Position
from ._wire import Message

Status = Literal["streaming", "done", "cancelled"]
"""The progress of a key that is built by appending text."""


@dataclass(frozen=True, slots=True)
class Entry:
    """One key of a state channel. A change to the key replaces the entry."""

    value: Any
    """A JSON value. Do not modify it, because later patches are applied to it."""
    status: Status | None = None
    """Set if the key was created by appending text."""
    session: str = ""
    """The session that owns an ephemeral key."""
    user: str = ""
    """The user of that session. Empty for an anonymous client."""
    failed: bool = field(default=False, compare=False, repr=False)
    """The status is ``cancelled`` because the writer failed, and not because someone stopped it."""
    version: int = field(default=0, compare=False, repr=False)
    """Increases with each change of the key. See ``hawser.ops.Check``."""


Touched = dict[str, bool]
"""The keys that a message changed. The value is true if the key existed before the message."""


class EpochMismatch(Exception):
    """The changes do not continue the entries, which can happen during a move."""


class Replica:
    """Applies state messages by the rules in PROTOCOL.md, "Receiving state"."""

    def __init__(self) -> None:
        self.entries: dict[str, Entry] = {}
        self.position: Position | None = None
        self.synced = False
        """The current subscription has delivered its first message."""
        self.requested: Position | None = None
        """The position that was sent in the latest subscribe command."""
        self._rewound = False  # a snapshot from the previous connection is older than self.requested
        self._incarnation = ""  # the epoch of the current subscription
        self._parts: list[Message] = []

    def copy(self) -> Replica:
        """Returns a copy that later messages do not affect."""
        other = Replica()
        other.entries, other.position = dict(self.entries), self.position
        return other

    def restart(self) -> None:
        """Starts to follow a new subscription."""
        self.synced = False
        self._rewound = bool(self.requested and self.position and self.position.seq < self.requested.seq)
        self.requested = None
        self.discard_parts()

    def discard_parts(self) -> None:
        """Forgets an incomplete message."""
        self._parts = []

    def receive(self, part: Message) -> Touched | None:
        """Applies a message, or returns None if more parts follow. After EpochMismatch, the caller must subscribe again."""
        self._parts.append(part)
        if part.get("more"):
            return None
        parts, self._parts = self._parts, []
        self._incarnation = parts[0].get("incarnation") or self._incarnation
        position = Position(self._incarnation, part.get("seq", 0))
        operations = [operation for one in parts for operation in one.get("ops", ())]
        if parts[0].get("snapshot"):
            touched, self._rewound = self._replace_entries(operations, position.seq), False
        elif self._rewound or not self.position or self.position.incarnation != position.incarnation:
            raise EpochMismatch
        elif position.seq > self.position.seq:
            touched = apply_operations(self.entries, operations, position.seq)
        else:  # the previous connection has delivered these changes
            touched, position = {}, self.position
        self.position, self.synced = position, True
        return touched

    def _replace_entries(self, operations: list[Message], seq: int) -> Touched:
        fresh: dict[str, Entry] = {}
        apply_operations(fresh, operations, seq)
        old = self.entries
        touched = {key: True for key in old if key not in fresh}
        touched.update((key, key in old) for key, entry in fresh.items() if key not in old or not is_same(old[key], entry))
        old.clear()  # in place, because the application has views of this dictionary
        old.update(fresh)
        return touched


def is_same(first: object, second: object) -> bool:
    """Compares decoded JSON. Equality alone would miss a change from 1 to true."""
    return first == second and repr(first) == repr(second)


def read_entry(wire: Message, seq: int = 0) -> Entry:
    """Converts a ``set`` operation of the message with the given seq."""
    failed, version = wire.get("failed", False), wire.get("version") or seq
    return Entry(wire.get("data"), wire.get("status") or None, wire.get("session", ""), wire.get("user", ""), failed, version)


def apply_operations(entries: dict[str, Entry], operations: list[Message], seq: int = 0) -> Touched:
    """Applies operations in order. An operation of a newer server is ignored."""
    touched: Touched = {}
    for operation in operations:
        kind, key = operation.get("op"), operation.get("key", "")
        old = entries.get(key)
        if kind == "set":
            entries[key] = read_entry(operation, seq)
        elif kind == "patch" and old:
            entries[key] = replace(old, value=merge_patch(old.value, operation.get("data")), version=seq)
        elif kind == "append":
            text = operation.get("text", "")
            entries[key] = replace(old, value=old.value + text, version=seq) if old else Entry(text, "streaming", version=seq)
        elif kind == "end":
            entries[key] = replace(old or Entry(""), status=operation.get("status") or "done", failed=operation.get("failed", False), version=seq)
        elif kind == "delete" and old:
            del entries[key]
        else:
            continue
        touched.setdefault(key, old is not None)
    return touched


def merge_patch(target: object, patch: object) -> object:
    """Returns the result of a JSON merge patch (RFC 7396) without modifying ``target``."""
    if not isinstance(patch, dict):
        return patch
    merged = dict(cast(Message, target)) if isinstance(target, dict) else {}
    for name, value in cast(Message, patch).items():
        if value is None:
            merged.pop(name, None)
        else:
            merged[name] = merge_patch(merged.get(name), value)
    return merged
