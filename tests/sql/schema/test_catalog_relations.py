"""The relations of the catalog are those of a real PostgreSQL, and each can be read."""

import pytest

import aurora_engine as au
from tests.server.running import serving
from tests.sql import postgres

COLUMNS = """
    SELECT nspname || '.' || relname, attname, format_type(coalesce(nullif(typbasetype, 0), atttypid), NULL)
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace JOIN pg_attribute ON attrelid = c.oid
    JOIN pg_type t ON t.oid = atttypid
    WHERE nspname IN ('pg_catalog', 'information_schema') AND relkind IN ('r', 'v') AND attnum > 0 ORDER BY 1, attnum"""
OUR_OWN = {"pg_catalog.aurora_stat_statements", "pg_catalog.aurora_stat_statements_info"}
OUR_OWN |= {"pg_catalog.aurora_stat_subscription"}
# The manual lists these differences.
AS_TEXT = dict.fromkeys(["pg_node_tree", "pg_ndistinct", "pg_dependencies", "pg_mcv_list"], "text")
AS_TEXT |= dict.fromkeys(["aclitem[]", "anyarray", "pg_statistic[]"], "text[]")
TEXT_COLUMN = ("pg_catalog.pg_stat_activity", "client_addr")

# One of each kind of object that a statement can create.
OBJECTS = [
    *(f'CREATE EXTENSION "{name}"' for name in ("citext", "hstore", "pgcrypto", "unaccent", "uuid-ossp")),
    "CREATE USER clerk PASSWORD 'secret'",
    "CREATE ROLE staff ADMIN clerk",
    "ALTER ROLE clerk SET work_mem = '8MB'",
    "COMMENT ON ROLE clerk IS 'Sells'",
    "CREATE DATABASE other OWNER clerk",
    "CREATE SCHEMA s AUTHORIZATION clerk",
    "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO staff",
    'CREATE COLLATION plain FROM "C"',
    "CREATE TYPE mood AS ENUM ('ok')",
    "CREATE TYPE place AS (x int, y int)",
    "CREATE TYPE span AS RANGE (subtype = float8)",
    "CREATE DOMAIN positive AS int CHECK (VALUE > 0)",
    "CREATE SEQUENCE tickets",
    """CREATE TABLE t (
        id serial PRIMARY KEY, number int GENERATED ALWAYS AS IDENTITY UNIQUE, parent int REFERENCES t, n positive,
        twice int GENERATED ALWAYS AS (id * 2) STORED, name text COLLATE plain CHECK (digest(name, 'md5') <> ''),
        tags text[], mood mood, place place, span span)""",
    "CREATE INDEX ON t (lower(name)) WHERE n > 1",
    "CREATE INDEX ON t USING hash (name)",
    "CREATE STATISTICS related ON id, parent, lower(name) FROM t",
    "CREATE VIEW v AS SELECT id, unaccent(name) FROM t WITH CHECK OPTION",
    "CREATE TEMPORARY TABLE scratch (a int)",
    "COMMENT ON TABLE t IS 'Things'",
    "GRANT ALL ON t, tickets TO clerk WITH GRANT OPTION",
    "INSERT INTO t (name) VALUES ('a'), ('b')",
    "ANALYZE t",
    "PREPARE p AS TABLE t",
    "DECLARE c CURSOR WITH HOLD FOR TABLE t",
    "SELECT pg_advisory_lock(1)",
]
# The kinds of objects that a new PostgreSQL has and this engine lacks, with the relations that list them.
LACKING = {
    "triggers, with which PostgreSQL enforces foreign keys": "pg_trigger",
    "rules other than those of views": "pg_rules",
    "functions written in SQL": "routine_routine_usage",
    "indexes of the catalog and of TOAST tables": "pg_stat_sys_indexes pg_statio_sys_indexes",
    "configuration files": "pg_file_settings pg_hba_file_rules",
    "memory contexts, shared memory and SLRU caches": "pg_backend_memory_contexts pg_shmem_allocations pg_stat_slru",
    "claims of conformance to the SQL standard": "sql_features sql_parts",
}


@pytest.fixture(scope="module")
def reference():
    with postgres.running_server() as real, real.connect() as connection:
        yield connection


def test_every_relation_has_the_columns_of_postgresql(reference):
    theirs = [
        (relation, column, "text" if (relation, column) == TEXT_COLUMN else AS_TEXT.get(kind, kind))
        for relation, column, kind in reference.execute(COLUMNS)
    ]
    with au.open(memory=True) as db:
        ours = [tuple(row) for row in db.sql(COLUMNS) if row[0] not in OUR_OWN]
    assert sorted(set(ours) ^ set(theirs)) == []
    assert ours == theirs


@pytest.mark.full_tier
def test_a_relation_is_empty_only_for_a_kind_of_object_that_is_lacking(reference):
    def filled(connection):
        for statement in OBJECTS:
            connection.execute(statement)
        # PostgreSQL cannot read this one on a machine without NUMA.
        relations = {row[0] for row in connection.execute(COLUMNS)} - {"pg_catalog.pg_shmem_allocations_numa"}
        return {
            name.split(".")[1] for name in relations if connection.execute(f"SELECT 1 FROM {name} LIMIT 1").rowcount
        }

    with au.open(memory=True) as db, serving(db) as served, served.connect() as connection:
        assert filled(reference) - filled(connection) == set(" ".join(LACKING.values()).split())


def test_every_relation_has_a_value_for_each_column():
    with au.open(memory=True) as db, db.sql_session() as session:
        for statement in OBJECTS:
            session.sql(statement)
        for relation in {row[0] for row in session.sql(COLUMNS)}:
            # `tableoid` comes last, so a row of another width moves it.
            sources = session.sql(f"SELECT DISTINCT tableoid FROM {relation} EXCEPT SELECT '{relation}'::regclass::oid")
            assert sources.to_list() == [], relation


def test_a_role_sees_no_passwords_and_no_statistics_of_others():
    with au.open(memory=True) as db:
        for statement in ("CREATE USER ann", "CREATE TABLE t AS SELECT 1 AS a", "ANALYZE t"):
            db.sql(statement)
        with db.sql_session(user="ann") as ann:
            for refused in ("TABLE pg_shadow", "SELECT pg_stat_reset()"):
                with pytest.raises(au.AuroraError, match="permission denied"):
                    ann.sql(refused)
            assert ann.sql("SELECT attname FROM pg_stats").to_list() == []
            db.sql("GRANT SELECT ON t TO ann")
            assert ann.sql("SELECT attname FROM pg_stats").to_list() == [("a",)]
