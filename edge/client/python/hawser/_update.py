"""Builds the request of an update, for both the client and the HTTP API."""

from __future__ import annotations

from types import EllipsisType
from typing import Final

from . import ops
from ._arguments import (
    MAX_UINT64,
    check_integer,
    check_position,
    check_seconds,
    check_text,
    invalid_argument,
    list_values,
)
from ._errors import usage_error
from ._types import Position
from ._wire import Message, position_of, wire_position

Condition = Position | EllipsisType | None
"""The type of ``if_position``. The default, ``...``, means no condition. None is rejected, because it is the position of a state that has not arrived."""

MAX_TTL: Final = 100 * 365 * 86400
"""The longest TTL that is sent, in seconds. The server may have a lower limit."""


def build_update(channel: str, operations: object, if_position: object) -> Message:
    """Checks the types of the arguments. The server checks everything else."""
    request: Message = {"channel": channel, "ops": [build_operation(one) for one in list_values(operations)]}
    if if_position is not ...:
        position = check_position("update: if_position", if_position)
        if position is None:
            raise usage_error("update: if_position is not a position yet; wait until the state is ready, or omit the argument")
        request["if_position"] = wire_position(position)
    return request


def build_operation(operation: object) -> Message:
    wire: Message
    if isinstance(operation, ops.Set):
        wire = {"op": "set", "data": operation.value, **build_ttl(operation.ttl)}
        if operation.ephemeral:
            wire["ephemeral"] = True
    elif isinstance(operation, ops.Patch):
        wire = {"op": "patch", "data": operation.patch, **build_ttl(operation.ttl)}
    elif isinstance(operation, ops.Append):
        wire = {"op": "append", "text": check_text("update: text", operation.text), **build_ttl(operation.ttl)}
        if operation.cancellable:
            wire["cancellable"] = True
    elif isinstance(operation, ops.End):
        wire = {"op": "end", "status": check_text("update: status", operation.status)}
        if operation.failed:
            wire["failed"] = True
    elif isinstance(operation, ops.Increment):
        wire = {"op": "increment", "data": operation.by, **build_ttl(operation.ttl)}
    elif isinstance(operation, ops.Check):
        wire = {"op": "check", "version": check_integer("update: version", operation.version, 0, MAX_UINT64)}
    elif isinstance(operation, ops.Delete):
        wire = {"op": "delete"}
    else:
        raise invalid_argument("update", "operations such as hawser.ops.Set", operation)
    if isinstance(operation, (ops.Append, ops.End)):
        if operation.offset is not None:
            wire["offset"] = check_integer("update: offset", operation.offset, 0, MAX_UINT64)
        if operation.fence:
            wire["fence"] = check_integer("update: fence", operation.fence, 0, MAX_UINT64)
    return {"key": check_text("update: key", operation.key), **wire}


def build_ttl(ttl: object) -> Message:
    """Returns the member ``ttl_ms``. It is never 0, which would mean that the key does not expire."""
    if ttl is None:
        return {}
    seconds = check_seconds("ttl", ttl)
    if not 0 < seconds <= MAX_TTL:
        raise invalid_argument("ttl", "more than 0 seconds and at most 100 years", ttl)
    return {"ttl_ms": max(1, round(seconds * 1000))}


def read_position(response: Message) -> Position:
    """Returns the position in a response about a state channel."""
    return position_of(response.get("position")) or Position("", 0)
