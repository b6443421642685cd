"""Feature level 17: MySQL's types within JSON, passwords without SHA-1, grants by pattern, and a backup's level."""

import pymysql
import pytest

import aurora_engine as au
from tests.compat.copies import closed_copies
from tests.compat.releases import FORMAT_15, unpack
from tests.mysql.servers import ask, serving
from tests.spilling import check_verifies
from tests.sql.schema.test_schema import level

SAMPLE = (
    "CREATE DATABASE shop1",
    "CREATE TABLE shop1.t (id int KEY, doc json)",
    "INSERT INTO shop1.t VALUES (1, JSON_OBJECT('day', DATE '2024-02-01', 'price', 1.50))",
    "CREATE USER ann IDENTIFIED BY 'secret'",
    "GRANT SELECT ON `shop%`.* TO ann",
)


def create_sample(db):
    with db.sql_session(dialect="mysql") as session:
        for statement in SAMPLE:
            session.sql(statement)


def check_stored(path):
    assert level(path) == 17
    check_verifies(path)
    with au.open(path, create=False, backup=False) as db, serving(db, trust=False, password="other") as server:
        with server.connect("shop1", user="ann", password="secret") as connection:
            types = "SELECT JSON_TYPE(doc->'$.day'), JSON_TYPE(doc->'$.price'), doc->>'$.price' FROM t"
            assert ask(connection, types) == [("DATE", "DECIMAL", "1.50")]
        with pytest.raises(pymysql.OperationalError, match="1045"):
            server.connect("shop1", user="ann", password="wrong")


def test_the_stored_sample_opens_whole(tmp_path):
    folder = unpack(FORMAT_15, "subtypes", tmp_path)
    au.restore(folder / "backup", folder / "restored", wait=True).close()
    for name in ("db", "restored"):
        check_stored(folder / name)


def test_it_survives_a_restart_a_clone_and_a_restore(tmp_path):
    for path in closed_copies(tmp_path, create_sample):
        check_stored(path)
