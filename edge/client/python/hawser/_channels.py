"""Which channels are wanted, and which are active."""

from __future__ import annotations

import asyncio
import logging
import random
from collections.abc import Callable, Coroutine
from typing import Any, Final

from ._backfill import Backfill
from ._call import Done
from ._calls import Calls
from ._channel import Asking, Channel, Last
from ._cover import compute_cover
from ._errors import HINTS, HawserError
from ._history import HistoryReader
from ._lifetime import NEXT_SECOND, renew_in_time
from ._link import Link, server_error
from ._member import build_member, encode_member, send_member
from ._permit import Permit
from ._presence import Roll
from ._renewals import Mark, Renewals
from ._replica import EpochMismatch, Replica
from ._settings import BACKOFF_MAX, BACKOFF_MIN, MAX_REFUSALS, Settings, extend_timeout
from ._shared import SendUpdate, SharedState, Watcher, check_class
from ._subscription import Feed, Subscription, is_at_or_before
from ._types import Gap, Position
from ._wire import Message, member_of, position_of, presence_of, publication_of, wire_position

log: Final = logging.getLogger("hawser")

MARK_EPOCH: Final = "incomplete"
"""The epoch of the position that makes older clients report a move as a gap."""


def nothing() -> None:
    pass


Begin = Callable[[], Callable[[], None]]
"""Notes that something is asked; the result, that it is over."""


class Channels:
    """What is wanted is asked for again on every new link, behind what was read, as fast as its pace allows.

    A channel is heard on one link at a time: during a move on the old one until the heir has answered, or
    without history until it was asked.
    """

    def __init__(self, settings: Settings, calls: Calls, update: SendUpdate) -> None:
        self._loop = asyncio.get_running_loop()
        self.spawn: Callable[[Coroutine[Any, Any, None]], asyncio.Task[None]] = self._loop.create_task
        """Starts a task. The connection replaces it, so that closing waits for the task."""
        self.renewals: Renewals
        """Set by the connection."""
        self._update = update
        self._settings = settings
        self._calls = calls
        calls.is_subscribing = self._is_subscribing
        self._history = HistoryReader(calls, settings.command_timeout, lambda feed, error: self.remove(feed, explained(feed.channel, error)))
        self._channels: dict[str, Channel] = {}
        self._left: dict[str, None] = {}  # given up while held
        self._lingering: dict[str, asyncio.TimerHandle] = {}  # channels of _link whose unsubscribe may have failed, with its retry
        self._drains: dict[Link, Callable[[], None]] = {}  # links that wait until they deliver no channel
        self._link: Link | None = None  # that is asked
        self._held = False  # nobody is asked: an heir is about to join

    def add(self, feed: Feed, permit: Permit | None = None, member: bytes = b"") -> None:
        """Adds a reader. If the subscription on the wire does not cover it, that subscription is replaced."""
        known = self._channels.get(feed.channel)
        if known and known.source and (mismatch := check_class(feed, known.has_state)):
            return feed.end(mismatch)
        channel = self._channels[feed.channel] = known or Channel(feed.channel, None)
        self._enlist(channel, feed)
        if permit and (permit.renewable or not channel.permit or not channel.permit.renewable):  # a string does not replace a function
            channel.permit = permit
        channel.member = member or channel.member
        send_member(channel, self._send)
        needs_presence = feed.ears is not None and not channel.roll
        if feed.ears:
            channel.roll = channel.roll or Roll()
            channel.roll.greet(feed.ears)
        if not known:
            return self._ask(channel)
        serving = channel.source if not channel.replacing and channel.cover.includes(feed) else None
        if serving and feed.starts_now and channel.replaying:
            self._start_after_replay(channel, serving, feed)
        elif serving:
            self._start(channel, feed)
        if asking := channel.asking:
            replays = not serving and feed.starts_now and not asking.from_now and can_skip(channel, asking.link)
            if needs_presence or replays or not asking.cover.includes(feed):
                self._replace(channel)

    def replica_of(self, name: str) -> Replica | None:
        """Returns the copy of a state channel, if the channel is watched."""
        channel = self._channels.get(name)
        return channel.replica if channel else None

    def _is_subscribing(self, name: str) -> bool:
        """A subscription that follows a page of history starts at a position, so it includes what the client publishes meanwhile."""
        channel = self._channels.get(name)
        asking = channel.asking if channel else None
        return asking is not None and not asking.accepted and not (asking.leader and asking.leader.wants)

    def _enlist(self, channel: Channel, feed: Feed) -> None:
        channel.feeds[feed] = None
        feed.set_member = self._set_member
        if isinstance(feed, Watcher):
            feed.replica = channel.replica = channel.replica or feed.replica

    def _set_member(self, feed: Feed, data: Any) -> None:
        member = encode_member(data, self._settings.encoder)
        if not feed.ended:
            channel = self._channels[feed.channel]
            channel.member = member
            send_member(channel, self._send)

    def remove(self, feed: Feed, error: HawserError | None = None) -> None:
        feed.end(error)
        channel = self._channels.get(feed.channel)
        if not channel or feed not in channel.feeds:
            return
        del channel.feeds[feed]
        if channel.feeds:
            if channel.asking and channel.asking.leader is feed and not channel.asking.told:
                self._ask(channel)
            return
        self._forget(channel)
        # Commands are done in order, so a subscription still being asked for ends too.
        if channel.asking and channel.asking.told:
            self._give_up(channel.name)

    def attach(self, link: Link, settled: Callable[[], None]) -> None:
        """Asks for every channel on ``link``, a new one or an heir.

        ``settled`` is called once, when each that could be asked for at once was answered; not if the
        link is gone before.
        """
        self._link = link
        self._held = False
        self._left.clear()  # it has never heard of them
        self._forget_lingering()
        open_ = 1
        sealed = False

        def end() -> None:
            nonlocal open_
            open_ -= 1
            if not open_:
                settled()

        def begin() -> Callable[[], None]:
            nonlocal open_
            if sealed:
                return nothing
            open_ += 1
            return end

        for channel in list(self._channels.values()):
            self._ask(channel, begin)
        sealed = True
        end()

    def hold(self) -> None:
        """Asks nothing until an heir has joined, or will not."""
        self._held = True

    def release(self) -> None:
        """No heir will join."""
        self._held = False
        for name in self._left:
            self._give_up(name)
        self._left.clear()
        for channel in list(self._channels.values()):
            if not channel.asking:
                self._ask(channel)

    def detach(self, link: Link) -> None:
        """``link`` is gone; what it was to deliver waits for the next one."""
        self._drains.pop(link, None)
        if self._link is link:
            self._link = None
            self._forget_lingering()
        for channel in self._channels.values():
            if channel.asking and channel.asking.link is link:
                self._forget_asking(channel)
            if channel.source is link:
                self._suspend(channel)

    def drain(self, link: Link, done: Callable[[], None]) -> None:
        """Calls ``done`` once no channel is heard on ``link`` any more."""
        self._drains[link] = done
        self._drained(link)

    def end(self, error: HawserError | None) -> None:
        """The client is closed, or has failed: so are its subscriptions."""
        channels, self._channels = self._channels, {}
        for channel in channels.values():
            channel.stop_timers()
            for feed in channel.feeds:
                feed.end(error)

    def forget_user(self) -> None:
        """Forgets what belongs to the previous user. The member data of a subscription that has never started may be the new user's."""
        for channel in list(self._channels.values()):
            is_personal = channel.permit or (channel.begun and channel.member)
            if channel.permit:
                channel.permit.drop()
            if channel.begun:
                channel.member = b""
            if is_personal and channel.asking:  # it was requested before the new connection named its user
                self._replace(channel)

    # What the server pushes.

    def deliver(self, link: Link, wire: Message) -> None:
        """Hands a publication to its readers, unless it was read before or is not of the link that counts."""
        channel = self._channels.get(wire.get("channel", ""))
        if not channel or not channel.delivers(link):
            return
        if not channel.position and channel.asking and channel.asking.told and channel.asking.link is not link:
            return  # the heir may deliver it too, and a gap is reported in any case
        publication = publication_of(channel.name, wire)
        if publication.seq and channel.position:
            if publication.seq <= channel.position.seq:
                return
            channel.position = Position(channel.position.incarnation, publication.seq)
            channel.last = publication.seq
        for feed in channel.feeds:
            filtered = feed.filter == channel.cover.filter and not channel.replacing  # by the server
            if filtered or not feed.filter or feed.filter.matches(publication.tags):
                feed.put(publication, channel.position)
            else:
                feed.advance(channel.position)

    def apply_state(self, link: Link, wire: Message) -> None:
        """Applies a state message, and notifies the watchers if the message is complete."""
        channel = self._channels.get(wire.get("channel", ""))
        if not channel or not channel.replica or channel.source is not link or channel.replacing:
            return
        try:
            touched = channel.replica.receive(wire)
        except EpochMismatch:
            return self._replace(channel)
        for feed in channel.feeds:
            if touched is not None and isinstance(feed, Watcher):
                feed.notify(touched)

    def skipped(self, link: Link, subscribed: Message) -> None:
        """The server has lost publications to us."""
        channel = self._channels.get(subscribed.get("channel", ""))
        if not channel or not channel.delivers(link):
            return
        if channel.has_state and channel.replica:
            return channel.replica.discard_parts()
        begins = position_of(subscribed.get("position"))
        if begins and begins.incarnation == MARK_EPOCH:
            return
        if not channel.has(begins, begins):  # else another node had them
            for feed in self._settle(channel, begins, recovered=bool(subscribed.get("recovered")), asked=True, live=True):
                self._history.backfill(channel, feed)

    def given(self, link: Link, subscribed: Message) -> None:
        """The application has subscribed this client from its side."""
        name, grant = subscribed.get("channel", ""), subscribed["grant"]
        known = self._channels.get(name)
        if known:  # it is being asked for
            known.grant = grant
            if known.replica and known.source is link:
                known.replica.discard_parts()
            return
        has_state = bool(subscribed.get("state"))
        feed: Feed
        if has_state and self._settings.accept_state:
            feed = Watcher(name, None, self.remove)
            self._loop.call_soon(self._settings.accept_state, SharedState(feed, self._update))
        elif not has_state and self._settings.accept:
            feed = Feed(name, 0, self._settings.recover, None, False, None, None, self.remove, self.catch_up)
            self._loop.call_soon(self._settings.accept, Subscription(feed))
        else:
            if self._settings.accept:
                log.warning("%s: the backend subscribed this client to a state channel; pass accept_state to receive it", name)
            return
        position = None if has_state else position_of(subscribed.get("position"))
        channel = self._channels[name] = Channel(name, position, grant, {}, Asking(link, True, accepted=True), link, True, has_state=has_state)
        self._enlist(channel, feed)
        self._start(channel, feed)
        if link is not self._link:
            self._ask(channel)  # an heir has not heard of it

    def dropped(self, link: Link, unsubscribed: Message) -> None:
        """The server ended a subscription by itself."""
        channel = self._channels.get(unsubscribed.get("channel", ""))
        if not channel or channel.source is not link:
            return
        if channel.asking and channel.asking.link is not link:
            return self._suspend(channel)  # the heir has a word of its own
        self._forget_asking(channel)
        self._suspend(channel)
        channel.drop_mark = self.renewals.mark()
        why = unsubscribed.get("error", {"code": 500, "message": "the server ended the subscription", "temporary": True})
        self._refused(channel, server_error(why))

    def attended(self, link: Link, wire: Message, joined: bool) -> None:
        """Hands on a join, a change of member data or a leave."""
        channel = self._channels.get(wire.get("channel", ""))
        if channel and channel.source is link and channel.roll:
            channel.roll.attended(link, member_of(wire.get("member", {})), joined, channel.ears())

    # What is asked.

    def _replace(self, channel: Channel) -> None:
        """Subscribes again with the options that the readers need now."""
        asking, channel.asking = channel.asking, None  # its answer does not matter any more
        if asking and asking.told:
            channel.replacing = channel.replacing or channel.source is asking.link
            self._give_up(channel.name)
        self._ask(channel)

    def _give_up(self, name: str, attempt: int = 0) -> None:
        """Unsubscribes, and repeats that until the server confirms it or the channel is asked for again."""
        if self._held:
            self._left[name] = None
            return
        if not self._link:
            return
        link = self._link

        def retry() -> None:
            channel = self._channels.get(name)
            if not channel or not channel.asking:
                self._give_up(name, attempt + 1)

        def job(answered: Callable[[], None]) -> bool:
            def done(outcome: Message | HawserError) -> None:
                answered()
                if link is not self._link:
                    return
                if timer := self._lingering.pop(name, None):
                    timer.cancel()
                if isinstance(outcome, HawserError) and outcome.temporary:
                    self._lingering[name] = self._loop.call_later(draw_backoff(attempt), retry)

            self._send(link, {"unsubscribe": {"channel": name}}, done)
            return True

        link.pace.add(job)

    def _forget_lingering(self) -> None:
        for timer in self._lingering.values():
            timer.cancel()
        self._lingering.clear()

    def _ask(self, channel: Channel, begin: Begin = lambda: nothing) -> None:
        """Asks for a channel; where a reader begins with the last publications, for these first."""
        channel.stop_timers()
        self._calls.resume_soon()
        link = self._link
        if not link or self._held:
            return
        asking = channel.asking = Asking(link, cover=compute_cover(channel.feeds))
        if channel.permit:
            channel.permit.drop_expired()
        if channel.permit and channel.permit.token is None:
            channel.fetching = self.spawn(self._fetch_token(channel, asking, channel.permit))
            return
        asking.from_now = can_skip(channel, link) and any(feed.starts_now for feed in channel.feeds)
        if channel.begun:
            return self._join(channel, asking, begin)
        first = next(iter(channel.feeds))
        leader = asking.leader = first if not asking.from_now and first.latest == asking.cover.latest else None
        if channel.page and (channel.page.link is not link or channel.page.feed is not leader):
            channel.page = None  # much may have come since
        channel.position = channel.page.backfill.head if channel.page else leader.since if leader else None
        if leader and leader.wants and not channel.page:
            self._read(channel, asking, leader, begin)
        else:
            self._join(channel, asking, begin)

    async def _fetch_token(self, channel: Channel, asking: Asking, permit: Permit) -> None:
        try:
            await permit.fetch(channel.name, self._settings.connect_timeout)
        except HawserError as error:
            if self._wants(channel, asking):
                channel.fetching = None
                self._refused(channel, error)
            return
        if self._wants(channel, asking):
            channel.fetching = channel.asking = None
            self._ask(channel)

    async def _retry_with_token(self, channel: Channel, asking: Asking, denial: HawserError, before: Mark) -> None:
        again = await self.renewals.renew(channel.name, before, denial)
        if not self._wants(channel, asking):
            return
        channel.fetching = None
        if not again:
            return self._refused(channel, denial)
        channel.renewals += 1
        channel.asking = None
        self._ask(channel)

    def _retry_or_end(self, channel: Channel, asking: Asking, sent: Permit | None, before: Mark, error: HawserError) -> None:
        """Handles the error of a subscribe. A new token may overcome error 401 or 403."""
        if has_other_token(channel, sent, error):
            channel.asking = None
            if error.temporary:
                channel.call_later(NEXT_SECOND, lambda: self._ask(channel))
            else:
                self._ask(channel)
        elif not sent and self.renewals.may_help(error) and channel.renewals < (MAX_REFUSALS if error.temporary else 1):
            asking.told = False
            channel.fetching = self.spawn(self._retry_with_token(channel, asking, error, before))
        else:
            self._refused(channel, error)

    def _keep_grant(self, channel: Channel, asking: Asking, sent: Permit, life: float) -> None:
        """Records that the server has accepted the subscription token, and renews it until the channel stops its timers."""

        async def renew() -> tuple[str, float]:
            permit = channel.permit or sent
            if not permit.renewable:
                return "", 0
            token = await permit.fetch(channel.name, self._settings.connect_timeout)
            if not self._wants(channel, asking):  # before Python 3.12, wait_for can swallow a cancellation
                return "", 0
            outcome = await self._call_in_turn(asking.link, {"refresh": {"token": token, "channel": channel.name}})
            if isinstance(outcome, HawserError):
                if outcome.code in (401, 403):
                    permit.drop()
                raise outcome
            life = outcome.get("refreshed", {}).get("expires_ms", 0) / 1000
            permit.accept(life)
            return token, life

        sent.accept(life)
        if life:
            channel.fetching = self.spawn(renew_in_time(f"the subscription token for {channel.name}", sent.token or "", life, renew))

    def _call_in_turn(self, link: Link, command: Message) -> asyncio.Future[Message | HawserError]:
        """Sends a command when the rate limit allows it, unless the result has been cancelled by then."""
        result: asyncio.Future[Message | HawserError] = self._loop.create_future()

        def job(answered: Callable[[], None]) -> bool:
            def done(outcome: Message | HawserError) -> None:
                answered()
                if not result.done():
                    result.set_result(outcome)

            if result.done():
                return False
            self._send(link, command, done)
            return True

        link.pace.add(job)
        return result

    def _read(self, channel: Channel, asking: Asking, leader: Feed, begin: Begin) -> None:
        """Asks for the last publications, and then for what follows them: so nothing is missing or double in between."""

        def done(backfill: Backfill | HawserError) -> None:
            if isinstance(backfill, HawserError):
                if backfill.code != 403:
                    return self.remove(leader, explained(channel.name, backfill))
                asking.leader = None  # if a hook authorizes the channel, only a subscriber may read its history
                return self._join(channel, asking, begin)
            channel.page = Last(backfill, leader, asking.link)
            channel.position = backfill.head
            self._join(channel, asking, begin)

        self._history.read_last(channel, asking.link, leader, lambda: self._wants(channel, asking), done, begin)

    def _join(self, channel: Channel, asking: Asking, begin: Begin) -> None:
        link = asking.link

        def job(answered: Callable[[], None]) -> bool:
            over = begin()
            if not self._wants(channel, asking):
                over()
                return False
            asking.told = True
            read = None if asking.from_now else channel.position
            subscribe: Message = {"channel": channel.name}
            if asking.cover.filter:
                subscribe["filter"] = asking.cover.filter.to_wire()
            if since := read or (channel.replica.position if channel.replica else None):
                subscribe["since"] = wire_position(since)
            if channel.replica:
                channel.replica.requested = since
            permit = channel.permit if channel.permit and channel.permit.token is not None else None
            if permit and permit.token:
                subscribe["token"] = permit.token
            asking.member = channel.member
            subscribe.update(build_member(channel.member))
            if channel.roll:
                subscribe["presence"] = True
            if channel.grant:
                subscribe["grant"] = channel.grant
            latest = asking.cover.latest
            if latest:
                subscribe["recover"] = "latest"
            before, channel.drop_mark = channel.drop_mark or self.renewals.mark(), None

            def done(outcome: Message | HawserError) -> None:
                answered()
                if self._wants(channel, asking):
                    if isinstance(outcome, HawserError):
                        self._retry_or_end(channel, asking, permit, before, outcome)
                    else:
                        if permit:
                            self._keep_grant(channel, asking, permit, outcome.get("subscribed", {}).get("expires_ms", 0) / 1000)
                        if latest and not outcome.get("subscribed", {}).get("recoverable"):
                            log.warning("%s: recover=\"latest\" has no effect because the channel has no history", channel.name)
                        self._accepted(channel, asking, outcome.get("subscribed", {}), read)
                over()

            self._send(link, {"subscribe": subscribe}, done, channel.attempt)
            return True

        link.pace.add(job)

    def _send(self, link: Link, command: Message, done: Done, attempt: int = 0) -> None:
        self._calls.start(command, extend_timeout(self._settings.command_timeout, attempt), done, link)

    def _wants(self, channel: Channel, asking: Asking) -> bool:
        """Whether the answer to ``asking`` still matters."""
        return self._channels.get(channel.name) is channel and channel.asking is asking

    def _accepted(self, channel: Channel, asking: Asking, subscribed: Message, read: Position | None) -> None:
        channel.has_state = bool(subscribed.get("state"))
        for feed in list(channel.feeds):
            if mismatch := check_class(feed, channel.has_state):
                self.remove(feed, mismatch)
        if not channel.feeds:
            return
        asking.accepted = True
        channel.renewals = 0
        self.renewals.forget_denial(channel.name)
        send_member(channel, self._send)
        broken, replaced, page, source = channel.broken, channel.replacing, channel.page, channel.source
        channel.source, channel.cover = asking.link, asking.cover
        channel.begun = True
        channel.broken = channel.replacing = False
        channel.replaying = read is not None
        channel.page = None
        channel.attempt = 0
        if channel.has_state:
            return self._restart_state(channel, asking.link, source, broken)
        channel.replica = None
        begins = position_of(subscribed.get("position"))
        recovered = bool(subscribed.get("recovered")) or channel.has(read, begins)
        if (leader := asking.leader) and not leader.ended:
            leader.started, leader.cursor, leader.since = True, read, None
            if page:
                leader.begin(page.backfill.publications, page.backfill.head, page.backfill.truncated)
        if broken and self._settings.on_resubscribed:
            self._loop.call_soon(self._settings.on_resubscribed, channel.name, recovered)
        running = [feed for feed in channel.feeds if feed.started]
        reading = [feed for feed in running if feed.asks]
        if asking.from_now and channel.position and begins:
            channel.position, channel.last = begins, 0
            for feed in running:
                if not is_at_or_before(begins, feed.cursor):
                    feed.fall_behind(begins, live=True)
        else:
            moved = source not in (None, asking.link)  # a gap, unless the channel recovers from a position
            self._settle(channel, begins, recovered, asked=bool(read) or broken or replaced or moved, live=replaced)
        for feed in running:
            if feed.latest and broken and channel.position and not asking.cover.latest:
                feed.wants = max(feed.wants, 1)  # the server replays everything, but only the newest counts
            if feed.wants:
                self._history.backfill(channel, feed)
                continue
            feed.resume()
            if feed in reading:
                self._history.catch_up(channel, feed)
        for feed in list(channel.feeds):
            if not feed.started and not (feed.starts_now and read):
                self._start(channel, feed)
        if any(feed.starts_now for feed in channel.feeds):  # the server replays publications that precede this reader
            self._replace(channel)
        else:
            self._count(channel, asking.link)
        if source:
            self._drained(source)

    def _restart_state(self, channel: Channel, link: Link, previous: Link | None, broken: bool) -> None:
        """Follows a new subscription to a state channel. The watchers resume with its first state message."""
        channel.position = None
        if channel.replica:
            channel.replica.restart()
        if broken and self._settings.on_resubscribed:
            self._loop.call_soon(self._settings.on_resubscribed, channel.name, True)
        self._count(channel, link)
        if previous:
            self._drained(previous)

    def _start(self, channel: Channel, feed: Feed) -> None:
        """Starts a reader on a running subscription that covers it."""
        if isinstance(feed, Watcher):
            return feed.notify({}) if feed.replica.synced else None
        feed.started = True
        if feed.latest and channel.position:
            feed.wants = max(feed.wants, 1)
        if feed.wants:
            return self._history.backfill(channel, feed)
        since, feed.since = feed.since, None
        feed.cursor = since or channel.position
        if since and channel.position:
            feed.fall_behind(channel.position, live=False)
        elif since:
            feed.lose(Gap(channel.name, since, None, False))
        feed.resume()

    def _start_after_replay(self, channel: Channel, link: Link, feed: Feed) -> None:
        """The node queues a replay together with ``subscribed``, so the response to a ping marks the end of the replay."""

        def job(answered: Callable[[], None]) -> bool:
            def done(outcome: Message | HawserError) -> None:
                answered()
                if channel.source is not link or channel.replacing or feed.started or feed.ended:
                    return
                if isinstance(outcome, HawserError) and outcome.kind == "timeout":
                    return self._start_after_replay(channel, link, feed)
                channel.replaying = False
                self._start(channel, feed)

            self._send(link, {"ping": {}}, done)
            return True

        link.pace.add(job)

    def catch_up(self, feed: Feed) -> None:
        """Reads what follows for a reader that is behind."""
        if channel := self._channels.get(feed.channel):
            self._history.catch_up(channel, feed)

    def _count(self, channel: Channel, link: Link) -> None:
        """Asks who is there, for those who hear. A temporary refusal is tried again; another leaves them without."""

        def gone() -> bool:
            return not channel.roll or self._channels.get(channel.name) is not channel or channel.source is not link

        def job(answered: Callable[[], None]) -> bool:
            if gone():
                return False

            def done(outcome: Message | HawserError) -> None:
                answered()
                if gone() or not channel.roll:
                    return
                if not isinstance(outcome, HawserError):
                    channel.roll.count(link, presence_of(outcome.get("presence", {})), channel.ears())
                elif outcome.temporary:
                    channel.call_later(BACKOFF_MIN, lambda: self._count(channel, link))
                else:
                    why = "set presence: true in the channel rule"
                    log.warning("%s: joins and leaves will not be reported: %s (%s)", channel.name, outcome.message, why)

            self._send(link, {"presence": {"channel": channel.name}}, done)
            return True

        if not gone():
            link.pace.add(job, read=True)

    def _settle(self, channel: Channel, begins: Position | None, recovered: bool, asked: bool, live: bool) -> list[Feed]:
        """Moves ``channel`` to where the server says that it begins, and tells a gap if there is one.

        Returns the readers that must read the last publications instead of getting the gap.
        """
        read = channel.position
        if recovered and read and (not begins or begins.incarnation == read.incarnation):
            if live and begins and begins.seq > read.seq:
                channel.position = begins  # what came between was not for us
        else:
            channel.position = begins
            channel.last = 0
        lost = asked and not recovered
        reread: list[Feed] = []
        for feed in [feed for feed in channel.feeds if feed.started]:
            if not lost:
                feed.advance(channel.position)
            elif feed.wants or (feed.latest and begins):
                feed.wants = max(feed.wants, 1)
                if not is_at_or_before(read, begins):  # the stream was replaced or has lost its end
                    feed.cursor = None
                reread.append(feed)
            else:
                feed.lose(Gap(channel.name, read, begins, live))
        return reread

    def _refused(self, channel: Channel, error: HawserError) -> None:
        asking, channel.asking = channel.asking, None
        self._calls.resume_soon()
        # Refused for a newer link's sake, which says nothing of the channel.
        if self._held and error.kind == "server" and error.code == 409:
            return
        # The server may still be at it, and would call the next try a second one.
        duplicate = error.code == 409 and channel.name in self._lingering
        if duplicate or (error.kind == "timeout" and asking and asking.told):
            self._give_up(channel.name)
        if not error.temporary and not duplicate:
            self._forget(channel)
            for feed in channel.feeds:
                feed.end(explained(channel.name, error))
            return
        if channel.source and asking and channel.source is asking.link:
            self._suspend(channel)  # it was given up to ask for more
        level = logging.WARNING if channel.attempt == 1 else logging.INFO  # once may happen
        log.log(level, "%s: subscribing failed and will be retried: %s", channel.name, error)
        channel.call_later(draw_backoff(channel.attempt), lambda: self._ask(channel))
        channel.attempt += 1

    def _forget_asking(self, channel: Channel) -> None:
        channel.asking = None
        channel.attempt = 0
        channel.stop_timers()

    def _suspend(self, channel: Channel) -> None:
        channel.source = None
        channel.broken = True
        channel.replacing = False
        for feed in channel.feeds:
            if feed.active.done():
                feed.suspend()

    def _forget(self, channel: Channel) -> None:
        channel.stop_timers()
        self._channels.pop(channel.name, None)
        self._calls.resume_soon()
        if channel.source:
            self._drained(channel.source)

    def _drained(self, link: Link) -> None:
        if link in self._drains and not any(channel.source is link for channel in self._channels.values()):
            self._drains.pop(link)()


def draw_backoff(attempt: int) -> float:
    """Returns the wait before retry number ``attempt``, in seconds."""
    return random.random() * float(min(BACKOFF_MAX, BACKOFF_MIN * 2 ** min(attempt, 30)))


def can_skip(channel: Channel, link: Link) -> bool:
    """Reports whether a subscribe on ``link`` may omit the position. After an interruption the server must judge it first."""
    return not channel.begun or channel.source is link


def has_other_token(channel: Channel, sent: Permit | None, error: HawserError) -> bool:
    """Reports whether a rejected subscribe should be repeated with another token. The rejected token is discarded."""
    if error.kind != "server" or error.code not in (401, 403):
        return False
    return channel.permit is not sent or (sent is not None and sent.discard(error))


def explained(channel: str, error: HawserError) -> HawserError:
    """A refusal for good, with the channel and what to look at."""
    hint = HINTS.get(error.code) if error.kind == "server" else None
    return HawserError(error.kind, error.code, f"{channel}: {error.message}" + (f" ({hint})" if hint else ""), error.temporary)
