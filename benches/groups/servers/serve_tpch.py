"""TPC-H through `aurora-engine serve`: the 22 queries beside DuckDB and PostgreSQL, COPY, and two queries embedded."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

import psycopg

import aurora_engine as au
from benches.peers.servers import Single, our_server
from benches.queries import timed_pairs
from benches.report import Budget, Row
from benches.reporting import ask, check_answers, copy_csv, duckdb_rows, time_alone, time_beside_duckdb, write_csv
from benches.tpch import generate_files
from benches.tpch_sql import KEYS, QUERIES, mean_row, same_rows

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from benches.groups import Context

GROUP = "serve_tpch"
POSTGRES_SETTINGS = (
    "shared_buffers=2GB",
    "work_mem=256MB",
    "maintenance_work_mem=1GB",
    "random_page_cost=1.1",
    "jit=off",
)
"""For queries on data that fits in memory. Compiling costs more than it saves here."""
POSTGRES_INDEXES = (
    "nation (n_regionkey)",
    "supplier (s_nationkey)",
    "customer (c_nationkey)",
    "partsupp (ps_suppkey)",
    "orders (o_custkey)",
    "lineitem (l_partkey, l_suppkey)",
    "lineitem (l_suppkey)",
)
"""The foreign keys that no primary key begins with. aurora-engine gets no index."""


def _against_embedded(context: Context, lineitem: Path, writer: Any) -> Iterator[Row]:
    with au.open(context.folder / "embedded") as db:
        db.load("lineitem", lineitem, key=KEYS["lineitem"], show_progress=False)

        def rows(where: str, connection: Any, floor: float) -> Iterator[Row]:
            for number in (6, 1):
                query = QUERIES[number]
                pair = partial(ask, connection, query), lambda query=query: db.sql(query).to_list()
                if not same_rows(pair[0](), pair[1]()):
                    raise AssertionError(f"the answer to Q{number}{where} differs from the embedded one")
                ours, theirs, ratio = timed_pairs(*pair, 3 * context.rounds)
                what = f"TPC-H Q{number} at scale {context.scale:g}, after COPY{where}"
                compared = "embedded", theirs * 1e3, ratio, Budget("<=", floor)
                yield Row(GROUP, what, ours * 1e3, "ms", *compared)

        yield from rows("", writer, 1.3)
        with our_server(context.folder / "ours", "--role=replica") as (url, _), psycopg.connect(url) as replica:
            replica.autocommit = True
            yield from rows(", on a replica", replica, 2)


def run(context: Context) -> Iterator[Row]:
    """Load the same files into each server and ask it, while the other one is not running."""
    context.folder.chmod(0o755)
    files = generate_files(KEYS, context.folder, context.scale)
    columns = {table: write_csv(file) for table, file in files.items()}

    def load(connection: Any) -> float:
        return {table: copy_csv(connection, table, columns[table], file) for table, file in files.items()}["lineitem"]

    with our_server(context.folder / "ours") as (url, _), psycopg.connect(url, autocommit=True) as connection:
        our_rate = load(connection)
        yield from _against_embedded(context, files["lineitem"], connection)
        answers = {number: ask(connection, query) for number, query in QUERIES.items()}
        ours, duck = time_beside_duckdb(connection, context.folder / "duck.db", files, QUERIES, context.rounds)
    what = f"22 TPC-H queries at scale {context.scale:g}"
    yield from duckdb_rows(GROUP, what, (ours, duck), floors=(1.2, 3))
    with (
        Single(context.folder, *POSTGRES_SETTINGS) as server,
        psycopg.connect(server.url, autocommit=True) as connection,
    ):
        rate = load(connection)
        for statement in (*(f"create index on {index}" for index in POSTGRES_INDEXES), "vacuum analyze", "checkpoint"):
            connection.execute(statement)
        expected, theirs = time_alone("PostgreSQL", connection, QUERIES, context.rounds)
    check_answers(answers, "PostgreSQL", expected)
    yield mean_row(GROUP, f"{what}, geometric mean", ours, "PostgreSQL", theirs, budget=Budget("<=", 0.25))
    yield Row(GROUP, "COPY of lineitem", our_rate, "rows/s", "PostgreSQL", rate, our_rate / rate, Budget(">=", 1))
