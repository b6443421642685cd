"""Reads Parquet files with pyarrow, or with Polars if pyarrow is not installed."""

from __future__ import annotations

import json
import re
from abc import ABC, abstractmethod
from collections.abc import Collection, Iterator
from contextlib import ExitStack, closing
from typing import Any

from aurora_engine._engine import Batches, arrow_columns
from aurora_engine._files.columns import Destination, check_columns, match_columns
from aurora_engine._files.errors import bad_file, left_out
from aurora_engine._files.extensions import extension_faults, pandas_faults
from aurora_engine._files.fields import Converter, PartitionFolders
from aurora_engine._files.libraries import library, parquet_library
from aurora_engine._files.nested import flat_arrow, flat_polars
from aurora_engine._files.options import FileOptions
from aurora_engine._files.paths import File
from aurora_engine._util.read_ahead import read_ahead
from aurora_engine._util.wording import worded
from aurora_engine.exceptions import StreamFailed

_PANDAS_INDEX = re.compile(r"__index_level_\d+__")
_ZONED = "timestamp with zone"
_INT64_MAX = 2**63 - 1


def open_parquet(file: File, into: Destination, options: FileOptions) -> ParquetFile:
    """Reads the footer of a file."""
    return (_WithPyarrow if parquet_library() == "pyarrow" else _WithPolars)(file, into, options)


def _named_ranges(metadata: dict[str, Any], rows: int, stored: Collection[str]) -> dict[str, range]:
    """Returns the values of a named ``RangeIndex``, which pandas writes as metadata and not as a column."""
    ranges = {
        str(index["name"]): range(index["start"], index["stop"], index["step"])
        for index in metadata.get("index_columns", ())
        if isinstance(index, dict) and index.get("kind") == "range" and index.get("name") is not None
    }
    # The metadata outlives a filter or a partitioning, and then describes other rows. pandas ignores it too.
    return {name: values for name, values in ranges.items() if len(values) == rows and name not in stored}


class ParquetFile(ABC):
    """A Parquet file, with the columns of its partition folders."""

    def __init__(self, file: File, into: Destination, options: FileOptions) -> None:
        self.path, self._into = file.path, into
        self.rows, schema = self._footer()
        self._fields = arrow_columns(schema)
        stored = {name for name, _, _ in self._fields}
        self._ranges = _named_ranges(self._pandas_metadata(schema), self.rows, stored)
        self._fields += [(name, "int64", "Int64") for name in self._ranges]
        names = [name for name, _, _ in self._fields]
        columns = [
            None if column is not None and column not in into.names and self._is_optional(name, column) else column
            for name, column in zip(names, match_columns(names, into, options), strict=True)
        ]
        check_columns(columns, into, self.path)
        self._columns = {name: column for name, column in zip(names, columns, strict=True) if column is not None}
        for name, fault in self._faults(schema).items():
            if name in self._columns:
                message = worded(f"{fault}, or pass ", left_out(name), " to leave the column out")
                raise bad_file(self.path, message, column=self._columns[name], option="columns")
        self.folders = PartitionFolders(file, into, options)
        self.folders.partitions = {name: it for name, it in self.folders.partitions.items() if name not in columns}

    def fields(self) -> list[tuple[str, str | None, str]]:
        """Returns the column, the stored type and the Arrow type of each field that is loaded."""
        return [(self._columns[name], stored, arrow) for name, stored, arrow in self._fields if name in self._columns]

    def parts(self, first_row: int) -> Iterator[Any]:
        """Yields the rows as Arrow streams. ``first_row`` is the position of the first in the load."""
        (block,) = self.folders.blocks()
        return self._parts(Converter(self.folders).convert(block, first_row))

    @abstractmethod
    def _footer(self) -> tuple[int, Any]:
        """Returns the number of rows and the Arrow schema."""

    @abstractmethod
    def _pandas_metadata(self, schema: Any) -> dict[str, Any]:
        """Returns what pandas has recorded about the frame, if pandas wrote the file."""

    @abstractmethod
    def _faults(self, schema: Any) -> dict[str, str]:
        """Returns why a field's extension type cannot be loaded, by the field's name."""

    @abstractmethod
    def _parts(self, constants: Batches) -> Iterator[Any]:
        """Yields the rows, each extended by the one row of ``constants``."""

    def _is_optional(self, name: str, column: str) -> bool:
        """Whether a field is a pandas index that is left out unless the table has a column for it."""
        is_nameless = _PANDAS_INDEX.fullmatch(column) is not None
        return is_nameless or (name in self._ranges and not self._into.is_new)

    def _nanoseconds(self, name: str) -> StreamFailed:
        fault = "a timestamp has digits beyond microseconds, and a load never rounds; round the column first"
        return bad_file(self.path, fault, column=self._columns[name])


class _WithPyarrow(ParquetFile):
    def _open(self, int96_unit: str = "us") -> Any:
        # In nanoseconds, INT96 timestamps outside the years 1677 to 2262 would wrap around.
        return library("pyarrow.parquet").ParquetFile(
            self.path, coerce_int96_timestamp_unit=int96_unit, page_checksum_verification=True
        )

    def _footer(self) -> tuple[int, Any]:
        with self._open() as file:
            return file.metadata.num_rows, file.schema_arrow

    def _pandas_metadata(self, schema: Any) -> dict[str, Any]:
        return schema.pandas_metadata or {}

    def _faults(self, schema: Any) -> dict[str, str]:
        return extension_faults(schema)

    def _parts(self, constants: Batches) -> Iterator[Any]:
        arrow = library("pyarrow")
        folders = arrow.table(constants)
        with self._open() as file, ExitStack() as stack:
            leaves = [file.schema.column(index) for index in range(len(file.schema))]
            int96 = [leaf.path for leaf in leaves if leaf.physical_type == "INT96" and leaf.path in self._columns]
            self._check_int96(file, int96)
            zoned = [self._columns[name] for name in int96 if self._into.kind(self._columns[name]) == _ZONED]
            row = 0
            for batch in stack.enter_context(closing(read_ahead(file.iter_batches()))):
                part = arrow.Table.from_batches([batch])
                for name, index in self._ranges.items():
                    part = part.append_column(name, arrow.array(index[row : row + batch.num_rows], arrow.int64()))
                row += batch.num_rows
                part = flat_arrow(
                    part.select(list(self._columns)).rename_columns(list(self._columns.values())), self._into.encoders
                )
                for name in zoned:  # INT96 has no zone, and its writers store UTC
                    instants = part[name].cast(arrow.timestamp("us", "UTC"))
                    part = part.set_column(part.column_names.index(name), name, instants)
                for name, values in zip(folders.column_names, folders.columns, strict=True):
                    part = part.append_column(name, arrow.repeat(values[0], part.num_rows))
                yield part

    def _check_int96(self, file: Any, names: list[str]) -> None:
        """Raises if reading these columns in microseconds drops digits."""
        if not names:
            return
        compute = library("pyarrow.compute")
        with self._open("ns") as exact:
            for coarse, fine in zip(file.iter_batches(columns=names), exact.iter_batches(columns=names), strict=True):
                for name in names:
                    micros, nanos = coarse[name].cast("int64"), fine[name].cast("int64")
                    in_range = compute.less(compute.abs(micros), _INT64_MAX // 1000)
                    differs = compute.not_equal(compute.multiply(micros, 1000), nanos)
                    if compute.any(compute.and_(in_range, differs)).as_py():
                        raise self._nanoseconds(name)


class _WithPolars(ParquetFile):
    def _scan(self, **options: Any) -> Any:
        return library("polars").scan_parquet(self.path, glob=False, hive_partitioning=False, **options)

    def _footer(self) -> tuple[int, Any]:
        polars, scan = library("polars"), self._scan()
        return scan.select(polars.len()).collect().item(), scan.collect_schema()

    def _pandas_metadata(self, schema: Any) -> dict[str, Any]:  # noqa: ARG002 - a Polars schema has no metadata
        read = getattr(library("polars"), "read_parquet_metadata", None)  # older versions lack it
        described = read(self.path).get("pandas") if read else None
        return json.loads(described) if described else {}

    def _faults(self, schema: Any) -> dict[str, str]:
        # Polars may have dropped the extension types.
        metadata = self._pandas_metadata(schema)
        return pandas_faults(metadata) if metadata else {}

    def _parts(self, constants: Batches) -> Iterator[Any]:
        polars = library("polars")
        frame = self._scan().collect()
        if clamped := [name for name in self._columns if name in frame and self._is_clamped(frame[name])]:
            frame = self._scan(schema={**frame.schema, **dict.fromkeys(clamped, polars.Datetime("us"))}).collect()
        for name, index in self._ranges.items():
            frame = frame.with_columns(polars.int_range(index.start, index.stop, index.step).alias(name))
        frame = flat_polars(
            frame.select(frame[name].alias(column) for name, column in self._columns.items()), self._into.encoders
        )
        folders = polars.DataFrame(constants).get_columns() if self.folders.partitions else []
        yield frame.with_columns(values.new_from_index(0, frame.height) for values in folders)

    def _is_clamped(self, values: Any) -> bool:
        """Whether Polars replaced INT96 timestamps that do not fit in nanoseconds with the largest that does."""
        if values.dtype != library("polars").Datetime("ns"):
            return False
        nanos = values.to_physical()
        is_limit = (nanos == _INT64_MAX) | (nanos == -_INT64_MAX - 1)
        if is_limit.any() and (nanos.filter(~is_limit) % 1000 != 0).any():
            raise self._nanoseconds(values.name)
        return bool(is_limit.any())
