"""What applications are given."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Mapping
from decimal import Decimal
from types import MappingProxyType
from typing import Any, Literal, NamedTuple, Union
from uuid import UUID

from ._errors import HawserError

State = Literal["initialized", "connecting", "connected", "suspended", "closed", "failed"]
"""Of a client. ``suspended`` waits to try again, ``failed`` has given up for good."""

Claims = Mapping[str, Any]
"""What the token of a user says of it for others to see, such as a name. hawser has verified it."""


Tags = Mapping[str, str]
"""What a publication is tagged with, for filters."""

TagValue = Union[str, bool, int, float, Decimal, UUID]
"""A value in tags or in a filter. ``True`` is the text ``"true"``. A number in a filter matches each spelling of that number."""

TagValues = Mapping[str, Union[TagValue, None]]
"""Tags to publish. A tag whose value is ``None`` is omitted."""

Filter = Mapping[str, Union[TagValue, Collection[TagValue], Mapping[str, Union[TagValue, Collection[TagValue]]]]]
"""Which publications are wanted, by their tags: all of it must hold. ``{"region": "eu", "symbol": ["BTC", "ETH"], "price": {"gte": 100}}``

The comparisons are ``in``, ``not``, ``prefix``, and for numbers ``lt``, ``lte``, ``gt`` and ``gte``."""


class Position(NamedTuple):
    """A place in the stream of a channel with history."""

    incarnation: str
    """Names the stream that ``seq`` counts in. Compare for equality only."""
    seq: int
    """Of the last publication before the place; 0 for the beginning."""


class Sender(NamedTuple):
    """The client that published something, by the word of the server."""

    user: str
    """Empty for an anonymous client."""
    claims: Claims


# Applications unpack these tuples, so their length is fixed. Later additions are attributes of a subclass.


class PublicationFields(NamedTuple):
    channel: str
    data: Any
    """A JSON value, ``bytes`` for what is no text, ``None`` when it was empty."""
    seq: int
    """Place in the channel's stream; 0 without history."""
    sender: Sender | None
    """``None`` where the channel's rule does not ask for it, and for what an application published."""
    traceparent: str = ""
    """The span that published it, where its trace is sampled."""
    tags: Tags = MappingProxyType({})


class Publication(PublicationFields):
    """A message of a channel."""

    tracestate: str = ""
    """The W3C tracestate that accompanies ``traceparent``."""
    time_ms: int = 0
    """The time of publication, in Unix milliseconds. It is 0 if the node is too old to report it."""
    event: str = ""
    """The event name that the publisher set."""


class PageFields(NamedTuple):
    publications: list[Publication]
    position: Position
    """Of the last publication: ``since`` of the next page."""
    more: bool
    """There was more behind ``position``."""
    gap: bool
    """Something between ``since`` and the first publication is lost, or may be."""


class Page(PageFields):
    """A part of a channel's history."""

    earlier: Position | None = None
    """Set on a page of ``newest`` or ``before`` if the channel may retain older publications. Pass it as ``before``."""
    truncated: bool = False
    """The page starts with the oldest retained publication, and older publications have been removed."""


class HistoryResult(NamedTuple):
    """The outcome of the option ``history`` of a subscription."""

    requested: int | Literal["all"]
    delivered: int
    """The number of publications that precede the live ones."""
    exhausted: bool
    """Fewer were delivered than requested, because the channel retains no more that match."""
    truncated: bool = False
    """The history is exhausted, and its beginning has been removed."""


class Gap(NamedTuple):
    """Publications of a channel may be missing."""

    channel: str
    since: Position | None
    """What was read; ``None`` without history."""
    until: Position | None
    """What follows is behind it; ``None`` without history."""
    live: bool
    """The connection did not break: the node has lost publications, or the application reads too slowly."""


Recover = Callable[[Gap], Union[Awaitable[object], None]]
"""Loads what a gap left out, such as a snapshot. Publications behind the gap wait for it."""


class MemberFields(NamedTuple):
    session: str
    user: str
    """Empty for an anonymous client."""
    claims: Claims


class Member(MemberFields):
    """One session that is subscribed to a channel."""

    data: Any = None
    """The JSON value that the member has set. Unlike the claims, it is not verified."""


class PresenceFields(NamedTuple):
    members: list[Member]
    """The first 1000."""
    total: int
    """Also beyond ``members``."""


class Presence(PresenceFields):
    """Who is subscribed to a channel."""

    users: int = 0
    """The number of distinct users. Each anonymous session counts as one. It is 0 if the node is too old to report it."""


class Limits(NamedTuple):
    """What the server lets this connection do; 0 is no limit."""

    message_bytes: int
    channels: int
    commands_per_second: int
    command_burst: int


class Session(NamedTuple):
    """Who this client is to hawser."""

    id: str
    """Survives reconnects."""
    node: str
    user: str
    """From the token; empty for an anonymous client."""
    resumed: bool
    """The session is that of the connection before."""
    limits: Limits | None
    """``None`` where the server does not say."""


class Degraded(NamedTuple):
    """What the node in use says of itself."""

    on: bool
    """It cannot deliver: publications do not come, and commands may fail with 503. The connection stays."""
    reason: str
    """A word for programs, such as ``nats``."""


class StateChange(NamedTuple):
    """A change of a client's state."""

    state: State
    previous: State
    error: HawserError | None
    """Why a connection, or a try at one, ended."""
    retry_in: float
    """Seconds until the next try, when ``suspended``."""
