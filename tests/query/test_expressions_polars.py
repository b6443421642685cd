"""Expressions mean what they mean in Polars: each one here is built once by `pl.col` and once by `au.col`.

Rows have what differs between libraries: halves, texts beyond ASCII, moments before 1970 and at the ends of weeks and
years, NaN.
"""

from __future__ import annotations

import datetime as dt
from collections.abc import Callable, Iterator
from decimal import Decimal
from typing import Annotated, Any

import polars as pl
import pytest
from polars.testing import assert_frame_equal

import aurora_engine as au

WORDS = [
    "", "a", " naïve \t", "Straße", "漢字かな", "foo bar foo", "a.b.c", "xx12yy345", "$1", None, "İstanbul", "ÉCOLE",
    "\u00a0x",
]  # fmt: skip
FLOATS = [
    0.0, 1.0, -1.5, 2.5, 0.1, 1e20, 1e16, 1e15, 123456789.0, 1.25e-5, 1.5e-7, 1.5e300, float("nan"), float("inf"), 4.0,
    None,
]  # fmt: skip
DAYS = [
    dt.date(1970, 1, 1), dt.date(1969, 12, 28), dt.date(2020, 2, 29), dt.date(2020, 12, 31), dt.date(2021, 1, 3),
    dt.date(2021, 1, 4), dt.date(1999, 12, 31), dt.date(2000, 3, 1), dt.date(1900, 2, 28), dt.date(2400, 2, 29), None,
]  # fmt: skip
PRICES = [Decimal(text) for text in ("0.00", "1.50", "-1.50", "2.25", "-0.01", "99999.99")]


class Row(au.Row, key="id"):
    id: int
    word: str | None
    number: int
    ratio: float | None
    price: Annotated[Decimal, au.precision(12, 2)]
    day: dt.date | None
    at: dt.datetime


def row(n: int) -> Row:
    at = dt.datetime(1969, 12, 28, 23, 59, 59, 999_999) + n * dt.timedelta(days=97, hours=5, minutes=7, microseconds=3)
    return Row(
        n, WORDS[n % len(WORDS)], n * 7 % 23 - 11, FLOATS[n % len(FLOATS)], PRICES[n % len(PRICES)],
        DAYS[n % len(DAYS)], at,
    )  # fmt: skip


@pytest.fixture(scope="module")
def db() -> Iterator[au.Cluster]:
    with au.open(memory=True) as cluster:
        rows = cluster.create_table("rows", Row)
        with cluster.transaction() as tx:
            tx.insert_many(rows, map(row, range(700)))
        yield cluster


EXPRESSIONS: dict[str, Callable[[Any], Any]] = {
    "to_lowercase": lambda col: col("word").str.to_lowercase(),
    "to_uppercase": lambda col: col("word").str.to_uppercase(),
    "len_chars": lambda col: col("word").str.len_chars().cast(int),
    "len_bytes": lambda col: col("word").str.len_bytes().cast(int),
    "strip_chars": lambda col: col("word").str.strip_chars(),
    "strip_chars of some": lambda col: col("word").str.strip_chars("xf a漢"),
    "strip_chars_start": lambda col: col("word").str.strip_chars_start("af x"),
    "strip_chars_end": lambda col: col("word").str.strip_chars_end(),
    "strip_prefix": lambda col: col("word").str.strip_prefix("foo"),
    "strip_suffix": lambda col: col("word").str.strip_suffix("foo"),
    "slice": lambda col: col("word").str.slice(1, 3),
    "slice to the end": lambda col: col("word").str.slice(2),
    "slice from the end": lambda col: col("word").str.slice(-3, 2),
    "slice from before the text": lambda col: col("word").str.slice(-5, 3),
    "replace": lambda col: col("word").str.replace(r"(o+)", "<$1>"),
    "replace_all": lambda col: col("word").str.replace_all(r"(\w)(\w)", "${2}$1$$"),
    "replace_all of a text": lambda col: col("word").str.replace_all(".", "$1", literal=True),
    "extract": lambda col: col("word").str.extract(r"(\d+)y+(\d)", 2),
    "extract all of it": lambda col: col("word").str.extract(r"\d\d", 0),
    "contains": lambda col: col("word").str.contains(r"^\w+$"),
    "contains a text": lambda col: col("word").str.contains("a.", literal=True),
    "starts_with": lambda col: col("word").str.starts_with("foo"),
    "ends_with": lambda col: col("word").str.ends_with("foo"),
    "texts joined": lambda col: col("word") + "é",
    "year": lambda col: col("day").dt.year().cast(int),
    "iso_year": lambda col: col("day").dt.iso_year().cast(int),
    "quarter": lambda col: col("day").dt.quarter().cast(int),
    "month": lambda col: col("at").dt.month().cast(int),
    "week": lambda col: col("day").dt.week().cast(int),
    "week of a moment": lambda col: col("at").dt.week().cast(int),
    "weekday": lambda col: col("day").dt.weekday().cast(int),
    "ordinal_day": lambda col: col("day").dt.ordinal_day().cast(int),
    "hour": lambda col: col("at").dt.hour().cast(int),
    "second": lambda col: col("at").dt.second().cast(int),
    "millisecond": lambda col: col("at").dt.millisecond().cast(int),
    "microsecond": lambda col: col("at").dt.microsecond().cast(int),
    "date": lambda col: col("at").dt.date(),
    "time": lambda col: col("at").dt.time(),
    **{f"day truncated to {every}": lambda col, every=every: col("day").dt.truncate(every)
       for every in ("1d", "5d", "1w", "2w", "3w", "1mo", "5mo", "1q", "1y", "7y")},
    **{f"moment truncated to {every}": lambda col, every=every: col("at").dt.truncate(every)
       for every in ("100ms", "1s", "15m", "7h", "2d", "1w", "1mo", "2q", "1y")},
    "days later": lambda col: col("day") + dt.timedelta(days=30),
    "hours earlier": lambda col: col("at") - dt.timedelta(hours=30, microseconds=1),
    "longer than": lambda col: col("at") - dt.datetime(2020, 1, 1) > dt.timedelta(days=10, minutes=1),
    "days between": lambda col: (col("day") - dt.date(2020, 1, 1)).is_between(dt.timedelta(-30), dt.timedelta(400)),
    "floor": lambda col: col("ratio").floor(),
    "ceil": lambda col: col("ratio").ceil(),
    "floor of a decimal": lambda col: col("price").floor().cast(int),
    "ceil of a decimal": lambda col: col("price").ceil().cast(int),
    "sqrt": lambda col: col("ratio").sqrt(),
    "sqrt of a decimal": lambda col: col("price").sqrt(),
    "exp": lambda col: col("ratio").exp(),
    "log": lambda col: (col("number") + 12).log(),
    "log to a base": lambda col: (col("number") + 12).log(2),
    "pow": lambda col: col("number").pow(3),
    "pow of a float": lambda col: col("ratio") ** 0.5,
    "is_nan": lambda col: col("ratio").is_nan(),
    "round": lambda col: col("ratio").round(1),
    "float as text": lambda col: col("ratio").cast(str),
    "int as text": lambda col: col("number").cast(str),
    "decimal as text": lambda col: col("price").cast(str),
    "decimal as int": lambda col: col("price").cast(int),
    "date as text": lambda col: col("day").cast(str),
}  # fmt: skip


@pytest.mark.parametrize("name", EXPRESSIONS)
def test_an_expression_gives_what_polars_gives(db: au.Cluster, name: str) -> None:
    table, make = db.table("rows", Row), EXPRESSIONS[name]
    theirs = db.scan(table).to_polars().select("id", x=make(pl.col))
    for mode in ("off", "force"):
        ours = db.scan(table, parallel_query=mode).select("id", x=make(au.col)).to_polars()
        assert_frame_equal(ours, theirs, rel_tol=1e-15, abs_tol=0)


@pytest.mark.parametrize("name", ["sum", "min", "max", "mean", "count", "n_unique", "approx_n_unique"])
def test_an_aggregate_takes_nulls_and_nan_as_polars_does(name: str) -> None:
    """They had SQL's meaning: no sum of nothing, null no different value, and NaN the largest."""
    nan = float("nan")
    groups = [[None], [nan], [nan, 1.0], [2.0, nan, None], [None, 3.0, None, 3.0]]
    rows = pl.DataFrame({"g": range(len(groups)), "x": groups}).explode("x").with_row_index("id")
    rows = rows.with_columns(pl.col("id").cast(int), n=pl.col("x").cast(int, strict=False))
    with au.open(memory=True) as db:
        db.load(db.create_table("t", rows, key="id"), rows)
        for mode in ("off", "force"):
            ours, theirs = (
                of.group_by("g").agg(**{column: getattr(col(column), name)() for column in "xn"}).sort("g")
                for of, col in ((db.scan(db.table("t"), parallel_query=mode), au.col), (rows, pl.col))
            )
            assert_frame_equal(ours.to_polars(), theirs, check_dtypes=False)


def test_constants_are_taken_as_the_column_holds_them(db: au.Cluster) -> None:
    """A column of 32 bits never had the 0.1 that was stored in it, and a moment was not compared with a date."""

    class Short(au.Row, key="id"):
        id: int
        ratio: au.Float32

    shorts = db.create_table("shorts", Short)
    db.insert_many(shorts, [Short(1, 0.1), Short(2, 0.25)])
    conditions: list[Callable[[Any], Any]] = [
        lambda col: col("ratio") == 0.1,
        lambda col: col("ratio") <= 0.1,
        lambda col: col("ratio") > 0.1,
    ]
    theirs = db.scan(shorts).to_polars()
    for condition in conditions:
        ours = db.scan(shorts).filter(condition(au.col)).select("id").to_polars()
        assert ours["id"].to_list() == theirs.filter(condition(pl.col))["id"].to_list()
    # Polars looks for the float of 64 bits there, and finds one row.
    assert db.scan(shorts).filter(au.col("ratio").is_in([0.1, 0.25])).count() == 2
    rows = db.table("rows", Row)
    everything = db.scan(rows).to_polars()
    for later in (lambda col: col("at") >= dt.date(2020, 1, 1), lambda col: dt.datetime(1999, 1, 1) > col("day")):
        assert db.scan(rows).filter(later(au.col)).count() == everything.filter(later(pl.col)).height


def test_decimals_become_the_nearest_float(db: au.Cluster) -> None:
    """The digits were rounded, and the quotient again."""
    rows = db.table("rows", Row)
    texts = "99999999999999.99", "0." + "9" * 38, "-1234567890.0987654321", "1.10"
    values = [Decimal(text) for text in texts]
    casts = {f"x{n}": au.lit(value).cast(float) for n, value in enumerate(values)}
    (row,) = db.scan(rows).select(**casts).limit(1).to_dicts()
    assert list(row.values()) == [float(value) for value in values]


def test_conditions_are_counted_and_decimals_keep_their_digits(db: au.Cluster) -> None:
    rows = db.table("rows", Row)
    everything = db.scan(rows).to_polars()
    ours = db.scan(rows).agg(n=(au.col("number") > 3).sum(), share=(au.col("number") > 3).mean())
    theirs = everything.select(n=(pl.col("number") > 3).sum().cast(int), share=(pl.col("number") > 3).mean())
    assert_frame_equal(ours.to_polars(), theirs)
    chosen = au.when(au.col("number") > 3).then(Decimal("10.00")).otherwise(Decimal("20.00"))
    assert db.scan(rows).select(x=chosen).limit(1).to_dicts() == [{"x": Decimal("20.00")}]
    assert str(db.scan(rows).select(x=chosen).to_arrow().schema.field("x").type) == "decimal128(38, 2)"


def test_what_cannot_be_meant_is_refused(db: au.Cluster) -> None:
    rows, col = db.table("rows", Row), au.col
    refused: list[tuple[Any, str]] = [
        (lambda: col("word").is_in("ab"), "a list of values"),
        (lambda: au.coalesce("word", "day"), 'col("name")'),
        (lambda: db.scan(rows).limit(-1), "non-negative"),
        (lambda: db.scan(rows).select(x=au.when(col("id") > 1).then(5)), "otherwise"),
        (lambda: db.scan(rows).select(x=col("day").dt.truncate("1h")), "a span of days"),
        (lambda: db.scan(rows).select(x=col("at").dt.truncate("1x")), "a span such as"),
        (lambda: db.scan(rows).select(x=col("day") + dt.timedelta(hours=1)), "whole number of days"),
        (lambda: db.scan(rows).select(x=au.lit(dt.timedelta(1))), "duration"),
        (lambda: db.scan(rows).select(x=col("word").str.extract("(a)", 2)), "a group from 0 to 1, got 2"),
        (lambda: db.scan(rows).select(x=10 // col("id")).to_dicts(), "10 // id"),
        (lambda: db.scan(rows).filter(col("number").pow(-1) > 0).to_dicts(), "non-negative"),
    ]
    for refuse, said in refused:
        with pytest.raises(au.exceptions.AuroraError, match=said.replace("(", r"\(").replace(")", r"\)")):
            refuse()


def test_constants_go_as_far_as_they_mean_something(db: au.Cluster) -> None:
    rows, col = db.table("rows", Row), au.col
    digits = Decimal("12345678901234567890." + "0" * 20)
    assert db.scan(rows).select(x=au.lit(digits)).limit(1).to_dicts() == [{"x": digits}]
    assert db.scan(rows).filter(col("at").is_in([dt.date(2020, 1, 1)])).count() == 0
    with pytest.raises(au.exceptions.InvalidOption, match="two numbers"):
        pow(col("id"), 2, 3)
    assert db.scan(rows, 2, 3).select(x=2 ** col("id")).to_dicts() == [{"x": 4}]


def test_a_query_is_iterated_over_as_dicts(db: au.Cluster) -> None:
    rows = db.table("rows", Row)
    assert list(db.scan(rows, 1, 3).select("id")) == [{"id": 1}, {"id": 2}]
    assert [row.id for row in db.scan(rows, 1, 3)] == [1, 2]
