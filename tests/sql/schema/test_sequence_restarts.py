"""The restart of a serial column's sequence, beside other sessions, the Python API and crashes."""

from concurrent import futures

import pytest

import aurora_engine as au
from tests.sql.statements import run, state

CREATE = "CREATE TABLE t (id serial PRIMARY KEY, v int)"
INSERT = "INSERT INTO t (v) VALUES (0) RETURNING id"


@pytest.mark.parametrize(("end", "expected"), [("COMMIT", 51), ("ROLLBACK", 2)])
def test_a_waiting_insert_draws_from_the_counter_that_remains(members, end, expected):
    db, other = members
    run(other, CREATE, INSERT)
    with futures.ThreadPoolExecutor(1) as pool, db.sql_session() as session:
        assert run(session, "BEGIN", "ALTER SEQUENCE t_id_seq RESTART 50", INSERT) == [(50,)]
        waiting = pool.submit(run, other, INSERT)
        assert not futures.wait([waiting], timeout=0.1).done
        run(session, end)
        assert waiting.result() == [(expected,)]


def test_the_python_api_and_a_bulk_insert_follow_a_restart(members):
    db, other = members
    run(other, CREATE, INSERT)
    table = db.table("t")
    with db.transaction() as tx:
        run(tx, "ALTER SEQUENCE t_id_seq RESTART 10")
        tx.insert(table, {"v": 1})
        run(tx, "TRUNCATE t", "INSERT INTO t (v) SELECT generate_series(1, 5000)")
    db.insert_many(table, [{"v": 2}])
    assert run(other, "SELECT min(id), max(id) FROM t") == [(11, 5011)]


def test_a_crash_keeps_only_a_committed_restart():
    with au.open(memory=True) as db, db.sql_session() as session:
        run(session, CREATE, "ALTER SEQUENCE t_id_seq RESTART 50", "BEGIN", "ALTER SEQUENCE t_id_seq RESTART", INSERT)
        db.faults.crash_writer()
        assert state(session, "COMMIT") == "40001"
        assert run(db, INSERT) == [(50,)]
