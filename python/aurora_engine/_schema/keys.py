"""The columns of primary keys and indexes, and their sort order."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, TypeAlias

from aurora_engine._engine import Expr
from aurora_engine.exceptions import SchemaError


@dataclass(frozen=True, slots=True)
class Descending:
    """A column of a key or an index, or an expression of an index, whose largest value comes first."""

    column: str | Expr


def desc(column: str | Expr) -> Descending:
    """Orders a column, or an index's expression, from its largest value down: ``key=("region", au.desc("at"))``."""
    return Descending(column)


KeyColumn = str | Descending
IndexColumn: TypeAlias = str | Descending | Expr
"""A column of an index: a column of the table by name, or an expression over its columns."""
Key = KeyColumn | tuple[KeyColumn, ...]


def key_parts(key: Any, of: str) -> list[tuple[str, bool]]:
    """The key columns as the engine takes them: each one's name, and whether its largest value comes first."""
    columns: list[tuple[str, bool]] = []
    for part in key if isinstance(key, (tuple, list)) else (key,):
        name = part.column if isinstance(part, Descending) else part
        if not isinstance(name, str):
            expected = "the name of a column, au.desc(name), or a tuple of them"
            got = f"{type(part).__name__} {part!r}"
            raise SchemaError(f"{of}: expected as key {expected}, got {got}", expected=expected, got=got)
        columns.append((name, isinstance(part, Descending)))
    return columns


def index_parts(columns: Iterable[Any], of: str) -> list[tuple[str | Expr, bool]]:
    """The columns of an index as the engine takes them: names and expressions, and whether the largest comes first."""
    parts = [(part.column, True) if isinstance(part, Descending) else (part, False) for part in columns]
    for part, _ in parts:
        if not isinstance(part, str | Expr):
            expected = "the name of a column, an expression, or au.desc() of one"
            got = f"{type(part).__name__} {part!r}"
            raise SchemaError(f"{of}: expected as column {expected}, got {got}", expected=expected, got=got)
    return parts
