"""Queries and `restore_rows` within asynchronous transactions, and what cancelling does to work in threads."""

from __future__ import annotations

import asyncio
import threading

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from aurora_engine.aio.reads import in_thread


class Account(au.Row, key="id"):
    id: int
    balance: int = 100


@pytest.fixture
def accounts(db: au.Cluster) -> au.Table[Account]:
    table = db.create_table("accounts", Account)
    db.insert_many(table, [Account(n) for n in range(1_000)])
    return table


def test_every_method_of_a_transaction_has_its_twin() -> None:
    twins = [{"schema": "change_schema"}.get(name, name) for name in dir(au.Transaction) if name[0] != "_"]
    assert [name for name in twins if not hasattr(au.AsyncTransaction, name)] == []


async def test_a_query_sees_the_snapshot_and_its_own_changes(db: au.Cluster, accounts: au.Table[Account]) -> None:
    async with db.aio.transaction() as tx:
        await tx.update(accounts, 1, balance=7)
        await db.aio.insert_many(accounts, [Account(-1, 7)])
        for mode in ("off", "force"):
            tx.set_parallel_query(mode)
            query = tx.scan(accounts).group_by("balance").agg(n=au.count()).sort("balance")
            assert await query.to_dicts() == [{"balance": 7, "n": 1}, {"balance": 100, "n": 999}]
        assert [row.balance async for row in tx.scan(accounts, 0, 600)] == [100, 7, *[100] * 598]
    with pytest.raises(ex.TransactionClosed):
        await query.to_dicts()


async def test_a_query_waits_for_the_operations_before_it(db: au.Cluster, accounts: au.Table[Account]) -> None:
    async with db.aio.transaction() as tx:
        async with db.aio.transaction() as owner:
            await owner.update(accounts, 1, balance=1)
            update = tx.update(accounts, 1, balance=col("balance") + 1)
            count = asyncio.create_task(tx.scan(accounts).filter(col("balance") == 2).count())
            assert await owner.scan(accounts).count() == 1_000
        assert list(await asyncio.gather(update, count)) == [None, 1]


async def test_rows_are_put_back_all_or_none(db: au.Cluster, accounts: au.Table[Account]) -> None:
    before = db.vdl
    async with db.aio.transaction() as tx:
        await tx.upsert_many(accounts, [Account(1, 0), Account(-1)])
        await tx.delete(accounts, 2)
    async with db.aio.transaction(lock_timeout=0.01) as tx:
        async with db.aio.transaction() as owner:
            await owner.get(accounts, -1, for_update=True)
            with pytest.raises(ex.LockTimeout):
                await tx.restore_rows(accounts, before)
        assert await tx.get_many(accounts, [1, 2]) == [Account(1, 0), None]
        assert await tx.restore_rows(accounts, before) == {"insert": 1, "update": 1, "delete": 1}
    assert db.get_many(accounts, [-1, 1, 2]) == [None, Account(1), Account(2)]


async def test_an_async_condition_is_refused(db: au.Cluster, accounts: au.Table[Account]) -> None:
    """Its coroutine was taken for true, so every row was put back. Found in a trial."""

    async def none(_row: Account) -> bool:
        return False

    async with db.aio.transaction() as tx:
        with pytest.raises(ex.InvalidOption, match="non-async"):
            await tx.restore_rows(accounts, db.vdl, where=none)


async def test_the_query_of_a_cancelled_task_ends(db: au.Cluster, accounts: au.Table[Account]) -> None:
    """It used to go on to its end, in a thread that nobody else could have meanwhile."""
    begun, cancelled, ended = threading.Event(), threading.Event(), threading.Event()

    def query() -> None:
        begun.set()
        cancelled.wait()
        with pytest.raises(asyncio.CancelledError):
            db.scan(accounts, parallel_query="force").agg(total=col("balance").sum()).to_dicts()
        ended.set()

    task = asyncio.create_task(in_thread(query))
    await asyncio.to_thread(begun.wait)
    task.cancel()
    await asyncio.wait([task])
    cancelled.set()
    assert await asyncio.to_thread(ended.wait, 30)
    assert await db.aio.scan(accounts).count() == 1_000
