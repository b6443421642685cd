"""The 22 TPC-H queries through `aurora-engine serve` on ten times the usual data, per row against the usual data."""

from __future__ import annotations

import shutil
from typing import TYPE_CHECKING

import duckdb

from benches.report import Budget
from benches.reporting import ask, ask_duckdb, check_answers, served, time_alone
from benches.tpch import generate_files
from benches.tpch_sql import KEYS, QUERIES, mean_row, worst_row

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context
    from benches.report import Row

GROUP = "serve_large_tpch"
FACTOR = 10


def _seconds(context: Context, scale: float) -> dict[int, float]:
    """Return the seconds of each query at a scale. DuckDB checks the answers once the server has ended."""
    folder = context.folder / "data"
    folder.mkdir()
    files = generate_files(KEYS, folder, scale)
    with served(folder / "ours", files, KEYS) as connection:
        # A scan packs its columns in the second run, which would be the only timed one of a slow query.
        for query in QUERIES.values():
            ask(connection, query)
        answers, seconds = time_alone(f"scale {scale:g}", connection, QUERIES, context.rounds)
    with duckdb.connect(folder / "duck.db") as duck:
        for table, file in files.items():
            duck.read_parquet(str(file)).create_view(table)
        check_answers(answers, "DuckDB", {number: ask_duckdb(duck, query) for number, query in QUERIES.items()})
    shutil.rmtree(folder)
    return seconds


def run(context: Context) -> Iterator[Row]:
    """Measure one size after the other."""
    usual, large = _seconds(context, context.scale), _seconds(context, FACTOR * context.scale)
    per_row = {number: seconds / FACTOR for number, seconds in large.items()}
    what, peer = f"a tenth of the time of TPC-H at scale {FACTOR * context.scale:g}", f"scale {context.scale:g}"
    yield mean_row(GROUP, f"{what}, geometric mean", per_row, peer, usual, budget=Budget("<=", 1.5))
    yield worst_row(GROUP, f"{what}, the worst query", per_row, peer, usual)
