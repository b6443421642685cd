"""Reporting queries through `aurora-engine serve`, checked against DuckDB and timed beside it."""

from __future__ import annotations

from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any

import duckdb
import psycopg

import aurora_engine as au
from benches import report
from benches.measure import median
from benches.peers.servers import our_server
from benches.queries import timed, timed_pairs
from benches.report import Budget, Row
from benches.tpch_sql import KEYS, mean_row, same_rows, worst_row

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from pathlib import Path

CHUNK_BYTES = 1 << 16
ENOUGH_S = 0.5
"""A query is not repeated once its timed runs have taken this long."""


def ask(connection: Any, query: str) -> Any:
    """Return the rows of a query that a server has not prepared."""
    return connection.execute(query, prepare=False).fetchall()


def ask_duckdb(duck: Any, query: str) -> Any:
    """Return DuckDB's rows."""
    return duck.execute(query).fetchall()


def write_csv(parquet: Path) -> str:
    """Write a CSV file beside the Parquet file, and return the definitions of its columns."""
    rows = duckdb.read_parquet(str(parquet))
    rows.write_csv(str(parquet.with_suffix(".csv")), header=False)
    return ", ".join(f"{name} {kind}" for name, kind in zip(rows.columns, rows.types, strict=True))


def copy_csv(connection: Any, table: str, columns: str, parquet: Path) -> float:
    """Load a table that has its primary key, and return the rows per second."""
    with connection.cursor() as cursor, parquet.with_suffix(".csv").open("rb") as data:
        cursor.execute(f"create table {table} ({columns}, primary key ({', '.join(KEYS[table])}))")

        def load() -> None:
            with cursor.copy(f"copy {table} from stdin (format csv)") as copy:
                for chunk in iter(partial(data.read, CHUNK_BYTES), b""):
                    copy.write(chunk)

        seconds = timed(load)
        return cursor.rowcount / seconds


@contextmanager
def served(folder: Path, files: Mapping[str, Path], keys: Mapping[str, tuple[str, ...]]) -> Iterator[Any]:
    """Load Parquet files into a new cluster, serve it, and yield a connection."""
    with au.open(folder) as db:
        for table, file in files.items():
            db.load(table, file, key=keys[table], show_progress=False)
    with our_server(folder) as (url, _), psycopg.connect(url, autocommit=True) as connection:
        yield connection


def time_alone(
    name: str, connection: Any, queries: Mapping[int, str], rounds: int
) -> tuple[dict[int, Any], dict[int, float]]:
    """Return a server's answer to each query, and its median seconds after that first run."""
    answers, medians = {}, {}
    for number, query in queries.items():
        answers[number], times = ask(connection, query), list[float]()
        while len(times) < rounds and sum(times) < ENOUGH_S:
            times.append(timed(partial(ask, connection, query)))
        medians[number] = median(times)
        report.progress(f"Q{number}: {name} {medians[number]:.3f} s")
    return answers, medians


def check_answers(ours: Mapping[int, Any], peer: str, theirs: Mapping[int, Any]) -> None:
    """Raise an error that names the queries whose answers differ."""
    if wrong := [f"Q{number}" for number in ours if not same_rows(ours[number], theirs[number])]:
        raise AssertionError(f"these answers differ from {peer}'s: {', '.join(wrong)}")


def time_beside_duckdb(
    connection: Any, database: Path, files: Mapping[str, Path], queries: Mapping[int, str], rounds: int
) -> tuple[dict[int, float], dict[int, float]]:
    """Load DuckDB's `database`, compare the answers, and return our median seconds and DuckDB's. The two take turns."""
    ours, theirs = {}, {}
    with duckdb.connect(database) as duck:
        for table, file in files.items():
            duck.execute(f"create table {table} as from '{file}'")
        for number, query in queries.items():
            pair = partial(ask, connection, query), partial(ask_duckdb, duck, query)
            check_answers({number: pair[0]()}, "DuckDB", {number: pair[1]()})
            ours[number], theirs[number], _ = timed_pairs(*pair, rounds)
            report.progress(f"Q{number}: aurora-engine {ours[number]:.3f} s, DuckDB {theirs[number]:.3f} s")
    return ours, theirs


def duckdb_rows(
    group: str, what: str, times: tuple[dict[int, float], dict[int, float]], floors: tuple[float, float] | None = None
) -> Iterator[Row]:
    """Yield the geometric mean, and the query with the worst ratio. `floors` has the highest ratio allowed for each."""
    ours, theirs = times
    mean, most = (Budget("<=", floor) for floor in floors) if floors else (None, None)
    yield mean_row(group, f"{what}, geometric mean", ours, "DuckDB", theirs, budget=mean)
    yield worst_row(group, f"the worst of the {what}", ours, "DuckDB", theirs, budget=most)
