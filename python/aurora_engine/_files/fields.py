"""Converts the fields of a text file to the types of a table's columns."""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from aurora_engine._engine import Batches, Cells, TextStyle
from aurora_engine._files.columns import Destination, partition_values
from aurora_engine._files.errors import bad_file, shown
from aurora_engine._files.options import FileOptions, date_format_of
from aurora_engine._files.paths import File
from aurora_engine._util.wording import argument, either, worded
from aurora_engine.exceptions import StreamFailed

PLAIN = "plain"
"""In place of a decimal mark: numbers have a point and no digit groups."""
DECIMAL = re.compile(r"decimal\((\d+), (\d+)\)")
"""A stored decimal type, with its digits and its scale."""
DECIMAL_DIGITS_MAX = 38

_PLACES = re.compile(r"(?:[.,](\d*))?(?:[eE]([-+]?\d{1,9}))?$")
_SHORT_YEAR = re.compile(r"\d\d?([-/.])\d\d?\1\d\d(?!\d)")
_DATE_TYPES = ("date", "timestamp")
_NUMBER_TYPES = ("int", "float", "decimal")
_REASONS = {
    "scale": "it has too many decimal places, and a load never rounds",
    "rounded": "the column would round this integer; use an integer or decimal column",
    "range": "it is out of range",
    "nanoseconds": "it has digits beyond microseconds",
    "no zone": "expected a zone offset, such as Z or +01:00",
    "zone": "it has a zone offset, and the column has no zone",
}


@dataclass
class Block:
    """Rows of a file whose fields are still text."""

    cells: Cells
    columns: Sequence[str | None]
    """The table's column for each column of the cells, or ``None`` if it is left out."""
    json_types: Mapping[str, set[type]] = field(default_factory=dict)
    """The Python types that each column had in JSON, for a new table."""

    def named(self) -> list[tuple[int, str]]:
        """Returns the position and the name of each column that is not left out."""
        return [(index, name) for index, name in enumerate(self.columns) if name is not None]


class TextFile(ABC):
    """A file whose values are text. It can be read several times."""

    decimal: str | None = PLAIN
    """The decimal mark, if it is known in advance."""
    presumes_point = False
    """Whether ``1.234`` has a decimal point if nothing in the file says otherwise."""

    def __init__(self, file: File, into: Destination, options: FileOptions) -> None:
        self.path, self.into, self.options = file.path, into, options
        self.partitions = partition_values(file, into, options)

    @abstractmethod
    def own_blocks(self, on_read: Callable[[int], None] | None) -> Iterator[Block]:
        """Yields the rows as they are in the file. ``on_read`` receives the position in the file."""

    def blocks(self, on_read: Callable[[int], None] | None = None) -> Iterator[Block]:
        """Yields the rows, with the values of the partition folders as further columns."""
        for block in self.own_blocks(on_read):
            for name, value in self.partitions.items():
                if name not in block.columns:
                    block.cells.push_constant(value)
                    block.columns = [*block.columns, name]
            yield block

    def style(self, column: str, convention: str | None = None) -> TextStyle:
        """Returns how a column spells its values. ``convention`` is a decimal mark or a date order that was found."""
        options, is_date = self.options, convention in ("DMY", "MDY")
        return TextStyle(
            self.decimal or (None if is_date else convention),
            date_format_of(options, column) or (convention if is_date else None),
            options.get("null_values"),
            options.get("true_values"),
            options.get("false_values"),
            options.get("trim_spaces", False),
        )


class PartitionFolders(TextFile):
    """The values in a file's partition folders, as one row."""

    def own_blocks(self, on_read: Callable[[int], None] | None) -> Iterator[Block]:  # noqa: ARG002 - reads nothing
        """Yields one row without columns."""
        yield Block(Cells([], [0]), [])


class Converter:
    """Converts the blocks of one file.

    A column's decimal mark or date order is settled when the first value depends on it. The first value of the column
    that can be read in only one way decides. Without one, the file's other columns decide if they agree.
    """

    def __init__(self, file: TextFile) -> None:
        self._file = file
        self._settled: dict[str, str] = {}
        self._evidence: dict[bool, dict[str, str]] = {True: {}, False: {}}
        """The conventions that columns have shown, for dates and for numbers."""
        self._searched_to_end: set[bool] = set()

    def convert(self, block: Block, first_row: int) -> Batches:
        """Converts a block. ``first_row`` is its position in the load."""
        file, named = self._file, block.named()
        while True:
            batches, bad = block.cells.convert(
                [(at, name, *file.into.types[name], file.style(name, self._settled.get(name))) for at, name in named]
            )
            if bad is None:
                assert batches is not None
                return batches
            miss, row, target = bad
            at, name = named[target]
            text = block.cells.text(row, at)
            if miss != "unsettled" or not self._settle(name, text):
                raise self._error(miss, name, text, block.cells.line(row, at), first_row + row)

    def _settle(self, column: str, text: str) -> bool:
        kind = self._file.into.types[column][0]
        is_date = kind.startswith(_DATE_TYPES)
        evidence = self._evidence[is_date]
        if column not in evidence and is_date not in self._searched_to_end:
            self._search(column, is_date=is_date)
        shown_by_file = set(evidence.values())
        if column in evidence:
            self._settled[column] = evidence[column]
        elif len(shown_by_file) == 1:
            self._settled[column] = shown_by_file.pop()
        elif is_date and "." in text.strip()[:3]:
            self._settled[column] = "DMY"  # no country writes the month first with points
        elif kind.startswith("int"):
            return False  # among integers, 25.000 is as likely to be 25000 as 25
        elif not is_date and self._file.presumes_point and not shown_by_file and "." in text:
            self._settled[column] = "."
        return column in self._settled

    def _search(self, column: str, *, is_date: bool) -> None:
        """Reads the file from its start until the column shows its convention."""
        evidence, kinds = self._evidence[is_date], _DATE_TYPES if is_date else _NUMBER_TYPES
        for block in self._file.blocks():
            for at, name in block.named():
                is_open = name not in evidence and self._file.into.types[name][0].startswith(kinds)
                if is_open and (found := block.cells.convention(at, is_date)):
                    evidence[name] = found
            if column in evidence:
                return
        self._searched_to_end.add(is_date)

    def _error(self, miss: str, column: str, text: str, line: int, row: int) -> StreamFailed:
        kind, got = self._file.into.types[column][0], shown(text)
        option, remedy = self._remedy(miss, column, kind, text.strip())
        fault = f"{got} is ambiguous" if miss == "unsettled" else f"expected {kind}, got {got}"
        if miss in _REASONS:
            fault = f"{fault}: {_REASONS[miss]}"
        fault = worded(f"{fault}; ", remedy) if remedy else fault
        # The row of partition folders is on no line.
        return bad_file(self._file.path, fault, line or None, column, row=row, expected=kind, got=got, option=option)

    def _remedy(self, miss: str, column: str, kind: str, text: str) -> tuple[str | None, str | None]:
        """The option that would make a field readable, and advice on it."""
        if miss == "encoding":
            return "encoding", worded("the field is not UTF-8, so pass the file's ", argument("encoding"))
        if miss in _REASONS:
            return None, self._more_places(column, kind, text) if miss == "scale" else None
        convention = self._settled.get(column)
        others = f"other values in the file are written with {convention!r}, so " if convention else ""
        as_null = worded(argument("null_values"), " if it stands for null")
        nulls = "" if miss == "unsettled" else worded(", or ", as_null)
        if kind.startswith(_DATE_TYPES):
            orders = worded(argument("date_format", '"DMY"'), ', "MDY" or a pattern such as "%d/%m/%y"')
            return "date_format", self._short_year(column, text) or worded(f"{others}pass ", orders, nulls)
        if kind.startswith(_NUMBER_TYPES) and (miss == "unsettled" or convention):
            marks = worded(argument("decimal", '"."'), " or ", argument("decimal", '","'))
            return "decimal", worded(f"{others}pass the decimal mark as ", marks, nulls)
        if kind == "bool":
            return "true_values", worded("pass ", argument("true_values"), " and ", argument("false_values"), nulls)
        return "null_values", worded("correct the field, or pass ", as_null)

    def _short_year(self, column: str, text: str) -> str | None:
        """Advice on a date whose order is given and whose year has two digits."""
        order, short = date_format_of(self._file.options, column), _SHORT_YEAR.match(text)
        if order not in ("DMY", "MDY") or short is None:
            return None
        pattern = short[1].join(["%d", "%m", "%y"] if order == "DMY" else ["%m", "%d", "%y"])
        given = argument("date_format", f'"{pattern}"')
        return worded("a year of two digits needs a pattern; ", given, " reads 1969 to 2068")

    def _more_places(self, column: str, kind: str, text: str) -> str:
        """Advice on a column type that holds all the decimal places of a number."""
        types = argument("types", f'{{"{column}": float}}', after_flag=f"{column}=float64")
        as_float = worded("create the table with ", types)
        into, decimal, number = self._file.into, DECIMAL.fullmatch(kind), _PLACES.search(text)
        if decimal is None or number is None or column in into.key:
            return as_float
        places = len((number[1] or "").rstrip("0")) - int(number[2] or 0)
        digits = int(decimal[1]) - int(decimal[2]) + places
        if digits > DECIMAL_DIGITS_MAX:
            return as_float
        widen = either(
            f'db.alter_column("{into.table}", "{column}", Annotated[Decimal, au.precision({digits}, {places})])',
            f'ALTER TABLE "{into.table}" ALTER "{column}" TYPE numeric({digits}, {places})',
        )
        return worded("widen the column with ", widen, ", or ", as_float)
