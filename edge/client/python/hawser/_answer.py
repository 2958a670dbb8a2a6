"""Streams text from an iterator into a key of a state channel.

The caller reads the source, in its own thread or event loop. A separate thread sends the text, so a
silent source cannot let the lease expire. Every append names its offset, so a retry is harmless.
"""

from __future__ import annotations

import asyncio
import codecs
import contextlib
import inspect
import threading
import time
from collections.abc import AsyncIterable, Callable, Iterable
from dataclasses import dataclass, replace
from typing import Final, Literal

from . import ops
from ._arguments import invalid_argument
from ._errors import HawserError
from ._types import Position

Chunk = str | bytes | None
"""A piece of an answer. Bytes are decoded as UTF-8, and may split a character. None is skipped."""

RENEW: Final = 1.0
"""The interval at which a silent answer is renewed, in seconds. A cancellation is noticed within this time."""

JOIN: Final = 0.1
"""The shortest time between two requests with text, in seconds."""

RETRY: Final = 30.0
"""How long one request is retried, in seconds. It exceeds the default lease, after which the server cancels the answer."""

MAX_PENDING: Final = 65_536
"""The number of unsent characters at which reading from the source pauses. It is also the limit for one request."""

CONFLICT: Final = 409
ENDED: Final = 410


@dataclass(frozen=True)
class Answer:
    """The outcome of ``App.append``."""

    status: Literal["done", "cancelled"]
    text: str
    """The text that the server has confirmed."""


class Writer:
    """Owns the thread that sends one answer."""

    def __init__(self, first: ops.Append, send: Callable[[list[ops.Operation]], Position]) -> None:
        """``first`` is the empty append that creates the key."""
        self.stopped = False
        """The thread has sent its last request."""
        self.on_progress: Callable[[], None] = lambda: None
        """Called by the thread when it has taken text, and when it has stopped."""
        self.failed = False
        """The source has raised an exception. It must be set before ``finish`` is called."""
        self._first, self._send = first, send
        self._changed = threading.Condition()
        self._decoder = codecs.getincrementaldecoder("utf-8")("replace")
        self._pending = ""
        self._ending: Literal["done", "cancelled"] | None = None  # set when the source has ended
        self._stored: list[str] = []
        self._fence = 0  # ties the later operations to the key that the first one wrote
        self._status: Literal["done", "cancelled"] = "cancelled"
        self._error: Exception | None = None
        self.thread = threading.Thread(target=self._run, name="hawser-append", daemon=True)

    @property
    def is_full(self) -> bool:
        return len(self._pending) >= MAX_PENDING and not self.stopped

    def add(self, chunk: object) -> None:
        if isinstance(chunk, (bytes, bytearray)):
            chunk = self._decoder.decode(chunk)
        if chunk is None:
            return
        if not isinstance(chunk, str):
            raise invalid_argument("append: source", "pieces of str or bytes", chunk)
        with self._changed:
            self._pending += chunk
            self._changed.notify_all()

    def wait_for_room(self) -> None:
        with self._changed:
            self._changed.wait_for(lambda: not self.is_full)

    def finish(self, status: Literal["done", "cancelled"]) -> None:
        """Ends the key after the pending text. Only the first call has an effect."""
        with self._changed:
            if not self._ending:
                self._pending += self._decoder.decode(b"", final=True)
                self._ending = status
                self._changed.notify_all()

    def result(self) -> Answer:
        """Returns the outcome after the thread has stopped, or raises its error."""
        if self._error:
            raise self._error
        return Answer(self._status, "".join(self._stored))

    def _run(self) -> None:
        try:
            self._write()
        except HawserError as error:
            if not is_cancellation(error):
                self._error = error
            # Readers should not have to wait for the lease. After a conflict, the key belongs to another writer.
            if self._stored and not error.temporary and error.code not in (CONFLICT, ENDED):
                with contextlib.suppress(HawserError):
                    self._send([ops.End(self._first.key, "cancelled", fence=self._fence, failed=True)])
        except Exception as error:
            self._error = error
        finally:
            with self._changed:
                self.stopped = True
                self._changed.notify_all()
            self.on_progress()

    def _write(self) -> None:
        text, ending, offset = "", None, 0
        while True:
            started = time.monotonic()
            operations: list[ops.Operation] = [replace(self._first, text=text, offset=offset, fence=self._fence)] if text or not ending else []
            offset += len(text.encode())
            if ending:
                operations.append(ops.End(self._first.key, ending, offset=offset if ending == "done" else None, fence=self._fence, failed=self.failed))
            position = self._send_with_retries(operations)
            self._fence = self._fence or position.seq
            self._stored.append(text)
            if ending:
                self._status = ending
                return
            text, ending = self._take(started + JOIN if text else started)

    def _take(self, earliest: float) -> tuple[str, Literal["done", "cancelled"] | None]:
        """Waits for the next text, at most until a renewal is due. Also returns the final status if no text follows."""
        with self._changed:
            self._changed.wait_for(lambda: self._ending, earliest - time.monotonic())
            self._changed.wait_for(lambda: self._ending or self._count_sendable(), RENEW)
            count = self._count_sendable()
            text, self._pending = self._pending[:count], self._pending[count:]
            ending = None if self._pending else self._ending
            self._changed.notify_all()
        self.on_progress()
        # The round trip joins surrogate pairs, and replaces lone surrogates.
        return text.encode("utf-16-le", "surrogatepass").decode("utf-16-le", "replace"), ending

    def _count_sendable(self) -> int:
        """Returns the length of the next text. The first half of a surrogate pair waits for the second half."""
        count = min(len(self._pending), MAX_PENDING)
        is_last = self._ending and count == len(self._pending)
        return count - 1 if not is_last and "\ud800" <= self._pending[count - 1 : count] <= "\udbff" else count

    def _send_with_retries(self, operations: list[ops.Operation]) -> Position:
        deadline, pause = time.monotonic() + RETRY, 0.05
        while True:
            try:
                return self._send(operations)
            except HawserError as error:
                # If the source has failed, the caller should not wait. The lease cancels the answer instead.
                if not error.temporary or time.monotonic() >= deadline or self._ending == "cancelled":
                    raise
            time.sleep(pause)
            pause = min(2 * pause, 1.0)


def is_cancellation(error: HawserError) -> bool:
    """A deletion counts as a cancellation, because it can follow one before the writer has noticed.

    The message also contains the key, so only its end is examined.
    """
    return error.code == ENDED and error.message.endswith(("cancelled", "replaced"))


def stream_answer(writer: Writer, source: Iterable[Chunk]) -> Answer:
    """Implements ``App.append``."""
    if not isinstance(source, Iterable):
        raise invalid_argument("append: source", "an iterable (use append_async for an async iterable)", source)
    chunks = iter([source] if isinstance(source, (str, bytes)) else source)
    exhausted = False
    writer.thread.start()
    try:
        for chunk in chunks:
            writer.add(chunk)
            writer.wait_for_room()
            if writer.stopped:
                break
        else:
            exhausted = True
    except Exception:
        writer.failed = True
        raise
    finally:
        writer.finish("done" if exhausted else "cancelled")
        try:
            for close in () if exhausted else list_closers(chunks, source):
                close()
        finally:
            writer.thread.join()
    return writer.result()


async def stream_answer_async(writer: Writer, source: AsyncIterable[Chunk]) -> Answer:
    """Implements ``App.append_async``."""
    if not isinstance(source, AsyncIterable):
        raise invalid_argument("append_async: source", "an async iterable (use append for an ordinary iterable)", source)
    loop = asyncio.get_running_loop()
    chunks = aiter(source)
    progress = asyncio.Event()
    reading = True

    def report_progress() -> None:
        with contextlib.suppress(RuntimeError):  # the loop has been closed
            loop.call_soon_threadsafe(progress.set)

    async def wait_until(condition: Callable[[], bool]) -> None:
        while not condition():
            progress.clear()
            await progress.wait()

    async def read() -> None:
        nonlocal reading
        exhausted = False
        try:
            async for chunk in chunks:
                writer.add(chunk)
                await wait_until(lambda: not writer.is_full)
                if writer.stopped:
                    break
            else:
                exhausted = True
        except Exception:
            writer.failed = True
            raise
        finally:
            reading = False
            writer.finish("done" if exhausted else "cancelled")
            for close in () if exhausted else list_closers(chunks, source):
                if inspect.isawaitable(closing := close()):
                    await closing

    writer.on_progress = report_progress
    writer.thread.start()
    reader = loop.create_task(read())
    try:
        await wait_until(lambda: writer.stopped)
    finally:
        interrupted = reading and reader.cancel()
        await asyncio.wait([reader])
        await wait_until(lambda: writer.stopped)
        writer.thread.join()  # it has nothing left to do
    if not (interrupted and reader.cancelled()):
        reader.result()  # raises the exception of the source
    return writer.result()


def list_closers(iterator: object, source: object) -> list[Callable[[], object]]:
    """Returns the methods that close an iterator and the object that it came from."""
    owners = [iterator] if iterator is source else [iterator, source]
    return [close for owner in owners if (close := getattr(owner, "aclose", None) or getattr(owner, "close", None))]
