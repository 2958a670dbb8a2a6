"""Builds the parts of commands that the client and the HTTP API have in common."""

from __future__ import annotations

from typing import Final

from ._arguments import check_integer, check_position, check_text
from ._errors import usage_error
from ._tags import compile_filter, format_tags
from ._wire import Message, wire_position

MAX_PAGE: Final = 1000
"""Publications of one page of history."""


def build_history(channel: str, *, since: object, before: object, newest: object, limit: object, filter: object) -> Message:
    """Returns the request for a page of history. Arguments that are None are omitted."""
    request: Message = {"channel": channel}
    for name, given in (("since", since), ("before", before)):
        if position := check_position(f"history: {name}", given):
            request[name] = wire_position(position)
    if "since" in request and (newest or "before" in request):
        raise usage_error(f"history: {'newest' if newest else 'before'} and since cannot be combined")
    if limit is not None:
        request["limit"] = check_integer("history: limit", limit, 1, MAX_PAGE)
    if newest:
        request["newest"] = True
    if compiled := compile_filter(filter):
        request["filter"] = compiled.to_wire()
    return request


def build_tags(tags: object) -> Message:
    """Returns the member ``tags``, or nothing if there are no tags."""
    formatted = format_tags(tags)
    return {"tags": formatted} if formatted else {}


def build_trace(traceparent: object, tracestate: object) -> Message:
    """Returns the members that carry a trace. A tracestate has no meaning without a traceparent."""
    if not traceparent:
        return {}
    trace: Message = {"traceparent": check_text("traceparent", traceparent)}
    if tracestate:
        trace["tracestate"] = check_text("tracestate", tracestate)
    return trace
