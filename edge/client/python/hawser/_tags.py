"""Tags and filters, with the rules of the server's package proto/tags.

Tags are sent as text. In a filter, a number is sent as a JSON number, because the server compares it numerically, and
a boolean is sent as text, because older nodes close the connection if they receive a JSON boolean.
"""

from __future__ import annotations

import math
import numbers
import operator
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any, Final
from uuid import UUID

from ._arguments import check_text, invalid_argument, list_values
from ._errors import usage_error

MAX_CONDITIONS: Final = 16
MAX_VALUES: Final = 64
"""Values of one condition."""
MAX_FILTER_BYTES: Final = 2048
"""Names and values of one filter together."""
MAX_DIGITS: Final = 600
"""Digits of an integer. Python can be configured to refuse the conversion of more than 640 to text."""

TAG_NAME: Final = re.compile(r"[A-Za-z0-9_.-]{1,64}")
NUMBER: Final = re.compile(r"[+-]?(?:inf|infinity|(?:\d+(?:\.\d*)?|\.\d+)(?:e([+-]?\d+))?)", re.ASCII | re.IGNORECASE)

ORDERINGS: Final[Mapping[str, Callable[[Decimal, Decimal], bool]]] = {
    "lt": operator.lt,
    "lte": operator.le,
    "gt": operator.gt,
    "gte": operator.ge,
}


def convert_value(name: str, value: object) -> str | int | float:
    """Returns one value of a tag or a filter as a JSON string or number. ``name`` is for the error."""
    if isinstance(value, str):
        return check_text(name, value)
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, UUID):
        return str(value)
    if isinstance(value, numbers.Integral):
        if abs(int(value)) >= 10**MAX_DIGITS:
            raise invalid_argument(name, f"a number of at most {MAX_DIGITS} digits", value)
        return int(value)
    if isinstance(value, float) and math.isfinite(value):
        return float(value)
    if isinstance(value, Decimal) and value.is_finite():
        if value.adjusted() < MAX_DIGITS and value == value.to_integral_value():
            return int(value)
        return float(value) if Decimal(repr(float(value))) == value else str(value)  # no digit may be lost
    raise invalid_argument(name, "a string, a finite number or a boolean", value)


def format_value(name: str, value: object) -> str:
    """Returns the text of a tag. A Decimal keeps its trailing zeros."""
    converted = convert_value(name, value)
    return str(value if isinstance(value, Decimal) else converted)


def format_tags(tags: object) -> dict[str, str]:
    """Returns tags as text, without those whose value is None. The server checks their names and size."""
    if not tags:
        return {}
    pairs: list[Any] = list_values(tags.items() if isinstance(tags, Mapping) else tags)  # like dict(), it accepts pairs
    if not all(isinstance(pair, (list, tuple)) and len(pair) == 2 for pair in pairs):
        raise invalid_argument("tags", "a mapping", tags)
    return {format_name("tags", name): format_value(f"tag {name!r}", value) for name, value in pairs if value is not None}


def format_name(argument: str, name: object) -> str:
    """Returns the name of a tag. As in ``json.dumps``, an integer key becomes its text."""
    return format_value(f"{argument}: tag name", name)


def parse_number(text: str) -> Decimal | None:
    """Returns the exact value of a decimal number, or None if the server would not read the text as a number."""
    match = NUMBER.fullmatch(text)
    if not match or (match[1] and not -(2**31) <= Decimal(match[1]) < 2**31):
        return None
    return Decimal(text)


@dataclass(frozen=True)
class Condition:
    """One comparison of one tag. The order of the values does not affect equality."""

    tag: str
    comparison: str
    values: tuple[str | int | float, ...] = field(compare=False)
    texts: frozenset[str]
    numbers: frozenset[Decimal]
    """The values that were given as numbers. They also match other spellings of the number."""
    bound: Decimal | None
    """The value of an ordering comparison."""

    def matches(self, tags: Mapping[str, str]) -> bool:
        value = tags.get(self.tag)
        if value is None:
            return self.comparison == "not"
        if self.bound is not None:
            number = parse_number(value)
            return number is not None and ORDERINGS[self.comparison](number, self.bound)
        if self.comparison == "prefix":
            return value.startswith(tuple(self.texts))
        found = value in self.texts or (bool(self.numbers) and parse_number(value) in self.numbers)
        return found == (self.comparison == "in")


@dataclass(frozen=True)
class CompiledFilter:
    """A valid filter. It is a copy, so the application may change its own mapping afterwards."""

    conditions: frozenset[Condition]

    def matches(self, tags: Mapping[str, str]) -> bool:
        return all(condition.matches(tags) for condition in self.conditions)

    def to_wire(self) -> dict[str, Any]:
        """Returns the shortest JSON form."""
        by_tag: dict[str, dict[str, Any]] = {}
        for c in sorted(self.conditions, key=lambda c: (c.tag, c.comparison)):
            by_tag.setdefault(c.tag, {})[c.comparison] = c.values[0] if len(c.values) == 1 else list(c.values)
        return {tag: comparisons["in"] if list(comparisons) == ["in"] else comparisons for tag, comparisons in by_tag.items()}


def compile_filter(given: object) -> CompiledFilter | None:
    """Validates a filter. Returns None for a filter that matches everything, which is None or an empty mapping."""
    if not given:
        return None
    if not isinstance(given, Mapping):
        raise invalid_argument("filter", "a mapping from tags to conditions", given)
    conditions: list[Condition] = []
    for name, wanted in given.items():
        tag = format_name("filter", name)
        if not TAG_NAME.fullmatch(tag):
            raise invalid_argument("filter", "a tag name of 1 to 64 letters, digits, _, - and dots", tag)
        comparisons = wanted if isinstance(wanted, Mapping) else {"in": wanted}
        if not comparisons:
            raise usage_error(f"filter: tag {tag!r} has no operator")
        conditions += [compile_condition(tag, comparison, values) for comparison, values in comparisons.items()]
    if len(conditions) > MAX_CONDITIONS:
        raise usage_error(f"filter has {len(conditions)} conditions, but the limit is {MAX_CONDITIONS}")
    size = sum(len(c.tag) + sum(len(value.encode()) for value in c.texts) for c in conditions)
    if size > MAX_FILTER_BYTES:
        raise usage_error(f"filter has {size} bytes, but the limit is {MAX_FILTER_BYTES}")
    return CompiledFilter(frozenset(conditions))


def compile_condition(tag: str, comparison: object, given: object) -> Condition:
    name = f"filter: tag {tag!r}"
    if not isinstance(comparison, str) or comparison not in ("in", "not", "prefix", *ORDERINGS):
        raise invalid_argument(name, "one of the operators in, not, prefix, lt, lte, gt or gte", comparison)
    values = tuple(convert_value(name, value) for value in list_values(given))
    if not 1 <= len(values) <= MAX_VALUES:
        raise usage_error(f"{name} has {len(values)} values, but needs 1 to {MAX_VALUES}")
    bound = None
    if comparison in ORDERINGS:
        bound = parse_number(str(values[0]))
        if bound is None or len(values) > 1:
            raise invalid_argument(name, f"one number for {comparison}", given)
    numeric = frozenset(Decimal(str(value)) for value in values if not isinstance(value, str))
    return Condition(tag, comparison, values, frozenset(map(str, values)), numeric, bound)
