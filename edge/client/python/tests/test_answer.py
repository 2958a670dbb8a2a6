"""Streamed answers, against an API that fails on demand."""

from __future__ import annotations

import asyncio
import threading
import unittest
import unittest.mock
from collections.abc import AsyncIterator, Iterator
from typing import Any

from hawser import HawserError, _answer, api
from hawser._wire import Message

PATIENCE = 60


class FakeApp(api.App):
    """Records the operations of each update. ``errors`` are raised by the requests with those numbers."""

    def __init__(self, errors: dict[int, HawserError] | None = None) -> None:
        super().__init__("http://hawser.test", "key")
        self.requests: list[list[Message]] = []
        self.errors = errors or {}
        self.called = threading.Condition()

    def _call(self, method: str, request: Message, tenant: Message | None = None) -> Message:
        with self.called:
            self.requests.append(request["ops"])
            self.called.notify_all()
        if error := self.errors.get(len(self.requests)):
            raise error
        return {}

    def wait_for_requests(self, count: int) -> None:
        with self.called:
            assert self.called.wait_for(lambda: len(self.requests) >= count, PATIENCE)


class Answers(unittest.IsolatedAsyncioTestCase):
    def tearDown(self) -> None:
        self.assertNotIn("hawser-append", [thread.name for thread in threading.enumerate()])

    def test_tokens_are_joined_and_a_retry_repeats_the_offset(self) -> None:
        app = FakeApp({3: HawserError("timeout", 504, "late", True)})

        def tokens() -> Iterator[str]:
            yield "é"
            app.wait_for_requests(2)
            yield from "abc"

        with unittest.mock.patch.multiple(_answer, JOIN=PATIENCE, RENEW=PATIENCE):
            self.assertEqual(app.append("c", "k", tokens()), api.Answer("done", "éabc"))
        last = [{"key": "k", "op": "append", "text": "abc", "offset": 2}, {"key": "k", "op": "end", "status": "done", "offset": 5}]
        self.assertEqual(app.requests[2:], [last, last])

    def test_silence_renews_the_lease_and_characters_stay_whole(self) -> None:
        app = FakeApp()

        def tokens() -> Iterator[str | bytes | None]:
            yield from (b"\xc3", None, b"\xa9", "\ud83d")
            app.wait_for_requests(len(app.requests) + 4)
            yield "\ude00\ud83d"

        with unittest.mock.patch.object(_answer, "RENEW", 0.01):
            self.assertEqual(app.append("c", "k", tokens()).text, "é😀\ufffd")
        self.assertIn([{"key": "k", "op": "append", "text": "", "offset": 2}], app.requests)

    def test_a_rejected_request_stops_a_fast_source_and_cancels_the_key(self) -> None:
        app, read = FakeApp({2: HawserError("server", 413, "too large")}), 0

        def tokens() -> Iterator[str]:
            nonlocal read
            while True:
                read += 1000
                yield "x" * 1000

        source = tokens()
        with self.assertRaisesRegex(HawserError, "too large"):
            app.append("c", "k", source)
        self.assertEqual(app.requests[2:], [[{"key": "k", "op": "end", "status": "cancelled", "failed": True}]])
        self.assertLess(read, 3 * _answer.MAX_PENDING)
        self.assertEqual(list(source), [])

    def test_the_name_of_a_key_is_not_mistaken_for_a_cancellation(self) -> None:
        done = HawserError("server", 410, 'key "cancelled" has ended and is done')
        with self.assertRaisesRegex(HawserError, "is done"):
            FakeApp({2: done}).append("c", "cancelled", "more")

    async def test_cancelling_the_task_cancels_the_answer(self) -> None:
        app, silent, closed = FakeApp(), asyncio.Event(), asyncio.Event()

        async def tokens() -> AsyncIterator[str]:
            try:
                yield "a"
                silent.set()
                await asyncio.Event().wait()
            finally:
                closed.set()

        task = asyncio.create_task(app.append_async("c", "k", tokens()))
        await silent.wait()
        task.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await task
        self.assertEqual((closed.is_set(), app.requests[-1][-1]["status"]), (True, "cancelled"))

    async def test_invalid_arguments_send_nothing(self) -> None:
        app = FakeApp()
        wrong: Any = 7
        for call in (lambda: app.append("c", "k", wrong), lambda: app.append("c", wrong, "x"), lambda: app.append("c", "k", "x", ttl=-1)):
            self.assertRaises(HawserError, call)
        with self.assertRaisesRegex(HawserError, "an async iterable"):
            await app.append_async("c", "k", wrong)
        self.assertEqual(app.requests, [])
