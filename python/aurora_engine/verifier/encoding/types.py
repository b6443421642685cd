"""The types of columns, and what the bytes of a value mean.

====  =======================================  ================================================  ==========
code  type                                     value in a page, little-endian                    parameter
====  =======================================  ================================================  ==========
1     bool                                     1 byte, 0 or 1                                    0
2-5   int8, int16, int32, int64                1, 2, 4, 8 bytes, two's complement                0
6-7   float32, float64                         IEEE 754                                          0
8     decimal(precision, scale)                16 bytes, the value times ten to the scale        p + 256 s
9     date                                     4 bytes, days since 1970-01-01                    0
10    time                                     8 bytes, microseconds since midnight              0
11    timestamp                                8 bytes, microseconds since 1970-01-01 00:00      1 if zoned
12    text                                     UTF-8                                             0
13    bytes                                    any                                               0
14    uuid                                     16 bytes, in the same order as in the UUID text   0
15    json                                     UTF-8                                             0
====  =======================================  ================================================  ==========

A decoded value is a *cell*: ``None`` for null, an ``int`` for a fixed-width type (its bytes as an unsigned number),
``bytes`` for a variable-length type, or an :class:`Overflow` for a value stored in overflow pages.
"""

from __future__ import annotations

import struct
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from aurora_engine.verifier.damage import check, damaged

TIME_US_MAX: Final = (839 * 60 * 60 - 1) * 1_000_000
PRECISION_MAX: Final = 38

_NAMES: Final = (
    "?", "bool", "int8", "int16", "int32", "int64", "float32", "float64", "decimal", "date", "time", "timestamp",
    "text", "bytes", "uuid", "json",
)  # fmt: skip
_WIDTHS: Final = {1: 1, 2: 1, 3: 2, 4: 4, 5: 8, 6: 4, 7: 8, 8: 16, 9: 4, 10: 8, 11: 8, 14: 16}
_TYPES_WITH_VALUE_RULES: Final = frozenset(("bool", "text", "json", "time"))
_SIGNED: Final = frozenset((2, 3, 4, 5, 8, 9, 10, 11))


class Overflow(NamedTuple):
    """A reference to a long value: the first page of its chain and its total length."""

    page: int
    length: int

    @classmethod
    def of(cls, data: bytes) -> Overflow:
        """Decodes a reference: page u64, length u64."""
        check(len(data) == 16, "16 bytes of a reference to overflow pages", len(data))
        return cls(*struct.unpack("<QQ", data))


Cell = int | bytes | Overflow | None


@dataclass(frozen=True, slots=True)
class DataType:
    """The type of a column."""

    code: int
    param: int = 0

    @classmethod
    def of(cls, code: int, param: int, offset: int | None = None) -> DataType:
        """Returns the type with this code and parameter. Raises ``Damaged`` if they are invalid."""
        found = cls(code, param)
        check(found.exists(), "a type: codes 1 to 15", f"code {code}, parameter {param}", offset)
        return found

    def exists(self) -> bool:
        """Whether the code and parameter are valid."""
        if self.name == "decimal":
            return 1 <= self.precision <= PRECISION_MAX and self.scale <= self.precision
        return 1 <= self.code < len(_NAMES) and self.param <= (1 if self.name == "timestamp" else 0)

    @property
    def name(self) -> str:
        """The type's name, without parameters."""
        return _NAMES[self.code] if self.code < len(_NAMES) else "?"

    @property
    def precision(self) -> int:
        """A decimal's total number of digits."""
        return self.param & 0xFF

    @property
    def scale(self) -> int:
        """A decimal's number of digits after the decimal point."""
        return self.param >> 8

    @property
    def zoned(self) -> bool:
        """Whether a timestamp type is ``timestamp with time zone``."""
        return self.param == 1

    @property
    def width(self) -> int | None:
        """The size of a value in bytes, or ``None`` for a variable-length type."""
        return _WIDTHS.get(self.code)

    @property
    def signed(self) -> bool:
        """Whether the bytes of a value are a signed number."""
        return self.code in _SIGNED

    def __str__(self) -> str:
        if self.name == "decimal":
            return f"decimal({self.precision}, {self.scale})"
        return "timestamp with zone" if self.name == "timestamp" and self.zoned else self.name


def signed(cell: int, width: int) -> int:
    """Reinterprets an unsigned ``width``-byte cell as a two's complement integer."""
    half = 1 << (8 * width - 1)
    return (cell ^ half) - half


def unsigned(value: int, width: int) -> int:
    """Converts a signed integer to its unsigned ``width``-byte two's complement representation."""
    return value & ((1 << 8 * width) - 1)


def float_of(cell: int, width: int) -> float:
    """Reinterprets the bits of ``cell`` as an IEEE 754 float of ``width`` bytes."""
    value: float = struct.unpack("<f" if width == 4 else "<d", cell.to_bytes(width, "little"))[0]
    return value


def check_cells(cells: Sequence[Cell], kind: DataType, *, nullable: bool) -> None:
    """Checks the rules that the encoding does not enforce: nullability, UTF-8, and the ranges of bools and times."""
    if kind.name in _TYPES_WITH_VALUE_RULES:
        for cell in cells:
            _check_cell(cell, kind)
    if not nullable and None in cells:
        raise damaged(f"a value of type {kind}", "null")


def _check_cell(cell: Cell, kind: DataType) -> None:
    if cell is None:
        return
    if kind.name == "bool":
        check(cell in (0, 1), "0 or 1 for a bool", cell)
    elif kind.name in ("text", "json") and isinstance(cell, bytes):
        try:
            cell.decode()
        except UnicodeDecodeError as error:
            raise damaged(f"UTF-8 in a {kind.name}", f"byte {cell[error.start]:02x} at {error.start}") from error
    elif kind.name == "time" and isinstance(cell, int):
        check(min(cell, 2**64 - cell) <= TIME_US_MAX, "a time below 839 hours", f"{cell} microseconds")


def widens(have: DataType, want: DataType) -> bool:
    """Whether ``want`` is strictly wider than ``have``, so a column can change to it without a rewrite."""
    integers = ("int8", "int16", "int32", "int64")
    if have.name in integers and want.name in integers:
        return have.code < want.code
    if have.name == want.name == "decimal":
        digits_kept = want.precision - want.scale >= have.precision - have.scale
        return have != want and want.scale >= have.scale and digits_kept
    return (have.name, want.name) == ("float32", "float64")


def widen(cell: Cell, have: DataType, want: DataType) -> Cell:
    """Converts a value to a wider type."""
    if not isinstance(cell, int) or have == want:
        return cell
    have_width, want_width = have.width or 0, want.width or 0
    if have.name == "float32":
        return int.from_bytes(struct.pack("<d", float_of(cell, 4)), "little")
    value = signed(cell, have_width)
    if have.name == "decimal":
        value *= 10 ** (want.scale - have.scale)
    return unsigned(value, want_width)
