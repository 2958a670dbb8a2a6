"""Validation and conversion of the application's arguments.

Each function returns the value in the form that is sent, or raises a usage error that names the argument.
Older nodes close the connection if a command has a member of the wrong type, so nothing is sent unchecked.
"""

from __future__ import annotations

import inspect
import math
import numbers
import reprlib
from collections.abc import Iterable, Mapping
from datetime import timedelta
from decimal import Decimal
from typing import Final
from uuid import UUID

from ._errors import HawserError, usage_error
from ._types import Position

MAX_UINT64: Final = 2**64 - 1


def invalid_argument(name: str, expected: str, value: object) -> HawserError:
    """Returns the error for an argument. The value is abbreviated."""
    try:
        shown = reprlib.repr(value)
    except ValueError:  # an integer with more digits than Python converts
        shown = f"a value of type {type(value).__name__}"
    return usage_error(f"{name}: expected {expected}, got {shown}")


def check_text(name: str, value: object) -> str:
    """Accepts a string that UTF-8 can encode. The error omits the value, which may be a secret."""
    if not isinstance(value, str):
        raise usage_error(f"{name}: expected a string, got {type(value).__name__}")
    try:
        return value.encode().decode()  # also turns a member of a string enum into a plain string
    except UnicodeEncodeError:
        raise usage_error(f"{name}: the string contains a lone surrogate, which UTF-8 cannot encode") from None


def check_integer(name: str, value: object, least: int, most: int) -> int:
    """Accepts an integer in a range, or a float without a fraction. Booleans are rejected."""
    number = int(value) if isinstance(value, float) and value.is_integer() else value
    if isinstance(number, numbers.Integral) and not isinstance(number, bool) and least <= int(number) <= most:
        return int(number)
    raise invalid_argument(name, f"an integer from {least} to {most}", value)


def check_seconds(name: str, value: object) -> float:
    """Accepts a number of seconds or a timedelta. NaN is rejected, because it corrupts the order of the loop's timers."""
    if isinstance(value, timedelta):
        return value.total_seconds()
    if isinstance(value, (numbers.Real, Decimal)) and not isinstance(value, bool):
        try:
            if not math.isnan(seconds := float(value)):
                return seconds
        except (OverflowError, ValueError):
            pass
    raise invalid_argument(name, "a number of seconds", value)


def check_callback(name: str, value: object, *, may_be_async: bool = False) -> None:
    """Accepts a function or None."""
    if value is not None and not callable(value):
        raise invalid_argument(name, "a function", value)
    if not may_be_async and inspect.iscoroutinefunction(value):
        raise usage_error(f"{name}: must be a regular function, not a coroutine function; start a task from it if necessary")


def check_position(name: str, value: object) -> Position | None:
    """Accepts a Position, or the list or dict that it becomes when it is stored as JSON. An empty value is None."""
    if value is None or value in ("", (), [], {}):
        return None
    parts = (value.get("incarnation"), value.get("seq")) if isinstance(value, Mapping) else value
    if not isinstance(parts, (tuple, list)) or len(parts) != 2:
        raise invalid_argument(name, "a Position", value)
    return Position(check_text(f"{name}.incarnation", parts[0]), check_integer(f"{name}.seq", parts[1], 0, MAX_UINT64))


def format_id(name: str, value: object) -> str:
    """Returns the text of an identifier, which may be a string, an integer or a UUID. None is the empty string."""
    if value is None:
        return ""
    if isinstance(value, UUID):
        return str(value)
    if isinstance(value, numbers.Integral) and not isinstance(value, bool):
        return str(Decimal(int(value)))
    if not isinstance(value, str):
        raise invalid_argument(name, "a string, an integer or a UUID", value)
    return check_text(name, value)


def list_values(value: object) -> list[object]:
    """Returns the elements of a collection, or a list of one value. Strings, bytes and mappings are never split."""
    if isinstance(value, Iterable) and not isinstance(value, (str, bytes, bytearray, memoryview, Mapping)):
        return list(value)
    return [value]
