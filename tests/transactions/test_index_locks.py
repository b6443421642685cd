"""`for_update` through an index: the rows are locked, and given only if they are still in the range then."""

from __future__ import annotations

import asyncio
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine import Isolation, col
from aurora_engine import exceptions as ex

JOBS = 200
every_level = pytest.mark.parametrize("isolation", ["read committed", "snapshot", "serializable"])


class Job(
    au.Row,
    key="id",
    indexes=[au.index("queue", "state", au.desc("priority")), au.index("by_name", "name", unique=True)],
):
    id: int
    name: str
    priority: int
    state: str = "waiting"
    runs: int = 0


@pytest.fixture
def jobs(db: au.Cluster) -> au.Table[Job]:
    table = db.create_table("jobs", Job)
    db.insert_many(table, [Job(n, f"job {n}", n) for n in range(JOBS)])
    return table


def take(tx: au.Transaction, jobs: au.Table[Job], **options: Any) -> list[int]:
    return [job.id for job in tx.range(jobs.index("queue"), prefix="waiting", for_update=True, **options)]


def test_what_is_given_is_locked_and_nothing_else(db: au.Cluster, jobs: au.Table[Job]) -> None:
    with db.transaction() as first, db.transaction() as second:
        assert take(first, jobs, limit=2, where=col("id") != 198) == [199, 197]
        assert take(second, jobs, limit=2, skip_locked=True) == [198, 196]
        assert take(second, jobs, limit=1, reverse=True, nowait=True) == [0]
        with pytest.raises(ex.LockNotAvailable):
            take(second, jobs, nowait=True)
        with pytest.raises(ex.LockNotAvailable):
            second.get(jobs, 197, for_update=True, nowait=True)


def test_a_unique_index_locks_its_row(db: au.Cluster, jobs: au.Table[Job]) -> None:
    by_name = jobs.index("by_name")
    with db.transaction() as first, db.transaction() as second:
        assert first.get(by_name, "job 7", for_update=True) == Job(7, "job 7", 7)
        assert first.get(by_name, "no job", for_update=True) is None
        assert second.get(jobs, 7, for_update=True, skip_locked=True) is None
        assert second.get(by_name, "job 7", for_update=True, skip_locked=True) is None
        with pytest.raises(ex.UsageError, match="unique"):
            first.get(jobs.index("queue"), ("waiting", 7), for_update=True)


@every_level
async def test_a_row_that_has_left_the_range_while_it_was_waited_for_is_not_given(
    db: au.Cluster, jobs: au.Table[Job], isolation: Isolation
) -> None:
    async with db.aio.transaction(isolation=isolation) as waiter:
        async with db.aio.transaction() as owner:
            await owner.update(jobs, 199, state="done")
            waiting = anext(waiter.range(jobs.index("queue"), prefix="waiting", for_update=True))
            assert asyncio.isfuture(waiting)
        assert (await waiting).id == 198


@every_level
async def test_a_first_look_up_sees_what_it_has_waited_for(
    db: au.Cluster, jobs: au.Table[Job], isolation: Isolation
) -> None:
    async with db.aio.transaction(isolation=isolation) as waiter:
        async with db.aio.transaction() as owner:
            await owner.update(jobs, 7, runs=1)
            waiting = waiter.get(jobs.index("by_name"), "job 7", for_update=True)
        assert await waiting == Job(7, "job 7", 7, runs=1)


async def test_a_commit_may_follow_in_the_turn_in_which_a_wait_ended(db, jobs):
    """Awaiting a finished future does not yield, so the commit comes before the future's callbacks."""
    async with db.aio.transaction(isolation="read committed") as waiter:
        with db.transaction() as owner:
            owner.get(jobs, 7, for_update=True)
            waiting = waiter.update(jobs, 7, runs=1)
        while not waiting.done():  # noqa: ASYNC110 - a callback would come too late
            await asyncio.sleep(0)
        await waiting
    assert db.get(jobs, 7).runs == 1


async def test_a_value_that_went_to_another_row_meanwhile_is_found(db: au.Cluster, jobs: au.Table[Job]) -> None:
    """The look-up gave `None` for a value that was there in every state. Found in review."""
    async with db.aio.transaction(isolation="read committed") as waiter:
        await waiter.get(jobs, 0)
        async with db.aio.transaction() as owner:
            await owner.delete(jobs, 7)
            heir = await owner.insert(jobs, Job(JOBS, "job 7", 7))
            waiting = waiter.get(jobs.index("by_name"), "job 7", for_update=True)
        assert await waiting == heir


def test_rows_that_change_during_the_range(db: au.Cluster, jobs: au.Table[Job]) -> None:
    bounds = ("waiting", 9), ("waiting", 5)
    with db.transaction(isolation="read committed") as tx:
        rows = tx.range(jobs.index("queue"), *bounds, for_update=True)
        assert next(rows).id == 9
        db.upsert_many(jobs, [Job(8, "out below", 5), Job(7, "still in", 9), Job(6, "out above", 10)])
        assert [job.name for job in rows] == ["still in"]
    with db.transaction() as tx:
        tx.get(jobs, 0)
        db.upsert_many(jobs, [Job(199, "changed", 199)])
        with pytest.raises(ex.WriteConflict):
            take(tx, jobs)


@every_level
def test_workers_run_each_job_once(db: au.Cluster, jobs: au.Table[Job], isolation: Isolation) -> None:
    def run_next(tx: au.Transaction) -> bool:
        taken = take(tx, jobs, limit=1, skip_locked=True)
        for job in taken:
            tx.update(jobs, job, state="done", runs=col("runs") + 1)
        return bool(taken)

    def work(_worker: int) -> None:
        while db.run(run_next, isolation=isolation, retries=JOBS):
            pass

    with ThreadPoolExecutor(8) as workers:
        list(workers.map(work, range(8)))
    assert [job.runs for job in db.scan(jobs)] == [1] * JOBS
