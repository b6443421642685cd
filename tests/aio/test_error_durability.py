"""An error that another commit causes is raised only once that commit is durable, on an event loop as in a thread."""

from __future__ import annotations

import asyncio
import contextlib
import datetime as dt
import gc
import threading
import weakref
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.support import PATIENCE_S


class Count(au.Row, key="id"):
    id: int
    n: int


Step = Callable[[au.AsyncTransaction, au.Table[Count]], Awaitable[object]]

CASES: dict[str, tuple[au.Isolation, Step, type[ex.AuroraError]]] = {
    "update": ("snapshot", lambda tx, t: tx.update(t, 1, n=2), ex.WriteConflict),
    "delete": ("snapshot", lambda tx, t: tx.delete(t, 1), ex.WriteConflict),
    "get for update": ("snapshot", lambda tx, t: tx.get(t, 1, for_update=True), ex.WriteConflict),
    "upsert_many": ("snapshot", lambda tx, t: tx.upsert_many(t, [Count(1, 2)]), ex.WriteConflict),
    "insert": ("read committed", lambda tx, t: tx.insert(t, Count(3, 2)), ex.DuplicateKey),
    "insert_many": ("read committed", lambda tx, t: tx.insert_many(t, [Count(3, 2)]), ex.DuplicateKey),
    "commit": ("serializable", lambda tx, _: tx.commit(), ex.SerializationFailure),
}


@pytest.mark.parametrize(("isolation", "step", "error"), CASES.values(), ids=CASES)
async def test_an_error_waits_for_the_commit_that_causes_it(
    isolation: au.Isolation, step: Step, error: type[ex.AuroraError]
) -> None:
    with au.open(memory=True) as db:
        counts = db.create_table("counts", Count)
        db.insert_many(counts, [Count(1, 0), Count(2, 0)])

        async def run_step() -> None:
            await step(loser, counts)

        async with db.aio.transaction(isolation=isolation) as loser, db.aio.transaction() as winner:
            await loser.get(counts, 1)
            await loser.update(counts, 2, n=2)
            await winner.update(counts, 1, n=1)
            await winner.insert(counts, Count(3, 1))
            with db.faults.pause(interval=dt.timedelta(hours=1)):
                committing = winner.commit()
                failing = asyncio.create_task(run_step())
                done, _ = await asyncio.wait([failing], timeout=0.05)
            with pytest.raises(error):
                await failing
            assert db.get(counts, 1) == Count(1, 1)
            await committing
            await loser.rollback()
        assert not done, "the error was raised while storage was paused"


STATEMENTS = {name: case for name, case in CASES.items() if name != "commit"}


@pytest.fixture
def cluster() -> Iterator[au.Cluster]:
    with au.open(memory=True) as db:
        yield db


@pytest.fixture
def counts(cluster: au.Cluster) -> au.Table[Count]:
    table = cluster.create_table("counts", Count)
    cluster.insert_many(table, [Count(1, 0), Count(2, 0)])
    return table


async def begin_race(db: au.Cluster, counts: au.Table[Count], loser: au.AsyncTransaction) -> au.AsyncTransaction:
    """Returns an open transaction whose commit makes each of the steps fail in `loser`."""
    await loser.get(counts, 1)
    await loser.update(counts, 2, n=2)
    winner = await db.aio.transaction().__aenter__()
    await winner.update(counts, 1, n=1)
    await winner.insert(counts, Count(3, 1))
    return winner


@contextlib.asynccontextmanager
async def losing(db: au.Cluster, counts: au.Table[Count], loser: au.AsyncTransaction) -> AsyncIterator[None]:
    """Within the block, the commit that makes the steps fail is not durable."""
    winner = await begin_race(db, counts, loser)
    with db.faults.pause(interval=dt.timedelta(hours=1)):
        committing = winner.commit()
        yield
    await committing


async def finished(awaitable: Any) -> None:
    """Waits for an operation's future without retrieving its outcome."""
    done, _ = await asyncio.wait([awaitable], timeout=PATIENCE_S)
    assert done


@pytest.mark.parametrize(("isolation", "step", "error"), STATEMENTS.values(), ids=STATEMENTS)
async def test_a_held_error_that_nobody_awaits_stops_the_commit(
    cluster: au.Cluster, counts: au.Table[Count], isolation: au.Isolation, step: Step, error: type[ex.AuroraError]
) -> None:
    loser = await cluster.aio.transaction(isolation=isolation).__aenter__()
    async with losing(cluster, counts, loser):
        forgotten = step(loser, counts)
    await finished(forgotten)
    with pytest.raises(ex.AsyncMisuse, match="failed and was not awaited") as refused:
        await loser.__aexit__(None, None, None)
    assert isinstance(refused.value.__cause__, error)
    assert cluster.get(counts, 2) == Count(2, 0)
    with pytest.raises(error):
        await forgotten


async def test_a_lock_timeout_that_nobody_awaits_stops_the_commit(cluster: au.Cluster, counts: au.Table[Count]) -> None:
    async with cluster.aio.transaction() as holder, cluster.aio.transaction(lock_timeout=0.001) as tx:
        await holder.update(counts, 1, n=1)
        forgotten = tx.update(counts, 1, n=2)
        await finished(forgotten)
        with pytest.raises(ex.AsyncMisuse, match="failed and was not awaited"):
            await tx.commit()
        with pytest.raises(ex.LockTimeout):
            await forgotten


@pytest.mark.parametrize("how", ["await", "await when done", "gather", "result", "cancel"])
async def test_a_held_error_that_is_handled_allows_the_commit(
    cluster: au.Cluster, counts: au.Table[Count], how: str
) -> None:
    async def wait() -> None:
        await failing

    async with cluster.aio.transaction() as loser:
        async with losing(cluster, counts, loser):
            failing: Any = loser.update(counts, 1, n=2)
            if how == "cancel":
                failing.cancel()
            elif how == "await":
                task = asyncio.create_task(wait())
                await asyncio.sleep(0)
        await finished(failing)
        with pytest.raises(asyncio.CancelledError if how == "cancel" else ex.WriteConflict):  # noqa: PT012 - one runs
            if how == "result":
                failing.result()
            elif how == "gather":
                await asyncio.gather(failing)
            else:
                await (task if how == "await" else failing)
    assert cluster.get(counts, 2) == Count(2, 2)


async def test_a_retrieved_error_does_not_keep_its_frames_alive(cluster: au.Cluster, counts: au.Table[Count]) -> None:
    async def abandon() -> weakref.ref[threading.Event]:
        local = threading.Event()
        loser = await cluster.aio.transaction().__aenter__()
        async with losing(cluster, counts, loser):
            failing = loser.update(counts, 1, n=2)
        with contextlib.suppress(ex.WriteConflict):
            await failing
        return weakref.ref(local)

    local = await abandon()
    await asyncio.sleep(0)
    gc.collect()
    assert local() is None


@pytest.mark.parametrize("has_failed", [False, True], ids=["outstanding", "failed"])
async def test_the_end_of_the_block_raises_the_error_of_a_forgotten_commit(
    cluster: au.Cluster, counts: au.Table[Count], has_failed: bool
) -> None:
    loser = await cluster.aio.transaction(isolation="serializable").__aenter__()
    async with losing(cluster, counts, loser):
        forgotten = loser.commit()
        with pytest.raises(ex.TransactionClosed):
            await loser.commit()
        if not has_failed:
            leaving = loser.__aexit__(None, None, None)
    if has_failed:
        await finished(forgotten)
        leaving = loser.__aexit__(None, None, None)
    with pytest.raises(ex.SerializationFailure):
        await leaving
    assert cluster.get(counts, 2) == Count(2, 0)


async def test_run_retries_a_forgotten_commit_that_fails(cluster: au.Cluster, counts: au.Table[Count]) -> None:
    attempts: list[object] = []

    async def work(tx: au.AsyncTransaction) -> None:
        if attempts:
            await tx.update(counts, 2, n=7)
            return
        async with losing(cluster, counts, tx):
            attempts.append(tx.commit())

    await cluster.aio.run(work, isolation="serializable")
    assert cluster.get(counts, 2) == Count(2, 7)


async def test_the_end_of_the_block_waits_for_a_forgotten_commit(cluster: au.Cluster, counts: au.Table[Count]) -> None:
    tx = await cluster.aio.transaction().__aenter__()
    await tx.update(counts, 1, n=1)
    with cluster.faults.pause(interval=dt.timedelta(hours=1)):
        _forgotten = tx.commit()
        leaving = asyncio.ensure_future(tx.__aexit__(None, None, None))
        await asyncio.sleep(0)
        assert not leaving.done()
    await leaving
    assert tx.committed is not None


@pytest.mark.parametrize(("isolation", "step", "error"), CASES.values(), ids=CASES)
async def test_a_held_error_needs_no_thread(
    cluster: au.Cluster, counts: au.Table[Count], isolation: au.Isolation, step: Step, error: type[ex.AuroraError]
) -> None:
    loop, free = asyncio.get_running_loop(), threading.Event()
    loop.set_default_executor(ThreadPoolExecutor(1))
    occupied = loop.run_in_executor(None, free.wait)
    try:
        async with cluster.aio.transaction(isolation=isolation) as loser:
            async with losing(cluster, counts, loser):
                failing = step(loser, counts)
            await finished(failing)
            with pytest.raises(error):
                await failing
    finally:
        free.set()
        await occupied


@pytest.mark.parametrize(
    ("fate", "error"), [("lost", ex.WriterMoved), ("kept", ex.WriteConflict), ("close", ex.WriteConflict)]
)
async def test_a_held_error_follows_the_fate_of_its_cause(
    cluster: au.Cluster, counts: au.Table[Count], fate: str, error: type[ex.AuroraError]
) -> None:
    """The conflict is reported only if its cause is durable. A close makes it durable."""
    loser = await cluster.aio.transaction().__aenter__()
    winner = await begin_race(cluster, counts, loser)
    with cluster.faults.pause(interval=dt.timedelta(hours=1)):
        if fate == "kept":
            cluster.faults.crash_writer(during_commit="kept")
        committing, failing = winner.commit(), loser.update(counts, 1, n=2)
        if fate == "lost":
            cluster.faults.crash_writer()
        elif fate == "close":
            cluster.close()
    outcomes = await asyncio.wait_for(asyncio.gather(committing, failing, return_exceptions=True), PATIENCE_S)
    assert isinstance(outcomes[1], error)


async def test_a_members_blocking_commit_waits_for_the_cause_of_its_failure(tmp_path: Path) -> None:
    with au.open(tmp_path / "cluster", shared=True, lease=PATIENCE_S) as db:
        counts = db.create_table("counts", Count)
        db.insert_many(counts, [Count(1, 0), Count(2, 0)])
        has_read, may_commit = threading.Event(), threading.Event()

        def lose() -> None:
            with db.transaction(isolation="serializable") as loser:
                loser.update(counts, 2, n=loser.get(counts, 1).n + 2)
                has_read.set()
                assert may_commit.wait(PATIENCE_S)

        failing = asyncio.create_task(asyncio.to_thread(lose))
        assert await asyncio.to_thread(has_read.wait, PATIENCE_S)
        async with db.aio.transaction() as winner:
            await winner.update(counts, 1, n=1)
            with db.faults.pause(interval=dt.timedelta(hours=1)):
                committing = winner.commit()
                may_commit.set()
                done, _ = await asyncio.wait([failing], timeout=0.2)
            await committing
        with pytest.raises(ex.SerializationFailure):
            await failing
        assert not done, "the error was raised while storage was paused"
