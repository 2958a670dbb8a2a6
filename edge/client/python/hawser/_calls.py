"""Commands and their answers."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable
from dataclasses import dataclass, field

from ._encoding import Encoder
from ._errors import HawserError, mark_not_sent, usage_error
from ._link import FIRST_CALL_ID, TOO_BIG, Link, server_error
from ._settings import MAX_BUFFERED, MAX_QUEUE
from ._wire import Message, encode
from ._writes import Write, Writers

MAX_ID = 2**32 - 1  # uint32 in client.proto

WINDOW = 64
"""Answers of a stream that the server may send ahead of the loop that reads them. Beyond it the service waits."""

Done = Callable[["Message | HawserError"], None]
"""Told how a call ended: its answer, or why there is none."""


@dataclass(eq=False)
class Call:
    """One command that waits for its answer, or for a connection."""

    id: int
    text: bytes
    done: Done
    timeout: float
    timer: asyncio.TimerHandle
    urgent: bool
    """Made by the client itself: it is not repeated on another link."""
    streams: bool = False
    """It may have several answers, and lasts as long as they come."""
    answered: bool = False
    """A part of a stream has arrived, so the call must not be repeated."""
    link: Link | None = None
    """That it was sent by; None while it waits for one."""
    write: Write | None = None
    """Set for an update of a state channel."""
    replaced: list[Done] = field(default_factory=lambda: [])
    """The waiting updates that this one has replaced. They share its outcome."""


class Calls:
    """Until a link is ready, and while the rate of its server is used up, commands wait in a queue.

    It has room for MAX_QUEUE; what goes beyond is refused with ``queue_full``. Urgent ones, which the
    client makes itself, overtake the queue once there is a link. Each call ends within its timeout.
    """

    def __init__(self, encoder: Encoder | None = None) -> None:
        self._encoder = encoder
        self._loop = asyncio.get_running_loop()
        self._calls: dict[int, Call] = {}  # in the order of the calls
        self._drains: dict[Link, Callable[[], None]] = {}  # links that wait for their last answer
        self._queued = 0  # calls not sent yet
        self._link: Link | None = None
        self._max_bytes = 0  # of a message, as far as it was learned from servers that do not say
        self._ready = False  # the link takes what is not urgent, too
        self._last_id = FIRST_CALL_ID - 1
        self._writers = Writers()

    async def call(self, command: Message, timeout: float, urgent: bool = False, write: Write | None = None) -> Message:
        """Sends ``command``, now or once there is a link, and returns its answer. Cancelled before it was sent, it is not."""
        answer: asyncio.Future[Message] = self._loop.create_future()

        def done(outcome: Message | HawserError) -> None:
            if answer.done():
                return
            if isinstance(outcome, HawserError):
                answer.set_exception(outcome)
            else:
                answer.set_result(outcome)

        call_id = self.start(command, timeout, done, self._link if urgent else None, urgent, write=write)
        try:
            return await answer
        finally:
            self._settle(call_id, HawserError("closed", 1000, "cancelled"))  # nothing, when it has ended

    async def stream(self, rpc: Message, timeout: float, trace: Message) -> AsyncGenerator[Message, None]:
        """The answers to an rpc, one after the other. Leaving the loop ends them at the service, too.

        The timeout is for the time until it is sent.
        """
        answers: asyncio.Queue[Message | HawserError] = asyncio.Queue(WINDOW + 1)  # and the end
        crowded = False  # one found no room: the server does not wait

        def add(answer: Message | HawserError) -> None:
            nonlocal crowded
            if answers.full():
                crowded = True
            else:
                answers.put_nowait(answer)

        call_id = self.start({**trace, "rpc": {**rpc, "stream": WINDOW}}, timeout, add, urgent=False, streams=True)
        taken = 0
        try:
            while True:
                answer = await answers.get()
                if crowded:
                    raise HawserError("server", 500, "the server sent more responses than the flow control window allows", False)
                if isinstance(answer, HawserError):
                    raise answer
                found: Message = answer.get("rpc", {})
                more = found.get("more", False)
                if more or "data" in found or "data_base64" in found:
                    yield found
                if not more:
                    return
                taken += 1
                if taken == WINDOW // 2:
                    self._steer(call_id, {"messages": taken})
                    taken = 0
        finally:
            self._steer(call_id, {"end": True})  # nothing, when it has ended
            self._settle(call_id, HawserError("closed", 1000, "cancelled"))

    def _steer(self, call_id: int, stream: Message) -> None:
        """Says how a stream goes on. There is no answer."""
        call = self._calls.get(call_id)
        if call and call.link:
            call.link.send(encode({"id": call_id, "stream": stream}))

    def start(
        self,
        command: Message,
        timeout: float,
        done: Done,
        by: Link | None = None,
        urgent: bool = True,
        streams: bool = False,
        write: Write | None = None,
    ) -> int:
        """The same with a callback, which is called once, before the message behind the answer is looked at.

        With ``by`` it goes out by that link, now. With ``streams`` the callback gets each answer. Returns
        the id of the call.
        """
        call_id = self._next_id()
        text = encode({"id": call_id, **command}, self._encoder)
        if write and (old := self._find_replaceable(write)):
            return self._replace(old, Call(call_id, text, done, timeout, old.timer, urgent, write=write))
        link = by or (self._link if self._ready and not self._queued and self._link and self._link.pace.take() else None)
        if full := self._overflow(link):
            done(full)
            return call_id
        call = Call(call_id, text, done, timeout, self._start_timer(call_id, timeout), urgent, streams, write=write)
        self._calls[call_id] = call
        self._queued += 1
        if link:
            self._send(call, link)
        return call_id

    def _find_replaceable(self, write: Write) -> Call | None:
        """Returns the last update of the same key if that is waiting, and both only set an ephemeral key."""
        for call in reversed(self._calls.values()) if write.disposable and self._queued else ():
            if call.write and call.write.channel == write.channel and call.write.keys & write.keys:
                return call if call.write.disposable and not call.link else None
        return None

    def _replace(self, old: Call, new: Call) -> int:
        """Gives ``new`` the place and the deadline of ``old``, so that neither the wait nor the number of callers grows without limit."""
        new.replaced = old.replaced
        new.replaced.append(old.done)
        new.timer = self._start_timer(new.id, new.timeout, old.timer.when())
        old.timer.cancel()
        self._calls = {call.id: call for call in (new if call is old else call for call in self._calls.values())}
        return new.id

    def attach(self, link: Link) -> None:
        """Urgent calls go out by ``link`` from now on."""
        self._link = link
        link.pace.more = lambda: self.flush() if self._ready and self._link is link else None

    def hold(self) -> None:
        """What is not urgent waits: another link is about to come."""
        self._ready = False

    def flush(self) -> None:
        """All others go out, too, as fast as they may; first those that wait, in the order of the calls."""
        link = self._link
        if not link:
            return
        self._ready = True
        for call in [call for call in self._calls.values() if not call.link] if self._queued else ():
            if not link.pace.take():
                return
            self._send(call, link)

    def detach(self, link: Link, error: HawserError) -> None:
        """``link`` is gone: calls without an answer end with ``error``, those not sent wait for the next one."""
        if link is self._link:
            self._link = None
            self._ready = False
        under = [call for call in self._calls.values() if call.link is link]
        if error.code == TOO_BIG and under:
            longest = max(under, key=lambda call: len(call.text))
            self._max_bytes = len(longest.text) - 1
            self._settle(longest.id, too_long(longest.text))
        for call in under:
            if call.write and call.write.writer and link.numbered and call.id in self._calls:
                call.write.lost, call.link = error, None
                self._queued += 1
            else:
                self._settle(call.id, error)
        self._drains.pop(link, None)
        if self._ready:  # the link was the old one of a move
            self.flush()

    def drain(self, link: Link, done: Callable[[], None]) -> None:
        """Calls ``done`` once nothing sent by ``link`` waits for an answer."""
        self._drains[link] = done
        self._drained(link)

    def end(self, error: HawserError) -> None:
        """Every call ends with ``error``."""
        for call_id in list(self._calls):
            self._settle(call_id, error)

    def answer(self, message: Message) -> None:
        """Takes an answer. Late and unknown ids are ignored."""
        call = self._calls.get(message["id"])
        if call and call.streams and message.get("rpc", {}).get("more"):
            call.answered = True
            return call.done(message)
        if call and call.link and call.write and call.write.writer and "updated" in message:
            call.link.numbered = bool(message["updated"].get("numbered"))  # the node may have been upgraded or rolled back in place
        self._settle(message["id"], server_error(message["error"]) if "error" in message else message)

    def repeat(self, call_id: int) -> bool:
        """The call was refused for the link's sake: it waits for another one. Returns whether it may."""
        call = self._calls.get(call_id)
        if not call or not call.link or call.urgent or call.answered:
            return False
        link, call.link = call.link, None
        self._queued += 1
        if call.streams:  # its timer was cancelled when it was sent
            call.timer = self._start_timer(call.id, call.timeout)
        self._drained(link)
        return True

    def _start_timer(self, call_id: int, timeout: float, deadline: float = 0) -> asyncio.TimerHandle:
        late = HawserError("timeout", 504, f"no response within {timeout:g} s", True)
        return self._loop.call_at(deadline or self._loop.time() + timeout, self._settle, call_id, late)

    def _send(self, call: Call, link: Link) -> None:
        """What the server would end the connection for ends only its call."""
        most = link.max_bytes or self._max_bytes
        text, write = call.text, call.write
        if write and write.lost and not link.numbered:
            return self._settle(call.id, write.lost)
        if write and not write.disposable:
            if not write.writer:
                self._writers.assign(write, (other.write for other in self._calls.values() if other.write))
            text = write.add_numbering(text)
        if most and len(text) > most:
            return self._settle(call.id, too_long(text, most))
        call.link = link
        self._queued -= 1
        if call.streams:
            call.timer.cancel()
        link.send(text)

    def _settle(self, call_id: int, outcome: Message | HawserError) -> None:
        call = self._calls.pop(call_id, None)
        if not call:
            return
        if not call.link:
            self._queued -= 1
        call.timer.cancel()
        if isinstance(outcome, HawserError):
            sent = bool(call.link or (call.write and call.write.lost))
            outcome = mark_not_sent(call.write.explain(outcome) if call.write else outcome, not sent)
        for done in (*call.replaced, call.done):
            done(outcome)
        if call.link:
            self._drained(call.link)

    def _drained(self, link: Link) -> None:
        if link in self._drains and not any(call.link is link for call in self._calls.values()):
            self._drains.pop(link)()

    def _overflow(self, link: Link | None) -> HawserError | None:
        if link:
            if link.buffered <= MAX_BUFFERED:
                return None
            why = f"the socket's send buffer already holds {MAX_BUFFERED} bytes"
        elif self._queued < MAX_QUEUE:
            return None
        elif self._ready:
            why = f"{MAX_QUEUE} commands are already waiting because of the server's rate limit (edge.rate_messages)"
        else:
            why = f"{MAX_QUEUE} commands are already waiting for a connection"
        return HawserError("queue_full", 429, f"not sent: {why}", True)

    def _next_id(self) -> int:
        while True:
            self._last_id = FIRST_CALL_ID if self._last_id >= MAX_ID else self._last_id + 1
            if self._last_id not in self._calls:
                return self._last_id


def too_long(text: bytes, most: int = 0) -> HawserError:
    limit = f"which exceeds the server's limit of {most}" if most else "which exceeds the server's limit"
    return usage_error(f"the message is {len(text)} bytes long, {limit} (edge.max_message_bytes)", 413)
