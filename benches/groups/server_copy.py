"""COPY of TPC-H's lineitem as CSV, through the wire into a table with its primary key, beside PostgreSQL."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import duckdb
import psycopg

from benches.peers.servers import Single, our_server
from benches.queries import timed
from benches.report import Budget, Row
from benches.tpch import generate_file
from benches.tpch_sql import KEYS

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from benches.groups import Context

CHUNK_BYTES = 1 << 16


def _rate(url: str, columns: str, file: Path) -> float:
    with psycopg.connect(url, autocommit=True) as connection, connection.cursor() as cursor, file.open("rb") as data:
        cursor.execute(f"create table lineitem ({columns}, primary key ({', '.join(KEYS['lineitem'])}))")

        def load() -> None:
            with cursor.copy("copy lineitem from stdin (format csv)") as copy:
                for chunk in iter(partial(data.read, CHUNK_BYTES), b""):
                    copy.write(chunk)

        seconds = timed(load)
        return cursor.rowcount / seconds


def run(context: Context) -> Iterator[Row]:
    """Load the file once into each."""
    context.folder.chmod(0o755)
    file = context.folder / "lineitem.csv"
    rows = duckdb.read_parquet(str(generate_file("lineitem", context.folder, context.scale)))
    rows.write_csv(str(file), header=False)
    columns = ", ".join(f"{name} {kind}" for name, kind in zip(rows.columns, rows.types, strict=True))
    with our_server(context.folder / "ours") as (url, _):
        ours = _rate(url, columns, file)
    with Single(context.folder) as server:
        theirs = _rate(server.url, columns, file)
    yield Row("server_copy", "COPY of lineitem", ours, "rows/s", "PostgreSQL", theirs, ours / theirs, Budget(">=", 1))
