"""Compares the rows of a table at two points in time."""

from __future__ import annotations

import datetime as dt
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from inspect import iscoroutinefunction
from itertools import islice
from typing import Any, Literal, Protocol

from aurora_engine import _engine
from aurora_engine._engine import Expr
from aurora_engine._schema.rows import Row, astuple, is_model
from aurora_engine._util.arguments import describe, invalid_option
from aurora_engine._util.exact_json import JSON_NULL, JsonFloat
from aurora_engine._util.special_times import keeping_special_times
from aurora_engine._util.urls import is_url
from aurora_engine.exceptions import (
    InvalidOption,
    OutsideWindow,
    SchemaChanged,
    SchemaMismatch,
    UnknownTable,
)
from aurora_engine.history.records import Moment, plain
from aurora_engine.history.restore_rows import Restoration

_AT_ONCE = 1_000
"""Rows that are looked up together."""


Kind = Literal["insert", "update", "delete"]


@dataclass(frozen=True, slots=True)
class Change:
    """The change to one row between two points in time."""

    kind: Kind
    """``insert``, ``update`` or ``delete``."""
    before: Any
    """The row at the first point, or ``None`` for an insert."""
    after: Any
    """The row at the second point, or ``None`` for a delete."""


class Changes:
    """The row changes of a table between two points in time, held in memory.

    Iterate over it to get ``Change`` objects, or pass it to anything that accepts an Arrow stream. The stream has the
    table's columns after a ``_change`` column: ``insert``, ``delete``, ``update_preimage`` or ``update_postimage``.
    """

    def __init__(self, table: _engine.Table[Any], changes: Iterable[Change]) -> None:
        self._table = table
        self._changes = list(changes)

    def __iter__(self) -> Iterator[Change]:
        return iter(self._changes)

    def __len__(self) -> int:
        return len(self._changes)

    def count(self, kind: Kind) -> int:
        """Returns the number of changes of one kind."""
        return sum(change.kind == kind for change in self._changes)

    def __arrow_c_schema__(self) -> Any:
        """The schema as an Arrow PyCapsule."""
        return self._table._batches([], []).__arrow_c_schema__()  # noqa: SLF001 - made for this

    def __arrow_c_stream__(self, requested_schema: Any = None) -> Any:
        """The changed rows as an Arrow PyCapsule stream."""
        names = tuple(_columns(self._table.schema))
        kinds, rows = [], []
        for change in self._changes:
            images = (
                (("update_preimage", change.before), ("update_postimage", change.after))
                if change.kind == "update"
                else ((change.kind, change.before if change.after is None else change.after),)
            )
            for kind, row in images:
                kinds.append(kind)
                if type(row).__columns__ != names:
                    raise _other_columns(self._table.name, ", ".join(names), ", ".join(type(row).__columns__))
                rows.append(astuple(row))
        return self._table._batches(kinds, rows).__arrow_c_stream__(requested_schema)  # noqa: SLF001 - made for this

    def __repr__(self) -> str:
        counts = ", ".join(f"{self.count(kind)} {kind}s" for kind in ("insert", "update", "delete"))
        return f"<Changes of {self._table.name}: {counts}>"


class _State:
    """A table as a view or a transaction shows it."""

    def __init__(self, reader: Any, table: _engine.Table[Any], like: _engine.Table[Any] | None = None) -> None:
        """With ``like``, another table of these columns, rows are of the class that it has."""
        self._reader, self._table = reader, table
        self._kind: Any = None if like is None else like.row
        schema = (like or table).schema
        self._names = _columns(schema)
        self._key = [self._names.index(name) for name, _ in schema.key]
        types = {name: kind for name, kind, _ in schema.columns}
        self.key_types = [(name, types[name]) for name, _ in schema.key]
        self._json = [name for name, kind in types.items() if kind == "json"]
        self._json_nulls: dict[str, set[str]] = {}

    def find_json_nulls(self, lo: Any, hi: Any) -> None:
        """Notes where a range has JSON's null, which its rows show as they do SQL's."""
        for name in self._json:
            is_null = _engine.col(name).cast(str).str.strip_chars() == "null"
            for rows in self.batches(lo, hi, is_null):
                for row in rows:
                    self._json_nulls.setdefault(repr(self.key(row)), set()).add(name)

    def json_nulls(self, row: Any) -> set[str]:
        """The columns of a row in which ``find_json_nulls`` has found one."""
        return self._json_nulls.get(repr(self.key(row)), set()) if self._json_nulls else set()

    def to_write(self, row: Any) -> Any:
        """A row in the form that stores its JSON nulls."""
        if not (nulls := self.json_nulls(row)):
            return row
        return dict(zip(self._names, self.values(row), strict=True)) | dict.fromkeys(nulls, JSON_NULL)

    def batches(self, lo: Any, hi: Any, where: Expr | None) -> Iterator[list[Any]]:
        """The rows of a range, some at a time."""
        rows = iter(self._reader.range(self._table, lo, hi, where=where))
        while batch := list(islice(rows, _AT_ONCE)):
            yield [self._made(row) for row in batch]

    def find(self, keys: list[Any]) -> list[Any]:
        """The rows of keys, ``None`` where there is none."""
        return [self._made(row) for row in self._reader.get_many(self._table, keys)]

    def values(self, row: Any) -> tuple[Any, ...]:
        """The values of a row in the order of the columns, whatever kind of row the table has."""
        if isinstance(row, Row):
            return astuple(row)
        if isinstance(row, tuple):
            return row
        if isinstance(row, dict):
            return tuple([row[name] for name in self._names])
        return tuple([getattr(row, name) for name in self._names])

    def value(self, row: Any, name: str) -> Any:
        """The value of one column of a row."""
        return self.values(row)[self._names.index(name)]

    def key(self, row: Any) -> Any:
        """The key of a row, as ``get`` takes it."""
        values = self.values(row)
        return values[self._key[0]] if len(self._key) == 1 else tuple([values[place] for place in self._key])

    def differs(self, row: Any, other: _State, there: Any) -> bool:
        """Whether a row is another one in another state; where the columns are others, each is."""
        is_alike = self._names == other._names and self.json_nulls(row) == other.json_nulls(there)
        return not (is_alike and _is_same(self.values(row), other.values(there)))

    def _made(self, row: Any) -> Any:
        if row is None or self._kind is None:
            return row
        values = self.values(row)
        if self._kind is tuple:
            return values
        named = dict(zip(self._names, values, strict=True))
        if self._kind is dict:
            return named
        return self._kind.model_construct(**named) if is_model(self._kind) else self._kind(*values)


def differences(
    before: _State | None, after: _State | None, lo: Any = None, hi: Any = None, where: Expr | None = None
) -> Iterator[Change]:
    """Yields the changes from one state of a table to another.

    It considers only rows with ``lo <= key < hi`` that satisfy ``where`` in at least one of the states.
    """
    if before is not None and after is not None and before.key_types != after.key_types:
        # No row of the one has a key of the other.
        yield from differences(before, None, lo, hi, where)
        yield from differences(None, after, lo, hi, where)
        return
    # As text: a key may be a list, which no set takes, or a NaN, which is not equal to itself.
    told = set()
    if before is not None:
        for rows in before.batches(lo, hi, where):
            keys = [before.key(row) for row in rows]
            found = [None] * len(rows) if after is None else after.find(keys)
            for key, row, now in zip(keys, rows, found, strict=True):
                if after is None or now is None:
                    yield Change("delete", row, None)
                elif before.differs(row, after, now):
                    if where is not None:
                        told.add(repr(key))
                    yield Change("update", row, now)
    if after is not None:
        for rows in after.batches(lo, hi, where):
            keys = [after.key(row) for row in rows]
            found = [None] * len(rows) if before is None else before.find(keys)
            for key, row, was in zip(keys, rows, found, strict=True):
                if before is None or was is None:
                    yield Change("insert", None, row)
                elif where is not None and repr(key) not in told and before.differs(was, after, row):
                    # It did not meet the condition before.
                    yield Change("update", was, row)


class _Cloneable(Protocol):
    """The part of a cluster that ``changes_between`` uses."""

    @property
    def vdl(self) -> int: ...
    @property
    def path(self) -> object: ...
    def view(self, *, at: int) -> _engine.View: ...
    def clone(self, *, memory: bool, at: Moment | None) -> _engine.Cluster: ...
    def _find(self, to: _engine.Commit | int | str | dt.datetime) -> tuple[int, dt.datetime]: ...


def changes_between(cluster: _Cloneable, name: str, since: Any, until: Any) -> Changes:
    """Returns the row changes of a table between two points in time, which may be on different timelines."""
    with ExitStack() as stack, keeping_special_times():
        shown, before, after = _states(_views(cluster, (since, until), stack), name)
        # The handle outlives the clone it came from: only its class and schema are used.
        return Changes(shown, differences(before, after))


def _states(views: Sequence[_engine.View], name: str) -> tuple[_engine.Table[Any], _State | None, _State | None]:
    """Returns a handle of the table, and its state in each of two views."""
    tables = [_table_in(view, name) for view in views]
    early, late = sorted((0, 1), key=lambda place: views[place].lsn)
    newer = tables[late]
    if newer is not None and tables[early] is not None and _shows(views[early], newer):
        # Both with the same columns: one that was added is no change of every row.
        tables[early] = newer
    shown = tables[1] or tables[0]
    if shown is None:
        raise UnknownTable(f'table "{name}" does not exist at either point in time', table=name)
    before, after = (None if table is None else _State(view, table) for view, table in zip(views, tables, strict=True))
    return shown, before, after


def _views(cluster: _Cloneable, moments: Sequence[Any], stack: ExitStack) -> list[_engine.View]:
    """Views of two moments, ``None`` for now: of one clone if both lie in the present history, else of a clone each."""
    find = cluster._find  # noqa: SLF001 - made for this
    lsns = [cluster.vdl if moment is None else find(plain(moment))[0] for moment in moments]
    with suppress(OutsideWindow):
        for lsn in lsns:
            # Refused where a backtrack has left it, and where only a snapshot keeps it.
            cluster.view(at=lsn).close()
        if is_url(cluster.path):
            # A clone would copy all data.
            return [stack.enter_context(closing(cluster.view(at=lsn))) for lsn in lsns]
        both = stack.enter_context(closing(cluster.clone(memory=True, at=max(lsns))))
        return [both.view(at=lsn) for lsn in lsns]
    return [stack.enter_context(closing(cluster.clone(memory=True, at=moment))).view() for moment in moments]


def restoration(
    tx: _engine.Transaction,
    table: _engine.Table[Any],
    then: _engine.View,
    where: Any,
    bounds: tuple[Any, Any],
    *,
    there: _engine.Table[Any] | None = None,
) -> Restoration:
    """Computes the writes with which ``restore_rows`` returns rows to their state in the view ``then``.

    ``where`` is a condition, a function of a row, or ``None``. ``bounds`` is the key range that contains all matching
    rows. ``there`` is the table's handle for the view, if the view belongs to a clone.
    """
    condition = where if isinstance(where, Expr) else None
    asked = None if isinstance(where, Expr) else where
    if asked is not None and (not callable(asked) or iscoroutinefunction(asked)):
        raise invalid_option("where", "a condition, or a non-async function of a row", describe(asked))

    def meant(change: Change) -> bool:
        return asked is None or any(asked(row) for row in (change.before, change.after) if row is not None)

    with then, keeping_special_times():
        now, past = _State(tx, table), _as_it_was(then, there or table, table)
        now.find_json_nulls(*bounds)
        past.find_json_nulls(*bounds)
        changes = [change for change in differences(now, past, *bounds, where=condition) if meant(change)]
    updates = [change for change in changes if change.kind == "update"]
    return Restoration(
        table,
        back=[past.to_write(change.after) for change in changes if change.after is not None],
        changed=[now.key(change.before) for change in updates],
        nulled=[
            (now.key(change.before), name)
            for change in updates
            for name in now.json_nulls(change.before) - past.json_nulls(change.after)
            if past.value(change.after, name) is None
        ],
        gone=[now.key(change.before) for change in changes if change.kind == "delete"],
    )


def _as_it_was(then: _engine.View, there: _engine.Table[Any], table: _engine.Table[Any]) -> _State:
    """A table in a view; if it was truncated since, or dropped and made anew, the one that had its name."""
    if _shows(then, there):
        return _State(then, there)
    named = _table_in(then, table.name)
    if named is None:
        raise UnknownTable(f'table "{table.name}" does not exist at LSN {then.lsn}', table=table.name)
    first = next(then.range(named, limit=1), None)
    expected, got = _described(table.schema), _described(named.schema if first is None else type(first).__schema__)
    if expected != got:
        raise _other_columns(table.name, expected, got)
    return _State(then, named, table)


def _table_in(view: _engine.View, name: str) -> _engine.Table[Any] | None:
    try:
        return view.table(name)._with_hidden_key()  # noqa: SLF001 - rows are matched by their keys
    except UnknownTable:
        return None


def _shows(view: _engine.View, table: _engine.Table[Any]) -> bool:
    """Whether a view has the table of a handle: it gives the rows with the columns that the handle has."""
    try:
        next(view.range(table, limit=1), None)
    except (UnknownTable, SchemaChanged, InvalidOption):
        # There was none yet, it has been rewritten since, or the handle is of another clone.
        return False
    return True


def _columns(schema: _engine.Schema) -> list[str]:
    return [name for name, _, _ in schema.columns]


def _described(schema: _engine.Schema) -> str:
    """Columns with their types, and what the key is made of."""
    columns = ", ".join(f"{name} {kind}" for name, kind, _ in schema.columns)
    return f"{columns}; key {', '.join(name for name, _ in schema.key)}"


def _other_columns(table: str, expected: str, got: str) -> SchemaMismatch:
    message = f'table "{table}" has different columns at the two points in time: expected ({expected}), got ({got})'
    return SchemaMismatch(message, table=table, expected=expected, got=got)


def _is_same(a: Any, b: Any) -> bool:
    """Whether two values are stored alike: a NaN is itself, and in JSON neither ``1`` nor ``1.0`` is ``True``."""
    # No recursion: JSON may be nested as deeply as Python's stack allows.
    pairs = [(a, b)]
    while pairs:
        a, b = pairs.pop()
        if type(a) is not type(b):
            return False
        if isinstance(a, dict):
            if a.keys() != b.keys():
                return False
            pairs += ((value, b[key]) for key, value in a.items())
        elif isinstance(a, (list, tuple)):
            if len(a) != len(b):
                return False
            pairs += zip(a, b, strict=True)
        elif _digits(a) != _digits(b) if isinstance(a, float) else a != b:
            return False
    return True


def _digits(number: float) -> str:
    return number.text if isinstance(number, JsonFloat) else repr(number)
