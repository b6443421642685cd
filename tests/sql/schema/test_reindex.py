"""REINDEX builds new trees, and keeps all else about an index."""

from concurrent.futures import ThreadPoolExecutor

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.changes.workload import catch_up
from tests.spilling import check_verifies
from tests.support import eventually

SCHEMA = (
    "CREATE TABLE parent (code numeric PRIMARY KEY, name text, tags int[], span int4range)",
    "ALTER TABLE parent ADD EXCLUDE USING gist (span WITH &&)",
    "CREATE UNIQUE INDEX one_name ON parent (lower(name)) WHERE code > 0",
    "CREATE INDEX by_tags ON parent USING gin (tags) WITH (fastupdate = off)",
    "COMMENT ON INDEX one_name IS 'kept'",
    "CREATE TABLE child (id int, code numeric REFERENCES parent, UNIQUE (id)) PARTITION BY RANGE (id)",
    "CREATE TABLE child_1 PARTITION OF child DEFAULT",
    "INSERT INTO parent SELECT g, 'N' || g, ARRAY[g % 7], int4range(g, g + 1) FROM generate_series(1, 50) g",
    "INSERT INTO child VALUES (1, 1)",
)
CATALOG = """SELECT indexrelid::int8, pg_get_indexdef(indexrelid), obj_description(indexrelid), indisprimary
             FROM pg_index ORDER BY 1"""


def create(db):
    for statement in SCHEMA:
        db.sql(statement)


def check_constraints(db):
    for statement in (
        "INSERT INTO parent VALUES (1.0)",
        "INSERT INTO parent VALUES (99, 'n2')",
        "INSERT INTO parent VALUES (99, 'x', NULL, '[3,9)')",
        "INSERT INTO child VALUES (1, 2)",
        "INSERT INTO child VALUES (2, 99)",
        "DELETE FROM parent WHERE code = 1",
    ):
        with pytest.raises(ex.AuroraError) as raised:
            db.sql(statement)
        assert raised.value.sqlstate.startswith("23")
    assert db.sql("SELECT count(*) FROM parent WHERE tags @> '{3}'").to_list() == [(7,)]


TARGETS = [
    "INDEX one_name",
    "INDEX child_id_key",
    "INDEX CONCURRENTLY child_id_key",
    "TABLE CONCURRENTLY parent",
    "TABLE child",
    "SCHEMA CONCURRENTLY public",
    "DATABASE aurora",
]


@pytest.mark.parametrize("target", TARGETS)
def test_definitions_and_constraints_remain(members, target):
    first, second = members
    create(first)
    before, parent = second.sql(CATALOG).to_list(), second.table("parent")
    index = parent.index("one_name")
    first.sql(f"REINDEX {target}")
    assert second.sql(CATALOG).to_list() == before
    check_constraints(second)
    with second.transaction() as tx:
        assert tx.get(index, "n3").name == "N3"


@pytest.mark.parametrize("end", ["COMMIT", "ROLLBACK"])
def test_it_is_part_of_its_transaction(tmp_path, end):
    with au.open(tmp_path / "db") as db, db.sql_session() as session:
        create(db)
        for statement in (
            "BEGIN",
            "INSERT INTO parent VALUES (60, 'before')",
            "REINDEX TABLE parent",
            "INSERT INTO parent VALUES (61, 'after')",
            "REINDEX INDEX one_name",
            end,
        ):
            session.sql(statement)
        found = db.sql("SELECT count(*) FROM parent WHERE lower(name) IN ('before', 'after') AND code > 0")
        assert found.to_list() == [(2 if end == "COMMIT" else 0,)]
        check_constraints(db)
    check_verifies(tmp_path / "db")


def test_a_concurrent_rebuild_keeps_the_rows_of_an_open_writer(tmp_path):
    twins = "SELECT count(*) FROM pg_index JOIN pg_class c ON c.oid = indexrelid AND indisvalid AND relname ~ 'ccnew'"
    with au.open(tmp_path / "db") as db, ThreadPoolExecutor(1) as pool:
        create(db)
        with db.transaction() as tx:
            tx.sql("INSERT INTO parent VALUES (60, 'before')")
            rebuild = pool.submit(db.sql, "REINDEX INDEX CONCURRENTLY one_name")
            assert eventually(lambda: db.sql(twins).to_list() == [(1,)])
            tx.sql("INSERT INTO parent VALUES (61, 'during')")
        rebuild.result()
        assert db.sql(twins).to_list() == [(0,)]
        with db.transaction() as tx:
            index = db.table("parent").index("one_name")
            assert [tx.get(index, name).name for name in ("before", "during")] == ["before", "during"]


@pytest.mark.parametrize("option", ["", "CONCURRENTLY"])
def test_a_region_replica_follows(tmp_path, option):
    with au.open(tmp_path / "us", region="us") as db, db.create_region_replica(tmp_path / "eu", region="eu") as replica:
        create(db)
        db.sql(f"REINDEX DATABASE {option} aurora")
        db.sql("UPDATE parent SET name = 'new' WHERE code = 5")
        catch_up(replica, db)
        replica.promote()
        check_constraints(replica)
    check_verifies(tmp_path / "eu")
