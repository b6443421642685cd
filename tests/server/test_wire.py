"""The protocol message by message, and clients that break it."""

import contextlib
import datetime as dt
import random
import socket
import struct

import pytest

import aurora_engine as au
from tests.server.running import serving
from tests.server.wire import FLUSH, SYNC, TLS_REQUEST, Wire, bind, execute, message, parse, query, startup
from tests.support import damaged, eventually, size

HUGE_NUMBERS = struct.pack("!5I", 1, 0, 1700, 1000, 1) + struct.pack("!I5H", 10, 1, 32767, 0, 0, 1) * 1000


@pytest.fixture
def wire(served_module):
    with Wire(served_module.port) as opened:
        yield opened


def test_a_portal_is_read_in_parts_until_its_transaction_ends(wire):
    first = [parse("select generate_series(1, $1)"), bind(b"3", portal="p"), execute("p", 2)]
    assert wire.ask(*first, FLUSH, until="s") == ["1", "2", "D 1", "D 2", "s"]
    assert wire.ask(execute("p", 2), execute("p"), SYNC) == ["D 3", "C SELECT 1", "C SELECT 0", "Z I"]
    assert wire.ask(execute("p"), SYNC) == ["ERROR 34000", "Z I"]
    wire.ask(query("begin"))
    assert wire.ask(*first, SYNC)[-2:] == ["s", "Z T"]
    assert wire.ask(query("fetch all p")) == ["T", "D 3", "C FETCH 1", "Z T"]


def test_a_binary_cursor_answers_a_simple_query_in_binary(wire):
    wire.ask(query("begin; declare c binary cursor for select 1094861636"))
    assert wire.ask(query("fetch c")) == ["T", "D ABCD", "C FETCH 1", "Z T"]


def test_messages_are_skipped_from_an_error_to_the_next_sync(wire):
    good = [parse("select 1"), bind(), execute()]
    assert wire.ask(parse("selec"), *good, query("select 2"), SYNC) == ["ERROR 42601", "Z I"]
    assert wire.ask(*good, SYNC) == ["1", "2", "D 1", "C SELECT 1", "Z I"]


def test_a_change_runs_once_however_often_its_portal_is_executed(served, connection):
    connection.execute("create table t (a int)")
    with Wire(served.port) as wire:
        wire.ask(query("begin"))
        insert = [parse("insert into t values (1), (2) returning a"), bind(), execute(rows=1)]
        assert wire.ask(*insert, execute(), SYNC) == ["1", "2", "D 1", "s", "D 2", "C INSERT 0 2", "Z T"]
        wire.ask(query("commit"))
        assert wire.ask(parse("insert into t values (3)"), bind(), execute(), execute(), SYNC)[-2] == "ERROR 55000"
    assert connection.execute("select count(*) from t").fetchone() == (2,)


@pytest.mark.parametrize(
    ("messages", "answers"),
    [
        ([query(" ; -- nothing")], ["I"]),
        ([parse(""), bind(), message("D", b"P", ""), execute(), SYNC], ["1", "2", "n", "I"]),
        ([parse("select $1", oids=(23, 25)), bind(b"1", b"x"), execute(), SYNC], ["1", "2", "D 1", "C SELECT 1"]),
        ([message("C", b"S", "nope"), SYNC], ["3"]),
        ([parse("select 1; select 2"), SYNC], ["ERROR 42601"]),
        ([parse("select 1", "a"), parse("select 1", "a"), SYNC], ["1", "ERROR 42P05"]),
        ([bind(statement="nope"), SYNC], ["ERROR 26000"]),
        ([parse("select $1::int"), bind(), SYNC], ["1", "ERROR 08P01"]),
        ([parse("select $1::int"), bind(b"\0", binary=1), SYNC], ["1", "ERROR 22P03"]),
        ([parse("select $1::text"), bind(b"a\0b"), SYNC], ["1", "ERROR 22021"]),
        ([parse("select 1"), bind(binary=2), SYNC], ["1", "ERROR 08P01"]),
        ([parse("select $1", oids=(600,)), SYNC], ["ERROR 0A000"]),
        ([query(b"select '\xff'\0")], ["ERROR 22021"]),
        ([query(b"select 1")], ["ERROR 08P01"]),
        ([query(b"select 1\0 where false\0")], ["ERROR 08P01"]),
        ([message("B", "", ""), SYNC], ["ERROR 08P01"]),
        ([message("F", bytes(10))], ["ERROR 0A000"]),
        ([query("select 1; savepoint a")], ["T", "D 1", "C SELECT 1", "ERROR 25P01"]),
        ([parse("fetch c", "f"), SYNC], ["ERROR 34000"]),
        ([query("begin; commit; selec")], ["ERROR 42601"]),
        ([parse("vacuum"), bind(), execute(), FLUSH, SYNC], ["1", "2", "C VACUUM"]),
        ([parse("select $1", oids=(1231,)), bind(HUGE_NUMBERS, binary=1), SYNC], ["1", "ERROR 54000"]),
    ],
)
def test_unusual_messages_leave_the_connection_usable(wire, messages, answers):
    assert wire.ask(*messages) == [*answers, "Z I"]
    assert wire.ask(query("select 7"))[1] == "D 7"


@pytest.mark.parametrize("data", [b"?\0\0\0\4", b"Q\0\0\0\3", b"Q\x7f\xff\xff\xff", b"Q\xff\xff\xff\xff"])
def test_a_broken_frame_ends_the_connection(wire, data):
    assert wire.ask(data) == ["FATAL 08P01"]


@pytest.mark.parametrize(
    ("data", "answer"),
    [
        (b"GET / HTTP/1.1\r\n\r\n", "FATAL 08P01"),
        (startup(version=2 << 16), "FATAL 08P01"),
        (TLS_REQUEST + startup(), "FATAL 08P01"),
        (startup(user=""), "FATAL 28000"),
        (startup(user="nobody"), "FATAL 28000"),
        (startup(database="nope"), "FATAL 3D000"),
        (startup(replication="true"), "FATAL 0A000"),
        (startup(client_encoding="JOHAB"), "FATAL 0A000"),
    ],
)
def test_a_bad_start_is_refused(served_module, data, answer):
    with Wire(served_module.port, log_in=False) as wire:
        assert wire.ask(data)[-1] == answer


def test_statements_cannot_execute_each_other(wire):
    wire.ask(parse("select 1", "b"), parse("execute b", "a"), message("C", b"S", "b"), parse("execute a", "b"), SYNC)
    assert wire.ask(query("execute a")) == ["ERROR 0A000", "Z I"]


def test_the_parameters_of_open_portals_are_limited(wire):
    binds = [bind(b"x" * (16 << 20), portal=str(number)) for number in range(5)]
    assert wire.ask(parse("select $1"), *binds, SYNC)[-3:] == ["2", "ERROR 54000", "Z I"]


def test_an_error_in_unread_rows_waits_for_their_reader(wire):
    wire.ask(query("begin isolation level repeatable read"))
    wire.ask(parse("select 1 / (1500 - n) from generate_series(1, 2000) n"), bind(portal="p"), execute("p", 1), SYNC)
    assert wire.ask(parse("select 41 + 1"), bind(), execute(), SYNC, query("create table u (a int)"))[2] == "D 42"
    assert wire.ask() == ["C CREATE TABLE", "Z T"]
    assert wire.ask(execute("p"), SYNC)[-2:] == ["ERROR 22012", "Z E"]


@pytest.mark.parametrize("cut", [1, 3, 5, 6, 10])
def test_the_data_of_a_copy_may_arrive_in_any_pieces(wire, cut):
    wire.ask(query("begin; create table u (a int)"))
    parts = [message("d", part) for part in (b"1\n", b"", b"2", b"0\n" + b"0\n" * 9000)]
    data = b"".join([*parts, FLUSH, message("d", b"300\n"), message("c")])
    wire.ask(query("copy u from stdin"), data[:cut], until="G")
    assert wire.ask(data[cut:]) == ["C COPY 9003", "Z T"]
    assert wire.ask(query("select sum(a) from u"))[1] == "D 321"


def test_a_copy_that_waits_for_data_times_out(wire):
    wire.ask(query("begin; create table u (a int); set local statement_timeout = 50"))
    assert wire.ask(query("copy u from stdin"))[-2:] == ["ERROR 57014", "Z E"]


def test_a_write_that_has_committed_is_not_reported_as_canceled(served, connection):
    connection.execute("create table t (a int)")
    with Wire(served.port) as wire:
        wire.send(query("insert into t select generate_series(1, 300) returning repeat('x', 100000)"))
        assert wire.receive() == "T"
        connection.execute("select pg_cancel_backend(%s)", [int.from_bytes(wire.key[:4])])
        assert wire.ask()[-2:] == ["C INSERT 0 300", "Z I"]
        with served.db.faults.pause(interval=dt.timedelta(hours=1)):
            numbered = served.db.status().points.allocated
            wire.send(query("insert into t values (0)"))
            assert eventually(lambda: served.db.status().points.allocated > numbered)
            served.db.sql("select pg_cancel_backend($1)", [int.from_bytes(wire.key[:4])])
            assert wire.ask() == ["ERROR 08007", "Z I"]


def test_only_the_right_secret_cancels(served, connection):
    def cancel(key):
        with Wire(served.port, log_in=False) as other:
            assert other.ask(struct.pack("!II", 16, 80877102) + key) == []

    def is_running():
        return connection.execute("select count(*) from pg_stat_activity where state = 'active'").fetchone() == (2,)

    connection.execute("select pg_advisory_lock(1)")
    with Wire(served.port) as wire:
        cancel(wire.key)
        wire.send(query("select pg_advisory_lock(1)"))
        assert eventually(is_running)
        cancel(wire.key[:4] + bytes(byte ^ 1 for byte in wire.key[4:]))
        connection.execute("select pg_advisory_unlock(1)")
        assert wire.ask()[-2:] == ["C SELECT 1", "Z I"]
        wire.send(query("select pg_sleep(3600)"))
        assert eventually(is_running)
        cancel(wire.key)
        assert wire.ask() == ["ERROR 57014", "Z I"]


@pytest.mark.parametrize(
    "last",
    [b"", query("select pg_sleep(3600)"), query("copy t from stdin") + message("d", b"2\n"), b"Q\0\0\1\0sel"],
    ids=["idle", "running", "copying", "within a message"],
)
def test_a_client_that_leaves_loses_its_transaction_and_its_locks(served, connection, last):
    connection.execute("create table t (a int primary key)")
    with Wire(served.port) as wire:
        assert wire.ask(query("begin; insert into t values (1); select pg_advisory_lock(1)"))[-1] == "Z T"
        wire.send(last)
    connection.execute("select pg_advisory_lock(1); insert into t values (1)")
    assert connection.execute("select a from t").fetchall() == [(1,)]


def test_a_client_that_stops_reading_stops_its_query_and_can_be_terminated(served, connection):
    with Wire(served.port) as wire:
        wire.send(query("select repeat('x', 1000) from generate_series(1, 1000000000000)"))
        assert wire.receive() == "T"
        connection.execute("select pg_terminate_backend(%s)", [int.from_bytes(wire.key[:4])])
        assert eventually(lambda: connection.execute("select count(*) from pg_stat_activity").fetchone() == (1,))
        # Only what fits in the buffers of the two sockets was ever computed.
        assert len(wire.ask()) < 100_000


def test_limits_on_connections_messages_and_the_time_to_log_in():
    with au.open(memory=True) as db:
        with serving(db, max_connections=1, max_message_bytes=1 << 16) as served, Wire(served.port) as first:
            with Wire(served.port, log_in=False) as second:
                assert second.ask(startup())[-1] == "FATAL 53300"
            assert first.ask(b"Q" + struct.pack("!I", 1 << 17)) == ["FATAL 08P01"]
        with serving(db, login_timeout=0.05) as served, Wire(served.port, log_in=False) as silent:
            assert silent.ask(startup()[:6]) == ["FATAL 57014"]


def test_clients_that_never_log_in_do_not_keep_others_out():
    with au.open(memory=True) as db, serving(db, max_connections=2) as served, contextlib.ExitStack() as stack:
        silent = [stack.enter_context(Wire(served.port, log_in=False)) for _ in range(70)]
        with Wire(served.port) as wire:
            assert wire.ask(query("select 1"))[1] == "D 1"
        assert silent[0].ask() == ["FATAL 57P01"]


def test_an_idle_transaction_times_out(wire):
    wire.ask(query("begin; set local idle_in_transaction_session_timeout = 20"))
    assert wire.ask() == ["FATAL 25P03"]


def test_damaged_messages_never_cause_an_internal_error(served, connection):
    connection.execute("create table t (a int, b numeric, c text[])")
    literals = (
        "12.5::numeric; date '2024-02-29'; time '01:02'; timestamp '2024-01-01'; timestamptz '2024-01-01'; "
        "interval '1 day'; '{\"a\": [1]}'::jsonb; array[[1, 2], [3, null]]; array[1.5]; array['a']; 1.5::real; 7::int2"
    )
    conversations = [
        [query("begin; declare c scroll cursor for select 1; fetch backward 2 from c; prepare p(int) as select $1")],
        [parse("select $1::int", "s"), bind(b"1", statement="s", portal="p"), message("D", b"P", "p"), execute("p", 1)],
        [query("copy t from stdin csv"), message("d", b'1,2.5,"{a}"\n'), message("c")],
    ]
    for literal in literals.split("; "):
        result = connection.execute(f"select {literal}", binary=True).pgresult
        statement = parse("select $1, $1::text", oids=(result.ftype(0),))
        conversations.append([statement, bind(result.get_value(0, 0), binary=1), execute()])
    connection.execute("insert into t values (1, 2.5, '{a}')")
    with connection.cursor().copy("copy t to stdout binary") as copy:
        conversations.append([query("copy t from stdin binary"), message("d", b"".join(copy)), message("c")])
    chance, seen = random.Random(1), set()
    for _ in range(size(quick=400, full=6000)):
        messages = [startup(), *chance.choice(conversations), SYNC]
        at = chance.randrange(len(messages))
        keeps_frame = at > 0 and chance.random() < 0.8
        old = messages[at]
        messages[at] = message(chr(old[0]), damaged(old[5:], chance)) if keeps_frame else damaged(old, chance)
        with Wire(served.port, log_in=False) as wire:
            wire.send(*messages)
            with contextlib.suppress(OSError):
                wire.socket.shutdown(socket.SHUT_WR)
            answers = set(iter(wire.receive, None))
        assert not {"ERROR XX000", "FATAL XX000"} & answers, messages
        seen |= answers
    assert {"C SELECT 1", "ERROR 08P01", "FATAL 08P01", "ERROR 22P03"} <= seen
