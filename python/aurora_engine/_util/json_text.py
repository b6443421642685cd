"""Writes nested values as JSON without changing a digit."""

from __future__ import annotations

import base64
import datetime as dt
import json
from decimal import Decimal
from typing import Any

_encode = json.JSONEncoder(ensure_ascii=False).encode


class Number(str):
    """A JSON number as it was written."""

    __slots__ = ()


class NotFinite(Number):
    """``NaN`` or an infinity, which JSON lacks and Python writes."""

    __slots__ = ()


class Pairs(list[tuple[Any, Any]]):
    """The keys and values of a JSON object or an Arrow map, in order."""

    __slots__ = ()


def json_text(value: Any) -> str:
    """Returns a value as JSON. Dates and times become ISO 8601 strings, and bytes become Base64."""
    if isinstance(value, Number | Decimal):
        return str(value)
    if isinstance(value, dict | Pairs):
        pairs = value.items() if isinstance(value, dict) else value
        return "{" + ",".join(f"{_key(key)}:{json_text(item)}" for key, item in pairs) + "}"
    if isinstance(value, list | tuple):
        return "[" + ",".join(map(json_text, value)) + "]"
    if isinstance(value, dt.date | dt.time):
        value = value.isoformat()
    elif isinstance(value, bytes):
        value = base64.b64encode(value).decode()
    return _encode(value if isinstance(value, str | int | float | None) else str(value))


def _key(key: Any) -> str:
    text = json_text(key)
    return text if text.startswith('"') else _encode(text)
