"""A large transaction builds its pages while others commit, and keeps every rule."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex

ROWS = 6_000


class Item(au.Row, key="id", indexes=[au.index("by_code", "code", unique=True)]):
    id: int
    code: int
    note: bytes


def test_large_and_small_commits_in_one_table_lose_nothing(cluster_dir):
    with au.open(cluster_dir) as db, ThreadPoolExecutor(3) as pool:
        table, done = db.create_table("items", Item), threading.Event()
        db.insert_many(table, [Item(-1, -1, b"")])

        def small():
            count = 0
            while not done.is_set():
                count += 1
                with db.transaction() as tx:
                    tx.insert(table, Item(3 * count + 2, 3 * count + 2, bytes(9_000)))
                    tx.update(table, -1, code=col("code") - 1)
            return count

        def large(offset):
            for first in (0, 3 * ROWS):
                keys = range(first + offset, first + 3 * ROWS, 3)
                db.insert_many(table, [(key, key, bytes(100)) for key in keys])

        counted = pool.submit(small)
        try:
            list(pool.map(large, (0, 1)))
        finally:
            done.set()
        count = counted.result()
        with db.view() as view:
            assert view.get(table, -1).code == -1 - count
            assert len(list(view.range(table))) == len(list(view.range(table.index("by_code")))) == 4 * ROWS + count + 1
    assert au.verify(cluster_dir).ok


def test_a_conflict_in_a_large_commit_leaves_no_row_and_no_page(cluster_dir):
    with au.open(cluster_dir) as db:
        table = db.create_table("items", Item)
        tx = db.transaction().__enter__()
        tx.insert_many(table, [(key, key, bytes(100)) for key in range(ROWS)])
        db.insert_many(table, [Item(-1, ROWS - 1, b"")])
        with pytest.raises(ex.WriteConflict):
            tx.commit()
        assert db.scan(table).count() == 1
        db.insert_many(table, [(key, key, bytes(100)) for key in range(ROWS - 1)])
        assert db.scan(table).count() == ROWS
    assert au.verify(cluster_dir).ok


@pytest.mark.parametrize("shared", [False, True])
def test_staged_commits_are_atomic_beside_writers_and_schema_changes(cluster_dir, shared):
    with au.open(cluster_dir, shared=shared) as db, ThreadPoolExecutor(2) as pool:
        table, other = db.create_table("items", Item), db.create_table("other", Item)

        def large(first):
            db.insert_many(table, [(key, key, bytes(1_000)) for key in range(first, first + ROWS)])

        commits, count = [pool.submit(large, first) for first in (0, ROWS)], 0
        while not all(commit.done() for commit in commits):
            count += 1
            db.insert_many(other, [Item(count, count, b"")])
            assert db.scan(table).count() % ROWS == 0
            if count % 10 == 0:
                db.create_table(f"t{count}", Item)
        for commit in commits:
            commit.result()
    with au.open(cluster_dir) as db:
        assert (db.scan("items").count(), db.scan("other").count()) == (2 * ROWS, count)
    assert au.verify(cluster_dir).ok
