"""Crowds of clients: each waits its turn, the server keeps its memory budget, and another client commits throughout."""

from __future__ import annotations

import contextlib
import re
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import pymysql
import pytest

from tests.cli.serving import ask, connect, serving
from tests.server.watched import FLAGS, LARGE_BUDGET, MIB, Watched, at_once, status_bytes
from tests.support import eventually, size

ROWS = 2000
"""A transaction of so many rows has 2 MB."""
ENDLESS = "SELECT n, repeat('x', 1000) FROM generate_series(1, 1000000000000) n"
LARGE = "SELECT length(repeat('x', 150000000))"
"""It needs most of what statements may use."""
HOLDER = "DO $$ DECLARE a text[]; BEGIN FOR i IN 1..99 LOOP a[i] := repeat('x', 1000000 + i); END LOOP; {}; END $$"
"""It holds 100 MB while it runs a statement."""


@pytest.fixture
def server(tmp_path):
    with serving(tmp_path / "db", *FLAGS, "--memory-bytes", str(LARGE_BUDGET)) as served:
        yield Watched(served, LARGE_BUDGET)


def insert(client, rows=ROWS):
    first = client * rows
    return f"INSERT INTO notes SELECT n, repeat(md5(n::text), 32) FROM generate_series({first + 1}, {first + rows}) n"


def count_waiting(server, event):
    return ask(server.served.url, f"SELECT count(*) FROM pg_stat_activity WHERE wait_event = '{event}'")


def count_lock_waits(server):
    return ask(server.served.url, "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'")


def send(connection, statement):
    """Sends a statement, and reads nothing."""
    connection.pgconn.send_query(statement.encode())
    while connection.pgconn.flush():
        pass
    return connection


def outcome(connection):
    """The number of rows that a statement of `send` has given, or its SQLSTATE."""
    results = list(iter(connection.pgconn.get_result, None))
    state = results[-1].error_field(psycopg.pq.DiagnosticField.SQLSTATE)
    return state.decode() if state else results[-1].ntuples


@contextlib.contextmanager
def crowd(server, count):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(server.guest())) for _ in range(count)]


@pytest.mark.parametrize(("clients", "rows"), [(125, ROWS), (500, 400)])
def test_open_transactions_all_commit(server, clients, rows):
    with server.within_budget(), crowd(server, clients) as connections:
        for client, connection in enumerate(connections):
            connection.execute(f"BEGIN; {insert(client, rows)}")
        tags = at_once(clients, lambda client: connections[client].execute("COMMIT").statusmessage)
    assert tags == ["COMMIT"] * clients
    assert ask(server.served.url, "SELECT count(*) FROM notes") == clients * rows


def test_simultaneous_inserts_all_commit(server):
    with server.within_budget(), crowd(server, 100) as connections:
        assert at_once(100, lambda client: connections[client].execute(insert(client)).rowcount) == [ROWS] * 100
    assert ask(server.served.url, "SELECT count(*) FROM notes") == 100 * ROWS


def test_idle_transactions_make_room_for_a_large_statement(server):
    with server.within_budget(), crowd(server, 60) as connections:
        for client, connection in enumerate(connections):
            connection.execute(f"BEGIN; {insert(client)}")
        assert ask(server.served.url, LARGE) == 150_000_000
        connections[7].execute("COMMIT")
    assert ask(server.served.url, "SELECT sum(length(body)) FROM notes") == ROWS * 1024


def test_deep_recursions_take_turns(server):
    body = "BEGIN IF n = 0 THEN PERFORM pg_sleep(0.5); RETURN 0; END IF; RETURN deep(n - 1) + 1; END"
    ask(server.served.url, f"CREATE FUNCTION deep(n int) RETURNS int LANGUAGE plpgsql AS '{body}'")
    with server.within_budget(), crowd(server, 20) as connections:
        assert at_once(20, lambda client: connections[client].execute("SELECT deep(1900)").fetchone()) == [(1900,)] * 20


@pytest.mark.parametrize("query", ["SELECT * FROM notes", "COPY notes TO STDOUT", ENDLESS])
def test_clients_that_do_not_read_hold_little(server, query):
    rows, clients = 30_000, size(quick=200, full=500)
    ask(server.served.url, insert(0, rows))
    with server.within_budget(), crowd(server, clients) as connections:
        for connection in connections:
            send(connection, query)
        assert eventually(lambda: count_waiting(server, "ClientWrite") == clients, every_s=0.5)
        assert ask(server.served.url, "SELECT count(DISTINCT body) FROM notes") == rows
        assert ask(server.served.url, "SELECT length(repeat('x', 10000000))") == 10_000_000
        if query.startswith("SELECT *"):
            assert [outcome(connection) for connection in connections[::50]] == [rows] * (clients // 50)


JOIN = "SELECT a.id, upper(b.body) FROM notes a JOIN notes b USING (id) WHERE a.id % 7 <> 0"
GROUPS = "SELECT body, count(*) FROM notes WHERE id % 7 <> 0 GROUP BY body"


@pytest.mark.parametrize("query", [JOIN, GROUPS], ids=["join", "groups"])
def test_a_crowd_of_reports_that_do_not_read_takes_turns(server, query):
    clients = 500
    ask(server.served.url, insert(0, 7000))
    with server.within_budget(), crowd(server, clients) as connections:
        for connection in connections:
            send(connection, query)
        busy = "SELECT count(*) FROM pg_stat_activity WHERE usename = 'guest' AND coalesce(wait_event, '') !~ 'Client'"
        assert eventually(lambda: ask(server.served.url, busy) == 0, every_s=0.5)
        assert ask(server.served.url, "SELECT length(repeat('x', 1000000))") == 1_000_000
        # A report whose client does not read may have yielded its memory.
        outcomes = {outcome(connection) for connection in connections[::10]}
        assert 6000 in outcomes
        assert outcomes <= {6000, "53200"}


GROWS = "DO $$ DECLARE a text := repeat('x', 300000); BEGIN LOOP a := reverse(a); END LOOP; END $$"
"""It needs a place among the statements that grow, and never ends."""
MODEST = "SELECT count(DISTINCT repeat('x', 1000) || n) FROM generate_series(1, 500) n"


def test_a_crowd_of_endless_statements_takes_turns_and_keeps_no_later_one_out(server):
    with crowd(server, 80) as sleepers, crowd(server, 100) as connections:
        for connection in sleepers:
            send(connection, "SELECT pg_sleep(3600)")
        assert eventually(lambda: count_waiting(server, "PgSleep") == len(sleepers), every_s=0.1)
        for connection in connections:
            send(connection, GROWS)
        assert eventually(lambda: count_waiting(server, "MemoryBudget") > 0, every_s=0.1)
        assert ask(server.served.url, MODEST) == 500
        for connection in connections:
            connection.cancel()
        assert {outcome(connection) for connection in connections} == {"57014"}


def test_a_crowd_that_waits_for_much_memory_keeps_no_modest_statement_out(server):
    with crowd(server, 1) as (holder,), crowd(server, 70) as connections:
        send(holder, HOLDER.format("PERFORM pg_sleep(3600)"))
        assert eventually(lambda: count_waiting(server, "PgSleep") == 1, every_s=0.1)
        for connection in connections:
            send(connection, LARGE)
        assert eventually(lambda: count_waiting(server, "MemoryBudget") == len(connections), every_s=0.1)
        assert ask(server.served.url, MODEST) == 500


def test_a_client_that_does_not_read_yields_a_large_sort(server):
    sort = "SELECT repeat('x', 10000) || n FROM generate_series(1, 10000) n ORDER BY 1"
    with server.within_budget(), crowd(server, 3) as connections:
        for count, connection in enumerate(connections, 1):
            send(connection, sort)
            assert eventually(lambda count=count: count_waiting(server, "ClientWrite") == count, every_s=0.1)
        assert ask(server.served.url, LARGE) == 150_000_000
        assert "53200" in (outcomes := {outcome(connection) for connection in connections})
        assert outcomes <= {"53200", 10_000}
        assert [connection.execute("SELECT 1").fetchone() for connection in connections] == [(1,)] * 3


def test_a_wait_for_memory_obeys_timeouts_and_cancels_and_then_succeeds(server):
    with server.within_budget(), crowd(server, 2) as (holder, waiter), ThreadPoolExecutor(1) as pool:
        send(holder, HOLDER.format("PERFORM pg_sleep(3600)"))
        assert eventually(lambda: count_waiting(server, "PgSleep") == 1, every_s=0.1)
        # That is longer than the search for a deadlock takes.
        waiter.execute("SET statement_timeout = '8s'")
        with pytest.raises(psycopg.errors.QueryCanceled, match="statement timeout"):
            waiter.execute(LARGE)
        waiter.execute("RESET statement_timeout")
        canceled = pool.submit(waiter.execute, LARGE)
        assert eventually(lambda: waiter.cancel() or canceled.done(), every_s=0.2)
        assert isinstance(canceled.exception(), psycopg.errors.QueryCanceled)
    with crowd(server, 2) as (holder, waiter):
        send(holder, HOLDER.format("PERFORM pg_sleep(3600)"))
        assert eventually(lambda: count_waiting(server, "PgSleep") == 1, every_s=0.1)
        send(waiter, LARGE)
        assert eventually(lambda: count_waiting(server, "MemoryBudget") == 1, every_s=0.1)
        holder.cancel()
        assert (outcome(holder), outcome(waiter)) == ("57014", 1)


@pytest.mark.parametrize(
    ("lock", "wait"),
    [
        ("SELECT pg_advisory_xact_lock(1)", "PERFORM pg_advisory_xact_lock(1)"),
        ("UPDATE notes SET body = 'x'", "PERFORM FROM notes FOR UPDATE"),
    ],
)
def test_a_deadlock_of_a_lock_and_memory_ends(server, lock, wait):
    ask(server.served.url, insert(0, 1))
    with server.within_budget(), crowd(server, 2) as (holder, locker):
        locker.execute(f"BEGIN; {lock}")
        send(holder, HOLDER.format(wait))
        assert eventually(lambda: count_lock_waits(server) == 1, every_s=0.1)
        with pytest.raises(psycopg.errors.OutOfMemory):
            locker.execute(LARGE)
        assert outcome(holder) == 0


@pytest.mark.parametrize("before", ["SELECT 1", f"BEGIN; SELECT pg_advisory_xact_lock(2); {insert(0, 1)}"])
def test_a_query_that_blocks_nobody_outlasts_the_lock_wait_of_a_large_statement(server, before):
    with server.within_budget(), crowd(server, 3) as (holder, locker, waiter):
        waiter.execute(before)
        locker.execute("BEGIN; SELECT pg_advisory_xact_lock(1)")
        send(holder, HOLDER.format("PERFORM pg_advisory_xact_lock(1)"))
        assert eventually(lambda: count_lock_waits(server) == 1, every_s=0.1)
        waiter.execute("SET statement_timeout = '8s'")
        with pytest.raises(psycopg.errors.QueryCanceled):
            waiter.execute(LARGE)


def switches(server):
    """How often each thread that serves clients has gone to sleep."""
    counts = {}
    for path in Path(f"/proc/{server.served.process.pid}/task").glob("*/status"):
        with contextlib.suppress(OSError):
            if "aurora-client" in (status := path.read_text()):
                counts[path] = int(re.search(r"\nvoluntary_ctxt_switches:\s*(\d+)", status)[1])
    return counts


WAITS = {
    "sleep": "SELECT pg_sleep(3600)",
    "row lock": "UPDATE notes SET body = 'x' WHERE id = 1",
    "advisory lock": "SELECT pg_advisory_xact_lock(1)",
    "schema change": "CREATE TABLE t{} AS SELECT pg_sleep(3600)::text",
}


@pytest.mark.parametrize("kind", WAITS)
def test_waiting_costs_neither_a_large_stack_nor_wake_ups(server, kind):
    clients = 60
    ask(server.served.url, f"GRANT CREATE ON SCHEMA public TO guest; {insert(0, 1)}")
    with connect(server.served.url) as holder, crowd(server, clients) as connections:
        holder.execute("BEGIN; SELECT pg_advisory_xact_lock(1); SELECT FROM notes FOR UPDATE")
        before = status_bytes(server.served, "VmData")
        for number, connection in enumerate(connections):
            send(connection, WAITS[kind].format(number))

        def waiters():
            return count_lock_waits(server) + count_waiting(server, "PgSleep")

        assert eventually(lambda: waiters() == clients, every_s=0.1)
        # A few large stacks are kept for the parser, whatever the number of clients.
        assert status_bytes(server.served, "VmData") - before < clients * 50 * MIB

        def are_asleep():
            first = switches(server)
            time.sleep(1.5)
            return sum(first.get(path) == count for path, count in switches(server).items()) >= clients

        assert eventually(are_asleep)
        began = time.monotonic()
        connections[0].cancel()
        assert outcome(connections[0]) == "57014"
        ask(server.served.url, f"SELECT pg_terminate_backend({connections[1].info.backend_pid})")
        connections[2].close()
        assert eventually(lambda: waiters() == clients - 3, every_s=0.1)
        # Without its wake-up, each would have slept for a minute.
        assert time.monotonic() - began < 50


@pytest.mark.parametrize("query", [ENDLESS, f"COPY ({ENDLESS}) TO STDOUT"])
@pytest.mark.parametrize("cause", ["timeout", "cancel"])
def test_a_statement_ends_although_its_client_does_not_read(server, query, cause):
    with connect(server.served.url) as other, crowd(server, 1) as (stalled,):
        stalled.execute("BEGIN; SELECT pg_advisory_xact_lock(1)")
        send(stalled, f"SET statement_timeout = '{2 if cause == 'timeout' else 0}s'; {query}")
        if cause == "cancel":
            assert eventually(lambda: count_waiting(server, "ClientWrite") == 1, every_s=0.1)
            stalled.cancel()
        other.execute("SELECT pg_advisory_xact_lock(1)")
        if query.startswith("COPY"):
            while stalled.pgconn.get_result().status != psycopg.pq.ExecStatus.COPY_OUT:
                pass
            while stalled.pgconn.get_copy_data(0)[0] > 0:
                pass
        assert outcome(stalled) == "57014"
        assert stalled.execute("ROLLBACK").statusmessage == "ROLLBACK"


def test_max_execution_time_ends_a_query_whose_client_does_not_read(server):
    ask(server.served.url, insert(0))
    with server.mysql() as connection, connection.cursor(pymysql.cursors.SSCursor) as cursor:
        cursor.execute("SET max_execution_time = 2000")
        cursor.execute("SELECT a.body FROM notes a, notes b")
        # The timeout passes while the client reads nothing.
        time.sleep(3)
        rows = []
        with pytest.raises(pymysql.MySQLError, match="3024"):
            rows.extend(cursor)
        # Only what fits in the buffers of the two sockets was ever computed.
        assert len(rows) < 20_000
        assert cursor.execute("SELECT 1")
