"""A statement that has waited never takes a new row for the deleted one whose key it has."""

from concurrent.futures import ThreadPoolExecutor

import pytest

import aurora_engine as au
from tests.sql.statements import run
from tests.support import PATIENCE_S, eventually

# The engine lists 65,536 deletions.
LAST = 66_000
DELETES = {
    "one commit": ({}, ["DELETE FROM t WHERE id > 2"]),
    "two commits": ({}, ["DELETE FROM t WHERE id BETWEEN 3 AND 9999", "DELETE FROM t WHERE id > 9999"]),
    "a spilled commit": ({"transaction_spill_bytes": 32 << 10}, ["DELETE FROM t WHERE id BETWEEN 3 AND 9999"]),
}


def failure_of(session, statement):
    try:
        session.sql(statement)
    except au.AuroraError as error:
        return error.sqlstate
    return None


def outcome(options, statement, meanwhile):
    """The SQLSTATE of a statement that waits for row 2 while others commit, and the rows that it has changed."""
    with au.open(memory=True, **options) as db, db.sql_session() as holder, db.sql_session() as waiter:
        run(db, "CREATE TABLE t (id int PRIMARY KEY, n int)")
        run(db, f"INSERT INTO t SELECT id, 0 FROM generate_series(1, {LAST}) id")
        run(holder, "BEGIN", "SELECT FROM t WHERE id = 2 FOR UPDATE")
        with ThreadPoolExecutor(1) as pool:
            waiting = pool.submit(failure_of, waiter, statement)
            try:
                assert eventually(lambda: run(db, "SELECT count(*) FROM pg_locks WHERE NOT granted") == [(1,)])
                run(db, *meanwhile)
            finally:
                run(holder, "COMMIT")
            return waiting.result(PATIENCE_S), run(db, "SELECT id FROM t WHERE n = 1 ORDER BY id")


@pytest.mark.parametrize("kind", DELETES)
def test_it_fails_if_too_many_rows_were_deleted_to_know(kind):
    options, deletes = DELETES[kind]
    meanwhile = [*deletes, "INSERT INTO t VALUES (3, 0)"]
    assert outcome(options, "UPDATE t SET n = 1 WHERE id < 5", meanwhile) == ("40001", [])


@pytest.mark.parametrize("statement", ["UPDATE t SET n = 1 WHERE id < 5", "SELECT FROM t WHERE id < 5 FOR UPDATE"])
def test_it_goes_on_if_none_of_its_keys_has_a_new_row(statement):
    failure, _ = outcome({}, statement, [*DELETES["two commits"][1], "INSERT INTO t VALUES (7, 0)"])
    assert failure is None
