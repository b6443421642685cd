"""MySQL's protocol packet by packet, and clients that break it."""

import contextlib
import random
import socket
import struct
import zlib

import pytest
from pymysql.constants import CLIENT, COMMAND, FIELD_TYPE

import aurora_engine as au
from tests.mysql.servers import ask, serving
from tests.mysql.wire import CAPABILITIES, Wire, command, error_in, execute, login, long_data, packet, prepare, query
from tests.support import damaged, eventually, size

RESET_CONNECTION = 31
SEVEN = (FIELD_TYPE.TINY, b"\7")
IN_PARTS = (FIELD_TYPE.VAR_STRING, b"")


@pytest.fixture
def wire(served_module):
    with Wire(served_module.port) as opened:
        yield opened


def test_a_result_ends_as_the_client_has_asked(served_module, wire):
    count, _, *rest = wire.ask(query("select 'a'"))
    assert (count, rest) == (b"\1", [b"\xfe\0\0\2\0", b"\1a", b"\xfe\0\0\2\0"])
    with Wire(served_module.port, can=CAPABILITIES | CLIENT.DEPRECATE_EOF) as newer:
        assert newer.ask(query("select 'a'"))[2:] == [b"\1a", b"\xfe\0\0\2\0\0\0"]


def test_the_status_tells_whether_a_transaction_is_open(wire):
    statements = ["begin", "commit", "set autocommit = 0"]
    assert [answer[3] for answer in wire.ask(*map(query, statements))] == [3, 2, 0]


def test_several_statements_need_the_option(wire):
    script = query("do 1; do 2; selec; do 3")
    assert list(map(error_in, wire.ask(script))) == [1064]
    wire.ask(command(COMMAND.COM_SET_OPTION, b"\0\0"))
    first, second, error = wire.ask(script)
    assert (first[3], second[3], error_in(error)) == (2 | 8, 2 | 8, 1064)


def test_a_parameter_may_come_in_parts_until_a_reset(wire):
    wire.ask(prepare("select concat(?, ?)"))
    parts = [long_data(1, 0, b"ab"), long_data(1, 0, b"cd")]
    assert wire.ask(*parts, execute(1, IN_PARTS, SEVEN))[-2] == b"\0\0\5abcd7"
    assert wire.ask(*parts, command(COMMAND.COM_STMT_RESET, 1), execute(1, SEVEN, SEVEN))[-2] == b"\0\0\00277"
    # Without types, those of the last execution apply.
    assert wire.ask(command(COMMAND.COM_STMT_EXECUTE, 1, b"\0", 1, b"\0\0\1\2"))[-2] == b"\0\0\00212"


@pytest.mark.parametrize("can", [CAPABILITIES, CAPABILITIES | CLIENT.DEPRECATE_EOF])
def test_a_cursor_gives_its_rows_in_parts(served_module, can):
    def fetched(statement, count):
        *rows, end = wire.ask(command(COMMAND.COM_STMT_FETCH, statement, count))
        return len(rows), error_in(end) or end[3] & (is_open | is_at_end)

    is_open, is_at_end = 0x40, 0x80
    with Wire(served_module.port, can=can) as wire:
        wire.ask(prepare("select 1 from dual where false"), prepare("select 1 union select 2 union select 3"))
        for statement in (1, 2):
            _count, _column, end = wire.ask(execute(statement, cursor=True))
            assert end[3] & is_open
        assert [fetched(2, 2), fetched(1, 2), fetched(2, 2)] == [(2, is_open), (0, is_at_end), (1, is_at_end)]
        assert fetched(2, 2) == (0, 1421)


@pytest.mark.parametrize("claimed", [1, 5000])
def test_a_compressed_frame_of_the_wrong_length_ends_the_connection(served_module, claimed):
    body = zlib.compress(query("select 1"))
    with Wire(served_module.port, can=CAPABILITIES | CLIENT.COMPRESS) as wire:
        wire.send(len(body).to_bytes(4, "little") + claimed.to_bytes(3, "little") + body)
        assert b"wrong length" in b"".join(wire.socket.makefile("rb"))


def test_the_fields_of_a_table_are_listed(served):
    ask(served.connect(), "create table t (a int primary key, `b c` text)")
    with Wire(served.port) as wire:
        first, second, end = wire.ask(command(COMMAND.COM_FIELD_LIST, "t\0"))
        assert (b"\1a\1a" in first, b"\3b c" in second, end[0]) == (True, True, 0xFE)


@pytest.mark.parametrize(
    ("packets", "number"),
    [
        ([query("")], 1065),
        ([query("/* nothing */")], None),
        ([query(b"select \xff")], 1300),
        ([packet(b"")], 1835),
        ([command(99)], 1047),
        ([command(COMMAND.COM_INIT_DB, "nope")], 1049),
        ([command(COMMAND.COM_INIT_DB)], 1046),
        ([command(COMMAND.COM_FIELD_LIST, "nope\0")], 1146),
        ([command(COMMAND.COM_PROCESS_KILL, 0)], 1094),
        ([command(COMMAND.COM_SET_OPTION, b"\7\0")], 1835),
        ([prepare("selec")], 1064),
        ([prepare("execute a")], 1295),
        ([prepare("select 1 in (" + "?," * 65_535 + "?)")], 1390),
        ([execute(7)], 1243),
        ([long_data(7, 0, b"x"), command(COMMAND.COM_STMT_CLOSE, 7), command(COMMAND.COM_PING)], None),
        ([prepare("do 1"), command(COMMAND.COM_STMT_CLOSE, 1), execute(1)], 1243),
        ([prepare("do 1"), command(RESET_CONNECTION), execute(1)], 1243),
        ([prepare("do 1"), command(COMMAND.COM_STMT_FETCH, 1, 1)], 1421),
        ([prepare("do ?"), execute(1)], 1835),
        ([prepare("do ?"), execute(1, (FIELD_TYPE.LONG, b"\1"))], 1835),
        ([prepare("do ?"), execute(1, (17, b"\0" * 8))], 1835),
        ([prepare("do ?"), execute(1, (FIELD_TYPE.DOUBLE, struct.pack("<d", float("nan"))))], 1690),
        ([prepare("do ?"), long_data(1, 1, b"x"), execute(1, SEVEN)], 1210),
    ],
    ids=lambda value: str(value)[:40],
)
def test_unusual_commands_leave_the_connection_usable(wire, packets, number):
    assert error_in(wire.ask(*packets)[-1]) == number
    assert wire.ask(query("select 7"))[-2] == b"\0017"


@pytest.mark.parametrize(
    ("data", "number"),
    [
        (b"GET / HTTP/1.1\r\n\r\n", 1156),
        (packet(b"\0", 1), 1043),
        (packet(b"x" * 10_001, 1), 1153),
        (login(can=CAPABILITIES & ~CLIENT.PROTOCOL_41), 1043),
        (login(can=CAPABILITIES | CLIENT.SSL), 1043),
        (login(user="nobody"), 1045),
        (login(database="nope"), 1049),
        (login(collation=28), 1115),
    ],
    ids=lambda value: str(value)[:20],
)
def test_a_bad_start_is_refused(served_module, data, number):
    with Wire(served_module.port, log_in=False) as wire:
        wire.send(data)
        assert list(map(error_in, wire.rest())) == [number]


def test_a_packet_out_of_order_ends_the_connection(wire):
    wire.send(packet(b"\3select 1", 5))
    assert list(map(error_in, wire.rest())) == [1156]


def test_messages_of_several_packets_pass_in_both_directions(served_module):
    packet_max = (1 << 24) - 1
    with served_module.connect(max_allowed_packet=1 << 26, client_flag=CLIENT.MULTI_STATEMENTS) as connection:
        # The first row fills a packet exactly, so an empty one must follow.
        for length in (packet_max - 4, packet_max + 100):
            assert ask(connection, f"select repeat('x', {length})") == [("x" * length,)]
        # So does the first script.
        for length in (packet_max, packet_max + 100):
            assert ask(connection, "select 1; /*".ljust(length - len("\3*/"), "x") + "*/") == [(1,)]


@pytest.mark.parametrize(
    "last", [b"", query("select sleep(3600)"), b"\0\1\0\0\3sel"], ids=["idle", "running", "within a packet"]
)
def test_a_client_that_leaves_loses_its_transaction_and_its_locks(served, last):
    with served.connect() as connection:
        ask(connection, "create table t (a int primary key)")
        with Wire(served.port) as wire:
            answers = wire.ask(query("begin"), query("insert into t values (1)"), query("do get_lock('a', 0)"))
            assert list(map(error_in, answers)) == [None] * 3
            wire.send(last)
        assert ask(connection, "select get_lock('a', -1)") == [(1,)]
        ask(connection, "insert into t values (1)")
        assert ask(connection, "select a from t") == [(1,)]


def test_a_client_that_stops_reading_stops_its_query_and_can_be_killed(served):
    served.db.sql("create table t as select generate_series(1, 1000) as a")
    with served.connect() as connection, Wire(served.port) as wire:
        wire.send(query("select repeat('x', 1000) from t, t as u, t as v, t as w"))
        assert wire.receive() == b"\1"
        ask(connection, f"kill {wire.id}")
        assert eventually(lambda: len(ask(connection, "show processlist")) == 1)
        # Only what fits in the buffers of the two sockets was ever computed.
        assert len(wire.rest()) < 100_000


def test_limits_on_connections_messages_and_the_time_to_log_in():
    with au.open(memory=True) as db:
        with serving(db, max_connections=1, max_message_bytes=1 << 16) as served, Wire(served.port) as first:
            with Wire(served.port, log_in=False) as second:
                second.send(login())
                assert list(map(error_in, second.rest())) == [1040]
            parts = [long_data(1, 0, b"x" * 40_000)] * 2
            assert error_in(first.ask(prepare("do ?"), *parts, execute(1, IN_PARTS))[-1]) == 1105
            assert error_in(first.ask(parts[0], execute(1, IN_PARTS))[-1]) is None
            first.send(struct.pack("<I", 1 << 17))
            assert list(map(error_in, first.rest())) == [1153]
        with serving(db, login_timeout=0.05) as served, Wire(served.port, log_in=False) as silent:
            silent.send(login()[:6])
            assert list(map(error_in, silent.rest())) == [1159]


def test_a_silent_client_is_disconnected_after_wait_timeout(wire):
    wire.send(query("set wait_timeout = 1"))
    assert list(map(error_in, wire.rest())) == [None, 4031]


def test_a_server_that_stops_tells_its_clients_and_rolls_back(served):
    served.db.sql("create table t (a int primary key)")
    with Wire(served.port) as wire:
        wire.ask(query("begin"), query("insert into t values (1)"))
        served.server.stop()
        assert list(map(error_in, wire.rest())) == [1053]
    served.db.sql("insert into t values (1)")


def test_damaged_packets_never_cause_an_internal_error(served, caplog):
    served.db.sql("create table t (a int primary key, b text)")
    values = [
        SEVEN,
        (FIELD_TYPE.LONGLONG | 0x8000, b"\xff" * 8),
        (FIELD_TYPE.FLOAT, struct.pack("<f", 1.5)),
        (FIELD_TYPE.NEWDECIMAL, b"\4-1.5"),
        (FIELD_TYPE.DATE, struct.pack("<BHBB", 4, 2024, 2, 29)),
        (FIELD_TYPE.DATETIME, struct.pack("<BH5BI", 11, 2024, 2, 29, 1, 2, 3, 4)),
        (FIELD_TYPE.TIME, struct.pack("<BBI3BI", 12, 1, 30, 1, 2, 3, 4)),
        (FIELD_TYPE.BLOB, b"\2\xff\0"),
    ]
    statements = [
        "set @a := 1, @`b c` = (select 2), session sql_mode = 'traditional', @@time_zone = '+01:00'",
        "set names utf8mb4 collate utf8mb4_general_ci",
        "select @@global.version, @'a', @a.b into @c, @d, @e",
        "start transaction read only, with consistent snapshot",
        "lock tables t as u read local, aurora.t write",
        "show global variables like 'a%'",
        "show warnings limit 1, 2",
        "prepare s from 'select ?'",
        "update t set b = 'x''y' where a = 1",
    ]
    conversations = [
        *([prepare("select ?, concat(?, '')"), execute(1, value, value)] for value in values),
        *([query(statement)] for statement in statements),
        [prepare("do ?"), long_data(1, 0, b"ab"), execute(1, IN_PARTS), command(COMMAND.COM_STMT_CLOSE, 1)],
        [command(COMMAND.COM_CHANGE_USER, "admin\0\0aurora\0", b"\xff\0mysql_native_password\0"), packet(b"", 2)],
        [command(COMMAND.COM_FIELD_LIST, "t\0%"), command(COMMAND.COM_INIT_DB, "aurora"), command(RESET_CONNECTION)],
    ]
    with_attributes = packet(login(can=CAPABILITIES | CLIENT.CONNECT_ATTRS)[4:] + b"\4\1a\1b", 1)
    chance, seen = random.Random(1), set()
    for _ in range(size(quick=400, full=6000)):
        packets = [with_attributes, *chance.choice(conversations)]
        at = 0 if chance.random() < 0.15 else chance.randrange(1, len(packets))
        old = packets[at]
        packets[at] = packet(damaged(old[4:], chance), old[3]) if chance.random() < 0.9 else damaged(old, chance)
        with Wire(served.port, log_in=False) as wire:
            wire.send(*packets)
            with contextlib.suppress(OSError):
                wire.socket.shutdown(socket.SHUT_WR)
            answers = wire.rest()
        assert not any(b"please report it" in answer for answer in answers), packets
        seen |= set(map(error_in, answers))
    served.server.stop()
    assert [record.message for record in caplog.records if record.levelname == "ERROR"] == []
    assert {None, 1043, 1064, 1243, 1835} <= seen
