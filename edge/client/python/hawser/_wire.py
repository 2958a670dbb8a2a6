"""The subprotocol hawser.v1.json: one JSON object per text frame, or an array of them.

proto/client/v1/client.proto has the schema. Members that are absent have the zero value.
"""

from __future__ import annotations

import base64
from typing import Any, Final

from ._encoding import Encoder, decode_json, encode_json
from ._types import Limits, Member, Page, Position, Presence, Publication, Sender

SUBPROTOCOL: Final = "hawser.v1.json"

MAX_MESSAGES_PER_FRAME: Final = 128

Message = dict[str, Any]
"""A command, an answer or a push."""


class Nothing:
    """The type of NOTHING."""


NOTHING: Final = Nothing()
"""In place of data: there is none. ``None`` is the null of JSON."""


def encode(command: Message, encoder: Encoder | None = None) -> bytes:
    """The text of a command."""
    return encode_json(command, encoder)


def decode(frame: str) -> list[Message]:
    """The messages of a frame. Raises ValueError when it is no object, nor an array of them."""
    messages: list[Message] = decode_json(frame)
    if not isinstance(messages, list):
        messages = [messages]
    if not all(isinstance(message, dict) for message in messages):
        raise ValueError("expected JSON objects")
    return messages


def pack(commands: list[bytes], max_bytes: int) -> list[bytes]:
    """The frames that carry ``commands``, in order. None is longer than ``max_bytes``, but for one command that is."""
    frames: list[list[bytes]] = []
    room = 0
    for command in commands:
        size = len(command) + 1  # a comma or a bracket
        if room < size or len(frames[-1]) == MAX_MESSAGES_PER_FRAME:
            frames.append([])
            room = max_bytes - 1
        frames[-1].append(command)
        room -= size
    return [some[0] if len(some) == 1 else b"[" + b",".join(some) + b"]" for some in frames]


def payload(data: Any) -> Message:
    """How data travels: bytes in base64, anything else as JSON."""
    if data is NOTHING:
        return {}
    if isinstance(data, (bytes, bytearray, memoryview)):
        return {"data_base64": base64.b64encode(bytes(data)).decode()}
    return {"data": data}


def data_of(carrier: Message) -> Any:
    """The application's data of a message that has some."""
    encoded = carrier.get("data_base64")
    return carrier.get("data") if encoded is None else base64.b64decode(encoded)


def position_of(wire: Message | None) -> Position | None:
    return None if wire is None else Position(wire.get("incarnation", ""), wire.get("seq", 0))


def wire_position(position: Position) -> Message:
    return {"incarnation": position.incarnation, "seq": position.seq}


def publication_of(channel: str, wire: Message) -> Publication:
    by = wire.get("sender")
    sender = None if by is None else Sender(by.get("user", ""), by.get("claims", {}))
    publication = Publication(channel, data_of(wire), wire.get("seq", 0), sender, wire.get("traceparent", ""), wire.get("tags", {}))
    if "tracestate" in wire:
        publication.tracestate = wire["tracestate"]
    publication.time_ms = wire.get("time_ms", 0)
    if "event" in wire:
        publication.event = wire["event"]
    return publication


def page_of(channel: str, wire: Message) -> Page:
    publications = [publication_of(channel, p) for p in wire.get("publications", [])]
    position = position_of(wire.get("position", {})) or Position("", 0)
    page = Page(publications, position, wire.get("more", False), wire.get("gap", False))
    page.earlier = position_of(wire.get("earlier"))
    page.truncated = wire.get("truncated", False)
    return page


def member_of(wire: Message) -> Member:
    member = Member(wire.get("session", ""), wire.get("user", ""), wire.get("claims", {}))
    member.data = wire.get("data")
    return member


def presence_of(wire: Message) -> Presence:
    presence = Presence([member_of(m) for m in wire.get("members", [])], wire.get("total", 0))
    presence.users = wire.get("users", 0)
    return presence


def limits_of(wire: Message | None) -> Limits | None:
    return None if wire is None else Limits(*(wire.get(name, 0) for name in Limits._fields))
