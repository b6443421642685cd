"""The change log as consumers see it: each commit's changes, in commit order."""

from __future__ import annotations

import datetime as dt
import functools
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any, Literal, Self

from aurora_engine import _engine
from aurora_engine._schema.sql_text import DATABASE, SCHEMA
from aurora_engine._util.arguments import check_number, seconds_of
from aurora_engine._util.special_times import keeping_special_times
from aurora_engine.exceptions import InvalidOption, SchemaMismatch

POSITION_MAX = 2**63 - 1
_EPOCH = dt.datetime(1970, 1, 1, tzinfo=dt.UTC)
_BATCH_ROWS = 65_536
_HAS_NO_ROWS = """
    SELECT relkind = 'p' FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE nspname = $1 AND relname = $2 AND relkind IN ('p', 'v')"""

_Event = (
    _engine.RowChanges | _engine.LoggedLoad | tuple[_engine.RowChanges | None, _engine.RowChanges | None, bool, bool]
)
"""A change of a table is its definitions before and after, whether they differ, and whether it was emptied."""

_names = functools.lru_cache(maxsize=1024)(_engine.full_name)


def time_of(microseconds: int) -> dt.datetime:
    """Converts a commit time."""
    return _EPOCH + dt.timedelta(microseconds=microseconds)


@dataclass(frozen=True, slots=True)
class ChangeLog:
    """What a change log holds."""

    position: int
    """The position of the newest commit."""
    time: dt.datetime
    """The time of that commit."""
    earliest: int
    """The oldest position after which a stream can start."""
    retention: dt.timedelta
    """How long commits are kept."""


def change_log_of(bounds: tuple[int, int, int, int] | None) -> ChangeLog | None:
    """Converts the binding's tuple."""
    if bounds is None:
        return None
    retention, earliest, position, time = bounds
    return ChangeLog(position, time_of(time), earliest, dt.timedelta(microseconds=retention))


@dataclass(frozen=True, slots=True)
class RowChange:
    """The net change of a row in one commit. A change of its key is a delete and an insert."""

    kind: Literal["insert", "update", "delete"]
    """What happened."""
    table: str
    """The table's name."""
    before: dict[str, Any] | None
    """All columns before the commit, or ``None`` for an insert."""
    after: dict[str, Any] | None
    """All columns after it, or ``None`` for a delete."""
    schema: str = SCHEMA
    """The table's schema."""
    database: str = DATABASE
    """The table's database."""


@dataclass(frozen=True, slots=True)
class TableChange:
    """A change of a whole table. A rewrite is an ``alter``, a ``truncate`` and an insert of each row."""

    kind: Literal["create", "alter", "truncate", "drop"]
    """What happened. ``alter`` also covers names, indexes, constraints and defaults."""
    table: str
    """The table's name afterwards, or the name of the dropped table."""
    before: _engine.Schema | None
    """Its columns and key before the commit, or ``None`` for a new table."""
    after: _engine.Schema | None
    """Its columns and key after it, or ``None`` for a dropped table."""
    schema: str = SCHEMA
    """The table's schema."""
    database: str = DATABASE
    """The table's database."""
    renamed_from: tuple[str, str, str] | None = None
    """The database, schema and name that the table had, if it was renamed."""


@dataclass(frozen=True, slots=True)
class LoggedCommit:
    """One commit. Iterate over it for its changes: first those of tables, then those of rows, by table and key."""

    position: int
    """Store it once you have handled all changes, and pass it as ``after`` to resume."""
    time: dt.datetime
    """The commit time."""
    token: str | None
    """The commit token, if it had one."""
    _events: list[_Event] = field(repr=False, compare=False)

    @property
    def is_load(self) -> bool:
        """Whether its rows are fetched as you iterate, as those of a bulk load or a very large transaction are."""
        return any(isinstance(event, _engine.LoggedLoad) for event in self._events)

    def __iter__(self) -> Iterator[RowChange | TableChange]:
        for event in self._events:
            if isinstance(event, tuple):
                yield from _table_changes(*event)
            else:
                for rows in (event,) if isinstance(event, _engine.RowChanges) else event:
                    yield from row_changes(rows)


def row_changes(rows: _engine.RowChanges) -> Iterator[RowChange]:
    """Converts the binding's rows."""
    database, schema, table = _names(rows.table)
    with keeping_special_times():
        images = rows.images()
    for before, after in images:
        kind: Literal["insert", "update", "delete"]
        kind = "insert" if before is None else "delete" if after is None else "update"
        yield RowChange(kind, table, before, after, schema, database)


def _table_changes(
    before: _engine.RowChanges | None,
    after: _engine.RowChanges | None,
    differs: bool,
    is_emptied: bool,
) -> Iterator[TableChange]:
    sides = [side for side in (before, after) if side is not None]
    old, new = _names(sides[0].table), _names(sides[-1].table)
    shapes = (None if before is None else before.schema, None if after is None else after.schema)
    database, schema, table = new
    if differs:
        kind: Literal["create", "alter", "drop"] = "create" if before is None else "drop" if after is None else "alter"
        yield TableChange(kind, table, *shapes, schema, database, None if old == new else old)
    if is_emptied:
        yield TableChange("truncate", table, shapes[1], shapes[1], schema, database)


@dataclass(frozen=True, slots=True)
class ChangeBatch:
    """Changes of one table as an Arrow stream, for pyarrow, Polars or DuckDB.

    The columns are ``_position``, ``_change`` and the table's own. ``_change`` is ``insert``, ``delete``,
    ``update_before`` or ``update_after``.
    """

    position: int
    """Resume after it once you have stored this batch."""
    is_partial: bool
    """Whether more rows of its load follow. Store it in one transaction with them: resuming repeats the whole load."""
    is_emptied: bool
    """Whether the table lost all its rows before these changes: it was truncated, rewritten, dropped or renamed."""
    _batches: _engine.Batches = field(repr=False)

    def __arrow_c_stream__(self, requested_schema: Any = None) -> Any:
        return self._batches.__arrow_c_stream__(requested_schema)


class ChangeStream:
    """An iterator over the commits after a position. One thread at a time may use it.

    It skips commits that only moved a sequence, or changed views, users or other objects that are not tables.
    """

    def __init__(
        self,
        cluster: _engine.Cluster,
        after: int | None,
        timeout: dt.timedelta | float | None,
        instance: _engine.Instance | None = None,
    ) -> None:
        if after is not None:
            check_number("after", after, 0, POSITION_MAX)
        self._cluster, self._instance, self._timeout_s = cluster, instance, seconds_of("timeout", timeout)
        self._reader: _engine.LogReader | None = _engine.LogReader(cluster, after, instance)
        self._commits: deque[tuple[int, int, str | None, list[_Event]]] = deque()
        self._position = self._reader.position

    @property
    def position(self) -> int:
        """The position of the last commit that it has returned or skipped."""
        return self._position

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> LoggedCommit:
        while self._commits or self._fetch(self._timeout_s):
            if (commit := self._take()) is not None:
                return commit
        raise StopIteration

    def _fetch(self, timeout_s: float) -> bool:
        reader = self._reader = self._reader or _engine.LogReader(self._cluster, self._position, self._instance)
        commits = self._commits
        commits.extend(reader.read(timeout_s))
        return bool(commits)

    def _take(self) -> LoggedCommit | None:
        self._position, time, token, events = self._commits.popleft()
        return LoggedCommit(self._position, time_of(time), token, events) if events else None

    def _copy_for(self, table: str, *, schema: str = SCHEMA, database: str = DATABASE) -> ChangeStream:
        """A stream that reads ahead for a table's batches, so that this one moves only when a batch is handed out."""
        cluster = self._cluster
        # A name that is unknown is accepted, because its table may have been dropped or be created later.
        if cluster.sql("SELECT 1 FROM pg_database WHERE datname = $1", [database]).to_list():
            for (is_partitioned,) in _engine.sql_in_database(cluster, database, _HAS_NO_ROWS, [schema, table]):
                kind, parts = ("partitioned table", "partitions") if is_partitioned else ("view", "tables")
                message = f"the {kind} {table!r} has no changes of its own; stream each of its {parts}"
                raise InvalidOption(message, option="table", expected="a table that stores rows", got=table)
        return ChangeStream(cluster, self._position, self._timeout_s, self._instance)

    def _move_to(self, position: int) -> None:
        self._position, self._reader, self._commits = position, None, deque()

    def to_arrow(self, table: str, *, schema: str = SCHEMA, database: str = DATABASE) -> Iterator[ChangeBatch]:
        """Yields the changes of the table with this name in batches. The columns follow its schema changes.

        Raises:
            InvalidOption: The name is that of a partitioned table or a view, whose rows are logged under other names.
            SchemaMismatch: Another table was renamed to this name, so its rows are not in the stream.
        """
        ahead = self._copy_for(table, schema=schema, database=database)
        while ahead._commits or ahead._fetch(self._timeout_s):  # noqa: SLF001
            for batch in ahead._batches(table, schema=schema, database=database):  # noqa: SLF001
                self._move_to(batch.position)
                yield batch
            self._move_to(ahead.position)

    def _batches(self, table: str, *, schema: str = SCHEMA, database: str = DATABASE) -> Iterator[ChangeBatch]:
        """Yields the batches of the commits that are there, without a wait."""
        batcher = _Batcher(_engine.stored_name(database, schema, table), self._position)
        while self._commits or self._fetch(0):
            if (commit := self._take()) is not None:
                yield from batcher.add(commit._events)  # noqa: SLF001
            batcher.position = self._position
            if batcher.rows >= _BATCH_ROWS:
                yield from batcher.flush()
        yield from batcher.flush()


class _Batcher:
    """Joins the changes of one table into batches. A batch ends with a commit, except in a load."""

    def __init__(self, table: str, position: int) -> None:
        self.position, self.rows = position, 0
        self._table, self._is_emptied = table, False
        self._parts: list[_engine.RowChanges] = []

    def add(self, events: list[_Event]) -> Iterator[ChangeBatch]:
        own = [event for event in events if self._is_about_table(event)]
        if not all(isinstance(event, _engine.RowChanges) for event in own):
            yield from self.flush()
        for event in own:
            if isinstance(event, tuple):
                self._redefine(event[0], event[1], is_emptied=event[3])
                continue
            for rows in (event,) if isinstance(event, _engine.RowChanges) else event:
                # A dropped table's columns must not shape the rows of its successor.
                if not self.rows:
                    self._parts.clear()
                if rows is not event and self.rows >= _BATCH_ROWS:
                    yield from self.flush(is_partial=True)
                self._parts.append(rows)
                self.rows += len(rows)

    def _is_about_table(self, event: _Event) -> bool:
        sides = event[:2] if isinstance(event, tuple) else (event,)
        return any(side is not None and side.table == self._table for side in sides)

    def _redefine(
        self, before: _engine.RowChanges | None, after: _engine.RowChanges | None, *, is_emptied: bool
    ) -> None:
        if before is None:
            return
        if before.table != self._table:
            message = f"table {before.table!r} was renamed to {self._table!r}; start from a copy of it again"
            raise SchemaMismatch(message, table=self._table)
        is_kept = after is not None and after.table == self._table
        if is_emptied or not is_kept:
            self._is_emptied, self._parts = True, [after if after is not None and is_kept else before]

    def flush(self, *, is_partial: bool = False) -> Iterator[ChangeBatch]:
        if self._parts:
            batch = ChangeBatch(self.position, is_partial, self._is_emptied, self._parts[0].to_arrow(self._parts[1:]))
            self._parts, self.rows, self._is_emptied = [], 0, False
            yield batch
