"""Translates ``%s`` and ``%(name)s`` to ``$n``. Values are never written into the text."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any, TypeAlias

from aurora_engine.dbapi._errors import ProgrammingError

Parameters: TypeAlias = Sequence[Any] | Mapping[str, Any]

_PLACEHOLDER = re.compile(r"%(?:\(([^)]*)\))?(.?)", re.DOTALL)


@lru_cache(maxsize=512)
def numbered(operation: str) -> tuple[str, tuple[str, ...]]:
    """Returns the statement with ``$n``, and the name of each parameter if they are named."""
    if not isinstance(operation, str):
        raise ProgrammingError(f"the statement must be a str, got {type(operation).__name__}")
    numbers: dict[str | int, int] = {}

    def replace(match: re.Match[str]) -> str:
        if match[0] == "%%":
            return "%"
        if match[2] != "s":
            raise ProgrammingError(f"invalid placeholder {match[0]!r}; use %s or %(name)s, and %% for a percent sign")
        key = len(numbers) if match[1] is None else match[1]
        return f"${numbers.setdefault(key, len(numbers) + 1)}"

    text = _PLACEHOLDER.sub(replace, operation)
    names = tuple(key for key in numbers if isinstance(key, str))
    if names and len(names) != len(numbers):
        raise ProgrammingError("a statement cannot mix %s and %(name)s; use one kind of placeholder")
    return text, names


def ordered(parameters: Parameters, names: tuple[str, ...]) -> list[Any]:
    """Returns the values of ``$1``, ``$2`` and so on."""
    if isinstance(parameters, Mapping):
        try:
            return [parameters[name] for name in names]
        except KeyError as error:
            raise ProgrammingError(f"parameter {error} is missing; add it to the mapping") from None
    if names or isinstance(parameters, str | bytes) or not isinstance(parameters, Sequence):
        expected = "a mapping for %(name)s" if names else "a list or tuple for %s"
        raise ProgrammingError(f"invalid parameters: expected {expected}, got {type(parameters).__name__}")
    return list(parameters)
