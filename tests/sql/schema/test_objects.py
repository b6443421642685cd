"""Databases, schemas, views, sequences and enums, beside other sessions, the Python API and the past."""

from concurrent import futures
from concurrent.futures import ThreadPoolExecutor

import pytest

import aurora_engine as au
from aurora_engine import dbapi
from tests.compat.releases import FORMAT_4, unpack
from tests.sql.statements import run, state
from tests.support import eventually


def create_all(source):
    run(
        source,
        "CREATE SCHEMA s",
        "CREATE TYPE s.mood AS ENUM ('sad', 'ok')",
        "CREATE SEQUENCE s.numbers INCREMENT 10",
        "CREATE TABLE s.t (id bigint PRIMARY KEY DEFAULT nextval('s.numbers'), feel s.mood)",
        "CREATE VIEW s.best AS SELECT max(feel) FROM s.t",
        "COMMENT ON VIEW s.best IS 'first'",
        "INSERT INTO s.t (feel) VALUES ('sad'), ('ok')",
    )


BEST = "SELECT *, obj_description('s.best'::regclass) FROM s.best"
CHANGES = (
    "ALTER TYPE s.mood ADD VALUE 'glad'",
    "INSERT INTO s.t (feel) VALUES ('glad')",
    "COMMENT ON VIEW s.best IS 'second'",
)


def test_others_see_objects_from_their_commit_on(members):
    db, other = members
    with db.transaction() as tx:
        create_all(tx)
        assert state(other, BEST) == "42P01"
    assert run(other, BEST) == [("ok", "first")]
    with db.sql_session() as session:
        run(session, "BEGIN", *CHANGES, "CREATE OR REPLACE VIEW s.best AS SELECT min(feel) AS max FROM s.t")
        assert (run(session, BEST), run(other, BEST)) == ([("sad", "second")], [("ok", "first")])
        run(session, "ROLLBACK", *CHANGES)
    assert run(other, BEST) == [("glad", "second")]
    run(db, "DROP SCHEMA s CASCADE")
    assert (state(other, BEST), other.tables()) == ("42P01", [])


def test_views_clones_backtracks_and_restarts_keep_objects(cluster_dir):
    with au.open(cluster_dir) as db:
        create_all(db)
        before = db.vdl
        assert run(db, *CHANGES, BEST) == [("glad", "second")]
        with db.view(at=before) as view, db.clone(memory=True, at=before) as clone:
            assert run(view, BEST) == run(clone, BEST) == [("ok", "first")]
            assert run(clone, "INSERT INTO s.t DEFAULT VALUES RETURNING id > 11") == [(True,)]
        db.backtrack(before)
        # The new state has the same version numbers as the abandoned one.
        assert run(db, "ALTER TYPE s.mood ADD VALUE 'grim'", "COMMENT ON VIEW s.best IS 'x'", BEST) == [("ok", "x")]
        [(last,)] = run(db, "SELECT nextval('s.numbers')")
    with au.open(cluster_dir) as db:
        expected = [(["sad", "ok", "grim"], last + 10)]
        assert run(db, "SELECT enum_range(NULL::s.mood), nextval('s.numbers')") == expected


def create_sample(db):
    """What the stored sample has. It uses each section of a table's definition that SQL has added."""
    create_all(db)
    run(
        db,
        "CREATE TABLE parent (id serial PRIMARY KEY, code text UNIQUE, n int UNIQUE DEFERRABLE)",
        "CREATE TABLE child (code text REFERENCES parent (code) ON UPDATE CASCADE, open boolean)",
        "CREATE UNIQUE INDEX ON child (code) WHERE open",
        "INSERT INTO parent (code, n) VALUES (repeat('a', 2000), 1), ('b', 2)",
        "INSERT INTO child VALUES ('b', true), ('b', false)",
        "ALTER TABLE parent ALTER id TYPE bigint",
    )


def test_a_stored_view_may_take_a_starred_table_for_one_value(tmp_path):
    with au.open(unpack(FORMAT_4, "whole_rows", tmp_path), create=False) as db:
        assert run(db, "SELECT * FROM whole") == [(1, True, '("(1,x)")')]
        # The view has this comparison. The query around it keeps the present meaning.
        assert state(db, "SELECT ROW(t.*, 1) IS DISTINCT FROM ROW(NULL, 2) FROM whole, pairs t") == "42601"


@pytest.mark.parametrize("is_stored", [True, False])
def test_stored_objects_are_still_read(tmp_path, is_stored):
    path = unpack(FORMAT_4, "objects", tmp_path) if is_stored else tmp_path / "new"
    if not is_stored:
        with au.open(path) as db:
            create_sample(db)
    with au.verify(path, progress=False) as report:
        assert report.ok, report
    with au.open(path, create=False) as db:
        assert run(db, BEST) == [("ok", "first")]
        assert run(db, "SELECT nextval('s.numbers'), id FROM parent WHERE code = repeat('a', 2000)") == [(21, 1)]
        assert run(db, "UPDATE parent SET n = 3 - n, code = upper(code)", "SELECT code FROM child") == [("B",)] * 2
        assert state(db, "UPDATE child SET open = true") == "23505"


def test_a_sequence_gives_no_value_twice(members):
    run(members[0], "CREATE SEQUENCE n INCREMENT -3")
    draw = "SELECT nextval('n') FROM generate_series(1, 700)"
    with ThreadPoolExecutor(4) as pool:
        values = [value for rows in pool.map(lambda db: run(db, draw), members * 4) for (value,) in rows]
    assert (len(set(values)), {value % 3 for value in values}) == (5600, {2})
    run(members[0], "SELECT setval('n', -100000)")
    assert run(members[1], "SELECT nextval('n')") == [(-100003,)]


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("CREATE TABLE s.more (id int)", "DROP SCHEMA s CASCADE"),
        ("CREATE TABLE more (feel s.mood)", "DROP TYPE s.mood CASCADE"),
        ("CREATE TABLE more (feel s.mood)", "ALTER TYPE s.mood ADD VALUE 'glad'"),
        ("CREATE TABLE more (id int DEFAULT nextval('s.numbers'))", "DROP SEQUENCE s.numbers CASCADE"),
        ("CREATE VIEW more AS SELECT id FROM s.t", "ALTER TABLE s.t DROP id"),
        ("CREATE VIEW more AS SELECT 1", "CREATE TABLE more (id int)"),
        ("SELECT nextval('s.numbers')", "ALTER SEQUENCE s.numbers RESTART"),
    ],
)
def test_changes_that_depend_on_each_other_take_turns(db, first, second):
    create_all(db)
    with db.sql_session() as one, db.sql_session() as other:
        for session, held, waiting, blocked in [(one, first, other, second), (other, second, one, first)]:
            run(waiting, "SET lock_timeout = 20")
            run(session, "BEGIN", held)
            assert state(waiting, blocked) == "55P03"
            run(session, "ROLLBACK")


def test_an_old_snapshot_draws_from_the_newest_sequence(members):
    db, other = members
    run(db, "CREATE SEQUENCE n")
    with db.transaction() as tx:
        run(tx, "SELECT 1")
        run(other, "ALTER SEQUENCE n RESTART 10 INCREMENT 2")
        assert run(tx, "SELECT nextval('n'), nextval('n')") == [(10, 12)]


def test_nextval_does_not_move_the_snapshot_of_its_statement(db):
    run(db, "CREATE SEQUENCE n", "CREATE SEQUENCE started", "CREATE TABLE t AS SELECT 1 AS v")
    with db.sql_session() as session, ThreadPoolExecutor(1) as pool:
        run(session, "BEGIN", "ALTER SEQUENCE n RESTART 10", "UPDATE t SET v = 2")
        waiting = pool.submit(run, db, "SELECT nextval('started'), nextval('n'), (SELECT v FROM t)")
        assert eventually(lambda: run(db, "SELECT is_called FROM started") == [(True,)])
        run(session, "COMMIT")
        assert waiting.result() == [(1, 10, 1)]


def test_databases_are_apart(members):
    db, other = members
    run(db, "CREATE DATABASE shop", "CREATE TABLE t AS SELECT 'default' AS place")
    assert state(db, "CREATE DATABASE shop") == "42P04"
    with other.sql_session(database="shop") as shop:
        assert state(shop, "TABLE t") == "42P01"
        run(shop, "CREATE TABLE t AS SELECT current_database()::text AS place", "CREATE VIEW v AS SELECT * FROM t")
        assert (run(shop, "RESET ALL", "TABLE t"), run(other, "TABLE t")) == ([("shop",)], [("default",)])
        assert run(shop, "SELECT table_catalog, table_name FROM information_schema.views WHERE table_name = 'v'") == [
            ("shop", "v")
        ]
        assert (state(shop, "TABLE aurora.public.t"), state(shop, "DROP DATABASE shop")) == ("0A000", "55006")
        run(db, "ALTER DATABASE shop RENAME TO store")
        assert state(shop, "TABLE t") == "3D000"
    with dbapi.connect(other, dbname="store") as store:
        assert store.execute("TABLE store.public.v").fetchall() == [("shop",)]
    assert run(db, "DROP DATABASE store", "SELECT datname FROM pg_database") == [("aurora",), ("postgres",)]
    assert db.tables() == ["t"]
    with pytest.raises(dbapi.ProgrammingError, match='database "store" does not exist'):
        dbapi.connect(db, dbname="store")


def test_the_python_api_fills_defaults_from_sequences_and_reads_labels(db):
    create_all(db)
    with db.transaction() as tx:
        tx.insert("aurora.sql.aurora.s.t", {"feel": "sad"})
    assert {row.id: row.feel for row in db.scan("aurora.sql.aurora.s.t")} == {1: "sad", 11: "ok", 21: "sad"}


def test_an_index_finds_equal_labels_and_a_sort_on_disk_keeps_their_order(db):
    run(
        db,
        "CREATE TYPE size AS ENUM ('small', 'medium', 'large')",
        "CREATE TABLE t (id int, size size, PRIMARY KEY (size, id))",
        "INSERT INTO t SELECT n, (enum_range(NULL::size))[n % 3 + 1] FROM generate_series(1, 3000) n",
    )
    assert "Key Lookup" in str(run(db, "EXPLAIN SELECT * FROM t WHERE size = 'large' AND id = 2"))
    with db.sql_session() as session:
        rows = run(session, "SET aurora_query_memory = '64kB'", "SELECT size FROM t ORDER BY size, id")
    assert rows == [(size,) for size in ("small", "medium", "large") for _ in range(1000)]


def test_the_catalog_describes_tables_of_the_python_api(db):
    class Item(au.Row, key="id"):
        name: str
        stock: int | None = 7
        id: int = au.auto()

    name = "My.Items" + "x" * 92
    items = db.create_table(name, Item)
    db.add_check(items, "stocked", au.col("stock") >= 0)
    db.create_index(items, "by_name", "name", unique=True)
    columns = f"SELECT column_name, data_type, is_nullable FROM information_schema.columns WHERE table_name = '{name}'"
    assert run(db, columns) == [("name", "text", "NO"), ("stock", "bigint", "YES"), ("id", "bigint", "NO")]
    assert run(db, "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid <> 0 ORDER BY 1") == [
        ("CHECK ((stock >= 0))",),
        ("NOT NULL id",),
        ("NOT NULL name",),
        ("PRIMARY KEY (id)",),
    ]
    assert run(db, "SELECT pg_get_indexdef('by_name'::regclass)") == [
        (f'CREATE UNIQUE INDEX by_name ON public."{name}" USING btree (name)',)
    ]
    assert run(db, f"""SELECT nextval(pg_get_serial_sequence('"{name}"', 'id'))""") == [(1,)]


def test_the_catalog_survives_a_constraint_on_a_hidden_key(db):
    run(db, "CREATE TABLE t ()")
    db.add_check("t", "numbered", au.col("rowid") > 0)
    assert run(db, "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid <> 0") == [
        ("CHECK ((rowid > 0))",)
    ]
    assert run(db, "SELECT column_name FROM information_schema.constraint_column_usage") == [(None,)]


def test_a_name_cannot_reach_an_internal_table(db):
    run(db, "CREATE SCHEMA s", "CREATE TABLE s.t (id int)")
    for name in ("aurora.internal.objects", "aurora.sql.aurora.s.t", "aurora.tables"):
        assert state(db, f'TABLE "{name}"') == state(db, f'DROP TABLE "{name}"') == "42P01"
    assert state(db, "DELETE FROM pg_class") == state(db, "CREATE TABLE information_schema.t (id int)") == "42501"


def test_views_cannot_multiply_without_limit(db):
    run(db, "CREATE VIEW v0 AS SELECT 1 AS n")
    run(db, *(f"CREATE VIEW v{n + 1} AS SELECT a.n FROM v{n} a, v{n} b" for n in range(7)))
    assert state(db, "SELECT FROM v7 a, v7 b") == "54001"


def after_wait(db, first, second):
    """Runs `second` while a transaction with `first` is open, and commits that. Returns the SQLSTATE of `second`."""

    def wait():
        try:
            session.sql(second)
        except au.AuroraError as error:
            return error.sqlstate

    with db.sql_session() as holder, db.sql_session() as session, ThreadPoolExecutor(1) as pool:
        run(holder, "BEGIN", first)
        run(session, "SET lock_timeout = 1")
        assert wait() == "55P03"
        run(session, "RESET lock_timeout")
        waiting = pool.submit(wait)
        # The outcome is the same if the commit comes first. This only makes the wait likely.
        futures.wait([waiting], timeout=0.2)
        holder.sql("COMMIT")
        return waiting.result()


@pytest.mark.parametrize(
    ("first", "second", "sqlstate"),
    [
        ("DROP SEQUENCE s.numbers CASCADE", "CREATE TABLE u (a int DEFAULT nextval('s.numbers'))", "42P01"),
        ("DROP TYPE s.mood CASCADE", "CREATE TABLE u AS SELECT 'ok'::s.mood", "42704"),
        ("CREATE SEQUENCE s.v", "CREATE INDEX v ON s.t (feel)", "42P07"),
        ("CREATE INDEX v ON s.t (feel)", "CREATE VIEW s.v AS SELECT 1", "42P07"),
        ("ALTER TABLE s.t RENAME TO u", "ALTER TYPE s.mood ADD VALUE 'glad'", None),
        ("ALTER TABLE s.t RENAME TO u", "ALTER SCHEMA s RENAME TO r", None),
    ],
)
def test_a_statement_looks_again_after_a_wait(db, first, second, sqlstate):
    create_all(db)
    assert after_wait(db, first, second) == sqlstate


def test_a_table_from_a_query_gets_the_enum_that_it_has_waited_for(db):
    create_all(db)
    after_wait(db, "ALTER TYPE s.mood ADD VALUE 'low' BEFORE 'sad'", "CREATE TABLE u AS SELECT 'sad'::s.mood")
    assert run(db, "ALTER TYPE s.mood RENAME VALUE 'ok' TO 'fine'", "TABLE u") == [("sad",)]


def test_a_generated_name_avoids_one_that_is_being_taken(db):
    after_wait(db, "CREATE SEQUENCE t_a_seq", "CREATE TABLE t (a serial)")
    assert run(db, "SELECT pg_get_serial_sequence('t', 'a')") == [("public.t_a_seq1",)]


def test_a_new_type_never_drops_an_index_whose_name_is_ambiguous(db):
    run(db, "CREATE TABLE a (n int)", "CREATE TABLE b (n int)", "CREATE UNIQUE INDEX ix ON b (n) WHERE n > 0")
    db.rename_table("a", "ix")
    assert state(db, "ALTER TABLE b ALTER n TYPE numeric(12, 2)") == "42P07"
    assert state(db, "INSERT INTO b VALUES (1), (1)") == "23505"


def test_the_python_api_cannot_hide_a_view_or_a_sequence(db):
    run(db, "CREATE TABLE t (a int)", "CREATE VIEW v AS SELECT 1", "CREATE SEQUENCE q")
    with pytest.raises(au.exceptions.SchemaError, match="view"):
        db.create_table("v", db.table("t").schema, key="a")
    with db.transaction() as tx, pytest.raises(au.exceptions.SchemaError, match="sequence"):
        tx.schema.rename_table("t", "q")


def test_an_invalid_default_is_refused(db):
    run(db, "CREATE TABLE t (id int, every interval)")
    with pytest.raises(au.exceptions.ValueOutOfRange, match="expected interval"):
        db.set_default("t", "every", "often")
    assert run(db, "INSERT INTO t VALUES (1) RETURNING every") == [(None,)]


@pytest.mark.parametrize("literal", ["CAST('q' AS regclass)", "'q'::pg_catalog.regclass"])
def test_a_default_keeps_its_sequence_however_it_names_it(db, literal):
    run(db, "CREATE SEQUENCE q", f"CREATE TABLE t (a int DEFAULT nextval({literal}))", "ALTER SEQUENCE q RENAME TO r")
    assert state(db, "DROP SEQUENCE r") == "2BP01"
    assert run(db, "INSERT INTO t DEFAULT VALUES RETURNING a") == [(1,)]


def test_a_label_in_the_array_of_a_view_is_renamed(db):
    create_all(db)
    db.sql("CREATE VIEW v AS SELECT id FROM s.t WHERE feel = ANY('{sad}')")
    assert "'{low}'" in run(db, "ALTER TYPE s.mood RENAME VALUE 'sad' TO 'low'", "SELECT pg_get_viewdef('v')")[0][0]


def test_members_take_turns_in_a_short_sequence(members):
    db, other = members
    db.sql("CREATE SEQUENCE q MAXVALUE 3 CYCLE")
    assert [run(member, "SELECT nextval('q')")[0][0] for member in (db, other, other, db)] == [1, 2, 3, 1]


def test_setval_reaches_an_open_transaction_of_another_member(members):
    for db, other in (members, members[::-1]):
        run(db, "DROP SEQUENCE IF EXISTS q", "CREATE SEQUENCE q")
        with other.transaction() as tx:
            assert run(tx, "SELECT nextval('q')") == [(1,)]
            db.sql("SELECT setval('q', 1)").to_list()
            assert run(tx, "SELECT nextval('q')") != run(db, "SELECT nextval('q')")


def test_a_smaller_increment_repeats_no_value(db):
    run(db, "CREATE SEQUENCE q INCREMENT 10", "SELECT setval('q', 22, false)", "ALTER SEQUENCE q INCREMENT 9")
    assert run(db, "SELECT nextval('q'), nextval('q')") == [(22, 31)]
