"""Reads the rows of a JSON Lines file: one object on each line."""

from __future__ import annotations

import functools
import itertools
import json
from collections.abc import Callable, Iterator
from typing import Any

from aurora_engine._engine import Cells
from aurora_engine._files.columns import Destination, check_columns, match_columns
from aurora_engine._files.decoding import Text
from aurora_engine._files.errors import bad_file, shown
from aurora_engine._files.fields import Block, TextFile
from aurora_engine._files.options import FileOptions
from aurora_engine._files.paths import File
from aurora_engine._util.json_text import NotFinite, Number, Pairs, json_text
from aurora_engine._util.wording import argument, worded

_decode = json.JSONDecoder(
    object_pairs_hook=Pairs, parse_float=Number, parse_int=Number, parse_constant=NotFinite
).decode
_BLOCK_ROWS = 4096
_ONE_OBJECT = "JSON Lines has one complete object on each line"
_READ_ARRAY = "load the frame that polars.read_json or pandas.read_json returns for it"

_Row = tuple[int, dict[str | None, Any]]
"""A line, and its values by column."""


class JsonLinesFile(TextFile):
    """A file of JSON objects. A key that an object lacks gets its column's default, or null."""

    def __init__(self, file: File, into: Destination, options: FileOptions) -> None:
        super().__init__(file, into, options)
        self._text = Text(file, options.get("encoding"))
        self._implied = {*into.defaulted, *self.partitions}

    def own_blocks(self, on_read: Callable[[int], None] | None) -> Iterator[Block]:
        """Yields the rows. Those of one block leave the same columns to defaults and partition folders."""
        match = functools.lru_cache(maxsize=256)(lambda keys: match_columns(keys, self.into, self.options))
        checked = None
        for lines in self._lines(on_read):
            rows: list[_Row] = []
            for line, text in lines:
                if checked is None and text.lstrip().startswith(b"["):
                    fault = f"the file starts with a JSON array, but {_ONE_OBJECT}; {_READ_ARRAY}"
                    raise bad_file(self.path, fault, line)
                pairs = self._object(text, line)
                columns = match(tuple([key for key, _ in pairs]))
                if columns is not checked:
                    check_columns(checked := columns, self.into, self.path, line)
                rows.append((line, {column: pair[1] for column, pair in zip(columns, pairs, strict=True)}))
            for _, run in itertools.groupby(rows, lambda row: self._implied.difference(row[1])):
                yield self._block(list(run))

    def _lines(self, on_read: Callable[[int], None] | None) -> Iterator[list[tuple[int, bytes]]]:
        """Yields lists of the lines that are not blank, each with its number."""
        pending: list[bytes] = []
        skipped, line = self.options.get("skip_rows", 0), 1
        for block in itertools.chain(self._text.blocks(on_read), [b"\n"]):
            end = max(block.rfind(b"\n"), block.rfind(b"\r")) + 1
            if end:
                texts = b"".join([*pending, block[:end]]).splitlines()
                lines = [(number, text) for number, text in enumerate(texts, line) if number > skipped and text.strip()]
                yield from (lines[start : start + _BLOCK_ROWS] for start in range(0, len(lines), _BLOCK_ROWS))
                pending, line = [], line + len(texts)
            pending.append(block[end:])

    def _object(self, text: bytes, line: int) -> Pairs:
        try:
            value = _decode(text.decode())
        except json.JSONDecodeError as error:
            fault = f"invalid JSON at character {error.colno}: {error.msg}; {_ONE_OBJECT}"
            raise bad_file(self.path, fault, line) from None
        except RecursionError:
            raise bad_file(self.path, "the JSON is nested too deeply", line) from None
        if not isinstance(value, Pairs):
            raise bad_file(self.path, f"expected an object, got {shown(text.decode())}; {_ONE_OBJECT}", line)
        return value

    def _block(self, rows: list[_Row]) -> Block:
        # A required column that every row lacks is null too, so that the error has a line.
        required = [
            name for name, (_, nullable) in self.into.types.items() if not nullable and name not in self._implied
        ]
        present = dict.fromkeys(name for _, row in rows for name in row) | dict.fromkeys(required)
        names = [name for name in present if name is not None]
        columns = [[row.get(name) for _, row in rows] for name in names]
        if nulls := self.options.get("null_values"):
            columns = [[None if isinstance(it, NotFinite) and it in nulls else it for it in its] for its in columns]
        types = [set(map(type, values)) - {type(None)} for values in columns]
        texts = [self._texts(*column, rows) for column in zip(names, columns, types, strict=True)]
        fields = list(itertools.chain.from_iterable(zip(*texts, strict=True)))
        try:
            cells = Cells(fields, [line for line, _ in rows])
        except UnicodeEncodeError as error:
            row, column = divmod(fields.index(error.object), len(names))
            fault = "a string has half of a surrogate pair, which is not valid Unicode"
            raise bad_file(self.path, fault, rows[row][0], names[column]) from None
        return Block(cells, names, dict(zip(names, types, strict=True)))

    def _texts(self, column: str, values: list[Any], types: set[type], rows: list[_Row]) -> list[str | None]:
        if self.into.kind(column) == "json":
            if NotFinite in types:
                row = next(row for row, value in enumerate(values) if isinstance(value, NotFinite))
                as_null = argument("null_values", f'["{values[row]}"]', after_flag=f'"{values[row]}"')
                fault = worded(f"a json column cannot hold {values[row]}; pass ", as_null, " to load it as null")
                raise bad_file(self.path, fault, rows[row][0], column, option="null_values")
            if self.into.types[column][1]:
                return [None if value is None else json_text(value) for value in values]
            # A required column takes JSON's null as a document, but a missing key is still missing.
            return [json_text(row[column]) if column in row else None for _, row in rows]
        if types <= {str, Number, NotFinite}:
            return values
        return [value if isinstance(value, str | None) else json_text(value) for value in values]
