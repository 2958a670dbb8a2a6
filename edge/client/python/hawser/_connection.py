"""The connection of a client, over all its links."""

from __future__ import annotations

import asyncio
import logging
import random
from collections.abc import Callable, Coroutine
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from ._calls import Calls
from ._causes import CAUSES
from ._channels import Channels
from ._errors import HawserError, closed_error, user_changed_error
from ._groups import Groups
from ._link import SHUTDOWN, WELL, Link, Loss, loss_of, server_error
from ._race import Race
from ._renewals import Renewals
from ._route import Departure, Round, Route
from ._settings import BACKOFF_MAX, BACKOFF_MIN, FINISH_TIMEOUT, MAX_REFUSALS, SLOT_JITTER, STABLE, Settings, elsewhere
from ._tokens import Tokens, no_token_error
from ._types import Degraded, Limits, Session, State, StateChange
from ._way import Way
from ._websocket import explain
from ._wire import Message, data_of, limits_of

log: Final = logging.getLogger("hawser")

MOVED: Final = 4307
FORBIDDEN: Final = 4403
REPLACED: Final = 4409
KICKED: Final = 4410
"""Of a connection whose session was resumed by another one."""
SLOW_CONSUMER: Final = 4413
RATE_LIMITED: Final = 4429
TOKEN_EXPIRED: Final = 4401

FAILBACK_WITHIN: Final = 30.0
"""How long running calls may continue on the old link after a move that the server did not request, in seconds."""

MAX_STRAYS: Final = 3
"""How many stray attempts count: two clients that share a session must not take turns for ever."""

FREE_PLANNED_CLOSES: Final = 3
"""How many planned closes in a row reset the backoff. More than that without a stable connection are a server that flaps."""

WORKED: Final = STABLE / 10
"""A connection that has lasted for this many seconds resets the backoff if the network or a proxy cuts it."""

PEER_LOST: Final = 1006
"""The close codes up to this one come from the network or a proxy, and so do unknown codes."""

CONNECT_WITHIN: Final = 3.0
"""How long a subscription or a call may wait for ``connect`` without a warning, in seconds."""

START_TURNS: Final = 3
"""The turns of the loop that closing leaves to tasks that have not started. ``gather`` and ``wait_for`` within a task need one more each."""


class Goal(NamedTuple):
    """Where the server wants the session."""

    url: str
    within: float
    """The link that asked is closed after so many seconds."""
    node: str = ""
    round: Round | None = None
    """The remaining URLs of the previous move, if the client continues it, or of a move that the server did not request."""
    renewed: bool = False
    """The client repeats the move with a new token, because a node has refused the previous one."""


@dataclass
class Move:
    """A change to another node, which is make before break.

    The heir is the link that is to take over. Joined, it has resumed the session, which fences the link
    in use: that one can only deliver from then on. So a move that fails before leaves the link as it
    was; one that fails later takes it along.
    """

    goal: Goal
    round: Round
    heir: Link | None = None
    dialing: asyncio.Task[None] | None = None
    connected: Message = field(default_factory=lambda: {})
    joined: bool = False
    orphaned: bool = False
    """The link in use has ended meanwhile."""
    after: Goal | None = None
    """Where the heir is asked to go next."""


@dataclass
class Stall:
    """A link whose pong is late.

    Its node may be dead or merely overloaded, so the client keeps the link while it reconnects, and reports
    no state change. See "Heartbeat" in PROTOCOL.md.
    """

    link: Link
    error: HawserError
    attempt: int
    """The number of failures before the stall."""
    ended: bool = False
    """The link has ended since the current attempt sent connect."""


class Connection:
    """The states, and what leads from one to the next.

    ===================== ======================= =====================================
    state                 event                   next
    ===================== ======================= =====================================
    initialized           start                   connecting
    connecting            welcome                 connected
    connected             move                    connected, at another node if it works
    connecting, connected lost, advice retry      suspended
    connecting, connected lost, advice token      suspended; failed after MAX_REFUSALS
    connecting, connected lost, advice stop       failed
    suspended             the wait is over        connecting
    connecting, connected another user            suspended, unless the session is new
    any but failed        close                   closed
    ===================== ======================= =====================================
    """

    def __init__(self, settings: Settings, calls: Calls, channels: Channels) -> None:
        self._state: State = "initialized"
        self.session: Session | None = None
        self.degraded: Degraded = WELL
        self.group = 0
        self.closing = False
        """The application has closed the client, which may still be finishing its commands."""
        self._loop = asyncio.get_running_loop()
        self._settings = settings
        self._calls = calls
        self._channels = channels
        calls.spawn = channels.spawn = self._spawn
        self._tokens = Tokens(settings, self._spawn)
        calls.renewals = channels.renewals = Renewals(self._tokens)
        self.welcome = self._expect_welcome()
        """Done with the first welcome of the current user; with an exception when there will be none."""
        self._user: str | None = None  # whose commands are waiting; None if the next connection decides that
        self._has_token = False  # the connection has one
        self._link: Link | None = None
        self._move: Move | None = None
        self._stall: Stall | None = None
        self._limits: Limits | None = None  # of the last connection, until a link has pipelined with them
        self._restored: Link | None = None  # whose subscriptions have been answered
        self._held = False  # what is not urgent waits for the heir
        self._retired: dict[Link, asyncio.TimerHandle] = {}  # until nothing is left on them, at most for a timer
        self._closing: set[Link] = set()  # whose close is under way
        self._tasks: set[asyncio.Task[None]] = set()
        self._dialing: asyncio.Task[None] | None = None
        self._way = Way(settings, self._spawn)
        self._attempt = 0  # failed rounds and lost connections since the last stable connection
        self._planned = 0  # planned closes since then
        self._refusals = 0  # tokens refused since then
        self._slower = 0  # how often the rate of commands was too high since then
        self._strays = 0  # attempts that ended after they had asked to connect: a node may still take them for newer ones
        self._url = ""  # where the next attempt goes, by the server's word
        self._groups = Groups(settings, self._way, self._spawn)
        self._race: Race | None = None  # the newest attempt
        self._arrival: tuple[Move, float] | None = None  # the last move that joined, and when it expires
        self._blocked: str | None = None  # where a move could not go
        self._worked = False  # there was a welcome
        self._warned = ""  # that the log has, until the next welcome
        self._resume_token = ""
        self._retry: asyncio.TimerHandle | None = None
        self._stable: asyncio.TimerHandle | None = None
        self._detour: asyncio.TimerHandle | None = None
        self._reminder: asyncio.TimerHandle | None = None
        self._connected_at = 0.0
        self._retry_at = 0.0

    @property
    def state(self) -> State:
        """The state that the application sees."""
        return "connected" if self._stall else self._state

    def _expect_welcome(self) -> asyncio.Future[None]:
        welcome: asyncio.Future[None] = self._loop.create_future()
        welcome.add_done_callback(lambda welcome: welcome.cancelled() or welcome.exception())
        return welcome

    def expect_start(self) -> None:
        """Warns once if a subscription or a call keeps waiting for a client that has not been started."""
        if self.state == "initialized" and not self._reminder:
            text = 'a subscription or a call is waiting, but the client has not been started; use "async with hawser.connect(...)" or "await client.connect()"'
            self._reminder = self._loop.call_later(CONNECT_WITHIN, log.warning, text)

    def start(self) -> None:
        if self.state == "initialized":
            self._become("connecting", self._dial)

    async def finish(self) -> None:
        """Gives the unfinished commands time to finish, and then closes. Cancelled, it ends the sockets without a word."""
        try:
            for _ in range(START_TURNS):
                await asyncio.sleep(0)
            if self.state not in ("initialized", "closed", "failed") and self._calls.is_busy:
                self._tell(StateChange("closed", self.state, None, 0.0))
                self.closing = True
                await self._calls.finish(FINISH_TIMEOUT)
        except BaseException:
            self.close()
            self._abort()
            raise
        self.close()

    def close(self) -> None:
        """Ends all of it. What is left of the sockets is gone when wait_closed returns."""
        if self.state in ("closed", "failed"):
            return
        if self._stall and self._stall.ended:
            self._drop_stalled(self._stall)
            self._state = "connected"
        elif self._stall:
            self._resume_stalled(self._stall)  # in order to close it normally

        def end() -> None:
            self._give_up_move()
            self._detach(closed_error(), self._link)
            self._hang_up()
            self._end(None)

        self._become("closed", end)

    async def wait_closed(self) -> None:
        """Returns once nothing is left. Cancelled, it ends the sockets without a word."""
        try:
            # Without the task that runs this, when a token function closes the client.
            while left := [*(self._tasks - {asyncio.current_task()}), *(link.gone for link in self._closing)]:
                await asyncio.wait(left)
        except asyncio.CancelledError:
            self._abort()
            raise

    def _abort(self) -> None:
        for link in self._closing:
            link.abort()

    def _spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Starts a task that wait_closed waits for."""
        task = self._loop.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def _become(self, state: State, effects: Callable[[], object], error: HawserError | None = None, previous: State | None = None) -> None:
        """Changes the state, does what belongs to it, and then tells. ``previous`` is the state that the application last saw."""
        previous, self._state = previous or self.state, state
        if self._reminder:
            self._reminder.cancel()
        retry_in = effects()
        if not self._stall and state != previous:
            self._tell(StateChange(state, previous, error, retry_in if isinstance(retry_in, float) else 0.0))

    def _tell(self, change: StateChange) -> None:
        if self.closing:
            return
        state, previous, error, retry_in = change
        if self._settings.on_state:
            self._loop.call_soon(self._settings.on_state, change)
        if error and state == "suspended":
            # That a connection ends, and comes back at once, is no news.
            known = self._worked and previous == "connected" and error.code not in (SLOW_CONSUMER, RATE_LIMITED)
            level = logging.INFO if known else logging.DEBUG if str(error) == self._warned else logging.WARNING
            log.log(level, "%s (retrying in %.1f s)", error, retry_in)
            if not known:
                self._warned = str(error)
        elif error:  # failed: most often a call has it as its exception
            log.log(logging.WARNING if self._worked else logging.INFO, "%s (not retrying)", error)
        elif state == "connected" and self.session:
            log.log(logging.WARNING if self._warned else logging.INFO, "connected to node %s", self.session.node)
            self._warned = ""

    # Dialing.

    def _dial(self) -> None:
        url, self._url = self._url, ""
        self._link = None  # lost long ago
        self._dialing = self._spawn(self._open(url))

    @property
    def _route(self) -> Route:
        return self._groups.route_of(None)

    @property
    def _usual(self) -> str:
        """Where to go without a better address."""
        return self._route.usual

    async def _open(self, url: str) -> None:
        try:
            await self._way.rule_out_overload(self._route.urls)
            token = await self._tokens.get()
            if self._state != "connecting":
                return  # the token function has closed the client
            there = elsewhere(self._usual, url) if self._groups.begin_attempt() and url else None
            if there == self._blocked:  # the server repeats where a move could not go
                there = None
            self._blocked = None
            self._start_race(self._route.reconnect(there), token)
        except Exception as error:
            self._lost(loss_of_exception(error))

    def _start_race(self, round_: Round, token: str) -> None:
        self._race = Race(self._groups.route_of(round_), round_, lambda url: self._new_link(url, token, round_), self._close_link)
        self._race.start()

    def _choose(self, link: Link) -> None:
        """Makes ``link`` the one link of its attempt."""
        if self._move:
            self._move.heir = link
        else:
            self._link = link

    def _new_link(self, url: str, token: str, round_: Round) -> Link:
        hello: Message = {"client_name": self._settings.name, "client_version": self._settings.version}
        if token:
            hello["token"] = token
        # A failback omits the token, which would make the server close the old link before the new one is ready.
        if self._resume_token and round_.group is None:
            hello["resume_token"] = self._resume_token
        return Link(url, hello, self._groups.link_settings, self._slower, self, self._way.streams and not round_.upgrade)

    # What links tell.

    def opened(self, link: Link) -> None:
        assert self._race
        self._choose(link)
        self._race.opened(link)
        if self._move:
            # The link in use refuses what comes after the heir's connect, so it waits from here on.
            self._hold()
        elif self._limits and not (self._stall or self._settings.login or link.streams):
            # Only the first socket after a connection pipelines, so that a server that rejects the client receives the commands once.
            link.pipeline(self._limits)
            self._limits = None
            self._restore(link)

    def _hold(self) -> None:
        self._held = True
        self._calls.hold()
        self._channels.hold()

    def _release(self) -> None:
        held, self._held = self._held, False
        if held:
            self._calls.flush()
            self._channels.release()

    def welcomed(self, link: Link, connected: Message) -> None:
        assert self._race
        self._race.stop()
        if not self._check_user(link, connected):
            return
        if self._way.doubts and not link.streams:
            link.probe()
        if self._move and link is self._move.heir:
            return self._join(self._race, self._move, link, connected)
        quiet = bool(self._stall and connected.get("resumed"))  # as in a move; the application must learn of a new session
        if self._stall:
            self._drop_stalled(self._stall, tells=not quiet)
        self._route.record_connection(self._race.round, link.url, connected.get("node", ""))
        self._groups.reset(self._groups.current)
        self._worked = True
        self._resume_token = connected.get("resume_token", "")
        self._adopt(connected)
        if self.state == "connecting":
            self._become("connected", lambda: self._greet(link), previous="connected" if quiet else None)

    def stalled(self, link: Link, loss: Loss) -> bool:
        """Starts to reconnect beside the link. A move already provides another link."""
        if link is self._link and not self._move:
            log.info("%s (opening a second connection)", loss.error)
            self._stall = Stall(link, loss.error, self._attempt)
            self._way.lost(link, loss)
            self._route.record_silence(link.url, self.session.node if self.session else "")
            self._lost(loss)
            self._link = None
        return bool(self._stall and self._stall.link is link)

    def heard(self, link: Link) -> None:
        if self._stall and self._stall.link is link and not self._is_asking:
            self._resume_stalled(self._stall)

    def lost(self, link: Link, loss: Loss) -> None:
        self._await_end(link)
        if self._stall and self._stall.link is link:
            self._stall.ended = True
            if not self._is_asking:  # otherwise the new link has probably taken the session over
                self._drop_stalled(self._stall, tells=True)
            return
        race = None if link.welcome else self._race
        if race and not race.lost(link, loss):
            return log.info("%s (other URLs are still being tried)", loss.error)
        if link.unanswered:
            self._stray()
        if race:
            self._choose(link)
            self._bury(link, closed_error())  # it may have pipelined commands
            if link.streams:
                self._route.repeat(race.round, link.url)
        if race and race.round.group is None and not race.round.upgrade:  # otherwise the link in use and its transport stay
            loss = self._way.missed(link, loss, bool(race.round.queue) and not loss.floor)
        elif link.welcome and link in (self._link, self._move and self._move.heir):
            self._way.lost(link, loss)
        if loss.foreign and self._worked:  # mostly a proxy without its server
            loss = loss._replace(advice="retry")
        if loss.error.code == TOKEN_EXPIRED and self._tokens.absent:  # the application decides anew about a login by cookie
            loss = loss._replace(advice="retry")
        if loss.error.code == RATE_LIMITED:
            self._slower += 1
        if race:
            loss = race.end(self._groups.follow_redirect(race.round, loss))
            loss = loss._replace(offline=link.unreachable and not loss.more_urls)
            self._groups.record_failure(race.round, loss)
        if link is self._link:
            if link.silent and self.session:
                self._route.record_silence(link.url, self.session.node)
            self._lost(loss)
        elif self._move and link is self._move.heir:
            if (not link.is_open or loss.error.code == FORBIDDEN) and link.url == self._move.goal.url != self._usual:
                self._go_around(link.url, self._move.goal)
            self._heir_lost(loss)
        else:
            self._bury(link, moved_error() if loss.error.code == REPLACED else loss.error)

    def received(self, link: Link, message: Message) -> None:
        if message.get("id"):
            self._answered(link, message)
        elif "publication" in message:
            self._channels.deliver(link, message["publication"])
        elif "state" in message:
            self._channels.apply_state(link, message["state"])
        elif "direct" in message:
            if self._settings.on_direct:
                self._loop.call_soon(self._settings.on_direct, data_of(message["direct"]))
        elif message.get("subscribed", {}).get("grant"):
            self._channels.given(link, message["subscribed"])
        elif "subscribed" in message:
            self._channels.skipped(link, message["subscribed"])
        elif "unsubscribed" in message:
            self._channels.dropped(link, message["unsubscribed"])
        elif "move" in message:
            self._asked(link, message["move"])
        elif "join" in message:
            self._channels.attended(link, message["join"], True)
        elif "member" in message:
            self._channels.attended(link, message["member"], True)
        elif "leave" in message:
            self._channels.attended(link, message["leave"], False)
        elif "degraded" in message:
            said = message["degraded"]
            link.degraded = Degraded(True, said.get("reason", "")) if said.get("on") else WELL
            self._look_at(self._link)
            if blocks_delivery(link.degraded):
                self._move_on(link)
        elif "error" in message:
            log.info("error from the server: %s", server_error(message["error"]))

    def _answered(self, link: Link, message: Message) -> None:
        """A call that was not done because the session has a newer connection is done there.

        An application's own 409 is never temporary.
        """
        error = message.get("error")
        if not error or error.get("code") != 409 or not error.get("temporary") or not self._calls.repeat(message["id"]):
            return self._calls.answer(message)
        if self._held:
            return
        if link is not self._link:
            return self._calls.flush()
        # The move has failed here, but not for the server: the link is of no more use.
        link.fail(HawserError("disconnected", 1006, "disconnected: the session has moved", True))

    # Users.

    def _check_user(self, link: Link, connected: Message) -> bool:
        """Handles a connection of another user, and reports whether the client continues on it."""
        # After a login by rpc, an older node does not name the user.
        user = connected["user"] = connected.get("user") or (self._user if self._settings.login else "") or ""
        continues = True
        if self._user not in (None, user):
            continues = not self._move and not connected.get("resumed")  # the new user must not continue the session
            self._change_user(link.token, restart=not continues)
        self._user = user
        return continues

    def _change_user(self, token: str, restart: bool) -> None:
        """Ends the commands and the session of the previous user. With ``restart``, the client connects again with ``token``."""
        error = user_changed_error()
        log.info("%s", error)
        if self._settings.on_user_change and self._user is not None:
            self._loop.call_soon(self._settings.on_user_change, self._user)
        self._user = self.session = None
        self._resume_token = ""
        self._tokens.switch_user(token)
        self._calls.end_user(error)
        for link in list(self._retired):
            self._close_link(link)
            self._bury(link, error)
        if restart:
            self._become("suspended", lambda: self._restart(error))
        self._channels.forget_user()

    def _restart(self, error: HawserError) -> None:
        """Closes all links, and dials again at once."""
        if self._stall:
            self._drop_stalled(self._stall)
        self._give_up_move()
        self._detach(error, self._link)
        self._hang_up()
        self._link, self._limits, self._url = None, None, ""
        self._route.end_round()
        if self.welcome.done():
            self.welcome = self._expect_welcome()
        self._retry = self._loop.call_later(0, lambda: self._become("connecting", self._dial))

    async def _present(self, token: str) -> float:
        """Presents a token, and returns its life in seconds. An empty token is a logout."""
        if not token:
            if not self._has_token:
                raise no_token_error()
            self._change_user(token, restart=True)
            return 0.0
        result: asyncio.Future[Message | HawserError] = self._loop.create_future()

        # This must not wait for the caller, who may be cancelled, and the waiting commands would be sent in the meantime.
        def done(outcome: Message | HawserError) -> None:
            if not isinstance(outcome, HawserError):
                self._has_token = True
            elif outcome.kind == "server" and outcome.code == 403:
                self._change_user(token, restart=True)
                outcome = {}
            if not result.done():
                result.set_result(outcome)

        self._calls.refresh(token, self._settings.command_timeout, done, now=not self._held)
        answer = await result
        if isinstance(answer, HawserError):
            raise answer
        return float(answer.get("refreshed", {}).get("expires_ms", 0)) / 1000

    # Stalls.

    @property
    def _is_asking(self) -> bool:
        """Whether an attempt has sent connect, which takes the session over."""
        return self._state == "connecting" and self._link is not None

    def _resume_stalled(self, stall: Stall) -> None:
        """Ends the attempt in progress, and goes on with the stalled link."""
        self._stop_dialing()
        if self._is_asking and self._link:
            self._close_link(self._link)
        self._stall, self._link, self._state, self._attempt, self._url = None, stall.link, "connected", stall.attempt, ""
        self._route.end_round()
        self._groups.reset(self.group)
        self._route.record_connection(Round([]), stall.link.url, self.session.node if self.session else "")
        self._way.use(stall.link, self._upgrade)
        self._watch()
        if not stall.link.silent:
            self._release()

    def _drop_stalled(self, stall: Stall, tells: bool = False) -> None:
        """Gives the stalled link up. If ``tells`` is true, the application learns of the states that the stall has hidden."""
        self._stall = None
        self._detach(stall.error, stall.link)
        stall.link.abort()  # a close frame would end the session if it reached the node before the takeover
        self._await_end(stall.link)
        if tells:
            self._tell(StateChange("suspended", "connected", stall.error, max(0.0, self._retry_at - self._loop.time())))
        if tells and self._state == "connecting":
            self._tell(StateChange("connecting", "suspended", None, 0.0))

    # Connected.

    def _restore(self, link: Link) -> None:
        """Subscriptions first: an application that published while offline wants to see it come back."""

        def settled() -> None:
            self._restored = link
            if self._link is link and not self._held:
                self._calls.flush()

        self._channels.attach(link, settled)

    def _greet(self, link: Link) -> None:
        self._connected_at = self._loop.time()
        self._way.use(link, self._upgrade)
        self._calls.attach(link)
        self._look_at(link)
        if not link.pipelined:
            self._restore(link)
        elif self._restored is link:
            self._calls.flush()
        self._watch()
        if not self.welcome.done():
            self.welcome.set_result(None)

    def _adopt(self, connected: Message) -> None:
        """Takes what the server says of session and token."""
        self.session = Session(
            connected.get("session", ""),
            connected.get("node", ""),
            connected.get("user", ""),
            connected.get("resumed", False),
            limits_of(connected.get("limits")),
        )
        self._limits = self.session.limits

        if self.group != self._groups.current:
            self.group = self._groups.current
            log.info("connected to URL group %d", self.group)
            if self._settings.on_group:
                self._loop.call_soon(self._settings.on_group, self.group)
        self._groups.monitor(bool(self._link and self._link.streams), self._fail_back)
        self._has_token = bool(self._link and self._link.token)
        self._tokens.watch(connected.get("expires_ms", 0) / 1000, lambda token: self._present(token))  # Tokens tells connections apart by it

    def forget_token(self) -> None:
        """Makes the next attempt fetch a new token."""
        self._tokens.refuse()

    async def refresh_token(self) -> None:
        """Implements ``Client.refresh_token``."""
        async with self._tokens.replacing:
            await self._tokens.replace()
        await asyncio.shield(self.welcome)

    def _look_at(self, link: Link | None) -> None:
        """Tells what the node of the link in use says of itself, once for each change."""
        now = link.degraded if link else WELL
        if now == self.degraded:
            return
        self.degraded = now
        log.warning(f"the node cannot deliver publications ({now.reason})" if now.on else "publication delivery has resumed")
        if self._settings.on_degraded:
            self._loop.call_soon(self._settings.on_degraded, now)

    def _watch(self) -> None:
        """Waits for the connection to be stable, from now on."""
        if self._stable:
            self._stable.cancel()
        self._stable = self._loop.call_later(STABLE, self._is_stable)

    def _is_stable(self) -> None:
        self._attempt = self._planned = self._refusals = self._slower = self._strays = 0

    def _stray(self) -> None:
        """A node may still read that connect, which makes it the newer connection, however long this one has been there."""
        self._strays = min(self._strays + 1, MAX_STRAYS)
        if self._state == "connected":
            self._watch()

    # Moves.

    def _asked(self, link: Link, wire: Message) -> None:
        """A place that cannot be used is ignored: the server closes the link when it must."""
        url = elsewhere(self._usual, wire["url"]) if wire.get("url") else ""
        if url is None or self._state != "connected":
            return
        self._request_move(link, Goal(url, wire.get("within_ms", 0) / 1000, wire.get("node", "")))

    def _request_move(self, link: Link, goal: Goal) -> None:
        if self._move and link is self._move.heir:
            self._move.after = goal
        elif link is self._link:
            self._begin_move(goal)

    def _fail_back(self, round_: Round) -> None:
        if not self._move:
            self._begin_move(Goal("", FAILBACK_WITHIN, round=round_))

    def _upgrade(self, url: str) -> None:
        """Replaces the HTTP stream with a WebSocket. This is a move, so the stream stays in use if the WebSocket fails."""
        if not self._move:
            self._begin_move(Goal("", FAILBACK_WITHIN, round=Round([url], Departure(url, "", False), upgrade=True)))

    def _move_on(self, link: Link) -> None:
        """Continues the move that opened ``link`` with its remaining URLs.

        It has reached the node that the client is to leave, or a degraded one. The older link is fenced
        by now, so ``link`` takes over first.
        """
        if not self._arrival:
            return
        move, until = self._arrival
        if link is move.heir and move.round.queue and self._loop.time() < until:
            self._request_move(link, move.goal._replace(round=move.round))

    def _begin_move(self, goal: Goal) -> None:
        """Begins a move, or another one in place of one that has not joined yet."""
        if self._state != "connected":
            return
        running = self._move
        if running and (running.joined or running.orphaned or running.goal.url == goal.url):
            return
        if running and (running.round.group is not None or running.round.upgrade):
            return
        self._give_up_move()
        self._arrival = None
        move = self._move = Move(goal, goal.round or self._plan_move(goal))
        move.dialing = self._spawn(self._shift(move))

    def _plan_move(self, goal: Goal) -> Round:
        self._stop_detour()
        url, node = self._link.url if self._link else self._usual, self.session.node if self.session else ""
        return self._route.plan_move(Departure(url, node, blocks_delivery(self.degraded)), goal.url, goal.node)

    async def _shift(self, move: Move) -> None:
        """Dials the heir."""
        try:
            await self._way.rule_out_overload(list(move.round.queue))
            token = await self._tokens.get()
            if self._move is move:
                self._start_race(move.round, token)
        except Exception as error:
            self._heir_lost(loss_of_exception(error))

    def _join(self, race: Race, move: Move, heir: Link, connected: Message) -> None:
        """The heir has resumed the session, and catches up."""
        if move.round.group is not None:
            self._groups.reset(move.round.group)
        elif self._resume_token and not connected.get("resumed"):
            self._close_link(heir)
            loss = loss_of(HawserError("disconnected", 1006, "the other node did not resume the session", True))
            race.lost(heir, loss)
            return self._heir_lost(race.end(loss))
        self._resume_token = connected.get("resume_token", "")
        move.joined = True
        move.connected = connected
        node = connected.get("node", "")
        self._route.record_connection(move.round, heir.url, node)
        self._stop_detour()
        self._arrival = move, self._loop.time() + move.goal.within
        if move.round.departure and node == move.round.departure.node != move.goal.node:
            self._move_on(heir)
        self._channels.attach(heir, lambda: self._inherit(move, heir))
        if not self._link:
            self._inherit(move, heir)

    def _inherit(self, move: Move, heir: Link) -> None:
        """The heir is the link from here on."""
        if self._move is not move:
            return
        former, self._link, self._move = self._link, heir, None
        self._look_at(heir)
        self._held = False
        self._way.use(heir, self._upgrade)
        self._calls.attach(heir)
        self._calls.flush()
        self._adopt(move.connected)
        log.info("moved to node %s", move.connected.get("node", ""))
        if former:
            self._retire(former, move.goal.within)
        if move.after:
            self._begin_move(move.after)

    def _heir_lost(self, loss: Loss) -> None:
        move, self._move = self._move, None
        if not move:
            return
        if move.joined or move.orphaned or loss.error.code == KICKED:  # the old node may be cut off, and not know of the kick
            return self._lost(loss, fenced=True)
        self._release()  # the link is as before
        needs_token = loss.advice == "token" and self._tokens.renewable  # an open connection outlives the key that signed its token
        if needs_token:
            self._tokens.refuse()
        if needs_token and not move.goal.renewed and move.round.group is None and not move.round.upgrade:
            self._begin_move(move.goal._replace(round=None, renewed=True))
        elif loss.more_urls:
            self._begin_move(move.goal._replace(round=move.round))

    def _give_up_move(self) -> None:
        move, self._move = self._move, None
        if not move:
            return
        if move.dialing:
            move.dialing.cancel()
        if self._race:
            self._race.stop()
        if move.heir:
            if move.heir.unanswered:
                self._stray()
            self._close_link(move.heir)
            self._bury(move.heir, moved_error())

    def _go_around(self, blocked: str, goal: Goal) -> None:
        """A move cannot go where the server wants it: a firewall knows the usual place only.

        From there any node passes the session on to its new home, so the move goes that way, a little later.
        """
        self._blocked = blocked
        seconds = goal.within * (0.4 + 0.3 * random.random())
        self._detour = self._loop.call_later(seconds, lambda: self._begin_move(Goal(self._usual, goal.within, goal.node)))

    def _stop_detour(self) -> None:
        if self._detour:
            self._detour.cancel()

    def _retire(self, link: Link, most: float) -> None:
        """Closes the link taken over from, once it has no channel and no call: the server would do so after within_ms."""

        def close() -> None:
            if link in self._retired:
                self._close_link(link)
                self._bury(link, moved_error())

        self._retired[link] = self._loop.call_later(most, close)
        self._channels.drain(link, lambda: self._calls.drain(link, close))

    # Losses.

    def _lost(self, loss: Loss, fenced: bool = False) -> None:
        """The link in use has ended, or an attempt has. ``fenced``: the heir has, and the link is of no more use."""
        advice, error, floor, url = loss.advice, loss.error, loss.floor, loss.url
        if self._state not in ("connecting", "connected"):
            return
        move = self._move
        # A move is the best way back there is. Nor does replaced mean anything once the heir was
        # answered: that is what replaced the link. A node does not expect a continued move or the
        # return to WebSockets, so its replaced can arrive before that response.
        if move and (advice != "stop" or ((move.joined or (move.goal.round and move.round.group is None)) and error.code == REPLACED)):
            move.orphaned = True
            if self._link:
                self._bury(self._link, moved_error() if error.code == REPLACED else error)
            self._link = None
            if move.joined and move.heir:
                self._inherit(move, move.heir)
            return
        connected = self._state == "connected"
        if connected and error.code == TOKEN_EXPIRED and self._tokens.unexpired:  # the backend has demanded a new token
            self._refusals = 0
        if advice == "token":
            self._refusals += 1
        hopeless = advice == "token" and (not self._tokens.renewable or self._refusals >= MAX_REFUSALS)
        # Replaced means to stop, unless it may have been by an attempt of our own: a node that was
        # frozen, or cut off, reads its connect long after this client has gone elsewhere. Each attempt
        # is forgiven once: another client replaces this one again.
        forgiven = self._strays > 0 and error.code == REPLACED
        if forgiven:
            self._strays -= 1
            error = HawserError(error.kind, error.code, error.message, True)  # the client reconnects
        if connected and error.code in (SHUTDOWN, MOVED):
            self._planned += 1
            if self._planned <= FREE_PLANNED_CLOSES:
                self._attempt = 0
        is_cut = error.code <= PEER_LOST or error.code not in CAUSES
        if connected and is_cut and self._loop.time() - self._connected_at >= WORKED:
            self._attempt = 0
        attempt = self._attempt
        same_round = not connected and loss.more_urls
        if not same_round:
            self._attempt += 1
        self._url = url

        def leave() -> None:
            self._give_up_move()
            if connected and self._stall:
                self._hold()
            elif connected:
                self._detach(error, self._link)
            if fenced:
                self._hang_up()
                for link in list(self._retired):
                    self._bury(link, moved_error())
            if advice == "token":
                self._tokens.discard()

        def fail() -> None:
            leave()
            self._end(error)

        def wait() -> float:
            leave()
            first = same_round or (connected and attempt == 0 and advice == "retry" and not floor)
            seconds = retry_after(attempt, floor, first, slot=not connected and floor > 0, spent=loss.spent)
            seconds = self._groups.plan_retry(floor, seconds)
            self._retry_at = self._loop.time() + seconds
            self._retry = self._loop.call_later(seconds, lambda: self._become("connecting", self._dial))
            return seconds

        fails, previous = hopeless or (advice == "stop" and not forgiven), self.state
        if self._stall and (fails or self._stall.ended or loss.offline):
            self._drop_stalled(self._stall)
        if fails:
            self._become("failed", fail, error, previous)
        elif self._stall and not self._stall.link.silent:
            leave()
            self._link = None
            self._resume_stalled(self._stall)
        else:
            self._become("suspended", wait, error, previous)

    def _detach(self, error: HawserError, link: Link | None) -> None:
        if self._stable:
            self._stable.cancel()
        self._stop_detour()
        self._way.stop()
        self._groups.stop()
        self._tokens.pause()
        self._look_at(None)
        self._held = False
        if link:
            self._bury(link, error)

    def _stop_dialing(self) -> None:
        for task in (self._dialing, self._retry):
            if task:
                task.cancel()
        if self._race:
            self._race.stop()

    def _hang_up(self) -> None:
        self._stop_dialing()
        for link in [*self._retired, *([self._link] if self._link else [])]:
            self._close_link(link)

    def _end(self, error: HawserError | None) -> None:
        """For good; without an error by the application's own wish."""
        self._hang_up()
        self._link = self.session = None
        self._calls.end(error or closed_error())
        self._channels.end(error)
        for link in list(self._retired):
            self._bury(link, error or closed_error())
        if not self.welcome.done():
            self.welcome.set_exception(error or closed_error())

    def _bury(self, link: Link, error: HawserError) -> None:
        """A link is gone, and what it was to answer or to deliver."""
        timer = self._retired.pop(link, None)
        if timer:
            timer.cancel()
        self._channels.detach(link)
        self._calls.detach(link, error)

    def _close_link(self, link: Link) -> None:
        link.close()
        self._await_end(link)

    def _await_end(self, link: Link) -> None:
        if not link.gone.done() and link not in self._closing:
            self._closing.add(link)
            link.gone.add_done_callback(lambda _: self._closing.discard(link))


def blocks_delivery(state: Degraded) -> bool:
    """Whether another node may serve the client better. The reasons "history" and "region" apply to the whole cluster, and "link" ends by itself."""
    return state.on and state.reason not in ("history", "region", "link")


def moved_error() -> HawserError:
    """Ends the calls and streams that are still running on a connection that a move has replaced."""
    message = "disconnected: the session moved to another node before the call finished; the call may or may not have been executed"
    return HawserError("disconnected", MOVED, message, True)


def loss_of_exception(error: Exception) -> Loss:
    """Converts an exception of an attempt to connect. An unexpected exception is logged with its traceback."""
    if isinstance(error, HawserError):
        return loss_of(error)
    return loss_of(HawserError("disconnected", 1006, f"could not connect: {explain(error)}", True))


def retry_after(attempt: int, floor: float, first: bool, slot: bool, spent: float = 0.0) -> float:
    """How long to wait before retry number ``attempt`` (0 is the first), in seconds.

    Full jitter on top of what the server asked for, as a crowd would otherwise come back in one
    instant. The first retry of a connection that had worked does not wait, as a single drop is the usual
    case. ``slot``: a node that takes no connection now gives each client a time of its own, which jitter
    would only take from another one; but one that says the same short time again and again gets the
    growing waits. ``spent``, the duration of the failed attempt, replaces up to half of the backoff.
    """
    ceiling = min(BACKOFF_MAX, BACKOFF_MIN * 2 ** min(attempt, 30))
    if first:
        ceiling = 0.0
    elif slot and floor >= ceiling:
        ceiling = SLOT_JITTER
    else:
        ceiling = max(ceiling - spent, ceiling / 2)
    return floor + random.random() * float(ceiling)
