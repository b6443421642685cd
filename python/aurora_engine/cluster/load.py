"""Bulk loads, into an existing table or into one that is created for the source."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from concurrent.futures import CancelledError
from contextlib import suppress
from ipaddress import IPv4Interface, IPv6Interface
from typing import Any, Literal, Unpack

from aurora_engine import _engine
from aurora_engine._files.inference import Inference, Inferred
from aurora_engine._files.libraries import library
from aurora_engine._files.options import FileOptions, check_options
from aurora_engine._query.load_objects import address_columns
from aurora_engine._query.load_sources import LoadSource, arrow_schema_of, files_of, in_arrow, source_of
from aurora_engine._schema import defaults
from aurora_engine._schema.keys import Key, key_parts
from aurora_engine._schema.types import stored_type
from aurora_engine._util.arguments import MIB, check_size, invalid_option
from aurora_engine._util.progress import progress, row_progress
from aurora_engine._util.wording import argument, worded
from aurora_engine.cluster.tables import Tables
from aurora_engine.exceptions import AuroraError, LoadOrder, SchemaError, SchemaMismatch, TableExists, UnknownTable


class Loading(Tables):
    """The method of ``Cluster`` that loads rows in bulk."""

    def load(
        self,
        table: _engine.Table[Any] | str,
        source: LoadSource,
        *,
        key: Key | None = None,
        types: Mapping[str, Any] | None = None,
        on_conflict: Literal["error", "replace", "skip"] = "error",
        sort: bool | None = None,
        memory_bytes: int = 64 * MIB,
        show_progress: bool | None = None,
        is_cancelled: Callable[[], bool] | None = None,
        **options: Unpack[FileOptions],
    ) -> int:
        """Bulk loads rows atomically, and returns the number of rows written to the table.

        A load into an empty table bypasses the WAL: it writes finished pages, which stay invisible until all are
        stored. A table that has rows is merged with the new rows and rebuilt, or takes a small load as one transaction.
        Other commits to the table continue meanwhile. The same pass builds the indexes and validates checks and foreign
        keys. Omitted columns get their defaults or auto-increment values.

        If several rows violate a key or a constraint, the error names the first one in ``source``, with two exceptions.
        An invalid value fails the load as soon as it is read, before all earlier rows are validated. And a later bad
        row may be named if rows refer to later rows, or take over the unique values of replaced rows.

        Args:
            table: The table or its name. If no table has the name, ``key`` creates it with the source's columns.
            source: An object with ``__arrow_c_stream__`` (a pyarrow, Polars or pandas table, a DuckDB result, a
                reader). Or a NumPy structured array or a dict of arrays. Or an iterable of typed rows, dicts, tuples or
                pydantic models. Or a path, directory or glob pattern of CSV, JSON Lines or Parquet files, or a list of
                these; Parquet needs pyarrow (the ``files`` extra) or Polars. Columns are matched by name.
            key: The primary key of the table to create. Its types are inferred so that no value changes, and a failed
                load drops it again unless others have put rows in it. An existing table must have this key.
            types: Annotations for columns of the new table, in place of the inferred types: ``{"zip": str}``.
            on_conflict: The action when a key exists in the table or earlier in the load: fail the load, replace the
                old row, or skip the new row.
            sort: Whether to sort the rows by key first. Rows beyond ``memory_bytes`` are sorted in temporary files in
                the cluster's directory. By default the first rows decide; if later rows break the order, files, data
                frames and lists are read again and sorted.
            memory_bytes: The memory budget for sorting rows and index entries.
            show_progress: Whether to show a progress bar. By default it is shown if stderr is a terminal.
            is_cancelled: Polled during the load. If it returns true, the load raises ``CancelledError`` and changes
                nothing.
            **options: How files are written, where detection is not enough. See ``FileOptions``.

        Raises:
            DuplicateKey: A key already exists; ``row`` is the row's zero-based position. For a duplicate in a unique
                index, ``index`` is the index's name.
            CheckViolation, ForeignKeyViolation: A row violates a constraint.
            InvalidValue: A value is not valid for its column. ``row`` and ``column`` locate it.
            LoadOrder: Rows are out of order with ``sort=False``, or after the first rows of a stream or an iterator.
            LoadConflict: Other transactions kept changing the same rows, or added an index or a constraint.
            StreamFailed: The source cannot be read, or is ambiguous. ``path``, ``line`` and ``column`` locate the
                fault, and ``option`` names the option that resolves it.
            MissingExtra: A library that is needed to read the source is not installed.
            UnknownColumn: The source has a column that the table does not have.
            UnknownTable: No table has the name, and there is no ``key``.
        """
        check_size("memory_bytes", memory_bytes)
        check_options(options)
        if not isinstance(sort, bool | None):
            raise invalid_option("sort", "True, False or None", sort)
        if not isinstance(types, Mapping | None):
            raise invalid_option("types", "a dict from column names to annotations", types)

        def poll() -> None:
            if is_cancelled is not None and is_cancelled():
                raise CancelledError(f"load {table if isinstance(table, str) else table.name}")

        def fill(handle: _engine.Table[Any], source: Any, sort: bool | None) -> int:
            defaulted = {*handle.defaults, *defaults.makers(handle._declared)}  # noqa: SLF001
            encoders = handle._encoders  # noqa: SLF001
            found = source_of(source, handle.schema, options, table=handle.name, defaulted=defaulted, encoders=encoders)
            with progress(f"load {handle.name}", found, shown=show_progress) as report:

                def tell(phase: str, rows: int, size: int) -> None:
                    poll()
                    report(phase, rows, size)

                try:
                    return self._load(handle, found.parts, tell, sort, on_conflict, memory_bytes)[0]
                except AuroraError as error:
                    if not isinstance(error, LoadOrder) or sort is not None or found.again is None:
                        if found.locate is not None:
                            found.locate(error)
                        raise
            return fill(handle, found.again, True)

        if isinstance(table, str) and table not in self.tables():
            schema, source = _infer(table, source, key, types or {}, options, poll, shown=show_progress)
            try:
                created = self.create_table(table, schema, key=key or ())
            except TableExists:
                pass  # another caller was faster, so this is a load into its table
            else:
                try:
                    return fill(created, source, sort)
                except BaseException:
                    # If the cluster has failed too, the load's own error says so.
                    with suppress(AuroraError):
                        self._drop_if_empty(created)
                    raise
        handle = self.table(table) if isinstance(table, str) else table
        _engine.table_name(self, handle)  # Refuses the handle of another cluster.
        _check_definition(handle, key, types or {})
        return fill(handle, source, sort)


def _infer(  # noqa: PLR0917
    name: str,
    source: Any,
    key: Key | None,
    types: Mapping[str, Any],
    options: FileOptions,
    poll: Callable[[], None],
    *,
    shown: bool | None,
) -> tuple[Inferred, Any]:
    """Returns the schema of a new table, and a source that still has all the rows."""
    if key is None:
        remedy = worded("pass ", argument("key"), " to create it from the source")
        raise UnknownTable(worded(f'table "{name}" does not exist; ', remedy), table=name)
    types = {**dict.fromkeys(address_columns(source), IPv4Interface | IPv6Interface), **types}
    inference = Inference(name, key_parts(key, f'table "{name}"'), types)
    if files := files_of(source, options):
        with row_progress(f"infer {name}", shown=shown) as report:

            def on_rows(rows: int) -> None:
                poll()
                report(rows)

            inference.add_files(files, options, on_rows)
        return inference.definition(), files
    source = in_arrow(source)
    if not hasattr(source, "__arrow_c_stream__"):
        expected, got = "files, a data frame, arrays or an Arrow stream", type(source).__name__
        message = f'table "{name}": types are inferred from {expected}, not from {got}; call create_table first'
        raise SchemaError(message, expected=expected, got=got)
    if arrow_schema_of(source) is None:
        source = library("pyarrow").RecordBatchReader.from_stream(source)
    inference.add_fields(_engine.arrow_columns(arrow_schema_of(source)))
    return inference.definition(), source


def _check_definition(table: _engine.Table[Any], key: Key | None, types: Mapping[str, Any]) -> None:
    """Raises if an existing table contradicts the key or the types that would have created it."""
    stored = {name: kind for name, kind, _ in table.schema.columns}
    pairs: list[tuple[str, str, str]] = [
        (f'column "{name}"', stored_type(annotation, name)[0], stored.get(name, "no such column"))
        for name, annotation in types.items()
    ]
    if key is not None:
        keys = (key_parts(key, f'table "{table.name}"'), table.schema.key)
        wanted, found = (", ".join(f"{name} descending" if down else name for name, down in parts) for parts in keys)
        pairs.append(("key", wanted, found))
    for what, expected, got in pairs:
        if expected != got:
            message = f'table "{table.name}" exists with a different {what}: expected {expected}, got {got}'
            raise SchemaMismatch(message, table=table.name, expected=expected, got=got)
