"""Infers the schema of a new table from all rows of its files, or from an Arrow schema."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from aurora_engine._engine import Schema, TypeGuess
from aurora_engine._files.columns import Destination
from aurora_engine._files.csv_file import CsvFile
from aurora_engine._files.errors import reading
from aurora_engine._files.fields import DECIMAL, DECIMAL_DIGITS_MAX, PLAIN, TextFile
from aurora_engine._files.options import FileOptions
from aurora_engine._files.parquet import open_parquet
from aurora_engine._files.paths import File
from aurora_engine._files.reader import open_text
from aurora_engine._schema.types import declared_type, stored_type
from aurora_engine._util.json_text import NotFinite, Number
from aurora_engine._util.wording import argument, worded
from aurora_engine.exceptions import SchemaError

_WIDENING = (("int8", "int16", "int32", "int64"), ("float32", "float64"))


class Inferred(NamedTuple):
    """The definition of a new table."""

    schema: Schema
    sql_types: Mapping[str, str]
    """The SQL type of each column that stores its values as text."""


def durations_in(fields: Iterable[tuple[str, str | None, str]]) -> dict[str, str]:
    """Returns the SQL types of the duration columns among those that ``arrow_columns`` describes."""
    return {name: "interval" for name, _, arrow in fields if arrow.startswith("Duration")}


def unsupported_type(stored: str | None, arrow: str) -> str | None:
    """Returns the fault and the remedy if no column can hold a field that ``arrow_columns`` describes."""
    if stored is not None or arrow.startswith(("Nested", "Duration")) or "Null" in arrow:
        return None
    return f"no column type holds the Arrow type {arrow}; convert the column first"


class Inference:
    """Collects the columns of a new table in the order in which they appear."""

    def __init__(self, table: str, key: Sequence[tuple[str, bool]], types: Mapping[str, Any]) -> None:
        """``types`` has the annotations of the columns that are not to be inferred."""
        self._table, self._key = table, key
        self._given = {name: stored_type(annotation, name)[0] for name, annotation in types.items()}
        self._sql_types = {name: found for name, kind in types.items() if (found := declared_type(kind, name))}
        self._stated: dict[str, set[str]] = {}
        """Every column, with the types that Arrow schemas state for it."""
        self._guesses: dict[str, TypeGuess] = {}
        self._json_types: dict[str, set[type]] = {}
        self._has_csv = False

    def add_fields(self, fields: Sequence[tuple[str, str | None, str]]) -> None:
        """Adds columns as ``arrow_columns`` describes them."""
        durations = durations_in(fields)
        self._sql_types |= {name: kind for name, kind in durations.items() if name not in self._given}
        for name, stored, arrow in fields:
            stated = self._stated.setdefault(name, set())
            if stored is not None or arrow == "Nested":
                stated.add(stored or "json")
            elif name in durations:
                stated.add("text")
            elif fault := unsupported_type(stored, arrow):
                raise self._error(name, fault)

    def add_files(self, files: Sequence[File], options: FileOptions, on_rows: Callable[[int], None]) -> None:
        """Adds the columns of files. ``on_rows`` receives the number of rows that were read."""
        key, rows = [name for name, _ in self._key], 0
        for file in files:
            into = Destination(dict.fromkeys([*key, *self._given, *self._stated]), key)
            with reading(file.path):
                if file.format == "parquet":
                    parquet = open_parquet(file, into, options)
                    self.add_fields(parquet.fields())
                    text: TextFile = parquet.folders
                else:
                    text = open_text(file, into, options, rows)
            for count in self._add_text(text):
                on_rows(rows := rows + count)

    def definition(self) -> Inferred:
        """Returns the definition. Columns outside the key are nullable."""
        key = [name for name, _ in self._key]
        for name in (*key, *self._given):
            if name not in self._stated:
                if not self._stated:
                    raise self._error(name, "the source is empty, so it has no columns; create the table first")
                found = ", ".join(self._stated)
                remedy = "correct the name"
                if self._has_csv:
                    layout = worded(argument("delimiter"), ", ", argument("skip_rows"), " or ", argument("header"))
                    remedy = worded(remedy, ", or describe the CSV file with ", layout)
                raise self._error(name, worded(f"the source has no such column; it has {found}; ", remedy))
        # 1.500 is an integer if the other columns have decimal commas.
        if len(marks := {mark for guess in self._guesses.values() if (mark := guess.decimal)}) == 1:
            for guess in self._guesses.values():
                guess.prefer(*marks)
        schema = Schema([(name, self._type_of(name), name not in key) for name in self._stated], self._key)
        return Inferred(schema, {name: self._sql_types[name] for name in self._stated if name in self._sql_types})

    def _add_text(self, text: TextFile) -> Iterable[int]:
        """Observes each block, and yields its number of rows."""
        nameless: set[str] = set()
        if isinstance(text, CsvFile):
            self._has_csv = True
            if text.options.get("header", True) is True:
                nameless = {text.columns[index] or "" for index in text.nameless} - {*self._stated, *self._given}
            self._stated |= {name: set() for name in text.columns if name is not None and name not in self._stated}
        with reading(text.path):
            for block in text.blocks():
                for at, name in block.named():
                    self._stated.setdefault(name, set())
                    if name in block.json_types:
                        if not block.json_types[name]:
                            continue
                        self._json_types.setdefault(name, set()).update(block.json_types[name])
                    if name not in self._guesses:
                        self._guesses[name] = TypeGuess(text.style(name), self._decimals(text, name))
                    self._guesses[name].observe(block.cells, at)
                yield block.cells.rows
        # A delimiter at the end of every line is no column.
        for name in nameless:
            if name not in self._guesses or self._guesses[name].stored_type is None:
                del self._stated[name]

    def _decimals(self, text: TextFile, name: str) -> list[str]:
        """The decimal marks that a column may have. A JSON string has none: "123" stays text."""
        if self._json_types.get(name) == {str}:
            return []
        if text.decimal is not None or not isinstance(text, CsvFile):
            return [text.decimal or PLAIN]
        # Between commas, "1,2" is more likely a list than a number.
        return ["."] if text.delimiter == "," else [".", ","]

    def _type_of(self, name: str) -> str:
        if name in self._given:
            return self._given[name]
        json_types = self._json_types.get(name, set())
        guess = self._guesses[name].stored_type if name in self._guesses else None
        if json_types == {NotFinite}:
            guess = "float64"
        json_types = {Number if kind is NotFinite else kind for kind in json_types}
        is_scalar = len(json_types) <= 1 and json_types <= {str, bool, Number}
        if not is_scalar or (json_types == {Number} and guess == "text"):
            guess = "json"
        kinds = self._stated[name] | ({guess} if guess else set())
        if common := _common_type(kinds):
            return common
        fault = worded(f"the files differ in its type: {', '.join(sorted(kinds))}; choose one with ", argument("types"))
        raise self._error(name, fault)

    def _error(self, column: str, fault: str) -> SchemaError:
        return SchemaError(worded(f'table "{self._table}", column "{column}": ', fault), column=column)


def _common_type(kinds: set[str]) -> str | None:
    """The type that holds the values of all these types, if there is one."""
    if len(kinds) <= 1:
        return next(iter(kinds), "text")
    for family in _WIDENING:
        if kinds <= set(family):
            return max(kinds, key=family.index)
    decimals = [(int(match[1]), int(match[2])) for kind in kinds if (match := DECIMAL.fullmatch(kind))]
    if len(decimals) < len(kinds):
        return None
    scale = max(scale for _, scale in decimals)
    digits = max(digits - scale for digits, scale in decimals) + scale
    return f"decimal({digits}, {scale})" if digits <= DECIMAL_DIGITS_MAX else None
