"""The WebSocket client against servers that misbehave, on real sockets."""

from __future__ import annotations

import asyncio
import base64
import email.utils
import hashlib
import json
import time
import unittest
import unittest.mock
from collections.abc import Awaitable, Callable

import hawser
from hawser._stream import health_of
from hawser._websocket import GUID, frame, wait_of

Serve = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]


def said(kind: int, content: bytes, last: bool = True) -> bytes:
    """A frame of a server."""
    head = bytes(((0x80 if last else 0) | kind,))
    size = len(content)
    if size < 126:
        return head + bytes((size,)) + content
    return head + (b"\x7e" + size.to_bytes(2, "big") if size < 1 << 16 else b"\x7f" + size.to_bytes(8, "big")) + content


async def heard(reader: asyncio.StreamReader) -> tuple[int, bytes]:
    """Reads a frame of the client, which has to be masked."""
    kind, size = await reader.readexactly(2)
    assert kind & 0x80 and size & 0x80
    size &= 0x7F
    if size >= 126:
        size = int.from_bytes(await reader.readexactly(2 if size == 126 else 8), "big")
    key = await reader.readexactly(4)
    return kind & 0x0F, bytes(byte ^ key[i % 4] for i, byte in enumerate(await reader.readexactly(size)))


UPGRADE = "Upgrade: WebSocket\r\nConnection: keep-alive\r\nConnection: upgrade\r\n"


async def shake(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, interim: str = "", fields: str = UPGRADE) -> None:
    """Answers a handshake, and connect."""
    request = (await reader.readuntil(b"\r\n\r\n")).decode()
    key = request.split("Sec-WebSocket-Key: ")[1].split("\r\n")[0]
    proof = base64.b64encode(hashlib.sha1((key + GUID).encode()).digest()).decode()
    writer.write(f"{interim}HTTP/1.1 101 Switching Protocols\r\n{fields}Sec-WebSocket-Accept: {proof}\r\nSec-WebSocket-Protocol: hawser.v1.json\r\n\r\n".encode())
    kind, text = await heard(reader)
    assert kind == 1 and "connect" in json.loads(text)
    writer.write(said(1, b'{"id":1,"connected":{"session":"s1","node":"n1"}}'))


class Servers(unittest.IsolatedAsyncioTestCase):
    async def listen(self, serve: Serve) -> str:
        """Runs a server for the time of the test."""

        async def run(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            try:
                await serve(reader, writer)
            except (asyncio.IncompleteReadError, ConnectionError):
                pass  # the client has gone
            finally:
                writer.close()

        server = await asyncio.start_server(run, "127.0.0.1", 0)
        self.addAsyncCleanup(server.wait_closed)
        self.addCleanup(server.close)
        return f"127.0.0.1:{server.sockets[0].getsockname()[1]}/ws/demo"

    async def test_frames_in_pieces(self) -> None:
        closes: asyncio.Queue[tuple[int, bytes]] = asyncio.Queue()

        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            await shake(reader, writer)
            long = json.dumps({"direct": {"data": "ü" * 70_000}}, ensure_ascii=False).encode()
            whole = said(1, long[:50_001], last=False) + said(9, b"ping") + said(0, b"", last=False) + said(0, long[50_001:])
            for i in range(0, len(whole), 4_999):
                writer.write(whole[i : i + 4_999])
                await writer.drain()
                await asyncio.sleep(0)
            self.assertEqual(await heard(reader), (10, b"ping"))
            closes.put_nowait(await heard(reader))
            writer.write(said(8, b"\x03\xe8"))

        direct: asyncio.Queue[str] = asyncio.Queue()
        async with hawser.connect("ws://" + await self.listen(serve), on_direct=direct.put_nowait):
            self.assertEqual(await direct.get(), "ü" * 70_000)
        self.assertEqual(await closes.get(), (8, b"\x03\xe8"))

    async def test_a_burst_puts_no_reader_behind(self) -> None:
        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            await shake(reader, writer)
            subscribe = json.loads((await heard(reader))[1])
            burst = [{"id": subscribe["id"], "subscribed": {"channel": "fire"}}, *({"publication": {"channel": "fire", "data": i}} for i in range(5000))]
            writer.write(b"".join(said(1, json.dumps(message).encode()) for message in burst))
            await reader.read()

        async with hawser.connect("ws://" + await self.listen(serve)) as client:
            fire = client.subscribe("fire")
            self.assertEqual([(await fire.__anext__()).data for _ in range(5000)], list(range(5000)))

    async def test_broken_frames_end_the_connection(self) -> None:
        for broken, why in (
            (b"\xc1\x01a", "reserved bits or a mask"),
            (b"\x81\x81aaaaa", "reserved bits or a mask"),
            (said(0, b"{}"), "out of order"),
            (said(2, b"{}"), "binary frame instead of text"),
            (said(1, b"\xff"), "text that is not valid UTF-8"),
            (b"\x81\x7f" + b"\x7f" * 8, "a message of more than"),
        ):

            async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, broken: bytes = broken) -> None:
                await shake(reader, writer)
                writer.write(broken)
                await reader.read()

            states: asyncio.Queue[hawser.StateChange] = asyncio.Queue()
            async with hawser.connect("ws://" + await self.listen(serve), on_state=states.put_nowait):
                while (change := await states.get()).state != "suspended":
                    pass
                self.assertIn(why, str(change.error))

    async def first_loss(self, serve: Serve) -> str:
        """Returns the error that ends a client's first connection or attempt."""
        states: asyncio.Queue[hawser.StateChange] = asyncio.Queue()
        client = hawser.connect("ws://" + await self.listen(serve), on_state=states.put_nowait)
        connecting = asyncio.create_task(client.connect())
        while not (change := await states.get()).error:
            pass
        await client.close()
        await asyncio.gather(connecting, return_exceptions=True)
        return str(change.error)

    async def test_invalid_control_frames_are_answered_with_a_close_frame(self) -> None:
        for broken, why, code in (
            (said(9, b"x" * 126), "fragmented or too long", 1002),
            (said(9, b"x", last=False), "fragmented or too long", 1002),
            (said(11, b""), "reserved opcode", 1002),
            (b"\x81\x7e\x00\x02{}", "shortest encoding", 1002),
            (said(8, b"\x03"), "invalid status code", 1002),
            *((said(8, number.to_bytes(2, "big")), "invalid status code", 1002) for number in (999, 1005, 1006, 1015, 2999, 5000)),
            (said(8, b"\x03\xe8\xff"), "not valid UTF-8", 1007),
        ):
            closes: asyncio.Queue[tuple[int, bytes]] = asyncio.Queue()

            async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
                await shake(reader, writer)
                writer.write(broken)
                closes.put_nowait(await heard(reader))

            self.assertIn(why, await self.first_loss(serve))
            self.assertEqual(await closes.get(), (8, code.to_bytes(2, "big")))

    async def test_interim_responses_are_skipped(self) -> None:
        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            await shake(reader, writer, "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n")
            writer.write(said(8, b"\x03\xf4"))

        self.assertIn("1012 shutdown", await self.first_loss(serve))

    async def test_an_invalid_101_is_rejected(self) -> None:
        for fields, why in (
            ("Connection: Upgrade\r\n", "Upgrade"),
            ("Upgrade: websocket\r\n", "Connection"),
            (UPGRADE + "Sec-WebSocket-Extensions: permessage-deflate\r\n", "Sec-WebSocket-Extensions"),
        ):
            self.assertIn(f"(check {why})", await self.first_loss(lambda reader, writer: shake(reader, writer, "", fields)))

    async def test_an_unexpected_exception_is_reported(self) -> None:
        for target in ("hawser._websocket.host_of", "hawser._connection.Link"):
            with unittest.mock.patch(target, side_effect=TypeError("surprise")), self.assertLogs("hawser", "ERROR") as logs:
                self.assertIn("unexpected TypeError('surprise')", await self.first_loss(shake))
            self.assertIn("Traceback", logs.output[0])

    async def refusal(self, answer: bytes, scheme: str = "ws") -> str:
        """What a client says that gets this answer to its first attempt."""

        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            if scheme == "ws":
                await reader.readuntil(b"\r\n\r\n")
            writer.write(answer)

        states: asyncio.Queue[hawser.StateChange] = asyncio.Queue()
        client = hawser.connect(f"{scheme}://" + await self.listen(serve), on_state=states.put_nowait)
        connecting = asyncio.create_task(client.connect())
        while (change := await states.get()).state not in ("suspended", "failed"):
            pass
        await client.close()
        await asyncio.wait([connecting])
        self.assertTrue(connecting.exception())
        return f"{change.state} {change.retry_in >= 7}: {change.error}"

    async def test_refusals_say_why(self) -> None:
        full = b'{"error":{"code":503,"reason":"full","message":"this node holds all the connections it may","temporary":true}}'
        for answer, why in (
            (b"HTTP/1.1 503 X\r\nRetry-After: 7\r\nContent-Length: %d\r\n\r\n%s" % (len(full), full), "suspended True: .* responded with 503 full: this node holds"),
            (b"HTTP/1.1 403 Forbidden\r\n\r\n<html>", "suspended False: .* responded with 403: Forbidden .the response is not from hawser; check that '/ws/demo'"),
            (b"HTTP/1.0 502 Bad Gateway\r\n\r\nno backend\n", "suspended False: .*'no backend' .*check that the proxy can reach a node"),
            (b"HTTP/1.1 101 Switching Protocols\r\nSec-WebSocket-Accept: x\r\n\r\n", "suspended False: .*not hawser"),
            (b"HTTP/1.1 503 X\r\nTransfer-Encoding: chunked\r\n\r\n9;a=b\r\n%s\r\n%x\r\n%s\r\n0\r\n\r\n" % (full[:9], len(full) - 9, full[9:]), "503 full: this node"),
            (b"HTTP/1.1 103 Early Hints\r\n\r\n" * 1000, "suspended False: .*does not serve HTTP"),
            (b"SSH-2.0-OpenSSH\r\n", "suspended False: .*does not serve HTTP .it may require TLS"),
            (b"", "suspended False: .*the server ended the connection without a response .the port may require TLS"),
        ):
            self.assertRegex(await self.refusal(answer), why)
        self.assertRegex(await self.refusal(b"HTTP/1.1 400 Bad Request\r\n\r\n", "wss"), "suspended False: .*the port does not use TLS")

    async def test_what_refuses_websockets_may_let_a_stream_through(self) -> None:
        """Where both are refused for good, what the WebSocket got decides."""
        blocked = b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n"
        page = b"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: 6\r\n\r\n<html>"
        away = b"HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n"
        no_stream = b'HTTP/1.1 405 X\r\nContent-Length: 42\r\n\r\n{"error":{"reason":"method","message":""}}'
        for socket, stream, why in (
            (blocked, away, "suspended .*502"),
            (blocked, no_stream, "failed .*403"),
            (page, page, "failed .*200"),
            (b"", no_stream, "suspended .*without a response"),
        ):

            async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, socket: bytes = socket, stream: bytes = stream) -> None:
                head = await reader.readuntil(b"\r\n\r\n")
                if head.startswith(b"GET /ws/health"):
                    return writer.write(page)
                writer.write(stream if head.startswith(b"POST") else socket)
                posted.append(head.startswith(b"POST"))

            posted: list[bool] = []
            states: asyncio.Queue[hawser.StateChange] = asyncio.Queue()
            client = hawser.connect("ws://" + await self.listen(serve), on_state=states.put_nowait)
            with unittest.mock.patch("random.random", lambda: 0.0):  # no waits between tries
                connecting = asyncio.create_task(client.connect())
                while (change := await states.get()).state not in ("suspended", "failed") or not posted[-1]:
                    pass
            await client.close()
            await asyncio.wait([connecting])
            self.assertTrue(connecting.exception())
            self.assertRegex(f"{change.state} {change.error}", why)

    def test_where_health_is(self) -> None:
        for url, want in (
            ("ws://ws/ws/demo?a=/b", "ws://ws/ws/health"),
            ("ws://host/ws/demo/room/1", "ws://host/ws/health"),
            ("ws://host/live/demo?a=/b", "ws://host/live/health"),
        ):
            self.assertEqual(health_of(url), want)


class Frames(unittest.TestCase):
    def test_retry_after_may_be_a_date(self) -> None:
        self.assertAlmostEqual(wait_of({"retry-after": email.utils.formatdate(time.time() + 1800, usegmt=True)}), 1800, delta=600)
        self.assertEqual(wait_of({"retry-after": "soon"}), 0)

    def test_lengths(self) -> None:
        for size in (0, 1, 125, 126, 65_535, 65_536):
            content = bytes(i % 251 for i in range(size))
            made = frame(1, content)
            head = len(made) - size
            key = made[head - 4 : head]
            self.assertEqual(bytes(byte ^ key[i % 4] for i, byte in enumerate(made[head:])), content)
            self.assertEqual(head, 6 if size < 126 else 8 if size < 65_536 else 14)
