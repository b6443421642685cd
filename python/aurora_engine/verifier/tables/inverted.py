"""Derives the entries of an inverted index from the rows of its table.

::

    entry      key bytes | the primary key's columns
    key        number of the part u8 | one key of that part's list
    key list   per key: length u16 | bytes

An exclusion constraint has one more entry for each row, which ``claims`` derives.

A key list is the result of a SQL expression such as ``to_tsvector('english', body)``. The verifier has no SQL
functions, so its caller supplies the engine's evaluator.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from aurora_engine.verifier.damage import damaged
from aurora_engine.verifier.encoding.cursor import Cursor
from aurora_engine.verifier.encoding.rowcodec import write_row
from aurora_engine.verifier.encoding.types import Cell, DataType
from aurora_engine.verifier.tables.catalogue import Index, KeyLists, Table
from aurora_engine.verifier.tables.claims import split_claim
from aurora_engine.verifier.tables.rows import Batch


class Evaluator(NamedTuple):
    """The functions of the engine that the verifier needs for SQL's expressions."""

    values: Callable[[bytes, bytes, bytes, list[bytes]], list[bytes]]
    """Takes a schema, an expression, a condition and rows, all as stored. Returns the value for each row."""
    has_versions: Callable[[str], bool]
    """Whether it computes them with the rules that an index names."""


def computed_values(
    table: Table, index: Index, lists: KeyLists, batch: Batch, evaluate: Evaluator
) -> list[list[bytes]]:
    """Returns the values of each part of an index for a batch of rows. A row that the index leaves out has no bytes."""
    kinds = [column.type for column in table.schema.columns]
    rows = [write_row(cells, kinds) for cells in zip(*batch, strict=True)]
    try:
        return [evaluate.values(lists.schema, part, lists.condition, rows) for part in lists.parts]
    except ValueError as error:
        raise damaged("rows that can be indexed", error, None, f"index {table.name}.{index.name}") from error


def derived_entries(table: Table, index: Index, lists: KeyLists, batch: Batch, evaluate: Evaluator) -> Batch:
    """Returns the entries that a batch of rows must have."""
    entries: Batch = [[] for _ in index.schema.columns]
    for row, results in enumerate(zip(*computed_values(table, index, lists, batch, evaluate), strict=True)):
        key_lists, keys = split_claim(results) if lists.is_exclusion else (list(results), [])
        for number, key_list in enumerate(key_lists):
            cursor = Cursor(key_list, "a key list")
            while cursor:
                keys.append(bytes([number]) + cursor.take(cursor.u16()))
        entries[0].extend(keys)
        for cells, column in zip(entries[1:], index.columns, strict=True):
            cells.extend([batch[column][row]] * len(keys))
    return without_negative_zeros(index, entries)


def without_negative_zeros(index: Index, entries: Batch) -> Batch:
    """Replaces -0 by 0 in the primary keys of entries. An entry has either, because both give the same key."""

    def normalized(cells: list[Cell], kind: DataType) -> list[Cell]:
        if kind.width is None or not kind.name.startswith("float"):
            return cells
        negative_zero = 1 << (8 * kind.width - 1)
        return [0 if cell == negative_zero else cell for cell in cells]

    return [normalized(cells, column.type) for cells, column in zip(entries, index.schema.columns, strict=True)]
