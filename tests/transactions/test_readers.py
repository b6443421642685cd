"""A client's read holds its table only until its transaction ends, whichever protocol it uses."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

import aurora_engine as au
from tests.mysql import servers
from tests.support import eventually


@pytest.fixture(scope="module", params=["embedded", "shared"])
def served(request, tmp_path_factory):
    path = tmp_path_factory.mktemp("readers") / "db"
    with au.open(path, shared=request.param == "shared") as db, servers.serving(db) as server:
        db.sql("CREATE TABLE t AS SELECT generate_series(1, 3000) n")
        yield server


def connect(served) -> psycopg.Connection:
    return psycopg.connect(f"postgresql://admin@{servers.HOST}:{served.server.port}/aurora", autocommit=True)


def is_free(served) -> bool:
    with connect(served) as locker:
        try:
            locker.execute("BEGIN; LOCK TABLE t NOWAIT; ROLLBACK")
        except psycopg.errors.LockNotAvailable:
            return False
        return True


@pytest.mark.parametrize("end", ["COMMIT", "ROLLBACK"])
@pytest.mark.parametrize("prepare", [False, True])
def test_a_statement_with_parameters(served, prepare, end):
    with connect(served) as reader:
        reader.execute("SELECT n FROM t WHERE n > %s", [0], prepare=prepare)
        assert is_free(served)
        reader.execute("BEGIN")
        reader.execute("SELECT n FROM t WHERE n > %s", [0], prepare=prepare)
        assert not is_free(served)
        reader.execute(end)
        assert is_free(served)


@pytest.mark.parametrize("end", ["COMMIT", "ROLLBACK"])
def test_a_result_that_python_keeps(served, end):
    with served.db.sql_session() as session:
        kept = [session.sql("TABLE t")]
        assert is_free(served)
        session.sql("BEGIN")
        kept.append(session.sql("TABLE t"))
        assert not is_free(served)
        session.sql(end)
        assert is_free(served)
        assert [len(rows.to_list()) for rows in kept] == [3000, 3000]


def test_a_reader_of_mysql(served):
    with served.connect() as reader, connect(served) as locker, ThreadPoolExecutor(1) as pool:
        servers.ask(reader, "SELECT * FROM t")
        assert is_free(served)
        servers.ask(reader, "BEGIN")
        servers.ask(reader, "SELECT * FROM t")
        assert not is_free(served)
        servers.ask(reader, "COMMIT")
        locker.execute("BEGIN; LOCK TABLE t")
        servers.ask(reader, "BEGIN")
        counted = pool.submit(servers.ask, reader, "SELECT count(*) FROM t WHERE n = 0")
        assert eventually(lambda: locker.execute("SELECT FROM pg_locks WHERE NOT granted").rowcount == 1)
        locker.execute("UPDATE t SET n = 0 WHERE n = 1; COMMIT")
        assert counted.result() == [(1,)]
        locker.execute("UPDATE t SET n = 1 WHERE n = 0")


def test_copy_waits_and_sees_the_holders_rows(served):
    def copied() -> bytes:
        with reader.cursor().copy("COPY (SELECT n FROM t WHERE n < 0) TO STDOUT") as copy:
            return b"".join(copy)

    with connect(served) as reader, connect(served) as locker, ThreadPoolExecutor(1) as pool:
        locker.execute("BEGIN; LOCK TABLE t; INSERT INTO t VALUES (-1)")
        rows = pool.submit(copied)
        assert eventually(lambda: locker.execute("SELECT FROM pg_locks WHERE NOT granted").rowcount == 1)
        locker.execute("COMMIT")
        assert rows.result() == b"-1\n"
        locker.execute("DELETE FROM t WHERE n < 0")
