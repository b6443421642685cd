"""A commit is answered by another thread, and only once its outcome is known."""

import datetime as dt

import pytest

import aurora_engine as au
from tests.mysql.servers import serving
from tests.mysql.wire import Wire, error_in, execute, prepare, query
from tests.server.wire import has_input
from tests.support import eventually

AUTOCOMMIT = 2


@pytest.fixture(params=["text", "prepared"])
def committing(request, tmp_path):
    """A cluster, a client whose transaction has inserted a row, and the packet that commits it."""
    with au.open(tmp_path) as db, serving(db) as served, Wire(served.port) as wire:
        wire.ask(query("create table t (a int primary key)"), query("insert into t values (0)"))
        wire.ask(prepare("commit"), query("begin"), query("insert into t values (1)"))
        yield db, wire, query("commit") if request.param == "text" else execute(1)


def test_a_commit_is_answered_when_it_is_durable(committing):
    db, wire, commit = committing
    with db.faults.pause(interval=dt.timedelta(hours=1)):
        wire.send(commit)
        waiting = "select count(*) from pg_stat_activity where query = 'commit' and wait_event is not null"
        assert eventually(lambda: db.sql(waiting).to_list() == [(1,)])
        assert not has_input(wire.socket)
    assert wire.receive() == bytes([0, 0, 0, AUTOCOMMIT, 0, 0, 0])
    assert db.sql("select count(*) from t").to_list() == [(2,)]


def test_a_commit_that_is_lost_fails_and_ends_its_transaction(committing):
    db, wire, commit = committing
    db.faults.crash_writer(during_commit="lost")
    failure, pong = wire.ask(commit, query("do 1"))
    assert error_in(failure) is not None
    assert pong[3] == AUTOCOMMIT
    assert db.sql("select count(*) from t").to_list() == [(1,)]


@pytest.mark.parametrize("is_prepared", [False, True], ids=["text", "prepared"])
def test_a_change_outside_a_transaction_reports_its_rows_and_its_id_once_it_is_durable(tmp_path, is_prepared):
    text = "insert into t (a) values (7), (8)"
    insert = execute(1) if is_prepared else query(text)
    with au.open(tmp_path) as db, serving(db) as served, Wire(served.port) as wire:
        wire.ask(query("create table t (id int primary key auto_increment, a int)"), prepare(text), insert)
        with db.faults.pause(interval=dt.timedelta(hours=1)):
            wire.send(insert)
            waiting = "select count(*) from pg_stat_activity where state = 'active' and wait_event is not null"
            assert eventually(lambda: db.sql(waiting).to_list() == [(1,)])
            assert not has_input(wire.socket)
        assert wire.receive().startswith(bytes([0, 2, 3, AUTOCOMMIT]))
        db.faults.crash_writer(during_commit="lost")
        assert error_in(wire.ask(insert)[0]) is not None
        assert db.sql("select count(*) from t").to_list() == [(4,)]


def test_an_insert_that_runs_again_reports_the_id_and_the_variables_of_its_last_attempt(tmp_path):
    with au.open(tmp_path) as db, serving(db) as served, Wire(served.port) as wire, Wire(served.port) as holder:
        wire.ask(query("create table t (id int primary key auto_increment, a int unique, n int)"), query("set @n = 0"))
        holder.ask(query("begin"), query("insert into t (a) values (2)"))
        wire.send(query("insert into t (a, n) values (1, @n := @n + 1), (2, @n := @n + 1)"))
        waiting = "select count(*) from pg_stat_activity where wait_event_type = 'Lock'"
        assert eventually(lambda: db.sql(waiting).to_list() == [(1,)])
        db.faults.crash_writer()
        holder.ask(query("rollback"))
        assert error_in(wire.receive()) is None
        wire.ask(query("update t set a = -a where id = last_insert_id()"))
        assert db.sql("select a, n from t order by id").to_list() == [(-1, 1), (2, 2)]


def test_an_insert_that_runs_again_for_a_partial_date_sets_the_insert_id_once(tmp_path):
    with au.open(tmp_path) as db, serving(db) as served, Wire(served.port) as wire:
        wire.ask(query("set sql_mode = ''"), query("create table t (a int primary key, d date)"))
        wire.ask(query("insert into t values (last_insert_id(last_insert_id() + 1), '2020-00-00')"))
        assert db.sql("select a from t").to_list() == [(1,)]


def test_a_new_table_that_is_filled_again_for_a_partial_date_sets_the_insert_id_once(tmp_path):
    with au.open(tmp_path) as db, serving(db) as served, Wire(served.port) as wire:
        row = "select last_insert_id(last_insert_id() + 1) as a, '2020-00-00' as d"
        wire.ask(query("set sql_mode = ''"), query(f"create table t (a int, d date) {row}"))
        assert db.sql("select a from t").to_list() == [(1,)]


def test_set_transaction_covers_an_insert_that_runs_again_and_no_later_one(tmp_path):
    with au.open(tmp_path) as db, serving(db) as served, Wire(served.port) as wire:
        wire.ask(query("set sql_mode = ''"), query("create table t (a int primary key, d date)"))
        wire.ask(query("set session transaction read only"), query("set transaction read write"))
        wire.ask(query("insert into t values (1, '2020-00-00')"), query("insert into t values (2, null)"))
        assert db.sql("select a from t").to_list() == [(1,)]


def test_set_transaction_outlasts_an_insert_that_runs_again_under_table_locks(tmp_path):
    with au.open(tmp_path) as db, serving(db) as served, Wire(served.port) as wire:
        wire.ask(query("set sql_mode = '', autocommit = 0"), query("create table t (a int primary key, d date)"))
        wire.ask(query("lock tables t write"), query("commit"))
        wire.ask(query("set session transaction read only"), query("set transaction read write"))
        wire.ask(query("insert into t values (1, '2020-00-00')"), query("insert into t values (2, null)"))
        wire.ask(query("commit"), query("insert into t values (3, null)"), query("unlock tables"))
        assert db.sql("select a from t order by a").to_list() == [(1,), (2,)]
