"""A column run: adjacent leaves of a bulk load, stored column by column.

A *chunk* is all data of one column, and a *slice* is one leaf's part of a chunk. ``docs/reference/formats/page.md`` has
the layout.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass, replace
from itertools import accumulate, pairwise
from typing import Final

import numpy as np

from aurora_engine.verifier.damage import check
from aurora_engine.verifier.encoding.blocks import unpack_lz4
from aurora_engine.verifier.encoding.crc import crc32c, expect_crc
from aurora_engine.verifier.encoding.cursor import Cursor
from aurora_engine.verifier.encoding.types import Cell, DataType, Overflow, check_cells
from aurora_engine.verifier.pages.leaf import Layout, Leaf
from aurora_engine.verifier.pages.page import Page, is_page_bytes

MAGIC: Final = b"ARN1"
_PREFIX: Final = struct.Struct("<4sHHII")
_COLUMN: Final = struct.Struct("<BBBIQQ16s")
_OFFSETS, _FIXED_CODES, _LENGTHS, _VARYING_CODES, _WIDE = range(5)
_HAS_NULLS, _HAS_OVERFLOW = 1, 2


def _numbers(cursor: Cursor, count: int, bits: int) -> list[int]:
    """Reads ``count`` integers of ``bits`` bits each, least significant bit first."""
    packed = np.frombuffer(cursor.take((count * bits + 7) // 8), np.uint8)
    digits = np.unpackbits(packed, count=count * bits, bitorder="little").reshape(count, bits)
    numbers: list[int] = (digits.astype(np.uint64) @ (np.uint64(1) << np.arange(bits, dtype=np.uint64))).tolist()
    return numbers


def _integers(data: bytes, width: int) -> list[Cell]:
    check(len(data) % width == 0, f"values of {width} bytes", f"{len(data)} bytes")
    return [int.from_bytes(data[at : at + width], "little") for at in range(0, len(data), width)]


@dataclass(frozen=True, slots=True)
class _Column:
    """How one column is stored."""

    type: DataType
    coding: int
    bits: int
    flags: int
    crc: int
    base: int
    dictionary: list[Cell]

    @classmethod
    def read(cls, cursor: Cursor, kind: DataType) -> _Column:
        """Reads a column's entry in the run's header."""
        coding, bits, flags, crc, _, _, base = _COLUMN.unpack(cursor.take(_COLUMN.size))
        varying, fixed = (_LENGTHS, _VARYING_CODES), (_OFFSETS, _FIXED_CODES, *([_WIDE] * (kind.width == 16)))
        check(coding in (varying if kind.width is None else fixed), "a coding for the type", coding)
        check(bits <= 56 or bits == 64, "0 to 56 bits, or 64", bits)
        check(flags <= (3 if coding == _LENGTHS else 1), "known flags", flags)
        stored = cursor.sized()
        if kind.width is None:
            values, dictionary = Cursor(stored, "a dictionary"), list[Cell]()
            while values:
                dictionary.append(values.sized())
        else:
            dictionary = _integers(stored, kind.width)
        return cls(kind, coding, bits, flags, crc, int.from_bytes(base, "little", signed=True), dictionary)

    def cells(self, data: bytes, rows: int) -> list[Cell]:
        """Decodes this column's values for one leaf, from that leaf's slice of the column data."""
        cursor = Cursor(data, "a slice of a column")
        nulls = _numbers(cursor, rows, self.flags & _HAS_NULLS)
        present = iter(self._values(cursor, rows - sum(nulls)))
        cursor.end()
        return [None if is_null else next(present) for is_null in nulls]

    def _values(self, cursor: Cursor, count: int) -> list[Cell]:
        overflow = _numbers(cursor, count, int(bool(self.flags & _HAS_OVERFLOW)))
        numbers = _numbers(cursor, count, self.bits)
        if self.coding == _OFFSETS:
            mask = (1 << 8 * (self.type.width or 0)) - 1
            return [self.base + number & mask for number in numbers]
        if self.coding == _WIDE:
            return _integers(cursor.take(16 * count), 16)
        if self.coding != _LENGTHS:
            highest = max(numbers, default=-1)
            check(highest < len(self.dictionary), f"codes below {len(self.dictionary)}", highest)
            return [self.dictionary[code] for code in numbers]
        codec, stored, size = cursor.u8(), cursor.rest(), sum(numbers)
        check(size <= 1 << 16, "values that fit a page", f"{size} bytes")
        text = stored if codec == 0 else unpack_lz4(stored, size, codec, 0)
        check(len(text) == size, f"{size} bytes of values", len(text))
        pieces = [text[start:end] for start, end in pairwise(accumulate(numbers, initial=0))]
        return [Overflow.of(piece) if flag else piece for piece, flag in zip(pieces, overflow, strict=True)]


class ColumnRun:
    """A column run whose header and chunks have passed their checksums."""

    def __init__(self, data: bytes) -> None:
        check(len(data) >= _PREFIX.size, f"a run of {_PREFIX.size} bytes or more", len(data), 0)
        _, form, zero, at, crc = _PREFIX.unpack_from(data)
        expect_crc(crc, data[_PREFIX.size : at], "the head of a run", 12, before=crc32c(data[:12]))
        check((form, zero) == (1, 0), "run format 1", form, 4)
        cursor = Cursor(data[_PREFIX.size : at], "the head of a run")
        self._owner, self._page_bytes = cursor.varint(64), cursor.varint(32)
        check(is_page_bytes(self._page_bytes), "page bytes, a power of two from 1024 to 65536", self._page_bytes)
        layout = Cursor(cursor.sized(), "a layout")
        self._layout = Layout.read(layout)
        layout.end()
        self._leaves = {
            cursor.varint(64): (index, cursor.varint(16), cursor.varint(16), cursor.u32())
            for index in range(cursor.varint(8))
        }
        self._columns: list[tuple[_Column, list[bytes]]] = []
        for column in self._layout.columns:
            stored = _Column.read(cursor, column.type)
            ends = list(accumulate((cursor.varint(32) for _ in self._leaves), initial=at))
            expect_crc(stored.crc, data[at : ends[-1]], f"the chunk of column {column.id}", at)
            self._columns.append((stored, [data[start:end] for start, end in pairwise(ends)]))
            at = ends[-1]
        cursor.end()
        check(at == len(data), f"a run of {at} bytes", len(data))

    @property
    def page_ids(self) -> list[int]:
        """The page ids of the run's leaves."""
        return list(self._leaves)

    def page(self, page_id: int) -> Page:
        """Decodes and validates one leaf."""
        check(page_id in self._leaves, f"page {page_id}", f"pages {self.page_ids}")
        index, rows, capacity, crc = self._leaves[page_id]
        check(rows <= capacity, f"at most {capacity} rows", rows)
        expect_crc(crc, b"".join(slices[index] for _, slices in self._columns), f"page {page_id} of a run", 0)
        leaf = Leaf.empty(replace(self._layout, capacity=capacity))
        for position, (column, (stored, slices)) in enumerate(zip(self._layout.columns, self._columns, strict=True)):
            leaf.columns[position] = stored.cells(slices[index], rows)
            check_cells(leaf.columns[position], column.type, nullable=column.nullable)
        page = Page(page_id, self._page_bytes, self._owner, 0, 0, 0)
        page.body = leaf
        return page
