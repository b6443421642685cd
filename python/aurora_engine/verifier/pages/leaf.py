"""A B+tree leaf: its representation in the verifier, its plain page format and the operations on it.

A plain (uncompressed) leaf stores its rows column by column (PAX).

Each row has a fixed *slot*, which indexes its value in every column. The slot directory maps each *rank* (position in
key order) to a slot. Log records name only ranks, so the verifier ignores slots and heap order, and keeps
one list of cells per column, ordered by rank.

::

    page      header 64 | leaf header 24 | columns | key parts | zone maps | live bitmap | slots | values | heap
    header    columns u16, capacity u16, rows u16, key parts u16, heap low u32, heap live u32, heap start u32, zero u32
    column    id u16, type code u8, flags u8 (1 nullable), type parameter u16, zero u16, nulls at u16, values at u16
    key part  column u16, + 0x8000 if descending
    zone map  smallest u64, largest u64                                    from here on regions begin at multiples of 8
    live      a bit per slot
    slots     a slot u16 per rank
    values    fixed-width: inline; variable-length: heap offset u16, length u16 (+ 0x8000 for an overflow reference)

    layout    schema version u32, capacity u16, columns u16, key parts u16, the first 6 bytes of each column, key parts

The record that formats a leaf carries its *layout*, so a leaf can be decoded without the catalogue.

The heap holds variable-length values and grows down from the end of the page. ``heap low`` is its lowest offset,
``heap live`` the number of its bytes in use, and ``heap start`` the offset down to which it may grow. ``nulls at`` and
``values at`` are the offsets of a column's null bitmap and values.
"""

from __future__ import annotations

import struct
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from aurora_engine.verifier.damage import check
from aurora_engine.verifier.encoding.cursor import Cursor
from aurora_engine.verifier.encoding.rowcodec import read_changes, read_row
from aurora_engine.verifier.encoding.types import Cell, DataType, Overflow, check_cells, widen, widens

HEADER_AT: Final = 64
_COLUMNS_AT: Final = HEADER_AT + 24
_DESCENDS: Final = 0x8000
_IN_OVERFLOW: Final = 0x8000


@dataclass(frozen=True, slots=True)
class LeafColumn:
    """A column's descriptor in a leaf."""

    id: int
    type: DataType
    nullable: bool

    @classmethod
    def of(cls, data: bytes, offset: int) -> LeafColumn:
        """Decodes a column's id, type and nullability from its descriptor."""
        number, code, flags, param = struct.unpack_from("<HBBH", data, offset)
        return cls(number, DataType.of(code, param, offset + 2), bool(flags & 1))


@dataclass(frozen=True, slots=True)
class LeafKey:
    """One column of a leaf's key, and its sort direction."""

    column: int
    descending: bool

    @classmethod
    def of(cls, raw: int, columns: int) -> LeafKey:
        """Decodes a key column's index and its descending flag from a u16."""
        check(raw & ~_DESCENDS < columns, f"a key column below {columns}", raw & ~_DESCENDS)
        return cls(raw & ~_DESCENDS, bool(raw & _DESCENDS))


@dataclass(frozen=True, slots=True)
class Layout:
    """A leaf's schema version, capacity, columns and key."""

    version: int
    capacity: int
    columns: tuple[LeafColumn, ...]
    key: tuple[LeafKey, ...]

    @classmethod
    def read(cls, cursor: Cursor) -> Layout:
        """Decodes a layout."""
        version, capacity, columns, parts = cursor.u32(), cursor.u16(), cursor.u16(), cursor.u16()
        check(capacity > 0 and columns > 0, "a leaf with columns and slots", f"{columns} columns, {capacity} slots")
        return cls(
            version,
            capacity,
            tuple(LeafColumn.of(cursor.take(6), 0) for _ in range(columns)),
            tuple(LeafKey.of(cursor.u16(), columns) for _ in range(parts)),
        )

    @property
    def types(self) -> list[DataType]:
        """The types of the columns."""
        return [column.type for column in self.columns]


@dataclass(slots=True)
class Leaf:
    """Rows in key order, a list of cells for each column."""

    layout: Layout
    columns: list[list[Cell]] = field(default_factory=list)

    @classmethod
    def empty(cls, layout: Layout) -> Leaf:
        """Creates a leaf without rows."""
        return cls(layout, [[] for _ in layout.columns])

    def __len__(self) -> int:
        return len(self.columns[0])

    def row(self, rank: int) -> list[Cell]:
        """The cells of a row."""
        return [column[rank] for column in self.columns]

    # -------------------------------------------------------------------------------------------- log operations

    def insert(self, rank: int, data: bytes) -> None:
        """Inserts an encoded row at ``rank``."""
        check(rank <= len(self), f"a rank up to {len(self)}", rank)
        check(len(self) < self.layout.capacity, f"fewer than {self.layout.capacity} rows", len(self))
        cells = read_row(data, self.layout.types)
        for column, cell, values in zip(self.layout.columns, cells, self.columns, strict=True):
            check_cells((cell,), column.type, nullable=column.nullable)
            values.insert(rank, cell)

    def append(self, rows: Sequence[bytes]) -> None:
        """Appends encoded rows."""
        for row in rows:
            self.insert(len(self), row)

    def update(self, rank: int, data: bytes) -> None:
        """Updates columns of a row. Key columns may be listed, but must keep their values."""
        self._check_rank(rank)
        key = {part.column for part in self.layout.key}
        for change in read_changes(data):
            check(change.column < len(self.columns), f"a column below {len(self.columns)}", change.column)
            column, values = self.layout.columns[change.column], self.columns[change.column]
            check(change.code == column.type.code, f"a value of type {column.type}", f"type code {change.code}")
            check_cells((change.cell,), column.type, nullable=column.nullable)
            check(change.column not in key or values[rank] == change.cell, "an unchanged key", f"{change.cell!r}")
            values[rank] = change.cell

    def delete(self, rank: int) -> None:
        """Deletes a row."""
        self._check_rank(rank)
        for values in self.columns:
            del values[rank]

    def truncate(self, rank: int) -> None:
        """Deletes the rows from ``rank`` on."""
        check(rank <= len(self), f"a rank up to {len(self)}", rank)
        for values in self.columns:
            del values[rank:]

    def upgrade(self, data: bytes) -> None:
        """Converts the rows to a later schema version.

        The record has the new layout and a row of initial values for added columns. Columns are matched by id. Those
        missing from the new layout are dropped, and those with a wider type are widened.
        """
        cursor = Cursor(data, "a leaf's upgrade")
        layout = Layout.read(cursor)
        initials = read_row(cursor.rest(), layout.types)
        check(_key_of(layout) == _key_of(self.layout), "an unchanged key", "a different key")
        check(len(self) <= layout.capacity, f"at most {layout.capacity} rows", len(self))
        old_positions = {column.id: position for position, column in enumerate(self.layout.columns)}
        fresh: list[list[Cell]] = []
        for column, initial in zip(layout.columns, initials, strict=True):
            position = old_positions.get(column.id)
            if position is None:
                check_cells((initial,), column.type, nullable=column.nullable or not len(self))
                fresh.append([initial] * len(self))
                continue
            old_type = self.layout.columns[position].type
            check(old_type == column.type or widens(old_type, column.type), f"{old_type} or a wider type", column.type)
            fresh.append([widen(cell, old_type, column.type) for cell in self.columns[position]])
        self.layout, self.columns = layout, fresh

    def _check_rank(self, rank: int) -> None:
        check(rank < len(self), f"a rank below {len(self)}", rank)


def _key_of(layout: Layout) -> list[tuple[int, DataType, bool, bool]]:
    parts = ((layout.columns[part.column], part.descending) for part in layout.key)
    return [(column.id, column.type, column.nullable, descending) for column, descending in parts]


# --------------------------------------------------------------------------------------------- the plain form


def read_plain(page: bytes, version: int) -> Leaf:
    """Decodes a leaf from an uncompressed page. ``version`` is the schema version from the page header."""
    columns, capacity, rows, parts, _, _, heap_start, _ = struct.unpack_from("<HHHHIIII", page, HEADER_AT)
    check(rows <= capacity, f"at most {capacity} rows", rows, HEADER_AT + 4)
    parts_at = _COLUMNS_AT + 12 * columns
    live_at = _align8(parts_at + 2 * parts) + 16 * columns
    slots_at = live_at + _align8((capacity + 7) // 8)
    values_at = slots_at + _align8(2 * capacity)
    check(columns > 0 and values_at <= heap_start <= len(page), "regions within the page", values_at, HEADER_AT)
    layout = Layout(
        version,
        capacity,
        tuple(LeafColumn.of(page, _COLUMNS_AT + 12 * column) for column in range(columns)),
        tuple(LeafKey.of(raw, columns) for raw in struct.unpack_from(f"<{parts}H", page, parts_at)),
    )
    slots = struct.unpack_from(f"<{rows}H", page, slots_at)
    live = [slot for slot in range(capacity) if _bit(page, live_at, slot)]
    check(sorted(slots) == live, "a rank for each live slot, and no other", f"slots {slots}", slots_at)
    leaf = Leaf.empty(layout)
    for index, (column, values) in enumerate(zip(layout.columns, leaf.columns, strict=True)):
        nulls_at, values_at = struct.unpack_from("<HH", page, _COLUMNS_AT + 12 * index + 8)
        values.extend(_plain_cell(page, column, nulls_at, values_at, slot) for slot in slots)
    return leaf


def _plain_cell(page: bytes, column: LeafColumn, nulls_at: int, values_at: int, slot: int) -> Cell:
    if column.nullable and _bit(page, nulls_at, slot):
        return None
    width = column.type.width
    if width is not None:
        return int.from_bytes(page[values_at + width * slot : values_at + width * (slot + 1)], "little")
    offset, length = struct.unpack_from("<HH", page, values_at + 4 * slot)
    in_overflow, length = bool(length & _IN_OVERFLOW), length & ~_IN_OVERFLOW
    check(offset + length <= len(page), "a value within the page", f"{length} bytes at {offset}", values_at + 4 * slot)
    value = page[offset : offset + length]
    return Overflow.of(value) if in_overflow else value


def _bit(data: bytes, at: int, index: int) -> bool:
    return bool(data[at + index // 8] >> index % 8 & 1)


def _align8(count: int) -> int:
    return (count + 7) // 8 * 8
