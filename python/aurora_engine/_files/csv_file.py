"""Reads the rows of a CSV file."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator

from aurora_engine._engine import Cells, CsvSplitter
from aurora_engine._files.columns import Destination, check_columns, match_columns
from aurora_engine._files.csv_header import find_header, usual_delimiter
from aurora_engine._files.decoding import Text, after_lines
from aurora_engine._files.errors import bad_file, leave_out_or_rename, shown
from aurora_engine._files.fields import Block, TextFile
from aurora_engine._files.options import FileOptions
from aurora_engine._files.paths import File
from aurora_engine._util.text import plural
from aurora_engine._util.wording import argument, worded
from aurora_engine.exceptions import StreamFailed

RECORD_BYTES_MAX = 256 << 20
"""The longest record. It bounds the memory that an open quote can take."""

_FIELD_IN_QUOTES = re.compile(rb'(?<![^\t\r\n])"(?:[^"\r\n]|"")*+"(?![^\t\r\n])')
_BadRecord = tuple[str, int, int | None, int | None]


class CsvFile(TextFile):
    """A file of delimited fields."""

    def __init__(self, file: File, into: Destination, options: FileOptions, first_row: int = 0) -> None:
        """Reads the header. ``first_row`` is the position of the file's first row in the load."""
        super().__init__(file, into, options)
        has_binary = any(kind == "bytes" for kind, _ in into.types.values())
        self._text = Text(file, options.get("encoding"), has_binary=has_binary)
        self._first_row = first_row
        self._header = header = find_header(self._text, into, options, self.partitions)
        self.delimiter = header.delimiter
        self.decimal = options.get("decimal")
        self.presumes_point = header.delimiter in (",", usual_delimiter(self._text))
        self.columns = match_columns(header.names, into, options)
        """The table's column for each field of a row."""
        self.nameless = [index for index, column in enumerate(self.columns) if column == ""]
        for index in self.nameless:
            name = f"column_{index + 1}"
            self.columns[index] = name if into.is_new or name in into.names else None
        check_columns(self.columns, into, self.path, header.line)
        self._quote = options.get("quote", '"')
        if "quote" not in options and self.delimiter == "\t" and self._has_only_stray_quotes():
            self._quote = ""

    def own_blocks(self, on_read: Callable[[int], None] | None) -> Iterator[Block]:
        """Yields the rows, and then raises for a record that is not a row."""
        row = self._first_row
        for cells, bad in self._splits(on_read):
            if cells.rows:
                self._check_nameless(cells, row)
                row += cells.rows
                yield Block(cells, self.columns)
            if bad is not None:
                raise self._error(bad, row)

    def _splits(self, on_read: Callable[[int], None] | None = None) -> Iterator[tuple[Cells, _BadRecord | None]]:
        splitter = CsvSplitter(
            ord(self.delimiter),
            ord(self._quote) if self._quote else None,
            skips_spaces=self._header.skips_spaces,
            skips_blank_rows=self.options.get("skip_blank_rows", not self._may_be_blank()),
            doubts_quotes="quote" not in self.options,
        )
        width, line = len(self.columns), self._header.lines_before_rows + 1
        pending, size, enough = list[bytes](), 0, 0
        for block in after_lines(self._text.blocks(on_read), line - 1):
            pending.append(block)
            size += len(block)
            if size > enough:
                data = b"".join(pending)
                cells, consumed, line, bad = splitter.split(data, line, width, False)
                pending, size = [data[consumed:]], len(data) - consumed
                # Doubling keeps the time for a very long record linear.
                enough = min(2 * size, RECORD_BYTES_MAX)
                yield cells, bad or (("too long", line, None, None) if size > RECORD_BYTES_MAX else None)
        cells, _, _, bad = splitter.split(b"".join(pending), line, width, True)
        yield cells, bad

    def _may_be_blank(self) -> bool:
        """Whether a row of blank fields can be a row of the table: its key comes from elsewhere, or is such a text."""
        types = [stored for name, stored in self.into.types.items() if name in self.columns]
        if any(kind != "text" and not nullable for kind, nullable in types):
            return False
        return len(self.columns) == 1 or not set(self.into.key) <= set(self.columns)

    def _has_only_stray_quotes(self) -> bool:
        """Whether this is plain TSV, which has no quoting: a quote is left open, and no field is properly quoted."""
        has_quotes = False
        for block in self._text.blocks():
            if b'"' in block:
                has_quotes = True
                if _FIELD_IN_QUOTES.search(block):
                    return False
        flaws = (bad[0] for _, bad in self._splits() if bad is not None)
        return has_quotes and next(flaws, None) in ("open quote", "too long")

    def _check_nameless(self, cells: Cells, first_row: int) -> None:
        for index in self.nameless:
            if self.columns[index] is None and (row := cells.first_filled(index)) is not None:
                fault = worded(
                    f"field {index + 1} is {shown(cells.text(row, index))}, but the header gives it no name; ",
                    leave_out_or_rename(""),
                )
                raise bad_file(self.path, fault, cells.line(row, index), row=first_row + row, option="columns")

    def _error(self, bad: _BadRecord, row: int) -> StreamFailed:
        flaw, line, index, count = bad
        no_quotes = worded(argument("quote", '""'), " if quotes are ordinary characters in this file")
        fault = {
            "open quote": worded(
                "the quote that opens here does not close at the end of a field; close it and double any quotes "
                "inside, or pass ", no_quotes,
            ),
            "quoted rows": worded(
                "the quote that opens here encloses lines that look like rows, which is ambiguous; pass ",
                argument("quote", "'\"'"), " if they are one field, or ", no_quotes,
            ),
            "too long": worded(
                f"the row is longer than {RECORD_BYTES_MAX >> 20} MiB; close the quote that opens in it, or pass ",
                no_quotes,
            ),
            "width": worded(
                f"expected {plural(len(self.columns), 'field')}, got {count}; correct the line, or pass ",
                argument("delimiter"), f" if the fields are not separated by {self.delimiter!r}",
            ),
        }[flaw]  # fmt: skip
        column = self.columns[index] if index is not None and index < len(self.columns) else None
        return bad_file(self.path, fault, line, column, row=row, option="delimiter" if flaw == "width" else "quote")
