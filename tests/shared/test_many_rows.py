"""Statements that change many rows cost in proportion to their rows, and let other writers pass."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.support import PATIENCE_S, eventually

ROWS = 20_000
STEP = 10
CHANGES = ROWS // STEP

ITEMS = [
    "CREATE TABLE other (id int PRIMARY KEY, n int)",
    "INSERT INTO other VALUES (1, 0)",
    "CREATE TABLE items (id int PRIMARY KEY, code text, n int)",
    f"INSERT INTO items SELECT 2 * i, repeat(md5(i::text), 8), 0 FROM generate_series(1, {ROWS}) i",
    "CREATE INDEX ON items (code)",
]
SCATTERED = {
    "insert": f"INSERT INTO items SELECT 2 * i + 1, md5(i::text), 0 FROM generate_series(1, {ROWS}, {STEP}) i",
    "update": f"UPDATE items SET code = md5(code) WHERE id % {2 * STEP} = 0",
    "delete": f"DELETE FROM items WHERE id % {2 * STEP} = 0",
}

ORDERS = 500
SHOP = [
    "CREATE TABLE users (id int PRIMARY KEY)",
    "CREATE TABLE orders (id int PRIMARY KEY, buyer int REFERENCES users ON DELETE CASCADE, note text)",
    "CREATE TABLE parts (id int PRIMARY KEY, of int REFERENCES orders ON DELETE CASCADE, note text)",
    "CREATE TABLE reviews (id int PRIMARY KEY, of int REFERENCES orders ON DELETE SET NULL)",
    "INSERT INTO users SELECT generate_series(0, 3)",
    f"INSERT INTO orders SELECT i, i % 4, repeat('o', 900) FROM generate_series(1, {4 * ORDERS}) i",
    f"INSERT INTO parts SELECT i, 1 + i % {4 * ORDERS}, repeat('p', 900) FROM generate_series(1, {8 * ORDERS}) i",
    f"INSERT INTO reviews SELECT i, i FROM generate_series(1, {4 * ORDERS}) i",
]
SHOP_ROWS = "SELECT (SELECT count(*) FROM orders), (SELECT count(*) FROM parts), (SELECT count(of) FROM reviews)"


@contextmanager
def cold(path: Path, statements: list[str], *, shared: bool = True) -> Iterator[au.Cluster]:
    """A cluster that has run the statements, and has next to nothing in memory."""
    with au.open(path, cache_bytes=4 << 20) as db:
        for statement in statements:
            db.sql(statement)
    with au.open(path, shared=shared) as db:
        yield db


def sequencer_lookups(db: au.Cluster) -> int:
    cache = db.status().cache
    return cache.hits + cache.misses


@pytest.mark.parametrize("kind", SCATTERED)
def test_a_commit_does_not_start_again_for_each_page_of_an_index(cluster_dir: Path, kind: str) -> None:
    with cold(cluster_dir, ITEMS) as db:
        before = sequencer_lookups(db)
        assert db.sql(SCATTERED[kind]).status.endswith(f" {CHANGES}")
        assert sequencer_lookups(db) - before < 100 * CHANGES
    assert au.verify(cluster_dir).ok


def test_small_commits_pass_one_that_waits_for_pages(cluster_dir: Path) -> None:
    with cold(cluster_dir, ITEMS) as db, db.sql_session() as session, ThreadPoolExecutor(1) as pool:
        db.sql("UPDATE other SET n = 0")
        session.sql("BEGIN")
        session.sql(SCATTERED["insert"])
        misses = db.status().cache.misses
        with db.faults.disk_congestion(200, 200):
            large = pool.submit(session.sql, "COMMIT")
            assert eventually(lambda: db.status().cache.misses > misses)
            for _ in range(3):
                db.sql("UPDATE other SET n = n + 1")
            assert not large.done()
        large.result(PATIENCE_S)
        assert db.sql("SELECT count(*), (SELECT n FROM other) FROM items").to_list() == [(ROWS + CHANGES, 3)]


def test_a_large_commit_comes_through_among_schema_changes_and_writers_of_its_table(cluster_dir: Path) -> None:
    with cold(cluster_dir, ITEMS) as db, ThreadPoolExecutor(2) as pool, db.sql_session() as session:
        session.sql("BEGIN")
        session.sql("UPDATE items SET code = md5(code), n = 1 WHERE id > 2")
        large = pool.submit(session.sql, "COMMIT")

        def write() -> int:
            count = 0
            while not large.done():
                db.sql("UPDATE items SET n = n + 1 WHERE id = 2")
                count += 1
            return count

        written = pool.submit(write)
        while not large.done():
            db.sql("ALTER TABLE other ALTER n SET DEFAULT 1")
            db.sql("ALTER TABLE other ALTER n DROP DEFAULT")
        large.result()
        expected = ROWS - 1 + written.result(PATIENCE_S)
        assert db.sql("SELECT sum(n) FROM items").to_list() == [(expected,)]
    assert au.verify(cluster_dir).ok


def delete_user(db: au.Cluster, interface: str) -> None:
    if interface == "rows":
        with db.transaction() as tx:
            tx.delete("users", 1)
    else:
        db.sql("DELETE FROM users WHERE id = 1", dialect=interface)


@pytest.mark.parametrize("interface", ["postgresql", "mysql", "rows"])
def test_a_cascade_does_not_start_again_for_each_page(cluster_dir: Path, interface: str) -> None:
    with cold(cluster_dir, SHOP, shared=False) as db:
        before = sequencer_lookups(db)
        delete_user(db, interface)
        assert sequencer_lookups(db) - before < 100 * 4 * ORDERS
        assert db.sql(SHOP_ROWS).to_list() == [(3 * ORDERS, 6 * ORDERS, 3 * ORDERS)]
    assert au.verify(cluster_dir).ok


def test_a_cascade_that_gives_up_a_wait_changes_nothing(cluster_dir: Path) -> None:
    with cold(cluster_dir, SHOP) as db, db.transaction() as holder, db.transaction(lock_timeout=0.05) as tx:
        holder.get("parts", 4 * ORDERS - 4, for_update=True)
        with pytest.raises(ex.LockTimeout):
            tx.delete("users", 1)
        assert tx.sql(SHOP_ROWS).to_list() == [(4 * ORDERS, 8 * ORDERS, 4 * ORDERS)]
        tx.delete("users", 2)
        assert tx.sql(SHOP_ROWS).to_list() == [(3 * ORDERS, 6 * ORDERS, 3 * ORDERS)]


def test_a_cascade_that_has_waited_finds_a_row_under_its_new_key(cluster_dir: Path) -> None:
    # Unlike a SQL session, this holder does not lock the row's parent, so the cascade gets as far as the row.
    with cold(cluster_dir, SHOP) as db, ThreadPoolExecutor(1) as pool, db.transaction() as holder:
        holder.sql(f"UPDATE parts SET id = -1 WHERE id = {8 * ORDERS - 4}")
        deleting = pool.submit(delete_user, db, "postgresql")
        # The cascade locks this row just before that of the holder.
        free = f"SELECT id FROM parts WHERE id = {4 * ORDERS - 4} FOR UPDATE SKIP LOCKED"
        assert eventually(lambda: not db.sql(free).to_list())
        holder.commit()
        deleting.result(PATIENCE_S)
        assert db.sql(SHOP_ROWS).to_list() == [(3 * ORDERS, 6 * ORDERS, 3 * ORDERS)]


@pytest.mark.parametrize(("columns", "dialect"), [("n", "postgresql"), ("id", "mysql")])
def test_many_rows_reserve_their_numbers_in_few_commits(cluster_dir: Path, columns: str, dialect: str) -> None:
    rows = 200_000
    with au.open(cluster_dir, shared=True) as db:
        db.sql("CREATE TABLE t (id serial PRIMARY KEY, n int)")
        db.sql(f"CREATE VIEW v AS SELECT generate_series(1, {rows}) AS n")
        with db.sql_session(dialect=dialect) as session:
            session.sql("BEGIN")
            before = db.status().points.allocated
            session.sql(f"INSERT INTO t ({columns}) SELECT n FROM v")
            assert db.status().points.allocated - before < rows // 4000
            session.sql("COMMIT")
        assert db.sql("INSERT INTO t (n) VALUES (0) RETURNING id").to_list() == [(rows + 1,)]


def test_a_cascade_ends_before_the_next_foreign_key_is_checked():
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE a (id int PRIMARY KEY)")
        db.sql("CREATE TABLE b (id int PRIMARY KEY, a int REFERENCES a ON DELETE CASCADE)")
        db.sql("CREATE TABLE c (b int REFERENCES b ON DELETE CASCADE, a int REFERENCES a ON DELETE RESTRICT)")
        for table, row in [("a", "1"), ("b", "1, 1"), ("c", "1, 1")]:
            db.sql(f"INSERT INTO {table} VALUES ({row})")
        db.sql("DELETE FROM a")
        assert db.sql("SELECT count(*) FROM c").to_list() == [(0,)]
