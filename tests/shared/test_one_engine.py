"""The owner's handle runs on the engine that commits. Its open work moves there and back as the owner changes."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests import deadlines
from tests.shared.processes import Account, Processes
from tests.support import PATIENCE_S, eventually, size

ROUTES = pytest.mark.parametrize("route", ["b", "ba", "bab"])
"""The owners after ``a``, one after the other."""


@pytest.fixture
def pair(cluster_dir: Path) -> Iterator[tuple[au.Cluster, au.Cluster]]:
    """The handles ``a``, which is the owner, and ``b``. The table ``t`` has the rows 1 to 3."""
    options = {"shared": True, "lease": PATIENCE_S, "writers": 2}
    with (
        deadlines.extended("lock claim"),
        au.open(cluster_dir, **options, name="a") as a,
        au.open(cluster_dir, **options, name="b") as b,
    ):
        a.sql("CREATE TABLE t (id int PRIMARY KEY, n int)")
        a.sql("INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)")
        yield a, b


def move(db: au.Cluster, route: str) -> None:
    for owner in route:
        db.failover(owner)


def is_free(db: au.Cluster, statement: str) -> bool:
    """Whether a statement with ``NOWAIT`` gets its lock."""
    try:
        with db.transaction() as tx:
            tx.sql(statement).to_list()
    except ex.LockNotAvailable:
        return False
    return True


def free_rows(db: au.Cluster) -> list[int]:
    return [key for key in (1, 2, 3) if is_free(db, f"SELECT * FROM t WHERE id = {key} FOR UPDATE NOWAIT")]


def waits(db: au.Cluster) -> int:
    return db.sql("SELECT count(*) FROM pg_locks WHERE NOT granted").to_list()[0][0]


def test_the_owner_has_one_cache(cluster_dir: Path) -> None:
    with au.open(cluster_dir, shared=True, cache_bytes=64 << 20) as db:
        db.sql("CREATE TABLE t AS SELECT g AS id FROM generate_series(1, 20000) g")

        def is_same() -> bool:
            status = db.status()
            own = status.instances[0].cache
            return (own.bytes, own.bytes_max) == (status.cache.bytes, status.cache.bytes_max)

        assert eventually(is_same)


@ROUTES
def test_locks_and_savepoints_move_with_their_transaction(pair, route: str) -> None:
    a, b = pair
    with a.sql_session() as session:
        for statement in ["BEGIN", "UPDATE t SET n = 1 WHERE id = 1", "SAVEPOINT s", "UPDATE t SET n = 2 WHERE id = 2"]:
            session.sql(statement)
        move(a, route)
        assert free_rows(b) == [3]
        session.sql("ROLLBACK TO s")
        assert eventually(lambda: free_rows(b) == [2, 3])
        session.sql("UPDATE t SET n = 3 WHERE id = 3")
        session.sql("COMMIT")
    assert free_rows(b) == [1, 2, 3]
    assert b.sql("SELECT n FROM t ORDER BY id").to_list() == [(1,), (0,), (3,)]


@ROUTES
def test_the_locks_of_a_large_transaction_move_with_it(pair, route: str) -> None:
    a, b = pair
    a.sql("INSERT INTO t SELECT g, 0 FROM generate_series(4, 10000) g")
    with a.transaction() as tx:
        tx.sql("UPDATE t SET n = 1 WHERE id > 1")
        move(a, route)
        assert free_rows(b) == [1]
        assert not is_free(b, "SELECT * FROM t WHERE id = 9999 FOR UPDATE NOWAIT")
    assert b.sql("SELECT sum(n) FROM t").to_list() == [(9999,)]
    assert is_free(b, "SELECT * FROM t FOR UPDATE NOWAIT")


@ROUTES
def test_a_read_of_the_owner_keeps_a_table_lock_out_under_the_next_owners(pair, route: str) -> None:
    a, b = pair
    with a.sql_session() as reader, b.sql_session() as locker, ThreadPoolExecutor(1) as pool:
        reader.sql("BEGIN")
        reader.sql("TABLE t").to_list()
        locker.sql("BEGIN")
        locking = pool.submit(locker.sql, "LOCK TABLE t")
        assert eventually(lambda: waits(a) == 1)
        move(a, route)
        assert eventually(lambda: waits(a) == 1)
        assert not locking.done()
        reader.sql("COMMIT")
        locking.result()


@ROUTES
def test_a_lock_wait_of_the_owner_continues_and_sees_the_holders_commit(pair, route: str) -> None:
    a, b = pair
    with a.sql_session() as waiter, ThreadPoolExecutor(1) as pool:
        with b.transaction() as holder:
            holder.sql("UPDATE t SET n = n + 1 WHERE id = 1")
            adding = pool.submit(waiter.sql, "UPDATE t SET n = n + 10 WHERE id = 1")
            assert eventually(lambda: waits(a) == 1)
            move(a, route)
            assert eventually(lambda: waits(a) == 1)
        adding.result()
    assert b.sql("SELECT n FROM t WHERE id = 1").to_list() == [(11,)]


@ROUTES
def test_conflicts_and_schema_changes_reach_a_transaction_that_has_moved(pair, route: str) -> None:
    a, b = pair
    table = a.table("t")
    with a.view() as view, pytest.raises(ex.WriteConflict) as conflict, a.transaction() as tx:  # noqa: PT012
        tx.get(table, 1)
        b.sql("UPDATE t SET n = 1 WHERE id = 1")
        move(a, route)
        assert view.get(table, 1).n == 0
        tx.update(table, 2, n=2)
        tx.update(table, 1, n=2)
    assert conflict.value.writer == "b"
    b.sql("DROP TABLE t")
    with pytest.raises(ex.UnknownTable):
        a.get(table, 1)


def test_the_owner_times_out_and_finds_deadlocks_with_other_members(pair) -> None:
    a, b = pair
    with ThreadPoolExecutor(1) as pool, b.transaction(lock_timeout=None) as other:
        other.sql("UPDATE t SET n = 1 WHERE id = 1")
        with pytest.raises(ex.LockTimeout), a.transaction(lock_timeout=0.05) as tx:
            tx.update(a.table("t"), 1, n=2)
        with pytest.raises(ex.Deadlock), a.transaction() as tx:  # noqa: PT012
            tx.update(a.table("t"), 2, n=2)
            blocked = pool.submit(other.sql, "UPDATE t SET n = 1 WHERE id = 2")
            assert eventually(lambda: waits(a) == 1)
            tx.update(a.table("t"), 1, n=2)
        blocked.result()
    assert a.sql("SELECT sum(n) FROM t").to_list() == [(2,)]


def test_another_member_sees_each_commit_that_the_owner_has_acknowledged(pair) -> None:
    a, b = pair
    own, other = a.table("t"), b.table("t")

    async def set_in_task(n: int) -> None:
        async with a.aio.transaction() as tx:
            await tx.update(own, 1, n=n)

    for n in range(1, 100, 2):
        a.run(lambda tx, n=n: tx.update(own, 1, n=n))
        assert b.get(other, 1).n == n
        asyncio.run(set_in_task(n + 1))
        assert b.get(other, 1).n == n + 1


def test_members_that_join_a_busy_owner_miss_none_of_its_commits(cluster_dir: Path) -> None:
    with au.open(cluster_dir, shared=True, lease=PATIENCE_S) as owner, ThreadPoolExecutor(1) as pool:
        accounts, ends, added = owner.create_table("accounts", Account), threading.Event(), [0]

        def keep_adding() -> None:
            while not ends.is_set():
                owner.run(lambda tx: tx.upsert(accounts, Account(1, added[0] + 1)))
                added[0] += 1

        adding = pool.submit(keep_adding)
        try:
            for _ in range(size(quick=3, full=20)):
                # The owner stops its feed soon after the last member has left.
                assert not ends.wait(0.25)
                with au.open(cluster_dir, shared=True) as member:
                    for _ in range(20):
                        least = added[0]
                        assert member.get("accounts", 1).balance >= least
        finally:
            ends.set()
        adding.result()


def test_sql_sessions_see_no_error_and_no_repeated_number_while_the_owner_changes(pair) -> None:
    a, b = pair
    a.sql("CREATE TABLE log (id serial PRIMARY KEY)")
    ends, acknowledged = threading.Event(), []

    def keep_adding(db: au.Cluster) -> None:
        with db.sql_session() as session:
            while not ends.is_set():
                session.sql("BEGIN")
                session.sql("UPDATE t SET n = n + 1 WHERE id = 1")
                [(number,)] = session.sql("INSERT INTO log DEFAULT VALUES RETURNING id").to_list()
                session.sql("COMMIT")
                acknowledged.append(number)

    with ThreadPoolExecutor(4) as pool:
        adders = [pool.submit(keep_adding, db) for db in (a, b, a, b)]
        try:
            for owner in "ba" * size(quick=2, full=15):
                goal = len(acknowledged) + 10
                assert eventually(lambda goal=goal: len(acknowledged) >= goal or any(it.done() for it in adders))
                a.failover(owner)
        finally:
            ends.set()
        for adder in adders:
            adder.result()
    assert b.sql("SELECT n FROM t WHERE id = 1").to_list() == [(len(acknowledged),)]
    assert a.sql("SELECT id FROM log ORDER BY id").to_list() == [(number,) for number in sorted(acknowledged)]


def test_a_new_owner_takes_no_lock_before_its_holder_has_claimed_it(processes: Processes) -> None:
    processes.extend("lock claim")
    owner, heir, holder = processes.open(), processes.open(name="heir"), processes.open()
    holder.run("put(1, 0); tx = begin(); tx.update(accounts, 1, balance=1)")
    holder.stop()
    owner.exit()
    heir.start("with db.transaction(lock_timeout=None) as tx: tx.update(accounts, 1, balance=col('balance') + 1)")
    assert not heir.has_result(within_s=0.5)
    holder.resume()
    holder.run("tx.commit(); None")
    heir.result()
    assert holder.run("balances()") == {1: 2}


@pytest.mark.crash
def test_the_view_and_the_handles_of_a_successor_outlast_a_killed_owner(processes: Processes) -> None:
    owner, heir = processes.open(), processes.open()
    owner.run("put(1, 1)")
    heir.run("view = db.view(); tx = begin(); tx.update(accounts, 1, balance=5)")
    owner.run("put(2, 2)")
    owner.kill()
    # A transaction that begins before the heir has noticed may fail with the dead owner.
    heir.run("db.status(); None")
    assert heir.run("put(1, 3); balances()") == {1: 3, 2: 2}
    assert heir.run("[row.balance for row in view.range(accounts)]") == [1]
    with pytest.raises(ex.Retryable):
        heir.run("tx.commit()")
    assert heir.run("balances()") == {1: 3, 2: 2}
