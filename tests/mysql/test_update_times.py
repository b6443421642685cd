"""``ON UPDATE CURRENT_TIMESTAMP`` holds in every interface."""

import datetime as dt

import pytest

import aurora_engine as au
from aurora_engine import col
from tests.changes.workload import catch_up

OLD = dt.datetime.fromisoformat("2001-01-01")
GIVEN = dt.datetime.fromisoformat("2002-02-02")


@pytest.fixture(params=[False, True], ids=["plain", "triggered"])
def db(request):
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE up (id int KEY)", dialect="mysql")
        db.sql(
            "CREATE TABLE t (id int KEY, n int, up int, at datetime ON UPDATE CURRENT_TIMESTAMP, "
            "FOREIGN KEY (up) REFERENCES up (id) ON UPDATE CASCADE)",
            dialect="mysql",
        )
        if request.param:
            db.sql("CREATE TRIGGER g BEFORE UPDATE ON t FOR EACH ROW DO 1", dialect="mysql")
        db.sql("INSERT INTO up VALUES (1)")
        db.sql("INSERT INTO t VALUES (1, 1, 1, '2001-01-01')")
        yield db


def time_after(db, change):
    if isinstance(change, str):
        db.sql(change)
    else:
        db.run(change)
    return db.sql("SELECT at FROM t").to_list()[0][0]


@pytest.mark.parametrize(
    "change",
    [
        "UPDATE t SET n = 2",
        "UPDATE t SET n = NULL WHERE id = 1",
        "INSERT INTO t (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET n = 2",
        "MERGE INTO t USING up ON t.id = up.id WHEN MATCHED THEN UPDATE SET n = 2",
        lambda tx: tx.update("t", 1, n=2),
        lambda tx: tx.update("t", 1, n=col("n") + 1),
    ],
)
def test_a_change_sets_the_time(db, change):
    at = time_after(db, change)
    assert (at > GIVEN, at.microsecond) == (True, 0)


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ("UPDATE t SET n = 1", OLD),
        ("UPDATE t SET n = 2, at = at", OLD),
        ("UPDATE up SET id = 2", OLD),
        ("UPDATE t SET n = 2, at = '2002-02-02'", GIVEN),
        (lambda tx: tx.update("t", 1, n=1), OLD),
        (lambda tx: tx.upsert("t", tx.get("t", 1)), OLD),
        (lambda tx: tx.update("t", 1, n=2, at=GIVEN), GIVEN),
    ],
)
def test_an_unchanged_row_an_action_and_an_assignment_do_not(db, change, expected):
    assert time_after(db, change) == expected


def test_a_region_replica_keeps_the_computed_values_of_its_source(tmp_path):
    with au.open(tmp_path / "us", region="us") as db, db.create_region_replica(tmp_path / "eu", region="eu") as replica:
        with db.sql_session(dialect="mysql") as session:
            for statement in (
                "SET time_zone = '+09:00'",
                "CREATE TABLE t (n int KEY, made timestamp, day date AS (date(made)) STORED, KEY (day), "
                "at datetime(6) ON UPDATE CURRENT_TIMESTAMP(6))",
                "INSERT INTO t (n, made) VALUES (1, '2020-01-02 01:00')",
                "UPDATE t SET n = 2",
                "ALTER TABLE t ADD hour int AS (hour(made)) STORED FIRST",
            ):
                session.sql(statement)
        catch_up(replica, db)
        rows = replica.sql("TABLE t").to_list()
        assert (rows, rows[0][0], rows[0][3]) == (db.sql("TABLE t").to_list(), 1, dt.date(2020, 1, 2))
