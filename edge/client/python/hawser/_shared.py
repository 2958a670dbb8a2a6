"""What an application reads of a state channel."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from datetime import timedelta
from types import EllipsisType, MappingProxyType
from typing import Any, Protocol, TypeVar

from . import ops
from ._errors import HawserError, usage_error
from ._presence import Ears
from ._replica import Entry, Replica, Touched
from ._subscription import Feed
from ._types import Position
from ._update import Condition

T = TypeVar("T")


class SendUpdate(Protocol):
    """The signature of ``Client.update``."""

    def __call__(
        self, channel: str, operations: ops.Operation | Iterable[ops.Operation], *, if_position: Condition, timeout: float | None
    ) -> Awaitable[Position]: ...


class Watcher(Feed):
    """The reader of a state channel. It records which keys have changed instead of queuing the changes."""

    def __init__(self, channel: str, ears: Ears | None, leave: Callable[[Feed], None]) -> None:
        super().__init__(channel, 0, None, ears, False, None, None, leave, lambda _: None)
        self.replica = Replica()
        """All watchers of a channel share the replica of the first."""
        self._touched: Touched | None = None  # since the last iteration; None if nothing has happened
        self._changed = asyncio.Event()

    @property
    def starts_now(self) -> bool:
        return False

    def notify(self, touched: Touched) -> None:
        """Reports that the replica is current. The first call reports all keys."""
        entries = self.replica.entries
        if not self.started:
            self.started = True
            self._touched = dict.fromkeys(entries, False)
        elif touched:
            pending = self._touched = self._touched or {}
            for key, existed in touched.items():
                # A key that came and went is forgotten, so the record never exceeds the old state plus the new state.
                if not pending.setdefault(key, existed) and key not in entries:
                    del pending[key]
        self.resume()
        self._wake()

    def end(self, error: HawserError | None) -> None:
        if not self.ended:
            self.replica = self.replica.copy()
        super().end(error)

    def unsubscribe(self) -> None:
        self._touched = None
        super().unsubscribe()

    async def next_changes(self) -> dict[str, Entry | None]:
        while self._touched is None:
            if self.ended:
                raise self._error or StopAsyncIteration
            await self._changed.wait()
        touched, self._touched = self._touched, None
        return {key: self.replica.entries.get(key) for key in touched}

    async def wait_for(self, predicate: Callable[[], T]) -> T:
        while not (self.started and (result := predicate())):
            if self.ended:
                await self.active  # raises the reason
            await self._changed.wait()
        return result

    def _wake(self) -> None:
        self._changed.set()
        self._changed.clear()


def check_class(feed: Feed, has_state: bool) -> HawserError | None:
    """Returns an error if a reader does not suit the class of its channel."""
    if isinstance(feed, Watcher) == has_state:
        return None
    if has_state:
        return usage_error(f"{feed.channel}: this is a state channel; use watch() instead of subscribe()")
    return usage_error(f"{feed.channel}: this is not a state channel; set class: state in its rule, or use subscribe()")


def with_check(operation: ops.Operation, version: int | EllipsisType) -> list[ops.Operation]:
    return [operation] if isinstance(version, EllipsisType) else [ops.Check(operation.key, version), operation]


class SharedState(Mapping[str, Any]):
    """A read-only mapping of the keys and values of a state channel. ``Client.watch`` creates it.

    ::

        async with client.watch("board") as board:  # the state has arrived
            await board.set("title", "Plan")
            async for changes in board:
                print(changes, dict(board))

    The mapping stays current across reconnects, and keeps its contents while the client is offline. The
    write methods return once the change is stored. They do not modify the mapping, because the change
    arrives through the subscription.

    ``async for`` yields a dictionary from each changed key to its Entry, or to None if the key was deleted.
    The first dictionary has all keys. Changes that arrive while the loop is busy are merged, and the result
    is empty if they cancel out.

    It ends like a Subscription: with ``unsubscribe``, with the client, or when nothing refers to it.
    """

    def __init__(self, watcher: Watcher, send: SendUpdate) -> None:
        self._watcher = watcher
        self._send = send

    def __repr__(self) -> str:
        return f"<SharedState {self.channel} with {len(self)} keys{' ended' if self._watcher.ended else ''}>"

    def __getitem__(self, key: str) -> Any:
        return self._watcher.replica.entries[key].value

    def __iter__(self) -> Iterator[str]:
        return iter(self._watcher.replica.entries)

    def __len__(self) -> int:
        return len(self._watcher.replica.entries)

    @property
    def channel(self) -> str:
        return self._watcher.channel

    @property
    def entries(self) -> Mapping[str, Entry]:
        """The same keys with their status and owner."""
        return MappingProxyType(self._watcher.replica.entries)

    @property
    def position(self) -> Position | None:
        """The position of the mapping, for use as ``if_position``. None until the state has arrived, which ``if_position`` rejects."""
        return self._watcher.replica.position

    async def ready(self) -> None:
        """Returns once the mapping is current. Raises HawserError if the subscription ends first."""
        await asyncio.shield(self._watcher.active)

    async def wait_for(self, predicate: Callable[[], T]) -> T:
        """Returns the first true result of ``predicate``, which is called once the state has arrived and after changes.

        Several tasks can wait at the same time. Raises HawserError if the subscription ends first.
        """
        return await self._watcher.wait_for(predicate)

    async def update(
        self, operations: ops.Operation | Iterable[ops.Operation], *, if_position: Condition = ..., timeout: float | None = None
    ) -> Position:
        """Applies either all of the operations or none. See ``Client.update``."""
        return await self._send(self.channel, operations, if_position=if_position, timeout=timeout)

    async def set(
        self,
        key: str,
        value: Any,
        *,
        ttl: float | timedelta | None = None,
        ephemeral: bool = False,
        if_position: Condition = ...,
        if_version: int | EllipsisType = ...,
    ) -> Position:
        """Sets the value of a key. See ``hawser.ops.Set``, and ``hawser.ops.Check`` for ``if_version``."""
        return await self.update(with_check(ops.Set(key, value, ttl=ttl, ephemeral=ephemeral), if_version), if_position=if_position)

    async def patch(
        self, key: str, patch: Any, *, ttl: float | timedelta | None = None, if_position: Condition = ..., if_version: int | EllipsisType = ...
    ) -> Position:
        """Merges an object into the value of a key. A member that is ``None`` is removed."""
        return await self.update(with_check(ops.Patch(key, patch, ttl=ttl), if_version), if_position=if_position)

    async def increment(self, key: str, by: float = 1, *, ttl: float | timedelta | None = None) -> Position:
        """Adds to the value of a key. See ``hawser.ops.Increment``."""
        return await self.update(ops.Increment(key, by, ttl=ttl))

    async def delete(self, key: str, *, if_position: Condition = ..., if_version: int | EllipsisType = ...) -> Position:
        """Deletes a key."""
        return await self.update(with_check(ops.Delete(key), if_version), if_position=if_position)

    async def cancel(self, key: str) -> Position:
        """Cancels a streamed answer. The key keeps its text, and the backend's next append fails."""
        return await self.update(ops.End(key, "cancelled"))

    def set_member(self, data: Any) -> None:
        """Replaces this session's member data. See ``Subscription.set_member``."""
        self._watcher.set_member(self._watcher, data)

    def unsubscribe(self) -> None:
        """Ends the subscription. The mapping keeps its last contents."""
        self._watcher.unsubscribe()

    def __aiter__(self) -> SharedState:
        return self

    async def __anext__(self) -> dict[str, Entry | None]:
        return await self._watcher.next_changes()

    async def __aenter__(self) -> SharedState:
        try:
            await self.ready()
        except BaseException:
            self.unsubscribe()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        self.unsubscribe()

    def __del__(self) -> None:
        self._watcher.dropped()
