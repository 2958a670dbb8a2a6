"""The schedule on which connection tokens and subscription tokens are renewed."""

from __future__ import annotations

import asyncio
import base64
import json
import logging
import random
import time
from collections.abc import Awaitable, Callable
from typing import Final

from ._errors import HawserError

log: Final = logging.getLogger("hawser")

LAST_REFRESH: Final = 1.0
"""A token with less time left is not presented again, and a failed renewal is no longer retried, in seconds."""

MIN_WAIT: Final = 0.5
"""The shortest wait for a renewal, so that tokens that are about to expire do not cause a busy loop, in seconds."""

NEXT_SECOND: Final = 1.0
"""The wait after a temporary error 401 or 403. A token's ``iat`` counts whole seconds, so an earlier token would be refused too."""


async def renew_in_time(what: str, token: str, life: float, renew: Callable[[], Awaitable[tuple[str, float]]]) -> None:
    """Calls ``renew`` before each token expires. It returns the new token, and the seconds for which the server accepts it.

    A call that has failed is repeated at half of the time left, unless the failure is final. A life of 0 ends the renewals.
    """
    loop = asyncio.get_running_loop()
    while life:
        expires = loop.time() + life
        # This leaves time for a few attempts, and spreads out clients whose tokens were issued together.
        wait = own_lifetime(token, life) * (0.7 + 0.15 * random.random())
        while True:
            await asyncio.sleep(max(wait, MIN_WAIT))
            try:
                token, life = await renew()
                break
            except HawserError as error:
                left = expires - loop.time()
                log.warning("cannot refresh %s, which expires in %.0f s: %s", what, left, error)
                outdated = error.kind == "server" and error.code == 401
                if not (error.temporary or outdated) or left <= LAST_REFRESH:
                    return
                wait = left / 2


def own_lifetime(token: str, accepted: float) -> float:
    """Shortens the seconds for which the server accepts a token, which include auth.leeway, to the token's own expiry."""
    try:
        claims = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
        expires = float(claims["exp"])
        issued = expires - float(claims.get("iat") or 0)
    except (LookupError, OverflowError, TypeError, ValueError):  # not a JWT with an expiry
        return accepted
    # The local clock can be wrong, so it counts only if it roughly agrees with the server.
    left = expires - time.time()
    return min(accepted, issued if issued >= 1 else accepted, left if left >= accepted / 2 else accepted)
