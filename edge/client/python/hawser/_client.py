"""The client."""

from __future__ import annotations

import asyncio
import ssl as tls
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterable, Mapping, Sequence
from types import TracebackType
from typing import Any, Literal, cast

from ._arguments import check_callback, check_integer, check_position, check_seconds, check_text, invalid_argument, list_values
from ._calls import Calls
from ._channels import Channels, explained
from ._commands import build_history, build_tags, build_trace
from ._connection import Connection
from ._encoding import Encoder
from ._errors import HawserError, closed_error, mark_not_sent, usage_error
from ._login import Login
from ._member import encode_member
from ._permit import Permit, SubscriptionToken
from ._presence import Attendance, Ears
from ._settings import VERSION, Settings, Token, urls_of
from ._shared import SharedState, Watcher
from ._subscription import ALL, Feed, Subscription
from ._tags import compile_filter
from ._types import Degraded, Filter, Page, Position, Presence, Recover, Session, State, StateChange, TagValues
from ._update import Condition, build_update, read_position
from ._wire import NOTHING, Message, data_of, page_of, payload, position_of, presence_of
from ._writes import Write, prepare_write
from .ops import Operation


class Client:
    """Keeps one connection up, and all that goes through it. ``connect`` makes it.

    Commands wait for a connection, at most their timeout; subscriptions survive it.
    """

    def __init__(self, settings: Settings) -> None:
        settings.check()
        try:
            self._loop = asyncio.get_running_loop()
        except RuntimeError:
            raise usage_error("connect: must be called from a coroutine, because the client needs a running event loop") from None
        self._settings = settings
        self._calls = Calls(settings.encoder)
        self._channels = Channels(settings, self._calls, self.update)
        self._connection = Connection(settings, self._calls, self._channels)

    def __repr__(self) -> str:
        return f"<Client {self._settings.urls[0]} {self.state}>"

    @property
    def state(self) -> State:
        return "closed" if self._connection.closing else self._connection.state

    @property
    def session(self) -> Session | None:
        """Who this client is to hawser; None before the first connection, during a change of user, and once closed."""
        return self._connection.session

    @property
    def group(self) -> int:
        """The priority group of the current or most recent connection: 0 for ``url``, and n for ``failover_urls[n - 1]``."""
        return self._connection.group

    @property
    def degraded(self) -> Degraded:
        """What the node in use says of itself."""
        return self._connection.degraded

    async def connect(self) -> None:
        """Connects, and keeps reconnecting until ``close``. ``async with`` calls it.

        Returns with the first connection, however long that takes. Raises HawserError when the server
        refuses for good.
        """
        if self.state in ("closed", "failed"):
            raise closed_error()
        self._connection.start()
        await asyncio.shield(self._connection.welcome)

    async def close(self) -> None:
        """Ends subscriptions, calls and the connection. ``async with`` calls it.

        It refuses new commands, and gives the unfinished ones 5 seconds, except for streams and ephemeral keys. The rest
        fail, and ``not_sent`` tells which were never sent. Closing the socket takes at most another 5 seconds.
        """
        await self._connection.finish()
        await self._connection.wait_closed()

    async def __aenter__(self) -> Client:
        try:
            await self.connect()
        except BaseException:
            await self.close()
            raise
        return self

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        await self.close()

    def subscribe(
        self,
        channel: str,
        *,
        history: int | Literal["all"] = 0,
        since: Position | None = None,
        recover: Recover | Literal["latest"] | None = None,
        filter: Filter | None = None,
        join: Attendance | None = None,
        leave: Attendance | None = None,
        change: Attendance | None = None,
        member: Any = None,
        token: SubscriptionToken | None = None,
    ) -> Subscription:
        """Subscribes to a channel, from now on, and over all reconnects.

        On a channel with history each publication comes once and in order, or ``recover`` is called
        first. A reader that is behind by more than 1024 publications gets the others from the history
        of the channel; without history they are lost, which is a gap, too.

        A client may have several subscriptions to one channel, each with its own options.

        :param history: Begins with this many of the last publications that match the filter. ``Subscription.history``
            reports how many the channel had. ``"all"`` reads every retained publication.
        :param since: Begins behind a position that an earlier subscription had; not with ``history``.
        :param recover: Called, and awaited, when publications may be missing, before any later one is read.
            When it raises, the loop over the subscription does, and the subscription ends. ``"latest"`` is
            for values of which only the newest counts: the subscription begins with the newest publication
            that the channel keeps, and after an interruption goes on with the newest, without those between.
        :param filter: Only publications whose tags fit. An invalid filter ends the subscription with error 400.
        :param join: Told who is subscribed, this client too, and then each who joins.
        :param leave: Told who has left. Nothing comes where the channel's rule keeps no presence.
        :param change: Called with a member whose data has changed.
        :param member: The member data of this session. See ``Subscription.set_member``.
        :param token: A subscription token, or a function that returns one for a channel name. The function may be
            async. It is called again before the token expires, and when the server rejects the token.
        """
        check_channel("subscribe", channel)
        history = ALL if history == "all" else check_integer("subscribe: history", history or 0, 0, ALL)
        since = check_position("subscribe: since", since)
        if history and since:
            raise usage_error("subscribe: history and since cannot be combined")
        if recover and recover != "latest" and not callable(recover):
            raise invalid_argument("subscribe: recover", 'a function or "latest"', recover)
        ears = build_ears("subscribe", join, leave, change)
        permit, encoded = Permit(token) if token else None, encode_member(member, self._settings.encoder)
        if self.state in ("closed", "failed"):
            raise closed_error()
        latest = recover == "latest"
        told = None if recover == "latest" else recover or self._settings.recover
        feed = Feed(check_text("channel", channel), history, told, ears, latest, None, since, self._channels.remove, self._channels.catch_up)
        try:
            feed.filter = compile_filter(filter)
        except HawserError as error:  # reported like the server's rejection of a filter
            feed.end(explained(channel, error))
        else:
            self._channels.add(feed, permit, encoded)
            self._connection.expect_start()
        return Subscription(feed)

    def watch(
        self,
        channel: str,
        *,
        join: Attendance | None = None,
        leave: Attendance | None = None,
        change: Attendance | None = None,
        member: Any = None,
        token: SubscriptionToken | None = None,
    ) -> SharedState:
        """Subscribes to a state channel, and returns a mapping that stays current. The options are those of ``subscribe``."""
        check_channel("watch", channel)
        ears = build_ears("watch", join, leave, change)
        permit, encoded = Permit(token) if token else None, encode_member(member, self._settings.encoder)
        if self.state in ("closed", "failed"):
            raise closed_error()
        watcher = Watcher(check_text("channel", channel), ears, self._channels.remove)
        self._channels.add(watcher, permit, encoded)
        self._connection.expect_start()
        return SharedState(watcher, self.update)

    async def update(
        self, channel: str, operations: Operation | Iterable[Operation], *, if_position: Condition = ..., timeout: float | None = None
    ) -> Position:
        """Applies operations from ``hawser.ops`` to a state channel, either all of them or none.

        Returns a position at which the state includes the operations. Only ephemeral keys require a subscription.

        If the connection is lost before the response arrives, the update is sent again within its timeout, and the server
        applies it only once. A waiting update that only sets an ephemeral key is replaced by the next one for that key.

        :param if_position: The update fails with error 409 if the state has changed since this position.
        """
        check_channel("update", channel)
        update = build_update(channel, operations, if_position)
        answer = await self._channel_call(channel, {"update": update}, timeout, prepare_write(update, self._channels.replica_of(channel)))
        return read_position(answer.get("updated", {}))

    async def publish(
        self,
        channel: str,
        data: Any,
        *,
        tags: TagValues | None = None,
        event: str = "",
        exclude_self: bool = False,
        timeout: float | None = None,
        traceparent: str = "",
        tracestate: str = "",
    ) -> Position | None:
        """Publishes any JSON value, or bytes. Returns the position of the publication if the channel has stored it.

        Returns once hawser has handed it on, which does not say that it was received. After the errors
        ``disconnected`` and ``timeout`` it may or may not have been published.

        :param tags: For the filters of subscribers. The channel's rule must let clients set them.
        :param event: A name for subscribers to dispatch on.
        :param exclude_self: This session does not receive the publication.
        :param traceparent: The span that this is part of, as W3C Trace Context writes it.
        :param tracestate: The W3C tracestate that accompanies ``traceparent``.
        """
        check_channel("publish", channel)
        command: Message = {"channel": channel, **payload(data), **build_tags(tags)}
        if event:
            command["event"] = check_text("publish: event", event)
        if exclude_self:
            command["exclude_self"] = True
        answer = await self._channel_call(channel, {**build_trace(traceparent, tracestate), "publish": command}, timeout)
        return position_of(answer.get("published", {}).get("position"))

    async def rpc(self, method: str, data: Any = NOTHING, *, timeout: float | None = None, traceparent: str = "", tracestate: str = "") -> Any:
        """Calls ``service.method`` of the application, and returns its answer."""
        rpc = {"method": check_text("rpc: method", method), **payload(data)}
        answer = await self._call({**build_trace(traceparent, tracestate), "rpc": rpc}, timeout)
        return data_of(answer.get("rpc", {}))

    async def stream(
        self, method: str, data: Any = NOTHING, *, timeout: float | None = None, traceparent: str = "", tracestate: str = ""
    ) -> AsyncGenerator[Any, None]:
        """Calls ``service.method`` of the application, and yields its answers, one after the other.

        ::

            async for price in client.stream("shop.prices", {"item": "tea"}):
                print(price)

        Leaving the loop ends them at the service, too, at once with ``contextlib.aclosing``. If the client
        moves to another node, the stream continues on the old connection for as long as that node allows. If
        its connection ends first, it raises an error that is ``temporary``, and you can start it again.
        """
        if self.state in ("closed", "failed"):
            raise mark_not_sent(closed_error())
        rpc = {"method": check_text("stream: method", method), **payload(data)}
        self._connection.expect_start()
        answers = self._calls.stream(rpc, self._timeout(timeout), build_trace(traceparent, tracestate))
        try:
            async for answer in answers:
                yield data_of(answer)
        finally:
            await answers.aclose()

    async def presence(self, channel: str, *, timeout: float | None = None) -> Presence:
        """Asks who is subscribed to a channel. A subscription is not needed."""
        check_channel("presence", channel)
        answer = await self._channel_call(channel, {"presence": {"channel": channel}}, timeout)
        return presence_of(answer.get("presence", {}))

    async def history(
        self,
        channel: str,
        *,
        since: Position | None = None,
        before: Position | None = None,
        newest: bool = False,
        limit: int | None = None,
        filter: Filter | None = None,
        timeout: float | None = None,
    ) -> Page:
        """Reads a page of what a channel with history keeps. A subscription is not needed.

        :param since: What came after it. Default: from the oldest that is kept.
        :param before: The newest publications before this position, usually ``earlier`` of another page; not with ``since``.
        :param newest: The newest instead of the oldest; not with ``since``.
        :param limit: Publications at most, 1 to 1000. Default 100. A page also ends at about 128 KiB.
        :param filter: Only publications of the page whose tags fit.
        """
        check_channel("history", channel)
        request = build_history(channel, since=since, before=before, newest=newest, limit=limit, filter=filter)
        answer = await self._channel_call(channel, {"history": request}, timeout)
        return page_of(channel, answer.get("history", {}))

    async def pages(
        self,
        channel: str,
        *,
        since: Position | None = None,
        before: Position | None = None,
        limit: int | None = None,
        filter: Filter | None = None,
        timeout: float | None = None,
    ) -> AsyncIterator[Page]:
        """Page after page, up to where the channel ends by then. With ``before`` it goes backwards, to the oldest page."""
        more = True
        while more:
            page = await self.history(channel, since=since, before=before, limit=limit, filter=filter, timeout=timeout)
            if before:
                before, more = page.earlier, page.earlier is not None
            else:
                since, more = page.position, page.more
            yield page

    async def ping(self, *, timeout: float | None = None) -> float:
        """Measures a round trip to the node, in seconds."""
        if self.state != "connected":
            raise mark_not_sent(HawserError("disconnected", 1006, "not connected", True))
        sent = self._loop.time()
        await self._calls.call({"ping": {}}, self._timeout(timeout), urgent=True)
        return self._loop.time() - sent

    async def refresh_token(self) -> None:
        """Calls the token function, and returns when the permissions of the new token apply. Existing subscriptions continue.

        With the token of another user, or with an empty one, it returns once the client has connected as the new user.
        The client also does this by itself, once, if a command on a channel fails with error 403.
        """
        if not callable(self._settings.token):
            raise usage_error("refresh_token: the token of the client must be a function")
        if self.state == "connected":
            return await self._connection.refresh_token()
        self._connection.forget_token()
        self._calls.awaited_tokens += 1
        try:
            await self._await_connection()
            await self._connection.refresh_token()
        finally:
            self._calls.awaited_tokens -= 1
            self._calls.resume_soon()

    async def _await_connection(self) -> None:
        try:
            await self._call({"ping": {}}, None)
        except HawserError as error:
            if (error.kind, error.code) != ("closed", 401):  # otherwise the connection belongs to another user already
                raise

    def _timeout(self, given: float | None) -> float:
        return self._settings.command_timeout if given is None else check_seconds("timeout", given)

    async def _call(self, command: Message, timeout: float | None, channel: str = "", write: Write | None = None) -> Message:
        if self.state in ("closed", "failed"):
            raise mark_not_sent(closed_error())
        self._connection.expect_start()
        return await self._calls.call(command, self._timeout(timeout), channel=channel, write=write)

    async def _channel_call(self, channel: str, command: Message, timeout: float | None, write: Write | None = None) -> Message:
        try:
            return await self._call(command, timeout, channel, write)
        except HawserError as error:
            raise (explained(channel, error) if error.kind == "server" else error) from None


def ignore(_: object) -> None:
    pass


def build_ears(what: str, join: Attendance | None, leave: Attendance | None, change: Attendance | None) -> Ears | None:
    for name, callback in (("join", join), ("leave", leave), ("change", change)):
        check_callback(f"{what}: {name}", callback or None)
    return Ears(join or ignore, leave or ignore, change or ignore) if join or leave or change else None


def check_channel(what: str, channel: str) -> None:
    if not isinstance(channel, str) or not channel:
        raise invalid_argument(what, "a channel name", channel)
    check_text(f"{what}: channel", channel)


def connect(
    url: str | Sequence[str],
    *,
    token: Token | None = None,
    login: Login | None = None,
    recover: Recover | None = None,
    accept: Callable[[Subscription], object] | None = None,
    accept_state: Callable[[SharedState], object] | None = None,
    on_state: Callable[[StateChange], object] | None = None,
    on_direct: Callable[[Any], object] | None = None,
    on_degraded: Callable[[Degraded], object] | None = None,
    on_resubscribed: Callable[[str, bool], object] | None = None,
    name: str = "hawser-python",
    version: str = VERSION,
    connect_timeout: float = 10.0,
    command_timeout: float = 10.0,
    headers: Mapping[str, str] | None = None,
    ssl: tls.SSLContext | None = None,
    encoder: Encoder | None = None,
    failover_urls: Sequence[str | Sequence[str]] = (),
    failback_after: float = 60.0,
    on_group: Callable[[int], object] | None = None,
    on_user_change: Callable[[str], object] | None = None,
) -> Client:
    """A client of hawser, which connects by ``async with``::

        async with hawser.connect("ws://127.0.0.1:8080/ws/demo") as client:
            await client.publish("chat", {"text": "hello"})

    What goes wrong without a call that could raise it is logged by the logger ``hawser``.

    :param url: ``ws://host/ws/TENANT``. Where no balancer is in front of the nodes, several: if a
        URL fails or is slow, the client dials the next one. Shuffle them, so that many clients spread.
    :param token: A JWT, or a function that gets one, async or fast. It is asked again before the token
        expires, and when the server refuses it. An error is retried; a HawserError that is not temporary ends the client.
    :param login: An rpc that is called on every new connection, including that of a move, before any other command.
        A permanent refusal fails the connection like a bad token.
    :param recover: The ``recover`` of subscriptions that have none of their own.
    :param accept: Given each Subscription that the application has begun for this client from its side, to be
        read by a task of yours. It lasts as long as the session. Default: what comes is dropped.
    :param accept_state: Like ``accept``, for state channels. Keep a reference to the SharedState, or the subscription ends.
    :param on_state: Told each change of the state.
    :param on_direct: Given the data of each message to this user or session, outside any channel.
    :param on_degraded: Told when the node in use cannot deliver, and when it can again.
    :param on_resubscribed: Told that a channel is live again after an interruption, and whether nothing is missing.
    :param name: Shown to the operator, as is ``version``.
    :param connect_timeout: From dialing to the server's welcome, in seconds, and the longest a token may take.
    :param command_timeout: From a call to its answer, in seconds, waiting for a connection included.
    :param headers: Added to the handshake, for proxies that want some.
    :param ssl: For ``wss:``. Default: that of ``ssl.create_default_context``.
    :param encoder: Converts an object in ``data`` that has no JSON form, like ``default`` of ``json.dumps``. Without
        it, or if it raises TypeError, dates and times become ISO 8601 strings, and UUID and Decimal become strings.
    :param failover_urls: The same tenant in other regions, as groups of URLs in order of priority. ``url`` is group 0.
        If no URL of a group has accepted the client for about 5 seconds, the client tries the other groups.
    :param failback_after: The mean interval between health checks of the preferred groups after a failover, in seconds.
        The client returns after two successful checks in a row.
    :param on_group: Called with ``Client.group`` when the client has connected to another group, with a new session.
    :param on_user_change: Called with the previous user when the client changes to another one. That user's unfinished commands fail.
    """
    return Client(
        Settings(
            urls=urls_of(url),
            token=token,
            login=login,
            recover=recover,
            accept=accept,
            accept_state=accept_state,
            on_state=on_state,
            on_direct=on_direct,
            on_degraded=on_degraded,
            on_resubscribed=on_resubscribed,
            name=name,
            version=version,
            connect_timeout=check_seconds("connect_timeout", connect_timeout),
            command_timeout=check_seconds("command_timeout", command_timeout),
            headers=headers or {},
            ssl=ssl,
            encoder=encoder,
            failover_urls=tuple(map(urls_of, cast("list[str | Sequence[str]]", list_values(failover_urls or ())))),
            failback_after=check_seconds("failback_after", failback_after),
            on_group=on_group,
            on_user_change=on_user_change,
        )
    )
