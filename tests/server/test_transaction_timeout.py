"""``transaction_timeout`` ends a transaction, whether that runs a statement, waits or is idle."""

import time

import psycopg
import pytest

import aurora_engine as au
from tests.server.wire import Wire, query
from tests.support import PATIENCE_S

LIMIT_S = 0.05
# The limit begins last, so that a slow machine cannot reach it early.
LIMITED = f"SET transaction_timeout = '{LIMIT_S}s'"


@pytest.fixture
def table(connection):
    connection.execute("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
    return connection


@pytest.mark.parametrize(
    "rest",
    [
        "",
        f"SELECT pg_sleep({PATIENCE_S})",
        "SELECT pg_advisory_lock(1)",
        "SELECT count(*) FROM generate_series(1, 100000) a, generate_series(1, 100000) b WHERE a + b = 0",
        "DO 'BEGIN LOOP END LOOP; END'",
        "SAVEPOINT s; SELECT 1 / 0",
    ],
)
def test_it_ends_the_connection_and_frees_its_locks(served, table, rest):
    table.execute("SELECT pg_advisory_lock(1)")
    with Wire(served.port) as wire:
        assert wire.ask(query(f"BEGIN; DELETE FROM t; {LIMITED}; {rest}"), until="FATAL")[-1] == "FATAL 25P04"
        assert wire.receive() is None
    assert table.execute("SELECT * FROM t FOR UPDATE").fetchall() == [(1,)]


@pytest.mark.parametrize("prepare", [False, True])
def test_a_statement_outside_a_block_is_a_transaction(table, prepare):
    with pytest.raises(psycopg.errors.TransactionTimeout):  # noqa: PT012 - a slow machine may fail in the first
        table.execute(LIMITED)
        table.execute(f"SELECT pg_sleep({PATIENCE_S})", prepare=prepare)
    assert table.closed


@pytest.mark.parametrize("end", ["SET transaction_timeout = 0", "SELECT 1 / 0", "COMMIT"])
def test_the_timer_stops(served, end):
    with Wire(served.port) as wire:
        wire.ask(query(f"BEGIN; SET LOCAL transaction_timeout = '1s'; {end}"))
        time.sleep(1.1)
        assert wire.ask(query("ROLLBACK"))[-2:] == ["C ROLLBACK", "Z I"]


def test_each_commit_of_a_procedure_restarts_the_timer(connection):
    connection.execute("SET transaction_timeout = '1s'")
    loop = "DO 'BEGIN FOR i IN 1..12 LOOP PERFORM pg_sleep(0.1); COMMIT; END LOOP; END'"
    assert connection.execute(loop).statusmessage == "DO"


@pytest.mark.parametrize("late", ["COMMIT", "ROLLBACK TO s", "SELECT 1"])
def test_an_embedded_session_loses_its_transaction(late):
    with au.open(memory=True) as db, db.sql_session() as session:
        for statement in ("CREATE TABLE t (id int)", "BEGIN", "INSERT INTO t VALUES (1)", "SAVEPOINT s", LIMITED):
            session.sql(statement)
        time.sleep(LIMIT_S)
        with pytest.raises(au.AuroraError) as caught:
            session.sql(late)
        assert caught.value.sqlstate == "25P04"
        assert session.sql("COMMIT").status == "ROLLBACK"
        assert session.sql("TABLE t").to_list() == []
