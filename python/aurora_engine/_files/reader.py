"""Reads the files of one load in turn."""

from __future__ import annotations

import bisect
from collections.abc import Iterator, Sequence
from typing import Any

from aurora_engine._files.columns import Destination
from aurora_engine._files.csv_file import CsvFile
from aurora_engine._files.errors import place, reading
from aurora_engine._files.fields import Converter, TextFile
from aurora_engine._files.json_lines import JsonLinesFile
from aurora_engine._files.options import FileOptions
from aurora_engine._files.parquet import open_parquet
from aurora_engine._files.paths import File
from aurora_engine._util.wording import worded
from aurora_engine.exceptions import AuroraError


def open_text(file: File, into: Destination, options: FileOptions, first_row: int = 0) -> TextFile:
    """Prepares to read a CSV or JSON Lines file."""
    return CsvFile(file, into, options, first_row) if file.format == "csv" else JsonLinesFile(file, into, options)


class Reader:
    """Yields the rows of files as Arrow streams, and knows where each row came from."""

    def __init__(self, files: Sequence[File], into: Destination, options: FileOptions) -> None:
        self._files, self._into, self._options = files, into, options
        self._first_rows: list[int] = []
        """The position in the load of each started file's first row."""
        self._bytes_before = self._bytes_of_current = 0

    def count_rows(self) -> int | None:
        """Returns the number of rows, if the files state it."""
        if any(file.format != "parquet" for file in self._files):
            return None
        rows = 0
        for file in self._files:
            with reading(file.path):
                rows += open_parquet(file, self._into, self._options).rows
        return rows

    def position(self) -> int:
        """Returns the number of bytes read so far."""
        return self._bytes_before + self._bytes_of_current

    def parts(self) -> Iterator[Any]:
        """Yields Arrow streams."""
        row = 0
        for file in self._files:
            self._first_rows.append(row)
            with reading(file.path):
                if file.format == "parquet":
                    parquet = open_parquet(file, self._into, self._options)
                    yield from parquet.parts(row)
                    row += parquet.rows
                else:
                    text = open_text(file, self._into, self._options, row)
                    converter = Converter(text)
                    for block in text.blocks(self._on_read):
                        yield converter.convert(block, row)
                        row += block.cells.rows
                self._bytes_before, self._bytes_of_current = self._bytes_before + file.path.stat().st_size, 0

    def locate(self, error: AuroraError) -> None:
        """Adds the file and the line to an error of the engine that names a row or a column of the load."""
        row = found if isinstance(found := error.details.get("row"), int) else None
        if "path" in error.details or not self._first_rows or (row is None and "column" not in error.details):
            return
        # An error without a row is about a whole column of the file that is being read.
        index = -1 if row is None else bisect.bisect_right(self._first_rows, row) - 1
        file, line = self._files[index], None
        if row is not None and file.format != "parquet":
            try:
                line = self._line_of(file, row - self._first_rows[index], error.details.get("column"))
            except (AuroraError, OSError, EOFError):
                line = None  # the file has changed, and the first error is the one that matters
        error.args = (worded(f"{place(file.path, line)}: ", error.args[0]), *error.args[1:])
        error.details.update(path=str(file.path), line=line)

    def _line_of(self, file: File, row: int, column: str | None) -> int | None:
        for block in open_text(file, self._into, self._options).blocks():
            if row < block.cells.rows:
                return block.cells.line(row, next((at for at, name in block.named() if name == column), 0))
            row -= block.cells.rows
        return None

    def _on_read(self, position: int) -> None:
        self._bytes_of_current = position
