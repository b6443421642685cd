"""Statements of several sessions on the same rows, and the limits on a statement's time and memory."""

import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import pytest

import aurora_engine as au
from tests.support import PATIENCE_S, eventually

WORKERS = 4
ROUNDS = 15


@pytest.fixture
def db() -> Iterator[au.Cluster]:
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL, name text UNIQUE)")
        db.sql("INSERT INTO accounts VALUES (1, 100, 'a'), (2, 100, 'b'), (3, 100, 'c')")
        yield db


@pytest.fixture
def holder(db: au.Cluster) -> Iterator[au.SqlSession]:
    """A session within a transaction."""
    with db.sql_session() as session:
        session.sql("BEGIN")
        yield session


@contextmanager
def fails_with(sqlstate: str) -> Iterator[None]:
    with pytest.raises(au.AuroraError) as caught:
        yield
    assert caught.value.sqlstate == sqlstate, caught.value


def balances(db: au.Cluster) -> dict[int, int]:
    return dict(db.sql("SELECT id, balance FROM accounts").to_list())


def is_locked(db: au.Cluster, key: int) -> bool:
    return not db.sql("SELECT id FROM accounts WHERE id = $1 FOR UPDATE SKIP LOCKED", [key]).to_list()


def run_across_commit(db: au.Cluster, holder: au.SqlSession, statement: str, end: str = "COMMIT") -> list[Any]:
    """Ends the holder's transaction while a statement is running, and returns the statement's rows.

    The statement must lock row 1 before any row of the holder. That lock shows that it has taken its snapshot.
    """
    with ThreadPoolExecutor(1) as pool, db.sql_session() as session:
        running: Future[list[Any]] = pool.submit(lambda: session.sql(statement).to_list())
        try:
            assert eventually(lambda: running.done() or is_locked(db, 1))
            assert not running.done(), running.result()
        finally:
            holder.sql(end)
        return running.result(PATIENCE_S)


def in_all_workers(db: au.Cluster, work: Callable[[au.SqlSession], Any]) -> list[Any]:
    start = threading.Barrier(WORKERS)

    def run(_worker: int) -> Any:
        with db.sql_session() as session:
            start.wait(PATIENCE_S)
            return work(session)

    with ThreadPoolExecutor(WORKERS) as pool:
        return list(pool.map(run, range(WORKERS)))


def test_all_parts_of_a_statement_keep_its_snapshot_across_a_wait(db, holder):
    holder.sql("UPDATE accounts SET balance = 7 WHERE id > 1")
    statement = """
        WITH up AS (UPDATE accounts SET balance = balance + 1 WHERE id < 3 RETURNING id, balance)
        SELECT id, balance, (SELECT balance FROM accounts WHERE id = up.id + 1) FROM up
    """
    assert run_across_commit(db, holder, statement) == [(1, 101, 100), (2, 8, 100)]


def test_a_statement_that_starts_again_makes_its_other_changes_once(db, holder):
    holder.sql("UPDATE accounts SET id = 4 WHERE id = 2")
    statement = """
        WITH up AS (UPDATE accounts SET balance = 0)
        INSERT INTO accounts VALUES (9, 1) ON CONFLICT (id) DO UPDATE SET balance = 2
    """
    run_across_commit(db, holder, statement)
    assert balances(db) == {1: 0, 3: 0, 4: 0, 9: 1}


@pytest.mark.parametrize(
    ("change", "after"),
    [
        ("UPDATE accounts SET balance = 50", {2: 51}),
        ("UPDATE accounts SET balance = 0", {}),
        ("UPDATE accounts SET name = 'other'", {2: 100, 9: 1}),
        ("DELETE FROM accounts", {9: 1}),
    ],
)
def test_merge_chooses_its_action_for_the_row_that_it_waited_for(db, holder, change, after):
    holder.sql(f"{change} WHERE id = 2")
    statement = """
        MERGE INTO accounts USING (VALUES ('a'), ('b')) v (who) ON name = who
        WHEN MATCHED AND balance = 0 THEN DELETE
        WHEN MATCHED THEN UPDATE SET balance = balance + 1
        WHEN NOT MATCHED THEN INSERT VALUES (9, 1, who)
    """
    run_across_commit(db, holder, statement)
    assert balances(db) == {1: 101, 3: 100, **after}


@pytest.mark.parametrize(
    ("change", "actions"),
    [
        ("UPDATE accounts SET balance = 50 WHERE id = 2", [("UPDATE", 2, 50, 51), ("DELETE", 3, 100, None)]),
        (
            "UPDATE accounts SET name = 'other' WHERE id = 2",
            [("DELETE", 2, 100, None), ("DELETE", 3, 100, None), ("INSERT", 9, None, 1)],
        ),
        (
            "UPDATE accounts SET id = 4, name = 'other' WHERE id = 2",
            [("DELETE", 3, 100, None), ("DELETE", 4, 100, None), ("INSERT", 9, None, 1)],
        ),
        ("UPDATE accounts SET balance = 0 WHERE id = 3", [("UPDATE", 2, 100, 101)]),
        ("UPDATE accounts SET id = 4 WHERE id = 3", [("UPDATE", 2, 100, 101), ("DELETE", 4, 100, None)]),
        # PostgreSQL 18.6 also inserts a row here, although no row of the source asks for one.
        ("DELETE FROM accounts WHERE id = 3", [("UPDATE", 2, 100, 101)]),
    ],
)
def test_merge_by_source_acts_on_the_row_that_it_waited_for(db, holder, change, actions):
    holder.sql(change)
    statement = """
        MERGE INTO accounts USING (VALUES ('a'), ('b')) v (who) ON name = who
        WHEN MATCHED THEN UPDATE SET balance = balance + 1
        WHEN NOT MATCHED THEN INSERT VALUES (9, 1, who)
        WHEN NOT MATCHED BY SOURCE AND balance > 0 THEN DELETE
        RETURNING merge_action(), id, old.balance, new.balance
    """
    rows = run_across_commit(db, holder, statement)
    assert sorted(rows, key=lambda row: row[1]) == [("UPDATE", 1, 100, 101), *actions]


def test_the_old_row_is_the_one_that_was_waited_for(db, holder):
    holder.sql("UPDATE accounts SET balance = 5 WHERE id = 2")
    rows = run_across_commit(db, holder, "UPDATE accounts SET balance = 0 RETURNING id, old.balance, new.balance")
    assert rows == [(1, 100, 0), (2, 5, 0), (3, 100, 0)]


@pytest.mark.parametrize("statement", ["TABLE rich FOR UPDATE", "UPDATE rich SET id = id RETURNING *"])
def test_a_view_is_computed_from_the_row_that_was_waited_for(db, holder, statement):
    db.sql("CREATE VIEW rich AS SELECT id, 2 * balance AS twice FROM accounts WHERE balance > 50")
    holder.sql("UPDATE accounts SET balance = 20 * id WHERE id > 1")
    assert run_across_commit(db, holder, statement) == [(1, 200), (3, 120)]


@pytest.mark.parametrize("shared", [False, True])
def test_changes_within_with_hand_out_each_job_once(tmp_path, shared):
    claim = """
        WITH next AS (SELECT ctid FROM jobs WHERE tries = 0 ORDER BY id LIMIT 2 FOR UPDATE SKIP LOCKED),
        taken AS (UPDATE jobs SET tries = tries + 1 FROM next WHERE jobs.ctid = next.ctid RETURNING id),
        counted AS (
            INSERT INTO totals SELECT 1, count(*) FROM taken ON CONFLICT (id) DO UPDATE SET n = totals.n + excluded.n
        )
        SELECT id FROM taken
    """
    count = 2 * WORKERS * ROUNDS
    with au.open(tmp_path / "db", shared=shared) as db:
        db.sql("CREATE TABLE jobs (id int PRIMARY KEY, tries int DEFAULT 0)")
        db.sql("CREATE TABLE totals (id int PRIMARY KEY, n int)")
        db.sql("INSERT INTO jobs SELECT generate_series(1, $1::int)", [count])
        workers = in_all_workers(db, lambda session: list(iter(lambda: session.sql(claim).to_list(), [])))
        batches = [batch for worker in workers for batch in worker]
        assert max(map(len, batches)) == 2
        assert sorted(job for batch in batches for (job,) in batch) == list(range(1, count + 1))
        assert db.sql("SELECT n FROM totals").to_list() == [(count,)]


def test_no_update_is_lost_at_read_committed(db):
    in_all_workers(
        db, lambda session: [session.sql("UPDATE accounts SET balance = balance + 1") for _ in range(ROUNDS)]
    )
    assert balances(db) == dict.fromkeys([1, 2, 3], 100 + WORKERS * ROUNDS)


@pytest.mark.parametrize(("end", "balance"), [("COMMIT", 8), ("ROLLBACK", 101)])
def test_an_update_starts_from_the_row_that_it_waited_for(db, holder, end, balance):
    holder.sql("UPDATE accounts SET balance = 7 WHERE id = 2")
    rows = run_across_commit(db, holder, "UPDATE accounts SET balance = balance + 1 RETURNING id, balance", end)
    assert rows == [(1, 101), (2, balance), (3, 101)]


@pytest.mark.parametrize(
    "change", ["UPDATE accounts SET balance = 0 WHERE id = 2", "DELETE FROM accounts WHERE id = 2"]
)
@pytest.mark.parametrize(
    "statement",
    [
        "UPDATE accounts SET balance = balance - 50 WHERE balance >= 50 RETURNING id",
        "UPDATE accounts SET balance = 1 FROM (VALUES (50)) AS v (low) WHERE balance >= low RETURNING id",
        "DELETE FROM accounts WHERE balance >= 50 RETURNING id",
        "SELECT id FROM accounts WHERE balance >= 50 ORDER BY id FOR UPDATE",
    ],
)
def test_a_row_that_no_longer_matches_after_a_lock_wait_is_skipped(db, holder, change, statement):
    holder.sql(change)
    assert run_across_commit(db, holder, statement) == [(1,), (3,)]


def test_for_update_returns_the_row_that_it_waited_for(db, holder):
    holder.sql("UPDATE accounts SET balance = 7 WHERE id = 2")
    rows = run_across_commit(db, holder, "SELECT balance, balance * 2 FROM accounts ORDER BY id FOR UPDATE")
    assert rows == [(100, 200), (7, 14), (100, 200)]


def test_the_subqueries_of_an_update_read_the_snapshot_of_the_statement(db, holder):
    db.sql("CREATE TABLE rates (id int PRIMARY KEY, rate int)")
    db.sql("INSERT INTO rates SELECT id, 10 FROM accounts")
    holder.sql("SELECT * FROM accounts WHERE id = 2 FOR UPDATE")
    holder.sql("UPDATE rates SET rate = 5")
    update = "UPDATE accounts a SET balance = balance + (SELECT rate FROM rates WHERE id = a.id) RETURNING balance"
    assert run_across_commit(db, holder, update) == [(110,)] * 3


def test_a_volatile_subquery_in_a_nested_loop_runs_once(db):
    query = "SELECT count(DISTINCT r) FROM accounts LEFT JOIN (SELECT random() AS r) s ON true"
    assert db.sql(query).to_list() == [(1,)]


def test_a_statement_does_not_see_rows_that_were_committed_during_its_lock_wait(db, holder):
    holder.sql("UPDATE accounts SET balance = 7 WHERE id = 2")
    holder.sql("INSERT INTO accounts VALUES (4, 100)")
    assert run_across_commit(db, holder, "DELETE FROM accounts RETURNING id") == [(1,), (2,), (3,)]


@pytest.mark.parametrize(
    "statement",
    [
        "UPDATE accounts SET balance = balance + 1 WHERE id = 1",
        "DELETE FROM accounts WHERE id = 1",
        "SELECT * FROM accounts WHERE id = 1 FOR UPDATE",
        "INSERT INTO accounts VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET balance = 0",
    ],
)
def test_a_row_that_changed_since_the_snapshot_fails_at_repeatable_read(db, statement):
    with db.sql_session() as session:
        session.sql("BEGIN ISOLATION LEVEL REPEATABLE READ")
        session.sql("SELECT * FROM accounts").to_list()
        db.sql("UPDATE accounts SET balance = 7 WHERE id = 1")
        with fails_with("40001"):
            session.sql(statement)
    assert balances(db)[1] == 7


def test_nowait_fails_on_a_locked_row(db, holder):
    holder.sql("SELECT * FROM accounts WHERE id = 2 FOR UPDATE")
    assert db.sql("SELECT id FROM accounts WHERE id = 1 FOR UPDATE NOWAIT").to_list() == [(1,)]
    with fails_with("55P03"):
        db.sql("SELECT id FROM accounts FOR UPDATE NOWAIT")


def test_skip_locked_with_a_limit_locks_only_the_rows_that_it_returns(db, holder):
    take = "SELECT id FROM accounts ORDER BY balance, id LIMIT 1 FOR UPDATE SKIP LOCKED"
    assert holder.sql(take).to_list() == [(1,)]
    with db.sql_session(autocommit=False) as second:
        assert second.sql(take).to_list() == [(2,)]
        assert [is_locked(db, key) for key in (1, 2, 3)] == [True, True, False]


def test_workers_take_each_job_once(db):
    db.sql("CREATE TABLE jobs (id int PRIMARY KEY)")
    db.sql("INSERT INTO jobs SELECT generate_series(1, 40)")
    take = "DELETE FROM jobs WHERE id = (SELECT id FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id"
    taken = in_all_workers(db, lambda session: list(iter(lambda: session.sql(take).to_list(), [])))
    assert sorted(job for jobs in taken for [(job,)] in jobs) == list(range(1, 41))


@pytest.mark.parametrize(("end", "balance"), [("COMMIT", 12), ("ROLLBACK", 5)])
@pytest.mark.parametrize(("target", "key"), [("id", 4), ("name", 5)])
def test_an_upsert_waits_for_an_uncommitted_insert(db, holder, target, key, end, balance):
    holder.sql("INSERT INTO accounts VALUES (4, 7, 'd')")
    upsert = f"""INSERT INTO accounts VALUES (1, 5, 'a'), ({key}, 5, 'd')
        ON CONFLICT ({target}) DO UPDATE SET balance = accounts.balance + excluded.balance RETURNING balance"""
    assert run_across_commit(db, holder, upsert, end) == [(105,), (balance,)]


@pytest.mark.parametrize("change", ["DELETE FROM accounts WHERE id = 2", "UPDATE accounts SET name = 'z' WHERE id = 2"])
def test_an_upsert_inserts_if_the_conflict_ends_during_its_lock_wait(db, holder, change):
    holder.sql(change)
    upsert = """INSERT INTO accounts VALUES (8, 5, 'a'), (9, 5, 'b')
        ON CONFLICT (name) DO UPDATE SET balance = 0 RETURNING id, balance"""
    assert run_across_commit(db, holder, upsert) == [(1, 0), (9, 5)]


@pytest.mark.parametrize("key", ["PRIMARY KEY", "UNIQUE"])
def test_concurrent_upserts_all_count(db, key):
    db.sql(f"CREATE TABLE hits (page int {key}, count int)")
    upsert = "INSERT INTO hits VALUES ($1, 1) ON CONFLICT (page) DO UPDATE SET count = hits.count + 1"
    in_all_workers(db, lambda session: [session.sql(upsert, [page]) for page in range(ROUNDS)])
    assert db.sql("SELECT * FROM hits ORDER BY page").to_list() == [(page, WORKERS) for page in range(ROUNDS)]


@pytest.mark.parametrize("key", ["PRIMARY KEY", "UNIQUE"])
def test_one_of_concurrent_inserts_wins_with_do_nothing(db, key):
    db.sql(f"CREATE TABLE tags (tag int {key})")
    insert = "INSERT INTO tags VALUES ($1) ON CONFLICT DO NOTHING"
    inserted = in_all_workers(db, lambda session: sum(session.sql(insert, [tag]).rowcount for tag in range(ROUNDS)))
    assert sum(inserted) == ROUNDS


@pytest.mark.parametrize(("setting", "sqlstate"), [("statement_timeout", "57014"), ("lock_timeout", "55P03")])
def test_a_timeout_ends_a_lock_wait_and_the_statement_changes_nothing(db, holder, setting, sqlstate):
    holder.sql("SELECT * FROM accounts WHERE id = 2 FOR UPDATE")
    with db.sql_session() as session:
        session.sql(f"SET {setting} = 20")
        with fails_with(sqlstate):
            session.sql("UPDATE accounts SET balance = 0")
    assert balances(db) == {1: 100, 2: 100, 3: 100}


@pytest.mark.parametrize(
    "query",
    [
        "SELECT count(*) FROM generate_series(1, 1000000000000)",
        "WITH RECURSIVE endless (n) AS (SELECT 1 UNION ALL SELECT n FROM endless) SELECT count(*) FROM endless",
        "SELECT 1 FROM generate_series(1, 1000000) a, generate_series(1, 1000000) b WHERE a + b < 0",
    ],
)
def test_statement_timeout_stops_a_query(db, query):
    with db.sql_session() as session:
        session.sql("SET statement_timeout = 20")
        with fails_with("57014"):
            session.sql(query).to_list()


@pytest.mark.parametrize(
    "query",
    [
        "SELECT n FROM {rows} n",
        "SELECT array_agg(n) FROM {rows} n",
    ],
)
def test_a_statement_fails_beyond_the_memory_limit(db, query):
    with db.sql_session() as session:
        session.sql("SET aurora_query_memory = '1MB'")
        with fails_with("53200"):
            session.sql(query.format(rows="generate_series(1, 100000)")).to_list()
        session.sql(query.format(rows="generate_series(1, 100)")).to_list()


def test_a_sort_with_a_limit_keeps_only_the_first_rows(db):
    with db.sql_session() as session:
        session.sql("SET aurora_query_memory = '1MB'")
        query = "SELECT n FROM generate_series(1, 30000) n ORDER BY -n LIMIT 2 OFFSET 1"
        assert session.sql(query).to_list() == [(29999,), (29998,)]


@pytest.mark.parametrize("action", ["CASCADE", "SET NULL"])
def test_a_key_update_never_sets_off_the_delete_action_for_a_concurrent_child(db, holder, action):
    db.sql(f"CREATE TABLE cards (id int PRIMARY KEY, account int REFERENCES accounts ON DELETE {action})")
    holder.sql("UPDATE accounts SET id = 9 WHERE id = 1")
    with db.transaction() as tx:  # It takes no lock on the parent.
        tx.sql("INSERT INTO cards VALUES (1, 1)")
    with pytest.raises(au.AuroraError):
        holder.sql("COMMIT")
    assert db.sql("SELECT c.id FROM cards c JOIN accounts a ON a.id = c.account").to_list() == [(1,)]


def test_an_update_follows_a_row_whose_key_changed_during_the_wait(db, holder):
    holder.sql("UPDATE accounts SET id = 20 WHERE id = 2")
    run_across_commit(db, holder, "UPDATE accounts SET balance = balance + 1 RETURNING id")
    assert balances(db) == {1: 101, 20: 101, 3: 101}


def test_a_locking_query_reads_its_later_rows_at_its_first_snapshot(db, holder):
    holder.sql("UPDATE accounts SET balance = 0 WHERE id = 3")
    holder.sql("INSERT INTO accounts VALUES (7, 100, 'd')")
    query = "SELECT id, balance FROM accounts WHERE id IN (1, 3, 7) ORDER BY id FOR UPDATE"
    assert run_across_commit(db, holder, query) == [(1, 100), (3, 0)]


@pytest.mark.parametrize("level", ["REPEATABLE READ", "SERIALIZABLE"])
@pytest.mark.parametrize("other", ["UPDATE accounts SET balance = 5 WHERE id = 2", "DELETE FROM accounts WHERE id = 2"])
@pytest.mark.parametrize(
    "change",
    [
        "MERGE INTO accounts USING (VALUES ({})) v (n) ON id = n WHEN MATCHED THEN UPDATE SET balance = 0",
        "WITH gone AS (DELETE FROM accounts WHERE id = {} RETURNING id) INSERT INTO accounts SELECT -id, 0 FROM gone",
        "WITH put AS (INSERT INTO accounts VALUES ({}, 0) ON CONFLICT (id) DO UPDATE SET balance = 0) SELECT",
    ],
)
def test_a_compound_change_of_a_row_that_is_newer_than_the_snapshot_fails(db, holder, level, other, change):
    holder.sql(f"SET TRANSACTION ISOLATION LEVEL {level}")
    holder.sql(change.format(1))
    db.sql(other)
    with fails_with("40001"):
        holder.sql(change.format(2))


@pytest.mark.parametrize(
    "change",
    [
        "MERGE INTO accounts USING (SELECT count(*) FROM accounts) v ON id = {} AND count = 3 WHEN MATCHED THEN DELETE",
        "WITH gone AS (DELETE FROM accounts WHERE id = {} AND (SELECT sum(balance) FROM accounts) = 300) SELECT",
    ],
)
def test_compound_changes_have_no_write_skew(db, holder, change):
    holder.sql("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
    holder.sql(change.format(1))
    with db.transaction(isolation="serializable") as tx:
        tx.sql(change.format(2))
    with fails_with("40001"):
        holder.commit()
    assert set(balances(db)) == {1, 3}


def test_a_subquery_with_a_limit_locks_its_own_rows(db, holder):
    holder.sql("SELECT FROM (SELECT id FROM accounts ORDER BY id LIMIT 2) s WHERE id = 2 FOR UPDATE")
    assert [is_locked(db, key) for key in (1, 2, 3)] == [True, True, False]


def test_a_limited_view_locks_only_its_own_rows():
    with au.open(memory=True) as db, db.sql_session() as first, db.sql_session() as second:
        db.sql("CREATE TABLE jobs AS SELECT generate_series(1, 3) AS id")
        db.sql("CREATE VIEW next_job AS SELECT id FROM jobs ORDER BY id LIMIT 1")
        for job, session in enumerate([first, second], 1):
            session.sql("BEGIN")
            assert session.sql("SELECT * FROM (SELECT id FROM next_job) s FOR UPDATE SKIP LOCKED").to_list() == [(job,)]
