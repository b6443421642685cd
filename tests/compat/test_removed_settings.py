"""A role, a database or a routine that was stored or dumped with a setting that no longer exists works without it."""

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.compat.releases import FORMAT_11, unpack
from tests.server.running import serving

SAMPLE = (
    "CREATE USER loader PASSWORD 'secret'",
    "ALTER ROLE loader SET aurora_bulk_copy TO 'off'",
    "ALTER ROLE loader SET work_mem TO '8MB'",
    "ALTER DATABASE aurora SET aurora_bulk_numbers TO 'off'",
    """CREATE FUNCTION memory() RETURNS text LANGUAGE sql SET aurora_bulk_numbers TO 'off' SET work_mem TO '9MB'
       AS $$SELECT current_setting('work_mem')$$""",
)


def create_sample(db):
    """Made the sample ``bulk_settings``, while both settings existed. A dump has the same statements."""
    for statement in SAMPLE:
        db.sql(statement)


def check_sample(db):
    assert db.sql("SELECT setconfig::text FROM pg_db_role_setting").to_list() == [("{work_mem=8MB}",)]
    assert db.sql("SELECT proconfig::text FROM pg_proc WHERE proname = 'memory'").to_list() == [("{work_mem=9MB}",)]
    with serving(db, trust=False) as served, served.connect(user="loader", password="secret") as connection:
        assert connection.execute("SELECT current_setting('work_mem'), memory()").fetchall() == [("8MB", "9MB")]


@pytest.mark.parametrize("read_only", [False, True])
def test_stored_ones_are_left_out(tmp_path, read_only):
    with au.open(unpack(FORMAT_11, "bulk_settings", tmp_path), create=False, read_only=read_only) as db:
        check_sample(db)


def test_those_of_a_dump_are_left_out(tmp_path):
    with au.open(tmp_path / "db") as db:
        create_sample(db)
        check_sample(db)


def test_a_session_cannot_set_one():
    with au.open(memory=True) as db, db.sql_session() as session, pytest.raises(ex.SqlError, match="unrecognized"):
        session.sql("SET aurora_bulk_copy = off")
