"""The Python API orders, validates and writes back the values of SQL's types as SQL does."""

import datetime as dt
import json
import pickle
from decimal import Decimal

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from tests.mysql.servers import refusal, serving

TYPES = (
    "CREATE TYPE mood AS ENUM ('sad', 'ok', 'happy')",
    "CREATE TYPE pair AS (a int, b text)",
    "CREATE DOMAIN amount AS numeric CHECK (VALUE >= 0)",
    "CREATE EXTENSION citext",
    "CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level2', deterministic = false)",
)
# None of these lists has the order of its texts, and most have one value in two spellings.
VALUES = {
    "numeric": ["9", "100", "-3.5", "9.00", "0.001", "NaN", "-20"],
    "numeric(50,2)": ["9", "100", "-3.5"],
    "amount": ["9", "100", "9.0"],
    "interval": ["10 days", "9 days", "216:00:00", "1 mon", "-00:00:01"],
    "mood": ["happy", "sad", "ok", "sad"],
    "mood[]": ["{happy}", "{sad,ok}", "{ok}"],
    "int[]": ["{10}", "{9}", "{9,1}", "{}"],
    "inet": ["10.0.0.10", "10.0.0.9", "::1", "9.0.0.0/8"],
    "money": ["$100.00", "$9.00", "-$5.00"],
    "int4range": ["[10,20)", "[9,11)", "empty"],
    "pair": ["(10,a)", "(9,b)"],
    "citext": ["b", "A", "a", "C"],
    'text COLLATE "en-x-icu"': ["b", "A", "a", "C"],
    "varchar(5) COLLATE loose": ["b", "A", "a", "C"],
}
COMPARISONS = {"=": "__eq__", "<>": "__ne__", "<": "__lt__", "<=": "__le__", ">": "__gt__", ">=": "__ge__"}


@pytest.fixture(scope="module")
def typed(query_db):
    for statement in TYPES:
        query_db.sql(statement)
    return query_db


@pytest.fixture
def table(typed):
    def create(sql_type, values=()):
        typed.sql(f"CREATE TABLE t (id int PRIMARY KEY, v {sql_type}, w {sql_type})")
        rows = [(number, value, values[0]) for number, value in enumerate([*values, None]) if values]
        typed.insert_many("t", rows)
        return typed.table("t")

    yield create
    typed.sql("DROP TABLE IF EXISTS t")


def write(db, method, *arguments, **changes):
    with db.transaction() as tx:
        getattr(tx, method)(*arguments, **changes)


def run(db, statements):
    for statement in statements.split("; "):
        db.sql(statement)


def ids(rows):
    return [row["id"] for row in rows]


def selected(db, query):
    return [row[0] for row in db.sql(query).to_list()]


@pytest.mark.parametrize("sql_type", VALUES)
@pytest.mark.parametrize("mode", ["off", "force"])
def test_a_scan_agrees_with_sql(typed, table, sql_type, mode):
    values = VALUES[sql_type]
    t = table(sql_type, values)
    scan, first = typed.scan(t, parallel_query=mode), values[0]

    for sign, method in COMPARISONS.items():
        expected = selected(typed, f"SELECT id FROM t WHERE v {sign} w ORDER BY id")
        for other in (first, col("w")):
            condition = getattr(col("v"), method)(other)
            assert ids(scan.filter(condition)) == expected
            assert ids(scan.filter(condition).to_dicts()) == expected
        with typed.view() as view:
            assert ids(view.range(t, where=condition)) == expected
    equal = selected(typed, "SELECT id FROM t WHERE v = w ORDER BY id")
    assert ids(scan.filter(col("v").is_in([first, None]))) == equal
    assert ids(scan.filter(col("v").is_in([first] * 20))) == equal
    assert ids(scan.join(scan, left_on="v", right_on="w", how="semi").to_dicts()) == equal
    assert ids(scan.join(pa.table({"v": [first]}), on="v", how="semi").to_dicts()) == equal

    ordered = selected(typed, "SELECT id FROM t ORDER BY v NULLS FIRST, id")
    assert ids(scan.sort("v", "id").to_dicts()) == ordered
    assert scan.sort("v", "id").limit(2).to_arrow().to_pydict() == {
        name: [typed.get(t, key)[name] for key in ordered[:2]] for name in ("id", "v", "w")
    }

    [found] = scan.agg(low=col("v").min(), high=col("v").max(), kinds=col("v").n_unique()).to_dicts()
    groups = typed.sql("SELECT min(id), count(*) FROM t GROUP BY v ORDER BY v NULLS FIRST").to_list()
    assert found["kinds"] == len(groups)
    assert [ids(scan.filter(col("v") == found[end]))[0] for end in ("low", "high")] == [groups[1][0], groups[-1][0]]
    counted = scan.group_by("v").agg(id=col("id").min(), n=col("id").count())
    assert [(row["id"], row["n"]) for row in counted.sort("v").to_dicts()] == groups
    assert ids(counted.filter(col("v") > found["low"]).sort("v").to_dicts()) == [least for least, _ in groups[2:]]


@pytest.mark.parametrize("sql_type", VALUES)
@pytest.mark.parametrize("part", ["v", col("v")], ids=["name", "expression"])
def test_an_index_has_the_order_of_the_type(typed, table, sql_type, part):
    t = table(sql_type, VALUES[sql_type])
    index = typed.create_index(t, "by_value", part)

    with typed.view() as view:
        assert ids(view.range(index)) == selected(typed, "SELECT id FROM t ORDER BY v NULLS FIRST, id")
        from_first = ids(view.range(index, lo=VALUES[sql_type][0]))
    assert from_first == selected(typed, "SELECT id FROM t WHERE v >= w ORDER BY v, id")


def test_an_index_and_a_check_follow_the_labels_of_their_enum(db):
    run(db, "CREATE TYPE size AS ENUM ('small', 'large'); CREATE TABLE t (id int PRIMARY KEY, v size)")
    db.insert_many("t", [(1, "large"), (2, "small")])
    db.create_index("t", "by_size", "v", unique=True)
    db.sql("ALTER TYPE size RENAME VALUE 'small' TO 'tiny'")
    db.add_check("t", "not_huge", col("v") <= "large")
    run(db, "ALTER TYPE size ADD VALUE 'medium' BEFORE 'large'; ALTER TYPE size ADD VALUE 'huge'")
    write(db, "insert", "t", (3, "medium"))

    assert ids(db.scan(db.table("t").index("by_size"))) == [2, 3, 1]
    with pytest.raises(ex.CheckViolation):
        write(db, "insert", "t", (4, "huge"))
    assert selected(db, "SELECT id FROM t WHERE v = 'medium'") == [3]
    assert selected(db, "INSERT INTO t VALUES (4, 'tiny') ON CONFLICT (v) DO UPDATE SET id = 5 RETURNING id") == [5]
    run(db, "CREATE TABLE child (v size REFERENCES t (v)); INSERT INTO child VALUES ('medium')")
    with pytest.raises(ex.ForeignKeyViolation):
        db.sql("INSERT INTO child VALUES ('huge')")


def test_constants_may_be_numbers_and_durations(db):
    class Job(au.Row, key="id", constraints=[au.check("positive", col("wait") > dt.timedelta(0))]):
        id: int
        wait: dt.timedelta

    jobs = db.create_table("jobs", Job)
    db.create_table("jobs", Job, exist_ok=True)
    db.insert_many(jobs, [(1, dt.timedelta(days=10)), (2, dt.timedelta(days=9))])
    assert ids(db.scan(jobs).filter(col("wait") > dt.timedelta(days=9, hours=1))) == [1]
    with pytest.raises(ex.CheckViolation):
        write(db, "insert", jobs, (3, dt.timedelta(days=-1)))

    run(db, "CREATE TABLE t (id int PRIMARY KEY, n numeric); INSERT INTO t VALUES (1, 9), (2, 100)")
    for limit in (50, 50.5, Decimal("50.5"), "5e1"):
        assert ids(db.scan("t").filter(col("n") > limit)) == [2]
    assert db.scan("t").agg(most=col("n").max()).to_dicts() == [{"most": "100"}]
    assert ids(db.scan("t").filter(col("n").cast(str) > "50")) == [1]
    for wrong in (col("n") > "many", col("n") > dt.timedelta(1), (col("n") + col("n")).is_null()):
        with pytest.raises(ex.TypeMismatch):
            db.scan("t").filter(wrong)


INVALID = {
    "numeric": "many",
    "numeric(50,2)": "1e49",
    "amount": "x",
    "interval": "soon",
    "mood": "angry",
    "mood[]": "{angry}",
    "int[]": "{a}",
    "varchar(2)[]": "{abc}",
    "inet": "10.0.0.256",
    "bit(2)": "101",
    "int4range": "[2,1)",
    "pair": "(a,b)",
}


@pytest.mark.parametrize("sql_type", INVALID)
def test_every_write_validates_text(typed, table, sql_type, tmp_path):
    t, text = table(sql_type), INVALID[sql_type]
    write(typed, "insert", t, {"id": 0})
    (file := tmp_path / "rows.csv").write_text(f'id,v\n1,"{text}"\n')
    writes = [
        lambda: write(typed, "insert", t, (1, text, None)),
        lambda: write(typed, "upsert", t, {"id": 1, "v": text}),
        lambda: typed.insert_many(t, [(1, text, None)]),
        lambda: typed.upsert_many(t, pa.table({"id": [1], "v": [text]})),
        lambda: typed.load(t, [(1, text, None)]),
        lambda: typed.load(t, pa.table({"id": [1], "v": [text]})),
        lambda: typed.load(t, file),
        lambda: write(typed, "update", t, 0, v=text),
        lambda: write(typed, "update", t, 0, v=au.lit(text)),
        lambda: typed.set_default(t, "v", text),
    ]
    for attempt in writes:
        with pytest.raises(ex.ValueOutOfRange):
            attempt()
    assert typed.sql("SELECT * FROM t").to_list() == [(0, None, None)]


@pytest.mark.parametrize(
    ("sql_type", "text"),
    [("numeric", " 1e2"), ("numeric(50,2)", "1.005"), ("interval hour", "90 minutes"), ("int4range", "(1,3]")],
)
def test_text_is_stored_as_sql_stores_it(typed, table, sql_type, text):
    t = table(sql_type)
    typed.sql(f"INSERT INTO t VALUES (0, '{text}', '{text}')")
    write(typed, "insert", t, (1, text, None))
    write(typed, "update", t, 1, w=au.lit(text))
    assert len({(row["v"], row["w"]) for row in typed.scan(t)}) == 1


DOCUMENTS = [
    "null",
    None,
    "0.12345678901234567890123",
    '{"price":1.50, "huge": 1e-400,"more": [100000000000000000000.5, null, "é 1.0"]}',
    '[ "\\u00e9", 0.1 ]',
    '{"long": "' + "x" * 20_000 + '","n": 1.10}',
]
WRITES = {
    "upsert": lambda db, t, rows: [write(db, "upsert", t, row) for row in rows],
    "upsert_many": lambda db, t, rows: db.upsert_many(t, rows),
    "update": lambda db, t, rows: [write(db, "update", t, row["id"], **{of: row[of] for of in "abc"}) for row in rows],
    "pickled": lambda db, t, rows: db.upsert_many(t, pickle.loads(pickle.dumps(rows))),
}


@pytest.fixture
def documents(db):
    db.sql("CREATE TABLE t (id int PRIMARY KEY, a jsonb, b json, c jsonb NOT NULL)")
    for number, text in enumerate(DOCUMENTS):
        insert = "INSERT INTO t VALUES ($1, $2::text::jsonb, $2::text::json, coalesce($2::text, '1')::jsonb)"
        db.sql(insert, (number, text))
    return lambda: db.sql("SELECT id, a::text, b::text, c::text FROM t ORDER BY id").to_list()


@pytest.mark.parametrize("way", WRITES)
@pytest.mark.parametrize("form", [None, "dict"])
def test_writing_a_row_back_changes_nothing(db, documents, way, form):
    before, t = documents(), db.table("t", rows=form) if form else db.table("t")
    rows = list(db.scan(t))
    assert [row["a"] for row in rows] == [text and json.loads(text) for text in DOCUMENTS]
    WRITES[way](db, t, rows)
    assert documents() == before


def test_numbers_keep_their_digits_in_a_changed_document(db, documents):
    document = db.get("t", 3)["a"]
    write(db, "insert", "t", (9, {"price": document["price"], "twice": document["price"] * 2}, None, document["more"]))
    assert documents()[-1] == (9, '{"price": 1.50, "twice": 3.0}', None, '[100000000000000000000.5, null, "é 1.0"]')


def test_none_is_the_null_of_sql_unless_the_row_has_that_of_json(db, documents):
    write(db, "update", "t", 2, a=None)
    write(db, "update", "t", 0, a=au.lit(None))
    assert [row[1] for row in documents()[:3]] == [None] * 3
    for method in ("insert", "upsert"):
        with pytest.raises(ex.NullViolation):
            write(db, method, "t", (9, None, None, None))
    with pytest.raises(ex.NullViolation):
        write(db, "update", "t", 2, c=None)


def test_restored_rows_have_the_json_that_they_had(db, documents):
    before, then = documents(), db.vdl
    run(
        db,
        "DELETE FROM t WHERE id = 0; UPDATE t SET a = 'null' WHERE id = 1; "
        "UPDATE t SET a = a::float::text::jsonb WHERE id = 2",
    )
    write(db, "restore_rows", db.table("t"), from_=then)
    assert documents() == before


@pytest.mark.parametrize("sql_type", ["varchar(2)[]", "bit(2)", "mood", "int[]", "pair"])
def test_mysql_validates_text(db, sql_type):
    run(db, "; ".join([*TYPES, f"CREATE TABLE t (v {sql_type})"]))
    with serving(db) as server, server.connect("aurora") as connection:
        assert refusal(connection, f"INSERT INTO t VALUES ('{INVALID[sql_type]}')")
    assert db.sql("SELECT * FROM t").to_list() == []


def test_json_has_no_null_character(db, documents):
    write(db, "update", "t", 0, a="\\u0000")
    with pytest.raises(ex.ValueOutOfRange):
        write(db, "update", "t", 0, a={"a": "\\\0"})
    assert documents()[0][1] == r'"\\u0000"'


@pytest.mark.parametrize(
    "check",
    ["(VALUE > 0) NOT VALID", "(VALUE > extract(year FROM now()) - 1e6 AND VALUE > 0)", "(is_listed(VALUE))"],
    ids=["not valid", "varying", "routine"],
)
def test_every_constraint_of_a_domain_binds_new_values(db, check):
    run(
        db, "CREATE TABLE listed AS SELECT 1 n; CREATE FUNCTION is_listed(int) RETURNS bool RETURN $1 IN (TABLE listed)"
    )
    run(db, "CREATE DOMAIN d AS int; CREATE TABLE t (id int PRIMARY KEY, v d)")
    db.sql(f"ALTER DOMAIN d ADD CHECK {check}")
    db.insert_many("t", [(0, 1)])
    for attempt in (
        lambda: db.insert_many("t", [(1, -1)]),
        lambda: db.load("t", pa.table({"id": [1], "v": [-1]})),
        lambda: write(db, "update", "t", 0, v=-1),
    ):
        with pytest.raises(ex.CheckViolation):
            attempt()
    with serving(db) as server, server.connect("aurora") as connection:
        assert refusal(connection, "INSERT INTO t VALUES (1, -1)") == 3819
        assert refusal(connection, "INSERT INTO t SELECT 1, -v FROM t") == 3819
        assert refusal(connection, "UPDATE t SET v = -1") == 3819
        assert refusal(connection, "REPLACE INTO t VALUES (0, 1)") is None
    assert db.sql("SELECT * FROM t").to_list() == [(0, 1)]


@pytest.mark.parametrize("direction", ["NULLS FIRST", "DESC NULLS LAST"])
@pytest.mark.parametrize("reverse", [False, True])
def test_an_index_of_sql_is_read_in_the_order_of_its_enum(typed, table, direction, reverse):
    table("mood", ["ok", "happy", "sad", "happy", "sad", "ok"])
    run(typed, f"CREATE INDEX one ON t (v {'DESC' if 'DESC' in direction else ''}); CREATE INDEX two ON t (w, v)")
    one, two = (typed.table("t").index(name) for name in ("one", "two"))
    first, last = ("happy", "sad") if "DESC" in direction else ("sad", "happy")

    def check(index, condition, order=direction, **bounds):
        expected = selected(typed, f"SELECT id FROM t WHERE {condition} ORDER BY v {order}, id")[
            :: -1 if reverse else 1
        ]
        scan = typed.scan(index, reverse=reverse, **bounds)
        assert ids(scan) == ids(scan.to_dicts()) == expected
        assert ids(scan.limit(3)) == ids(scan.limit(3).to_dicts()) == expected[:3]
        with typed.view() as view:
            assert ids(view.range(index, reverse=reverse, limit=3, **bounds)) == expected[:3]

    check(one, "true")
    check(one, f"v <> '{last}'", lo=first, hi=last)
    check(one, "false", lo=last, hi=first)
    check(one, "v = 'ok'", prefix="ok")
    check(two, "true", "NULLS FIRST", prefix="ok")
    check(two, "v < 'happy'", "NULLS FIRST", lo=("ok", "sad"), hi=("ok", "happy"))
    with pytest.raises(ex.InvalidOption):
        typed.scan(one, lo="angry")


@pytest.mark.parametrize("key", ["v, id", "v, n", "w, v, id"])
@pytest.mark.parametrize("reverse", [False, True])
def test_a_primary_key_is_read_in_the_order_of_its_enum(db, key, reverse):
    # With the numeric column, the primary key is an index.
    run(db, f"{TYPES[0]}; CREATE TABLE t (id int, v mood, w int, n numeric, PRIMARY KEY ({key}))")
    db.insert_many("t", [(at, v, 1, at) for at, v in enumerate(["ok", "happy", "sad", "happy", "sad", "ok"])])
    t, fixed = db.table("t"), (1,) if key.startswith("w") else ()

    def check(condition, **bounds):
        expected = selected(db, f"SELECT id FROM t WHERE {condition} ORDER BY v, id")[:: -1 if reverse else 1]
        with db.view() as view:
            assert ids(view.range(t, reverse=reverse, **bounds)) == expected
            assert ids(view.range(t, reverse=reverse, limit=3, **bounds)) == expected[:3]
        if bounds or reverse:
            scan = db.scan(t, reverse=reverse, **bounds)
            assert ids(scan) == ids(scan.to_dicts()) == expected
            assert ids(scan.limit(3).to_dicts()) == expected[:3]
            assert scan.count() == len(expected)

    check("true", **({"prefix": fixed} if fixed else {}))
    check("v < 'happy'", lo=(*fixed, "sad"), hi=(*fixed, "happy"))
    check("false", lo=(*fixed, "happy"), hi=(*fixed, "sad"))
    check("v = 'ok'", prefix=(*fixed, "ok"))
    if not fixed:
        check("(v, id) >= ('ok', 1)", lo=("ok", 1))


@pytest.mark.parametrize("way", ["insert", "insert_many", "load", "upsert_many"])
def test_a_row_keeps_the_null_of_json_under_a_new_key(db, documents, way):
    t = db.table("t")
    copies = [au.replace(row, id=row.id + 10) for row in list(db.scan(t))[:2]]
    copies.append(au.replace(db.get(t, 0), id=12, a=None))
    if way == "insert":
        for row in copies:
            write(db, way, t, row)
    else:
        getattr(db, way)(t, copies)
    assert documents()[-3:] == [(10, "null", "null", "null"), (11, None, None, "1"), (12, None, "null", "null")]


def test_a_row_keeps_the_null_of_json_in_another_table(db, documents):
    db.sql("CREATE TABLE p (LIKE t) PARTITION BY LIST (id)")
    db.sql("CREATE TABLE rest PARTITION OF p DEFAULT")
    db.insert_many("p", [db.get("t", 0), db.get("t", 1)])
    assert db.sql("SELECT id, a::text, b::text, c::text FROM p ORDER BY id").to_list() == documents()[:2]


class Word(au.Row, key="word"):
    word: str
    other: str


@pytest.mark.parametrize("mode", ["off", "force"])
def test_text_has_the_collation_of_its_database(db, mode):
    db.sql("CREATE DATABASE shop TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'en-US'")
    options = {"indexes": [au.index("by_other", "other")], "database": "shop"}
    db.create_table("words", Word, **options)
    t = db.create_table("words", Word, exist_ok=True, **options)
    words = ["a", "b", "B", "é", "Z"]
    db.insert_many(t, [(word, word) for word in words])
    with db.sql_session(database="shop") as shop:
        assert selected(shop, "SELECT word FROM words ORDER BY word") == words
        shop.sql("""CREATE TABLE more (id int PRIMARY KEY, v varchar(3), t text, c text COLLATE "C", n name)""")
        shop.sql("INSERT INTO more VALUES (1, 'a', 'B', 'a', 'a'), (2, 'B', 'a', 'B', 'B')")

    def found(rows):
        return [row["word"] for row in rows]

    scan = db.scan(t, parallel_query=mode)
    assert found(scan.sort("word").to_dicts()) == found(db.scan(t.index("by_other"))) == words
    assert sorted(found(scan.filter(col("word") < "c").to_dicts())) == ["B", "a", "b"]
    assert scan.agg(low=col("word").min(), high=col("word").max()).to_dicts() == [{"low": "a", "high": "Z"}]
    assert found(scan.select(word=col("word") + "!").sort("word").to_dicts()) == [f"{word}!" for word in words]
    with db.view() as view:
        assert sorted(found(view.range(t, where=col("word") > "c"))) == ["Z", "é"]
    more = db.scan(db.table("more", database="shop"), parallel_query=mode)
    assert ids(more.filter(col("v") < col("t")).to_dicts()) == [1]
    assert [ids(more.sort(name).to_dicts()) for name in "vcn"] == [[1, 2], [2, 1], [2, 1]]


def test_a_new_table_gets_the_default_privileges(db):
    class Ticket(au.Row, key="id"):
        title: str
        id: int = au.auto()

    run(db, "CREATE USER ann; CREATE SCHEMA private; ALTER DEFAULT PRIVILEGES GRANT USAGE ON SEQUENCES TO ann")
    db.sql("ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT, INSERT ON TABLES TO ann")
    db.create_table("tickets", Ticket)
    db.create_table("tickets", Ticket, schema="private")
    db.load("loaded", pa.table({"id": [1]}), key="id")
    with db.sql_session(user="ann") as ann:
        assert selected(ann, "INSERT INTO tickets (title) VALUES ('a') RETURNING id") == [1]
        assert selected(ann, "TABLE loaded") == [1]
    assert selected(db, "SELECT has_table_privilege('ann', 'private.tickets', 'select')") == [False]


def test_a_domain_binds_the_action_of_a_foreign_key(db):
    run(db, "CREATE DOMAIN d AS int; CREATE TABLE p (k int PRIMARY KEY); INSERT INTO p VALUES (1)")
    run(db, "CREATE TABLE c (k d REFERENCES p ON DELETE SET NULL); INSERT INTO c VALUES (1)")
    db.sql("ALTER DOMAIN d ADD CHECK (VALUE IS NOT NULL) NOT VALID")
    with pytest.raises(au.AuroraError, match="violates"):
        write(db, "delete", "p", 1)
    assert selected(db, "TABLE c") == [1]
