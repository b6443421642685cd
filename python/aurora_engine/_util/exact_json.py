"""Reads and writes JSON so that a number keeps its digits, although it is read as a float."""

from __future__ import annotations

import contextlib
import json
from typing import Any, ClassVar, Self

from aurora_engine._util.deep_json import load_deep_json

_encode = json.JSONEncoder(allow_nan=False).encode


class JsonFloat(float):
    """The nearest float to a JSON number, with the number's text. Arithmetic on it gives a plain float."""

    __slots__ = ("text",)
    text: str
    exists: ClassVar[bool] = False
    """Until this process has made one, no value needs to be searched for one."""

    def __new__(cls, text: str) -> Self:
        number = super().__new__(cls, text)
        number.text, JsonFloat.exists = text, True
        return number

    def __reduce__(self) -> tuple[Any, ...]:
        return JsonFloat, (self.text,)


JSON_NULL = object()
"""Written as a whole document, it is JSON's ``null``. ``None`` would be SQL's."""


def _number(text: str) -> float:
    plain = float(text)
    return plain if repr(plain) == text else JsonFloat(text)


_decode = json.JSONDecoder(parse_float=_number).decode


def load_exact_json(text: str) -> Any:
    """Returns the value of a valid document. A number that a float would print differently is a ``JsonFloat``."""
    try:
        return _decode(text)
    except RecursionError:
        return load_deep_json(text, _decode)


def dump_json(value: Any) -> str:
    """Returns a value as ``json.dumps`` does, but with the text of each ``JsonFloat``. It refuses NaN and infinity."""
    if value is JSON_NULL:
        return "null"
    if JsonFloat.exists:
        # `_encode` tells a circular reference from a deep value.
        with contextlib.suppress(RecursionError):
            if _has_json_float(value):
                return _exact(value)
    return _encode(value)


def _has_json_float(value: Any) -> bool:
    if isinstance(value, dict | list | tuple):
        for item in value.values() if isinstance(value, dict) else value:
            if type(item) not in (str, int) and _has_json_float(item):
                return True
    return isinstance(value, JsonFloat)


def _exact(value: Any) -> str:
    if isinstance(value, dict):
        # The encoder decides what can be a key, and how it is written.
        return "{" + ", ".join([_encode({key: 0})[1:-2] + _exact(item) for key, item in value.items()]) + "}"
    if isinstance(value, list | tuple):
        return "[" + ", ".join([_exact(item) for item in value]) + "]"
    return value.text if isinstance(value, JsonFloat) else _encode(value)
