"""Damaged requests and events give errors. They never crash a process, or apply a part of a transaction."""

import contextlib
import random
import socket
import struct
import threading
import uuid
import zlib

import pymysql
import pytest

import aurora_engine as au
from aurora_engine import _engine
from aurora_engine.replication import state
from aurora_engine.replication.links import LinkError
from aurora_engine.replication.mysql_source import MySqlApplier, source_of
from tests.binlog.peers import TYPE_ROWS, TYPES, log_end, raw_events, request_at, run
from tests.mysql.servers import HOST, ask
from tests.support import PATIENCE_S, size

OK, END = b"\0\0\0\2\0\0\0", b"\xfe\0\0\2\0"
FORMAT, DELETE_ROWS = 15, 32
GREETING = struct.pack("<7sI8sxHBHHB10x13s", b"\n8.4.0", 1, b"x" * 8, 0xA201, 255, 2, 8, 21, b"y" * 12)
GREETING += b"mysql_native_password\0"


def mutated(rng, data):
    data, at = bytearray(data), rng.randrange(len(data))
    match rng.randrange(4):
        case 0:
            del data[at : at + rng.choice((1, 4, len(data)))]
        case 1:
            data[at:at] = rng.randbytes(rng.randint(1, 8))
        case 2:
            data[at] ^= 1 << rng.randrange(8)
        case _:
            count = rng.choice((1, 2, 8))
            data[at : at + count] = rng.choice((b"\0", b"\xff", b"\xfe", b"\x7f")) * count
    return bytes(data)


def test_damaged_requests_leave_the_connection_usable(logged):
    run(logged, "create table t (id int primary key)", "insert into t values (1)")
    (file, offset, gtids), rng = log_end(logged), random.Random(0)
    gtid_set = struct.pack("<Q16sQQQ", 1, uuid.UUID(gtids[:36]).bytes, 1, 1, logged.db.change_log().position)
    by_gtid = struct.pack("<HIIQI", 1, 0, 0, 4, len(gtid_set)) + gtid_set
    outcomes = set()
    with logged.connect() as connection:
        for _ in range(size(quick=500, full=30_000)):
            command, request = rng.choice((request_at(file, offset), (30, by_gtid)))
            request = bytearray(mutated(rng, request))
            # A request that waits would never end.
            if len(request) > (flags := 4 if command == 18 else 0):
                request[flags] |= 1
            try:
                outcomes.add(bool(list(raw_events(connection, command, bytes(request)))))
            except pymysql.MySQLError as error:
                outcomes.add(error.args[0])
        assert ask(connection, "select id from t") == [(1,)]
    assert len(outcomes) == 3
    assert outcomes > {True, 1236}


def test_damaged_gtid_sets_are_told_from_valid_ones():
    rng, text = random.Random(0), f"{uuid.UUID(int=7)}:1-5:9,\n{uuid.UUID(int=8)}:9223372036854775806".encode()
    assert _engine.is_binlog_position(text.decode())
    texts = (mutated(rng, text).decode(errors="replace") for _ in range(size(quick=2000, full=200_000)))
    assert set(map(_engine.is_binlog_position, texts)) == {True, False}


class ScriptedSource:
    """Accepts any login, and answers the request for its log with ``events``."""

    def __init__(self):
        self.listener, self.greeting, self.events = socket.create_server((HOST, 0)), GREETING, []
        self.thread = threading.Thread(target=self._serve)
        self.thread.start()

    def _serve(self):
        while self.events is not None:
            with self.listener.accept()[0] as peer, contextlib.suppress(OSError):
                peer.settimeout(PATIENCE_S)
                log = [*(b"\0" + event for event in self.events or ()), END]
                checksum = [b"\1", END, b"\5CRC32", END]
                for first, packets in ((0, [self.greeting]), (2, [OK]), (1, [OK]), (1, checksum), (1, log)):
                    heads = (struct.pack("<I", len(one) | n % 256 << 24) for n, one in enumerate(packets, first))
                    peer.sendall(b"".join(map(bytes.__add__, heads, packets)))
                    peer.recv(1 << 16)

    def close(self):
        self.events = None
        with contextlib.suppress(OSError):
            socket.create_connection(self.listener.getsockname()).close()
        self.thread.join()
        self.listener.close()


@pytest.fixture
def scripted(logged):
    """A source with the events of one transaction, and a function that applies them to an empty table."""
    run(logged, TYPES)
    file, offset, _ = log_end(logged)
    run(logged, "begin", *TYPE_ROWS[:3], "commit")
    with au.open(memory=True) as db, contextlib.closing(ScriptedSource()) as source, logged.connect() as connection:
        ask(connection, "set @source_binlog_checksum = 'CRC32'")
        source.events = list(raw_events(connection, *request_at(file, offset)))
        db.sql(TYPES, dialect="mysql")
        url = source_of(f"mysql://ann@{HOST}:{source.listener.getsockname()[1]}", None, tls=False)
        stored = {state.SOURCE: url, state.BINLOG_POSITION: ""}
        state.update(db, stored)

        def apply():
            """Returns the error, or the number of rows."""
            try:
                applier = MySqlApplier(db, stored, waits=False)
                while applier.apply(1) is not None:
                    pass
            except (au.AuroraError, LinkError) as error:
                outcome = str(error)
            else:
                outcome = len(db.sql("select id from types").to_dicts())
            if state.read(db)[state.BINLOG_POSITION]:
                db.sql("delete from types")
                state.update(db, stored)
            assert db.sql("select id from types").to_dicts() == []
            return outcome

        yield source, apply


def test_a_wrong_checksum_or_a_missing_end_applies_nothing(scripted):
    source, apply = scripted
    *events, rows, commit = source.events
    assert apply() == 3
    source.events = [*events, rows[:40] + bytes([rows[40] ^ 1]) + rows[41:], commit]
    assert "wrong checksum" in apply()
    source.events = [*events, rows]
    assert "within a transaction" in apply()


@pytest.mark.parametrize(
    ("version", "is_known"),
    [
        (b"5.7.44-log", True),
        (b"9.6.0", True),
        (b"9.7.0", False),
        (b"26.1.0", False),
        (b"5.5.5-10.11.6-MariaDB-log", True),
        (b"11.8.2-MariaDB", True),
        (b"12.3.1-MariaDB", False),
        (b"proxy", False),
    ],
)
def test_an_unknown_version_is_refused_in_the_greeting_and_in_the_log(scripted, version, is_known):
    source, apply = scripted
    source.greeting = GREETING.replace(b"8.4.0", version)
    outcomes = [apply()]
    source.greeting = GREETING
    source.events = [
        event[:21] + version.ljust(50, b"\0") + event[71:] if event[4] == FORMAT else event for event in source.events
    ]
    outcomes.append(apply())
    assert all(outcome == 3 if is_known else "unknown version" in outcome for outcome in outcomes)


def test_the_actions_of_foreign_keys_do_not_run_again_if_the_source_has_logged_them(logged):
    tables = (
        "create table p (k int primary key)",
        "create table c (id int primary key, k int, foreign key (k) references p (k) on delete cascade)",
        "insert into p values (1), (2)",
    )
    run(logged, *tables, "insert into c values (1, 1), (2, 2)")
    file, offset, _ = log_end(logged)
    run(logged, "set foreign_key_checks = 0", "delete from p where k = 1", "delete from p where k = 2")
    with au.open(memory=True) as db, contextlib.closing(ScriptedSource()) as source, logged.connect() as connection:
        ask(connection, "set @source_binlog_checksum = 'CRC32'")
        # Both end their statement. The first is from a source that logs the actions, and has found none to run.
        flags = iter((b"\x11\0", b"\x01\0"))
        for event in raw_events(connection, *request_at(file, offset)):
            changed = event[:25] + next(flags) + event[27:-4] if event[4] == DELETE_ROWS else None
            source.events.append(changed + struct.pack("<I", zlib.crc32(changed)) if changed else event)
        for statement in (*tables, "insert into c values (1, 1), (2, 2)"):
            db.sql(statement, dialect="mysql")
        url = source_of(f"mysql://ann@{HOST}:{source.listener.getsockname()[1]}", None, tls=False)
        state.update(db, stored := {state.SOURCE: url, state.BINLOG_POSITION: ""})
        applier = MySqlApplier(db, stored, waits=False)
        while applier.apply(1) is not None:
            pass
        # This closes its connection, for which the source would wait.
        del applier
        assert db.sql("select (select count(*) from p), id from c").to_list() == [(0, 1)]


def test_damaged_events_give_errors(scripted):
    (source, apply), rng, outcomes = scripted, random.Random(0), set()
    events = source.events
    for _ in range(size(quick=100, full=5000)):
        (at,) = rng.choices(range(len(events)), [len(event) for event in events])
        event = mutated(rng, events[at][:-4])
        event = event[:9] + struct.pack("<I", len(event) + 4) + event[13:]
        source.events = [*events[:at], event + struct.pack("<I", zlib.crc32(event)), *events[at + 1 :]]
        source.greeting = mutated(rng, GREETING) if rng.random() < 0.1 else GREETING
        outcomes.add(apply())
    assert {3, "malformed row event in the replication stream"} < outcomes
