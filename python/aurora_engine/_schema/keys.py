"""The columns of primary keys and indexes, and their sort order."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, TypeAlias

from aurora_engine._engine import Expr
from aurora_engine._util.arguments import describe
from aurora_engine.exceptions import SchemaError


@dataclass(frozen=True, slots=True)
class Descending:
    """A key column, index column or index expression in descending order. Create it with ``desc``."""

    column: str | Expr


def desc(column: str | Expr) -> Descending:
    """Sorts a column or an index expression in descending order: ``key=("region", au.desc("at"))``."""
    return Descending(column)


KeyColumn = str | Descending
IndexColumn: TypeAlias = str | Descending | Expr
"""An index column: a column name, or an expression over the table's columns."""
Key = KeyColumn | tuple[KeyColumn, ...]


def key_parts(key: Any, of: str) -> list[tuple[str, bool]]:
    """Converts key columns to ``(name, descending)`` pairs for the binding."""
    columns: list[tuple[str, bool]] = []
    for part in key if isinstance(key, (tuple, list)) else (key,):
        name = part.column if isinstance(part, Descending) else part
        if not isinstance(name, str):
            expected = "the name of a column, au.desc(name), or a tuple of them"
            got = describe(part)
            raise SchemaError(f"{of}: invalid key: expected {expected}, got {got}", expected=expected, got=got)
        columns.append((name, isinstance(part, Descending)))
    return columns


def index_parts(columns: Iterable[Any], of: str) -> list[tuple[str | Expr, bool]]:
    """Converts index columns to ``(name or expression, descending)`` pairs for the binding."""
    parts = [(part.column, True) if isinstance(part, Descending) else (part, False) for part in columns]
    for part, _ in parts:
        if not isinstance(part, str | Expr):
            expected = "the name of a column, an expression, or au.desc() of one"
            got = describe(part)
            raise SchemaError(f"{of}: invalid column: expected {expected}, got {got}", expected=expected, got=got)
    return parts
