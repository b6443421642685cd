"""Random queries over random tables: the head, the storage nodes, DuckDB and pyarrow must all give one answer.

A case is a table and three queries. The oracles get the rows that were drawn, never any that the engine has read.
The 300 cases come from a fixed seed; with ``SCAN_CASES`` (``make test-scans``) so many new ones are drawn.
"""

from __future__ import annotations

import math
import os
import re
from collections.abc import Iterator
from typing import Any

import duckdb
import pyarrow as pa
import pytest
from hypothesis import HealthCheck, event, given, note, settings
from hypothesis import strategies as st

import aurora_engine as au
from aurora_engine.exceptions import ValueOutOfRange
from tests import support
from tests.query.differential.aggregates import exact_sum
from tests.query.differential.queries import Query, group_queries, row_queries, sort
from tests.query.differential.tables import FORMS, MANY_ROWS, tables
from tests.query.differential.terms import widened
from tests.query.differential.values import UUID

CASES = int(os.environ.get("SCAN_CASES", support.count(quick=40, full=300)))
QUERIES = [row_queries, group_queries, group_queries]
# At the nodes the first scan reads leaves, the second makes runs of them, and the third finds those in the cache.
MODES: tuple[Any, ...] = ("force", "force", "force", "off")


def exact_sums(groups: pa.ChunkedArray) -> pa.Array:
    """By way of Arrow: DuckDB takes a NaN of Python's for null."""
    return pa.array(map(exact_sum, groups.to_pylist()), pa.float64())


@pytest.fixture
def duck() -> Iterator[duckdb.DuckDBPyConnection]:
    # With one thread, rows keep their order from one step of a query to the next.
    with duckdb.connect(config={"threads": 1}) as connection:
        connection.sql("set TimeZone = 'UTC'")
        # Or it hands filters to pyarrow, which has other rules for NaN.
        connection.sql("pragma disable_optimizer")
        connection.create_function(
            "exact_sum", exact_sums, ["double[]"], "double", type="arrow", null_handling="special"
        )
        yield connection


def normalized(answer: pa.Table, query: Query) -> pa.Table:
    """An answer in types, and in an order, that do not depend on who gave it."""
    arrays = [column.combine_chunks() for column in answer.columns]
    arrays = [array.storage if array.type == pa.uuid() else array for array in arrays]
    arrays = [array.cast(pa.binary()) if array.type == UUID else widened(array) for array in arrays]
    answer = pa.table(arrays, names=answer.column_names)
    return sort(dict.fromkeys(query.unordered_keys, False)).arrow(answer) if query.unordered_keys else answer


def is_same(got: Any, expected: Any, tolerance: dict[str, float] | None) -> bool:
    if got is None or expected is None:
        return got is expected
    if isinstance(expected, float) and math.isnan(expected):
        return math.isnan(got)
    return math.isclose(got, expected, **tolerance) if tolerance else got == expected


def assert_same(got: pa.Table, expected: pa.Table, query: Query, who: str) -> None:
    got, expected = normalized(got, query), normalized(expected, query)
    assert got.schema == expected.schema, who
    assert got.num_rows == expected.num_rows, who
    for name in got.column_names:
        if not got[name].equals(expected[name]):
            for row, (a, b) in enumerate(zip(got[name].to_pylist(), expected[name].to_pylist(), strict=True)):
                assert is_same(a, b, query.tolerances.get(name)), f"{who}, {name}[{row}]: expected {b!r}, got {a!r}"


def check(db: au.Cluster, table: au.Table[Any], duck: duckdb.DuckDBPyConnection, rows: pa.Table, query: Query) -> None:
    """Asks everybody, of a table that should hold these rows."""
    note(f"asking {len(rows)} rows: {query.sql()}")
    duck.register("t", rows)
    expected = duck.sql(query.sql()).to_arrow_table()
    assert_same(query.arrow(rows), expected, query, "pyarrow against DuckDB")
    event("rows in the answer", "some" if len(expected) else "none")
    for number, mode in enumerate(MODES, 1):
        try:
            got = query.ours(db.scan(table, parallel_query=mode))
        except ValueOutOfRange:
            if not query.overflows(rows):
                raise
            event("overflow is refused")
        else:
            assert_same(got, expected, query, f"scan {number} ({mode}) against both")


def assert_form(db: au.Cluster, table: au.Table[Any], form: str) -> None:
    """The storage nodes have met the pages that the case is about."""
    plan = db.scan(table, parallel_query="force").agg(n=au.count()).explain(analyze=True)
    counts = re.search(r"(\d+) sealed, (\d+) sealed with patches, (\d+) plain", plan)
    assert counts, plan
    sealed, patched, plain = map(int, counts.groups())
    holds = {
        "plain": plain or not (sealed or patched),
        "sealed": sealed and not (patched or plain),
        "patched": patched,
        "mixed": patched and plain,
    }
    assert holds[form], plan


@pytest.mark.parametrize("form", FORMS)
@settings(
    max_examples=math.ceil(CASES / len(FORMS)),
    derandomize="SCAN_CASES" not in os.environ,
    print_blob=True,
    suppress_health_check=list(HealthCheck),
)
@given(data=st.data())
def test_random_queries(duck: duckdb.DuckDBPyConnection, form: str, data: st.DataObject) -> None:
    recipe = data.draw(tables(form), "table")
    queries = [data.draw(kind(recipe), "query") for kind in data.draw(st.permutations(QUERIES))]
    asked_before = form != "sealed" and data.draw(st.booleans(), "the changes meet a warm scan cache")
    event("rows in the table", {0: "none", MANY_ROWS: "many"}.get(recipe.count, "some"))
    # On a slow machine, repacking would change the form of the pages before it is checked.
    with au.open(memory=True, repack=False) as db:
        table = recipe.create(db)
        if asked_before:
            check(db, table, duck, recipe.first_rows, queries[0])
        recipe.change(db, table)
        for query in queries:
            check(db, table, duck, recipe.rows, query)
        assert_form(db, table, form)
        assert_same(db.scan(table).to_arrow(), recipe.rows, Query([]), "the whole table")
