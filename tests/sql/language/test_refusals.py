"""What the engine does not support is refused with SQLSTATE 0A000, and never ignored."""

import pytest

import aurora_engine as au

REFUSED = [
    "SELECT TOP 1 id FROM t",
    "SELECT cmin FROM t",
    "UPDATE t SET n = 2 RETURNING xmax",
    "SELECT * FROM (SELECT a.id FROM t a LEFT JOIN t b ON true) s FOR UPDATE",
    "CREATE DATABASE d LC_COLLATE 'C' LC_CTYPE 'tr_TR.UTF-8'",
    "WITH RECURSIVE c (r) AS (SELECT ROW(1) UNION ALL SELECT ROW(r) FROM c) SELECT count(*) FROM c",
    "CREATE TEMPORARY VIEW v AS SELECT * FROM t",
    "CREATE TEMPORARY SEQUENCE s",
    "CREATE TABLE u () INHERITS (t)",
    "CREATE TABLE u OF pair",
    "CREATE TABLE u AS EXECUTE q",
    "ALTER TABLE t DISABLE RULE r",
    "CREATE TABLE u (id int4range, during tsrange, PRIMARY KEY (id, during WITHOUT OVERLAPS))",
    "ALTER TABLE t ADD CONSTRAINT c UNIQUE (id, n WITHOUT OVERLAPS)",
    "ALTER TABLE t ADD FOREIGN KEY (id, PERIOD n) REFERENCES t (id, PERIOD n)",
    "CREATE TABLE u (n int REFERENCES t NOT ENFORCED)",
    "ALTER TABLE t ADD FOREIGN KEY (n) REFERENCES t DEFERRABLE NOT ENFORCED",
    "ALTER TABLE t ALTER CONSTRAINT c NOT ENFORCED",
    "ALTER TABLE t ALTER CONSTRAINT c NO INHERIT",
    "ALTER TABLE t ADD NOT NULL n NO INHERIT",
    "ALTER TABLE t ADD m int NOT NULL NO INHERIT",
    "ALTER DEFAULT PRIVILEGES GRANT SELECT ON LARGE OBJECTS TO PUBLIC",
    "CREATE COLLATION c (provider = builtin, locale = 'C')",
    "CREATE COLLATION c (provider = icu, locale = 'und', rules = '&a < g')",
    "CREATE DATABASE d BUILTIN_LOCALE 'C'",
    "CREATE DATABASE d LOCALE_PROVIDER icu ICU_LOCALE 'en' ICU_RULES '&a < g'",
    "DO 'DECLARE ids t.id%TYPE[]; BEGIN END'",
    "DO 'DECLARE me oid; BEGIN GET DIAGNOSTICS me = PG_ROUTINE_OID; END'",
    "CREATE TYPE span AS RANGE (subtype = float8, canonical = f)",
    "SELECT txid_current_snapshot()",
    "SELECT pg_xact_status('5')",
    "CREATE SCHEMA IF NOT EXISTS s CREATE TABLE u ()",
    "CREATE TABLE u (r regclass CHECK (r::text <> 't'))",
    "CREATE TYPE u AS (r regclass)",
    "COPY t TO STDOUT",
    "SELECT pg_switch_wal()",
    "SELECT * FROM pg_ls_dir('.')",
    "SELECT xpath('/a', '<a/>')",
    "SELECT icu_unicode_version()",
]


def test_unsupported_statements_are_refused_and_change_nothing():
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE t (id serial PRIMARY KEY, n integer)")
        db.sql("INSERT INTO t VALUES (1, 1)")
        states = {}
        for statement in REFUSED:
            with pytest.raises(au.SqlError) as refusal:
                db.sql(statement).to_list()
            states[statement] = refusal.value.sqlstate
        assert states == dict.fromkeys(REFUSED, "0A000")
        assert db.sql("TABLE t").to_list() == [(1, 1)]


def test_no_foreign_key_is_added_while_it_would_not_be_enforced():
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE t (id integer PRIMARY KEY, parent integer REFERENCES t)")
        db.sql("ALTER TABLE t DISABLE TRIGGER ALL")
        with pytest.raises(au.SqlError, match="triggers of one of its tables are disabled"):
            db.sql("CREATE TABLE u (id integer REFERENCES t)")
