"""The notebook views of tables, scans and SQL results: their columns, and the rows that are cheap to read."""

from __future__ import annotations

import contextlib
from typing import Any

from aurora_engine._engine import Scan, Schema, Table
from aurora_engine._query.sql_results import row_count_note
from aurora_engine._util import html
from aurora_engine.exceptions import AuroraError

ROWS_SHOWN = 10


def table_html(table: Table[Any]) -> str:
    """Implements ``Table._repr_html_``."""
    schema = table.schema
    facts = [f"Key: {_order(schema.key) or 'none'}."]
    # The preview reports a table that was dropped, or a cluster that is closed.
    with contextlib.suppress(AuroraError):
        for index in table.indexes:
            kind = "Unique index" if index.unique else "Index"
            facts.append(f"{kind} {index.name}: {_order(index.columns)}.")
    return _view(table, schema, html.paragraph(" ".join(facts)))


def scan_html(scan: Scan[Any], schema: Schema) -> str:
    """Implements ``Scan._repr_html_``."""
    return _view(scan, schema)


def sql_html(columns: list[str], types: list[str], rows: list[tuple[Any, ...]], count: int, is_complete: bool) -> str:
    """Implements ``SqlResult._repr_html_``."""
    note = row_count_note(len(rows), count, is_complete=is_complete)
    return f"<div>{html.grid([columns, types], rows)}{html.paragraph(note)}</div>"


def _order(columns: tuple[tuple[str, bool], ...]) -> str:
    return ", ".join(f"{name} desc" if descending else name for name, descending in columns)


def _view(source: Table[Any] | Scan[Any], schema: Schema, details: str = "") -> str:
    try:
        rows = source._preview(ROWS_SHOWN + 1)  # noqa: SLF001 - exists for this view
    except AuroraError as error:
        rows, note = None, f"The rows cannot be read: {error}"
    else:
        note = _note(rows)
    head = [
        [name for name, _, _ in schema.columns],
        [f"{kind} | None" if nullable else kind for _, kind, nullable in schema.columns],
    ]
    title = f"<p><b>{html.text(repr(source)[1:-1])}</b></p>"
    return f"<div>{title}{html.grid(head, (rows or [])[:ROWS_SHOWN])}{html.paragraph(note)}{details}</div>"


def _note(rows: list[list[Any]] | None) -> str:
    if rows is None:
        return "The query was not run. Call to_polars(), to_pandas() or to_dicts() to run it."
    if len(rows) > ROWS_SHOWN:
        return f"The first {ROWS_SHOWN} rows."
    return "1 row." if len(rows) == 1 else f"{len(rows)} rows."
