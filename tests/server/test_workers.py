"""Connections share a few threads, and none of them can hold the others up."""

import contextlib
import datetime as dt
import os
import socket
from pathlib import Path

import pytest

import aurora_engine as au
from tests.server.running import serving
from tests.server.wire import SYNC, Wire, bind, execute, has_input, parse, query
from tests.support import PATIENCE_S, eventually

CROWD = 2 * len(os.sched_getaffinity(0)) + 3
"""More connections than there are seats for workers."""


def workers() -> int:
    names = []
    for path in Path("/proc/self/task").glob("*/comm"):
        with contextlib.suppress(OSError):
            names.append(path.read_text())
    return names.count("aurora-client\n")


@contextlib.contextmanager
def wires(port, count):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(Wire(port)) for _ in range(count)]


def count_of(connection, condition):
    return connection.execute(f"select count(*) from pg_stat_activity where {condition}").fetchone()[0]


def test_idle_connections_have_no_threads_and_a_stop_ends_all():
    before = workers()
    with au.open(memory=True) as db, serving(db) as served, wires(served.port, 4 * CROWD) as idle:
        for number, wire in enumerate(idle):
            wire.send(query(f"begin; set application_name = 'client {number}'"))
        assert all(wire.ask()[-1] == "Z T" for wire in idle)
        assert eventually(lambda: workers() - before <= CROWD)
        for number, wire in enumerate(idle):
            assert f"D client {number}" in wire.ask(query("show application_name"))
    assert eventually(lambda: workers() <= before)


@pytest.mark.parametrize(
    "request_",
    [
        query("select count(*) from generate_series(1, 1000000000000)"),
        query("select pg_sleep(1000)"),
        query("delete from t"),
        query("copy t from stdin"),
        query("select repeat('x', 1000) from generate_series(1, 100000000)"),
    ],
    ids=["computes", "sleeps", "waits for a lock", "sends no data", "reads no rows"],
)
def test_statements_that_do_not_end_keep_nobody_waiting(served, connection, request_):
    connection.execute("create table t (a int primary key); insert into t values (1)")
    with served.connect(autocommit=False) as holder, wires(served.port, CROWD) as stuck:
        holder.execute("select from t for update")
        for wire in stuck:
            wire.send(request_)
        assert eventually(lambda: count_of(connection, "state = 'active'") == CROWD + 1)
        assert holder.execute("select a from t").fetchall() == [(1,)]


def test_half_a_message_keeps_nobody_waiting(served, connection):
    request = query("select 7")
    with wires(served.port, CROWD) as slow:
        for wire in slow:
            wire.send(request[:8])
        assert connection.execute("select 1").fetchone() == (1,)
        assert all("D 7" in wire.ask(request[8:]) for wire in slow)


def test_requests_that_arrive_with_the_end_of_the_input_are_answered(served):
    with Wire(served.port) as wire:
        # They are empty, because a statement that takes long is stopped if its client has hung up.
        wire.send(*[query(f"/* {'x' * 500} */")] * 20)
        wire.socket.shutdown(socket.SHUT_WR)
        assert list(iter(wire.receive, None)) == [*["I", "Z I"] * 20, "FATAL 08006"]


def test_each_idle_connection_has_its_own_timeout(served, connection):
    with wires(served.port, 3) as (patient, first, second):
        patient.ask(query("set idle_session_timeout = '1h'"))
        second.ask(query("set idle_in_transaction_session_timeout = 100; begin"))
        first.ask(query("set idle_session_timeout = 20"))
        assert (first.receive(), second.receive()) == ("FATAL 57P05", "FATAL 25P03")
        assert "D 1" in patient.ask(query("select 1"))


@pytest.mark.parametrize("shared", [False, True], ids=["exclusive", "shared"])
def test_pipelined_commits_are_answered_in_order_and_last(tmp_path, shared):
    def transaction(key):
        commit = [query("commit")] if key % 2 else [parse("commit"), bind(), execute(), SYNC]
        return [query("begin"), query(f"insert into t values ({key})"), *commit, query("select a from t limit 0")]

    rounds = 4
    with au.open(tmp_path, shared=shared) as db, serving(db) as served, wires(served.port, CROWD) as clients:
        db.sql("create table t (a int primary key)")
        for number, wire in enumerate(clients):
            wire.send(*(part for key in range(rounds) for part in transaction(number * rounds + key)))
        for wire in clients:
            answers = [answer for _ in range(4 * rounds) for answer in wire.ask() if answer[0] in "CZE"]
            assert answers == ["C BEGIN", "Z T", "C INSERT 0 1", "Z T", "C COMMIT", "Z I", "C SELECT 0", "Z I"] * rounds
    with au.open(tmp_path) as db:
        assert db.sql("select count(*) from t").to_list() == [(CROWD * rounds,)]


@pytest.mark.parametrize("shared", [False, True], ids=["exclusive", "shared"])
def test_commits_wait_for_storage_and_each_can_be_canceled(tmp_path, shared):
    with (
        au.open(tmp_path, shared=shared) as db,
        serving(db) as served,
        served.connect() as observer,
        wires(served.port, CROWD) as clients,
    ):
        observer.execute("create table t (a int primary key); insert into t values (-1)")
        for number, wire in enumerate(clients):
            wire.ask(query(f"begin; insert into t values ({number})"))
        count_of(observer, "true")
        *patient, last = clients
        with db.faults.pause(interval=dt.timedelta(hours=1)):
            for wire in clients:
                wire.send(query("commit"))
            waiting = "select count(*) from pg_stat_activity where query = 'commit' and wait_event is not null"
            assert eventually(lambda: observer.execute(waiting).fetchone() == (CROWD,))
            observer.execute(f"select pg_cancel_backend({int.from_bytes(last.key[:4])})")
            assert last.ask() == ["ERROR 08007", "Z I"]
            assert not any(has_input(wire.socket) for wire in patient)
        assert all(wire.ask() == ["C COMMIT", "Z I"] for wire in patient)


@pytest.mark.parametrize(
    "commit", [[query("commit")], [parse("commit"), bind(), execute(), SYNC]], ids=["simple", "extended"]
)
def test_a_commit_that_is_lost_fails_and_takes_its_settings_back(tmp_path, commit):
    with au.open(tmp_path) as db, serving(db) as served, Wire(served.port) as wire:
        db.sql("create table t (a int primary key)")
        wire.ask(query("begin; set lock_timeout = '5s'; insert into t values (1)"))
        db.faults.crash_writer(during_commit="lost")
        assert wire.ask(*commit)[-2:] == ["ERROR 08007", "Z I"]
        assert "D 0" in wire.ask(query("show lock_timeout"))
        assert "D 0" in wire.ask(query("select count(*) from t"))


def test_a_commit_sends_the_notifications_of_a_held_cursor(served, connection):
    with served.connect() as listener:
        listener.execute("listen jobs")
        connection.execute("begin")
        connection.execute(
            "declare c cursor with hold for select pg_notify('jobs', n::text) from generate_series(1, 3) n"
        )
        connection.execute("commit")
        assert [of.payload for of in listener.notifies(timeout=PATIENCE_S, stop_after=3)] == ["1", "2", "3"]
