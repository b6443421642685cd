"""Online schema changes: columns, constraints, renames and truncation.

A column change takes constant time, because it touches no row. Old rows are converted when they are read, and rewritten
with the next change to their page. A new constraint is validated against all existing rows while other transactions
continue to read and write. The SQL engine carries out rewrites, and the changes that involve its objects.
"""

from __future__ import annotations

from typing import Any, TypeVar, overload

from aurora_engine import _engine
from aurora_engine._schema.constraints import OnDelete, Timing, check, foreign_key
from aurora_engine._schema.native import encode
from aurora_engine._schema.rows import AnyRow
from aurora_engine._schema.sql_text import DATABASE, SCHEMA, located, quoted, sql_type
from aurora_engine._schema.statistics import TableStatistics, statistics_of
from aurora_engine._schema.types import declared_type, stored_type
from aurora_engine._util.progress import row_progress
from aurora_engine.audit import changing_schema
from aurora_engine.cluster.tables import Scoped, reopen, table_name
from aurora_engine.exceptions import SchemaError

A = TypeVar("A", bound=AnyRow)


class TableChanges(Scoped):
    """The methods that change table schemas.

    Each change returns a new handle. The handle keeps the row class of the handle you passed, if that class still
    matches the table. Otherwise, or if you passed a name, it gets a class generated from the schema.
    """

    def add_column(
        self, table: _engine.Table[Any] | str, column: str, kind: Any, *, default: Any = None
    ) -> _engine.Table[Any]:
        """Adds a column after the existing columns.

        Args:
            table: The table or its name.
            column: The new column's name.
            kind: The column's type, written as in a row class: ``str | None``, ``au.Int16``.
            default: The value for existing rows, and for new rows that omit the column. Required unless the column is
                nullable.

        Returns:
            A handle with the new schema. To use an updated row class, call ``db.table(name, YourClass)``.

        Raises:
            SchemaError: The column exists, a default is missing, or rows would become too wide for a page.
            TypeMismatch, ValueOutOfRange: The default is not valid for the column.
            UnknownTable: The table does not exist.
        """
        stored, nullable = stored_type(kind, column)
        if declared := declared_type(kind, column):
            text = None if default is None else encode(column, kind, declared, default).replace("'", "''")
            options = ("" if nullable else " NOT NULL") + ("" if text is None else f" DEFAULT '{text}'")
            return self._alter(table, f"ADD COLUMN {quoted(column)} {declared}{options}")
        name = table_name(self._scope, table)
        with changing_schema(self._scope, "ADD COLUMN", name, column=column):
            _engine.add_column(self._scope, name, column, stored, nullable, default)
        return reopen(self._scope, table)

    def set_default(self, table: _engine.Table[Any] | str, column: str, default: Any) -> _engine.Table[Any]:
        """Sets the default of a column for future rows, or removes it with ``None``. Existing rows do not change.

        The default is stored with the table. A handle whose row class has its own default other than ``None`` keeps
        using that one. As with every column change, open transactions that wrote to the table get ``SchemaChanged``.

        Raises:
            TypeMismatch, ValueOutOfRange: The value is not valid for the column.
            SchemaError: The column is an auto-increment column.
            UnknownTable, UnknownColumn: The table or column does not exist.
        """
        if default is not None and (convert := reopen(self._scope, table)._encoders.get(column)):  # noqa: SLF001
            default = convert(default)
        with changing_schema(self._scope, "SET DEFAULT", table, column=column):
            _engine.set_default(self._scope, table_name(self._scope, table), column, default)
        return reopen(self._scope, table)

    def set_default_expression(
        self, table: _engine.Table[Any] | str, column: str, expression: str
    ) -> _engine.Table[Any]:
        """Stores a SQL expression, such as ``"now()"`` or ``"nextval('tickets')"``, as the default of a column.

        Raises:
            SqlError: The expression is not valid for the column.
        """
        return self._alter(table, f"ALTER COLUMN {quoted(column)} SET DEFAULT {expression}")

    def drop_column(self, table: _engine.Table[Any] | str, column: str, *, cascade: bool = False) -> _engine.Table[Any]:
        """Drops a column, and the sequences that it owns. Views at an older LSN still see it.

        With ``cascade``, it also drops the indexes, constraints and SQL views that use the column.

        Raises:
            SchemaError: The column is part of the primary key, or is the only column.
            SqlError: A SQL view reads the column.
            UnknownTable, UnknownColumn: The table or column does not exist.
        """
        name = table_name(self._scope, table)
        if cascade or _engine.has_dependents(self._scope, name, column):
            return self._alter(table, f"DROP COLUMN {quoted(column)} {'CASCADE' if cascade else ''}")
        with changing_schema(self._scope, "DROP COLUMN", name, column=column):
            _engine.drop_column(self._scope, name, column)
        return reopen(self._scope, table)

    def rename_column(self, table: _engine.Table[Any] | str, column: str, new_name: str) -> _engine.Table[Any]:
        """Renames a column.

        Raises:
            SchemaError: A column with the new name already exists.
            UnknownTable, UnknownColumn: The table or column does not exist.
        """
        name = table_name(self._scope, table)
        with changing_schema(self._scope, "RENAME COLUMN", name, column=column, to=new_name):
            _engine.rename_column(self._scope, name, column, new_name)
        return reopen(self._scope, table)

    def alter_column(
        self,
        table: _engine.Table[Any] | str,
        column: str,
        kind: Any,
        *,
        rewrite: bool = False,
        using: str | None = None,
    ) -> _engine.Table[Any]:
        """Widens a column to a type that can hold every value of its current type, or rewrites it to any type.

        An integer can gain bits, a ``Float32`` can become a ``float``, and a decimal can gain digits before and after
        the point. Nullability does not change.

        Args:
            table: The table or its name.
            column: The column's name.
            kind: The new type, written as in a row class.
            rewrite: Allow any type, and key columns. Each value is cast as in SQL, while the table's writers wait.
            using: A SQL expression for the new values, such as ``"round(price * 100)"``. It implies ``rewrite``.

        Raises:
            SchemaError: Without a rewrite, the new type is not wider, or the column is part of the primary key.
            SqlError: A value cannot be converted, or a SQL view reads the column. Nothing has changed.
            UnknownTable, UnknownColumn: The table or column does not exist.
        """
        name = table_name(self._scope, table)
        stored, nullable = stored_type(kind, column)
        there = next((part for part in _engine.table_schema(self._scope, name).columns if part[0] == column), None)
        if nullable and there is not None and not there[2]:
            raise SchemaError(
                f'table "{name}", column "{column}": cannot make it nullable with {kind}; use drop_not_null',
                column=column, expected="a type without None", got=str(kind),
            )  # fmt: skip
        if rewrite or using is not None:
            to, values = sql_type(kind, column), using or quoted(column)
            return self._alter(table, f"ALTER COLUMN {quoted(column)} TYPE {to} USING CAST({values} AS {to})")
        if declared := declared_type(kind, column):
            fault = f"the change to {declared} converts every value; pass rewrite=True"
            raise SchemaError(f'table "{name}", column "{column}": {fault}', column=column)
        with changing_schema(self._scope, "ALTER COLUMN", name, column=column):
            _engine.widen_column(self._scope, name, column, stored)
        return reopen(self._scope, table)

    def add_primary_key(self, table: _engine.Table[Any] | str, column: str, *more: str) -> _engine.Table[Any]:
        """Gives a primary key to a table that has none. The table is rewritten while its writers wait.

        Raises:
            DuplicateKey: Two rows have the same key.
            SqlError: A row has ``None`` in the key, a column does not exist, or the table already has a key.
        """
        return self._alter(table, f"ADD PRIMARY KEY ({', '.join(map(quoted, (column, *more)))})")

    def _alter(self, table: _engine.Table[Any] | str, action: str, name: str | None = None) -> _engine.Table[Any]:
        """Runs ALTER TABLE. ``name`` is the table's name afterwards, if that changes."""
        before = table_name(self._scope, table)
        database, qualified = located(before)
        self._sql(database, f"ALTER TABLE {qualified} {action}")
        return reopen(self._scope, table, name or before)

    @overload
    def add_check(
        self, table: _engine.Table[A], name: str, condition: _engine.Expr, *, show_progress: bool | None = None
    ) -> _engine.Table[A]: ...
    @overload
    def add_check(
        self, table: str, name: str, condition: _engine.Expr, *, show_progress: bool | None = None
    ) -> _engine.Table[Any]: ...
    def add_check(
        self,
        table: _engine.Table[Any] | str,
        name: str,
        condition: _engine.Expr,
        *,
        show_progress: bool | None = None,
    ) -> _engine.Table[Any]:
        """Adds a check constraint: ``db.add_check(accounts, "solvent", col("balance") >= 0)``.

        The existing rows are validated while other transactions read and write, followed by the rows that changed
        meanwhile. The check takes effect once all rows pass. Ctrl-C, an error or a crash before then leaves the table
        unchanged. Transactions that had already written to the table get the retryable error ``SchemaChanged``.

        Args:
            table: The table or its name.
            name: The check's name, unique among the table's constraints.
            condition: An expression that must not be false for any row.
            show_progress: Whether to show a progress bar. By default it is shown if stderr is a terminal.

        Raises:
            CheckViolation: An existing row violates the check. ``row_key`` is the key of the first such row.
            SchemaError: The name is taken, or ``condition`` is not a condition on the table's columns.
            UnknownTable: The table does not exist.
        """
        handle, rule = reopen(self._scope, table), check(name, condition)
        with (
            row_progress(f"check {name}", shown=show_progress) as report,
            changing_schema(self._scope, "ADD CHECK", handle, name=name),
        ):
            _engine.add_check(self._scope, handle, rule.name, rule.condition, report)
        return reopen(self._scope, handle)

    @overload
    def add_foreign_key(
        self,
        table: _engine.Table[A],
        *columns: str,
        parent: _engine.Table[Any] | str,
        on_delete: OnDelete = "restrict",
        name: str | None = None,
        on_update: OnDelete = "no action",
        parent_index: str | None = None,
        timing: Timing = "immediate",
        show_progress: bool | None = None,
    ) -> _engine.Table[A]: ...
    @overload
    def add_foreign_key(
        self,
        table: str,
        *columns: str,
        parent: _engine.Table[Any] | str,
        on_delete: OnDelete = "restrict",
        name: str | None = None,
        on_update: OnDelete = "no action",
        parent_index: str | None = None,
        timing: Timing = "immediate",
        show_progress: bool | None = None,
    ) -> _engine.Table[Any]: ...
    def add_foreign_key(
        self,
        table: _engine.Table[Any] | str,
        *columns: str,
        parent: _engine.Table[Any] | str,
        on_delete: OnDelete = "restrict",
        name: str | None = None,
        on_update: OnDelete = "no action",
        parent_index: str | None = None,
        timing: Timing = "immediate",
        show_progress: bool | None = None,
    ) -> _engine.Table[Any]:
        """Adds a foreign key: ``db.add_foreign_key(accounts, "owner", parent=owners)``.

        Its index is built first, unless the table already has an index with this name and these columns. The existing
        rows are then validated as in ``add_check``. An error leaves the table unchanged.

        Args:
            table: The table or its name.
            columns: The referencing columns, in the order of the parent's primary key.
            parent: The referenced table or its name. A table can refer to itself.
            on_delete: The action when a parent row is deleted. See ``au.foreign_key``.
            name: The name of the constraint and of its index. Defaults to the columns joined by ``_``, plus ``_fk``.
            on_update: The action when a parent row's key changes.
            parent_index: The name of a unique index of the parent, to refer to instead of its primary key. Writers of
                both tables then wait while the rows are validated.
            timing: When the constraint is checked.
            show_progress: Whether to show a progress bar. By default it is shown if stderr is a terminal.

        Raises:
            ForeignKeyViolation: A row has no parent. ``row_key`` is the key of the first such row, and ``key`` is the
                key of the missing parent.
            SchemaError: The name is taken, or the column types do not match the parent's primary key.
            IndexExists: A different index has this name.
            UnknownTable, UnknownColumn: A table or column does not exist.
        """
        handle = reopen(self._scope, table)
        rule = foreign_key(
            *columns,
            parent=table_name(self._scope, parent),
            on_delete=on_delete,
            name=name,
            on_update=on_update,
            parent_index=parent_index,
            timing=timing,
        )
        had = any(own.name == rule.name for own in handle.indexes)
        title = f"foreign key {rule.name}"
        with row_progress(title, shown=show_progress) as report:
            _engine.create_index(self._scope, handle, rule, True, report)
        try:
            with (
                row_progress(title, shown=show_progress) as report,
                changing_schema(self._scope, "ADD FOREIGN KEY", handle, name=rule.name),
            ):
                _engine.add_reference(self._scope, handle, rule, report)
        except BaseException:
            if not had:
                _engine.drop_index(self._scope, handle, rule.name)
            raise
        return reopen(self._scope, handle)

    def set_not_null(
        self, table: _engine.Table[Any] | str, column: str, *, show_progress: bool | None = None
    ) -> _engine.Table[Any]:
        """Makes a column non-nullable, after validating the existing rows as in ``add_check``.

        Returns:
            A handle with the new schema. To use an updated row class, call ``db.table(name, YourClass)``.

        Raises:
            NullViolation: A row has ``None`` in the column. ``row_key`` is the key of the first such row.
            SchemaError: The column is part of the primary key, so it is already non-nullable.
            UnknownTable, UnknownColumn: The table or column does not exist.
        """
        handle = reopen(self._scope, table)
        with (
            row_progress(f"not null {column}", shown=show_progress) as report,
            changing_schema(self._scope, "SET NOT NULL", handle, column=column),
        ):
            _engine.set_not_null(self._scope, handle, column, report)
        return reopen(self._scope, handle)

    def drop_not_null(self, table: _engine.Table[Any] | str, column: str) -> _engine.Table[Any]:
        """Makes a column nullable, immediately.

        Raises:
            SchemaError: The column is part of the primary key, is an auto-increment column, or belongs to an index that
                was created while the column was non-nullable.
            UnknownTable, UnknownColumn: The table or column does not exist.
        """
        name = table_name(self._scope, table)
        with changing_schema(self._scope, "DROP NOT NULL", name, column=column):
            _engine.drop_not_null(self._scope, name, column)
        return reopen(self._scope, table)

    @overload
    def drop_constraint(self, table: _engine.Table[A], name: str) -> _engine.Table[A]: ...
    @overload
    def drop_constraint(self, table: str, name: str) -> _engine.Table[Any]: ...
    def drop_constraint(self, table: _engine.Table[Any] | str, name: str) -> _engine.Table[Any]:
        """Drops a check, or a foreign key and its index, immediately.

        Raises:
            UnknownTable, UnknownConstraint: The table or constraint does not exist.
        """
        handle = reopen(self._scope, table)
        with changing_schema(self._scope, "DROP CONSTRAINT", handle, name=name):
            _engine.drop_constraint(self._scope, handle, name)
        return reopen(self._scope, handle)

    @overload
    def rename_table(self, table: _engine.Table[A], new_name: str) -> _engine.Table[A]: ...
    @overload
    def rename_table(self, table: str, new_name: str) -> _engine.Table[Any]: ...
    def rename_table(self, table: _engine.Table[Any] | str, new_name: str) -> _engine.Table[Any]:
        """Renames a table within its schema. Existing handles keep working.

        If foreign keys link it to other tables, the call waits for the transactions that write to any of them.

        Raises:
            UnknownTable: The table does not exist.
            TableExists: A table with the new name already exists.
        """
        name = table_name(self._scope, table)
        database, schema, _ = _engine.full_name(name)
        if (database, schema) != (DATABASE, SCHEMA):
            return self._alter(table, f"RENAME TO {quoted(new_name)}", _engine.stored_name(database, schema, new_name))
        with changing_schema(self._scope, "RENAME TABLE", name, to=new_name):
            _engine.rename_table(self._scope, name, new_name)
        return reopen(self._scope, table, new_name)

    def drop_table(self, name: _engine.Table[Any] | str, *, cascade: bool = False) -> None:
        """Drops a table, given by name or by handle, with the sequences that it owns, and frees its space.

        With ``cascade``, it also drops the foreign keys and SQL views that use the table.

        Raises:
            UnknownTable: The table does not exist.
            TableReferenced: A foreign key of another table refers to it.
            SqlError: A SQL view or another table's default uses it.
        """
        table = table_name(self._scope, name)
        if cascade or _engine.has_dependents(self._scope, table, None):
            database, qualified = located(table)
            self._sql(database, f"DROP TABLE {qualified} {'CASCADE' if cascade else ''}")
        else:
            with changing_schema(self._scope, "DROP TABLE", table):
                _engine.drop_table(self._scope, table)

    def truncate(self, table: _engine.Table[Any] | str, *others: _engine.Table[Any] | str) -> None:
        """Removes all rows of tables atomically and frees their space. The time does not depend on their size.

        Views at an older LSN still see the rows. Open transactions that wrote to a table get ``SchemaChanged``.

        Raises:
            UnknownTable: A table does not exist.
            TableReferenced: A table that is not among them has a foreign key to one of them.
        """
        names = [table_name(self._scope, one) for one in (table, *others)]
        with changing_schema(self._scope, "TRUNCATE TABLE", ", ".join(names)):
            _engine.truncate(self._scope, names)


class Definitions(TableChanges, _engine.Cluster):
    """The methods of ``Cluster`` that change table schemas and keep their statistics."""

    def analyze(self, table: _engine.Table[Any] | str) -> TableStatistics:
        """Computes column statistics by reading one snapshot of the whole table, and stores them with the table.

        Raises:
            UnknownTable: The table does not exist.
        """
        name = table_name(self, table)
        _engine.analyze(self, name)
        return statistics_of(self, name)

    def statistics(self, table: _engine.Table[Any] | str) -> TableStatistics:
        """Returns the table's current row count and size, and the column statistics of the last ``analyze``.

        The first call after an open, a backtrack or a writer crash counts the rows. Later calls read no rows.

        Raises:
            UnknownTable: The table does not exist.
        """
        return statistics_of(self, table_name(self, table))
