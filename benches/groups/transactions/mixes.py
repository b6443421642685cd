"""Single operations, 1 and 16 threads, data in the cache and ten times the cache, beside SQLite, LMDB and RocksDB."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING

import aurora_engine as au
from benches.measure import Sample, fresh, interleave, paired_row, rates_of, run_each, run_one, run_threads
from benches.mode import open_cluster
from benches.peers.mix_peers import PAYLOAD, PEERS, RANGE, Keys, MixPeer, Steps, tag_of
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from benches.groups import Context

ROW_BYTES = 200
"""About what a row takes, with its entry of the index."""
SMALL_CACHE_BYTES = 4 << 20
"""The least that our buffer pool takes."""
CASES = (
    ("in the cache", 20_000, 256 << 20),
    ("ten times the cache", 10 * SMALL_CACHE_BYTES // ROW_BYTES, SMALL_CACHE_BYTES),
)
"""What, rows, bytes of the cache."""
OPERATIONS = {
    "insert": "inserts",
    "update": "updates",
    "delete": "deletes",
    "get": "gets",
    "range": f"ranges of {RANGE}",
    "index": "index lookups",
}
THREADS = (1, 16)
TARGETS = {("index lookups, 1 thread, data ten times the cache", "SQLite"): Budget(">=", 0.8)}
KEYS_PER_SLOT = 1_024
"""Rows that a slot inserts or deletes."""


class Mix(au.Row, key="id", indexes=[au.index("by_tag", "tag")]):
    """The row, of the same columns as the peers'."""

    id: int
    tag: int
    payload: str


class OurMix:
    """A cluster of six copies on disk."""

    name = "aurora-engine"

    def __init__(self, folder: Path, rows: int, cache_bytes: int) -> None:
        self._rows = rows
        self._db = open_cluster(folder, cache_bytes=cache_bytes)
        self._table = self._db.create_table("mix", Mix)
        self._db.load(self._table, (Mix(i, tag_of(i), PAYLOAD) for i in range(rows)), show_progress=False)
        self._index = self._table.index("by_tag")

    def steps(self, thread: int, threads: int) -> Steps:
        """Return a thread's operations."""
        db, table, index, keys = self._db, self._table, self._index, Keys(self._rows, thread, threads)

        def insert(key: int) -> None:
            with db.transaction() as tx:
                tx.insert(table, Mix(key, tag_of(key), PAYLOAD))

        def update(n: int) -> None:
            with db.transaction() as tx:
                tx.update(table, keys.own(), payload=f"{PAYLOAD}{n}")

        def delete(key: int) -> None:
            with db.transaction() as tx:
                tx.delete(table, key)

        def in_order(_n: int) -> object:
            with db.view() as view:
                return list(view.range(table, keys.start(), limit=RANGE))

        def look_up(_n: int) -> object:
            with db.view() as view:
                return next(view.range(index, prefix=tag_of(keys.any()), limit=1), None)

        return {
            "insert": insert, "update": update, "delete": delete, "range": in_order, "index": look_up,
            "get": lambda _n: db.get(table, keys.any()),
        }  # fmt: skip

    def close(self) -> None:
        """Close the cluster."""
        self._db.close()


def _deletes(steps: list[Steps], rows: int) -> Sample:
    """Delete rows at random; that they are put back is not measured."""
    keys = random.sample(range(rows), min(rows, KEYS_PER_SLOT))
    deleted = run_each([of["delete"] for of in steps], keys)
    run_each([of["insert"] for of in steps], keys)
    return deleted


def slot(engine: MixPeer, rows: int, operation: str, threads: int, seconds: float) -> Callable[[], Sample]:
    """Return what measures one operation of one engine."""
    by_thread = [engine.steps(thread, threads) for thread in range(threads)]
    steps = [of[operation] for of in by_thread]
    if operation == "delete":
        return lambda: _deletes(by_thread, rows)
    if operation == "insert":
        return lambda: run_each(steps, range(first := rows + fresh(), first + KEYS_PER_SLOT))
    if threads == 1:
        return lambda: run_one(steps[0], seconds)
    return lambda: run_threads(steps, seconds)


def run(context: Context, rows: int | None = None) -> Iterator[Row]:
    """Measure each operation with each engine in turn; ``rows`` makes the tables smaller, to try it out."""
    for case, (what, most, cache_bytes) in enumerate(CASES):
        count = most if rows is None else min(most, rows)
        engines = [made(context.folder / f"{case}-{made.name}", count, cache_bytes) for made in (OurMix, *PEERS)]
        try:
            for operation, plural in OPERATIONS.items():
                for threads in THREADS:
                    slots = {
                        engine.name: slot(engine, count, operation, threads, context.seconds) for engine in engines
                    }
                    rates = rates_of(interleave(slots, context.rounds))
                    ours = rates[OurMix.name]
                    many = "1 thread" if threads == 1 else f"{threads} threads"
                    label = f"{plural}, {many}, data {what}"
                    for peer in PEERS:
                        compared = peer.name, rates[peer.name], TARGETS.get((label, peer.name))
                        yield paired_row("mixes", label, "/s", ours, compared)
        finally:
            for engine in engines:
                engine.close()
