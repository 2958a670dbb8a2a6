"""The rpc that authenticates a connection."""

from __future__ import annotations

import inspect
from typing import Any, NamedTuple

from ._encoding import Encoder
from ._errors import HawserError
from ._wire import NOTHING, encode, payload


class Login(NamedTuple):
    """The rpc that authenticates a connection, for a route with ``authenticates: true``."""

    method: str
    data: Any = NOTHING
    """The request, or a function that returns it, async or fast. The function is called for each connection."""


async def build_login(command_id: int, login: Login, encoder: Encoder | None) -> bytes:
    """Returns the text of the login command. Raises HawserError."""
    try:
        data = login.data() if callable(login.data) else login.data
        if inspect.isawaitable(data):
            data = await data
    except HawserError:
        raise
    except Exception as why:
        raise HawserError("token", 401, f"the login data function failed: {why!r}", True) from why
    return encode({"id": command_id, "rpc": {"method": login.method, **payload(data)}}, encoder)
