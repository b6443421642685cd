"""One expression three times: for the engine, for DuckDB and for pyarrow.

Where an oracle has other rules than ours (the width of a result, the place of NaN), it is told ours here.
"""

from __future__ import annotations

import math
import operator
import uuid
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc

import aurora_engine as au

from .values import UUID, kind_of, unscaled

EXACT_LIMIT = 10**38
SQL_TYPES = {"int": "hugeint", "float": "double", "bytes": "blob", "uuid": "blob", "instant": "timestamptz"}
OPERATORS = {
    "=": (operator.eq, pc.equal), "<>": (operator.ne, pc.not_equal), "<": (operator.lt, pc.less),
    "<=": (operator.le, pc.less_equal), ">": (operator.gt, pc.greater), ">=": (operator.ge, pc.greater_equal),
    "+": (operator.add, pc.add), "-": (operator.sub, pc.subtract), "*": (operator.mul, pc.multiply),
    "and": (operator.and_, pc.and_kleene), "or": (operator.or_, pc.or_kleene),
}  # fmt: skip


@dataclass(frozen=True, eq=False)
class Term:
    ours: Any
    sql: str
    arrow: Callable[[pa.Table], pa.Array]
    type: pa.DataType
    bound: float = math.inf
    """No value is farther from zero; of a decimal, in units of its last digit."""
    likely: Sequence[Any] = ()
    """Values worth comparing it with."""

    @property
    def kind(self) -> str:
        return kind_of(self.type)

    @property
    def is_exact(self) -> bool:
        return self.kind in {"int", "decimal"}

    @property
    def scale(self) -> int:
        return getattr(self.type, "scale", 0)

    def bound_at(self, scale: int) -> float:
        return self.bound * 10 ** (scale - self.scale)


def sql_type(data_type: pa.DataType) -> str:
    kind = kind_of(data_type)
    return f"decimal(38, {data_type.scale})" if kind == "decimal" else SQL_TYPES.get(kind, kind)


def widened(array: pa.Array) -> pa.Array:
    """Numbers as wide as the engine computes them: 38 digits, or floats of 64 bits."""
    if pa.types.is_integer(array.type) or pa.types.is_decimal(array.type):
        return array.cast(pa.decimal128(38, getattr(array.type, "scale", 0)))
    return array.cast(pa.float64()) if pa.types.is_floating(array.type) else array


def canonical(array: pa.Array) -> pa.Array:
    """With one zero and one NaN: pyarrow hashes the bits of floats."""
    return pc.if_else(pc.is_nan(array), math.nan, pc.add(array, 0.0)) if pa.types.is_floating(array.type) else array


def bound_of(array: pa.Array) -> float:
    kind = kind_of(array.type)
    if kind not in {"int", "decimal", "float"} or (kind == "float" and pc.any(pc.is_nan(array)).as_py()):
        return math.inf
    ends = [end or 0 for end in pc.min_max(array).as_py().values()]
    return max(1, *(abs(unscaled(end, array.type.scale) if kind == "decimal" else end) for end in ends))


def column(name: str, data_type: pa.DataType, bound: float, likely: Sequence[Any]) -> Term:
    sql = f"{name}::{sql_type(data_type)}"
    return Term(au.col(name), sql, lambda rows: widened(rows[name].combine_chunks()), data_type, bound, likely)


def python_value(value: Any, data_type: pa.DataType) -> Any:
    return uuid.UUID(bytes=value) if data_type == UUID and value is not None else value


def sql_value(value: Any, data_type: pa.DataType) -> str:
    if isinstance(value, bytes):
        return f"unhex('{value.hex()}')"
    if value is None:
        return f"null::{sql_type(data_type)}"
    text = f"{value:f}" if pa.types.is_decimal(data_type) else str(value)
    text = text.replace("'", "''").replace("\0", "' || chr(0) || '")
    return f"('{text}')::{sql_type(data_type)}"


def constant(value: Any, data_type: pa.DataType) -> Term:
    one = pa.array([value], data_type)
    ours, sql = au.lit(python_value(value, data_type)), sql_value(value, data_type)
    return Term(ours, sql, lambda rows: pa.repeat(widened(one)[0], len(rows)), data_type, bound_of(one), [value])


@dataclass(frozen=True)
class Function:
    """A function three times; calling it with terms makes a term."""

    ours: Callable[..., Any]
    sql: str
    arrow: Callable[..., pa.Array]
    type: pa.DataType = pa.bool_()  # noqa: RUF009 - types are immutable
    bound: float = math.inf

    def __call__(self, *of: Term) -> Term:
        return Term(
            self.ours(*(term.ours for term in of)),
            f"({self.sql.format(*(term.sql for term in of))})",
            lambda rows: widened(self.arrow(*(term.arrow(rows) for term in of))),
            self.type,
            self.bound,
            [value for term in of if term.type == self.type for value in term.likely],
        )


def rescaled(term: Term, scale: int) -> Term:
    """With more digits after the point, for the oracles only: the engine aligns scales by itself."""
    if scale == term.scale:
        return term
    to = pa.decimal128(38, scale)
    return replace(term, sql=f"{term.sql}::{sql_type(to)}", arrow=lambda rows: term.arrow(rows).cast(to))


def comparable(left: Term, right: Term) -> bool:
    """Whether the oracles have one type that holds both."""
    if left.is_exact and right.is_exact:
        scale = max(left.scale, right.scale)
        return max(left.bound_at(scale), right.bound_at(scale)) < EXACT_LIMIT
    return left.kind == right.kind


def binary(left: Term, symbol: str, right: Term) -> Term:
    """A comparison, AND or OR."""
    ours, kernel = OPERATORS[symbol]

    def with_nan_last(a: pa.Array, b: pa.Array) -> pa.Array:
        nans = pc.is_nan(a), pc.is_nan(b)
        return pc.if_else(pc.or_(*nans), kernel(*nans), kernel(a, b))

    scale = max(left.scale, right.scale)
    function = Function(ours, f"{{}} {symbol} {{}}", with_nan_last if left.kind == "float" else kernel)
    return function(rescaled(left, scale), rescaled(right, scale))


def arithmetic(left: Term, symbol: str, right: Term) -> Term | None:
    """A sum, difference or product; None if it may have more than 38 digits."""
    ours, kernel = OPERATORS[symbol]
    sql = f"{{}} {symbol} {{}}"
    if left.kind == "float":
        return Function(ours, sql, kernel, pa.float64())(left, right)
    scale = left.scale + right.scale if symbol == "*" else max(left.scale, right.scale)
    bound = left.bound * right.bound if symbol == "*" else left.bound_at(scale) + right.bound_at(scale)
    if bound >= EXACT_LIMIT or scale > 38:
        return None

    def in_256_bits(*arrays: pa.Array) -> pa.Array:
        types = [pa.decimal256(max(len(str(term.bound)), term.scale), term.scale) for term in (left, right)]
        return kernel(*map(pc.cast, arrays, types))

    result = pa.int64() if left.kind == right.kind == "int" else pa.decimal128(38, scale)
    return Function(ours, sql, in_256_bits, result, bound)(left, right)


def is_in(term: Term, listed: list[Any]) -> Term:
    """SQL's IN: what is not found in a list with a null is unknown."""

    def arrow(array: pa.Array) -> pa.Array:
        found = pc.is_in(canonical(array), canonical(widened(pa.array(listed, term.type))), skip_nulls=True)
        unknown = pc.invert(found) if None in listed else array.is_null()
        return pc.if_else(unknown, None, found)

    sql = f"{{}} in ({', '.join(sql_value(value, term.type) for value in listed)})"
    return Function(lambda e: e.is_in([python_value(value, term.type) for value in listed]), sql, arrow)(term)
