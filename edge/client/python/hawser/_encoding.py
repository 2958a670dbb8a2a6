"""The JSON form of application data."""

from __future__ import annotations

import json
from array import array
from collections.abc import Callable, Mapping
from datetime import date, time
from decimal import Decimal
from itertools import accumulate
from typing import Any, Final
from uuid import UUID

from ._errors import usage_error

Encoder = Callable[[Any], Any]
"""Converts an object that has no JSON form, like the ``default`` argument of ``json.dumps``.

It raises TypeError for an object that it does not handle."""

MAX_DEPTH: Final = 1000
"""Nesting levels of a command. A node rejects data above 58 levels with an error, but closes the connection at 10,000."""

DEPTH_STEPS: Final = bytes.maketrans(b"[{]}", b"\x01\x01\xff\xff")
"""Turns each bracket into 1 or -1, as a signed byte."""

NOT_QUOTE_OR_BRACKET: Final = bytes(set(range(256)) - set(b'"[]{}'))


def encode_json(value: object, encoder: Encoder | None = None) -> bytes:
    """Returns compact JSON in UTF-8. Raises a usage error if the value has no JSON form."""

    def convert(unknown: object) -> object:
        if encoder:
            try:
                return encoder(unknown)
            except TypeError:
                if not isinstance(unknown, (date, time, UUID, Decimal, Mapping)):
                    raise
        return convert_standard_type(unknown)

    try:
        text = json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=convert)
        encoded = text.encode()
    except Exception as why:  # the application's encoder may raise anything
        raise usage_error(f"the data cannot be encoded as JSON: {why}") from why
    if is_too_deep(text):
        raise usage_error(f"the data cannot be encoded as JSON: it is nested more than {MAX_DEPTH} levels deep")
    return encoded


def convert_standard_type(value: object) -> object:
    """Converts dates and times to ISO 8601 strings, and UUID and Decimal to strings, so that no digit is lost."""
    if isinstance(value, (date, time)):
        return value.isoformat()
    if isinstance(value, (UUID, Decimal)):
        return str(value)
    if isinstance(value, Mapping):
        return dict(value)
    raise TypeError(f"{type(value).__name__} is not JSON serializable (use the encoder option to convert it)")


def is_too_deep(text: str) -> bool:
    """Reports whether JSON text is nested deeper than MAX_DEPTH."""
    if text.count("[") + text.count("{") <= MAX_DEPTH:
        return False
    # A loop in Python would take longer than encoding the value did.
    unescaped = text.encode().replace(b"\\\\", b"").replace(b'\\"', b"")
    marks = unescaped.translate(DEPTH_STEPS, NOT_QUOTE_OR_BRACKET).replace(b'""', b"")
    outside_strings = b"".join(marks.split(b'"')[::2])
    return max(accumulate(array("b", outside_strings)), default=0) > MAX_DEPTH


def decode_json(text: str | bytes) -> Any:
    """Parses JSON. An integer with more digits than ``int`` accepts (4300 by default) becomes a Decimal.

    Otherwise one such publication would end the connection of every Python subscriber.
    """
    try:
        return json.loads(text)
    except json.JSONDecodeError:
        raise
    except ValueError:
        return json.loads(text, parse_int=parse_integer)


def parse_integer(digits: str) -> int | Decimal:
    try:
        return int(digits)
    except ValueError:
        return Decimal(digits)
