"""Who may read the past, through ``aurora_read_at`` and old snapshots."""

import pytest
from psycopg.errors import InsufficientPrivilege

import aurora_engine as au
from tests.compat.releases import FORMAT_4, unpack
from tests.server.running import serving
from tests.sql.statements import run, state

DENIED = "42501"
COUNT = "SELECT count(*) FROM t"


def create_sample(db):
    run(
        db,
        "CREATE USER ann",
        "CREATE USER bob",
        "CREATE ROLE readers",
        "GRANT CREATE ON SCHEMA public TO PUBLIC",
        "CREATE TABLE t (id int PRIMARY KEY, n int, secret text)",
        "CREATE INDEX ON t (secret)",
        "INSERT INTO t VALUES (1, 7, 'erased')",
    )


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        create_sample(db)
        yield db


def after(db, *statements, dialect=None):
    """The LSN after these statements."""
    with db.sql_session(dialect=dialect, database="aurora") as session:
        run(session, *statements, "SELECT 1")
    return db.vdl


def read(db, user, lsn, *statements, dialect=None):
    """The rows of the last statement at an LSN, or the SQLSTATE."""
    with db.sql_session(user=user, dialect=dialect, database="aurora") as session:
        try:
            return run(session, f"SET aurora_read_at = '{lsn}'", *statements)
        except au.AuroraError as error:
            return error.sqlstate


@pytest.mark.parametrize("reader", [None, "mysql"])
@pytest.mark.parametrize(
    ("dialect", "grant", "revoke"),
    [
        (None, "GRANT SELECT ON t TO ann", "REVOKE SELECT ON t FROM ann"),
        (None, "GRANT ALL ON ALL TABLES IN SCHEMA public TO PUBLIC", "REVOKE ALL ON t FROM PUBLIC"),
        (None, "GRANT pg_read_all_data TO ann", "REVOKE pg_read_all_data FROM ann"),
        ("mysql", "GRANT SELECT ON t TO ann", "REVOKE SELECT ON t FROM ann"),
        ("mysql", "GRANT SELECT ON aurora.* TO ann", "REVOKE SELECT ON aurora.* FROM ann"),
        ("mysql", "GRANT SELECT ON *.* TO ann", "REVOKE SELECT ON *.* FROM ann"),
    ],
)
def test_a_reader_needs_both_select_and_the_predefined_role(db, reader, dialect, grant, revoke):
    points = [db.vdl, after(db, grant, dialect=dialect)]
    run(db, "DELETE FROM t")
    for change, changing, expected in [
        ("SELECT 1", None, DENIED),
        ("GRANT aurora_read_past TO ann", None, [(1,)]),
        (revoke, dialect, DENIED),
    ]:
        after(db, change, dialect=changing)
        assert [read(db, "ann", lsn, COUNT, dialect=reader) for lsn in points] == [expected] * 2


def test_mysql_counts_the_role_while_it_is_active(db):
    granted = after(db, "GRANT SELECT ON t TO ann", "GRANT aurora_read_past TO ann", dialect="mysql")
    assert read(db, "ann", granted, COUNT, dialect="mysql") == DENIED
    assert read(db, "ann", granted, "SET ROLE aurora_read_past", COUNT, dialect="mysql") == [(1,)]


def test_both_the_login_and_the_role_that_is_set_must_qualify(db):
    lsn = after(db, "GRANT SELECT ON t TO readers", "GRANT readers TO ann, bob", "GRANT aurora_read_past TO ann")
    assert read(db, "ann", lsn, COUNT) == [(1,)]
    for user in ("ann", "admin"):
        assert read(db, user, lsn, "SET ROLE readers", COUNT) == DENIED
    assert read(db, "admin", lsn, "SET SESSION AUTHORIZATION bob", COUNT) == DENIED
    run(db, "GRANT aurora_read_past TO readers", "GRANT readers, admin TO bob WITH INHERIT FALSE")
    assert read(db, "ann", lsn, "SET ROLE readers", COUNT) == [(1,)]
    for role in ("readers", "admin"):
        assert read(db, "bob", lsn, f"SET ROLE {role}", COUNT) == DENIED


def test_the_present_owner_reads_everything(db):
    before = db.vdl
    owned = after(db, "ALTER TABLE t OWNER TO ann")
    run(db, "ALTER TABLE t DROP secret")
    assert read(db, "ann", before, "SELECT secret FROM t") == [("erased",)]
    run(db, "ALTER TABLE t OWNER TO bob", "GRANT SELECT ON t TO ann")
    assert read(db, "ann", before, COUNT) == read(db, "ann", owned, COUNT) == DENIED


def test_a_new_role_reads_a_schema_and_rows_that_were_closed_then(db):
    before = after(db, "CREATE SCHEMA s", "ALTER TABLE t ENABLE ROW LEVEL SECURITY", "ALTER TABLE t SET SCHEMA s")
    run(db, "CREATE USER cat IN ROLE aurora_read_past", "GRANT SELECT ON s.t TO cat", "DELETE FROM s.t")
    for missing in ("ALTER ROLE cat BYPASSRLS", "GRANT USAGE ON SCHEMA s TO cat"):
        assert read(db, "cat", before, "SELECT n FROM s.t") == DENIED
        run(db, missing)
    assert read(db, "cat", before, "SELECT n FROM s.t") == [(7,)]


@pytest.mark.parametrize("owner", ["admin", "bob"])
@pytest.mark.parametrize(
    "query",
    ["TABLE v", "SELECT in_sql()", "SELECT in_plpgsql()", "SELECT dynamic()", "SELECT n FROM (TABLE v) AS v"],
)
def test_views_and_routines_lend_no_rights(db, owner, query):
    run(db, f"ALTER TABLE t OWNER TO {owner}", "GRANT aurora_read_past TO ann")
    with db.sql_session(user=owner) as session:
        run(session, "CREATE VIEW v AS SELECT n FROM t", "GRANT SELECT ON v TO ann")
        for name, language, body in [
            ("in_sql", "sql", "SELECT n FROM t"),
            ("in_plpgsql", "plpgsql", "BEGIN RETURN (SELECT n FROM t); END"),
            ("dynamic", "plpgsql", "DECLARE n int; BEGIN EXECUTE 'TABLE v' INTO n; RETURN n; END"),
        ]:
            run(session, f"CREATE FUNCTION {name}() RETURNS int SECURITY DEFINER LANGUAGE {language} AS $${body}$$")
    before = db.vdl
    run(db, "UPDATE t SET n = 8")
    with db.sql_session(user="ann") as ann:
        assert run(ann, query) == [(8,)]
    assert read(db, "ann", before, query) == DENIED
    run(db, "GRANT SELECT ON t TO ann")
    assert read(db, "ann", before, query) == [(7,)]


def test_programs_and_views_of_mysql_lend_no_rights(db):
    before = after(
        db,
        "CREATE VIEW v AS SELECT n FROM t",
        "CREATE FUNCTION f() RETURNS int READS SQL DATA RETURN (SELECT n FROM t)",
        "CREATE PROCEDURE p() SELECT n FROM t",
        "GRANT SELECT, EXECUTE ON aurora.* TO ann",
        dialect="mysql",
    )
    run(db, "UPDATE t SET n = 8")
    for query in ("SELECT * FROM v", "SELECT f()", "CALL p()"):
        assert read(db, "ann", before, query, dialect="mysql") in (DENIED, "42000"), query


def test_a_routine_of_a_superuser_opens_no_other_past(db):
    run(db, "ALTER ROLE bob PASSWORD 'old'", "CREATE SEQUENCE s", "ANALYZE t")
    bodies = ["count(rolpassword) FROM pg_authid", "last_value FROM s", "count(*) FROM pg_stats"]
    for number, body in enumerate(bodies):
        run(db, f"CREATE FUNCTION f{number}() RETURNS bigint SECURITY DEFINER LANGUAGE sql AS 'SELECT {body}'")
    before = db.vdl
    run(db, "SELECT setval('s', 77)")
    found = [read(db, "ann", before, f"SELECT f{number}()") for number in range(3)]
    # A sequence has no past.
    assert found == [DENIED, [(77,)], [(0,)]]


def test_a_former_member_of_a_team_cannot_read_its_rows(db):
    member = after(
        db,
        "CREATE TABLE team AS SELECT 'ann' AS name",
        "GRANT SELECT ON t, team TO ann",
        "GRANT aurora_read_past TO ann",
        "CREATE POLICY members ON t USING (current_user IN (TABLE team))",
        "ALTER TABLE t ENABLE ROW LEVEL SECURITY",
    )
    run(db, "DELETE FROM team")
    assert read(db, "ann", member, COUNT) == read(db, "ann", member, COUNT, dialect="mysql") == DENIED
    run(db, "DELETE FROM t", "ALTER TABLE t DISABLE ROW LEVEL SECURITY")
    assert read(db, "ann", member, COUNT) == DENIED
    run(db, "ALTER TABLE t OWNER TO ann", "ALTER TABLE t ENABLE ROW LEVEL SECURITY")
    assert read(db, "ann", member, COUNT) == [(1,)]
    run(db, "ALTER TABLE t FORCE ROW LEVEL SECURITY")
    assert read(db, "ann", member, COUNT) == DENIED


@pytest.mark.parametrize("back", ["RESET aurora_read_at", "RESET ALL", "ROLLBACK", "ROLLBACK TO start"])
def test_policies_apply_again_in_the_present(db, back):
    run(db, "GRANT SELECT ON t TO ann", "ALTER TABLE t ENABLE ROW LEVEL SECURITY")
    with db.sql_session(user="ann") as ann:
        run(ann, "BEGIN", "SAVEPOINT start", f"SET aurora_read_at = {db.vdl}")
        assert run(ann, back, COUNT) == [(0,)]


def test_a_dropped_column_is_refused_wherever_it_is_read(db):
    granted = after(db, "GRANT SELECT (id, n, secret) ON t TO ann", "GRANT aurora_read_past TO ann")
    run(db, "ALTER TABLE t DROP secret", "ALTER TABLE t RENAME n TO m")
    for query in (
        "SELECT secret FROM t",
        "TABLE t",
        "SELECT * FROM t",
        "SELECT to_json(t) FROM t",
        "SELECT id FROM t ORDER BY secret LIMIT 1",
        "SELECT count(*) FROM t WHERE secret > 'a'",
        "SELECT max(secret) FROM t",
        "SELECT count(*) FROM t GROUP BY secret",
        "SELECT rank() OVER (ORDER BY secret) FROM t",
        "SELECT DISTINCT ON (secret) id FROM t",
        "SELECT id FROM t JOIN (VALUES ('erased')) AS guess (secret) USING (secret)",
        "SELECT (SELECT secret) FROM t",
        "SELECT 1 WHERE 'erased' IN (SELECT secret FROM t)",
        "SELECT word FROM t, unnest(ARRAY[secret]) AS word",
        "SELECT 'a' UNION SELECT secret FROM t",
        "WITH kept AS MATERIALIZED (TABLE t) SELECT secret FROM kept",
        "EXPLAIN ANALYZE SELECT 1 FROM t WHERE secret = 'erased'",
    ):
        assert read(db, "ann", granted, query) == DENIED, query
        assert isinstance(read(db, "admin", granted, query), list), query
    assert read(db, "ann", granted, "SELECT secret FROM t", dialect="mysql") == DENIED
    assert read(db, "ann", granted, "SELECT id, n FROM t") == [(1, 7)]


@pytest.mark.parametrize(
    ("dialect", "changes"),
    [
        (None, ["ADD secret text"]),
        (None, ["ADD secret float DEFAULT random()"]),
        (None, ["ALTER n TYPE text", "ADD secret text"]),
        ("mysql", ["MODIFY n text", "ADD secret text"]),
    ],
)
def test_a_new_column_does_not_stand_for_a_dropped_one(db, dialect, changes):
    granted = after(db, "GRANT aurora_read_past TO ann")
    after(db, *(f"ALTER TABLE t {change}" for change in ["DROP secret", *changes]), dialect=dialect)
    run(db, "GRANT SELECT (n, secret) ON t TO ann")
    assert read(db, "ann", granted, "SELECT secret FROM t") == DENIED
    assert read(db, "ann", granted, "SELECT n FROM t") == [(7,)]


def test_a_grant_on_a_database_opens_no_dropped_table(db):
    run(db, "GRANT aurora_read_past TO ann")
    granted = after(db, "GRANT SELECT ON aurora.* TO ann", dialect="mysql")
    assert read(db, "ann", granted, COUNT) == [(1,)]
    after(db, "DROP TABLE t", dialect="mysql")
    assert read(db, "ann", granted, COUNT) == DENIED


def test_an_open_transaction_gets_no_dropped_column_from_a_new_grant(db):
    run(db, "GRANT SELECT ON t TO bob", "CREATE TABLE copied (a text)", "GRANT ALL ON copied TO ann")
    with db.sql_session(user="ann") as ann, db.sql_session(user="bob") as bob:
        for session in (ann, bob):
            run(session, "BEGIN ISOLATION LEVEL REPEATABLE READ", "TABLE pg_class", "SAVEPOINT begun")
        run(db, "ALTER TABLE t DROP secret", "GRANT SELECT ON t TO ann")
        assert run(bob, "TABLE t") == [(1, 7, "erased")]
        assert run(ann, "SELECT n FROM t") == [(7,)]
        for statement in (
            "TABLE t",
            "INSERT INTO copied SELECT secret FROM t",
            "UPDATE copied SET a = (SELECT secret FROM t)",
        ):
            assert state(ann, statement) == DENIED
            run(ann, "ROLLBACK TO begun")


def test_copy_cursors_and_prepared_statements_are_checked_too(db):
    granted = after(db, "GRANT SELECT ON t TO ann")
    with serving(db) as running, running.connect(user="ann") as ann:
        ann.execute("PREPARE named AS SELECT secret FROM t")
        assert ann.execute("EXECUTE named").fetchall() == ann.execute("SELECT secret FROM t", prepare=True).fetchall()
        ann.execute(f"SET aurora_read_at = {granted}")
        for statement in ("EXECUTE named", "SELECT secret FROM t", "DECLARE c CURSOR WITH HOLD FOR TABLE t"):
            with pytest.raises(InsufficientPrivilege):
                ann.execute(statement)
        with pytest.raises(InsufficientPrivilege), ann.cursor().copy("COPY t TO STDOUT") as copy:
            list(copy)


def test_the_grants_of_an_earlier_release_open_no_past(tmp_path):
    # A read-only open collects nothing, however old the sample is.
    with au.open(unpack(FORMAT_4, "roles", tmp_path), read_only=True) as db:
        with db.sql_session(user="ann") as ann:
            assert run(ann, "SELECT n FROM t") == [(7,)]
        assert read(db, "ann", db.vdl, "SELECT n FROM t") == DENIED
