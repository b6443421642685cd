"""A date or a timestamp that Python's ``datetime`` lacks does not stop a comparison, a restore or the change log."""

import datetime as dt

import pyarrow as pa
import pytest

CONTENTS = "SELECT t::text FROM t ORDER BY day"


@pytest.fixture
def changed(db):
    """Returns the point before the changes, and the rows at that time."""
    db.sql("CREATE TABLE t (day date PRIMARY KEY, at timestamptz, days date[], n int)")
    db.sql("""INSERT INTO t VALUES ('-infinity', 'infinity', '{infinity}', 1), ('2024-01-01', '-infinity', NULL, 2),
        ('infinity', 'infinity', NULL, 3)""")
    before = db.vdl, db.sql(CONTENTS).to_list()
    db.sql("DELETE FROM t WHERE n = 1")
    db.sql("UPDATE t SET at = 'infinity' WHERE n = 2")
    return before


def test_changes_have_its_text(db, changed):
    changes = db.changes("t", changed[0])
    assert [(change.kind, change.before.day, change.before.at) for change in changes] == [
        ("delete", "-infinity", "infinity"),
        ("update", dt.date(2024, 1, 1), "-infinity"),
    ]
    assert pa.table(changes)["at"].cast(pa.int64()).to_pylist() == [2**63 - 1, -(2**63), 2**63 - 1]
    assert [change.kind for change in db.preview_backtrack(changed[0])["t"]] == ["update", "insert"]
    with pytest.raises(ValueError, match="infinity"):
        db.get("t", dt.date(2024, 1, 1))


def test_restore_rows_stores_it_again(db, changed):
    db.sql("UPDATE t SET day = '2025-01-01' WHERE n = 3")
    db.sql("INSERT INTO t VALUES ('infinity', NULL, NULL, 4)")
    with db.transaction() as tx:
        assert tx.restore_rows("t", changed[0]) == {"insert": 1, "update": 2, "delete": 1}
    assert db.sql(CONTENTS).to_list() == changed[1]


async def test_an_awaited_restore_does_too(db, changed):
    async with db.aio.transaction() as tx:
        await tx.restore_rows("t", changed[0])
    assert db.sql(CONTENTS).to_list() == changed[1]


def test_the_dates_of_mysql_come_back(db):
    with db.sql_session(dialect="mysql") as session:
        session.sql("SET sql_mode = ''")
        session.sql("CREATE TABLE t (id int PRIMARY KEY, day date, at datetime)")
        session.sql("INSERT INTO t VALUES (1, '2020-05-00', '0000-00-00 00:00:00')")
        before = db.vdl
        session.sql("DELETE FROM t")
        assert [(change.before.day, change.before.at) for change in db.changes("t", before)] == [
            ("2020-05-00", "-infinity")
        ]
        with db.transaction() as tx:
            tx.restore_rows("t", before)
        assert session.sql("SELECT concat(day, ' ', at) FROM t").to_list() == [("2020-05-00 0000-00-00 00:00:00",)]


def test_the_change_log_has_its_text(db):
    db.sql("CREATE TABLE t (day date)")
    position = db.enable_change_log().position
    db.sql("INSERT INTO t VALUES ('infinity')")
    assert [change.after["day"] for change in next(db.change_stream(after=position))] == ["infinity"]
