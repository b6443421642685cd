"""Tables that SQL and the Python API share, their stored declarations, and the limits of schema changes."""

import datetime as dt
import struct
import uuid
from decimal import Decimal

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.compat.releases import FORMAT_4, unpack
from tests.compat.test_stored_data import newest_manifests

PETS = """CREATE TABLE pets (
    id int GENERATED ALWAYS AS IDENTITY (START WITH 10) CONSTRAINT pet_number PRIMARY KEY,
    name varchar(5) NOT NULL CHECK (name <> ''),
    kind char(3) DEFAULT 'cat',
    weight numeric CHECK (weight > 0),
    tags text[],
    seen timestamptz(0) DEFAULT now()
)"""


def state(db, statement):
    with pytest.raises(au.AuroraError) as caught:
        db.sql(statement)
    return caught.value.sqlstate


def rows(db, statement):
    return list(db.sql(statement))


def level(path):
    return struct.unpack_from("<I", newest_manifests(path)[0].read_bytes(), 8)[0]


def create_pets(db):
    db.sql(PETS)
    db.sql("INSERT INTO pets (name, kind, weight, tags) VALUES ('Rex', 'ox', 1.50, '{big,\"a b\"}')")


def check_pets(db):
    result = db.sql("SELECT id, name, kind, weight, tags FROM pets WHERE seen IS NOT NULL")
    assert list(result) == [(10, "Rex", "ox ", Decimal("1.50"), ["big", "a b"])]
    assert state(db, "INSERT INTO pets (name) VALUES ('Rufus!')") == "22001"
    assert state(db, "INSERT INTO pets (name, weight) VALUES ('Tom', -1)") == "23514"
    assert state(db, "INSERT INTO pets (id, name) VALUES (1, 'Tom')") == "428C9"
    assert state(db, "CREATE INDEX pet_number ON pets (name)") == "42P07"
    assert rows(db, "INSERT INTO pets (name) VALUES ('Tom') RETURNING id > 10, seen IS NULL") == [(True, False)]


def test_python_reads_and_writes_a_sql_table(db):
    create_pets(db)
    pets = db.table("pets", rows="dict")
    row = db.get(pets, 10)
    assert (row["kind"], row["weight"], row["tags"]) == ("ox", "1.50", '{big,"a b"}')
    assert [constraint.name for constraint in pets.constraints] == ["pets_name_check", "pets_weight_check"]
    with db.transaction() as tx:
        tx.insert(pets, {"name": "Tom", "weight": "2"})
    assert rows(db, "SELECT id, kind, weight + 1, seen IS NULL FROM pets WHERE name = 'Tom'") == [(11, "cat", 3, False)]


@pytest.mark.parametrize("values", [{"name": "Rufus!"}, {"name": "é" * 50_000}, {"name": "Tom", "kind": "ox "}])
def test_declared_lengths_hold_for_python(db, values):
    create_pets(db)
    pets = db.table("pets", rows="dict")
    with pytest.raises(ex.CheckViolation, match="character"), db.transaction() as tx:
        tx.insert(pets, values)
    with pytest.raises(ex.CheckViolation), db.transaction() as tx:
        tx.update(pets, 10, **values)
    with pytest.raises(ex.CheckViolation):
        db.load(pets, [values])
    with db.transaction() as tx:
        tx.insert(pets, {"name": "ééééé"})


def test_python_alters_a_declared_column(db):
    create_pets(db)
    db.drop_column("pets", "kind")
    db.set_default("pets", "seen", dt.datetime(2020, 1, 2, tzinfo=dt.UTC))
    db.sql("ALTER TABLE pets ADD kind text")
    inserted = "INSERT INTO pets (name, kind) VALUES ('Tom', 'tomcat') RETURNING seen::date"
    assert rows(db, inserted) == [(dt.date(2020, 1, 2),)]


def test_sql_uses_a_python_table(db):
    class Event(au.Row, key="id", constraints=[au.check("positive", au.col("size") > 0)]):
        token: uuid.UUID
        size: int = 7
        id: int = au.auto()

    events = db.create_table("events", Event)
    result = db.sql("INSERT INTO events (token) VALUES (gen_random_uuid()) RETURNING *")
    assert list(result.types) == ["uuid", "bigint", "bigint"]
    assert list(result) == [au.astuple(db.get(events, 1))]
    assert state(db, "UPDATE events SET size = 0") == "23514"
    db.sql("ALTER TABLE events DROP CONSTRAINT positive")
    assert db.table("events").constraints == ()


@pytest.mark.parametrize("first", ["int", "serial"])
def test_a_table_without_a_key_takes_equal_rows(db, first):
    db.sql(f"CREATE TABLE t (a {first}, rowid text)")
    db.sql("INSERT INTO t VALUES (1, 'x'), (1, 'x')")
    with db.transaction() as tx:
        tx.insert(db.table("t", rows="dict"), {"a": 1, "rowid": "x"})
    db.sql("UPDATE t SET a = 2")
    assert rows(db, "SELECT * FROM t") == [(2, "x")] * 3


def test_declarations_outlast_reopening_cloning_and_restoring(tmp_path):
    with au.open(tmp_path / "db", backup=tmp_path / "backup") as db:
        create_pets(db)
        db.backup_now()
        with db.clone(tmp_path / "clone") as clone:
            check_pets(clone)
    au.restore(tmp_path / "backup", tmp_path / "restored", wait=True).close()
    assert [level(tmp_path / name) for name in ("db", "clone", "restored")] == [7, 7, 7]
    for name in ("db", "restored"):
        with au.verify(tmp_path / name, progress=False) as report:
            assert report.ok, report
        with au.open(tmp_path / name) as db:
            check_pets(db)


def test_stored_declarations_are_still_read(tmp_path):
    path = unpack(FORMAT_4, "closed", tmp_path)
    assert level(path) == 7
    with au.verify(path, progress=False) as report:
        assert report.ok, report
    with au.open(path, create=False) as db:
        check_pets(db)


@pytest.mark.parametrize(
    "change",
    [
        lambda db: db.sql("CREATE TABLE u (a int)"),
        lambda db: db.sql("CREATE INDEX CONCURRENTLY ON t (lower(s))"),
        lambda db: db.create_index("t", "some", "s", where=au.col("id") > 0),
        lambda db: db.add_foreign_key("t", "id", parent="t", on_update="cascade"),
        lambda db: db.truncate("t"),
        lambda db: db.sql("CREATE ROLE someone"),
        lambda db: db.sql("GRANT SELECT ON t TO PUBLIC"),
    ],
)
def test_only_a_new_kind_of_definition_raises_the_feature_level(tmp_path, change):
    class Thing(au.Row, key="id", indexes=[au.index("by_s", "s", unique=True)]):
        id: int
        s: str

    with au.open(tmp_path / "db") as db:
        db.create_table("t", Thing)
        db.add_foreign_key("t", "id", parent="t", name="itself")
        db.sql("INSERT INTO t VALUES (1, 'x')")
        assert level(tmp_path / "db") < 7
        change(db)
        assert level(tmp_path / "db") == 7


def test_a_member_of_a_shared_cluster_changes_the_schema(tmp_path):
    with au.open(tmp_path / "db", shared=True) as db:
        create_pets(db)
        check_pets(db)
        assert db.sql("CREATE TABLE copied AS SELECT * FROM pets, generate_series(1, 1500) n").status == "SELECT 3000"
        db.sql("TRUNCATE pets, copied")
        assert rows(db, "INSERT INTO pets (name) VALUES ('Tom') RETURNING id > 11") == [(True,)]
        assert level(tmp_path / "db") == 7


def test_linked_tables_are_truncated_together(db):
    db.sql("CREATE TABLE parent (id int GENERATED BY DEFAULT AS IDENTITY (START WITH 5) PRIMARY KEY, s text UNIQUE)")
    db.sql("CREATE TABLE child (id serial PRIMARY KEY, parent int REFERENCES parent)")
    for statement, first in [("TRUNCATE parent CASCADE", 6), ("TRUNCATE child, parent RESTART IDENTITY", 5)]:
        db.sql("INSERT INTO parent (s) VALUES ('x') ON CONFLICT DO NOTHING")
        db.sql("INSERT INTO child (parent) SELECT id FROM parent")
        db.sql(statement)
        assert rows(db, "SELECT count(*) FROM child") == [(0,)]
        assert state(db, "INSERT INTO child (parent) VALUES (5)") == "23503"
        assert rows(db, "INSERT INTO parent (s) VALUES ('x') RETURNING id") == [(first,)]
    db.sql("CREATE TABLE later (id int PRIMARY KEY)")
    assert rows(db, "SELECT (SELECT count(*) FROM later), (SELECT count(*) FROM parent)") == [(0, 1)]


@pytest.mark.parametrize(
    ("last", "sqlstate"),
    [
        ("ADD CHECK (a > 1)", "23514"),
        ("DROP c, ADD CHECK (c > a)", "42703"),
        ("DROP COLUMN id", "42704"),
        ("ADD FOREIGN KEY (a) REFERENCES t", "23503"),
    ],
)
def test_a_failed_alter_table_changes_nothing(db, last, sqlstate):
    db.sql("CREATE TABLE t (id int PRIMARY KEY, a int DEFAULT 1 CHECK (a < 5), b int REFERENCES t, c int UNIQUE)")
    db.sql("INSERT INTO t (id) VALUES (7)")

    def definition():
        table = db.table("t")
        return db.sql("SELECT * FROM t").columns, sorted(map(repr, table.constraints + table.indexes))

    before = definition()
    drops = "DROP CONSTRAINT t_a_check, DROP CONSTRAINT t_b_fkey, DROP CONSTRAINT t_c_key"
    others = "ADD d int UNIQUE REFERENCES t, ALTER a SET NOT NULL, ALTER a SET DEFAULT 2"
    assert state(db, f"ALTER TABLE t {drops}, {others}, {last}") == sqlstate
    assert definition() == before
    assert rows(db, "INSERT INTO t (id, a) VALUES (8, DEFAULT), (9, NULL) RETURNING a") == [(1,), (None,)]


def test_columns_are_widened_in_place(db):
    db.sql("CREATE TABLE t (i smallint, n numeric(3, 1), v varchar(2) UNIQUE, c char(2))")
    db.sql("INSERT INTO t VALUES (1, 1.5, 'ab', 'a')")
    db.sql("ALTER TABLE t ALTER i TYPE bigint, ALTER n TYPE numeric(9, 2), ALTER v TYPE varchar(4), ALTER c TYPE text")
    db.sql("INSERT INTO t VALUES (5000000000, 1234.567, 'abcd', 'b  ')")
    assert db.sql("SELECT * FROM t ORDER BY i").to_text() == [
        ("1", "1.50", "ab", "a"),
        ("5000000000", "1234.57", "abcd", "b  "),
    ]


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE TEMP TABLE u (a int)",
        "CREATE TABLE u (a point)",
        "CREATE TABLE u (a text CHECK (a = current_schema))",
    ],
)
def test_what_is_not_supported_is_refused(db, statement):
    db.sql("CREATE TABLE t (id int PRIMARY KEY, s text UNIQUE)")
    db.sql("INSERT INTO t VALUES (1, 'x')")
    assert state(db, statement) == "0A000"
    assert (db.tables(), rows(db, "SELECT * FROM t")) == (["t"], [(1, "x")])


@pytest.mark.parametrize(
    ("column", "value", "sqlstate"),
    [("date", "10000-01-01", "22008"), ("timestamp", "10000-01-01", "22008"), ("numeric(5)", "NaN", "22003")],
)
def test_a_value_that_the_engine_cannot_store_is_an_error(db, column, value, sqlstate):
    db.sql(f"CREATE TABLE t (a {column})")
    assert state(db, f"INSERT INTO t VALUES ('{value}')") == sqlstate
    assert rows(db, f"SELECT * FROM t WHERE a = '{value}'") == []


def test_a_condition_beyond_38_digits_stays_in_the_executor(db):
    db.sql("CREATE TABLE t (id int PRIMARY KEY, n numeric(20))")
    db.sql("INSERT INTO t SELECT i, 1e19 FROM generate_series(1, 3000) i")
    assert rows(db, "SELECT count(*) FROM t WHERE n * n * n > 1") == [(3000,)]


COLUMNS = "id int PRIMARY KEY, i int, d numeric(9, 2), n numeric, r real, s text, v varchar(9), c char(4), day date"
VALUES = [
    "(1, -7, -1.50, -0.1, 0.1, 'Straße', 'a ', 'a', '1969-12-31')",
    "(2, 7, 1.50, 0.00, 'NaN', 'ΟΔΟΣ', 'a', 'a b', '2020-02-29')",
    "(3, 0, 0, 'NaN', '-0', E'a%\\nb', '', '', '2020-03-01')",
    "(4, 2147483647, 9999999.99, 1e40, 1.5, 'İ_\\', 'abcd', 'abcd', '9999-12-31')",
    "(5, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL)",
]


@pytest.mark.parametrize(
    "condition",
    [
        "i % 4 = -3 OR i / 2 = 3",
        "i / 2 = -3 AND abs(i) = 7",
        "i::bigint + 1 > 2147483647",
        "d * (1 - d) < -1 AND -d <> 0",
        "CASE WHEN i > 0 THEN d ELSE 0 END = 1.5",
        "coalesce(d, i, 3) >= 3",
        "nullif(i, 7) IS NULL",
        "i IS DISTINCT FROM 7",
        "i NOT IN (7, NULL)",
        "d IN (1.5, 1.505, 0)",
        "i BETWEEN -7.5 AND 6.5",
        "n > 0",
        "0 <= n",
        "r = 0.1",
        "r = 0.1::real OR r = 0 OR r > 1e30",
        "upper(s) = 'STRAßE'",
        "lower(s) IN ('οδοσ', 'i_\\')",
        "s LIKE 'a\\%_b' OR s LIKE '%\\\\'",
        "s NOT ILIKE 'st%'",
        "length(s) = 6 AND substring(s, 2, 4) || 'x' = 'traßx'",
        "c = 'a  ' OR c > 'a b'",
        "c = v",
        "c::text = v::text",
        "c LIKE 'a%' AND length(c) = 1",
        "day < timestamp '2020-02-29 12:00'",
        "day >= timestamp '1969-12-31 12:00'",
        "day = timestamp '2020-02-29 12:00'",
        "day <= date '2020-01-31' + interval '1 month'",
        "extract(year FROM day) = 2020 AND day - date '2020-02-29' = 1",
    ],
)
def test_the_storage_layer_evaluates_a_condition_as_sql_does(db, condition):
    """The same rows pass in the executor, in a pushed-down filter and in a check constraint."""
    db.sql(f"CREATE TABLE t ({COLUMNS})")
    db.sql(f"CREATE TABLE checked ({COLUMNS}, CHECK ({condition}))")
    db.sql(f"INSERT INTO t VALUES {', '.join(VALUES)}")
    truths = rows(db, f"SELECT id, {condition} FROM (SELECT * FROM t ORDER BY id LIMIT 9) t")
    with db.sql_session() as session:
        session.sql("SET aurora_parallel_query = force")
        assert sorted(rows(session, f"SELECT id FROM t WHERE {condition}")) == [(n,) for n, truth in truths if truth]
    for values, (_, truth) in zip(VALUES, truths, strict=True):
        if truth is False:
            assert state(db, f"INSERT INTO checked VALUES {values}") == "23514"
        else:
            db.sql(f"INSERT INTO checked VALUES {values}")


def test_a_required_column_for_existing_rows_asks_for_a_default(db):
    db.sql("CREATE TABLE t AS SELECT 1 AS a")
    with pytest.raises(au.SqlError, match="contains null values; give it a DEFAULT"):
        db.sql("ALTER TABLE t ADD b int NOT NULL")
