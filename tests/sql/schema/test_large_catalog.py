"""A question about one table reads only that table's rows of the catalog, which follows every schema change."""

import itertools
import json
import random

import pytest

import aurora_engine as au
from tests.support import size

TABLES = 150


@pytest.fixture(scope="module")
def db():
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE t0 (id serial PRIMARY KEY)")
        for n in range(1, TABLES):
            db.sql(f"CREATE TABLE t{n} (id serial PRIMARY KEY, up int REFERENCES t{n - 1}, a text UNIQUE, b int)")
        db.sql("CREATE VIEW v AS SELECT a FROM t77")
        db.sql("COMMENT ON COLUMN t77.a IS 'first'")
        db.sql("COMMENT ON SCHEMA public IS 'all'")
        yield db


def rows_read(db, query, parameters=(), dialect="postgresql"):
    """The rows that the relations of the catalog have given."""
    options = "ANALYZE FORMAT=JSON" if dialect == "mysql" else "(ANALYZE, FORMAT JSON)"
    [(plan,)] = db.sql(f"EXPLAIN {options} {query}", parameters, dialect=dialect)

    def count(node):
        own = node["Actual Rows"] * node["Actual Loops"] if node["Node Type"] == "Function Scan" else 0
        return own + sum(map(count, node.get("Plans", ())))

    return count((json.loads(plan) if isinstance(plan, str) else plan)[0]["Plan"])


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("SELECT attname FROM pg_attribute WHERE attrelid = $1::regclass AND attnum > 2", [("a",), ("b",)]),
        ("SELECT relname FROM pg_class WHERE relname ~ ('^(' || $1 || ')$')", [("t77",)]),
        ("SELECT relname FROM pg_class WHERE relname LIKE $1 || '_p%'", [("t77_pkey",)]),
        ("SELECT relname FROM pg_class WHERE relname IN ($1, 'v', 'none')", [("t77",), ("v",)]),
        ("SELECT relname FROM pg_class WHERE relname = $1 OR relname = 'v' OR relname = 'v'", [("t77",), ("v",)]),
        (
            """SELECT column_name FROM information_schema.columns
            WHERE table_schema = 'other' AND table_name = $1 OR table_schema = 'public' AND table_name = 'v'""",
            [("a",)],
        ),
        ("SELECT conname FROM pg_constraint WHERE confrelid = $1::regclass", [("t78_up_fkey",)]),
        (
            """SELECT attname FROM pg_attribute
            WHERE attrelid = (SELECT oid FROM pg_class WHERE relname = $1) AND attnum = 2""",
            [("up",)],
        ),
        (
            """SELECT attname, typname, adnum FROM pg_attribute
            LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
            JOIN pg_type t ON t.oid = atttypid JOIN pg_class c ON c.oid = attrelid
            JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname = 'public' AND relname = $1
            AND attnum IN (1, 2)""",
            [("id", "int4", 1), ("up", "int4", None)],
        ),
        (
            """SELECT i.relname, attname FROM (SELECT * FROM pg_index, unnest(indkey) k) x
            LEFT JOIN pg_class t ON t.oid = indrelid LEFT JOIN pg_class i ON i.oid = indexrelid
            LEFT JOIN pg_attribute ON attrelid = t.oid AND attnum = k WHERE t.relname = $1""",
            [("t77_a_key", "a"), ("t77_pkey", "id")],
        ),
        (
            """SELECT n FROM pg_class JOIN (SELECT attrelid, count(*) n FROM pg_attribute WHERE attnum > 0
            GROUP BY 1) a ON attrelid = oid WHERE relname = $1""",
            [(4,)],
        ),
        (
            """SELECT s.relname FROM pg_class s, pg_depend, pg_class t
            WHERE objid = s.oid AND refobjid = t.oid AND t.relname = $1 AND s.relkind IN ('S', 'v')""",
            [("t77_id_seq",), ("v",)],
        ),
        (
            """SELECT relname FROM pg_class c WHERE relname = $1
            AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attname = 'c')""",
            [("t77",)],
        ),
        ("SELECT description FROM pg_description WHERE objoid = $1::regclass", [("first",)]),
        (
            """SELECT k.column_name, u.table_name FROM information_schema.constraint_column_usage u
            JOIN information_schema.key_column_usage k USING (constraint_name)
            JOIN information_schema.table_constraints c USING (constraint_name)
            WHERE c.table_name = $1 AND constraint_type = 'FOREIGN KEY'""",
            [("up", "t76")],
        ),
    ],
)
def test_a_question_about_one_table_reads_few_rows(db, query, expected):
    assert sorted(db.sql(query, ["t77"]).to_list()) == expected
    assert rows_read(db, query, ["t77"]) < 50


@pytest.mark.parametrize(
    ("relation", "column", "count"),
    [
        ("COLUMNS", "table_name", 4),
        ("STATISTICS", "table_name", 3),
        ("TABLES", "table_name", 1),
        ("KEY_COLUMN_USAGE", "referenced_table_name", 1),
    ],
)
def test_so_does_one_in_mysqls_dialect(db, relation, column, count):
    query = f"SELECT * FROM information_schema.{relation} WHERE table_schema = database() AND {column} = ?"
    assert len(db.sql(query, ["t77"], dialect="mysql").to_list()) == count
    assert rows_read(db, query, ["t77"], "mysql") == count
    assert db.sql("SHOW TABLES LIKE 't_7'", dialect="mysql").to_list() == [(f"t{n}7",) for n in range(1, 10)]


def test_every_lookup_finds_what_a_scan_finds(db):
    """Each statement changes the rows of the views that are left out."""
    keys = db.sql(
        """SELECT table_schema || '.' || table_name, column_name FROM information_schema.columns
        WHERE table_schema <> 'public' AND udt_name IN ('oid', 'name')
        AND table_name NOT IN ('pg_stat_activity', 'pg_stat_database', 'aurora_stat_statements')"""
    ).to_list()
    choose = random.Random(1).choice
    for relation, group in itertools.groupby(keys, key=lambda key: key[0]):
        rows = db.sql(f"SELECT r::text AS whole, * FROM {relation} r").to_dicts()
        for _, column in group if rows else ():
            for value in {rows[0][column], rows[-1][column], choose(rows)[column]} - {None}:
                found = db.sql(f"SELECT r::text FROM {relation} r WHERE {column} = $1", [str(value)]).to_list()
                assert sorted(found) == sorted((row["whole"],) for row in rows if row[column] == value), (
                    relation,
                    column,
                )


@pytest.mark.parametrize(
    "test",
    [
        *(f"~ '{text}'" for text in ["^t7", "^t77?$", "^(t7|v)$", "^t7|v", "^(t7.*)$", "^t1{2}$", "^(t)?v$", "^T7"]),
        *(f"LIKE '{text}'" for text in ["t_", r"t7\_%", "%7", "t7%key", "", "_"]),
    ],
)
def test_a_pattern_finds_what_a_scan_finds(db, test):
    query = "SELECT relname FROM pg_class WHERE {} {} ORDER BY 1".format
    assert db.sql(query("relname", test)).to_list() == db.sql(query("relname || ''", test)).to_list()


def test_many_lookups_give_the_rows_of_a_hash_join(db):
    query = "SELECT relname, attname FROM pg_class JOIN pg_attribute ON {} ORDER BY 1, 2".format
    assert db.sql(query("attrelid = oid")).to_list() == db.sql(query("attrelid::int8 + 0 = oid::int8 + 0")).to_list()


def catalog(source):
    relations = "pg_class pg_attribute pg_attrdef pg_constraint pg_index pg_depend pg_description pg_indexes pg_views"
    return [sorted(source.sql(f"SELECT r::text FROM {name} r").to_list()) for name in relations.split()]


def test_the_catalog_after_any_changes_is_that_of_a_new_instance(members):
    random_ = random.Random(2)
    changes = [
        "CREATE TABLE {a} (id serial PRIMARY KEY, n int DEFAULT 1)",
        "CREATE TABLE {a} (id int PRIMARY KEY, n int REFERENCES {b})",
        "ALTER TABLE {a} RENAME TO {b}",
        "ALTER TABLE {a} ADD m text UNIQUE",
        "ALTER TABLE {a} DROP n CASCADE",
        "CREATE INDEX ON {a} (n)",
        "CREATE VIEW {a} AS SELECT id FROM {b}",
        "CREATE SEQUENCE {a} OWNED BY {b}.m",
        "COMMENT ON TABLE {a} IS '{b}'",
        "TRUNCATE {a} CASCADE",
        "DROP TABLE {a} CASCADE",
        "DROP VIEW {a} CASCADE",
    ]
    db, other = members
    with db.sql_session() as session:
        for _ in range(size(quick=12, full=100)):
            session.sql("BEGIN")
            before = catalog(other)
            for _ in range(8):
                session.sql("SAVEPOINT s")
                try:
                    session.sql(random_.choice(changes).format(a=random_.choice("abcde"), b=random_.choice("abcde")))
                except au.exceptions.SqlError:
                    session.sql("ROLLBACK TO s")
            own = catalog(session)
            assert catalog(other) == before
            commits = random_.random() < 0.8
            session.sql("COMMIT" if commits else "ROLLBACK")
            assert catalog(db) == catalog(other) == (own if commits else before)
    with other.clone(memory=True) as fresh:
        assert catalog(fresh) == catalog(db)


def test_an_instance_that_missed_many_changes_of_objects_reads_them_all(members):
    db, other = members
    for count in (1, 3, 40):
        for n in range(count):
            db.sql(f"CREATE OR REPLACE VIEW v{n} AS SELECT {count} AS n")
        assert other.sql(f"SELECT v0.n, v.n FROM v0, v{count - 1} v").to_list() == [(count, count)]


def hashed_oid(stable_id, text):
    value = 0xCBF29CE484222325
    for byte in stable_id.to_bytes(8, "little") + text.encode():
        value = (value ^ byte) * 0x100000001B3 % 2**64
    return 2**28 + value % (6 * 2**28 + 1)


def test_parts_with_the_same_hash_get_different_oids():
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE t (a int, b int)")
        [(oid,)] = db.sql("SELECT 't'::regclass::oid::int8")
        stable_id = next(n for n in itertools.count() if hashed_oid(n, "table") == oid)
        seen = {}
        for second in (f"i{n * 2654435761 % 2**32:x}" for n in itertools.count()):
            hashed = hashed_oid(stable_id, f"index{second}")
            if (first := seen.setdefault(hashed, second)) != second:
                break
        indexes = "SELECT relname, oid::int8 FROM pg_class WHERE oid IN ($1::int8::oid, ($1 + 1)::oid) ORDER BY 2"
        db.sql(f"CREATE INDEX {first} ON t (a)")
        db.sql(f"CREATE INDEX {second} ON t (b)")
        assert db.sql(indexes, [hashed]).to_list() == [(first, hashed), (second, hashed + 1)]
        db.sql(f"DROP INDEX {first}")
        assert db.sql(indexes, [hashed]).to_list() == [(second, hashed)]
