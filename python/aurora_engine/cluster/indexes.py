"""Builds and drops indexes while other transactions read and write."""

from __future__ import annotations

from typing import Any, TypeVar

from aurora_engine import _engine
from aurora_engine._schema.constraints import Timing, index, index_arguments
from aurora_engine._schema.keys import IndexColumn
from aurora_engine._schema.rows import Row
from aurora_engine._util.progress import row_progress
from aurora_engine.audit import changing_schema
from aurora_engine.cluster.tables import Scoped

A = TypeVar("A", bound=Row)


class IndexChanges(Scoped):
    """The methods that build and drop indexes."""

    def create_index(
        self,
        table: _engine.Table[A] | str,
        name: str,
        *columns: IndexColumn,
        unique: bool = False,
        where: _engine.Expr | None = None,
        timing: Timing = "immediate",
        exist_ok: bool = False,
        show_progress: bool | None = None,
    ) -> _engine.Index[A]:
        """Builds an index while other transactions read and write.

        Commits maintain the index from the start of the build, and existing rows are added in small batches. The index
        becomes readable when it has every row. Ctrl-C, an error or a crash leaves no partial index.

        Args:
            table: The table or its name.
            name: The index's name, unique within the table.
            columns: Column names or expressions such as ``col("owner").str.to_lowercase()``, most significant first.
                Wrap one in ``au.desc()`` for descending order.
            unique: Reject two rows with the same values, unless one of the values is ``None``. Commits that would add a
                duplicate already fail during the build.
            where: Index only the rows that meet this condition.
            timing: When uniqueness is checked. See ``au.index``.
            exist_ok: Return the existing index if it has the same columns.
            show_progress: Whether to show a progress bar. By default it is shown if stderr is a terminal.

        Raises:
            DuplicateKey: Two rows have the same values in a unique index. ``key`` has the values.
            IndexExists: The table already has an index with this name.
            KeyTooLong: The values of a row are too long for an index key.
            ValueOutOfRange: An expression overflows or divides by zero for a row. ``key`` identifies the row.
            UnknownColumn, SchemaError: A column does not exist, or the index definition is invalid.
        """
        declared = index_arguments(index(name, *columns, unique=unique, where=where, timing=timing))
        with (
            row_progress(f"index {name}", shown=show_progress) as report,
            changing_schema(self._scope, "CREATE INDEX", table, name=name),
        ):
            return _engine.create_index(self._scope, table, declared, exist_ok, report)

    def drop_index(self, table: _engine.Table[Any] | str, name: str) -> None:
        """Drops an index and frees its space. Views at an older LSN can still use it.

        Raises:
            UnknownIndex: The index does not exist.
            SchemaError: A foreign key needs the index.
        """
        with changing_schema(self._scope, "DROP INDEX", table, name=name):
            _engine.drop_index(self._scope, table, name)


class Indexing(IndexChanges, _engine.Cluster):
    """``IndexChanges`` as a base of ``Cluster``."""
