"""The options of a client, checked."""

from __future__ import annotations

import re
import ssl
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Union
from urllib.parse import urlsplit

from ._arguments import check_callback, check_text, invalid_argument, list_values
from ._encoding import Encoder
from ._errors import usage_error
from ._login import Login
from ._types import Degraded, Recover, StateChange

if TYPE_CHECKING:
    from ._shared import SharedState
    from ._subscription import Subscription

VERSION: Final = "0.7.0"

Token = Union[str, Callable[[], Union[str, Awaitable[str]]]]
"""A JWT, or a function that gets one."""

SLOT_JITTER: Final = 0.05
"""Ceiling of the wait on top of a time slot that the server has assigned, in seconds, as all below."""
BACKOFF_MIN: Final = 0.5
"""Ceiling of the wait before a retry; it doubles with each."""
BACKOFF_MAX: Final = 20.0
MAX_TIMEOUT_DOUBLINGS: Final = 6
STABLE: Final = 60.0
"""How long a connection must last for the backoff to start anew."""
CLOSE_TIMEOUT: Final = 5.0
"""How long a close may wait for the server's: edge.close_timeout."""
FINISH_TIMEOUT: Final = 5.0
"""How long a close waits for unfinished commands."""
MAX_REFUSALS: Final = 3
"""Tokens refused in a row before the client gives up."""
MAX_QUEUE: Final = 64
"""Commands that may wait for a connection, or for the server's rate."""
MAX_BUFFERED: Final = 1 << 20
"""Bytes that may wait in the socket."""

# Hosts that clients reach without a balancer, which might make another path of theirs.
LOOPBACK = re.compile(r"localhost|127(\.\d+){3}|::1", re.I)
# What a node takes: a tenant, but not the name that balancers ask for its health.
TENANT_PATH = re.compile(r"/ws/(?!health$)[\w-]{1,64}(/.+)?", re.A)
# RFC 9110 section 5.6.2.
HEADER_NAME = re.compile(r"[\w!#$%&'*+.^`|~-]+", re.A)


@dataclass(frozen=True)
class Settings:
    """Those of one client; see connect."""

    urls: tuple[str, ...]
    token: Token | None
    recover: Recover | None
    accept: Callable[[Subscription], object] | None
    on_state: Callable[[StateChange], object] | None
    on_direct: Callable[[Any], object] | None
    on_degraded: Callable[[Degraded], object] | None
    on_resubscribed: Callable[[str, bool], object] | None
    name: str
    version: str
    connect_timeout: float
    command_timeout: float
    headers: Mapping[str, str]
    ssl: ssl.SSLContext | None
    encoder: Encoder | None = None
    login: Login | None = None
    accept_state: Callable[[SharedState], object] | None = None
    failover_urls: tuple[tuple[str, ...], ...] = ()
    failback_after: float = 60.0
    on_group: Callable[[int], object] | None = None
    on_user_change: Callable[[str], object] | None = None

    def check(self) -> None:
        """Raises HawserError for the first option that cannot work."""
        if not self.urls:
            raise usage_error("url: at least one URL is required")
        if len({url.split(":")[0] for url in self.urls}) > 1:  # a token that left over TLS is not sent without it
            raise usage_error(f"url {list(self.urls)}: all URLs must use the same scheme")
        for group in self.failover_urls:
            if {url.split(":")[0] for url in group} != {self.urls[0].split(":")[0]}:
                raise usage_error(f"failover_urls {list(group)}: a group needs at least one URL, and all URLs must use the same scheme as url")
        for name in ("accept", "accept_state", "on_state", "on_group", "on_user_change", "on_direct", "on_degraded", "on_resubscribed", "encoder"):
            check_callback(name, getattr(self, name) or None)
        check_callback("recover", self.recover or None, may_be_async=True)
        if self.token and not callable(self.token):
            check_text("token", self.token)
        if self.login is not None:
            if not isinstance(self.login, Login):
                raise usage_error(f"login: expected hawser.Login(method, data), got {type(self.login).__name__}")
            check_text("login: method", self.login.method)
        check_ssl(self.ssl)
        for name in ("connect_timeout", "command_timeout", "failback_after"):
            if not getattr(self, name) > 0:
                raise usage_error(f"{name} {getattr(self, name)}: must be a positive number of seconds")
        for name, value in (("name", self.name), ("version", self.version)):
            if len(check_text(name, value).encode()) > 64:
                raise usage_error(f"{name}: must be at most 64 bytes")
        if not isinstance(self.headers, Mapping):
            raise usage_error(f"headers: expected a mapping, got {type(self.headers).__name__}")
        for header, value in self.headers.items():
            if re.search(r"[\r\n]", check_text("headers: name", header) + check_text(f"headers: {header!r}", value)):
                raise usage_error(f"headers: {header!r} has a line break")
            if not HEADER_NAME.fullmatch(header) or "\0" in value:
                raise usage_error(f"headers: {header!r} has a character that HTTP does not allow")


def check_ssl(context: object) -> None:
    """Accepts an SSLContext or None, and True, which asyncio takes for the default context."""
    if context and context is not True and not isinstance(context, ssl.SSLContext):
        raise invalid_argument("ssl", "an ssl.SSLContext", context)


class Address(NamedTuple):
    """The parts of a WebSocket's URL."""

    scheme: str
    host: str
    port: int
    netloc: str
    path: str
    """With the query."""


def address_of(url: str) -> Address | None:
    """Takes a URL of ws: or wss: apart; None when it is none."""
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError:
        return None
    if parts.scheme not in ("ws", "wss") or not parts.hostname or re.search(r"[\x00-\x20\x7f]", url):
        return None
    path = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
    return Address(parts.scheme, parts.hostname, port or (443 if parts.scheme == "wss" else 80), parts.netloc, path)


def elsewhere(usual: str, place: str) -> str | None:
    """The tenant's URL at another place, which the server names by scheme, host and port.

    None when that cannot be used: a token that left over TLS is not sent without it, whoever asks.
    """
    here, there = address_of(usual), address_of(place)
    if here is None or there is None or (there.scheme != "wss" and here.scheme != "ws"):
        return None
    return f"{there.scheme}://{there.netloc}{here.path}"


def urls_of(url: str | Sequence[str]) -> tuple[str, ...]:
    """Raises HawserError for one that cannot work."""
    return tuple(checked(check_text("url", one)) for one in list_values(url))


def checked(url: str) -> str:
    address = address_of(re.sub(r"^http", "ws", url.strip()))
    if address is None:
        raise usage_error(f"url {url!r}: expected ws://host/ws/TENANT")
    if "@" in address.netloc:
        raise usage_error("url: must not contain credentials; pass a token with token= and proxy credentials with headers=")
    route = address.path.split("?")[0]
    # Elsewhere a balancer may serve any path.
    if LOOPBACK.fullmatch(address.host) and re.match(r"/(ws(/|$))?$|/ws/", route) and not TENANT_PATH.fullmatch(route):
        raise usage_error(f"url {url!r}: expected the path /ws/TENANT, such as {address.scheme}://{address.netloc}/ws/demo")
    return f"{address.scheme}://{address.netloc}{address.path}"


def extend_timeout(seconds: float, attempt: int) -> float:
    """Doubles a timeout for each failed attempt, because on a slow link the response may wait behind a large message every time."""
    return seconds * (1 << min(attempt, MAX_TIMEOUT_DOUBLINGS))
