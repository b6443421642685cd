"""Converts SQL results to text tables and to Arrow."""

from __future__ import annotations

import unicodedata
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Literal, TypeAlias

from aurora_engine._util.text import plural, printable

if TYPE_CHECKING:
    from aurora_engine._engine import SqlResult

SqlParameters: TypeAlias = list[Any] | tuple[Any, ...] | None
SqlDialect: TypeAlias = Literal["postgresql", "mysql"] | None
"""The values of ``$1``, ``$2`` and so on."""

_NUMBERS = frozenset(("smallint", "integer", "bigint", "real", "double precision", "numeric"))
_DECIMAL_DIGITS_MAX = 38
_FIRST_USER_OID = 16_384


def format_table(
    columns: Sequence[str], types: Sequence[str], rows: Sequence[Sequence[str | None]], count: int, is_complete: bool
) -> str:
    """Formats the first rows of a result that has ``count`` rows, or at least that many if it is not complete."""
    cells = [["NULL" if value is None else printable(value) for value in row] for row in (columns, *rows)]
    widths = [max(map(_width, column)) for column in zip(*cells, strict=True)]

    def line(row: list[str]) -> str:
        padded = []
        for text, width, kind in zip(row, widths, types, strict=True):
            padding = " " * (width - _width(text))
            padded.append(padding + text if kind in _NUMBERS else text + padding)
        return f" {' | '.join(padded)}".rstrip()

    lines = [line(cells[0]), "+".join("-" * (width + 2) for width in widths), *map(line, cells[1:])]
    return "\n".join([*lines, row_count_note(len(rows), count, is_complete=is_complete)])


def row_count_note(shown: int, count: int, *, is_complete: bool) -> str:
    """Returns the line below a result's rows, such as ``(25 rows, 20 shown)``."""
    total = f"{'' if is_complete else 'at least '}{plural(count, 'row')}"
    return f"({total})" if shown == count else f"({total}, {shown} shown)"


def _width(text: str) -> int:
    """The number of terminal columns that a text takes."""
    if text.isascii():
        return len(text)
    return sum(2 if unicodedata.east_asian_width(c) in "WF" else 1 for c in text if not unicodedata.combining(c))


def to_arrow(result: SqlResult) -> Any:
    """Returns a result as a ``pyarrow.Table``."""
    import pyarrow as pa  # noqa: PLC0415 - an optional dependency

    described = enumerate(zip(result.types, result._description or (), strict=True))  # noqa: SLF001 - made for this
    arrays = [
        result._vector_column(index, column[2])  # noqa: SLF001 - made for this
        if kind in ("vector", "halfvec") and column[1] < _FIRST_USER_OID
        else _arrow_column(pa, result, index, kind, column[3:])
        for index, (kind, column) in described
    ]
    return pa.Table.from_arrays(arrays, names=result.columns)


def to_polars(result: SqlResult) -> Any:
    """Returns a result as a Polars frame. Numbers of more than 38 digits are text, because Polars panics on them."""
    import polars as pl  # noqa: PLC0415 - optional dependencies
    import pyarrow as pa  # noqa: PLC0415

    table = to_arrow(result)
    for index, field in enumerate(table.schema):
        kind = field.type
        while pa.types.is_list(kind):
            kind = kind.value_type
        if pa.types.is_decimal256(kind):
            table = table.set_column(index, field.name, _text_column(pa, result, index))
    return pl.DataFrame(table)


def _text_column(pa: Any, result: SqlResult, index: int) -> Any:
    return pa.array(result._column(index, as_text=True), pa.string())  # noqa: SLF001 - made for this


def _arrow_column(pa: Any, result: SqlResult, index: int, kind: str, digits: tuple[int | None, int | None]) -> Any:
    element = kind.removesuffix("[]")
    arrow_type = arrow_types(pa).get(element)
    if arrow_type is None and element != "numeric":
        return _text_column(pa, result, index)
    values = result._column(index, as_text=False)  # noqa: SLF001 - made for this
    if element == "uuid":
        values = _uuid_bytes(values)
    if element == "numeric":
        arrow_type = decimal_type(pa, *digits)
    try:
        # Without a declared precision, the values decide.
        return pa.array(values, arrow_type if arrow_type is None or element == kind else pa.list_(arrow_type))
    except (pa.ArrowException, TypeError):
        # Arrow has no NaN or very long decimals, and one list type cannot hold arrays of varying dimensions.
        return _text_column(pa, result, index)


def decimal_type(pa: Any, precision: int | None, scale: int | None) -> Any:
    """Returns the Arrow type of a ``numeric`` with these digits, or ``None`` if it has none that all readers know."""
    fits = precision is not None and scale is not None and 0 <= scale <= precision <= _DECIMAL_DIGITS_MAX
    return pa.decimal128(precision, scale) if fits else None


def _uuid_bytes(value: Any) -> Any:
    return [_uuid_bytes(item) for item in value] if isinstance(value, list) else value and value.bytes


def arrow_types(pa: Any) -> dict[str, Any]:
    return {
        "boolean": pa.bool_(),
        "smallint": pa.int16(),
        "integer": pa.int32(),
        "bigint": pa.int64(),
        "real": pa.float32(),
        "double precision": pa.float64(),
        "text": pa.string(),
        "character varying": pa.string(),
        "character": pa.string(),
        "bytea": pa.binary(),
        "date": pa.date32(),
        "time without time zone": pa.time64("us"),
        "timestamp without time zone": pa.timestamp("us"),
        "timestamp with time zone": pa.timestamp("us", "UTC"),
        "interval": pa.duration("us"),
        "uuid": pa.uuid() if hasattr(pa, "uuid") else pa.binary(16),
    }
