"""Schema changes wait only for related ones, and their cost does not follow the size of the catalog."""

import random
from concurrent.futures import ThreadPoolExecutor

import pytest

import aurora_engine as au
from tests.sql.statements import run, state
from tests.support import PATIENCE_S, eventually, size

SETUP = [
    "CREATE SCHEMA s",
    "CREATE ROLE ann",
    "CREATE ROLE bob",
    "CREATE TABLE t (id int PRIMARY KEY, v int)",
    "CREATE VIEW v AS SELECT 1 AS one",
    "CREATE TYPE mood AS ENUM ('sad')",
    "CREATE FUNCTION f() RETURNS int RETURN 1",
    "CREATE FUNCTION noop() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'",
]
TENANT = [
    "CREATE ROLE {0}",
    "CREATE SCHEMA {0} AUTHORIZATION {0}",
    "CREATE TYPE {0}.mood AS ENUM ('sad')",
    "CREATE TABLE {0}.t (id int PRIMARY KEY, m {0}.mood)",
    "CREATE SEQUENCE {0}.numbers OWNED BY {0}.t.id",
    "CREATE FUNCTION {0}.f() RETURNS int RETURN 1",
    "CREATE VIEW {0}.v AS SELECT id, {0}.f() FROM {0}.t",
    "GRANT SELECT ON ALL TABLES IN SCHEMA {0} TO {0}",
]
TRIGGER = "CREATE TRIGGER x AFTER INSERT ON t EXECUTE FUNCTION noop()"


def tenant(name):
    return [statement.format(name) for statement in TENANT]


def session_of(db):
    """A wait that should not happen fails the test, and does not hang it."""
    session = db.sql_session()
    session.sql(f"SET lock_timeout = {int(PATIENCE_S * 1000)}")
    return session


def outcome(session, statement):
    try:
        session.sql(statement)
    except au.AuroraError as error:
        return error.sqlstate
    return None


@pytest.mark.parametrize("level", ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"])
def test_open_transactions_change_unrelated_objects_side_by_side(members, level):
    one, two = map(session_of, members)
    run(one, f"BEGIN ISOLATION LEVEL {level}", *tenant("a"), "CREATE VIEW x AS SELECT 1")
    run(two, "CREATE DATABASE other", "BEGIN", *tenant("b"), "CREATE VIEW y AS SELECT 2", "COMMIT")
    assert run(one, "TABLE x") == [(1,)]
    assert state(two, "TABLE x") == "42P01"
    run(one, "COMMIT")
    assert run(two, "SELECT * FROM x, y") == run(one, "SELECT * FROM x, y") == [(1, 2)]


def test_a_rollback_to_a_savepoint_restores_objects_and_their_plans(members):
    session = session_of(members[0])
    run(session, "BEGIN", "CREATE VIEW v AS SELECT 1", "SAVEPOINT a")
    assert run(session, "CREATE OR REPLACE VIEW v AS SELECT 2", "TABLE v") == [(2,)]
    assert run(session, "ROLLBACK TO a", "TABLE v") == [(1,)]
    assert run(session, "COMMIT", "TABLE v") == [(1,)]


@pytest.mark.parametrize(
    ("first", "second", "expected", "proof"),
    [
        ("DROP SCHEMA s", "CREATE VIEW s.w AS SELECT 1", "3F000", "true"),
        ("CREATE VIEW s.w AS SELECT 1", "DROP SCHEMA s", "2BP01", "true"),
        ("CREATE VIEW s.w AS SELECT 1", "ALTER SCHEMA s RENAME TO z", None, "to_regclass('z.w') IS NOT NULL"),
        ("DROP VIEW v", "CREATE VIEW w AS TABLE v", "42P01", "true"),
        ("CREATE VIEW w AS TABLE v", "DROP VIEW v CASCADE", None, "to_regclass('w') IS NULL"),
        ("DROP FUNCTION f", "CREATE VIEW w AS SELECT f()", "42883", "true"),
        ("CREATE VIEW w AS SELECT f()", "DROP FUNCTION f", "2BP01", "true"),
        ("DROP FUNCTION noop", TRIGGER, "42883", "true"),
        (TRIGGER, "DROP FUNCTION noop", "2BP01", "true"),
        ("CREATE DOMAIN d AS mood", "ALTER TYPE mood ADD VALUE 'glad'", None, "'glad'::d IS NOT NULL"),
        ("CREATE SCHEMA n", "CREATE SCHEMA n", "42P06", "true"),
        ("CREATE EXTENSION citext SCHEMA s", "CREATE EXTENSION citext", "42710", "true"),
        (
            "CREATE SCHEMA n",
            "CREATE SCHEMA IF NOT EXISTS n",
            None,
            "count(*) = 1 FROM pg_namespace WHERE nspname = 'n'",
        ),
        ("GRANT ann TO bob", "GRANT bob TO ann", "0LP01", "true"),
        ("GRANT SELECT ON v TO ann", "DROP ROLE ann", "2BP01", "true"),
        ("DROP ROLE ann", "GRANT ann TO bob", "42704", "true"),
        (
            "ALTER ROLE ann LOGIN",
            "ALTER ROLE ann CREATEDB",
            None,
            "rolcanlogin AND rolcreatedb FROM pg_roles WHERE rolname = 'ann'",
        ),
    ],
)
def test_a_related_change_waits_and_then_sees_the_other(first, second, expected, proof):
    with au.open(memory=True) as db, ThreadPoolExecutor() as pool, session_of(db) as one, session_of(db) as two:
        run(one, *SETUP, "BEGIN", first)
        waiting = pool.submit(outcome, two, second)
        assert eventually(lambda: waiting.done() or run(db, "SELECT 1 FROM pg_locks WHERE NOT granted"))
        assert not waiting.done()
        run(one, "COMMIT")
        assert waiting.result() == expected
        assert run(db, f"SELECT {proof}") == [(True,)]


@pytest.mark.parametrize(
    ("make", "undo", "element", "expected"),
    [
        ("CREATE FUNCTION g() RETURNS int RETURN 1", "DROP FUNCTION g", "CREATE VIEW w AS SELECT public.g()", "42883"),
        ("CREATE VIEW x AS SELECT 1", "DROP VIEW x", "CREATE VIEW w AS TABLE public.x", "42P01"),
        ("CREATE TYPE e AS ENUM ('a')", "DROP TYPE e", "CREATE VIEW w AS SELECT 'a'::public.e", "42704"),
        ("CREATE ROLE eve", "DROP ROLE eve", "GRANT SELECT ON public.v TO eve", "42704"),
        ("ALTER VIEW v RENAME TO x", "ALTER VIEW x RENAME TO v", "GRANT SELECT ON public.x TO ann", "42P01"),
    ],
)
def test_a_change_runs_again_if_it_has_used_something_that_came_and_went(members, make, undo, element, expected):
    def await_the_lock_of(table):
        waits = f"SELECT 1 FROM pg_locks WHERE NOT granted AND relation = '{table}'::regclass"
        assert eventually(lambda: changing.done() or run(db, waits))
        assert not changing.done(), changing.result()

    db = members[1]
    run(db, *SETUP, "CREATE TABLE u (id int)")
    with ThreadPoolExecutor() as pool, session_of(db) as first_gate, session_of(db) as second_gate:
        run(first_gate, "BEGIN", "LOCK t")
        run(second_gate, "BEGIN", "LOCK u")
        statement = f"CREATE SCHEMA n CREATE VIEW a AS TABLE public.t {element} CREATE VIEW b AS TABLE public.u"
        changing = pool.submit(outcome, session_of(members[0]), statement)
        await_the_lock_of("t")
        run(db, make)
        run(first_gate, "COMMIT")
        await_the_lock_of("u")
        run(db, undo)
        run(second_gate, "COMMIT")
        assert changing.result() == expected
    assert run(db, "SELECT to_regnamespace('n'), one FROM v") == [(None, 1)]


def test_racing_changes_leave_no_view_without_what_it_needs(members):
    forms = [
        "CREATE SCHEMA s{0}",
        "CREATE FUNCTION s{0}.f() RETURNS int RETURN 1",
        "CREATE VIEW s{0}.v AS SELECT s{1}.f()",
        "CREATE VIEW s{0}.w AS TABLE s{1}.v",
    ] * 3 + ["DROP SCHEMA s{0} CASCADE", "DROP FUNCTION s{0}.f", "DROP VIEW s{0}.v", "ALTER SCHEMA s{0} RENAME TO s{1}"]

    def race(seed):
        chance = random.Random(seed)
        with session_of(members[seed % 2]) as session:
            return {outcome(session, chance.choice(forms).format(*chance.choices(range(3), k=2))) for _ in range(10)}

    with ThreadPoolExecutor(4) as pool:
        for turn in range(size(quick=8, full=200)):
            states = set().union(*pool.map(race, range(4 * turn, 4 * turn + 4)))
            # Changes of two schemas whose views need each other can deadlock.
            assert states <= {None, "3F000", "42P06", "42P07", "42723", "42883", "42P01", "2BP01", "40P01"}
            views = run(members[0], "SELECT schemaname || '.' || viewname FROM pg_views WHERE schemaname ~ '^s'")
            assert len(views) == len(set(views))
            assert all(run(members[0], f"TABLE {view}") == [(1,)] for (view,) in views)


def test_the_work_of_a_change_does_not_grow_with_the_catalog():
    changes = [
        *tenant("x"),
        "TABLE x.v",
        "ALTER TYPE x.mood ADD VALUE 'glad'",
        "CREATE OR REPLACE FUNCTION x.f() RETURNS int RETURN 2",
        "ALTER TABLE x.t ADD w int, OWNER TO x",
        "CREATE TRIGGER x AFTER INSERT ON x.t EXECUTE FUNCTION noop()",
        "CREATE INDEX ON x.t (w)",
        "GRANT ann TO x",
        "ALTER ROLE x SET work_mem = '8MB'",
        "DROP FUNCTION x.f CASCADE",
        "ALTER SCHEMA x RENAME TO y",
        "DROP SCHEMA y CASCADE",
        "DROP OWNED BY x",
        "DROP ROLE x",
    ]

    def work_of(statement):
        [(before,)] = run(session, "SELECT aurora_stat_catalog_work()")
        return run(session, statement, "SELECT aurora_stat_catalog_work()")[0][0] - before

    def work_after(tenants):
        run(session, *(statement for number in tenants for statement in tenant(f"t{number}")), *changes)
        return {statement: work_of(statement) for statement in changes}

    with au.open(memory=True) as db, db.sql_session() as session:
        run(session, *SETUP)
        few, many = work_after(range(10)), work_after(range(10, size(quick=80, full=500)))
    assert sum(few.values()) > len(changes)
    assert {statement: (few[statement], work) for statement, work in many.items() if work > few[statement] + 10} == {}


@pytest.mark.parametrize("constraint", ["CHECK (v > 0)", "FOREIGN KEY (v) REFERENCES t"])
def test_validation_neither_waits_for_writers_nor_stops_them(members, constraint):
    admin, writer = map(session_of, members)
    validate, is_valid = (
        "ALTER TABLE t VALIDATE CONSTRAINT c",
        "SELECT convalidated FROM pg_constraint WHERE conname = 'c'",
    )
    run(admin, *SETUP, "INSERT INTO t VALUES (1, 1), (2, 0)", f"ALTER TABLE t ADD CONSTRAINT c {constraint} NOT VALID")
    assert state(admin, validate).startswith("23")
    assert run(admin, "BEGIN", "DELETE FROM t WHERE v = 0", validate, is_valid) == [(True,)]
    assert run(admin, "ROLLBACK", is_valid) == [(False,)]
    run(writer, "DELETE FROM t WHERE v = 0", "BEGIN", "INSERT INTO t VALUES (3, 1)")
    run(admin, "BEGIN", validate)
    assert run(writer, "COMMIT", "BEGIN", "INSERT INTO t VALUES (4, 1)", is_valid) == [(False,)]
    run(admin, "COMMIT")
    assert run(writer, "INSERT INTO t VALUES (5, 1)", "COMMIT", is_valid) == [(True,)]


@pytest.mark.parametrize("index", ["(v)", "(abs(v)) WHERE (v > 0)", "(v) INCLUDE (id)"])
def test_a_concurrent_index_is_built_beside_an_open_writer(members, index):
    admin, writer = map(session_of, members)
    run(writer, *SETUP, "INSERT INTO t VALUES (1, 1)", "BEGIN", "INSERT INTO t VALUES (2, 2)")
    run(admin, f"CREATE UNIQUE INDEX CONCURRENTLY i ON t {index}")
    run(writer, "INSERT INTO t VALUES (3, 3)", "COMMIT")
    assert [state(writer, f"INSERT INTO t VALUES (9, {v})") for v in (1, 2, 3)] == ["23505"] * 3
    assert run(writer, "SELECT pg_get_indexdef('i'::regclass)")[0][0].endswith(index)


@pytest.mark.parametrize(
    ("index", "condition"),
    [("(v)", "v = 7"), ("USING gin (tags)", "tags @> '{7}'"), ("USING gist (span)", "span @> 7")],
)
def test_an_open_writer_reads_on_without_an_index_that_is_built_beside_it(members, index, condition):
    admin, writer = map(session_of, members)
    fill = "INSERT INTO q SELECT {}, n, ARRAY[n], int4range(n, n + 1) FROM generate_series({}) n".format
    query = f"SELECT id FROM q WHERE {condition} ORDER BY id"

    def uses_index(session):
        return any("built_beside" in line for (line,) in run(session, f"EXPLAIN {query}"))

    run(
        admin, "CREATE TABLE q (id int PRIMARY KEY, v int, tags int[], span int4range)", fill("n", "1, 1000"), "ANALYZE"
    )
    run(writer, "BEGIN", fill(2000, "7, 7"))
    run(admin, f"CREATE INDEX CONCURRENTLY built_beside ON q {index}")
    # The other session leaves a plan with the index in the shared cache.
    assert (run(admin, query), uses_index(admin)) == ([(7,)], True)
    assert (run(writer, query), uses_index(writer)) == ([(7,), (2000,)], False)
    assert run(writer, fill(3000, "7, 7"), f"DELETE FROM q WHERE {condition} AND id < 9", query) == [(2000,), (3000,)]
    assert (run(writer, "COMMIT", query), uses_index(writer)) == ([(2000,), (3000,)], True)
