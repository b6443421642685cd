"""Finds the header of a CSV file, and with it the delimiter."""

from __future__ import annotations

import itertools
import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass

from aurora_engine._engine import CsvSplitter
from aurora_engine._files.columns import Destination, match_columns
from aurora_engine._files.decoding import LINE_END, Text, after_lines
from aurora_engine._files.errors import bad_file
from aurora_engine._files.options import FileOptions
from aurora_engine._util.wording import argument, worded

_DELIMITERS = ",\t;|"
_HEAD_BYTES = 1 << 19
_TITLE_LINES_MAX = 100
_EXCEL_HINT = re.compile(rb'"?sep=([\t -~])"?[\r\n]', re.IGNORECASE)


@dataclass(frozen=True)
class Header:
    """The names of a file's columns, and how its rows are written."""

    names: list[str]
    delimiter: str
    skips_spaces: bool
    """Whether the spaces after a delimiter belong to it."""
    line: int
    lines_before_rows: int


@dataclass(frozen=True)
class _Record:
    fields: list[str]
    delimiter: str
    skips_spaces: bool
    line: int
    last_line: int
    end: int


def usual_delimiter(text: Text) -> str:
    """Returns the delimiter that a file's name suggests."""
    return "\t" if ".tsv" in map(str.lower, text.path.suffixes) else ","


def find_header(text: Text, into: Destination, options: FileOptions, partitions: Collection[str]) -> Header:
    """Finds the header: the first line that has the table's columns, or the key of a new table."""
    head = _Head(text, into, options)
    header = options.get("header", True)
    if header is True:
        found = head.best_header([name for name in into.key if name not in partitions])
        return Header(found.fields, found.delimiter, found.skips_spaces, found.line, found.last_line)
    names = [] if header is False and into.is_new else list(header or (n for n in into.names if n not in partitions))
    first = max(head.first_records(), key=lambda record: (len(record.fields) == len(names), len(record.fields)))
    return Header(names or [""] * len(first.fields), first.delimiter, first.skips_spaces, first.line, first.line - 1)


class _Head:
    """The first lines of a file, read with each delimiter in question."""

    def __init__(self, text: Text, into: Destination, options: FileOptions) -> None:
        self._path, self._into, self._options = text.path, into, options
        self._first_line = options.get("skip_rows", 0) + 1
        self._data, self._is_whole = b"", True
        for block in after_lines(text.blocks(), self._first_line - 1):
            self._data += block
            if len(self._data) > _HEAD_BYTES:
                self._data, self._is_whole = self._data[:_HEAD_BYTES], False
                break
        quote = options.get("quote", '"')
        self._quote = ord(quote) if quote else None
        self._delimiters = list(dict.fromkeys(usual_delimiter(text) + _DELIMITERS))
        if hint := _EXCEL_HINT.match(self._data):
            self._delimiters = [hint[1].decode()]
            self._data, self._first_line = next(after_lines(iter([self._data]), 1)), self._first_line + 1
        if "delimiter" in options:
            self._delimiters = [options["delimiter"]]

    def first_records(self) -> list[_Record]:
        """Returns the first record under each delimiter."""
        if records := list(self._records_at(0, self._first_line)):
            return records
        if not self._data.strip():
            raise bad_file(self._path, "the file is empty", self._first_line)
        remedy = worded("close it, or pass ", argument("quote", '""'), " or ", argument("skip_rows"))
        fault = worded("a quote in the first row is not closed; ", remedy)
        raise bad_file(self._path, fault, self._first_line, option="quote")

    def best_header(self, key: list[str]) -> _Record:
        """Returns the first record that is a complete header, or else the one that comes closest."""
        best, best_count = None, 0
        for start, line in self._line_starts():
            for record in self._records_at(start, line):
                columns = match_columns(record.fields, self._into, self._options)
                known = [column for column in columns if column is None or column in self._into.names]
                named = [name for name in record.fields if name.strip()]
                is_complete = set(key) <= set(known) if self._into.is_new else len(known) >= len(named)
                if known and is_complete and self._fits_next_row(record):
                    return self._checked(record)
                if len(known) > best_count:
                    best, best_count = record, len(known)
        return best or max(self.first_records(), key=lambda record: len(record.fields))

    def _line_starts(self) -> Iterator[tuple[int, int]]:
        ends = itertools.islice(LINE_END.finditer(self._data), 0 if "skip_rows" in self._options else _TITLE_LINES_MAX)
        return zip([0, *(end.end() for end in ends)], itertools.count(self._first_line), strict=False)

    def _records_at(self, start: int, line: int) -> Iterator[_Record]:
        for delimiter in self._delimiters:
            record = self._record(start, line, delimiter, skips_spaces=self._options.get("trim_spaces", False))
            if record is not None and self._is_spaced(record):
                record = self._record(start, line, delimiter, skips_spaces=True)
            # A single field is no evidence for an unusual delimiter.
            if record is not None and (len(record.fields) > 1 or delimiter == self._delimiters[0]):
                yield record

    def _record(self, start: int, line: int, delimiter: str, *, skips_spaces: bool) -> _Record | None:
        splitter = CsvSplitter(ord(delimiter), self._quote, skips_spaces=skips_spaces, skips_blank_rows=True)
        cells, consumed, last_line, _ = splitter.split(self._data[start:], line, None, self._is_whole)
        if not cells.rows:
            return None
        fields = [cells.text(0, column) for column in range(cells.columns)]
        return _Record(fields, delimiter, skips_spaces, cells.line(0, 0), last_line, start + consumed)

    def _is_spaced(self, record: _Record) -> bool:
        """Whether a space follows every delimiter, and is not part of a column's name."""
        later = [name for name in record.fields[1:] if name]
        is_spaced = bool(later) and all(name.startswith(" ") and name not in self._into.names for name in later)
        return is_spaced and "trim_spaces" not in self._options

    def _fits_next_row(self, header: _Record) -> bool:
        row = self._record(header.end, header.last_line, header.delimiter, skips_spaces=header.skips_spaces)
        return row is None or len(row.fields) == len(header.fields)

    def _checked(self, header: _Record) -> _Record:
        """Refuses to skip a line above the header that may be a row."""
        for start, line in self._line_starts():
            above = self._record(start, line, header.delimiter, skips_spaces=header.skips_spaces)
            if line >= header.line:
                break
            if above is None or above.line >= header.line or len(above.fields) != len(header.fields):
                continue
            if 2 * sum(bool(field.strip()) for field in above.fields) > len(above.fields):
                fault = worded(
                    f"this line looks like a row, but the header is on line {header.line}; pass ",
                    argument("skip_rows", str(header.line - 1)),
                    " to skip the lines above the header",
                )
                raise bad_file(self._path, fault, above.line, option="skip_rows")
        return header
