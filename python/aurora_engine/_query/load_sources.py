"""Prepares the sources of ``load``: Arrow streams, data frames, arrays, iterables of rows, and files."""

from __future__ import annotations

import bisect
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from os import PathLike
from typing import Any

from aurora_engine._engine import Schema, arrow_columns
from aurora_engine._files.columns import Destination
from aurora_engine._files.extensions import extension_faults
from aurora_engine._files.libraries import library, library_of
from aurora_engine._files.nested import flat_arrow, flat_polars, typed_nulls
from aurora_engine._files.options import FileOptions
from aurora_engine._files.paths import File, StrPath, find_files
from aurora_engine._files.reader import Reader
from aurora_engine._query.load_arrays import arrow_table, is_arrays
from aurora_engine._query.load_casts import Casts
from aurora_engine._query.load_objects import plain_frame
from aurora_engine._query.load_times import check_times
from aurora_engine._schema.native import Convert
from aurora_engine._schema.rows import AnyRow, ArrowRows, RowInput
from aurora_engine._schema.vectors import VectorEncoder
from aurora_engine._util.arguments import invalid_option
from aurora_engine._util.progress import Totals
from aurora_engine.exceptions import AuroraError, SchemaError, StreamFailed

LoadSource = ArrowRows | Iterable[AnyRow | RowInput] | Mapping[str, Any] | StrPath | Sequence[StrPath]
"""The sources that ``load`` accepts."""

_HOLDERS = ("builtins", "pyarrow", "polars")


@dataclass
class _Parts:
    parts: Iterable[Any]
    """Arrow streams or iterables of rows."""


@dataclass
class Source(Totals, _Parts):
    """The rows to load, in parts. The order of the bases makes ``parts`` the first argument."""

    again: Any = None
    """A source that yields the same rows again, or ``None`` if they can be read only once."""
    locate: Callable[[AuroraError], None] | None = None
    """Adds the file and the line to an error that names a row."""


def source_of(
    data: Any,
    schema: Schema,
    options: FileOptions | None = None,
    *,
    table: str | None = None,
    defaulted: Iterable[str] = (),
    encoders: Mapping[str, Convert] | None = None,
) -> Source:
    """Prepares the argument of ``load`` for reading into a table with this schema."""
    options, encoders = options or {}, encoders or {}
    types = {name: (kind, nullable) for name, kind, nullable in schema.columns}
    if files := files_of(data, options):
        for name in dates if isinstance(dates := options.get("date_format"), Mapping) else ():
            if name not in types:
                raise invalid_option("date_format", f"formats for the columns {', '.join(types)}", repr(name))
        vectors = [name for name, encode in encoders.items() if isinstance(encode, VectorEncoder)]
        types |= {name: ("text", types[name][1]) for name in vectors}
        into = Destination(types, [name for name, _ in schema.key], types, set(defaulted), table, encoders)
        reader = Reader(files, into, options)
        rows = reader.count_rows()
        size = None if rows is not None else sum(file.path.stat().st_size for file in files)
        parts = (library("pyarrow").table(part) for part in reader.parts()) if vectors else reader.parts()
        return Source(parts, rows, size, reader.position, files, reader.locate)
    data = in_arrow(data, list(types))
    rows = row_count(data)
    # Readers of these libraries do not know their rows; what others count may be gone once it is read.
    again = data if rows is not None and library_of(data) in _HOLDERS else None
    return Source(without_nesting(data, encoders), rows=rows, again=again)


def files_of(data: Any, options: FileOptions) -> list[File]:
    """Returns the files that the argument of ``load`` names, or none if it is not paths."""
    if isinstance(data, list) and data and isinstance(data[0], File):
        return data  # an earlier pass of this load found them
    paths = [data] if isinstance(data, str | PathLike) else data
    if isinstance(paths, list | tuple) and paths and all(isinstance(path, str | PathLike) for path in paths):
        return find_files(paths, options)
    if options:
        raise invalid_option(next(iter(options)), "a source of files, which this option describes", type(data).__name__)
    return []


def in_arrow(data: Any, columns: Sequence[str] | None = None) -> Any:
    """Returns frames, arrays and datasets as Arrow streams, and other data as it is.

    ``columns`` are those of the table, or ``None`` if the table is yet to be created.
    """
    if is_arrays(data):
        return arrow_table(data)
    return plain_stream(data if hasattr(data, "__arrow_c_stream__") else _as_stream(data), columns)


def arrow_schema_of(data: Any) -> Any:
    """Returns the Arrow schema of a schema, a frame or arrays, or ``None`` if it has none.

    Raises:
        SchemaError: A column has an extension type whose stored values would mislead.
    """
    if is_arrays(data) or library_of(data) == "pandas" or (library_of(data) == "polars" and hasattr(data, "height")):
        data = in_arrow(data)
    schema = data if hasattr(data, "__arrow_c_schema__") else getattr(data, "schema", None)
    if library_of(schema) == "pyarrow" and hasattr(schema, "names"):
        for name, fault in extension_faults(schema).items():
            raise SchemaError(f'column "{name}": {fault}', column=name)
    return schema if hasattr(schema, "__arrow_c_schema__") else None


def without_nesting(data: Any, encoders: Mapping[str, Convert]) -> Iterable[Any]:
    """The parts of a source, with lists, structs, maps and durations as text."""
    if library_of(data) == "polars" and hasattr(data, "height"):
        return [flat_polars(data, encoders)]
    schema = arrow_schema_of(data) if library_of(data) == "pyarrow" else None
    return _flat_batches(library("pyarrow"), data, encoders) if _has_nesting(schema) else [data]


def _has_nesting(schema: Any) -> bool:
    return schema is not None and any(arrow.startswith(("Nested", "Duration")) for _, _, arrow in arrow_columns(schema))


def _flat_batches(arrow: Any, data: Any, encoders: Mapping[str, Convert]) -> Iterable[Any]:
    try:
        for batch in arrow.RecordBatchReader.from_stream(data):
            yield flat_arrow(arrow.Table.from_batches([batch]), encoders)
    except (arrow.ArrowException, OSError) as error:
        raise StreamFailed(f"the Arrow stream failed: {error}; nothing was loaded") from error


def stored_stream(data: Any, columns: Sequence[str], encoders: Mapping[str, Convert], dates: Sequence[str] = ()) -> Any:
    """Returns Arrow data as one stream, with its values as their columns store them."""
    data, casts = plain_stream(data, columns), Casts(encoders, dates)
    if library_of(data) == "polars" and hasattr(data, "height"):
        return casts.polars(flat_polars(data, encoders))
    schema = getattr(data, "schema", None) if library_of(data) == "pyarrow" else None
    if schema is None:
        return data
    has_vectors = any(isinstance(encode, VectorEncoder) for encode in encoders.values())
    if not (has_vectors or _has_nesting(schema) or any(map(casts.changes, schema))) or extension_faults(schema):
        return data
    arrow = library("pyarrow")
    if row_count(data) is not None:
        return casts.arrow(flat_arrow(arrow.table(data), encoders))
    # A reader may never end.
    batches = (batch for part in _flat_batches(arrow, data, encoders) for batch in casts.arrow(part).to_batches())
    return arrow.RecordBatchReader.from_batches(casts.arrow(flat_arrow(schema.empty_table(), encoders)).schema, batches)


def plain_stream(data: Any, columns: Sequence[str] | None) -> Any:
    """Converts a data frame for Arrow."""
    if library_of(data) == "polars" and hasattr(data, "height"):
        return typed_nulls(plain_frame(data))
    if library_of(data) != "pandas" or not hasattr(data, "columns"):
        return data
    arrow = library("pyarrow")
    levels = _index_levels(data, columns)
    try:
        data = plain_frame(data.reset_index(levels) if levels else data)
        table = arrow.Table.from_pandas(data, preserve_index=False)
    except (arrow.ArrowException, ValueError, OverflowError) as error:
        said = "; ".join(map(str, error.args))
        unread = StreamFailed(f"the data frame could not be read: {said}; nothing was loaded")
        raise _odd_value(arrow, data) or unread from error
    for (_, values), field in zip(data.items(), table.schema, strict=True):
        check_times(field.name, values, field.type)
    return table


def _index_levels(frame: Any, columns: Sequence[str] | None) -> list[Any]:
    """The levels of a pandas index that are loaded: those that the table has, or all named ones for a new table."""
    named = [name for name in frame.index.names if name is not None and (columns is None or name in columns)]
    for name in named if columns is None else ():
        if name in frame.columns and not frame.index.get_level_values(name).equals(frame.set_index(name).index):
            fault = "an index level of this name has other values; rename it, or drop it with .reset_index(drop=True)"
            raise SchemaError(f'column "{name}": {fault}', column=str(name))
    return [name for name in named if name not in frame.columns]


def _odd_value(arrow: Any, frame: Any) -> StreamFailed | None:
    """The first value of a pandas frame that makes no Arrow column with those above it."""

    def fails(values: Any) -> bool:
        try:
            arrow.array(values, from_pandas=True)
        except (arrow.ArrowException, ValueError, OverflowError):
            return True
        return False

    def first_odd(values: Any) -> int:
        return bisect.bisect_left(range(len(values) + 1), True, key=lambda rows: fails(values.iloc[:rows])) - 1

    odd = [(first_odd(values), name, values) for name, values in frame.items() if fails(values)]
    if not (odd := [found for found in odd if found[0] >= 0]):
        return None
    row, column, values = min(odd, key=lambda found: found[0])
    expected, got = "an Arrow-compatible value of the same type as earlier rows", repr(values.iloc[row])
    message = f'the data frame: row {row}, column "{column}": expected {expected}, got {got}; nothing was loaded'
    return StreamFailed(message, row=row, column=column, expected=expected, got=got)


def row_count(data: Any) -> int | None:
    """Returns the number of rows in an object, or ``None`` if it is unknown."""
    for name in ("num_rows", "height"):
        count = getattr(data, name, None)
        if isinstance(count, int):
            return count
    if isinstance(data, (list, tuple)):
        return len(data)
    return None


def _as_stream(data: Any) -> Any:
    """A lazy frame, a dataset: each by its own way to Arrow. Others as they are."""
    module = library_of(data)
    if module == "polars" and hasattr(data, "collect"):
        return data.collect()
    if module == "pyarrow" and hasattr(data, "scanner"):
        return data.scanner().to_reader()
    if module == "pyarrow" and hasattr(data, "to_reader"):
        return data.to_reader()
    return data
