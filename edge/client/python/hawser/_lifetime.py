"""The time within which a token should be replaced."""

from __future__ import annotations

import base64
import json
import time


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
