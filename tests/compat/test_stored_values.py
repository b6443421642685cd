"""What release 0.3 stored without regard to a type's order still works, and collated calls are stored at level 17."""

import datetime as dt

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from tests.compat.releases import FORMAT_14, FORMAT_15, unpack
from tests.spilling import check_verifies
from tests.sql.schema.test_schema import level

COLLATED = (
    "CREATE FUNCTION early(a text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN a < ''B''; END'",
    """CREATE TABLE t (name text COLLATE "en-x-icu" CHECK (early(name)),
       login text COLLATE "C" CHECK (login ~ '^\\w+$'))""",
    "INSERT INTO t VALUES ('apple', 'ann')",
)


class Job(
    au.Row,
    key="id",
    indexes=[au.index("by_wait", col("wait"))],
    constraints=[au.check("is_set", col("wait") != "00:00:00")],
):
    id: int
    wait: dt.timedelta


def create_texts(db):
    """Release 0.3 made the sample ``texts`` with this."""
    db.insert_many(db.create_table("jobs", Job), [(1, dt.timedelta(days=10)), (2, dt.timedelta(days=9))])
    db.sql("CREATE TYPE mood AS ENUM ('sad', 'happy')")
    db.sql("CREATE TABLE t (k text PRIMARY KEY, n numeric, m mood)")
    db.sql("CREATE INDEX by_mood ON t (m)")
    db.insert_many("t", [("a", "9", "happy"), ("b", "many", "angry"), ("c", "100", "sad")])
    db.sql("CREATE TABLE seen AS SELECT ctid c FROM t WHERE k = 'a'")


def test_texts_of_an_earlier_release_can_be_read_and_corrected(tmp_path):
    with au.open(unpack(FORMAT_14, "texts", tmp_path), create=False) as db:
        jobs = db.create_table("jobs", Job, exist_ok=True)
        assert [row.id for row in db.scan(jobs).filter(col("wait") > dt.timedelta(days=9))] == [1]
        assert [row["k"] for row in db.scan(db.table("t").index("by_mood"))] == ["c", "a", "b"]
        assert db.sql("SELECT c::text FROM seen").to_list() == [("(9999999999097255,0)",)]

        assert [row["k"] for row in db.scan("t").filter(col("n").cast(str) == "many")] == ["b"]
        db.run(lambda tx: tx.update("t", "b", n="50", m="sad"))
        assert [row["k"] for row in db.scan("t").sort("n")] == ["a", "b", "c"]


def test_collated_calls_bind_every_interface(tmp_path):
    with au.open(tmp_path / "new") as db:
        for statement in COLLATED:
            db.sql(statement)
    for path in (tmp_path / "new", unpack(FORMAT_15, "collated_calls", tmp_path)):
        assert level(path) == 17
        check_verifies(path)
        with au.open(path, create=False) as db:
            db.insert_many("t", [("avocado", "bob")])
            for row in [("Cherry", "eve"), ("apple", "ève")]:
                with pytest.raises(ex.CheckViolation):
                    db.insert_many("t", [row])
