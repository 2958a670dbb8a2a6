"""The client of hawser for Python: channels with history and presence, and calls, over one WebSocket.

::

    async with hawser.connect("ws://127.0.0.1:8080/ws/demo") as client:
        await client.publish("chat", {"text": "hello"})
        async for publication in client.subscribe("chat", history=20):
            print(publication.data)

``hawser.api`` is for backends, which call by HTTP.
"""

from . import ops
from ._client import Client, connect
from ._errors import HawserError
from ._login import Login
from ._replica import Entry, Status
from ._settings import VERSION as __version__
from ._shared import SharedState
from ._subscription import Subscription
from ._types import Claims, Degraded, Filter, Gap, Limits, Member, Page, Position, Presence, Publication, Sender, Session, State, StateChange, Tags
from ._types import HistoryResult, TagValue, TagValues

__all__ = [
    "Claims",
    "Client",
    "Degraded",
    "Entry",
    "Filter",
    "Gap",
    "HawserError",
    "HistoryResult",
    "Limits",
    "Login",
    "Member",
    "Page",
    "Position",
    "Presence",
    "Publication",
    "Sender",
    "Session",
    "SharedState",
    "State",
    "StateChange",
    "Status",
    "Subscription",
    "TagValue",
    "TagValues",
    "Tags",
    "__version__",
    "connect",
    "ops",
]
