"""``create_function``, and stored functions under the writes of the Python API."""

import datetime as dt
from decimal import Decimal

import pyarrow as pa
import pyarrow.compute as pc
import pytest

import aurora_engine as au
from aurora_engine.exceptions import CheckViolation, DuplicateKey
from tests.sql.statements import run, state


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        yield db


def double(n: int) -> int:
    return 2 * n


def test_annotations_give_the_types(db):
    def describe(price: Decimal, day: dt.date, tags: list[str], note: str | None = "none") -> dict:
        return {"price": str(price), "year": day.year, "tags": tags, "note": note}

    db.create_function("Describe", describe)
    result = db.sql("SELECT describe(1.50, '2020-01-02', '{a}'), describe(1, '2020-01-02', '{}', NULL) -> 'note'")
    assert result.types == ["jsonb", "jsonb"]
    assert result.to_list() == [({"price": "1.50", "year": 2020, "tags": ["a"], "note": "none"}, None)]
    assert run(db, "SELECT describe(NULL, '2020-01-02', '{}') IS NULL") == [(True,)]
    assert state(db, "SELECT describe(true)") == "42883"


def test_types_can_be_given_instead(db):
    db.create_function("shown", lambda *values: repr(values), returns=str)
    db.create_function("md5", max, parameters=[str, str], returns="varchar")
    assert run(db, "SELECT shown(), shown(1, 'a'), md5('a', 'b')") == [("()", "(1, 'a')", "b")]
    with pytest.raises(au.AuroraError, match="returns"):
        db.create_function("untyped", lambda n: n)


def test_cached_plans_follow_a_replaced_or_removed_function(db):
    session = db.sql_session()
    db.create_function("f", double)
    assert run(session, "PREPARE p AS SELECT f(4)", "EXECUTE p") == run(db, "SELECT f(4)") == [(8,)]
    db.create_function("f", lambda n: -n, returns=int)
    assert run(session, "EXECUTE p") == run(db, "SELECT f(4)") == [(-4,)]
    assert [db.remove_function("f"), db.remove_function("f")] == [True, False]
    assert state(db, "SELECT f(4)") == "42883"


def test_a_batch_function_gets_many_rows_at_once(db):
    sizes = []

    def triple(values: pa.Int64Array) -> pa.Int64Array:
        sizes.append(len(values))
        return pc.multiply(values, 3)

    db.create_function("triple", triple)
    run(db, "CREATE TABLE t AS SELECT nullif(n, 7) AS n FROM generate_series(1, 3000) n")
    for query in (
        "SELECT n, {0}({0}(n)) + 1 FROM t ORDER BY n",
        "SELECT count(*), sum({0}(n)) FROM t WHERE n > 5 AND {0}(n) % 2 = 0",
        "SELECT m, {0}(n + m) FROM t, generate_series(n, n + 2) m ORDER BY 1, 2",
    ):
        sizes.clear()
        assert run(db, query.format("triple")) == run(db, query.format("3 * "))
        assert len(sizes) <= 5
    assert run(db, "UPDATE t SET n = triple(n) WHERE n = 1 RETURNING n") == [(3,)]
    db.create_function("short", lambda values: values[1:], returns=int, batch=True)
    assert state(db, "SELECT short(n) FROM t") == "38000"


def test_an_exception_fails_the_statement_and_is_its_cause(db):
    def interrupt() -> int:
        raise KeyboardInterrupt

    db.create_function("inverse", lambda n: 1 // n, returns=int)
    db.create_function("wrong", lambda: b"", returns=int)
    db.create_function("interrupt", interrupt)
    run(db, "CREATE TABLE t (n int)")
    with pytest.raises(au.AuroraError) as caught:
        run(db, "INSERT INTO t VALUES (inverse(1)), (inverse(0))")
    assert (caught.value.sqlstate, type(caught.value.__cause__)) == ("38000", ZeroDivisionError)
    assert run(db, "SELECT * FROM t") == []
    assert state(db, "SELECT wrong()") == "42804"
    with pytest.raises(KeyboardInterrupt):
        run(db, "SELECT interrupt()")


@pytest.mark.parametrize("result", ["text", b"", 1 << 70, [1], [], {}, object()], ids=lambda of: type(of).__name__)
def test_the_error_for_a_wrong_result_names_the_function(db, result):
    db.create_function("wrong", lambda: result, returns=int)
    with pytest.raises(au.AuroraError, match="Python function wrong"):
        run(db, "SELECT wrong()")


def test_a_function_can_run_statements(db):
    db.create_function("f", lambda n: n and n + db.sql("SELECT f($1)", [n - 1]).to_list()[0][0], returns=int)
    assert run(db, "SELECT f(4)") == [(10,)]


def test_stored_definitions_and_other_handles_cannot_use_it(tmp_path):
    with au.open(tmp_path, shared=True) as db, au.open(tmp_path, shared=True) as other:
        db.create_function("f", double, deterministic=True)
        assert run(db, "CREATE TABLE t AS SELECT f(1) AS n", "TABLE t") == [(2,)]
        for statement in (
            "CREATE VIEW v AS SELECT f(1)",
            "CREATE MATERIALIZED VIEW v AS SELECT f(1)",
            "CREATE INDEX ON t (f(n))",
            "ALTER TABLE t ALTER n SET DEFAULT f(1)",
            "ALTER TABLE t ADD CHECK (f(n) > 0)",
            "CREATE POLICY p ON t USING (f(n) > 0)",
            "CREATE FUNCTION g() RETURNS bigint RETURN f(1)",
            "DO 'BEGIN PERFORM f(1); END'",
        ):
            assert state(db, statement) == "42883", statement
        assert state(other, "SELECT f(1)") == "42883"
        run(db, "CREATE USER ann")
        assert state(db.sql_session(user="ann"), "SELECT f(1)") == "42501"


def test_python_writes_compute_stored_functions_after_a_restart(tmp_path):
    body = "RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RETURN {}; END$$"
    with au.open(tmp_path) as db:
        run(
            db,
            "CREATE FUNCTION tidy(text) " + body.format("lower($1)"),
            "CREATE FUNCTION key_of(text) " + body.format("tidy($1)"),
            "CREATE TABLE t (id int PRIMARY KEY, a text DEFAULT tidy('X') CHECK (tidy(a) <> 'no'))",
            "CREATE UNIQUE INDEX ON t (key_of(a))",
            "COMMENT ON FUNCTION tidy IS 'a change that the index need not follow'",
        )
    with au.open(tmp_path) as db:
        db.insert_many("t", [{"id": 1}])
        with pytest.raises(DuplicateKey):
            db.insert_many("t", [{"id": 2, "a": "X"}])
        with pytest.raises(CheckViolation):
            db.insert_many("t", [{"id": 2, "a": "NO"}])
        run(db, "CREATE OR REPLACE FUNCTION tidy(text) " + body.format("$1 || '!'"))
        db.insert_many("t", [{"id": 2}])
        session, query = db.sql_session(), "SELECT a FROM t WHERE key_of(a) IN ('x!', 'X!!') ORDER BY a DESC"
        assert run(session, "SET aurora_access_paths = force", query) == [("x",), ("X!",)]
        assert "t_key_of_idx" in str(run(session, f"EXPLAIN {query}"))


def test_a_default_of_copy_sees_the_earlier_rows(db, tmp_path):
    (tmp_path / "names").write_text("a\nb\n")
    run(
        db,
        "CREATE TABLE t (id int, name text)",
        "CREATE FUNCTION next_id() RETURNS int LANGUAGE sql AS 'SELECT count(*) + 1 FROM t'",
        "ALTER TABLE t ALTER id SET DEFAULT next_id()",
        f"COPY t (name) FROM '{tmp_path}/names'",
    )
    assert run(db, "SELECT * FROM t ORDER BY name") == [(1, "a"), (2, "b")]


def test_a_check_that_reads_a_table_holds_for_every_interface(tmp_path):
    (tmp_path / "rows").write_text("2\t9\n")
    with au.open(tmp_path / "db") as db:
        run(
            db,
            "CREATE TABLE sizes AS SELECT 1 AS size",
            "CREATE FUNCTION known(int) RETURNS bool STABLE LANGUAGE sql AS 'SELECT $1 IN (TABLE sizes)'",
            "CREATE TABLE t (id int PRIMARY KEY, size int CHECK (known(size)))",
        )
        db.sql("ALTER TABLE t MODIFY id bigint", dialect="mysql")
    with au.open(tmp_path / "db") as db:
        db.insert_many("t", [(1, 1)])
        for write in (
            lambda: db.insert_many("t", [(2, 9)]),
            lambda: db.load("t", [(2, 9)]),
            lambda: db.sql(f"COPY t FROM '{tmp_path}/rows'"),
            lambda: db.sql("UPDATE t SET size = 9", dialect="mysql"),
            lambda: db.sql("INSERT INTO t SELECT 2, 9 FROM sizes", dialect="mysql"),
        ):
            with pytest.raises(au.AuroraError, match="t_size_check"):
                write()
        assert run(db, "TABLE t") == [(1, 1)]
