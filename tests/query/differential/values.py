"""Column types, and their values: the extremes as often as all others."""

from __future__ import annotations

import datetime as dt
import decimal
import functools
import math
import random
import sys
from decimal import Decimal
from typing import Any

import pyarrow as pa
from hypothesis import strategies as st

# pyarrow has few kernels for its type of UUIDs, so the oracles get their bytes.
UUID = pa.binary(16)
KINDS = {
    pa.bool_(): "bool", pa.int8(): "int", pa.int16(): "int", pa.int32(): "int", pa.int64(): "int",
    pa.float32(): "float", pa.float64(): "float", pa.string(): "text", pa.binary(): "bytes", UUID: "uuid",
    pa.date32(): "date", pa.time64("us"): "time", pa.timestamp("us"): "timestamp", pa.timestamp("us", "UTC"): "instant",
}  # fmt: skip
DECIMALS = [pa.decimal128(*digits) for digits in [(3, 1), (12, 2), (18, 0), (19, 4), (38, 0), (38, 10), (38, 38)]]
TYPES = st.sampled_from([*KINDS, *DECIMALS, pa.int64(), *[pa.float64(), pa.string(), pa.string()] * 2])

# Of one to four bytes. None that changes its length with its case (ß): there the oracles have rules of their own.
LETTERS = "abAB1 %_'\\\0äÄя漢\u0301🦀"
TEXTS = ["", "a", "ab", "a%b", " b ", "ä漢🦀", "a" * 16, "a" * 17, "a" * 40 + "b", "\U0010ffff"]
MOMENTS = [
    dt.datetime(1970, 1, 1), dt.datetime(1969, 12, 31, 23, 59, 59, 999_999), dt.datetime(2020, 2, 29, 12, 34, 56, 789),
    dt.datetime(2021, 1, 3), dt.datetime.min, dt.datetime.max,
]  # fmt: skip
FLOAT_LIMITS = {32: (2.0**-149, 2.0**128 - 2.0**104), 64: (math.ulp(0), sys.float_info.max)}
UNROUNDED = decimal.Context(prec=100)


def kind_of(data_type: pa.DataType) -> str:
    """The name of a type whatever its width."""
    return "decimal" if pa.types.is_decimal(data_type) else KINDS[data_type]


def scaled(digits: int, scale: int) -> Decimal:
    return Decimal(digits).scaleb(-scale, UNROUNDED)


def unscaled(number: int | Decimal, scale: int) -> int:
    return int(Decimal(number).scaleb(scale, UNROUNDED))


def integers(low: int, high: int) -> st.SearchStrategy[int]:
    """Small ones, any, the ends, and those at which a packed column needs wider lanes."""
    edges = [sign * 2**bits - less for bits in (7, 8, 16, 31, 32, 53, 63, 64) for sign in (1, -1) for less in (0, 1)]
    edges = [edge for edge in edges if low <= edge <= high]
    return st.integers(-3, 3) | st.integers(low, high) | st.sampled_from([low, high]) | st.sampled_from(edges)


def floats(width: Any) -> st.SearchStrategy[float]:
    edges = [sign * size for size in (0.0, math.inf, *FLOAT_LIMITS[width]) for sign in (1, -1)]
    quarters = st.integers(-20, 20).map(lambda n: n / 4)
    return quarters | st.floats(width=width, allow_nan=False) | st.sampled_from([*edges, math.nan, -math.nan, math.nan])


@functools.cache
def values(data_type: pa.DataType) -> st.SearchStrategy[Any]:
    """Values of a type, without null."""
    moments = st.sampled_from(MOMENTS) | st.datetimes()
    match kind := kind_of(data_type):
        case "int":
            return integers(-(2 ** (data_type.bit_width - 1)), 2 ** (data_type.bit_width - 1) - 1)
        case "decimal":
            most = 10**data_type.precision - 1
            return integers(-most, most).map(lambda digits: scaled(digits, data_type.scale))
        case "float":
            return floats(data_type.bit_width)
    return {
        "bool": st.booleans(),
        "text": st.sampled_from(TEXTS) | st.text(LETTERS, max_size=12),
        "bytes": st.sampled_from([b"", b"\0", b"\0\0", b"\0\xff", b"\xff" * 17]) | st.binary(max_size=12),
        "uuid": st.sampled_from([bytes(16), b"\xff" * 16]) | st.binary(min_size=16, max_size=16),
        "date": moments.map(dt.datetime.date),
        "time": moments.map(dt.datetime.time),
        "timestamp": moments,
        "instant": moments.map(lambda moment: moment.replace(tzinfo=dt.UTC)),
    }[kind]


def near(value: Any, data_type: pa.DataType, spread: int, rng: random.Random) -> Any:
    """Another value of the type, fewer than `spread` steps away."""
    steps = rng.randrange(spread)
    match kind_of(data_type):
        case "int":
            steps %= 2 ** (data_type.bit_width - 1)
            return value - steps if value > 0 else value + steps
        case "decimal":
            steps %= 10**data_type.precision
            return UNROUNDED.add(value, scaled(-steps if value > 0 else steps, data_type.scale))
        case "float":
            return value + steps / 7
        case "text":
            return f"{value}{steps}"
        case "bytes" | "uuid":
            return value[:-4] + steps.to_bytes(4)
        case "date":
            return value + dt.timedelta(days=steps % 1_000_000) * (-1 if value.year > 5000 else 1)
        case "timestamp" | "instant":
            return value + dt.timedelta(microseconds=steps) * (-1 if value.year > 5000 else 1)
        case "time":
            return value.replace(microsecond=steps % 1_000_000)
    return steps % 2 == 0
