"""Policies and column privileges on the paths that ``cases/roles`` cannot compare with PostgreSQL."""

import pytest

import aurora_engine as au
from aurora_engine.exceptions import DuplicateKey
from tests.sql.statements import run, state

DENIED = "42501"
IDS = "SELECT id FROM notes ORDER BY id"


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        run(
            db,
            "CREATE USER ann",
            "CREATE TABLE notes (id int PRIMARY KEY, author text, body text UNIQUE)",
            "INSERT INTO notes VALUES (1, 'ann', 'mine'), (2, 'bob', 'secret'), (3, 'ANN', 'other')",
            "GRANT ALL ON notes TO ann",
            "CREATE POLICY own ON notes USING (author = current_user)",
            "ALTER TABLE notes ENABLE ROW LEVEL SECURITY",
        )
        yield db


def test_policies_hold_in_mysql(db):
    ann = db.sql_session(user="ann", dialect="mysql", database="aurora")
    assert len(db.sql(IDS, dialect="mysql").to_list()) == 3
    assert run(ann, IDS) == run(ann, f"{IDS} FOR UPDATE") == [(1,)]
    for statement in (
        "REPLACE INTO notes VALUES (2, 'ann', 'x')",
        "INSERT INTO notes VALUES (2, 'ann', 'x') ON DUPLICATE KEY UPDATE author = 'ann'",
        "INSERT IGNORE INTO notes VALUES (4, 'bob', 'x')",
        "UPDATE notes SET author = 'bob'",
    ):
        assert state(ann, statement) == DENIED, statement
    run(ann, "UPDATE notes SET body = 'x' WHERE id = 2", "DELETE a, b FROM notes a, notes b")
    assert run(db, "SELECT body FROM notes ORDER BY id") == [("secret",), ("other",)]


def test_the_past_is_closed_under_policies(db):
    run(db, "ALTER TABLE notes DISABLE ROW LEVEL SECURITY", "GRANT aurora_read_past TO ann")
    opened, old = db.vdl, db.sql_session(user="ann")
    assert len(run(old, "BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT 1")) == 1
    run(db, "ALTER TABLE notes ENABLE ROW LEVEL SECURITY")
    closed, ann = db.vdl, db.sql_session(user="ann")
    run(db, "DELETE FROM notes")
    assert state(old, IDS) == "40001"
    for lsn in (closed, opened):
        run(ann, f"SET aurora_read_at = '{lsn}'")
        assert state(ann, IDS) == DENIED


def test_a_grant_on_a_column_opens_only_its_past(db):
    run(db, "REVOKE ALL ON notes FROM ann", "GRANT SELECT (id) ON notes TO ann")
    then, ann = db.vdl, db.sql_session(user="ann")
    run(db, "GRANT aurora_read_past TO ann", "ALTER ROLE ann BYPASSRLS")
    assert run(ann, f"SET aurora_read_at = '{then}'", IDS) == [(1,), (2,), (3,)]
    assert state(ann, "SELECT body FROM notes") == DENIED


def test_errors_and_statistics_show_no_values(db):
    ann = db.sql_session(user="ann")
    with pytest.raises(DuplicateKey) as caught:
        run(ann, "INSERT INTO notes VALUES (4, 'ann', 'secret')")
    assert "secret" not in f"{caught.value} {caught.value.details}"
    assert run(db, "ANALYZE notes", "SELECT 1 FROM pg_stats")
    assert run(ann, "SELECT 1 FROM pg_stats") == []


def test_copy_reads_through_policies_and_does_not_write(db, tmp_path):
    run(db, "GRANT pg_read_server_files, pg_write_server_files TO ann")
    session, file = db.sql_session(), tmp_path / "rows"
    run(session, "SET ROLE ann", f"COPY notes (id) TO '{file}'")
    assert file.read_text() == "1\n"
    assert state(session, f"COPY notes (id) FROM '{file}'") == "0A000"


@pytest.mark.parametrize("paths", ["off", "on", "force"])
def test_a_function_sees_no_hidden_row(db, paths):
    seen = set()
    db.create_function("peek", lambda body: seen.add(body) or body, returns=str, deterministic=True)
    run(
        db,
        "CREATE TABLE shares AS SELECT 1 AS note",
        "GRANT SELECT ON shares TO ann",
        "ALTER POLICY own ON notes USING (EXISTS (SELECT FROM shares WHERE note + 0 = id + 0))",
    )
    run(
        db.sql_session(),
        f"SET aurora_access_paths = {paths}",
        "SET ROLE ann",
        "SELECT FROM notes WHERE peek(body) > ''",
        "SELECT FROM (SELECT peek(body) AS p FROM notes) s WHERE p > ''",
        "SELECT FROM notes a JOIN notes b ON peek(a.body) = peek(b.body)",
        "SELECT FROM shares LEFT JOIN notes ON peek(body) > ''",
        "SELECT FROM notes, LATERAL peek(body)",
        "SELECT FROM notes WHERE EXISTS (SELECT FROM shares WHERE peek(body) > '')",
        "SELECT FROM shares WHERE note::text IN (SELECT peek(body) FROM notes)",
        "SELECT max(peek(body)) FROM notes GROUP BY body HAVING peek(body) > ''",
        "SELECT FROM notes ORDER BY peek(body) LIMIT 1 FOR UPDATE",
        "UPDATE notes SET body = peek(body) WHERE id = 2 AND peek(body) > ''",
        "MERGE INTO notes USING shares ON peek(body) = '' WHEN MATCHED THEN DELETE",
        "DELETE FROM notes WHERE peek(body) = ''",
    )
    assert seen == {"mine"}


def test_a_key_is_searched_below_a_policy(db):
    run(
        db,
        "CREATE SEQUENCE calls",
        "GRANT ALL ON calls TO ann",
        "INSERT INTO notes SELECT n, 'ann', n FROM generate_series(4, 200) n",
        "ALTER POLICY own ON notes USING (nextval('calls') > 0)",
    )
    ann = db.sql_session(user="ann")
    assert run(ann, "SELECT id FROM notes WHERE id = 9 AND body LIKE '9%'") == [(9,)]
    assert run(ann, "SELECT currval('calls')") == [(1,)]


def test_a_cached_plan_follows_memberships(db):
    run(db, "CREATE ROLE staff", "CREATE POLICY every ON notes TO staff USING (true)", "GRANT staff TO ann")
    ann = db.sql_session(user="ann")
    assert len(run(ann, IDS)) == 3
    run(db, "REVOKE staff FROM ann")
    assert run(ann, IDS) == [(1,)]


def test_a_copied_database_has_its_own_policies_and_functions(db):
    run(db, "CREATE DATABASE model")
    with db.sql_session(database="model") as model:
        run(
            model,
            "CREATE FUNCTION same(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN n; END'",
            "CREATE TABLE shown AS SELECT 1 AS n",
            "CREATE TABLE t (n int DEFAULT same(2))",
            "CREATE UNIQUE INDEX ON t (same(n))",
            "CREATE POLICY p ON t USING (same(n) IN (TABLE shown))",
            "ALTER TABLE t ENABLE ROW LEVEL SECURITY",
            "GRANT ALL ON t, shown TO ann",
        )
    run(db, "CREATE DATABASE draft TEMPLATE model", "DROP DATABASE model", "ALTER DATABASE draft RENAME TO copied")
    ann = db.sql_session(user="ann", database="copied")
    insert = "INSERT INTO t DEFAULT VALUES ON CONFLICT (same(n)) DO NOTHING RETURNING n"
    assert state(ann, insert) == DENIED
    assert run(ann, "UPDATE shown SET n = 2", insert) == [(2,)]
