"""A table with a random key and two indexes, several times the cache, beside SQLite with the same cache."""

from __future__ import annotations

import random
import sqlite3
from contextlib import closing
from functools import partial
from typing import TYPE_CHECKING

import aurora_engine as au
from benches.measure import interleave, paired_row, run_one
from benches.mode import open_cluster
from benches.queries import timed
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from benches.groups import Context

GROUP = "random_keys"
CACHE_BYTES = 8 << 20
ROWS, BATCH = 100_000, 1_000
MEASURED_BATCHES = 20
"""The last ones, when the table is largest."""
PAYLOAD_BYTES = 218
"""A row then has 250 bytes."""
COLD_READS = 500

Values = tuple[bytes, int, int, bytes]


class Item(au.Row, key="id", indexes=[au.index("by_owner", "owner"), au.index("by_time", "time")]):
    """The row, of the same columns as SQLite's."""

    id: bytes
    owner: int
    time: int
    payload: bytes


class _Ours:
    def __init__(self, folder: Path) -> None:
        self._db = open_cluster(folder / "ours", cache_bytes=CACHE_BYTES)
        self._table = self._db.create_table("items", Item, exist_ok=True)
        self._index = self._table.index("by_owner")

    def insert(self, rows: list[Values]) -> None:
        with self._db.transaction() as tx:
            tx.insert_many(self._table, rows)

    def get(self, row: Values) -> object:
        return self._db.get(self._table, row[0])

    def look_up(self, row: Values) -> object:
        with self._db.view() as view:
            return next(view.range(self._index, prefix=row[1], limit=1))

    def close(self) -> None:
        self._db.close()


class _Sqlite:
    def __init__(self, folder: Path) -> None:
        self._db = sqlite3.connect(folder / "items.sqlite", isolation_level=None)
        self._db.executescript(f"""
            PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; PRAGMA cache_size=-{CACHE_BYTES >> 10};
            CREATE TABLE IF NOT EXISTS items (id BLOB PRIMARY KEY, owner INTEGER, time INTEGER, payload BLOB);
            CREATE INDEX IF NOT EXISTS by_owner ON items (owner);
            CREATE INDEX IF NOT EXISTS by_time ON items (time);
        """)

    def insert(self, rows: list[Values]) -> None:
        self._db.execute("BEGIN")
        self._db.executemany("INSERT INTO items VALUES (?, ?, ?, ?)", rows)
        self._db.execute("COMMIT")

    def get(self, row: Values) -> object:
        return self._db.execute("SELECT * FROM items WHERE id = ?", row[:1]).fetchone()

    def look_up(self, row: Values) -> object:
        return self._db.execute("SELECT * FROM items WHERE owner = ? LIMIT 1", row[1:2]).fetchone()

    def close(self) -> None:
        self._db.close()


def _row(what: str, unit: str, ours: list[float], peer: list[float], floor: float | None) -> Row:
    what = f"{what}, random keys, both with {CACHE_BYTES >> 20} MiB of cache"
    return paired_row(GROUP, what, unit, ours, ("SQLite", peer, None if floor is None else Budget(">=", floor)))


def _read_rate(read: Callable[[Values], object], rows: list[Values], seconds: float) -> float:
    return run_one(lambda n: read(rows[n % len(rows)]), seconds).rate


def _cold_rate(kind: type[_Ours | _Sqlite], folder: Path, rows: list[Values]) -> float:
    with closing(kind(folder)) as engine:
        return len(rows) / timed(lambda: [engine.get(row) for row in rows])


def run(context: Context) -> Iterator[Row]:
    """Fill both tables with the same transactions in turn, then read them at random."""
    rng, kinds = random.Random(1), (_Ours, _Sqlite)
    number = partial(rng.getrandbits, 40)
    rows = [(rng.randbytes(16), number(), number(), rng.randbytes(PAYLOAD_BYTES)) for _ in range(ROWS)]
    with closing(_Ours(context.folder)) as ours, closing(_Sqlite(context.folder)) as peer:
        batches = [rows[first : first + BATCH] for first in range(0, ROWS, BATCH)]
        rates = [[BATCH / timed(partial(engine.insert, batch)) for engine in (ours, peer)] for batch in batches]
        mine, theirs = map(list, zip(*rates[-MEASURED_BATCHES:], strict=True))
        yield _row(f"inserts in transactions of {BATCH:,}", "rows/s", mine, theirs, 1)
        rng.shuffle(rows)
        for what, reads in (("point reads", (ours.get, peer.get)), ("index lookups", (ours.look_up, peer.look_up))):
            if any(read(rows[0]) is None for read in reads):
                raise AssertionError(f"{what}: a row is missing")
            slots = {str(n): partial(_read_rate, read, rows, context.seconds) for n, read in enumerate(reads)}
            mine, theirs = interleave(slots, context.rounds).values()
            yield _row(what, "/s", mine, theirs, 0.8)
    slots = {kind.__name__: partial(_cold_rate, kind, context.folder, rows[:COLD_READS]) for kind in kinds}
    mine, theirs = interleave(slots, context.rounds).values()
    yield _row(f"first {COLD_READS} point reads after opening", "/s", mine, theirs, None)
