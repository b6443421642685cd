"""Prepares frames, datasets and Arrow streams for SQL, which may scan each any number of times."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple

from aurora_engine._engine import BlockFile, arrow_columns
from aurora_engine._files.inference import durations_in, unsupported_type
from aurora_engine._files.libraries import library, library_of
from aurora_engine._query.kept_stream import KeptStream
from aurora_engine._query.load_arrays import is_arrays
from aurora_engine._query.load_sources import arrow_schema_of, in_arrow, row_count, without_nesting
from aurora_engine._schema.native import Encoder
from aurora_engine._util.arguments import invalid_option
from aurora_engine.exceptions import SchemaError, StreamFailed

_PART_ROWS = 1 << 16
"""The most rows that are read, or whose nested values are converted, at one time."""


@dataclass(frozen=True)
class Definition:
    """What the engine needs of a registered table."""

    schema: Any
    rows: int | None
    scan: Callable[[Sequence[int]], Iterator[Any]]
    """Takes the positions of columns, and yields Arrow streams that begin with these."""


class _Source(NamedTuple):
    schema: Any
    rows: int | None
    read: Callable[[Sequence[int]], Iterable[Any]]
    """Takes the positions of some columns, and yields them as pyarrow tables or batches, or as Polars frames."""


def define(name: str, data: Any, new_file: Callable[[], BlockFile]) -> Definition:
    """Checks the columns of the data. ``new_file`` makes the file that keeps the rows of a stream."""
    try:
        source = _source_of(data, new_file)
    except StreamFailed as error:
        raise _not_about_load(error) from error.__cause__
    fields = arrow_columns(source.schema)
    if not fields:
        raise SchemaError(f'table "{name}": the data has no columns; select at least one')
    names = Counter(column for column, _, _ in fields)
    for column, stored, arrow in fields:
        if names[column] > 1:
            raise SchemaError(f'table "{name}": column "{column}" appears twice; rename one', column=column)
        if fault := unsupported_type(stored, arrow):
            raise SchemaError(f'table "{name}", column "{column}": {fault}', column=column)
    encoders = {column: Encoder(column, Any, kind) for column, kind in durations_in(fields).items()}
    converted = {at for at, (column, _, arrow) in enumerate(fields) if arrow == "Nested" or column in encoders}
    # A frame without columns has no rows, so counting them takes one column.
    counted = [min(range(len(fields)), key=lambda at: at in converted)]

    def scan(positions: Sequence[int]) -> Iterator[Any]:
        try:
            for part in source.read(positions or counted):
                if library_of(part) == "pyarrow" and converted.isdisjoint(positions):
                    yield part
                    continue
                for first in range(0, len(part), _PART_ROWS):
                    yield from without_nesting(part.slice(first, _PART_ROWS), encoders)
        except StreamFailed as error:
            raise _not_about_load(error) from error.__cause__

    return Definition(source.schema, source.rows, scan)


def _not_about_load(error: StreamFailed) -> StreamFailed:
    error.args = (error.message.removesuffix("; nothing was loaded"), *error.args[1:])
    return error


def _source_of(data: Any, new_file: Callable[[], BlockFile]) -> _Source:
    module = library_of(data)
    if module == "polars" and hasattr(data, "collect_schema"):
        return _polars_source(data)
    if module == "pyarrow" and hasattr(data, "scanner"):
        return _Source(arrow_schema_of(data), None, partial(_read_dataset, data))
    if is_arrays(data) or module in ("pandas", "pyarrow"):
        data = in_arrow(data)
    if not hasattr(data, "__arrow_c_stream__"):
        expected = "a data frame, a pyarrow.dataset.Dataset, a dict of arrays or an Arrow stream"
        raise invalid_option("data", expected, type(data).__name__)
    if library_of(data) == "pyarrow" and (rows := row_count(data)) is not None:
        return _Source(arrow_schema_of(data), rows, lambda positions: [data.select(positions)])
    stream = KeptStream(data, new_file)
    schema = arrow_schema_of(stream.schema)
    return _Source(schema, None, lambda positions: (batch.select(positions) for batch in stream))


def _polars_source(frame: Any) -> _Source:
    polars = library("polars")
    is_lazy = hasattr(frame, "collect")
    sample = in_arrow(polars.DataFrame(schema=frame.collect_schema()) if is_lazy else frame)
    for column, kind in sample.schema.items():
        # Polars would export the addresses of objects, and 128-bit integers in a form of its own.
        if kind == polars.Object or str(kind) in ("Int128", "UInt128"):
            raise SchemaError(f'column "{column}": {unsupported_type(None, str(kind))}', column=column)

    def read(positions: Sequence[int]) -> Iterable[Any]:
        chosen = (frame if is_lazy else sample).select(polars.nth(positions))
        if hasattr(chosen, "collect_batches"):
            return chosen.collect_batches(chunk_size=_PART_ROWS)  # type: ignore[no-any-return]
        return [chosen.collect() if is_lazy else chosen]

    return _Source(sample.schema, None if is_lazy else sample.height, read)


def _read_dataset(dataset: Any, positions: Sequence[int]) -> Iterator[Any]:
    module = library("pyarrow.dataset")
    columns = {name: module.field(name) for name in (dataset.schema.names[at] for at in positions)}
    # By default, pyarrow reads whole files ahead of a slow reader.
    is_parquet = isinstance(getattr(dataset, "format", None), module.ParquetFileFormat)
    yield from dataset.to_batches(
        columns=columns,
        batch_size=_PART_ROWS,
        batch_readahead=1,
        fragment_readahead=1,
        use_threads=False,
        fragment_scan_options=module.ParquetFragmentScanOptions(pre_buffer=False) if is_parquet else None,
    )
