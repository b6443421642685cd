"""Cursors and loops in a second process, and beyond the memory limit."""

import pytest

import aurora_engine as au

WIDE = "SELECT n, repeat('x', 1000) || n AS body FROM t ORDER BY n"


def test_a_cursor_locks_the_fetched_rows_in_every_process(members):
    one, other = members
    one.sql("CREATE TABLE jobs (id int PRIMARY KEY, state text)")
    one.sql("INSERT INTO jobs SELECT generate_series(1, 50), 'new'")
    claim = "SELECT id FROM jobs WHERE state = 'new' ORDER BY id FOR UPDATE SKIP LOCKED"
    with one.sql_session() as first, other.sql_session() as second:
        for session in (first, second):
            session.sql("BEGIN")
            session.sql(f"DECLARE c CURSOR FOR {claim}")
        assert first.sql("FETCH 2 FROM c").to_list() == [(1,), (2,)]
        assert second.sql("FETCH 1 FROM c").to_list() == [(3,)]
        second.sql("UPDATE jobs SET state = 'done' WHERE CURRENT OF c")
        second.sql("COMMIT")
        assert first.sql("FETCH 1 FROM c").to_list() == [(4,)]
        first.sql("UPDATE jobs SET state = 'done' WHERE CURRENT OF c")
        first.sql("COMMIT")
    assert other.sql("SELECT id FROM jobs WHERE state = 'done' ORDER BY id").to_list() == [(3,), (4,)]


@pytest.fixture
def session():
    with au.open(memory=True) as db, db.sql_session() as opened:
        opened.sql("CREATE TABLE t (n int PRIMARY KEY)")
        opened.sql("INSERT INTO t SELECT generate_series(1, 5000)")
        opened.sql("SET aurora_query_memory = '2MB'")
        yield opened


@pytest.mark.parametrize("between", ["DELETE FROM t", "ALTER TABLE t ADD z int", "COMMIT"])
def test_the_unread_rows_of_a_cursor_need_not_fit_in_memory(session, between):
    session.sql("BEGIN")
    session.sql("DELETE FROM t WHERE n = 5000")
    session.sql(f"DECLARE c CURSOR WITH HOLD FOR {WIDE}")
    session.sql(between)
    session.sql("MOVE 4998 IN c")
    assert session.sql("FETCH ALL c").to_list() == [(4999, "x" * 1000 + "4999")]


def test_a_loop_that_commits_can_have_more_rows_than_fit_in_memory(session):
    session.sql(f"""
        DO $$ DECLARE r record; BEGIN
            FOR r IN {WIDE} LOOP
                IF r.n % 2500 = 1 THEN DELETE FROM t WHERE n BETWEEN r.n + 1 AND r.n + 2500; COMMIT; END IF;
            END LOOP;
        END $$
    """)
    assert session.sql("TABLE t").to_list() == [(1,)]
