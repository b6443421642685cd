"""What the recorded cases cannot show of SQL/JSON and the other expressions of PostgreSQL 16 to 18."""

import pytest

import aurora_engine as au
from tests.sql.schema.test_schema import level
from tests.sql.statements import run, state

SIZE = "JSON_VALUE(body, '$.size' RETURNING int DEFAULT -1 ON ERROR)"


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        yield db


def test_definitions_outlast_a_restart_and_bind_the_python_api(tmp_path):
    with au.open(tmp_path / "db") as db:
        run(
            db,
            """CREATE TABLE t (id int PRIMARY KEY, body text CHECK (body IS JSON OBJECT WITH UNIQUE KEYS),
                size int GENERATED ALWAYS AS (JSON_VALUE(body::jsonb, '$.size' RETURNING int)) STORED)""",
            "CREATE UNIQUE INDEX ON t (JSON_VALUE(body::jsonb, '$.name'))",
            "CREATE VIEW v AS SELECT id, n, tag FROM t, "
            "JSON_TABLE(body::jsonb, '$.tags[*]' COLUMNS (n FOR ORDINALITY, tag text PATH '$'))",
        )
    with au.open(tmp_path / "db") as db:
        with db.transaction() as tx:
            tx.insert("t", {"id": 1, "body": '{"size": 3, "name": "a", "tags": ["x", "y"]}'})
        assert run(db, "SELECT size FROM t") == [(3,)]
        assert run(db, "TABLE v") == [(1, 1, "x"), (1, 2, "y")]
        assert state(db, """INSERT INTO t VALUES (2, '{"name": "a"}')""") == "23505"
        assert state(db, """INSERT INTO t VALUES (2, '{"a": 1, "a": 2}')""") == "23514"


def test_an_index_serves_json_value(db):
    run(
        db,
        "CREATE TABLE t (id int PRIMARY KEY, body jsonb)",
        "INSERT INTO t SELECT n, JSON_OBJECT('size': n RETURNING jsonb) FROM generate_series(1, 2000) n",
        f"CREATE INDEX by_size ON t ({SIZE})",
    )
    query = f"SELECT id FROM t WHERE {SIZE} = 7"
    assert "by_size" in str(run(db, f"EXPLAIN {query}"))
    assert run(db, query) == [(7,)]


@pytest.mark.parametrize(
    "definition",
    [
        "CREATE INDEX ON t ((n + 1_000))",
        "CREATE INDEX ON t (JSON_VALUE(body, '$.a'))",
        "CREATE INDEX ON t (to_bin(n))",
        "ALTER TABLE t ADD CHECK (body IS JSON OBJECT)",
        "ALTER TABLE t ADD u uuid DEFAULT uuidv7()",
    ],
)
def test_a_definition_that_an_older_release_cannot_bind_raises_the_feature_level(tmp_path, definition):
    with au.open(tmp_path / "db") as db:
        run(db, "CREATE TABLE t (n int, body jsonb)", "SELECT JSON_VALUE(body, '$.a') FROM t")
        assert level(tmp_path / "db") < 17
        run(db, definition)
        assert level(tmp_path / "db") == 17


def test_a_stored_value_cannot_depend_on_the_session(db):
    run(db, "CREATE TABLE t (body jsonb, day date GENERATED ALWAYS AS (JSON_VALUE(body, '$' RETURNING date)) STORED)")
    assert run(db, """INSERT INTO t VALUES ('"2020-01-02"') RETURNING day::text""") == [("2020-01-02",)]
    for day in ("today", "01/02/2020"):
        assert state(db, f"""INSERT INTO t VALUES ('"{day}"')""") == "0A000"


def test_the_fault_of_a_domain_with_constraints_is_not_guessed(db):
    run(db, "CREATE DOMAIN positive AS int CHECK (VALUE > 0)")
    assert run(db, "SELECT sql_error_code FROM pg_input_error_info('x', 'positive')") == [("22P02",)]
    assert state(db, "SELECT * FROM pg_input_error_info('-1', 'positive')") == "0A000"
