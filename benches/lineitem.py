"""TPC-H lineitem in a cluster and in a file of DuckDB's, which both load from the same Parquet file."""

from __future__ import annotations

import shutil
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

import duckdb

import aurora_engine as au
from benches.mode import open_cluster
from benches.queries import both, check_same, timed, timed_pairs
from benches.report import Budget, Row
from benches.tpch import KEYS, Q1, Q6, generate_file

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path


class Lineitem:
    """The two databases. DuckDB always has its default settings."""

    def __init__(self, folder: Path, scale: float) -> None:
        folder.mkdir()
        self.scale = scale
        self.cluster, self.duck_file = folder / "cluster", folder / "duck.db"
        self.parquet = generate_file("lineitem", folder, scale)

    def load_ours(self) -> float:
        """Load a new cluster, and return the seconds."""
        shutil.rmtree(self.cluster, ignore_errors=True)
        with open_cluster(self.cluster) as db:
            return timed(lambda: db.load("lineitem", self.parquet, key=KEYS["lineitem"], show_progress=False))

    def load_duckdb(self) -> float:
        """Load a new file of DuckDB's, and return the seconds."""
        self.duck_file.unlink(missing_ok=True)
        with duckdb.connect(self.duck_file) as duck:
            return timed(lambda: duck.execute(f"create table lineitem as from '{self.parquet}'; checkpoint"))

    @contextmanager
    def opened(self, **options: Any) -> Iterator[tuple[au.Cluster, Any]]:
        """Open both."""
        with open_cluster(self.cluster, **options) as db, duckdb.connect(self.duck_file) as duck:
            yield db, duck

    def repeated(self, group: str, rounds: int, floor: float, cache_bytes: int | None = None) -> Iterator[Row]:
        """Repeat Q6 and Q1."""
        cache = "" if cache_bytes is None else f", our cache {cache_bytes >> 20} MiB"
        with self.opened(cache_bytes=cache_bytes) as (db, duck):
            for query in (Q6, Q1):
                pair = both(query, db, duck)
                check_same(*(ask() for ask in pair))
                ours, theirs, ratio = timed_pairs(*pair, rounds)
                what = f"TPC-H {query.name} at scale {self.scale:g}, repeated{cache}"
                yield Row(group, what, ours * 1e3, "ms", "DuckDB", theirs * 1e3, ratio, Budget("<=", floor))
