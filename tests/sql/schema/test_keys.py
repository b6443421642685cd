"""SQL's checks, keys and generated columns hold for every interface, and the planner uses their indexes."""

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.sql.schema.test_schema import level, rows, state
from tests.support import eventually

ITEMS = """CREATE TABLE items (
    id int PRIMARY KEY,
    name text CHECK (name ~ '^[A-Za-z]+$'),
    price numeric UNIQUE,
    size int GENERATED ALWAYS AS (length(name) + id) STORED NOT NULL
)"""

# Values of each type that is indexed by its sort keys, separated by bars.
SAMPLES = {
    "numeric": "0|0.00|1|1.0|-1|-1.5|-1.55|-15|0.1|0.09|0.101|-0.001|10|99|100|1e300|-1e300|1e-300|NaN|inf|-inf",
    "interval": "0|1 day|24:00|1 mon|30 days|29 days|-1 us|-256 us|-257 us|255 us|256 us|-100000 years",
    "jsonb": 'null|[]|{}|1|1.0|-2|""|"a"|true|false|[[]]|[null]|[2]|[1,1]|{"b":1}|{"aa":0}|{"b":[1]}|{"a":1,"b":1}',
    "int[]": "{}|{0}|{-1}|{NULL}|{1,2}|{{1,2}}|{{1},{2}}|[0:1]={1,2}|{1,NULL}|{1}|{256}",
    "text[]": '{}|{""}|{a}|{a,""}|{"a\x01"}|{"a\x02"}|{ab}|{a,b}|{é}',
    "float8[]": "{0}|{-0}|{NaN}|{inf}|{-inf}|{-1}|{-2}|{1e-310}",
    "bpchar": "|a|a |a b|a\t|B",
    "inet": "10.0.0.1|10.0.0.1/8|10.0.0.0/24|9.0.0.0|::1",
    'text COLLATE "sv-x-icu"': "|a|A|ä|a\u0308|z|Z|a b|ab|10|9",
}


def plan(session, query, *parameters):
    return "\n".join(line for (line,) in session.sql(f"EXPLAIN {query}", *parameters))


@pytest.mark.parametrize("declared", SAMPLES)
def test_an_index_has_the_order_of_its_type(db, declared):
    values, ty = SAMPLES[declared].split("|"), declared.split()[0]
    db.sql(f"CREATE TABLE t (id serial PRIMARY KEY, v {declared})")
    db.sql("CREATE INDEX by_v ON t (v)")
    db.sql("INSERT INTO t (v) VALUES (NULL), " + ", ".join(f"('{value}')" for value in values))
    conditions = [f"v {operator} '{value}'::{ty}" for value in values for operator in "=<"]
    conditions += ["v IS NULL", f"v IN ('{values[1]}', '{values[2]}', NULL)"]
    queries = [f"SELECT array_agg(id ORDER BY id) FROM t WHERE {condition}" for condition in conditions]
    queries += ["SELECT id FROM t ORDER BY v, id", "SELECT id FROM t ORDER BY v DESC, id DESC"]
    with db.sql_session() as indexed, db.sql_session() as plain:
        indexed.sql("SET aurora_access_paths = force")
        plain.sql("SET aurora_access_paths = off")
        for query in queries:
            assert "by_v" in plan(indexed, query), query
            assert rows(indexed, query) == rows(plain, query), query


@pytest.mark.parametrize(
    ("index", "condition"),
    [
        ("((doc ->> 'k'))", "doc ->> 'k' = '7'"),
        ("(((doc ->> 'k')::int))", "(doc ->> 'k')::int BETWEEN 7 AND 7"),
        ("((doc -> 'k'))", "doc -> 'k' = '7'"),
        ("((doc ->> 'k')) WHERE doc ->> 'k' IS NOT NULL", "doc ->> 'k' = '7'"),
        ("((id || name::varchar(2)))", "id || name::varchar(2) = '7n7'"),
        ("(md5(name::text))", "md5(name) = md5('n7')"),
        ("(id) WHERE name ~ '^n7$' AND id > 0", "id > 0 AND name ~ '^n7$'"),
        ("USING hash (name)", "name = 'n7'"),
        ("USING hash (upper(name))", "upper(name) IN ('N7', 'x')"),
    ],
)
def test_the_planner_finds_an_index_by_its_expression(db, index, condition):
    columns = "id, ('n' || id)::varchar AS name, jsonb_build_object('k', id) AS doc"
    db.sql(f"CREATE TABLE t AS SELECT {columns} FROM generate_series(1, 300) id")
    db.sql(f"CREATE INDEX wanted ON t {index}")
    query = f"SELECT id FROM t WHERE {condition}"
    assert "wanted" in plan(db, query)
    assert rows(db, query) == [(7,)]


def insert(db, table, row):
    with db.transaction() as tx:
        tx.insert(table, row)


WRITERS = {
    "insert": insert,
    "upsert_many": lambda db, table, row: db.upsert_many(table, [row]),
    "insert_many of Arrow": lambda db, table, row: db.insert_many(table, pa.Table.from_pylist([row])),
    "load": lambda db, table, row: db.load(table, [row]),
    "load of Arrow": lambda db, table, row: db.load(table, pa.Table.from_pylist([row])),
}


@pytest.mark.parametrize("write", WRITERS.values(), ids=WRITERS)
def test_they_hold_for_the_python_api(members, write):
    db, other = members
    other.sql(ITEMS)
    items = db.table("items", rows="dict")
    write(db, items, {"id": 1, "name": "ab", "price": "1.0"})
    write(db, items, {"id": 2, "name": "abc", "price": "2", "size": 99})
    with pytest.raises(ex.CheckViolation, match="name ~ "):
        write(db, items, {"id": 3, "name": "a b", "price": "3"})
    with pytest.raises(ex.DuplicateKey):
        write(db, items, {"id": 3, "name": "c", "price": "1.00"})
    with pytest.raises(ex.ValueOutOfRange, match="invalid input syntax"):
        write(db, items, {"id": 3, "name": "c", "price": "cheap"})
    assert rows(db, "SELECT id, size FROM items ORDER BY price") == [(1, 3), (2, 5)]


def test_python_updates_what_a_column_is_generated_from(db):
    db.sql(ITEMS)
    db.sql("INSERT INTO items VALUES (1, repeat('x', 100000))")
    db.sql("UPDATE items SET id = 2")
    items = db.table("items", rows="dict")
    with db.transaction() as tx:
        assert tx.get(items, 2)["size"] == 100_002
        tx.update(items, 2, name="abc")
        with pytest.raises(ex.SchemaError, match="generated"):
            tx.update(items, 2, size=1)
    assert rows(db, "SELECT size FROM items") == [(5,)]
    db.sql("ALTER TABLE items DROP CONSTRAINT items_name_check")
    with pytest.raises(ex.SqlError, match="depends on it"):
        db.drop_column("items", "name")


def test_python_does_not_mistake_a_key_for_a_hidden_row_id(db):
    db.sql("CREATE TABLE t (n numeric PRIMARY KEY)")
    db.sql("INSERT INTO t VALUES (50), (1)")
    table = db.table("t", rows="dict")
    with db.transaction() as tx:
        assert (tx.get(table, 1), tx.get(table, 2), tx.delete(table, 2)) == ({"n": "1"}, None, False)
    with pytest.raises(ex.DuplicateKey):
        db.insert_many(table, [{"n": "1.0"}])


def test_they_hold_for_the_dialect_of_mysql(db):
    db.sql(ITEMS)
    db.sql("INSERT INTO items (id, name) VALUES (1, 'ab'), (2, 'c')", dialect="mysql")
    db.sql("UPDATE items SET name = 'abc' WHERE id = 1", dialect="mysql")
    for change, fault in [("name = '1'", "items_name_check"), ("price = 1", "items_price_key"), ("size = 1", "size")]:
        with pytest.raises(au.AuroraError, match=fault):
            db.sql(f"UPDATE items SET {change}", dialect="mysql")
    assert rows(db, "SELECT size FROM items ORDER BY id") == [(4,), (3,)]


def test_copy_leaves_generated_columns_out(db, tmp_path):
    db.sql(ITEMS)
    path = tmp_path / "items"
    path.write_text("1\tab\t1.0\n")
    db.sql(f"COPY items FROM '{path}'")
    assert state(db, f"COPY items (id, size) FROM '{path}'") == "42P10"
    db.sql(f"COPY items TO '{path}'")
    assert (path.read_text(), rows(db, "SELECT size FROM items")) == ("1\tab\t1.0\n", [(3,)])


def test_a_rewrite_of_many_rows_computes_them(db):
    db.sql("CREATE TABLE t AS SELECT g::numeric AS n FROM generate_series(1, 5000) g")
    db.sql("ALTER TABLE t ADD PRIMARY KEY (n), ADD half int GENERATED ALWAYS AS (n / 2) STORED")
    assert rows(db, "SELECT half FROM t WHERE n = 4000.0") == [(2000,)]


def test_whole_rows_compare_by_the_collations_of_their_columns(db):
    db.sql("CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level2', deterministic = false)")
    db.sql("CREATE TABLE t AS SELECT w COLLATE \"en-x-icu\" AS w FROM unnest(ARRAY['B', 'a', 'A']) w")
    db.sql("CREATE TABLE u AS SELECT w COLLATE loose AS v FROM t")
    assert rows(db, "SELECT count(*), min(r::text) FROM (SELECT DISTINCT t FROM t) s (r)") == [(3, "(A)")]
    assert rows(db, "SELECT count(DISTINCT t) FROM t") == [(3,)]
    assert rows(db, "SELECT count(DISTINCT u) FROM u") == [(2,)]
    assert rows(db, "SELECT count(*) FROM (SELECT DISTINCT u FROM u) s") == [(2,)]
    assert rows(db, "SELECT r::text FROM (SELECT t FROM t) s (r) ORDER BY s.r") == [("(a)",), ("(A)",), ("(B)",)]


def test_a_locale_of_the_operating_system_has_the_order_of_its_language(db):
    db.sql("CREATE DATABASE d TEMPLATE template0 ENCODING 'UTF8' LOCALE_PROVIDER libc LOCALE 'en_US.UTF-8'")
    db.sql("CREATE DATABASE e TEMPLATE d LC_COLLATE 'en_US.utf8'")
    listed = "SELECT datlocprovider, datcollate, datctype, datlocale FROM pg_database WHERE datname = 'e'"
    assert rows(db, listed) == [("c", "en_US.UTF-8", "en_US.UTF-8", None)]
    with db.sql_session(database="e") as session:
        session.sql("CREATE COLLATION turkish (locale = 'tr_TR.UTF-8')")
        session.sql('CREATE TABLE t (w text, s text COLLATE pg_catalog."sv_SE.utf8")')
        session.sql("INSERT INTO t SELECT w, w FROM unnest('{b,ä,C}'::text[]) w")
        assert rows(session, "SELECT min(w), max(w), min(s), max(s) FROM t") == [("ä", "C", "b", "ä")]
        assert rows(session, "SELECT upper('äßi'), upper('i' COLLATE turkish)") == [("ÄßI", "İ")]
    wrong = ["LOCALE 'english'", "LC_CTYPE 'xx_XX'", "LOCALE 'de_DE.ISO-8859-1'", "TEMPLATE d LOCALE 'C'"]
    assert [state(db, f"CREATE DATABASE f {options}") for options in wrong] == ["42809", "42809", "22023", "22023"]


def test_a_database_has_a_default_collation(db):
    db.sql("CREATE DATABASE d TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'de' LOCALE 'de_DE.UTF-8'")
    assert rows(db, "SELECT datlocprovider, datlocale FROM pg_database WHERE datname = 'd'") == [("i", "de")]
    with db.sql_session(database="d") as session:
        session.sql("CREATE TABLE t (w text PRIMARY KEY)")
        session.sql("INSERT INTO t VALUES ('b'), ('ä'), ('C')")
        assert rows(session, "SELECT w FROM t WHERE w < 'c' ORDER BY w") == [("ä",), ("b",)]
        assert rows(session, 'SELECT min(w), min(w COLLATE "C") FROM t') == [("ä", "C")]
    db.sql("DROP DATABASE d")
    db.sql("CREATE DATABASE d")
    assert rows(db, "SELECT datlocale FROM pg_database WHERE datname = 'd'") == [(None,)]


@pytest.mark.parametrize(
    "statement",
    [
        "ALTER TABLE t ADD CHECK (s ~ 'a')",
        "CREATE INDEX CONCURRENTLY ON t (md5(s))",
        "CREATE UNIQUE INDEX ON t (s) NULLS NOT DISTINCT",
        "ALTER TABLE t ADD g int GENERATED ALWAYS AS (id) STORED",
        'ALTER TABLE t ADD c text COLLATE "C"',
        "CREATE TABLE u (a int PRIMARY KEY DEFERRABLE)",
        'CREATE COLLATION mine FROM "C"',
        "CREATE TYPE span AS RANGE (subtype = time)",
        "CREATE TABLE u (a regclass)",
        "CREATE TABLE u (a t)",
        "ALTER TABLE t ADD a inet",
        "CREATE TABLE u (a date DEFAULT 'infinity')",
        "CREATE TABLE u AS SELECT date 'infinity'",
    ],
)
def test_only_what_is_new_raises_the_feature_level_of_a_cluster_and_its_replica(tmp_path, statement):
    paths = [tmp_path / "us", tmp_path / "eu"]
    with au.open(paths[0], region="us") as db, db.create_region_replica(paths[1], region="eu") as replica:
        db.sql("CREATE TABLE t (id int PRIMARY KEY, s text CHECK (lower(s) <> ''))")
        db.sql("CREATE INDEX ON t (upper(s)) INCLUDE (id)")
        assert level(paths[0]) == 8
        db.sql(statement)
        db.sql("INSERT INTO t VALUES (1, 'a')")
        assert eventually(lambda: "t" in replica.tables() and rows(replica, "TABLE t") == rows(db, "TABLE t"))
    assert [level(path) for path in paths] == [10, 10]


def test_the_function_of_an_index_cannot_use_the_transaction():
    with au.open(memory=True) as db:
        db.sql(
            "CREATE FUNCTION stamp(n int) RETURNS int8 IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN txid_current(); END'"
        )
        db.sql("CREATE TABLE stamped AS SELECT 1 AS n")
        with pytest.raises(au.AuroraError, match="using the transaction") as refusal:
            db.sql("CREATE INDEX ON stamped (stamp(n))")
        assert refusal.value.sqlstate == "0A000"
