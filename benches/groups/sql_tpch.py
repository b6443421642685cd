"""All of TPC-H in SQL, beside DuckDB and PostgreSQL, and Q1 and Q6 beside `db.scan`."""

from __future__ import annotations

from functools import partial
from statistics import geometric_mean
from typing import TYPE_CHECKING, Any

import duckdb
import polars as pl
import pyarrow.parquet

import aurora_engine as au
from benches import report
from benches.measure import median
from benches.peers.sysbench import Missing, Postgres
from benches.queries import timed, timed_pairs
from benches.report import Budget, Row
from benches.tpch import Q1, Q6, generate_files
from benches.tpch_sql import KEYS, QUERIES, same_rows

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from benches.groups import Context

GROUP = "sql_tpch"
POSTGRES_INDEXES = (
    "nation (n_regionkey)",
    "supplier (s_nationkey)",
    "customer (c_nationkey)",
    "partsupp (ps_suppkey)",
    "orders (o_custkey)",
    "lineitem (l_partkey, l_suppkey)",
    "lineitem (l_suppkey)",
)
"""The foreign keys that no primary key begins with. The other engines get no index."""


class AnalyticPostgres(Postgres):
    """PostgreSQL as it is set up for queries on data that fits in memory. Compiling costs more than it saves here."""

    settings = ("shared_buffers=2GB", "work_mem=256MB", "maintenance_work_mem=1GB", "random_page_cost=1.1", "jit=off")


def _median_time(work: Callable[[], Any], rounds: int) -> float:
    return median([timed(work) for _ in range(rounds)])


def _postgres_times(folder: Path, files: dict[str, Path], duck: Any, rounds: int) -> dict[int, float]:
    with AnalyticPostgres(folder, 0) as server, server.connect() as connection:
        connection.autocommit = True
        for table, file in files.items():
            columns = ", ".join(f"{name} {kind}" for name, kind, *_ in duck.sql(f"describe {table}").fetchall())
            connection.execute(f"create table {table} ({columns})")
            with connection.cursor().copy(f"copy {table} from stdin (format csv)") as copy:
                for batch in pyarrow.parquet.ParquetFile(file).iter_batches():
                    copy.write(pl.DataFrame(batch).write_csv(include_header=False))
            connection.execute(f"alter table {table} add primary key ({', '.join(KEYS[table])})")
        for index in POSTGRES_INDEXES:
            connection.execute(f"create index on {index}")
        connection.execute("vacuum analyze")
        connection.execute("checkpoint")
        times = {}
        for number, query in QUERIES.items():
            connection.execute(query)
            times[number] = _median_time(partial(connection.execute, query), rounds)
            report.progress(f"Q{number}: PostgreSQL {times[number]:.3f} s")
        return times


def _mean_row(ours: dict[int, float], name: str, theirs: dict[int, float], budget: Budget | None) -> Row:
    mean, peer = (geometric_mean(times.values()) * 1e3 for times in (ours, theirs))
    note = ", ".join(f"Q{number} {ours[number] / theirs[number]:.2g} x" for number in QUERIES)
    return Row(GROUP, "22 TPC-H queries in SQL, geometric mean", mean, "ms", name, peer, mean / peer, budget, note)


def run(context: Context) -> Iterator[Row]:
    """Load all three, check our answers against DuckDB's, and time each query after that first run."""
    context.folder.chmod(0o755)
    files = generate_files(KEYS, context.folder, context.scale)
    with duckdb.connect(context.folder / "duck.db") as duck:
        ours, theirs = {}, {}
        with au.open(context.folder / "cluster") as db:
            for table, file in files.items():
                db.load(table, file, key=KEYS[table], show_progress=False)
                duck.execute(f"create table {table} as from '{file}'")

            def ask(query: str) -> Any:
                return db.sql(query).to_list()

            def ask_duckdb(query: str) -> Any:
                return duck.execute(query).fetchall()

            for number, query in QUERIES.items():
                if not same_rows(ask(query), ask_duckdb(query)):
                    raise AssertionError(f"the answer to Q{number} differs from DuckDB's")
                ours[number] = _median_time(partial(ask, query), context.rounds)
                theirs[number] = _median_time(partial(ask_duckdb, query), context.rounds)
                report.progress(f"Q{number}: {ours[number]:.3f} s, DuckDB {theirs[number]:.3f} s")
            for number, scan in ((6, Q6), (1, Q1)):
                sql, direct, ratio = timed_pairs(
                    partial(ask, QUERIES[number]), scan.on(db).to_arrow, 3 * context.rounds
                )
                yield Row(
                    GROUP, f"Q{number} in SQL", sql * 1e3, "ms", "db.scan", direct * 1e3, ratio, Budget("<=", 1.2)
                )
        yield _mean_row(ours, "DuckDB", theirs, None)
        try:
            postgres = _postgres_times(context.folder, files, duck, context.rounds)
            yield _mean_row(ours, "PostgreSQL", postgres, Budget("<=", 0.5))
        except Missing as missing:
            report.progress(f"PostgreSQL is not installed: {missing}")
