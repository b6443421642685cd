"""Statements that change more rows than fit their memory, alone and beside other writers."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import aurora_engine as au
from tests.support import size

ROWS = size(quick=3000, full=30_000)
TOTAL = ROWS * (ROWS + 1) // 2
PAD = "x" * 500


@pytest.fixture
def db(tmp_path):
    with au.open(tmp_path / "db", transaction_spill_bytes=256 << 10) as db:
        db.sql("CREATE TABLE t (id int PRIMARY KEY, v int, pad text)")
        db.sql("INSERT INTO t SELECT n, n, $2 FROM generate_series(1, $1) n", [ROWS, PAD])
        db.sql("CREATE INDEX ON t (v)")
        yield db


@pytest.fixture
def session(db):
    """A session with less memory than the table takes."""
    with db.sql_session() as session:
        session.sql("SET aurora_query_memory = '1MB'")
        yield session


def totals(db):
    return db.sql("SELECT count(*), sum(v) FROM t").to_list()[0]


CHANGES = {
    "update": ("UPDATE t SET v = v + 1", ROWS, TOTAL + ROWS),
    "ahead in the index": (f"UPDATE t SET v = v + {ROWS} WHERE v > 0", ROWS, TOTAL + ROWS**2),
    "ahead in the key": (f"UPDATE t SET id = id + {ROWS}, v = v + 1", ROWS, TOTAL + ROWS),
    "subquery": ("UPDATE t SET v = (SELECT v FROM t o WHERE o.id = t.id - 1)", ROWS, TOTAL - ROWS),
    "join with repeats": ("UPDATE t SET v = v + 1 FROM generate_series(1, 2)", ROWS, TOTAL + ROWS),
    "delete": ("DELETE FROM t USING t o WHERE o.id = t.id - 1", 1, 1),
    "insert": (f"INSERT INTO t SELECT id + {ROWS}, v, pad FROM t", 2 * ROWS, 2 * TOTAL),
    "upsert": (
        "INSERT INTO t SELECT id + 1, v, pad FROM t ON CONFLICT (id) DO UPDATE SET v = excluded.v",
        ROWS + 1,
        TOTAL + 1,
    ),
    "merge": (
        "MERGE INTO t USING t o ON t.id = o.id + 1 WHEN MATCHED THEN UPDATE SET v = o.v"
        " WHEN NOT MATCHED THEN INSERT VALUES (o.id + 1, o.v, o.pad)",
        ROWS + 1,
        TOTAL + 1,
    ),
    "materialized": (
        "WITH kept AS (TABLE t) INSERT INTO t SELECT -id, v, pad FROM kept WHERE (SELECT count(pad) > 0 FROM kept)",
        2 * ROWS,
        2 * TOTAL,
    ),
    "with": ("WITH gone AS (DELETE FROM t RETURNING *) INSERT INTO t SELECT -id, -v, pad FROM gone", ROWS, -TOTAL),
}
MYSQL_CHANGES = {
    "ordered": ("UPDATE t SET id = id + 1, v = id ORDER BY id DESC", ROWS, TOTAL + ROWS),
    "update of a join": ("UPDATE t JOIN t o ON o.id = t.id - 1 SET t.v = o.v", ROWS, TOTAL - ROWS + 1),
    "delete from a join": ("DELETE t FROM t JOIN t o ON o.id = t.id - 1", 1, 1),
    "replace": ("REPLACE INTO t SELECT id + 1, v, pad FROM t", ROWS + 1, TOTAL + 1),
}


@pytest.mark.parametrize("name", CHANGES)
def test_a_change_is_larger_than_its_memory_and_blind_to_its_own_rows(db, session, name):
    statement, *expected = CHANGES[name]
    session.sql(statement)
    assert list(totals(db)) == expected


@pytest.mark.parametrize("name", MYSQL_CHANGES)
def test_so_is_a_change_of_mysql(db, name):
    statement, *expected = MYSQL_CHANGES[name]
    db.sql("ALTER DATABASE aurora SET aurora_query_memory = '1MB'")
    db.sql(statement, dialect="mysql")
    assert list(totals(db)) == expected


def test_a_change_that_reads_xmin_keeps_nothing_for_each_row(db, session):
    db.sql("CREATE TABLE long_keys (id text PRIMARY KEY, v int)")
    db.sql("INSERT INTO long_keys SELECT id || pad, v FROM t")
    returned = list(iter(session.sql("UPDATE long_keys SET v = 0 RETURNING xmin::text")))
    assert returned == db.sql("SELECT xmin::text FROM long_keys").to_list()


def test_returned_rows_wait_in_a_file_and_do_not_delay_the_commit(db, session):
    returned = iter(session.sql("UPDATE t SET v = -v RETURNING v, pad"))
    assert totals(db) == (ROWS, -TOTAL)
    assert sorted(returned) == [(n, PAD) for n in range(-ROWS, 0)]


@pytest.mark.parametrize(
    ("statement", "sqlstate"),
    [
        (f"UPDATE t SET v = 1 / (id - {ROWS})", "22012"),
        (
            f"INSERT INTO t SELECT 1 + n % {ROWS} FROM generate_series(0, {ROWS}) n"
            " ON CONFLICT (id) DO UPDATE SET v = 0",
            "21000",
        ),
    ],
    ids=["division", "row met twice"],
)
def test_an_error_in_the_last_row_undoes_the_statement(db, session, statement, sqlstate):
    session.sql("BEGIN")
    session.sql("UPDATE t SET v = 0 WHERE id = 1")
    session.sql("SAVEPOINT before")
    with pytest.raises(au.AuroraError) as caught:
        session.sql(statement)
    assert caught.value.sqlstate == sqlstate
    session.sql("ROLLBACK TO before")
    session.sql("COMMIT")
    assert totals(db) == (ROWS, TOTAL - 1)


@pytest.mark.parametrize("dialect", ["postgresql", "mysql"])
def test_a_long_update_finishes_beside_small_ones_and_loses_none(db, dialect):
    is_done = threading.Event()

    def write(step):
        count = 0
        while not is_done.is_set():
            db.sql("UPDATE t SET v = v + 1 WHERE id = $1", [ROWS - count * step % ROWS])
            count += 1
        return count

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, step) for step in (0, 1, 97)]
        try:
            db.sql("UPDATE t SET v = v + 1", dialect=dialect)
        finally:
            is_done.set()
        added = sum(writer.result() for writer in writers)
    assert totals(db) == (ROWS, TOTAL + ROWS + added)
