"""The member data of this session in a channel."""

from __future__ import annotations

import logging
from collections.abc import Callable
from typing import Final

from ._call import Done
from ._channel import Channel
from ._encoding import Encoder, decode_json, encode_json
from ._errors import HawserError, usage_error
from ._link import Link
from ._settings import BACKOFF_MIN
from ._wire import Message

log: Final = logging.getLogger("hawser")

MAX_MEMBER_BYTES: Final = 1024


def encode_member(data: object, encoder: Encoder | None) -> bytes:
    """Returns member data as JSON. The size is checked here, because the data is part of every later subscribe command."""
    encoded = b"" if data is None else encode_json(data, encoder)
    if len(encoded) > MAX_MEMBER_BYTES:
        raise usage_error(f"the member data is {len(encoded)} bytes long, which exceeds the limit of {MAX_MEMBER_BYTES}", 413)
    return encoded


def build_member(encoded: bytes) -> Message:
    """Returns the member ``data`` of a command."""
    return {"data": decode_json(encoded)} if encoded else {}


def send_member(channel: Channel, send: Callable[[Link, Message, Done], None]) -> None:
    """Sends the member data if it has changed. Only one command is pending at a time, so intermediate values are skipped."""
    asking = channel.asking
    if not asking or not asking.accepted or asking.sending_member or asking.member == channel.member:
        return
    asking.sending_member = True

    def is_current() -> bool:
        return channel.asking is asking and bool(channel.feeds)

    def resume() -> None:
        asking.sending_member = False
        send_member(channel, send)

    def job(answered: Callable[[], None]) -> bool:
        if not is_current():
            return False
        sent = channel.member

        def done(outcome: Message | HawserError) -> None:
            answered()
            if not is_current():
                return
            if not isinstance(outcome, HawserError):
                asking.member = sent
            elif outcome.temporary:
                asking.member = None
                return channel.call_later(BACKOFF_MIN, resume)
            else:
                log.warning("%s: the member data was rejected: %s", channel.name, outcome)
                if channel.member == sent:  # rejected data could fail the next subscribe too
                    channel.member = asking.member = asking.member or b""
            resume()

        send(asking.link, {"member": {"channel": channel.name, **build_member(sent)}}, done)
        return True

    asking.link.pace.add(job)
