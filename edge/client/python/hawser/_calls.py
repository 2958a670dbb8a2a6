"""Commands and their answers."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import AsyncGenerator, Callable, Coroutine
from typing import Any

from ._call import Call, Done
from ._encoding import Encoder
from ._errors import HawserError, mark_not_sent, usage_error
from ._lane import Lane
from ._link import FIRST_CALL_ID, TOO_BIG, Link, server_error
from ._renewals import Renewals
from ._settings import MAX_BUFFERED, MAX_QUEUE
from ._wire import Message, encode
from ._writes import TOO_EARLY, Numbering, Write

MAX_ID = 2**32 - 1  # uint32 in client.proto

WINDOW = 64
"""Answers of a stream that the server may send ahead of the loop that reads them. Beyond it the service waits."""


class Calls:
    """Until a link is ready, and while the rate of its server is used up, commands wait in a queue.

    It has room for MAX_QUEUE; what goes beyond is refused with ``queue_full``. Urgent ones, which the
    client makes itself, overtake the queue once there is a link. Each call ends within its timeout.

    The calls of one channel also wait for each other, for a subscribe and for a new token; see "Waiting
    commands" in PROTOCOL.md. Those would otherwise be in the socket's buffer, so they have as much room.
    """

    def __init__(self, encoder: Encoder | None = None) -> None:
        self.renewals: Renewals
        """Set by the connection, as is ``spawn``."""
        self.spawn: Callable[[Coroutine[Any, Any, None]], asyncio.Task[None]]
        self.is_subscribing: Callable[[str], bool] = lambda channel: False
        """Reports whether a subscribe is under way that the channel's calls must follow."""
        self._encoder = encoder
        self._loop = asyncio.get_running_loop()
        self._calls: dict[int, Call] = {}  # in the order of the calls
        self._drains: dict[Link, Callable[[], None]] = {}  # links that wait for their last answer
        self._lanes: dict[str, Lane] = {}  # of the channels that have unfinished calls
        self.awaited_tokens = 0
        """The requests for a new token that were made offline. Commands wait for them, because the token may be another user's."""
        self._refreshes: set[Call] = set()  # that were sent and are unanswered
        self._renewing: set[asyncio.Task[None]] = set()
        self._queued = 0  # calls not sent yet
        self._queued_bytes = 0
        self._throttled = False  # the queue waits for the server's rate
        self._resuming = False  # a flush is scheduled
        self._finished: asyncio.Future[None] | None = None  # while closing waits
        self._orders = itertools.count()
        self._link: Link | None = None
        self._max_bytes = 0  # of a message, as far as it was learned from servers that do not say
        self._ready = False  # the link takes what is not urgent, too
        self._last_id = FIRST_CALL_ID - 1
        self._numbering = Numbering()

    @property
    def is_busy(self) -> bool:
        """Whether a call is unfinished that closing waits for."""
        return any(call.delays_close for call in self._calls.values())

    async def finish(self, timeout: float) -> None:
        """Waits until ``is_busy`` is false, for at most ``timeout`` seconds."""
        if self.is_busy:
            self._finished = self._finished or self._loop.create_future()
            await asyncio.wait([self._finished], timeout=timeout)

    async def call(self, command: Message, timeout: float, urgent: bool = False, channel: str = "", write: Write | None = None) -> Message:
        """Sends ``command``, now or once there is a link, and returns its answer. Cancelled before it was sent, it is not."""
        answer: asyncio.Future[Message] = self._loop.create_future()

        def done(outcome: Message | HawserError) -> None:
            if answer.done():
                return
            if isinstance(outcome, HawserError):
                answer.set_exception(outcome)
            else:
                answer.set_result(outcome)

        call_id = self.start(command, timeout, done, self._link if urgent else None, urgent, channel=channel, write=write)
        try:
            return await answer
        finally:
            self._settle(call_id, HawserError("closed", 1000, "cancelled"))  # nothing, when it has ended

    def refresh(self, token: str, timeout: float, done: Done, now: bool) -> None:
        """Presents a connection token. Unless ``now`` is true, it waits for the next link like the application's calls."""
        self.start({"refresh": {"token": token}}, timeout, done, self._link if now else None)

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
        channel: str = "",
        write: Write | None = None,
    ) -> int:
        """The same with a callback, which is called once, before the message behind the answer is looked at.

        With ``by`` it goes out by that link, now. With ``streams`` the callback gets each answer. Returns
        the id of the call.
        """
        call_id = self._next_id()
        text = encode({"id": call_id, **command}, self._encoder)
        refreshes = "refresh" in command and "channel" not in command["refresh"]
        call = Call(call_id, next(self._orders), text, done, timeout, urgent, streams, channel, write, "publish" in command, refreshes, "ping" in command)
        if write and (lane := self._lanes.get(channel)) and (old := lane.find_replaceable(write)):
            return self._replace(old, call)
        link = by or self._take_turn(call)
        if not refreshes and (full := self._overflow(link)):
            done(full)
            return call_id
        self._start_timer(call)
        self._calls[call_id] = call
        if channel and channel not in self._lanes:
            self._lanes[channel] = Lane()
        self._enqueue(call)
        if link:
            self._send(call, link)
        return call_id

    def _take_turn(self, call: Call) -> Link | None:
        """Returns the link if a new call may be sent at once."""
        link = self._link
        is_behind = self._queued and (self._throttled or self._resuming)
        if not link or not self._ready or is_behind or not self._may_send(call, link):
            return None
        self._throttled = not link.pace.take()
        return None if self._throttled else link

    def _may_send(self, call: Call, link: Link) -> bool:
        if self._refreshes and any(refresh.link is link for refresh in self._refreshes):
            return False  # the token, and even the user, of a command that follows a refresh is uncertain
        if self.awaited_tokens and not (call.refreshes or call.pings):
            return False
        if not call.channel:
            return True
        lane = self._lanes.get(call.channel)
        return (not lane or lane.admits(call, link)) and (call.write is not None or not self.is_subscribing(call.channel))

    def _replace(self, old: Call, new: Call) -> int:
        """Gives ``new`` the place and the deadline of ``old``, so that neither the wait nor the number of callers grows without limit."""
        new.order, new.replaced = old.order, old.replaced
        new.replaced.append(old.done)
        self._start_timer(new, old.timer.when())
        old.timer.cancel()
        self._calls = {call.id: call for call in (new if call is old else call for call in self._calls.values())}
        self._unlist(old)
        self._enqueue(new)
        self.resume_soon()  # the old one may have been waiting for a token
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
        self._ready, self._throttled = True, False
        for call in [call for call in self._calls.values() if not call.link] if self._queued else ():
            if not self._may_send(call, link):
                continue
            if not link.pace.take():
                self._throttled = True
                return
            self._send(call, link)

    def resume_soon(self) -> None:
        """Sends what may no longer have to wait, in the next turn of the loop. A throttled queue waits for the pace instead."""
        if self._queued and self._ready and not self._resuming and not self._throttled:
            self._resuming = True
            self._loop.call_soon(self._resume)

    def _resume(self) -> None:
        self._resuming = False
        if self._ready:
            self.flush()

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
                call.write.lost = error
                self._take_back(call)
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
        self.end_user(error)
        for call_id in list(self._calls):
            self._settle(call_id, error)

    def end_user(self, error: HawserError) -> None:
        """The calls of the current user end with ``error``. Those that the client has sent for its subscriptions end with their link."""
        self._ready = False
        self._numbering = Numbering()
        for task in self._renewing:
            task.cancel()
        for call in list(self._calls.values()):
            if not call.urgent or not call.link or call.refreshes:
                self._settle(call.id, error)

    def answer(self, message: Message) -> None:
        """Takes an answer. Late and unknown ids are ignored."""
        call = self._calls.get(message["id"])
        if not call or not call.link:
            return
        if call.streams and message.get("rpc", {}).get("more"):
            call.answered = True
            return call.done(message)
        if "error" in message:
            return self._handle_error(call, server_error(message["error"]))
        if call.write and call.write.writer and "updated" in message:
            call.link.numbered = bool(message["updated"].get("numbered"))  # the node may have been upgraded or rolled back in place
            self._lanes[call.channel].window += 1
        if call.refusal:
            self.renewals.forget_denial(call.channel)
        self._settle(call.id, message)

    def _handle_error(self, call: Call, error: HawserError) -> None:
        """Decides whether a call gets another attempt. An rpc never does, because its backend may have acted."""
        if call.write and call.write.after and error.code == TOO_EARLY:
            self._lanes[call.channel].window = 1
            self.repeat(call.id)
        elif call.channel and not call.refusal and not call.overtaken and self.renewals.may_help(error):
            call.refusal, call.renewing = error, True
            task = self.spawn(self._renew(call, error))
            self._renewing.add(task)
            task.add_done_callback(self._renewing.discard)
            self.repeat(call.id)
        else:
            self._settle(call.id, error)

    async def _renew(self, call: Call, refusal: HawserError) -> None:
        """It continues if the call is cancelled, because other calls may share its token."""
        if await self.renewals.renew(call.channel, call.mark, refusal):
            call.renewing = False
            self.resume_soon()
        else:
            self._settle(call.id, refusal)

    def repeat(self, call_id: int) -> bool:
        """The server has not executed the call, so it waits in its old place. Returns whether it may."""
        call = self._calls.get(call_id)
        if not call or not call.link or (call.urgent and not call.refreshes) or call.answered:
            return False
        link = call.link
        self._take_back(call)
        if call.streams:  # its timer was cancelled when it was sent
            self._start_timer(call)
        self._drained(link)
        return True

    def _take_back(self, call: Call) -> None:
        self._unlist(call)
        call.link = None
        self._enqueue(call)
        self.resume_soon()

    def _enqueue(self, call: Call) -> None:
        self._queued += 1
        self._queued_bytes += len(call.text)
        if call.channel:
            self._lanes[call.channel].add_waiting(call)

    def _unlist(self, call: Call) -> None:
        """Takes a call out of the waiting calls, or out of the sent ones."""
        if call.link:
            self._refreshes.discard(call)
        else:
            self._queued -= 1
            self._queued_bytes -= len(call.text)
        if lane := self._lanes.get(call.channel):
            (lane.sent if call.link else lane.waiting).remove(call)

    def _start_timer(self, call: Call, deadline: float = 0) -> None:
        call.timer = self._loop.call_at(deadline or self._loop.time() + call.timeout, self._time_out, call.id)

    def _time_out(self, call_id: int) -> None:
        call = self._calls[call_id]
        refusal = None if call.link else call.refusal
        self._settle(call_id, refusal or HawserError("timeout", 504, f"no response within {call.timeout:g} s", True))

    def _send(self, call: Call, link: Link) -> None:
        """What the server would end the connection for ends only its call."""
        most = link.max_bytes or self._max_bytes
        text, write, lane = call.text, call.write, self._lanes.get(call.channel)
        if write and write.lost and not link.numbered:
            return self._settle(call.id, write.lost)
        if write and lane and not write.disposable:
            self._numbering.assign(write, lane.find_predecessor())
            text = write.add_numbering(text)
        if most and len(text) > most:
            return self._settle(call.id, too_long(text, most))
        self._unlist(call)
        call.link = link
        if lane:
            lane.sent.append(call)
            call.mark = self.renewals.mark()
        elif call.refreshes:
            self._refreshes.add(call)
        elif call.streams:
            call.timer.cancel()
        link.send(text)

    def _settle(self, call_id: int, outcome: Message | HawserError) -> None:
        call = self._calls.pop(call_id, None)
        if not call:
            return
        self._unlist(call)
        call.timer.cancel()
        if call.channel:
            self._leave_lane(call, outcome)
        if isinstance(outcome, HawserError):
            sent = bool(call.link or (call.write and call.write.lost)) or outcome is call.refusal
            outcome = mark_not_sent(call.write.explain(outcome) if call.write else outcome, not sent)
        for done in (*call.replaced, call.done):
            done(outcome)
        if call.link:
            self._drained(call.link)
        self.resume_soon()
        if self._finished and not self._finished.done() and not self.is_busy:
            self._finished.set_result(None)

    def _leave_lane(self, call: Call, outcome: Message | HawserError) -> None:
        """If a write may have taken effect, the earlier ones of its channel get no second attempt after error 403."""
        lane = self._lanes[call.channel]
        is_rejected = isinstance(outcome, HawserError) and outcome.kind == "server" and outcome.code < 500
        if not lane.sent and not lane.waiting:
            del self._lanes[call.channel]
        elif call.link and (call.publishes or call.write) and not is_rejected:
            for earlier in lane.find_overtaken(call):
                earlier.overtaken = True
                if earlier.refusal and not earlier.link:
                    self._settle(earlier.id, earlier.refusal)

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
        elif self._ready and not self._throttled:
            if self._queued_bytes <= MAX_BUFFERED:
                return None
            why = f"{MAX_BUFFERED} bytes of commands are already waiting for an earlier command or a new token"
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
