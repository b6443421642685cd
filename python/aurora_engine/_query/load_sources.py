"""Reads the sources of ``load``: Arrow streams, data frames, iterables of rows, and Parquet and CSV files.

Files are read with pyarrow, or with Polars if pyarrow is not installed.
"""

from __future__ import annotations

import bisect
import csv
import glob
import gzip
import importlib
import importlib.util
import os
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from aurora_engine._schema.rows import AnyRow, ArrowRows, RowInput
from aurora_engine._util.progress import Totals
from aurora_engine.exceptions import AuroraError, InvalidOption, MissingExtra, StreamFailed

if TYPE_CHECKING:
    from aurora_engine._engine import Schema

StrPath = str | os.PathLike[str]
"""A path, or a pattern with ``*``, ``?`` or ``[...]``."""
LoadSource = ArrowRows | Iterable[AnyRow | RowInput] | StrPath | Sequence[StrPath]
"""The sources that ``load`` accepts."""

_PARQUET = (".parquet", ".pq")
_CSV = (".csv", ".tsv", ".csv.gz", ".tsv.gz")
_LIBRARIES = ("pyarrow", "polars")
_HOLDERS = ("builtins", *_LIBRARIES)
_EXTRA = 'pip install "aurora-engine[files]"'


@dataclass
class _Parts:
    parts: Iterable[Any]
    """Arrow streams or iterables of rows."""


@dataclass
class Source(Totals, _Parts):
    """The rows to load, in parts. The order of the bases makes ``parts`` the first argument."""

    again: Any = None
    """A source that yields the same rows again, or ``None`` if they can be read only once."""


def source_of(data: Any, schema: Schema) -> Source:
    """Prepares the argument of ``load`` for reading into a table with this schema."""
    if isinstance(data, (str, os.PathLike)):
        return _files([data], schema)
    if isinstance(data, (list, tuple)) and data and all(isinstance(item, (str, os.PathLike)) for item in data):
        return _files(data, schema)
    data = plain_stream(data, [name for name, _, _ in schema.columns])
    if not hasattr(data, "__arrow_c_stream__"):
        data = _as_stream(data)
    rows = row_count(data)
    # Readers of these libraries do not know their rows; what others count may be gone once it is read.
    return Source([data], rows=rows, again=data if rows is not None and _library_of(data) in _HOLDERS else None)


def _library_of(data: Any) -> str:
    return type(data).__module__.partition(".")[0]


def plain_stream(data: Any, columns: Sequence[str]) -> Any:
    """Converts a data frame for Arrow. Index levels of a pandas frame are kept if they match a column's name."""
    if _library_of(data) == "polars" and hasattr(data, "height"):
        polars = _library("polars")
        # A column without a type is exported with a buffer, which Arrow refuses.
        return data.with_columns(polars.col(polars.Null).cast(polars.Boolean))
    if _library_of(data) != "pandas" or not hasattr(data, "columns"):
        return data
    arrow = _library("pyarrow")
    levels = [name for name in data.index.names if name in columns and name not in data.columns]
    try:
        data = data.reset_index(levels) if levels else data
        return arrow.Table.from_pandas(data, preserve_index=False)
    except (arrow.ArrowException, ValueError, OverflowError) as error:
        said = "; ".join(map(str, error.args))
        unread = StreamFailed(f"the data frame could not be read: {said}; nothing was loaded")
        raise _odd_value(arrow, data) or unread from error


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
    module = _library_of(data)
    if module == "polars" and hasattr(data, "collect"):
        return plain_stream(data.collect(), ())
    if module == "pyarrow" and hasattr(data, "scanner"):
        return data.scanner().to_reader()
    if module == "pyarrow" and hasattr(data, "to_reader"):
        return data.to_reader()
    return data


def _files(given: Sequence[StrPath], schema: Schema) -> Source:
    paths = [path for one in given for path in _matching(Path(one))]
    reader = _reader()
    kinds = {_kind(path) for path in paths}
    size = sum(path.stat().st_size for path in paths)
    read = _Read()
    rows = None
    if kinds == {"parquet"}:
        rows = 0
        for path in paths:
            with _reading(path):
                rows += reader.parquet_rows(path)
    return Source(
        _parts(paths, reader, schema, read),
        rows=rows,
        bytes=None if rows is not None else size,
        position=read.position,
        again=paths if all(path.is_file() for path in paths) else None,
    )


class _Read:
    """How many bytes of the files are read: those before the present one, and those of it; and rows of those before."""

    def __init__(self) -> None:
        self.before = 0
        self.rows = 0
        self.file: Any = None

    def position(self) -> int:
        """Bytes read so far."""
        try:
            return self.before + (0 if self.file is None else int(self.file.tell()))
        except (OSError, ValueError):  # a file that cannot tell, or is closed
            return self.before


@contextmanager
def _reading(path: Path) -> Iterator[None]:
    """Each library has errors of its own: a file that cannot be read is one of ours."""
    try:
        yield
    except AuroraError:
        raise
    except Exception as error:
        raise StreamFailed(f"{path} could not be read: {error}; nothing was loaded", path=str(path)) from error


def _parts(paths: list[Path], reader: Any, schema: Schema, read: _Read) -> Iterator[Any]:
    for path in paths:
        with _reading(path):
            if _kind(path) == "parquet":
                yield reader.parquet(path, schema)
                read.rows += reader.parquet_rows(path)
            else:
                yield from reader.csv(path, schema, "\t" if ".tsv" in path.suffixes else ",", read)
        read.before += path.stat().st_size
        read.file = None


def _matching(path: Path) -> list[Path]:
    """The files that a path, a pattern or a folder stands for, in the order of their names."""
    if path.is_dir():
        found = [file for file in sorted(path.iterdir()) if file.name.lower().endswith((*_PARQUET, *_CSV))]
    elif path.exists():
        found = [path]
    else:
        found = [Path(name) for name in sorted(glob.glob(str(path), recursive=True))]  # noqa: PTH207 - absolute patterns
    if found:
        return found
    expected = "a file, a folder of files, or a pattern that matches files"
    raise InvalidOption(f"load: no files found at {path}", option="source", expected=expected, got=str(path))


def _kind(path: Path) -> str:
    name = path.name.lower()
    if name.endswith(_PARQUET):
        return "parquet"
    if name.endswith(_CSV):
        return "csv"
    expected = f"a file name that ends in {', '.join((*_PARQUET, *_CSV))}"
    raise InvalidOption(f"load: expected {expected}, got {path}", option="source", expected=expected, got=str(path))


def _library(name: str) -> Any:
    try:
        return importlib.import_module(name)
    except ImportError as error:
        expected = f"{name}: {_EXTRA}"
        raise MissingExtra(f"load: missing library {expected}", expected=expected) from error


def _reader() -> Any:
    for name, reader in zip(_LIBRARIES, (_Pyarrow, _Polars), strict=True):
        if importlib.util.find_spec(name) is not None:
            return reader
    expected = f"pyarrow or polars: {_EXTRA}"
    raise MissingExtra(f"load: reading files needs {expected}", expected=expected)


class _Pyarrow:
    """Files through pyarrow, a batch at a time."""

    @staticmethod
    def parquet_rows(path: Path) -> int:
        """Rows of a file, from its footer."""
        return int(_library("pyarrow.parquet").read_metadata(path).num_rows)

    @staticmethod
    def parquet(path: Path, schema: Schema) -> Any:
        """The rows of a file."""
        arrow, parquet = _library("pyarrow"), _library("pyarrow.parquet")
        file = parquet.ParquetFile(path)
        # pandas writes an index that has no name so. It counts where the table has such a column.
        indexes = {name for name in file.schema_arrow.names if re.fullmatch(r"__index_level_\d+__", name)}
        unwanted = indexes - {name for name, _, _ in schema.columns}
        fields = [field for field in file.schema_arrow if field.name not in unwanted]
        names = [field.name for field in fields]
        batches = (batch.select(names) for batch in file.iter_batches())
        return arrow.RecordBatchReader.from_batches(arrow.schema(fields), batches)

    @staticmethod
    def csv(path: Path, schema: Schema, delimiter: str, read: _Read) -> Iterator[Any]:
        """The rows of a file, read as the table's columns have them."""
        arrow, reader = _library("pyarrow"), _library("pyarrow.csv")
        types = {field.name: _plain(arrow, field.type) for field in arrow.schema(schema)}
        texts = [name for name, kind, nullable in schema.columns if kind in ("text", "json") and not nullable]
        convert = reader.ConvertOptions(
            column_types=types, strings_can_be_null=True, quoted_strings_can_be_null=False, null_values=[""]
        )
        read.file = arrow.OSFile(str(path))
        source: Any = read.file
        if path.suffix.lower() == ".gz":
            source = arrow.CompressedInputStream(read.file, "gzip")
        count = 0
        try:
            with reader.open_csv(
                source,
                read_options=reader.ReadOptions(use_threads=False),
                convert_options=convert,
                parse_options=reader.ParseOptions(delimiter=delimiter, newlines_in_values=True),
            ) as batches:
                for batch in batches:
                    count += batch.num_rows
                    yield arrow.Table.from_batches([_without_nulls(batch, texts)])
        except arrow.ArrowInvalid as error:
            raise _bad_field(path, delimiter, read.rows, str(error)) from error
        read.rows += count


_BAD_ROW = re.compile(r"(?:In CSV column #(\d+): )?Row #(\d+): (.*)", re.DOTALL)
_BAD_VALUE = re.compile(r"CSV conversion error to (.+?): invalid value '(.*)'", re.DOTALL)
_HEADER = 2
"""pyarrow counts rows from 1, and the header is one."""


def _bad_field(path: Path, delimiter: str, before: int, said: str) -> StreamFailed:
    """What pyarrow says of a field that it cannot read, or of a whole row."""
    bad = _BAD_ROW.search(said)
    if bad is None:
        return StreamFailed(f"{path} could not be read: {said}; nothing was loaded", path=str(path))
    row, column = before + int(bad[2]) - _HEADER, None
    if bad[1] is not None:
        column = dict(enumerate(_header(path, delimiter))).get(int(bad[1]))
        if (value := _BAD_VALUE.search(bad[3])) is not None:
            return _refused(path, row, column, value[1], repr(value[2]))
    place = f"row {row}" if column is None else f'row {row}, column "{column}"'
    message = f"{path}: {place}: {bad[3]}; nothing was loaded"
    return StreamFailed(message, path=str(path), row=row, column=column)


def _refused(path: Path, row: int, column: str | None, expected: str, got: str) -> StreamFailed:
    message = f'{path}: row {row}, column "{column}": expected {expected}, got {got}; nothing was loaded'
    return StreamFailed(message, path=str(path), row=row, column=column, expected=expected, got=got)


def _header(path: Path, delimiter: str) -> list[str]:
    """The names in the first row of a file."""
    opened = gzip.open if path.suffix.lower() == ".gz" else open
    with opened(path, "rt", encoding="utf-8-sig", errors="replace", newline="") as file:
        return next(csv.reader(file, delimiter=delimiter), [])


def _plain(arrow: Any, kind: Any) -> Any:
    """The type to read from text: extension types are read as what text says of them."""
    kind = getattr(kind, "storage_type", kind)
    if kind == arrow.float32():
        # A number too large for the column would be read as infinity, and not be refused.
        return arrow.float64()
    return arrow.string() if kind == arrow.binary(16) else kind


def _without_nulls(batch: Any, texts: list[str]) -> Any:
    """An empty field is an empty text where the column takes no null."""
    for name in texts:
        place = batch.schema.get_field_index(name)
        if place >= 0 and batch.column(place).null_count:
            batch = batch.set_column(place, name, batch.column(place).fill_null(""))
    return batch


class _Polars:
    """Files through polars, one at a time."""

    @staticmethod
    def parquet_rows(path: Path) -> int:
        """Rows of a file, from its footer."""
        polars = _library("polars")
        return int(polars.scan_parquet(path).select(polars.len()).collect().item())

    @staticmethod
    def parquet(path: Path, _schema: Schema) -> Any:
        """The rows of a file."""
        return _library("polars").read_parquet(path)

    @staticmethod
    def csv(path: Path, schema: Schema, delimiter: str, read: _Read) -> Iterator[Any]:
        """The rows of a file, read as the table's columns have them."""
        polars = _library("polars")
        frame = polars.read_csv(path, separator=delimiter, infer_schema=False)
        kinds = {name: (kind, nullable) for name, kind, nullable in schema.columns}
        columns = [
            _of_text(polars, polars.col(name), *kinds[name]).alias(name) if name in kinds else polars.col(name)
            for name in frame.columns
        ]
        try:
            yield frame.select(columns)
        except polars.exceptions.PolarsError as error:
            for name, column in zip(frame.columns, columns, strict=True):
                row = _first_failing(polars, frame, column)
                if row is not None:
                    got = repr(frame[name][row])
                    raise _refused(path, read.rows + row, name, kinds[name][0], got) from error
            raise
        read.rows += frame.height


def _first_failing(polars: Any, frame: Any, column: Any) -> int | None:
    """The first row for which there is no value of a column; found by halves, as polars tells no row."""

    def fails(rows: int) -> bool:
        try:
            frame.head(rows).select(column)
        except polars.exceptions.PolarsError:
            return True
        return False

    if not fails(frame.height):
        return None
    return bisect.bisect_left(range(frame.height + 1), True, key=fails) - 1


def _of_text(polars: Any, column: Any, kind: str, nullable: bool) -> Any:
    """A column of texts as one of a stored type."""
    if kind.startswith("decimal"):
        digits, scale = kind.removeprefix("decimal(").removesuffix(")").split(", ")
        return column.cast(polars.Decimal(int(digits), int(scale)))
    read: dict[str, Callable[[], Any]] = {
        "text": lambda: column if nullable else column.fill_null(""),
        "json": lambda: column if nullable else column.fill_null(""),
        "uuid": lambda: column,
        "float32": lambda: column.cast(polars.Float64),
        "bytes": lambda: column.cast(polars.Binary),
        "bool": lambda: column.str.to_lowercase().replace_strict(
            {"true": True, "false": False}, return_dtype=polars.Boolean
        ),
        "date": column.str.to_date,
        "time": column.str.to_time,
        "timestamp": lambda: column.str.to_datetime(time_unit="us"),
        "timestamp with zone": lambda: column.str.to_datetime(time_unit="us", time_zone="UTC"),
    }
    return read[kind]() if kind in read else column.cast(getattr(polars, kind.capitalize()))
