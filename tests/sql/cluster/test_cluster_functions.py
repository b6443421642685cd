"""Reads of the past, snapshots, backtrack, replicas and failover, from SQL."""

import datetime as dt

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.sql.statements import run, state


def test_a_session_reads_at_an_lsn_a_time_or_a_snapshot(members):
    db, _ = members
    run(db, "CREATE TABLE t AS SELECT 1 AS n")
    [(lsn, now)] = run(db, "SELECT aurora_snapshot('first'), now()::text")
    assert run(db, "SELECT name, lsn FROM aurora_snapshots()") == [("first", lsn)]
    run(db, "DROP TABLE t")
    with db.sql_session() as session:
        for moment in (lsn, now, "first"):
            assert run(session, f"SET aurora_read_at = '{moment}'", "TABLE t") == [(1,)]
            assert run(session, "SELECT tablename FROM pg_tables WHERE schemaname = 'public'") == [("t",)]
            assert state(session, "DELETE FROM t") == state(session, "CREATE SCHEMA s") == "25006"
        run(session, "RESET aurora_read_at")
        assert state(session, "TABLE t") == "42P01"
        assert run(session, "BEGIN", "SET LOCAL aurora_read_at = 'first'", "TABLE t") == [(1,)]
        assert state(session, "RESET aurora_read_at") == "25001"
        run(session, "ROLLBACK", "CREATE TABLE t (other text)", "SELECT aurora_delete_snapshot('first')")
        for moment, error in [("first", ex.UnknownSnapshot), ("2001-01-01", ex.OutsideWindow)]:
            with pytest.raises(error):
                run(session, f"SET aurora_read_at = '{moment}'", "SELECT 1")


def test_digits_that_name_a_snapshot_and_an_lsn_need_a_prefix(members):
    db, _ = members
    [(lsn,)] = run(db, "CREATE TABLE t AS SELECT 1 AS n", "SELECT aurora_lsn()")
    run(db, "UPDATE t SET n = 2", f"SELECT aurora_snapshot('{lsn}'), aurora_snapshot('{10**15}')", "UPDATE t SET n = 3")
    with db.sql_session() as session:
        for moment, n in ((f"lsn:{lsn}", 1), (f"snapshot:{lsn}", 2), (10**15, 2)):
            assert run(session, f"SET aurora_read_at = '{moment}'", "TABLE t") == [(n,)]
        with pytest.raises(ex.SqlError, match=f"write 'lsn:{lsn}' or 'snapshot:{lsn}'"):
            run(session, f"SET aurora_read_at = '{lsn}'", "TABLE t")
    assert state(db, f"SELECT aurora_backtrack('{lsn}')") == "22023"
    assert run(db, f"SELECT aurora_backtrack('snapshot:{lsn}')", "TABLE t") == [(2,)]


def test_a_backtrack_goes_back_and_forward_and_the_abandoned_state_stays_readable(members):
    db, other = members
    [(before,)] = run(db, "CREATE TABLE t AS SELECT 1 AS n", "SELECT aurora_lsn()")
    run(db, "UPDATE t SET n = 2", "SELECT aurora_snapshot('later')")
    assert run(db, f"SELECT aurora_backtrack({before}) <= {before}") == [(True,)]
    assert run(other, "TABLE t") == [(1,)]
    with other.sql_session() as session:
        assert run(session, "SET aurora_read_at = later", "TABLE t") == [(2,)]
    assert run(db, "SELECT aurora_backtrack('later')", "TABLE t") == [(2,)]
    with pytest.raises(ex.OutsideWindow):
        db.sql("SELECT aurora_backtrack($1)", [dt.datetime(2001, 1, 1, tzinfo=dt.UTC)])
    with db.view() as view:
        assert state(view, "SELECT aurora_backtrack('later')") == "25006"


def test_a_failover_changes_the_roles():
    status = "SELECT role, server_id FROM aurora_replica_status() WHERE replica_lag_in_msec >= 0"
    with au.open(memory=True, replicas=1) as db:
        roles = dict(run(db, status))
        assert tuple(roles[role] for role in ("writer", "replica")) == db.instances
        assert run(db, "SELECT aurora_failover()") == [(roles["replica"],)]
        assert dict(run(db, status))["writer"] == roles["replica"]
        with pytest.raises(ex.UnknownInstance):
            run(db, "SELECT aurora_failover('nobody')")


@pytest.mark.parametrize("name", ["999999999999", "2026-12-29", "2026-12-29-before"])
def test_a_snapshot_wins_over_a_future_lsn_or_a_time_with_its_text(name):
    with au.open(memory=True) as db, db.sql_session() as session:
        db.sql("CREATE TABLE t (a int)")
        run(db, "INSERT INTO t VALUES (1)", f"SELECT aurora_snapshot('{name}')", "INSERT INTO t VALUES (2)")
        assert run(session, f"SET aurora_read_at = '{name}'", "TABLE t") == [(1,)]
        assert run(db, f"SELECT aurora_backtrack('{name}')", "TABLE t") == [(1,)]
