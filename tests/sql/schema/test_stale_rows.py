"""Stored rows may fail a constraint, but new ones never do. See also ``cases/schema/stale_rows.sql``."""

import datetime as dt

import pytest

import aurora_engine as au
from aurora_engine.exceptions import CheckViolation, WriteConflict
from tests.sql.statements import run, state

FAMILY = [
    "CREATE TABLE parent (id int PRIMARY KEY)",
    "CREATE TABLE child (parent int REFERENCES parent, n int, body text)",
    "INSERT INTO parent VALUES (1), (2)",
]
DISABLE, ENABLE = (f"ALTER TABLE child {verb} TRIGGER ALL" for verb in ("DISABLE", "ENABLE"))
ORPHAN = [DISABLE, "INSERT INTO child VALUES (7, 0)", ENABLE]


def test_a_check_has_the_session_that_writes(members):
    db, other = members
    db.sql("CREATE TABLE t (id int PRIMARY KEY, who text CHECK (who = coalesce(current_setting('a.b', true), user)))")
    db.insert_many("t", [(0, "admin")])
    with db.sql_session() as session:
        run(session, "SET a.b = 'ann'", "INSERT INTO t SELECT g, 'ann' FROM generate_series(1, 9) g")
        assert state(session, "INSERT INTO t VALUES (10, 'admin')") == "23514"
    assert run(other, "SELECT count(*) FROM t") == [(10,)]


def test_the_python_api_has_the_present_time(members):
    db, _ = members
    db.sql("CREATE TABLE people (id int PRIMARY KEY, born date CHECK (born <= current_date))")
    db.insert_many("people", [{"id": 1, "born": dt.date(2020, 1, 1)}])
    with pytest.raises(CheckViolation):
        db.insert_many("people", [{"id": 2, "born": dt.date.max}])
    with pytest.raises(CheckViolation):
        db.load("people", [(2, dt.date.max)])


@pytest.mark.parametrize(
    "change",
    [
        DISABLE,
        "ALTER TABLE child ADD FOREIGN KEY (n) REFERENCES parent NOT VALID",
        "ALTER TABLE child ALTER n TYPE text",
    ],
)
def test_a_schema_change_notices_a_parent_that_was_deleted_meanwhile(members, change):
    db, other = members
    run(db, *FAMILY)
    with db.transaction() as tx:  # Unlike a SQL session, it takes no lock on the parent.
        run(tx, "INSERT INTO child VALUES (1)")
        other.sql("DELETE FROM parent")
        assert state(tx, change) == "40001"
        tx.rollback()


def test_enabled_triggers_protect_the_parents_of_later_rows(members):
    db, other = members
    run(db, *FAMILY)
    with db.sql_session() as session, other.sql_session() as deleting:
        run(session, "BEGIN", *ORPHAN, "INSERT INTO child VALUES (1)")
        deleting.sql("SET lock_timeout = 1")
        assert state(deleting, "DELETE FROM parent") == "55P03"
        session.commit()
    assert run(other, "SELECT parent FROM child ORDER BY 1") == [(1,), (7,)]


def test_the_commit_still_checks_other_tables(members):
    db, other = members
    run(db, *FAMILY, "CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree)", "INSERT INTO tree VALUES (1)")
    with db.transaction() as tx:
        run(tx, *ORPHAN, "INSERT INTO tree VALUES (2, 1)")
        other.sql("DELETE FROM tree")
        with pytest.raises(WriteConflict):
            tx.commit()


def test_a_bulk_statement_checks_only_its_own_rows():
    # These rows are too large for ordinary inserts.
    bulk = "INSERT INTO child SELECT {}, repeat('x', 1 << 20) FROM generate_series(1, 49)"
    with au.open(memory=True) as db:
        run(db, *FAMILY, "ALTER TABLE child ADD at timestamptz DEFAULT now() CHECK (at = now())", *ORPHAN)
        db.sql("ALTER TABLE child ADD CHECK (n > 0) NOT VALID")
        assert [state(db, bulk.format(values)) for values in ("1, 0", "7, 1")] == ["23514", "23503"]
        assert run(db, bulk.format("1, 1"), "SELECT count(*) FROM child") == [(50,)]
        assert state(db, "INSERT INTO child VALUES (1, 0)") == "23514"
