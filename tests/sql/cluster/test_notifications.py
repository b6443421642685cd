"""LISTEN and NOTIFY in sessions, through ``db.listen`` and over the wire."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest

import aurora_engine as au
from tests.server.running import serving
from tests.sql.statements import run, state
from tests.support import PATIENCE_S


@pytest.fixture(params=["exclusive", "shared"])
def db(request, cluster_dir):
    with au.open(memory=True) if request.param == "exclusive" else au.open(cluster_dir, shared=True) as db:
        yield db


@pytest.fixture
def received(db):
    """Returns the payloads that were committed to the channel ``jobs`` since the last call."""
    with db.sql_session() as session:
        session.sql("LISTEN jobs")
        yield lambda: [payload for _, payload, _ in session.notifications()]


def test_only_a_commit_sends(db, received):
    with db.sql_session() as session:
        run(session, "BEGIN", "NOTIFY jobs, 'lost'", "ROLLBACK")
        assert state(session, "SELECT pg_notify('jobs', (1 / n)::text) FROM generate_series(-1, 0) n") == "22012"
        run(session, "CREATE TABLE t (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
        run(session, "BEGIN", "NOTIFY jobs, 'lost'", "INSERT INTO t VALUES (1), (1)")
        assert state(session, "COMMIT") == "23505"
        run(session, "BEGIN", "NOTIFY jobs, 'a'", "SAVEPOINT s", "NOTIFY jobs, 'lost'", "ROLLBACK TO s")
        run(session, "NOTIFY jobs", "NOTIFY other", "NOTIFY JOBS, 'a'")
        assert received() == []
        session.commit()
    assert received() == ["a", ""]


def test_a_read_only_transaction_sends(db, received):
    with db.sql_session() as session:
        run(session, "BEGIN READ ONLY", "NOTIFY jobs, 'lost'", "ROLLBACK")
        run(session, "BEGIN READ ONLY", "NOTIFY jobs, 'a'", "SELECT pg_notify('jobs', 'b')")
        assert received() == []
        session.commit()
    assert received() == ["a", "b"]


@pytest.mark.parametrize("isolation", ["snapshot", "serializable"])
def test_a_transaction_of_the_python_api_sends(db, received, isolation):
    with db.transaction(isolation=isolation) as tx:
        run(tx, "NOTIFY jobs, 'a'", "SELECT pg_notify('jobs', repeat('b', 7999))")
        assert received() == []
    assert received() == ["a", "b" * 7999]


def test_a_session_receives_between_its_transactions(db, received):
    db.sql("NOTIFY jobs, 'early'")
    with db.sql_session() as session:
        run(session, "BEGIN", "NOTIFY jobs, 'own'", "LISTEN jobs", "COMMIT", "BEGIN")
        assert session.notifications() == []
        session.rollback()
        assert session.notifications() == [("jobs", "own", run(session, "SELECT pg_backend_pid()")[0][0])]
        run(session, "DISCARD ALL", "NOTIFY jobs, 'late'")
        assert session.notifications() == []
    assert received() == ["early", "own", "late"]


def test_a_channel_belongs_to_its_database(db, received):
    db.sql("CREATE DATABASE shop")
    with db.listen("jobs", database="shop", timeout=PATIENCE_S) as listener, db.sql_session(database="shop") as shop:
        shop.sql("NOTIFY jobs, 'a'")
        assert (next(listener).payload, received()) == ("a", [])


def test_senders_never_conflict_and_keep_their_order(db, received):
    def send(level):
        with db.sql_session() as session:
            for number in range(25):
                run(session, f"BEGIN ISOLATION LEVEL {level}", f"NOTIFY jobs, '{level}:{number:02}'", "COMMIT")

    levels = ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE", "serializable"]
    with ThreadPoolExecutor(len(levels)) as pool:
        list(pool.map(send, levels))
    by_sender = sorted(received(), key=lambda payload: payload[:-2])
    assert by_sender == [f"{level}:{number:02}" for level in levels for number in range(25)]


def test_a_backtrack_neither_repeats_nor_hides_notifications(db, received):
    db.sql("NOTIFY jobs, 'a'")
    db.snapshot("before")
    run(db, "NOTIFY jobs, 'b'", "NOTIFY jobs, 'c'")
    assert received() == ["a", "b", "c"]
    db.backtrack("before")
    db.sql("NOTIFY jobs, 'd'")
    assert received() == ["d"]


def test_the_ends_of_an_iteration(db):
    with db.listen("jobs", timeout=0) as listener:
        assert list(listener) == []
    with ThreadPoolExecutor(1) as pool:
        with db.listen("jobs") as listener:
            waiting = pool.submit(list, listener)
        assert waiting.result(PATIENCE_S) == []
    with pytest.raises(au.exceptions.InvalidOption):
        db.listen()
    with db.listen("jobs", timeout=PATIENCE_S) as listener:
        db.close()
        with pytest.raises(au.SqlError, match="closed"):
            next(listener)


def test_asyncio(db):
    async def main():
        async with db.aio.listen('a "b"', timeout=PATIENCE_S) as listener:
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(anext(listener), 0.001)
            got, _ = await asyncio.gather(anext(listener), db.aio.sql("SELECT pg_notify($1, 'x')", ['a "b"']))
            return got[:2]

    assert asyncio.run(main()) == ('a "b"', "x")


def test_an_idle_connection_is_told(db):
    with serving(db) as served, served.connect() as listening, served.connect() as sending:
        listening.execute("LISTEN jobs")
        sending.execute("SELECT pg_notify('jobs', n::text) FROM generate_series(0, 999) n")
        got = list(listening.notifies(timeout=PATIENCE_S, stop_after=1000))
        assert got == [("jobs", str(number), sending.info.backend_pid) for number in range(1000)]
