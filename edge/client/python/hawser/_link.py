"""One socket to a node, and what is said on it."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable
from typing import Final, Literal, NamedTuple, Protocol

from . import _stream, _websocket
from ._causes import CAUSES, Advice, Cause
from ._errors import HINTS, HawserError
from ._login import Login, build_login
from ._pace import Pace
from ._settings import Settings
from ._types import Degraded, Limits
from ._wire import Message, decode, encode, limits_of, pack

CONNECT_ID: Final = 1
FIRST_CALL_ID: Final = 2
"""Ids below this one are the link's own."""

REFUSAL_GRACE: Final = 1.0
"""How long the close that explains a refused connect may take, in seconds."""

FRAME_BYTES: Final = 65_536
"""Of several commands where the server does not say how many it takes: its default for edge.max_message_bytes."""

PING, PONG = 25.0, 10.0
"""For a server that leaves them out: hawser's own defaults, in seconds."""

GOING_AWAY: Final = 1001
"""The close code of proxies that are stopped or have a new configuration. No server sends it."""
PROXY_GONE: Final = Cause("proxy_gone", "retry", "A proxy was stopped or reconfigured.")

TOO_BIG: Final = 1009
SHUTDOWN: Final = 1012
"""The close codes from 1000 up to this one, which is the first of a node's own, can come from a proxy or the network."""
UNHEARD: Final = (4408, 4440)
"""The close codes by which the node says that it does not hear the client. The first takes the node 35 s by default."""
PROOF: Final = 20.0
"""A link has proved its transport if the node was still heard so many seconds after the welcome."""
STALL_PONGS: Final = 4
"""How long a link is kept after its pong has become late, as a multiple of the server's pong timeout."""
MAX_PATIENCE: Final = 64
"""The largest factor of the pong timeout. Each late response doubles it, so that a slow link does not cause an attempt at every ping."""
CALM: Final = 60.0
"""The factor is reset after so many seconds without late data."""
WELL: Final = Degraded(False, "")

REFUSED: Final = {401: 4001, 403: 4403, 408: 1006, 425: 1006, 429: 4429, 503: 1013}
"""The close codes with the same advice as these HTTP statuses."""


class Loss(NamedTuple):
    """Why a connection, or a try at one, ended, and what to do now."""

    advice: Advice
    error: HawserError
    floor: float = 0.0
    """Wait at least so many seconds before a retry."""
    url: str = ""
    """Where the next attempt goes, by the server's word."""
    foreign: bool = False
    """By a server that is no hawser: mostly a proxy in front of it."""
    more_urls: bool = False
    """The round over the URLs continues, so the next attempt follows without a backoff."""
    spent: float = 0.0
    """How long the attempt of a client with several URLs took, in seconds. It counts toward the backoff."""
    offline: bool = False
    """The last attempt of a round could not open a TCP connection, which even an overloaded node accepts."""


def loss_of(error: HawserError) -> Loss:
    """A loss that this side found, such as silence: worth a retry."""
    return Loss("retry" if error.temporary else "stop", error)


def loss_of_close(code: int, reason: str, farewell: Message | None, refusal: Message | None, welcomed: bool) -> Loss:
    """Reads a close.

    ``farewell`` is the server's disconnect message: it may be newer than our table, so its word
    wins. Codes that neither knows mean a proxy or a newer server: retry. ``refusal`` is the error
    that answered connect.
    """
    number = farewell.get("code", code) if farewell else code
    known = PROXY_GONE if number == GOING_AWAY else CAUSES.get(number)
    advice: Advice = known.advice if known else "retry"
    if code == 1000:  # without a farewell, a proxy that tidies up
        advice = "retry"
    if farewell and farewell.get("reconnect") is False:
        advice = "stop"
    elif farewell and advice == "stop":
        advice = "retry"
    if number == TOO_BIG and welcomed:  # one call ends for it, and all others want a connection
        advice = "retry"
    said = farewell or {}
    if number == 1006:
        name, detail = "no close frame", reason
    else:
        name, detail = said.get("reason") or reason or (known.name if known else "closed"), known.sentence if known else ""
        if reason.startswith(name + ": "):  # the close frame explains a rejected handshake
            detail = reason[len(name) + 2 :]
    if refusal:
        detail = refusal.get("message", "")
    text = f"disconnected: {number} {name}" + (f": {detail}" if detail else "") + (f" ({HINTS[number]})" if number in HINTS else "")
    error = HawserError("disconnected", number, text, advice != "stop")
    return Loss(advice, error, said.get("retry_after_ms", 0) / 1000, said.get("url", ""))


def server_error(wire: Message) -> HawserError:
    """The server's error as ours."""
    return HawserError("server", wire.get("code", 500), wire.get("message", "no message"), wire.get("temporary", False))


class Owner(Protocol):
    """What a link tells. After ``lost``, which comes at most once, and after ``close`` it tells nothing."""

    def opened(self, link: Link) -> None:
        """The socket is open, and connect has gone out."""

    def stalled(self, link: Link, loss: Loss) -> bool:
        """The pong is late. Returns True to keep the link for a while, and False to lose it now with ``loss``."""

    def heard(self, link: Link) -> None:
        """Something has arrived on a link that was kept."""

    def welcomed(self, link: Link, connected: Message) -> None: ...

    def received(self, link: Link, message: Message) -> None: ...

    def lost(self, link: Link, loss: Loss) -> None: ...


class Link:
    """A socket from dialing to its end: coalesced writes, and the watch for silence. It never comes back."""

    def __init__(self, url: str, hello: Message, settings: Settings, slower: int, owner: Owner, streams: bool = False) -> None:
        """Each ``slower`` halves the rate of commands; see Pace. ``streams``: it goes by HTTP."""
        self.url = url
        self.streams = streams
        self.token: str = hello.get("token", "")
        """The token with which it connects."""
        self.pace = Pace(None, slower)
        """How fast commands may go out."""
        self.is_open = False
        """The handshake has succeeded."""
        self.welcome = False
        """The server has taken the connection."""
        self.silent = False
        """Its pong is late, or it was lost for that reason: its host may have vanished."""
        self.doubt = 0.0
        """How much its end suggests that a proxy spoils frames: 1 for silence, less for a cut, which has many other causes."""
        self.pipelined = False
        """Commands have followed connect without waiting for the welcome."""
        self.numbered = False
        """The node detects repeated updates."""
        self.max_bytes = 0
        """Of a message; 0 when the server does not say."""
        self.degraded = WELL
        """What the node has said of itself."""
        self._loop = asyncio.get_running_loop()
        self._hello = hello
        self._owner = owner
        self._settings = settings
        self._early: list[Message] = []  # connected and what follows it, while the login is pending
        self._logging_in: asyncio.Task[None] | None = None
        self._out: list[bytes] = []  # commands of this turn of the loop
        self._refused = False
        self._over = False  # lost or closed: nothing more is told
        self._farewell: Message | None = None
        self._refusal: Message | None = None  # the error that answered connect
        self._ping, self._pong = PING, PONG
        self._probing = False  # a ping is out
        self._probed_at = 0.0
        self._receiving = False  # a part of the next message has arrived since the last ping
        self._patience = 1  # the factor of the pong timeout
        self._late_at = 0.0  # when data last came later than the initial pong timeout allows
        self._welcomed_at = 0.0
        self._used = False  # a command has followed the welcome
        self._foreign: Literal["", "maybe", "surely"] = ""
        self._socket: _stream.Stream | _websocket.WebSocket = _stream.Stream(url, settings, self) if streams else _websocket.WebSocket(url, settings, self)
        limit = settings.connect_timeout
        # One timer: the deadline of connect, then the next ping, then its pong.
        self._timer = self._loop.call_later(limit, lambda: self._drop(self._timeout("connect", limit)))

    @property
    def buffered(self) -> int:
        """Bytes that wait to be sent."""
        return sum(map(len, self._out)) + self._socket.buffered

    @property
    def unanswered(self) -> bool:
        """Connect went out, and nothing has come back: a node may read it yet, however this ends."""
        return self.is_open and not self.welcome and not self._farewell and not self._refusal

    @property
    def blocked(self) -> Literal["", "maybe", "surely"]:
        """The WebSocket did not open or carry messages, though something answers there: a proxy may let none through."""
        failed = not self.is_open or self.doubt > 0
        return self._foreign or ("maybe" if failed and not self._refused and self._socket.reached else "")

    @property
    def unreachable(self) -> bool:
        """The link could not open a TCP connection."""
        return not self.is_open and self._socket.unreachable

    @property
    def gone(self) -> asyncio.Future[None]:
        """Done once nothing is left of the socket."""
        return self._socket.gone

    def pipeline(self, limits: Limits) -> None:
        """Lets commands go out before the welcome, within the limits of the previous connection."""
        self.pipelined = True
        self.max_bytes = limits.message_bytes
        self.pace.set_limits(limits, pipelined=True)

    def send(self, command: bytes) -> None:
        """Writes a command, together with others of this turn of the loop."""
        self._used = self.welcome or self.pipelined
        self._out.append(command)
        if len(self._out) == 1:
            self._loop.call_soon(self._flush)

    def fail(self, error: HawserError) -> None:
        """Gives the socket up for a reason of the owner's."""
        self._drop(loss_of(error))

    def abort(self) -> None:
        """Ends the socket without a word."""
        self._finish()
        self._socket.abort()

    def close(self) -> None:
        """Closes normally, what was sent first."""
        self._flush()
        self._finish()
        self._socket.close()

    # What the socket tells.

    def opened(self) -> None:
        self.is_open = True
        if not self._over:
            # In a frame of its own, because a node does not look for the session's home in a large frame.
            self._socket.send(encode({"id": CONNECT_ID, "connect": self._hello}))
            self._owner.opened(self)

    def receiving(self) -> None:
        self._receiving = True
        if self._probing:
            self._watch()

    def received(self, text: str) -> None:
        self._receiving = False
        try:
            messages = decode(text)
        except (ValueError, RecursionError):
            return self._drop(loss_of(HawserError("disconnected", 1002, "the server sent a message that is not valid hawser.v1.json", True)))
        if self._probing:
            self._watch()
        for message in messages:
            self._take(message)

    def refused(self, refusal: _websocket.Refusal) -> None:
        self._refused = True
        if refusal.reason in ("", "not_websocket") and refusal.status not in (401, 408, 429):  # a proxy's own answer, or it has taken the wish for a WebSocket out
            self._foreign = "surely" if refusal.status < 500 or refusal.status == 501 else "maybe"
        self._lose(loss_of_refusal(refusal, self.url))

    def closed(self, code: int, reason: str) -> None:
        if self.is_open:
            self._lose(loss_of_close(code, reason, self._farewell, self._refusal, self.welcome or self.pipelined))
        else:
            self._lose(loss_of(HawserError("disconnected", code, f"could not connect to {self.url}: {reason}", True)))

    def _flush(self) -> None:
        if not self._over:
            for frame in pack(self._out, self.max_bytes or FRAME_BYTES):
                self._socket.send(frame)
        self._out = []

    def _take(self, message: Message) -> None:
        if self._over:
            return
        if "disconnect" in message:
            self._farewell = message["disconnect"]
        elif self.welcome:
            self._owner.received(self, message)
        elif "error" in message and message.get("id") == CONNECT_ID:
            # Most refusals are followed by a close, which knows better what to do next.
            error = self._refusal = message["error"]
            code = error.get("code")
            advice: Advice = "retry" if error.get("temporary") else "token" if code == 401 else "stop"
            self._set_timer(REFUSAL_GRACE, lambda: self._drop(Loss(advice, server_error(error))))
        elif self._early and message.get("id") == CONNECT_ID:
            early, self._early = self._early, []
            if user := message.get("rpc", {}).get("user"):
                early[0]["connected"]["user"] = user
            self._welcome(early[0]["connected"])
            for held in early[1:]:
                self._take(held)
        elif self._early:
            self._early.append(message)
        elif "connected" in message and self._settings.login:
            self._early = [message]
            self._logging_in = self._loop.create_task(self._log_in(self._settings.login))
        elif "connected" in message:
            self._welcome(message["connected"])
        elif message.get("id"):  # the rate limit has rejected a pipelined command
            self._owner.received(self, message)

    async def _log_in(self, login: Login) -> None:
        """The login reuses the id of connect, so it is refused and times out in the same way."""
        try:
            self.send(await build_login(CONNECT_ID, login, self._settings.encoder))
        except HawserError as error:
            self.fail(error)

    def _welcome(self, connected: Message) -> None:
        self.welcome = True
        self._welcomed_at = self._socket.read_at
        self._ping = connected.get("ping_ms", 0) / 1000 or PING
        self._pong = connected.get("pong_ms", 0) / 1000 or PONG
        limits = limits_of(connected.get("limits"))
        self.max_bytes = limits.message_bytes if limits else 0
        self.numbered = bool((connected.get("limits") or {}).get("numbered_updates"))
        self.pace.set_limits(limits)
        self._watch()
        self._owner.welcomed(self, connected)

    # The watch for silence. The server's times spare phones, and would find a host that vanished
    # after half a minute, so 40 % of them are taken.

    def _watch(self) -> None:
        ping, read_at = shorten(self._ping, 10.0), self._socket.read_at
        if self.silent:
            self._patience, self._late_at = min(2 * self._patience, MAX_PATIENCE), read_at
        elif self._probing and read_at - self._probed_at > shorten(self._pong, 5.0):
            self._late_at = read_at
        elif read_at - self._late_at > CALM:
            self._patience = 1
        self._probing = False
        silent = self._loop.time() - read_at
        if silent >= ping - 0.001:  # a timer may fire slightly early
            self.probe()
        else:
            if self._receiving:
                self._send_ping()
            self._set_timer(ping - silent, self._watch)
        if self.silent:
            self.silent, self.doubt = False, 0.0
            self._owner.heard(self)

    def _send_ping(self) -> None:
        """The server closes a connection on which it receives nothing, and its own ping may wait behind a long message."""
        self._receiving = False
        self.send(b'{"ping":{}}')

    def probe(self) -> None:
        """Pings now, and reports a stall if nothing comes."""
        self._probing, self._probed_at = True, self._loop.time()
        pong = self._patience * shorten(self._pong, 5.0)
        read_at = self._socket.read_at

        def ping_for(seconds: float) -> None:
            self._send_ping()
            rest = seconds - self._ping
            self._set_timer(min(seconds, self._ping), (lambda: ping_for(rest)) if rest > 0 else unheard)

        def unheard() -> None:
            if self._socket.read_at > read_at:  # a ping frame
                return self._watch()
            loss = self._timeout("ping", pong)
            if self.silent:
                return self._drop(loss)
            self.silent = True
            self.doubt = self._measure_doubt(loss.error.code)
            self._set_timer(STALL_PONGS * self._pong, unheard)
            if not self._owner.stalled(self, loss):
                self._drop(loss)

        ping_for(pong)

    def _set_timer(self, seconds: float, then: Callable[[], object]) -> None:
        self._timer.cancel()
        self._timer = self._loop.call_later(seconds, then)

    def _timeout(self, command: Literal["connect", "ping"], seconds: float) -> Loss:
        return loss_of(HawserError("disconnected", 1006, f"disconnected: no response to {command} from {self.url} within {seconds:g} s", True))

    # The end.

    def _drop(self, loss: Loss) -> None:
        """Gives the socket up from this side."""
        self._socket.abort()
        self._lose(loss)

    def _lose(self, loss: Loss) -> None:
        if not self._over:
            self._finish()
            self.doubt = self._measure_doubt(loss.error.code)
            self._owner.lost(self, loss)

    def _measure_doubt(self, code: int) -> float:
        heard = self._socket.read_at - self._welcomed_at if self.welcome else 0.0
        if code in UNHEARD:
            return 1.0 if heard < 3 * PROOF else 0.0
        if self._farewell or self._refusal or not 1000 <= code < SHUTDOWN or code == TOO_BIG or heard >= PROOF:
            return 0.0
        return 1.0 if self.silent else 0.5 if self._used else 0.25

    def _finish(self) -> None:
        self._over = True
        if self._logging_in:
            self._logging_in.cancel()
        self._timer.cancel()
        self.pace.stop()


def shorten(seconds: float, least: float) -> float:
    """Returns 40 % of the server's interval, but not less than ``least``, unless the interval itself is shorter."""
    return min(seconds, max(least, 0.4 * seconds))


def loss_of_refusal(refusal: _websocket.Refusal, url: str) -> Loss:
    """Reads an answer to the handshake that is no connection. An answer that time cannot mend says stop."""
    status, reason, message, temporary, retry_after = refusal
    code = REFUSED.get(status, 4400 if status < 500 else 1011)
    advice = CAUSES[code].advice
    if temporary and advice == "stop":
        advice = "retry"
    text = f"could not connect to {url}: the server responded with {status}" + (f" {reason}" if reason else "") + f": {message}"
    if not reason:
        path = re.sub(r"^wss?://[^/]*", "", url)
        text += (
            " (the response is not from hawser; check that the proxy can reach a node)"
            if status >= 500
            else f" (the response is not from hawser; check that {path!r} has the form /ws/TENANT and that any proxy forwards the Upgrade header)"
        )
    return Loss(advice, HawserError("disconnected", code, text, advice != "stop"), retry_after, foreign=not reason)
