"""The definitions of release 0.3 are converted to the stored form of feature level 17."""

import datetime as dt
import logging

import pytest

import aurora_engine as au
from tests.changes.workload import catch_up
from tests.compat.copies import closed_copies
from tests.compat.releases import FORMAT_14, FORMAT_15, unpack
from tests.spilling import check_verifies
from tests.sql.schema.test_schema import level

SAMPLE = (
    "CREATE TABLE e (id int, at timestamptz)",
    "INSERT INTO e VALUES (1, '2023-12-31 20:00+00'), (2, '2024-01-01 02:00+00')",
    "CREATE TABLE banned (id int)",
    "INSERT INTO banned VALUES (1)",
    "CREATE PROCEDURE purge() BEGIN ATOMIC DELETE FROM e WHERE id IN (SELECT id FROM banned); END",
    "CREATE VIEW recent AS SELECT * FROM e WHERE at >= '2024-01-01'",
    "CREATE MATERIALIZED VIEW kept AS SELECT id FROM e WHERE at >= '2024-01-01'",
    "CREATE VIEW plain AS SELECT '2024-01-01' AS label, date '2024-01-01' AS day",
    "CREATE ROLE ann",
    "GRANT SELECT ON e TO ann",
    "ALTER TABLE e ENABLE ROW LEVEL SECURITY",
    "CREATE POLICY embargo ON e USING (at < '2024-01-01')",
    "CREATE DOMAIN late AS timestamptz DEFAULT '2024-01-02' CHECK (VALUE >= '2024-01-01')",
    "CREATE FUNCTION is_new(at timestamptz DEFAULT '2024-01-01') RETURNS bool IMMUTABLE RETURN at >= '2024-01-01'",
    "CREATE INDEX ON e (is_new(at))",
    "CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'",
    """CREATE TABLE w (at timestamptz, due timestamptz DEFAULT timestamptz '2024-01-01' + interval '1 hour', l late,
       g bool GENERATED ALWAYS AS (at >= '2024-01-01') STORED)""",
    "CREATE TRIGGER old BEFORE INSERT ON w FOR EACH ROW WHEN (new.at < '2024-01-01') EXECUTE FUNCTION skip()",
    "SET TimeZone = 'Asia/Tokyo'",
    "CREATE TABLE checked (at timestamptz CHECK (at >= '2024-01-01'))",
)
# Only release 0.3 gives these their meaning: the view reads the clock at each use, and the function is left broken.
OLD_ONLY = (
    "CREATE VIEW clock AS SELECT 'now'::timestamptz AS at",
    "CREATE TABLE gone (a int, b int)",
    "CREATE FUNCTION broken() RETURNS int RETURN (SELECT b FROM gone)",
    "ALTER TABLE gone DROP b",
)
IN_UTC = {
    "view public.recent",
    "materialized view public.kept",
    "policy embargo of public.e",
    "domain public.late",
    "routine public.is_new",
    "the default of column due of public.w",
    "column g of public.w",
    "trigger old of public.w",
}


def create_sample(db, statements=SAMPLE):
    with db.sql_session() as session:
        for statement in statements:
            session.sql(statement)


def create_old_sample(path, backup):
    with au.open(path, backup=backup) as db:
        create_sample(db, SAMPLE + OLD_ONLY)
        db.snapshot("before")
        db.backup_now()


def rows(session, query):
    return session.sql(query).to_list()


def check_reads(db):
    for zone in ("Asia/Tokyo", "America/New_York"):
        with db.sql_session() as session:
            session.sql(f"SET TimeZone = '{zone}'")
            assert rows(session, "SELECT id FROM recent") == [(2,)]
            assert rows(session, "SELECT id FROM e WHERE is_new(at) AND is_new()") == [(2,)]
            assert rows(session, "TABLE plain") == [("2024-01-01", dt.date(2024, 1, 1))]
            session.sql("SET ROLE ann")
            assert rows(session, "SELECT id FROM e") == [(1,)]


def check_converted(db):
    check_reads(db)
    with db.sql_session() as session:
        shown = """SELECT pg_get_viewdef('recent') UNION ALL SELECT pg_get_viewdef('kept')
            UNION ALL SELECT pg_get_expr(polqual, polrelid) FROM pg_policy
            UNION ALL SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef
            UNION ALL SELECT pg_get_triggerdef(oid) FROM pg_trigger
            UNION ALL SELECT pg_get_constraintdef(oid) FROM pg_constraint
                WHERE contypid <> 0 AND connamespace = 'public'::regnamespace
            UNION ALL SELECT pg_get_function_arguments('is_new'::regproc)
            UNION ALL SELECT pg_get_function_sqlbody('is_new'::regproc)"""
        texts = [text for (text,) in rows(session, shown)]
        assert len(texts) == 9
        assert [text for text in texts if "'2024-01-01 00:00:00+00'::timestamp with time zone" not in text] == []
        # The engine's form of a check tells the zone in which it was made.
        check = "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'checked'::regclass"
        assert rows(session, check) == [("CHECK ((at >= '2023-12-31 15:00:00+00'::timestamp with time zone))",)]
        session.sql("BEGIN")
        session.sql("SET TimeZone = 'Asia/Tokyo'")
        session.sql("INSERT INTO w SELECT at FROM e")
        expected = (dt.datetime(2024, 1, 1, 1, tzinfo=dt.UTC), dt.datetime(2024, 1, 2, tzinfo=dt.UTC), True)
        assert rows(session, "SELECT due, l, g FROM w") == [expected]
        session.sql("ALTER TABLE banned RENAME id TO user_id")
        session.sql("CALL purge()")
        assert rows(session, "SELECT id FROM e") == [(2,)]
        with pytest.raises(au.AuroraError, match="depends on it"):
            session.sql("ALTER TABLE banned DROP user_id")


@pytest.fixture
def listed(caplog):
    """Returns what the conversions have logged since the last call: the subjects read as UTC, and those that failed."""
    caplog.set_level(logging.WARNING, "aurora_engine")

    def listed():
        lines = [line.removeprefix("upgrade: ") for line in caplog.messages if line.startswith("upgrade: ")]
        caplog.clear()
        return tuple(
            {line.partition(" in database aurora: ")[0] for line in lines if words in line}
            for words in ("had no time zone", "cannot be converted")
        )

    return listed


FIRST_TIME = (IN_UTC, {"routine public.broken"})


@pytest.mark.parametrize("shared", [False, True])
def test_an_open_converts_them_once(tmp_path, listed, shared):
    path = unpack(FORMAT_14, "definitions", tmp_path) / "db"
    with au.open(path, create=False, backup=False, shared=shared) as db:
        assert listed() == FIRST_TIME
        check_converted(db)
        assert db.sql("SELECT at = now() FROM clock").to_list() == [(True,)]
        assert "('now'::text)::timestamp with time zone" in db.sql("SELECT pg_get_viewdef('clock')").to_list()[0][0]
        db.sql("DROP FUNCTION broken")
    check_verifies(path)
    with au.open(path, create=False) as db:
        assert listed() == (set(), set())
        check_converted(db)


def test_a_read_only_open_reads_them_as_they_are(tmp_path, listed):
    path = unpack(FORMAT_14, "definitions", tmp_path) / "db"
    with au.open(path, read_only=True) as db:
        check_reads(db)
        assert "DELETE FROM" in db.sql("SELECT pg_get_functiondef('purge'::regproc)").to_list()[0][0]
    assert listed() == (set(), set())
    assert level(path) < 17


def test_a_restore_converts_them(tmp_path, listed):
    backup = unpack(FORMAT_14, "definitions", tmp_path) / "backup"
    with au.restore(backup, tmp_path / "restored", wait=True) as db:
        assert listed() == FIRST_TIME
        check_converted(db)


def test_a_clone_of_a_snapshot_and_a_backtrack_convert_them_again(tmp_path, listed):
    with au.open(unpack(FORMAT_14, "definitions", tmp_path) / "db", create=False, backup=False) as db:
        assert listed() == FIRST_TIME
        with db.clone(tmp_path / "clone", at="before") as clone:
            assert listed() == FIRST_TIME
            check_converted(clone)
        db.backtrack("before")
        assert listed() == FIRST_TIME
        check_converted(db)


def check_stored(path):
    assert level(path) == 17
    with au.open(path, create=False) as db:
        check_converted(db)


def test_the_stored_sample_opens_whole(tmp_path, listed):
    check_stored(unpack(FORMAT_15, "definitions", tmp_path))
    assert listed() == (set(), set())


def test_they_survive_a_restart_a_clone_and_a_restore(tmp_path, listed):
    for path in closed_copies(tmp_path, create_sample):
        check_stored(path)
    assert listed() == (set(), set())


def test_a_region_replica_receives_them(tmp_path):
    with au.open(tmp_path / "us", region="us") as db, db.create_region_replica(tmp_path / "eu", region="eu") as replica:
        create_sample(db)
        catch_up(replica, db)
        check_reads(replica)
        replica.promote()
        check_converted(replica)
