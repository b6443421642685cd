"""Random aggregates, each for the engine, DuckDB and pyarrow. Of nulls and NaN, they are asked what Polars means."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from fractions import Fraction
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc
from hypothesis import strategies as st

import aurora_engine as au

from .expressions import FLOAT, INT, TO_FLOAT, expressions
from .terms import EXACT_LIMIT, Term


@dataclass(frozen=True, eq=False)
class Aggregate:
    of: Term
    ours: Any
    sql: str
    arrow: tuple[str, Any] | Callable[[pa.Array], float | None]
    """A kernel for groups with its options; or, where there is none, a function of one group's floats."""
    type: pa.DataType
    bound: float = math.inf
    tolerance: dict[str, float] | None = None
    """Arguments of ``math.isclose``, for a sketch, or where the oracles round at every row."""

    @property
    def likely(self) -> list[Any]:
        """Values worth comparing it with."""
        return [*(self.of.likely if self.of.type == self.type else []), *([1, 2, 10, 100] if self.type == INT else [])]


def exact_sum(floats: list[float | None]) -> float | None:
    """The sum rounded once. The oracles' own depend on the order of the rows, so they hand their groups to this."""
    present = [value for value in floats or [] if value is not None]
    if not all(map(math.isfinite, present)):
        return sum(value for value in present if not math.isfinite(value))
    with suppress(OverflowError):
        return math.fsum(present)
    total = sum(Fraction(value) * count for value, count in Counter(present).items())
    try:
        return float(total)
    except OverflowError:
        return math.inf if total > 0 else -math.inf


def counts(of: Term, rows: int) -> list[Aggregate]:
    distinct = f"count(distinct [{of.sql}])", ("count_distinct", pc.CountOptions("all")), INT, rows
    return [
        Aggregate(of, au.count(), "count(*)", ("count", pc.CountOptions("all")), INT, rows),
        Aggregate(of, of.ours.count(), f"count({of.sql})", ("count", None), INT, rows),
        Aggregate(of, of.ours.n_unique(), *distinct),
        Aggregate(of, of.ours.approx_n_unique(), *distinct, tolerance={"rel_tol": 0.1}),
    ]


def extremes(of: Term) -> list[Aggregate]:
    # For DuckDB NaN is the largest float, with either sign.
    is_float = of.kind == "float"
    largest = f"-min(-({of.sql}))" if is_float else f"max({of.sql})"
    arrow = (lambda floats: pc.max(floats).as_py()) if is_float else ("max", None)
    return [
        Aggregate(of, of.ours.min(), f"min({of.sql})", ("min", None), of.type, of.bound),
        Aggregate(of, of.ours.max(), largest, arrow, of.type, of.bound),
    ]


def sums(of: Term, rows: int) -> list[Aggregate]:
    if of.kind == "float":
        return [Aggregate(of, of.ours.sum(), f"exact_sum(list({of.sql}))", lambda a: exact_sum(a.to_pylist()), FLOAT)]
    if of.bound * rows >= EXACT_LIMIT:
        return []
    result = INT if of.kind == "int" else pa.decimal128(38, of.scale)
    arrow = "sum", pc.ScalarAggregateOptions(min_count=0)
    return [Aggregate(of, of.ours.sum(), f"coalesce(sum({of.sql}), 0)", arrow, result, of.bound * rows)]


def statistics(of: Term, rows: int) -> list[Aggregate]:
    """Only of finite numbers whose sums and squares the oracles can hold."""
    if of.bound * rows >= (EXACT_LIMIT if of.is_exact else 1e150):
        return []
    floats, size, sample = TO_FLOAT(of) if of.is_exact else of, of.bound / 10**of.scale, pc.VarianceOptions(ddof=1)

    def one(ours: Any, sql: str, arrow: Any, unit: float = size) -> Aggregate:
        return Aggregate(floats, ours, sql.format(floats.sql), arrow, FLOAT, tolerance={"abs_tol": 1e-11 * unit})

    return [
        one(of.ours.mean(), "avg({})", ("mean", None)),
        one(of.ours.var(), "var_samp({})", ("variance", sample), size**2),
        one(of.ours.std(), "stddev_samp({})", ("stddev", sample)),
        one(of.ours.median(), "median({})", lambda a: pc.quantile(a, 0.5)[0].as_py()),
        one(of.ours.quantile(0.3, "linear"), "quantile_cont({}, 0.3)", lambda a: pc.quantile(a, 0.3)[0].as_py()),
    ]


@st.composite
def aggregates(draw: st.DrawFn, columns: list[Term], rows: int) -> Aggregate:
    """An aggregate over at most so many rows."""
    of = draw(expressions(columns))
    families = [sums(of, rows), sums(of, rows), statistics(of, rows), extremes(of)]
    families.append(counts(of, rows))
    return draw(st.sampled_from(draw(st.sampled_from([family for family in families if family]))))
