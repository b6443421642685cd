"""Reporting queries on a star schema with skewed data, through `aurora-engine serve` and beside DuckDB."""

from __future__ import annotations

from typing import TYPE_CHECKING

from benches.reporting import duckdb_rows, served, time_beside_duckdb
from benches.star import KEYS, QUERIES, generate_files

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context
    from benches.report import Row


def run(context: Context) -> Iterator[Row]:
    """Load the same files into both, and ask them in turns."""
    files = generate_files(context.folder, context.scale)
    with served(context.folder / "ours", files, KEYS) as connection:
        times = time_beside_duckdb(connection, context.folder / "duck.db", files, QUERIES, context.rounds)
    yield from duckdb_rows("serve_star", f"{len(QUERIES)} queries on a star schema at scale {context.scale:g}", times)
