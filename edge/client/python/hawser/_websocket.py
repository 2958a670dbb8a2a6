"""A WebSocket client, RFC 6455, on asyncio alone: text messages, no extensions."""

from __future__ import annotations

import asyncio
import base64
import email.utils
import functools
import hashlib
import json
import logging
import os
import ssl
import time
from http import HTTPStatus
from typing import Any, Final, NamedTuple, Protocol, cast

from ._settings import CLOSE_TIMEOUT, Address, Settings, address_of
from ._wire import SUBPROTOCOL

log: Final = logging.getLogger("hawser")

GUID: Final = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"  # RFC 6455 section 1.3

MAX_HEADER: Final = 16 << 10
"""Bytes of the answer to a handshake, without its body."""

MAX_REFUSAL: Final = 4 << 10
"""Bytes of the body of a refusal."""

REFUSAL_TIMEOUT: Final = 1.0
"""How long that body may take, in seconds."""

MAX_MESSAGE: Final = 96 << 20
"""Bytes of a message: NATS takes at most 64 MiB, and base64 adds a third."""

TURN: Final = 32 << 10
"""Bytes that are read before others have their turn: fewer publications than may wait for a reader."""

MAX_CONTROL: Final = 125
"""Bytes of the payload of a control frame, RFC 6455 section 5.5."""

CONTINUATION, TEXT, BINARY, CLOSE, PING, PONG = 0, 1, 2, 8, 9, 10


class Refusal(NamedTuple):
    """An answer to the handshake that is no connection, by hawser or by a server in front of it."""

    status: int
    reason: str
    """hawser's word, such as ``origin``; empty when the answer is not hawser's."""
    message: str
    temporary: bool
    retry_after: float


class Owner(Protocol):
    """What a socket tells. After the first of ``refused`` and ``closed`` it tells nothing."""

    def opened(self) -> None: ...

    def receiving(self) -> None:
        """A part of a message has arrived."""

    def received(self, text: str) -> None: ...

    def refused(self, refusal: Refusal) -> None: ...

    def closed(self, code: int, reason: str) -> None:
        """1006 without a close frame; ``reason`` then says why."""


class WebSocket(asyncio.Protocol):
    """One connection, from dialing to its end."""

    def __init__(self, url: str, settings: Settings, owner: Owner) -> None:
        address = address_of(url)
        assert address is not None  # settings and elsewhere make no others
        self._loop = asyncio.get_running_loop()
        self._owner: Owner | None = owner  # None: it is told nothing more
        self._settings = settings
        self._address = address
        self._key = base64.b64encode(os.urandom(16)).decode()
        self._transport: asyncio.Transport | None = None
        self._request = b""
        self._input = bytearray()
        self._header_bytes = 0  # of all responses to the handshake, interim responses included
        self._refusal: tuple[int, dict[str, str]] | None = None  # whose body is being read
        self._parts: bytearray | None = None  # of a fragmented message
        self._open = False
        self._closing = False  # a close frame has gone out
        self._finished_reading = False  # the server sent a close frame or violated the protocol
        self._waits = False  # what has come is read in the next turn of the loop
        self._timer: asyncio.TimerHandle | None = None
        self.unreachable = False
        """It could not open a TCP connection."""
        self.read_at = self._loop.time()
        """When the last bytes came."""
        self.gone: asyncio.Future[None] = self._loop.create_future()
        """Done once nothing is left of it."""
        self._dialing = self._loop.create_task(self._dial())
        self._dialing.add_done_callback(self._dialed)

    @property
    def reached(self) -> bool:
        """Something takes connections there."""
        return self._transport is not None

    @property
    def buffered(self) -> int:
        """Bytes that wait to be sent."""
        return self._transport.get_write_buffer_size() if self._transport and not self._transport.is_closing() else 0

    def send(self, text: bytes) -> None:
        if self._open and not self._closing:
            self._write(TEXT, text)

    def close(self, code: int = 1000) -> None:
        """Closes with a close frame, and tells the owner nothing more. Ends within CLOSE_TIMEOUT."""
        self._owner = None
        if self.gone.done():
            return
        if self._open:
            self._say_close(code)
        else:
            self.abort()

    def abort(self) -> None:
        """Ends it at once, and tells the owner nothing more."""
        self._owner = None
        if self.gone.done():
            return
        if self._transport:
            self._transport.abort()
        else:
            self._dialing.cancel()

    async def _dial(self) -> None:
        scheme, host, port, _, _ = self._address
        # Only asyncio's own loops implement Happy Eyeballs. uvloop rejects the argument.
        options: dict[str, Any] = {"happy_eyeballs_delay": 0.25} if isinstance(self._loop, asyncio.BaseEventLoop) else {}
        try:
            self._request = self._build_request()
            context = (self._settings.ssl or default_context()) if scheme == "wss" else None
            await self._loop.create_connection(lambda: self, host, port, ssl=context, **options)
        except Exception as why:
            self.unreachable = is_unreachable(why)
            self._end(1006, explain(why))

    def _dialed(self, _: asyncio.Task[None]) -> None:
        if not self._transport:
            self._finish()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)  # uvloop's transports do not inherit from this class
        self._transport.write(self._request)

    def _build_request(self) -> bytes:
        headers = {
            "Host": host_of(self._address),
            "Upgrade": "websocket",
            "Connection": "Upgrade",
            "Sec-WebSocket-Version": "13",
            "Sec-WebSocket-Key": self._key,
            "Sec-WebSocket-Protocol": SUBPROTOCOL,
        }
        overridden = {name.lower() for name in self._settings.headers}
        headers = {**{name: value for name, value in headers.items() if name.lower() not in overridden}, **self._settings.headers}
        lines = [f"GET {self._address.path} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()), "", ""]
        return "\r\n".join(lines).encode()

    def data_received(self, data: bytes) -> None:
        if self._finished_reading:
            return
        self.read_at = self._loop.time()
        self._input += data
        if self._refusal:
            self._read_refusal()
        else:
            while not self._open and self._read_handshake():
                pass
        if self._open:
            self._read_frames()
            if self._owner and (self._input or self._parts):
                self._owner.receiving()

    def eof_received(self) -> None:
        if self._refusal:
            self._refuse()

    def connection_lost(self, exc: Exception | None) -> None:
        if self._refusal:
            self._refuse()
        hint = "" if self._open or self._address.scheme == "wss" else " without a response (the port may require TLS; try wss:// instead of ws://)"
        self._end(1006, explain(exc) if exc else f"the server ended the connection{hint}")
        self._finish()

    # The handshake.

    def _read_handshake(self) -> bool:
        """Reads the header of one response. Returns True after an interim response, because another response follows."""
        head, found, rest = bytes(self._input).partition(b"\r\n\r\n")
        if self._header_bytes + len(head) > MAX_HEADER or not b"HTTP/1.".startswith(head[:7]):
            hint = "it may require TLS; try wss:// instead of ws://" if self._address.scheme == "ws" else "check the port number"
            self._fail(f"the port does not serve HTTP ({hint})")
            return False
        if not found:
            return False
        self._header_bytes += len(head)
        self._input = bytearray(rest)
        first, *lines = head.decode("latin-1").split("\r\n")
        status = first.partition(" ")[2][:3]
        headers = parse_headers(lines)
        if len(status) < 3 or not status.isdecimal():
            self._fail(f"the server's response is not HTTP: {first[:80]!r}")
        elif status == "101":
            self._accept_upgrade(headers)
        elif status.startswith("1"):  # such as 103 Early Hints, RFC 9110 section 15.2
            return True
        else:
            self._refusal = int(status), headers
            self._timer = self._loop.call_later(REFUSAL_TIMEOUT, self._refuse)
            self._read_refusal()
        return False

    def _accept_upgrade(self, headers: dict[str, str]) -> None:
        """Opens the connection if the 101 response passes the checks of RFC 6455 section 4.1."""
        proof = base64.b64encode(hashlib.sha1((self._key + GUID).encode()).digest()).decode()
        checks = {
            "Upgrade": headers.get("upgrade", "").lower() == "websocket",
            "Connection": "upgrade" in [token.strip() for token in headers.get("connection", "").lower().split(",")],
            "Sec-WebSocket-Accept": headers.get("sec-websocket-accept") == proof,
            "Sec-WebSocket-Protocol": headers.get("sec-websocket-protocol") == SUBPROTOCOL,
            "Sec-WebSocket-Extensions": not headers.get("sec-websocket-extensions"),
        }
        if wrong := [name for name, passed in checks.items() if not passed]:
            return self._fail(f"the server is not hawser, or a proxy modified the handshake (check {', '.join(wrong)})")
        self._open = True
        if self._owner:
            self._owner.opened()

    def _read_refusal(self) -> None:
        assert self._refusal
        _, complete = decode_body(self._refusal[1], bytes(self._input))
        if complete or len(self._input) >= MAX_REFUSAL:
            self._refuse()

    def _refuse(self) -> None:
        """Tells of a refusal what has come of it."""
        assert self._refusal
        (status, headers), self._refusal = self._refusal, None
        self._finished_reading = True
        body, _ = decode_body(headers, bytes(self._input[:MAX_REFUSAL]))
        refusal = read_refusal(status, body, wait_of(headers))
        owner, self._owner = self._owner, None
        self.abort()
        if owner:
            owner.refused(refusal)

    # Frames.

    def _read_frames(self) -> None:
        data, at = self._input, 0
        while not self._waits and not self._finished_reading and (self._owner or self._closing):
            if len(data) < at + 2:
                break
            if at > TURN and self._transport and not self._transport.is_closing():
                self._waits = True
                self._transport.pause_reading()
                self._loop.call_soon(self._read_on)
                break
            first, size, start = data[at], data[at + 1], at + 2
            if first & 0x70 or size & 0x80:
                return self._fail("received a frame with reserved bits or a mask", 1002)
            if first & 0x08 and (size > MAX_CONTROL or not first & 0x80):
                return self._fail("received a control frame that is fragmented or too long", 1002)
            if size >= 126:
                start += 2 if size == 126 else 8
                if len(data) < start:
                    break
                least = 126 if size == 126 else 1 << 16
                size = int.from_bytes(data[at + 2 : start], "big")
                if size < least:  # RFC 6455 section 5.2
                    return self._fail("received a frame whose length does not use the shortest encoding", 1002)
            if size + len(self._parts or b"") > MAX_MESSAGE:
                return self._fail(f"received a message of more than {MAX_MESSAGE} bytes", 1009)
            end = start + size
            if len(data) < end:
                break
            at = end
            if not self._take(first & 0x0F, bool(first & 0x80), bytes(data[start:end])):
                return
        del data[:at]

    def _read_on(self) -> None:
        self._waits = False
        self._read_frames()
        if not self._waits:  # uvloop polls the socket before it runs the readers that these frames have woken
            self._loop.call_soon(self._resume_reading)

    def _resume_reading(self) -> None:
        if not self._waits and self._transport and not self._transport.is_closing():
            self._transport.resume_reading()

    def _take(self, kind: int, last: bool, content: bytes) -> bool:
        """Takes a frame. Returns whether more may follow."""
        if kind == PING:
            self._write(PONG, content)
        elif kind == CLOSE:
            self._hear_close(content)
            return False
        elif kind in (TEXT, CONTINUATION):
            if (kind == TEXT) != (self._parts is None):
                self._fail("received message fragments out of order", 1002)
                return False
            return self._collect(content, last)
        elif kind == BINARY:
            self._fail("received a binary frame instead of text", 1003)
            return False
        elif kind != PONG:
            self._fail(f"received a frame with the reserved opcode {kind}", 1002)
            return False
        return True

    def _collect(self, content: bytes, last: bool) -> bool:
        if self._parts is not None or not last:
            self._parts = self._parts or bytearray()
            self._parts += content
            if not last:
                return True
            content, self._parts = bytes(self._parts), None
        try:
            text = content.decode()
        except UnicodeDecodeError:
            self._fail("received text that is not valid UTF-8", 1007)
            return False
        if self._owner:
            self._owner.received(text)
        return True

    def _hear_close(self, content: bytes) -> None:
        code = int.from_bytes(content[:2], "big") if len(content) >= 2 else 1005
        if content and not (1000 <= code <= 1003 or 1007 <= code <= 1014 or 3000 <= code <= 4999):  # RFC 6455 section 7.4
            return self._fail("received a close frame with an invalid status code", 1002)
        try:
            reason = content[2:].decode()
        except UnicodeDecodeError:
            return self._fail("received a close frame whose reason is not valid UTF-8", 1007)
        self._say_close(code if code != 1005 else 1000)
        self._end(code, reason)
        self._close_transport()

    def _close_transport(self) -> None:
        """Closes the connection after the close frame is written. uvloop defers writes, so abort would discard the frame."""
        self._finished_reading = True
        if self._transport and not self._transport.is_closing():
            self._transport.close()

    def _say_close(self, code: int) -> None:
        if not self._closing and not self.gone.done():
            self._write(CLOSE, code.to_bytes(2, "big"))
            self._closing = True
            self._timer = self._loop.call_later(CLOSE_TIMEOUT, self.abort)

    def _write(self, kind: int, content: bytes) -> None:
        if self._transport and not self._closing and not self._transport.is_closing():  # uvloop raises after a close
            self._transport.write(frame(kind, content))

    # The end.

    def _fail(self, why: str, code: int = 1006) -> None:
        """The server has broken the protocol."""
        self._finished_reading = True
        self._end(1006, why)
        if self._open:
            self._say_close(code)
            self._close_transport()
        else:
            self.abort()

    def _end(self, code: int, reason: str) -> None:
        owner, self._owner = self._owner, None
        if owner:
            owner.closed(code, reason)

    def _finish(self) -> None:
        if self._timer:
            self._timer.cancel()
        if not self.gone.done():
            self.gone.set_result(None)


def host_of(address: Address) -> str:
    """The header Host."""
    name = f"[{address.host}]" if ":" in address.host else address.host.encode("idna").decode()
    return name if address.port == (443 if address.scheme == "wss" else 80) else f"{name}:{address.port}"


def wait_of(headers: dict[str, str]) -> float:
    """The header Retry-After, in seconds."""
    after = headers.get("retry-after", "")
    if after.isdecimal():
        return min(float(after), 3600.0)
    try:
        date = email.utils.parsedate_tz(after)  # RFC 9110 section 10.2.3
        return max(0.0, min(email.utils.mktime_tz(date) - time.time(), 3600.0)) if date else 0.0
    except (ValueError, OverflowError):
        return 0.0


def parse_headers(lines: list[str]) -> dict[str, str]:
    """Returns the header fields by lower-case name. Repeated fields are joined, RFC 9110 section 5.3."""
    headers: dict[str, str] = {}
    for line in lines:
        name, _, value = line.partition(":")
        name, value = name.strip().lower(), value.strip()
        headers[name] = f"{headers[name]}, {value}" if name in headers else value
    return headers


def decode_body(headers: dict[str, str], received: bytes) -> tuple[bytes, bool]:
    """Returns the part of a response body that has arrived, and whether the body is complete."""
    if "chunked" not in headers.get("transfer-encoding", "").lower():
        length = headers.get("content-length", "")
        if length.isdecimal() and len(length) < 10:
            return received[: int(length)], len(received) >= int(length)
        return received, False
    body = b""
    while True:
        line, found, received = received.partition(b"\r\n")
        if not found:
            return body, False
        try:
            size = int(line.partition(b";")[0], 16)
        except ValueError:
            return body, True
        if size <= 0:
            return body, True
        body += received[:size]
        received = received[size + 2 :]


@functools.cache
def default_context() -> ssl.SSLContext:
    """That of all clients: it takes a tenth of a second to read the authorities, in which the event loop stands still."""
    return ssl.create_default_context()


def frame(kind: int, content: bytes) -> bytes:
    """A whole frame of a client, which is masked: RFC 6455 section 5.3."""
    size = len(content)
    if size < 126:
        head = bytes((0x80 | kind, 0x80 | size))
    elif size < 1 << 16:
        head = bytes((0x80 | kind, 0x80 | 126)) + size.to_bytes(2, "big")
    else:
        head = bytes((0x80 | kind, 0x80 | 127)) + size.to_bytes(8, "big")
    key = os.urandom(4)
    mask = (key * (size // 4 + 1))[:size]
    masked = int.from_bytes(content, "big") ^ int.from_bytes(mask, "big")
    return head + key + masked.to_bytes(size, "big")


def read_refusal(status: int, body: bytes, retry_after: float) -> Refusal:
    """What hawser says is JSON; of another server's text the first line is taken."""
    text = body.decode(errors="replace")
    try:
        error = json.loads(text)["error"]
        return Refusal(status, str(error["reason"]), str(error["message"]), bool(error.get("temporary")), retry_after)
    except (ValueError, LookupError, TypeError, AttributeError):
        line = text.partition("\n")[0].strip()
        known = status in set(HTTPStatus)
        said = repr(line[:120]) if line and "<" not in line else HTTPStatus(status).phrase if known else "no reason"
        return Refusal(status, "", said, False, retry_after)


def is_unreachable(why: Exception) -> bool:
    """Whether an attempt has failed before TCP was connected. The other errors come from a TLS handshake or from later steps."""
    return isinstance(why, OSError) and not isinstance(why, (ConnectionResetError, ConnectionAbortedError, BrokenPipeError, ssl.SSLError))


def explain(why: Exception) -> str:
    """What a failed dial says, with what to look at."""
    if isinstance(why, ssl.SSLCertVerificationError):
        return f"{why.verify_message} (use the ssl option to set the trusted certificate authorities)"
    if isinstance(why, ssl.SSLError) and "WRONG_VERSION_NUMBER" in str(why):
        return "the port does not use TLS (use ws:// instead of wss://, or connect to the TLS port)"
    # ValueError: a host name that IDNA or TLS rejects, or a malformed response.
    if not isinstance(why, (OSError, ValueError, EOFError, asyncio.TimeoutError, asyncio.LimitOverrunError)):
        log.error("unexpected exception in a connection to hawser", exc_info=why)
        return f"unexpected {why!r}"
    return str(why) or type(why).__name__
