"""What stands in for a WebSocket where a proxy lets none through.

What the server says comes as lines of one long answer, and each frame of the client is a request of its
own, in order: PROTOCOL.md, "Without WebSocket".
"""

from __future__ import annotations

import asyncio
import json
import re
import sys
from collections import deque
from collections.abc import AsyncIterator
from typing import Final

from ._errors import HawserError
from ._settings import CLOSE_TIMEOUT, Settings, address_of
from ._websocket import MAX_HEADER, MAX_MESSAGE, MAX_REFUSAL, REFUSAL_TIMEOUT, Owner, default_context, explain, host_of, is_unreachable, read_refusal, wait_of

LINES: Final = "application/x-ndjson"
"""The media type of a stream."""

COMMAND_TIMEOUT: Final = 10.0
"""How long the server may take for one request with commands, in seconds."""

MAX_INTERIM: Final = 8
"""How many interim responses (1xx) may precede the final response, RFC 9110 section 15.2."""


class Answer:
    """An answer to an HTTP request, whose body is read as it comes."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, status: int, headers: dict[str, str]) -> None:
        self.status = status
        self.headers = headers
        self.close = writer.close
        self._reader = reader

    async def read_opcode(self) -> int:
        """Returns the opcode of the first WebSocket frame after status 101."""
        return (await self._reader.readexactly(1))[0] & 0x0F

    async def parts(self) -> AsyncIterator[bytes]:
        if "chunked" in self.headers.get("transfer-encoding", "").lower():
            while size := int((await self._reader.readline()).partition(b";")[0], 16):
                yield await self._reader.readexactly(size)
                await self._reader.readexactly(2)
            return
        left = int(self.headers.get("content-length", sys.maxsize))  # without a length, the body ends with the connection
        while left > 0 and (part := await self._reader.read(min(left, 1 << 16))):
            left -= len(part)
            yield part


async def request(method: str, url: str, settings: Settings, headers: dict[str, str], body: bytes = b"") -> Answer:
    """Sends a request on a connection of its own."""
    address = address_of(url)
    assert address is not None  # settings and elsewhere make no others
    context = (settings.ssl or default_context()) if address.scheme == "wss" else None
    reader, writer = await asyncio.open_connection(address.host, address.port, ssl=context, limit=MAX_HEADER)
    try:
        own = {name.lower() for name in headers}
        head = {name: value for name, value in settings.headers.items() if name.lower() not in own} | headers
        if "host" not in map(str.lower, head):
            head = {"Host": host_of(address), **head}
        lines = [f"{method} {address.path} HTTP/1.1", *(f"{name}: {value}" for name, value in head.items()), "", ""]
        writer.write("\r\n".join(lines).encode() + body)
        for _ in range(MAX_INTERIM + 1):
            first, *rest = (await reader.readuntil(b"\r\n\r\n")).decode("latin-1").split("\r\n")
            status = first.partition(" ")[2][:3]
            if not first.startswith("HTTP/1.") or not status.isdecimal():
                raise ValueError(f"the server's response is not HTTP: {first[:80]!r}")
            if status == "101" or not status.startswith("1"):
                named = (line.partition(":") for line in rest if line)
                return Answer(reader, writer, int(status), {name.strip().lower(): value.strip() for name, _, value in named})
        raise ValueError(f"the server sent more than {MAX_INTERIM} interim responses")
    except BaseException:
        writer.close()
        raise


class Stream:
    """One connection, from dialing to its end. It is used as a WebSocket is."""

    def __init__(self, url: str, settings: Settings, owner: Owner) -> None:
        self._loop = asyncio.get_running_loop()
        self._url = url
        self._settings = settings
        self._owner: Owner | None = owner  # None: it is told nothing more
        self._name = ""  # of the stream; empty until the server has said it
        self._secret = b""  # the line that begins each request with commands; nodes of release 0.1 send no secret
        self._frames: deque[bytes] = deque()  # the first one is on its way
        self._saying: asyncio.Task[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self.reached = True
        self.unreachable = False
        """It could not open a TCP connection."""
        self.read_at = self._loop.time()
        """When the last bytes came."""
        self.gone: asyncio.Future[None] = self._loop.create_future()
        """Done once nothing is left of it."""
        self._listening = self._loop.create_task(self._listen())
        self._listening.add_done_callback(lambda _: self._finish())

    @property
    def buffered(self) -> int:
        """Bytes that wait to be sent."""
        return sum(map(len, self._frames))

    def send(self, text: bytes) -> None:
        if self._name and self._owner:
            self._say(text)

    def close(self) -> None:
        """Closes normally, and tells the owner nothing more. Ends within CLOSE_TIMEOUT."""
        self._owner = None
        if not self._name or self.gone.done():
            return self.abort()
        self._say(b"")  # without commands: the end
        self._timer = self._loop.call_later(CLOSE_TIMEOUT, self.abort)

    def abort(self) -> None:
        """Ends it at once, and tells the owner nothing more."""
        self._owner = None
        self._listening.cancel()
        if self._saying:
            self._saying.cancel()

    # What the server says.

    async def _listen(self) -> None:
        try:
            answer = await request("POST", self._url, self._settings, {"Accept": LINES, "Content-Length": "0"})
            try:
                if answer.status != 200 or not answer.headers.get("content-type", "").startswith(LINES):  # another server's page
                    return await self._refused(answer)
                code, reason = await self._read(answer)
            finally:
                answer.close()
        except Exception as why:
            self.unreachable = is_unreachable(why)
            code, reason = 1006, explain(why)
        self._end(code, reason)

    async def _refused(self, answer: Answer) -> None:
        body = b""

        async def read() -> None:
            nonlocal body
            async for part in answer.parts():
                body += part
                if len(body) >= MAX_REFUSAL:
                    return

        try:
            await asyncio.wait_for(read(), REFUSAL_TIMEOUT)
        except (OSError, ValueError, EOFError, asyncio.TimeoutError):
            pass  # what has come of it says enough
        owner, self._owner = self._owner, None
        if owner:
            owner.refused(read_refusal(answer.status, body[:MAX_REFUSAL], wait_of(answer.headers)))

    async def _read(self, answer: Answer) -> tuple[int, str]:
        """Hands on what comes. Returns the close code and reason."""
        rest: list[bytes] = []
        size = 0
        async for part in answer.parts():
            self.read_at = self._loop.time()
            *lines, end = part.split(b"\n")
            for line in lines:
                whole = b"".join((*rest, line))
                rest, size = [], 0
                if not whole:  # a sign of life
                    continue
                if whole.startswith(b'{"close":'):
                    close = json.loads(whole)["close"]
                    return close.get("code", 1005), close.get("reason", "")
                self._take(whole)
            rest.append(end)
            size += len(end)
            if size > MAX_MESSAGE:
                return 1006, f"received a message of more than {MAX_MESSAGE} bytes"
            if end and self._owner:
                self._owner.receiving()
            await asyncio.sleep(0)  # others have their turn
        return 1006, "the server ended the stream"

    def _take(self, line: bytes) -> None:
        if not self._owner:
            return
        if self._name:
            return self._owner.received(line.decode())
        said = json.loads(line)
        if not isinstance(said, dict) or not said.get("stream"):  # pyright: ignore[reportUnknownMemberType]
            raise ValueError("the server is not hawser, or a proxy modified the response")
        self._name = str(said["stream"])  # pyright: ignore[reportUnknownArgumentType]
        if secret := said.get("secret"):  # pyright: ignore[reportUnknownMemberType, reportUnknownVariableType]
            self._secret = f"secret={secret}\n".encode()
        self._owner.opened()

    # What the client says.

    def _say(self, text: bytes) -> None:
        self._frames.append(text)
        if not self._saying or self._saying.done():
            self._saying = self._loop.create_task(self._post())

    async def _post(self) -> None:
        url = f"{self._url}{'&' if '?' in self._url else '?'}stream={self._name}"
        while self._frames:
            text = self._secret + self._frames[0]
            headers = {"Content-Length": str(len(text)), "Connection": "close"}
            try:
                answer = await asyncio.wait_for(request("POST", url, self._settings, headers, text), COMMAND_TIMEOUT)
                answer.close()
                if answer.status != 204:
                    raise ValueError(f"the server responded with {answer.status} to a command")
            except Exception as why:
                self._end(1006, explain(why))  # whether the server has the frame is not known
                return self.abort()
            self._frames.popleft()

    # The end.

    def _end(self, code: int, reason: str) -> None:
        owner, self._owner = self._owner, None
        if owner:
            owner.closed(code, reason)

    def _finish(self) -> None:
        if self._saying:
            self._saying.cancel()
        if self._timer:
            self._timer.cancel()
        if not self.gone.done():
            self.gone.set_result(None)


def health_of(url: str) -> str:
    """/ws/health. Where a balancer makes the tenant's path of another one, it is taken for a neighbour of that."""
    tenant = url.partition("?")[0]
    usual = re.match(r"wss?://[^/]*/ws/", tenant)
    return (usual[0] if usual else tenant[: tenant.rindex("/") + 1]) + "health"
