"""The cluster on an event loop: every operation awaitable, commits in flight, misuse refused."""

from __future__ import annotations

import asyncio
import gc
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from tests.support import PATIENCE_S


class Account(au.Row, key="id"):
    id: int
    owner: str
    balance: int = 0


@pytest.fixture
def db() -> Iterator[au.Cluster]:
    with au.open(memory=True) as cluster:
        accounts = cluster.create_table("accounts", Account)
        with cluster.transaction() as tx:
            for number in range(100):
                tx.insert(accounts, Account(number, f"owner {number}", 100))
        yield cluster


@pytest.fixture
def accounts(db: au.Cluster) -> au.Table[Account]:
    return db.table("accounts", Account)


async def test_every_operation_is_awaitable(db: au.Cluster, accounts: au.Table[Account]) -> None:
    async with db.aio.transaction() as tx:
        await tx.insert(accounts, Account(200, "Ann"))
        await tx.upsert(accounts, Account(1, "Bob", 5))
        await tx.update(accounts, 2, balance=col("balance") + 1)
        assert await tx.delete(accounts, 3) is True
        assert await tx.delete(accounts, 3) is False
        assert await tx.get(accounts, 200) == Account(200, "Ann")
        assert await tx.get_many(accounts, [1, 3]) == [Account(1, "Bob", 5), None]
        assert [row.id async for row in tx.range(accounts, 2, 6)] == [2, 4, 5]
        assert tx.committed is None
    assert tx.committed is not None
    assert await db.aio.get(accounts, 2) == Account(2, "owner 2", 101)
    assert await db.aio.get_many(accounts, [200, 3]) == [Account(200, "Ann"), None]
    assert (await db.aio.status()).points.vdl >= tx.committed.lsn


async def test_errors_roll_back(db: au.Cluster, accounts: au.Table[Account]) -> None:
    with pytest.raises(ZeroDivisionError):  # noqa: PT012 - the change before it counts
        async with db.aio.transaction() as tx:
            await tx.delete(accounts, 1)
            raise ZeroDivisionError
    with pytest.raises(ex.DuplicateKey):
        async with db.aio.transaction() as tx:
            await tx.insert(accounts, Account(1, "again"))
    assert await db.aio.get(accounts, 1) == Account(1, "owner 1", 100)


async def test_a_thousand_commits_are_in_flight_at_once(db: au.Cluster, accounts: au.Table[Account]) -> None:
    async def work(number: int) -> au.Commit | None:
        async with db.aio.transaction() as tx:
            await tx.insert(accounts, Account(1_000 + number, "x"))
        return tx.committed

    commits = await asyncio.gather(*(work(number) for number in range(1_000)))
    assert all(commit is not None for commit in commits)
    assert len({commit.lsn for commit in commits if commit}) == 1_000
    assert db.scan(accounts).count() == 1_100


async def test_operations_of_one_transaction_may_be_gathered(db: au.Cluster, accounts: au.Table[Account]) -> None:
    async with db.aio.transaction() as tx:
        rows = await asyncio.gather(*(tx.get(accounts, number) for number in range(10)))
        await asyncio.wait_for(tx.delete(accounts, 1), timeout=PATIENCE_S)
    assert [row.id for row in rows if row] == list(range(10))


async def test_run_tries_again_and_tokens_make_it_once(db: au.Cluster, accounts: au.Table[Account]) -> None:
    tries = []

    async def add(tx: au.AsyncTransaction) -> str:
        tries.append(1)
        await tx.get(accounts, 1)
        if len(tries) == 1:
            async with db.aio.transaction() as other:
                await other.update(accounts, 1, balance=0)
        await tx.update(accounts, 1, balance=col("balance") + 1)
        return "done"

    assert await db.aio.run(add) == "done"
    assert len(tries) == 2
    assert await db.aio.run(add, token="t-1") == "done"
    assert await db.aio.run(add, token="t-1") is None
    row = await db.aio.get(accounts, 1)
    assert row is not None
    assert row.balance == 2


async def test_a_cancelled_commit_does_not_harm_the_others(db: au.Cluster, accounts: au.Table[Account]) -> None:
    async def work(number: int) -> None:
        async with db.aio.transaction() as tx:
            await tx.update(accounts, number, balance=1)

    tasks = [asyncio.create_task(work(number)) for number in range(50)]
    await asyncio.sleep(0)
    for task in tasks[::2]:
        task.cancel()
    results = await asyncio.gather(*tasks, return_exceptions=True)
    assert all(result is None or isinstance(result, asyncio.CancelledError) for result in results)
    assert all(result is None for result in results[1::2])


async def test_the_loop_runs_while_a_commit_waits(db: au.Cluster, accounts: au.Table[Account]) -> None:
    turns = 0

    async def turn() -> None:
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    task = asyncio.create_task(turn())
    for number in range(20):
        async with db.aio.transaction() as tx:
            await tx.update(accounts, number, balance=1)
    task.cancel()
    assert turns > 0


def test_loops_in_several_threads_share_a_cluster(db: au.Cluster, accounts: au.Table[Account]) -> None:
    async def work(first: int) -> None:
        async def one(number: int) -> None:
            async with db.aio.transaction() as tx:
                await tx.insert(accounts, Account(number, "x"))

        await asyncio.gather(*(one(number) for number in range(first, first + 200)))

    threads = [threading.Thread(target=lambda n=n: asyncio.run(work(1_000 * n))) for n in range(1, 5)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert db.scan(accounts).count() == 900


class SlowLoop(asyncio.SelectorEventLoop):
    """A loop that lets other threads go on whenever it is asked whether it is closed."""

    def is_closed(self) -> bool:
        time.sleep(0.001)
        return super().is_closed()


def test_loops_that_come_at_the_same_time_do_not_dead_lock(db: au.Cluster, accounts: au.Table[Account]) -> None:
    """A loop's first commit asks those before it whether they are closed, and did so with their list locked.

    Asking is Python, which may let another thread go on; when that had its first commit too, it waited for the list
    with the interpreter in its hands, and the first thread for the interpreter.
    """

    async def work(number: int) -> None:
        async with db.aio.transaction() as tx:
            await tx.update(accounts, number, balance=number)

    def run(number: int) -> None:
        with asyncio.Runner(loop_factory=SlowLoop) as runner:
            runner.run(work(number))

    threads = [threading.Thread(target=run, args=(number,), daemon=True) for number in range(24)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(timeout=PATIENCE_S)
        assert not thread.is_alive()
    assert [row.balance for row in db.scan(accounts, 0, 24)] == list(range(24))


def test_one_cluster_serves_loop_after_loop(db: au.Cluster, accounts: au.Table[Account]) -> None:
    async def work(number: int) -> None:
        async with db.aio.transaction() as tx:
            await tx.update(accounts, 1, balance=number)

    for number in range(5):
        asyncio.run(work(number))
    row = db.get(accounts, 1)
    assert row is not None
    assert row.balance == 4


def test_a_transaction_without_a_loop_still_answers(db: au.Cluster, accounts: au.Table[Account]) -> None:
    """What needs no waiting is complete without a loop."""
    tx = db.aio.transaction()
    with pytest.raises(StopIteration):
        next(iter(tx.__aenter__().__await__()))
    with pytest.raises(StopIteration) as answer:
        next(iter(tx.get(accounts, 1).__await__()))
    assert answer.value.value == Account(1, "owner 1", 100)
    with pytest.raises(StopIteration):
        next(iter(tx.rollback().__await__()))


async def test_a_closed_cluster_says_so(db: au.Cluster, accounts: au.Table[Account]) -> None:
    db.close()
    with pytest.raises(ex.ClusterClosed):
        await db.aio.get(accounts, 1)
    with pytest.raises(ex.ClusterClosed):
        async with db.aio.transaction():
            pass


async def test_definitions_are_awaitable_too(db: au.Cluster, accounts: au.Table[Account]) -> None:
    table = await db.aio.create_table("others", Account, exist_ok=True)
    table = await db.aio.add_check(table, "solvent", col("balance") >= 0)
    table = await db.aio.add_foreign_key(table, "id", parent=accounts, name="parent")
    with pytest.raises(ex.ForeignKeyViolation):
        await db.aio.insert_many(table, [Account(1000, "nobody")])
    for name in ("parent", "solvent"):
        table = await db.aio.drop_constraint(table, name)
    looser = await db.aio.drop_not_null("others", "owner")
    await db.aio.set_not_null(looser, "owner")
    assert (await db.aio.table("others", Account)).row is Account
    assert await db.aio.tables() == ["accounts", "others"]
    await db.aio.drop_table("others")
    assert await db.aio.tables() == ["accounts"]
    await db.aio.run(lambda tx: tx.delete(accounts, 1), token="gone")
    assert await db.aio.committed("gone") is not None
    assert await db.aio.committed("never") is None


async def test_an_iteration_that_is_left_frees_what_it_holds(db: au.Cluster, accounts: au.Table[Account]) -> None:
    async with db.aio.transaction() as tx:
        async with tx.range(accounts) as rows:
            async for row in rows:
                assert row.id == 0
                break
        assert [row async for row in rows] == []
        again = tx.range(accounts)
        assert (await anext(again)).id == 0
        await again.aclose()
        with pytest.raises(StopAsyncIteration):
            await anext(again)


def test_a_closed_cluster_does_not_wait_for_the_garbage_collector(tmp_path: Path) -> None:
    """``db`` and ``db.aio`` know each other: files and memory of closed clusters stayed until a collection came."""

    async def read(db: au.Cluster) -> None:
        assert await db.aio.get(db.table("accounts"), 1) is None

    def use() -> None:
        with au.open(tmp_path / "cluster") as db:
            db.create_table("accounts", Account, exist_ok=True)
            asyncio.run(read(db))

    use()
    gc.collect()
    gc.disable()
    try:
        before = len(list(Path("/proc/self/fd").iterdir()))
        for _ in range(3):
            use()
        assert len(list(Path("/proc/self/fd").iterdir())) <= before
    finally:
        gc.enable()


async def test_errors_come_when_an_operation_is_awaited(db: au.Cluster, accounts: au.Table[Account]) -> None:
    """They were raised by the call. `gather` never ran, and `anext` with a default crashed the interpreter."""
    async with db.aio.transaction() as tx:
        assert await anext(tx.range(accounts, 1000), None) is None
        assert await anext(tx.range(accounts, 99), None) == Account(99, "owner 99", 100)
        operations = tx.insert(accounts, Account(1, "twice")), tx.insert(accounts, Account(300, "new"))
        taken, done = await asyncio.gather(*operations, return_exceptions=True)
        assert isinstance(taken, ex.DuplicateKey)
        assert done == Account(300, "new")
    assert db.get(accounts, 300) == Account(300, "new")


async def test_an_error_that_nobody_awaits_keeps_the_transaction_from_committing(
    db: au.Cluster, accounts: au.Table[Account]
) -> None:
    tx = db.aio.transaction()
    await tx.__aenter__()
    await tx.insert(accounts, Account(300, "new"))
    forgotten = tx.insert(accounts, Account(1, "twice"))
    with pytest.raises(ex.AsyncMisuse, match="failed and was not awaited") as refused:
        await tx.commit()
    assert isinstance(refused.value.__cause__, ex.DuplicateKey)
    with pytest.raises(ex.DuplicateKey):
        await forgotten
    assert db.get(accounts, 300) is None


async def test_what_other_tasks_do_beside_a_savepoint_is_refused(db: au.Cluster, accounts: au.Table[Account]) -> None:
    """What one took back was also what another had done, and the other way round, without a word."""
    entered, go_on = asyncio.Event(), asyncio.Event()

    async def first(tx: au.AsyncTransaction) -> None:
        async with tx.savepoint():
            await tx.insert(accounts, Account(300, "first"))
            entered.set()
            await go_on.wait()
            # Tasks that it starts are within the block.
            await asyncio.gather(*(inner(tx, number) for number in range(2)))
            raise ValueError("taken back")

    async def inner(tx: au.AsyncTransaction, number: int) -> None:
        await tx.insert(accounts, Account(310 + number, "inner"))

    async def second(tx: au.AsyncTransaction) -> None:
        await entered.wait()
        try:
            with pytest.raises(ex.AsyncMisuse, match="another task"):
                async with tx.savepoint():
                    pass
            with pytest.raises(ex.AsyncMisuse, match="another task"):
                await tx.insert(accounts, Account(301, "second"))
        finally:
            go_on.set()

    async with db.aio.transaction() as tx:
        ends = await asyncio.gather(first(tx), second(tx), return_exceptions=True)
        assert [type(end) for end in ends] == [ValueError, type(None)]
        savepoint = tx.savepoint()
        for number in range(2):
            async with savepoint if number == 0 else tx.savepoint():
                await tx.insert(accounts, Account(320 + number, "later"))
    assert [row.id for row in db.scan(accounts, 300)] == [320, 321]


async def test_a_cancelled_load_leaves_nothing(db: au.Cluster, accounts: au.Table[Account]) -> None:
    """It went on in its thread, and its rows appeared after whoever waited had given up."""
    given, go_on, ended = asyncio.Event(), threading.Event(), threading.Event()
    loop = asyncio.get_running_loop()

    def rows() -> Iterator[Account]:
        try:
            yield Account(300, "first")
            loop.call_soon_threadsafe(given.set)
            assert go_on.wait(PATIENCE_S)
            yield Account(301, "second")
        finally:
            ended.set()

    load = asyncio.create_task(db.aio.load(accounts, rows()))
    await given.wait()
    load.cancel()
    with pytest.raises(asyncio.CancelledError):
        await load
    go_on.set()
    assert await asyncio.to_thread(ended.wait, 30)
    # A load of one's own ends after the one before.
    assert await db.aio.load(accounts, [Account(400, "other")]) == 1
    assert [row.id for row in db.scan(accounts, 300)] == [400]


async def test_run_refuses_what_is_not_awaitable(db: au.Cluster, accounts: au.Table[Account]) -> None:
    with pytest.raises(ex.AsyncMisuse, match="the function is not async"):
        await db.aio.run(lambda tx: None)  # type: ignore[arg-type,return-value]


@pytest.mark.parametrize("kept", ["kept", "lost"])
async def test_a_token_gives_the_result_of_the_work_that_it_was_committed_with(
    db: au.Cluster, accounts: au.Table[Account], kept: str
) -> None:
    """Where the writer had crashed during the commit, the work was done, and its result was lost."""

    async def insert(tx: au.AsyncTransaction) -> Account:
        return await tx.insert(accounts, Account(300, "new"))

    db.faults.crash_writer(during_commit=kept)
    assert await db.aio.run(insert, token="a") == Account(300, "new")
    assert await db.aio.run(insert, token="a") is None
    db.faults.crash_writer(during_commit=kept)
    assert db.run(lambda tx: tx.insert(accounts, Account(301, "new")), token="b") == Account(301, "new")
    assert db.run(lambda tx: tx.insert(accounts, Account(301, "new")), token="b") is None


async def test_views_of_any_moment_and_of_replicas(db: au.Cluster, accounts: au.Table[Account]) -> None:
    before = db.vdl
    await db.aio.insert_many(accounts, [Account(number, "new") for number in range(100, 1_000)])
    async with db.aio.view(at=before) as view:
        assert await view.get_many(accounts, [1, 100]) == [Account(1, "owner 1", 100), None]
        assert await view.scan(await view.table("accounts")).count() == 100
    with pytest.raises(ex.TransactionClosed):
        await view.get(accounts, 1)
    replica = db.instance(db.add_replica())
    async with db.aio.view(after=db.vdl, endpoint=db.reader) as view:
        assert replica.pick().connections == 1
        assert [row.id async for row in view.range(accounts, 50)] == list(range(50, 1_000))


async def test_queries_have_the_same_steps_and_answers(db: au.Cluster, accounts: au.Table[Account]) -> None:
    def ask(scan: Any) -> Any:
        rows = scan(accounts).join(scan(accounts).filter(col("id") < 50), "id", "semi").with_columns(odd=col("id") % 2)
        return rows.group_by("odd").agg(ids=col("id").sum()).select("ids").sort("ids", descending=True).limit(1)

    query = ask(db.aio.scan)
    assert await query.to_dicts() == [row async for row in query] == ask(db.scan).to_dicts() == [{"ids": 625}]
    assert [batch async for batch in query.batches()] == (await query.to_arrow()).to_batches()
    assert {name for name in dir(au.Scan) if not name.startswith("_")} - set(dir(au.AsyncScan)) == {"partitions"}


async def test_instances_nodes_and_backups_are_looked_after_from_a_loop(tmp_path: Path) -> None:
    class Entry(au.Row, key="id"):
        id: int

    db = au.open(tmp_path / "c", backup=tmp_path / "backup")
    aio = db.aio
    assert await aio.add_replica("reports", tier=3) == "reports"
    await aio.remove_replica("reports")
    assert db.instances == ("instance-1",)
    await aio.drop_table(await aio.create_table("entries", Entry))
    assert await aio.tables() == []
    await aio.snapshot("empty")
    assert await aio.backup_now() > 0
    await aio.copy_snapshot("empty", tmp_path / "copy")
    await aio.wait_restored()
    node = await aio.add_node("az1", "az1/spare")
    await aio.drain_node(node.path)
    await aio.remove_node(node.path)
    assert len(db.status().nodes) == 6
    await aio.close()
    assert db.closed
