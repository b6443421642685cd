"""Reads the catalogue ``aurora.tables``, a B+tree whose root is the first page of the first extent.

::

    aurora.tables   name text, id int64, root int64, state int8, schema bytes, version int64, definition bytes,
                    since int64
                    state 1: a table; 2: one that was dropped and whose pages are still being freed
    objects         1 aurora.tables, 2 aurora.tokens, 3 aurora.extents, 4 aurora.sequences; tables, indexes from 16 on

    definition      format u8 = 1 | sections: tag u8 | length u32 | content
    tag 1           an index: id u64 | root u64 | unique u8 | state u8 | ready after u64 | name | parts u16
                    | per part: column id u16 | flags u8: 1 descending, 2 has a null indicator byte,
                    4 an expression, which follows: length u32 | bytes
                    unique: 0 no, 1 yes, 2 yes, and nulls are equal
    tag 9           an annotation; that of an index is 2 u8 | its name | label: a name | text: length u32 | UTF-8
    tag 10          an index as in tag 1 | timing u8 | condition: length u32 | bytes, empty unless the index is partial
    tag 13          an index as in tag 10 | kind u8 | the options of a vector index; the other kinds are inverted
    other tags      checks, the auto-increment column, foreign keys, defaults, SQL declarations, original table id,
                    collations, generated columns, statistics: not needed to decode rows
    name            length u16 | UTF-8

An index is a separate tree. Its key is the indexed columns, followed by the remaining primary key columns. Such an
index is skipped if it is partial or has an expression. ``inverted`` describes the entries of an inverted index.

``since`` is the LSN from which a table has had its current name and columns. An index's ``state`` is 0 while it is
being built and 1 once it is complete. It can be read at LSNs above ``ready after``. ``timing`` says when its uniqueness
is checked.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Final

from aurora_engine.verifier.damage import check, damaged, within
from aurora_engine.verifier.encoding.cursor import Cursor, text_of
from aurora_engine.verifier.encoding.types import Cell, DataType, Overflow, signed
from aurora_engine.verifier.storage.volume import Volume
from aurora_engine.verifier.tables.schema import Column, KeyPart, Schema
from aurora_engine.verifier.tables.tree import long_value, walk

TABLES: Final = 1
FIRST_USER_OBJECT: Final = 16
_LIVE: Final = 1
_INDEX, _EXTENDED_INDEX, _OTHER_INDEX = 1, 10, 13
_ANNOTATION, _OF_MEMBER = 9, 2
_EXCLUSION_KIND: Final = 3
_BYTES: Final = DataType(13)
_UUID: Final = DataType(14)
_DESCENDING, _NULL_MARK, _EXPRESSION = 1, 2, 4
_NULLS_EQUAL: Final = 2
_KNOWN_TAGS: Final = frozenset((*range(1, 14), 32))
_COLUMNS: Final = 8
_SCRATCH_PREFIX: Final = "aurora.scratch."
"""The name prefix of a table that an uncommitted transaction was building."""


@dataclass(frozen=True, slots=True)
class KeyLists:
    """The stored expressions of an inverted index, and the stored schema of the rows that they read."""

    schema: bytes
    parts: tuple[bytes, ...]
    condition: bytes
    is_exclusion: bool


@dataclass(frozen=True, slots=True)
class VectorSource:
    """Where a vector index gets its vectors, and the codes of its options. ``m`` is 0 for IVFFlat."""

    expressions: KeyLists
    column: int | None
    element: int
    metric: int
    m: int


@dataclass(frozen=True, slots=True)
class Index:
    """An index. ``columns`` gives the position of each of its columns in the table."""

    name: str
    id: int
    root: int
    unique: bool
    ready: bool
    columns: tuple[int, ...]
    schema: Schema
    key_lists: KeyLists | None = None
    """Set for an inverted index, whose first column is not in ``columns``."""
    vectors: VectorSource | None = None
    stamp: str = ""
    """The versions of the rules that its keys depend on."""


@dataclass(frozen=True, slots=True)
class Table:
    """A table's definition at the LSN being read."""

    name: str
    id: int
    root: int
    schema: Schema
    indexes: tuple[Index, ...]


def tables(volume: Volume) -> list[Table]:
    """Returns the live user tables, sorted by name."""
    found = []
    for name, number, root, state, schema, _, definition, _ in _rows(volume):
        if signed(_number(state), 1) != _LIVE or _number(number) < FIRST_USER_OBJECT:
            continue
        text = text_of(_bytes(name), "a table's name")
        if text.startswith(_SCRATCH_PREFIX):
            continue
        with within(f"table {text}"):
            stored = _value(volume, schema)
            decoded = Schema.decode(stored)
            indexes = _indexes(decoded, stored, _value(volume, definition))
        found.append(Table(text, _number(number), _number(root), decoded, indexes))
    return sorted(found, key=lambda table: table.name)


def _rows(volume: Volume) -> Iterator[list[Cell]]:
    for leaf in walk(volume, volume.geometry.first_page(TABLES - 1), TABLES):
        with within("table aurora.tables"):
            check(len(leaf.columns) == _COLUMNS, f"{_COLUMNS} columns", len(leaf.columns))
        yield from (leaf.row(rank) for rank in range(len(leaf)))


def _number(cell: Cell) -> int:
    if not isinstance(cell, int):
        raise damaged("a number", cell, None, "table aurora.tables")
    return cell


def _bytes(cell: Cell) -> bytes:
    if not isinstance(cell, bytes):
        raise damaged("a string", cell, None, "table aurora.tables")
    return cell


def _value(volume: Volume, cell: Cell) -> bytes:
    return long_value(volume, cell, TABLES) if isinstance(cell, Overflow) else _bytes(cell)


def _indexes(schema: Schema, stored_schema: bytes, data: bytes) -> tuple[Index, ...]:
    cursor, found, stamps = Cursor(data, "a definition"), [], {}
    form = cursor.u8()
    check(form == 1, "definition format 1", form, 0)
    while cursor:
        at, tag = cursor.at, cursor.u8()
        content = cursor.take(cursor.u32())
        check(tag in _KNOWN_TAGS, "a known tag", tag, at)
        if tag in (_INDEX, _EXTENDED_INDEX) and (index := _index(schema, Cursor(content, "an index"), tag)):
            found.append(index)
        if tag == _OTHER_INDEX:
            found.append(_search_index(schema, stored_schema, Cursor(content, "an index")))
        if tag == _ANNOTATION and (note := Cursor(content, "an annotation")).u8() == _OF_MEMBER:
            name, label = note.name(2), note.name(2)
            if label == "rule versions":
                stamps[name] = note.name(4)
    return tuple(replace(index, stamp=stamps.get(index.name, "")) for index in found)


def _search_index(schema: Schema, stored_schema: bytes, cursor: Cursor) -> Index:
    number, root, _, ready, _ = cursor.u64(), cursor.u64(), cursor.u8(), cursor.flag(), cursor.u64()
    name, parts, column_id = cursor.name(2), [], 0
    for _ in range(cursor.u16()):
        column_id, flags = cursor.u16(), cursor.u8()
        parts.append(cursor.take(cursor.u32()) if flags & _EXPRESSION else b"")
    _timing, condition, kind = cursor.u8(), cursor.take(cursor.u32()), cursor.u8()
    expressions = KeyLists(stored_schema, tuple(parts), condition, kind == _EXCLUSION_KIND)
    if cursor:
        ids = [column.id for column in schema.columns]
        check(len(parts) == 1 and (any(parts) or column_id in ids), "one column or expression", column_id)
        space, _dimensions, m = cursor.u8(), cursor.u32(), cursor.u8()
        source = VectorSource(expressions, None if parts[0] else ids.index(column_id), space >> 4, space & 15, m)
        stored = (Column(0, "key", _UUID, nullable=False), Column(1, "record", _BYTES, nullable=False))
        tree = Schema(1, stored, (KeyPart(0, descending=False),))
        return Index(name, number, root, unique=False, ready=ready, columns=(), schema=tree, vectors=source)
    columns, key = [Column(0, "key", _BYTES, nullable=False)], [KeyPart(0, descending=False)]
    for position, part in enumerate(schema.key, 1):
        columns.append(replace(schema.columns[part.column], id=position))
        key.append(KeyPart(position, part.descending))
    return Index(
        name,
        number,
        root,
        unique=False,
        ready=ready,
        columns=tuple(part.column for part in schema.key),
        schema=Schema(1, tuple(columns), tuple(key)),
        key_lists=expressions,
    )


def _index(schema: Schema, cursor: Cursor, tag: int) -> Index | None:
    number, root, unique, ready, _ = cursor.u64(), cursor.u64(), cursor.u8(), cursor.flag(), cursor.u64()
    check(unique <= _NULLS_EQUAL, "unique, 0 to 2", unique)
    name = cursor.name(2)
    positions = {column.id: position for position, column in enumerate(schema.columns)}
    parts, nullable_ids = [], {column.id for column in schema.columns if column.nullable}
    for _ in range(cursor.u16()):
        column_id, flags = cursor.u16(), cursor.u8()
        check(flags <= _DESCENDING | _NULL_MARK | _EXPRESSION, "known flags", flags)
        if flags & _EXPRESSION:
            return None
        if flags & _NULL_MARK:
            nullable_ids.add(column_id)
        check(column_id in positions, "the id of a column", column_id)
        parts.append(KeyPart(positions[column_id], bool(flags & _DESCENDING)))
    if tag == _EXTENDED_INDEX:
        cursor.u8()
        if cursor.take(cursor.u32()):
            return None
    cursor.end()
    indexed = [part.column for part in parts]
    parts += [part for part in schema.key if part.column not in indexed]
    columns = tuple(part.column for part in parts)
    named = enumerate(schema.columns[column] for column in columns)
    index_columns = tuple(
        Column(position, column.name, column.type, column.id in nullable_ids) for position, column in named
    )
    key = tuple(KeyPart(position, part.descending) for position, part in enumerate(parts))
    return Index(name, number, root, unique > 0, ready, columns, Schema(1, index_columns, key))
