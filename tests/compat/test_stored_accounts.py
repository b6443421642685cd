"""Feature level 16: MySQL's accounts with a host, and the definitions that were introduced with them."""

import pymysql
import pytest

import aurora_engine as au
from tests.changes.workload import catch_up
from tests.compat.copies import closed_copies
from tests.compat.releases import FORMAT_14, unpack
from tests.mysql.servers import ask, refusal, serving
from tests.spilling import check_verifies
from tests.sql.schema.test_schema import level

SAMPLE = (
    "CREATE USER near@localhost, far@'10.0.0.1'",
    "GRANT ALL ON aurora.* TO near@localhost, far@'10.0.0.1'",
    "SET sql_mode = ''",
    """CREATE TABLE t (id int KEY, n int, doc json, doubled tinyint AS (n * 2) STORED,
       a int AS (JSON_VALUE(doc, '$.a' RETURNING SIGNED)) STORED, KEY ((CAST(doc->'$.tags' AS UNSIGNED ARRAY))))""",
    """INSERT INTO t (id, n, doc) VALUES (1, 100, '{"a": 7, "tags": [1]}')""",
)


def create_sample(db):
    with db.sql_session(dialect="mysql") as session:
        for statement in SAMPLE:
            session.sql(statement)


def check_sample(db):
    with serving(db) as server, server.connect(user="near") as connection:
        assert ask(connection, "SELECT CURRENT_USER(), doubled, a FROM t") == [("near@localhost", 127, 7)]
        insert = """INTO t (id, n, doc) VALUES (2, -100, '{"a": "8"}')"""
        assert refusal(connection, f"INSERT {insert}") in (1264, 1690)
        ask(connection, f"INSERT IGNORE {insert}")
        assert ask(connection, "SELECT doubled, a FROM t WHERE id = 2") == [(-128, 8)]
        with pytest.raises(pymysql.OperationalError, match="1045"):
            server.connect(user="far")


def check_stored(path):
    assert level(path) == 16
    check_verifies(path)
    with au.open(path, create=False) as db:
        check_sample(db)


def test_the_stored_sample_opens_whole(tmp_path):
    check_stored(unpack(FORMAT_14, "closed", tmp_path))


def test_it_survives_a_restart_a_clone_and_a_restore(tmp_path):
    for path in closed_copies(tmp_path, create_sample):
        check_stored(path)


def test_a_region_replica_receives_it(tmp_path):
    with au.open(tmp_path / "us", region="us") as db, db.create_region_replica(tmp_path / "eu", region="eu") as replica:
        create_sample(db)
        catch_up(replica, db)
        assert level(tmp_path / "eu") == 16
        replica.promote()
        check_sample(replica)


@pytest.mark.parametrize(
    "script",
    [
        "CREATE USER u@localhost",
        "RENAME USER anywhere TO anywhere@'10.%'",
        "SET sql_mode = ''; ALTER TABLE t ADD h int AS (n)",
        "ALTER TABLE t ADD KEY ((CAST(doc AS UNSIGNED ARRAY)))",
        "ALTER TABLE t ADD CHECK (INTERVAL(n, 1, 2) > 0)",
        "ALTER TABLE t ADD h text AS (JSON_PRETTY(doc))",
        "ALTER TABLE t ADD h bigint unsigned DEFAULT (UUID_SHORT())",
    ],
)
def test_only_these_features_raise_the_level(tmp_path, script):
    with au.open(tmp_path / "db") as db, db.sql_session(dialect="mysql") as session:
        session.sql("CREATE USER anywhere@'%'")
        session.sql("CREATE TABLE t (n int CHECK (n > 0), doc json, g int AS (n + 1), r double DEFAULT (RAND()))")
        assert level(tmp_path / "db") == 14
        for statement in script.split(";"):
            session.sql(statement)
        assert level(tmp_path / "db") == 16
