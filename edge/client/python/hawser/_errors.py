"""The one exception of this package."""

from __future__ import annotations

from typing import Literal

Kind = Literal["server", "timeout", "queue_full", "disconnected", "closed", "token", "usage"]

# The settings of the server behind a refusal that does not name them, by code.
# Those after HTTP are for commands about channels: an rpc has the codes of its service.
HINTS = {
    403: "check the token's hw.sub and hw.pub claims, and the channel rules in hawser.yml",
    404: "check that a channel rule in hawser.yml matches the channel; history requires class: history",
    4001: "run `hawser token check` on the token, and check auth.hmac_secret, auth.public_keys, auth.jwks_url and auth.allow_anonymous",
}


class HawserError(Exception):
    """What went wrong, and what to do about it: its text says both.

    ``kind`` says where it comes from:

    - ``server``: hawser, or the application behind an rpc, said no; ``code`` is that answer's.
    - ``timeout``: no answer in time; the command may still be done (504).
    - ``queue_full``: too much waits to be sent already; nothing was sent (429).
    - ``disconnected``: the connection ended; ``code`` is the close code. A command that was
      under way may or may not have been done.
    - ``closed``: the client or the subscription is closed (1000), or the client's user has changed (401).
    - ``token``: the token function failed or took too long (401).
    - ``usage``: the call cannot work as it is (400; 413 for a message that is too long).

    ``temporary`` says that the same call may succeed later.
    """

    not_sent = False
    """True if the command has certainly not left the client, so that it is safe to repeat.

    Otherwise it may have run, unless the server has rejected it: ``kind`` is ``server`` and ``code`` is below 500.
    """

    def __init__(self, kind: Kind, code: int, message: str, temporary: bool = False) -> None:
        super().__init__(kind, code, message, temporary)  # all of them, so that it can be pickled
        self.kind: Kind = kind
        self.code = code
        self.message = message
        self.temporary = temporary
        self.not_sent = kind in ("queue_full", "usage")

    def __str__(self) -> str:
        return f"{self.message} (server {self.code})" if self.kind == "server" else self.message


def closed_error() -> HawserError:
    return HawserError("closed", 1000, "the client is closed; create a new client")


def user_changed_error() -> HawserError:
    return HawserError("closed", 401, "the client has changed to a different user")


def usage_error(message: str, code: int = 400) -> HawserError:
    return HawserError("usage", code, message)


def mark_not_sent(error: HawserError, not_sent: bool = True) -> HawserError:
    """Returns a copy with ``not_sent`` set, because several calls can end with the same error."""
    marked = HawserError(error.kind, error.code, error.message, error.temporary)
    marked.not_sent, marked.__cause__ = not_sent, error.__cause__
    return marked
