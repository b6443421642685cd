"""In the owner's process a thread serves its own commit. That stays exact across hand-overs and interrupts."""

from __future__ import annotations

import asyncio
import datetime as dt
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import aurora_engine as au
from tests.interrupts import ctrl_c, is_running
from tests.shared.processes import Account
from tests.support import PATIENCE_S, eventually, size

THREADS = 4
HAND_OVERS = size(quick=4, full=20)


@pytest.mark.parametrize("caller", ["thread", pytest.param("task", marks=pytest.mark.full_tier)])
def test_no_increment_is_lost_or_repeated_while_the_role_moves(cluster_dir: Path, caller: str) -> None:
    options = {"shared": True, "lease": PATIENCE_S, "writers": 2}
    with au.open(cluster_dir, **options, name="a") as a, au.open(cluster_dir, **options, name="b") as b:
        a.insert_many(a.create_table("accounts", Account), [Account(1, 0)])
        ends, acknowledged = threading.Event(), []

        def count_up(db: au.Cluster) -> None:
            accounts = db.table("accounts", Account)

            def add_one(tx: au.Transaction) -> None:
                tx.update(accounts, 1, balance=tx.get(accounts, 1, for_update=True).balance + 1)

            async def add_one_in_task(tx: au.AsyncTransaction) -> None:
                await tx.update(accounts, 1, balance=au.col("balance") + 1)

            while not ends.is_set():
                if caller == "thread":
                    db.run(add_one)
                else:
                    asyncio.run(db.aio.run(add_one_in_task))
                acknowledged.append(db)

        with ThreadPoolExecutor(THREADS) as pool:
            counters = [pool.submit(count_up, db) for db in [a, b] * (THREADS // 2)]
            try:
                for successor in ["b", "a"] * (HAND_OVERS // 2):
                    goal = len(acknowledged) + 10
                    assert eventually(lambda goal=goal: len(acknowledged) >= goal)
                    a.failover(successor)
            finally:
                ends.set()
            for counter in counters:
                counter.result()
        assert a.get(a.table("accounts", Account), 1).balance == len(acknowledged)


def test_a_small_commit_frees_its_row_before_the_caller_waits(cluster_dir: Path) -> None:
    async def add_twice(db: au.Cluster) -> None:
        commits = []
        async with db.aio.transaction(lock_timeout=0) as first, db.aio.transaction(lock_timeout=0) as second:
            for tx in (first, second):
                update = tx.update(accounts, 1, balance=au.col("balance") + 1)
                # Only an operation that must wait returns a future.
                assert not asyncio.isfuture(update)
                await update
                commits.append(tx.commit())
            await asyncio.gather(*commits)

    with au.open(cluster_dir, shared=True, lease=PATIENCE_S) as db:
        accounts = db.create_table("accounts", Account)
        db.insert_many(accounts, [Account(1, 0)])
        asyncio.run(add_twice(db))
        assert db.get(accounts, 1).balance == 2


def test_a_commit_whose_wait_is_interrupted_still_ends(cluster_dir: Path) -> None:
    with au.open(cluster_dir, shared=True, lease=PATIENCE_S) as db:
        accounts, keys = db.create_table("accounts", Account), []

        def insert_next() -> None:
            with db.transaction(token=f"key {len(keys)}") as tx:
                tx.insert(accounts, Account(len(keys), 0))
                keys.append(len(keys))

        with db.faults.disk_congestion(300, 300), ctrl_c(lambda: bool(keys) and is_running("insert_next")):
            while True:
                insert_next()
        # It waits for as long as the commit is in flight.
        is_committed = db.committed(f"key {keys[-1]}") is not None
        assert (db.get(accounts, keys[-1]) is not None) == is_committed
        db.run(lambda tx: tx.upsert(accounts, Account(keys[-1], 1)))


def test_a_staged_commit_can_be_interrupted_while_the_disks_stall(cluster_dir: Path) -> None:
    with au.open(cluster_dir, shared=True, lease=PATIENCE_S) as db:
        db.sql("CREATE TABLE t (id bigint PRIMARY KEY, v bytea)")
        table, rows = db.table("t"), [(key, os.urandom(1_000)) for key in range(8_000)]
        is_buffered = threading.Event()

        def insert_all() -> None:
            with db.transaction(token="all") as tx:
                tx.insert_many(table, rows)
                is_buffered.set()

        assert db.get(table, 0) is None
        with db.faults.pause(interval=dt.timedelta(hours=1)), ctrl_c(is_buffered.is_set):
            insert_all()
        is_committed = db.committed("all") is not None
        assert db.scan(table).count() == (len(rows) if is_committed else 0)


@pytest.mark.parametrize("shared", [False, True])
def test_a_commit_finds_the_pages_that_its_statement_has_fetched(cluster_dir: Path, shared: bool) -> None:
    with au.open(cluster_dir, shared=shared, cache_bytes=4 << 20) as db:
        db.sql("CREATE TABLE t (id bigint PRIMARY KEY, v bytea)")
        db.load("t", [(key, os.urandom(1_000)) for key in range(0, 40_000, 2)])

        def fetches() -> int:
            cache = db.status().cache
            return cache.misses + cache.prefetched

        loaded = fetches()
        with db.transaction() as tx:
            tx.insert_many(db.table("t"), [(key, b"") for key in range(1, 40_000, 40)])
            buffered = fetches()
        assert fetches() - buffered < buffered - loaded
