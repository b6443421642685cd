"""Watching and stopping connections, advisory locks, and a server on a replica."""

import datetime as dt
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from psycopg import errors

import aurora_engine as au
from tests.server.running import serving
from tests.support import PATIENCE_S, eventually


def value(connection, query, *parameters):
    return connection.execute(query, parameters or None).fetchone()[0]


def state_of(observer, connection):
    return value(observer, "select state from pg_stat_activity where pid = %s", connection.info.backend_pid)


def test_activity_shows_each_connection_to_those_who_may_see_it(served, connection):
    connection.execute("create user ann")
    with served.connect(user="ann", application_name="shop", autocommit=False) as ann:
        pid = value(ann, "select pg_backend_pid()")
        columns = "pid, usename, datname, application_name, client_addr, state, query, xact_start <= query_start"
        assert served.db.sql(f"select {columns} from pg_stat_activity where usename = 'ann'").to_list() == [
            (pid, "ann", "aurora", "shop", "127.0.0.1", "idle in transaction", "select pg_backend_pid()", True)
        ]
        assert value(ann, "select query from pg_stat_activity where usename = 'admin'") == "<insufficient privilege>"
        with pytest.raises(errors.InsufficientPrivilege):
            ann.execute("select pg_terminate_backend(%s)", [connection.info.backend_pid])
        assert state_of(connection, ann) == "idle in transaction (aborted)"
    assert eventually(lambda: value(connection, "select count(*) from pg_stat_activity") == 1)


@pytest.mark.parametrize("statement", ["select count(*) from generate_series(1, 1000000000000)", "delete from t"])
def test_a_statement_is_canceled_or_terminated(served, connection, statement):
    connection.execute("create table t (a int primary key); insert into t values (1)")
    connection.execute("begin; select from t for update")
    with ThreadPoolExecutor(1) as pool, served.connect() as victim:
        pid = victim.info.backend_pid
        for stop, error in [
            (victim.cancel_safe, errors.QueryCanceled),
            (lambda: connection.execute("select pg_cancel_backend(%s)", [pid]), errors.QueryCanceled),
            (lambda: connection.execute("select pg_terminate_backend(%s)", [pid]), errors.AdminShutdown),
        ]:
            running = pool.submit(victim.execute, statement)
            assert eventually(lambda: state_of(connection, victim) == "active")
            stop()
            assert isinstance(running.exception(PATIENCE_S), error)


def test_predefined_roles_let_a_user_watch_and_end_other_connections(served, connection):
    connection.execute("create user ann; create user operator in role pg_monitor")
    with served.connect(user="ann") as ann, served.connect(user="operator") as operator:
        assert state_of(operator, ann) == "idle"
        with pytest.raises(errors.InsufficientPrivilege):
            value(operator, "select pg_terminate_backend(%s)", ann.info.backend_pid)
        connection.execute("grant pg_signal_backend to operator")
        assert value(operator, "select pg_terminate_backend(%s)", ann.info.backend_pid)
        with pytest.raises(errors.InsufficientPrivilege):
            value(operator, "select pg_terminate_backend(%s)", connection.info.backend_pid)


def test_stopping_the_server_rolls_its_clients_back(served, connection):
    connection.execute("create table t (a int primary key)")
    connection.execute("begin; insert into t values (1)")
    served.server.stop()
    served.db.sql("insert into t values (1)")
    with pytest.raises(psycopg.OperationalError):
        connection.execute("commit")


def test_advisory_locks_hold_between_the_writers_of_a_cluster(tmp_path):
    options = {"shared": True, "lease": PATIENCE_S}
    with (
        au.open(tmp_path, **options) as one,
        au.open(tmp_path, **options) as two,
        serving(one) as first,
        serving(two) as second,
        first.connect() as a,
        second.connect() as b,
    ):
        a.execute("select pg_advisory_lock(1), pg_advisory_lock(1), pg_advisory_lock_shared(2, 3)")
        a.execute("begin; select pg_advisory_xact_lock(4), pg_advisory_xact_lock(1)")
        tries = "select pg_try_advisory_lock(1), pg_try_advisory_xact_lock(4), pg_try_advisory_xact_lock_shared(2, 3)"
        assert b.execute(tries).fetchone() == (False, False, True)
        a.execute("select pg_advisory_unlock_all()")
        assert b.execute(tries).fetchone() == (False, False, True)
        a.execute("commit")
        for turn in range(50):
            for take in (
                "select pg_try_advisory_lock(9) and pg_advisory_unlock(9)",
                "select pg_try_advisory_xact_lock(9)",
            ):
                assert value((a, b)[turn % 2], take)
        b.execute("select pg_advisory_lock(1), pg_advisory_lock(4), pg_advisory_lock(2, 3)")


@pytest.mark.parametrize(
    ("held", "wanted"),
    [("xact_lock", "xact_lock"), ("lock", "lock"), ("lock_shared", "xact_lock"), ("xact_lock", "lock_shared")],
)
def test_a_deadlock_between_advisory_locks_has_one_victim(served, held, wanted):
    def cross(one, key):
        with one:
            try:
                one.execute(f"select pg_advisory_{wanted}({key})")
            except errors.DeadlockDetected:
                return "victim"
            return "done"

    ring = [served.connect() for _ in range(3)]
    for key, one in enumerate(ring):
        one.execute(f"begin; select pg_advisory_{held}({key})")
    with ThreadPoolExecutor(3) as pool:
        assert sorted(pool.map(cross, ring, [1, 2, 0], timeout=PATIENCE_S)) == ["done", "done", "victim"]


def test_a_wait_for_an_advisory_lock_that_has_ended_is_no_part_of_a_deadlock(served, connection):
    with served.connect() as other:
        for key, one in enumerate((connection, other)):
            one.execute(f"set lock_timeout = 1; select pg_advisory_lock({key})")
        for key, one in enumerate((other, connection)):
            with pytest.raises(errors.LockNotAvailable):
                one.execute(f"select pg_advisory_lock({key})")


@pytest.mark.parametrize("form", ["", "instance", "node"])
def test_a_crash_of_the_instance_ends_its_connections_and_one_of_the_dispatcher_does_not(form):
    with au.open(memory=True, detection=dt.timedelta(milliseconds=100)) as db, serving(db) as served:
        with served.connect() as connection, served.connect() as other:
            assert db.status().instances[0].connections == 2
            connection.execute("alter system crash dispatcher")
            other.execute("create table t (a int)")
            connection.execute(f"alter system crash {form}")
            for one in (connection, other):
                with pytest.raises(psycopg.OperationalError):
                    one.execute("select 1")
                assert one.closed
        with served.connect() as connection:
            connection.execute("insert into t values (1)")


def test_a_cluster_that_is_open_read_only_is_no_primary(tmp_path):
    au.open(tmp_path).close()
    with au.open(tmp_path, read_only=True) as db, serving(db) as served:
        served.connect(target_session_attrs="standby").close()


def test_a_replica_says_that_it_is_one_and_refuses_writes(tmp_path):
    options = {"shared": True, "lease": PATIENCE_S}
    with au.open(tmp_path, role="writer", **options) as writer:
        writer.sql("create table t (a int primary key)")
        with au.open(tmp_path, role="replica", **options) as replica, serving(replica) as served:
            with served.connect(target_session_attrs="standby") as connection:
                assert value(connection, "select pg_is_in_recovery()")
                assert value(connection, "select pg_last_xact_replay_timestamp() > '2020-01-01'")
                assert value(connection, "select status from pg_stat_wal_receiver") == "streaming"
                assert value(connection, "select pg_is_wal_replay_paused()") is False
                assert value(connection, "show transaction_read_only") == "on"
                for statement in ("insert into t values (1)", "create table u (a int)", "begin; delete from t"):
                    with pytest.raises(errors.ReadOnlySqlTransaction):
                        connection.execute(statement)
            with pytest.raises(psycopg.OperationalError, match="read-only"):
                served.connect(target_session_attrs="read-write")
        assert writer.sql("select pg_is_in_recovery()").to_list() == [(False,)]


def test_the_current_query_is_whole_or_refused(connection):
    query = "select current_query() -- é"
    assert value(connection, query) == query
    with pytest.raises(errors.FeatureNotSupported):
        connection.execute(query + "é" * 600)
