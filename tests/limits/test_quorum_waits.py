"""Without a write quorum, every call ends: at once, or after ten seconds if it waits for a commit in flight."""

from __future__ import annotations

import asyncio
import datetime as dt
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from tests.support import PATIENCE_S, eventually


class Item(au.Row, key="id"):
    id: int
    n: int | None = None


Call = Callable[[au.Cluster, au.Table[Item]], Any]


def load_many(db: au.Cluster, _: au.Table[Item]) -> int:
    return db.load(db.table("empty", Item), (Item(n) for n in range(100)))


WRITES: list[Call] = [
    lambda db, items: db.insert_many(items, [Item(9)]),
    lambda db, items: db.run(lambda tx: tx.insert(items, Item(9)), token="new"),
    lambda db, items: asyncio.run(db.aio.upsert_many(items, [Item(9)])),
    lambda db, items: db.load(items, [Item(9)]),
    load_many,
    lambda db, _: db.create_table("new", Item),
    lambda db, items: db.drop_table(items),
    lambda db, items: db.truncate(items),
    lambda db, items: db.rename_table(items, "new"),
    lambda db, items: db.add_column(items, "new", int | None),
    lambda db, items: db.create_index(items, "by_n", "n"),
    lambda db, items: db.add_check(items, "positive", col("n") > 0),
    lambda db, items: db.analyze(items),
]
WAITS: list[Call] = [
    lambda db, _: db.failover(),
    lambda db, _: db.failover(force=True),
    lambda db, _: db.backtrack("before"),
    lambda db, _: db.committed("in flight"),
]
NEED_NO_QUORUM: list[Call] = [
    lambda db, items: db.scan(items).count(),
    lambda db, _: db.snapshot("during"),
    lambda db, _: db.delete_snapshot("during"),
    lambda db, _: db.clone(memory=True).close(),
    lambda db, _: db.remove_replica(db.add_replica()),
    lambda db, _: db.add_node("az3", "spare"),
    lambda db, _: db.status(),
]


def open_cluster() -> tuple[au.Cluster, au.Table[Item]]:
    db = au.open(memory=True, replicas=1)
    db.create_table("empty", Item)
    items = db.create_table("items", Item)
    db.insert_many(items, [Item(1, 1)])
    db.snapshot("before")
    return db, items


def lose_quorum(db: au.Cluster) -> None:
    db.faults.az_down("az1")
    db.faults.node_down("az2-a")


def test_writes_are_refused_and_other_calls_work() -> None:
    db, items = open_cluster()
    with db:
        lose_quorum(db)
        for write in WRITES:
            with pytest.raises(ex.QuorumLost):
                write(db, items)
        for call in (*NEED_NO_QUORUM, *WAITS):
            call(db, items)
        assert list(db.scan(items)) == [Item(1, 1)]


def test_waits_for_a_commit_in_flight_end() -> None:
    async def commit(db: au.Cluster, items: au.Table[Item]) -> None:
        async with db.aio.transaction(token="in flight") as tx:
            await tx.insert(items, Item(2))

    commits: list[Call] = [
        lambda db, items: db.run(lambda tx: tx.insert(items, Item(2)), token="in flight"),
        lambda db, items: asyncio.run(commit(db, items)),
    ]
    # Each call has a cluster of its own, so that all are waiting when the outage becomes too long.
    with ThreadPoolExecutor(2 * len(WAITS)) as pool, ExitStack() as clusters:
        cases = []
        for number, wait in enumerate(WAITS):
            db, items = open_cluster()
            clusters.enter_context(db)
            with db.faults.pause(interval=dt.timedelta(hours=1)):
                in_flight = pool.submit(commits[number % 2], db, items)
                assert eventually(lambda: db.status().points.allocated > db.vdl)  # noqa: B023 - called at once
                lose_quorum(db)
            cases.append((db, items, in_flight, pool.submit(wait, db, items)))
        for db, items, in_flight, waiting in cases:
            assert isinstance(waiting.exception(PATIENCE_S), ex.QuorumLost)
            unknown = in_flight.exception(PATIENCE_S)
            assert isinstance(unknown, ex.CommitUnknown)
            assert isinstance(unknown.__cause__, ex.QuorumLost)
            for write in WRITES:
                with pytest.raises(ex.QuorumLost):
                    write(db, items)
            for call in NEED_NO_QUORUM:
                call(db, items)

            db.faults.end_all()
            assert db.committed("in flight") is not None
            db.failover()
            db.insert_many(items, [Item(3)])
            assert [item.id for item in db.scan(items)] == [1, 2, 3]
