"""Roles and privileges beside other sessions, the past, files and stored data. ``cases/roles`` has the statements."""

import base64
import hashlib
import hmac
from concurrent import futures
from concurrent.futures import ThreadPoolExecutor

import pytest

import aurora_engine as au
from tests.compat.releases import FORMAT_4, unpack
from tests.sql.statements import run, state

DENIED = "42501"


def create_sample(db):
    run(
        db,
        "CREATE USER ann PASSWORD 'secret'",
        "CREATE ROLE readers ROLE ann",
        "CREATE USER bob",
        "CREATE SCHEMA AUTHORIZATION bob",
        "CREATE TABLE t (id serial PRIMARY KEY, n int)",
        "INSERT INTO t (n) VALUES (7)",
        "GRANT SELECT ON t, t_id_seq TO readers",
    )


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        create_sample(db)
        yield db


def stored_password(db, role):
    [(text,)] = run(db, f"SELECT rolpassword FROM pg_authid WHERE rolname = '{role}'")
    return text


def verifier(password, salt):
    """By RFC 5802."""
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), base64.b64decode(salt), 4096)
    keys = (
        hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest(),
        hmac.digest(salted, b"Server Key", "sha256"),
    )
    return f"SCRAM-SHA-256$4096:{salt}$" + ":".join(base64.b64encode(key).decode() for key in keys)


def has_password(db, role, password):
    text = stored_password(db, role)
    return text == verifier(password, text.split("$")[1].split(":")[1])


def refusal_of_login(db, **options):
    with pytest.raises(au.SqlError) as caught:
        db.sql_session(**options)
    return caught.value.sqlstate


@pytest.mark.parametrize(
    ("given", "prepared"), [("secret", "secret"), ("I\u00adX \u2168", "IX IX"), ("a\u0007", "a\u0007")]
)
def test_a_password_is_stored_as_a_salted_verifier(db, given, prepared):
    run(db, f"ALTER ROLE ann PASSWORD '{given}'", f"ALTER ROLE bob PASSWORD '{given}'")
    assert has_password(db, "ann", prepared)
    assert stored_password(db, "ann") != stored_password(db, "bob")
    run(db, f"ALTER ROLE bob PASSWORD '{stored_password(db, 'ann')}'")
    assert stored_password(db, "ann") == stored_password(db, "bob")


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE ROLE x PASSWORD hunter2",
        'ALTER USER ann WITH PASSWORD "hunter2"',
        "CREATE ROLE x PASSWORD 'hunter2",
        "CREATE ROLE x PASSWORD 'it's hunter2'",
        "CREATE ROLE x PASSWORD 'a' 'hunter2'",
        "CREATE ROLE x PASWORD 'hunter2'",
        "CREATE ROLE x 'hunter2'",
        "CREATE ROLE x VALID UNTIL 'hunter2'",
        "ALTER ROLE PASSWORD 'hunter2'",
        "ALTER ROLE ann SET PASSWORD 'hunter2'",
        "ALTER ROLE nobody PASSWORD 'hunter2'",
        "CREATE USER ann PASSWORD 'hunter2'",
        "EXPLAIN CREATE ROLE x PASSWORD 'hunter2'",
        "EXPLAIN CREATE ROLE x PASSWORD 'a' hunter2",
        "CREATE OR REPLACE USER x PASSWORD = 'hunter2'",
        "CREATE ROLE x PASSWORD 'hunter2'; SELECT 1",
    ],
)
def test_no_error_quotes_a_password(db, statement):
    with pytest.raises(au.SqlError) as caught:
        db.sql(statement)
    assert "hunter2" not in f"{caught.value} {caught.value!r} {vars(caught.value)}".lower()


def test_what_is_not_enforced_is_refused(db):
    statements = [
        f"CREATE ROLE x PASSWORD 'md5{'0' * 32}'",
        "GRANT EXECUTE ON FUNCTION now TO ann",
        "GRANT USAGE ON TYPE text TO ann",
    ]
    assert {statement: state(db, statement) for statement in statements} == dict.fromkeys(statements, "0A000")


def test_the_built_in_superuser_stays():
    with au.open(memory=True) as db:
        own = "SELECT current_user, oid, rolsuper, rolpassword FROM pg_authid WHERE rolname !~ '^(pg|aurora)_'"
        assert run(db, own) == [("admin", 10, True, None)]
        run(db, "ALTER ROLE admin PASSWORD 'secret'", "CREATE USER root SUPERUSER")
        assert has_password(db, "admin", "secret")
        with db.sql_session(user="root") as root:
            for change in ("NOSUPERUSER", "NOLOGIN", "RENAME TO other"):
                assert state(root, f"ALTER ROLE admin {change}") == DENIED
            assert state(root, "DROP ROLE admin") == DENIED


def test_a_login_needs_the_role_the_database_and_connect(db):
    run(db, "CREATE DATABASE other", "REVOKE CONNECT ON DATABASE other FROM PUBLIC")
    assert refusal_of_login(db, user="nobody") == refusal_of_login(db, user="readers") == "28000"
    assert (
        refusal_of_login(db, user="ann", database="missing") == refusal_of_login(db, user="ann", database="") == "3D000"
    )
    assert refusal_of_login(db, user="ann", database="other") == DENIED
    run(db, "ALTER DATABASE other OWNER TO ann")
    with db.sql_session(user="ann", database="other") as ann:
        assert run(ann, "CREATE TABLE mine ()", "SELECT session_user, current_database()") == [("ann", "other")]
        assert state(ann, "SET SESSION AUTHORIZATION admin") == state(ann, "SET ROLE admin") == DENIED
        assert run(ann, "RESET SESSION AUTHORIZATION", "RESET ROLE", "RESET ALL", "SELECT current_user") == [("ann",)]
    assert state(db, "DROP ROLE ann") == "2BP01"


def test_reset_all_keeps_the_own_schema_of_a_role(db):
    with db.sql_session(user="bob") as bob:
        assert run(bob, "SET search_path = public", "RESET ALL", "SELECT current_schema") == [("bob",)]


@pytest.mark.parametrize("begin", ["", "BEGIN", "BEGIN ISOLATION LEVEL REPEATABLE READ"])
@pytest.mark.parametrize("revoke", ["REVOKE SELECT ON t FROM readers", "REVOKE readers FROM ann"])
def test_a_revoke_reaches_open_sessions(members, begin, revoke):
    create_sample(members[1])
    with members[0].sql_session(user="ann") as ann:
        assert run(ann, begin, "SELECT n FROM t", "SELECT n FROM t") == [(7,)]
        run(members[1], revoke)
        assert state(ann, "SELECT n FROM t") == DENIED


def test_a_transaction_with_an_old_snapshot_can_use_what_it_creates(db):
    with db.sql_session(user="bob") as bob:
        run(bob, "BEGIN ISOLATION LEVEL SERIALIZABLE", "CREATE TABLE u (id serial)", "CREATE VIEW v AS SELECT * FROM u")
        assert run(bob, "INSERT INTO u DEFAULT VALUES", "ALTER TABLE u RENAME TO w", "TABLE v") == [(1,)]


def test_a_session_loses_what_its_role_loses(db):
    run(db, "CREATE USER root SUPERUSER")
    with db.sql_session(user="root") as root:
        assert run(root, "SELECT n FROM t") == [(7,)]
        run(db, "ALTER ROLE root NOSUPERUSER")
        assert state(root, "SELECT n FROM t") == state(root, "SET SESSION AUTHORIZATION admin") == DENIED
        run(db, "DROP ROLE root", "CREATE USER root SUPERUSER")
        assert state(root, "SELECT n FROM t") == state(root, "CREATE ROLE x") == "28000"


def test_createrole_is_no_way_to_a_superuser(db):
    run(db, "ALTER ROLE bob CREATEROLE", "GRANT admin TO readers")
    with db.sql_session(user="bob") as bob:
        assert state(bob, "GRANT readers TO bob") == state(bob, "ALTER ROLE ann PASSWORD 'mine'") == DENIED


def test_the_past_is_read_with_the_present_privileges(db):
    run(db, "CREATE USER cat", "GRANT SELECT ON t TO cat", "GRANT aurora_read_past TO ann, cat")
    [(lsn,)] = run(db, "CREATE TABLE gone AS SELECT 1", "GRANT SELECT ON gone TO PUBLIC", "SELECT aurora_lsn()")
    run(db, "DROP TABLE gone", "UPDATE t SET n = 8", "ALTER TABLE t RENAME TO u", "REVOKE SELECT ON u FROM readers")
    run(db, "CREATE TABLE t ()", "GRANT SELECT ON t TO ann")
    with db.sql_session(user="ann") as ann, db.sql_session(user="cat") as cat:
        assert run(cat, f"SET aurora_read_at = {lsn}", "SELECT n FROM t") == [(7,)]
        run(ann, f"SET aurora_read_at = {lsn}")
        assert state(ann, "SELECT n FROM t") == state(ann, "TABLE gone") == state(ann, "TABLE pg_authid") == DENIED


def test_a_backtrack_keeps_roles_and_passwords(db):
    run(db, "SELECT aurora_snapshot('before')", "ALTER ROLE ann PASSWORD 'newer'", "CREATE USER cat")
    run(db, "GRANT aurora_read_past TO ann", "SELECT aurora_snapshot('abandoned')")
    with db.sql_session(user="cat") as cat, db.sql_session(user="ann") as ann:
        run(db, "SELECT aurora_backtrack('before')", "CREATE USER root SUPERUSER")
        assert has_password(db, "ann", "newer")
        assert state(cat, "TABLE t") == DENIED
        run(ann, "SET aurora_read_at = 'abandoned'")
        assert state(ann, "TABLE t") == DENIED


def test_only_a_superuser_controls_the_cluster(db):
    run(db, "SELECT aurora_snapshot('kept')")
    with db.sql_session(user="ann") as ann:
        for call in ("snapshot('mine')", "delete_snapshot('kept')", "backtrack('kept')", "failover()"):
            assert state(ann, f"SELECT aurora_{call}") == DENIED
        assert run(ann, "SELECT name FROM aurora_snapshots()") == [("kept",)]


def test_only_a_superuser_in_process_uses_files(db, tmp_path):
    path = tmp_path / "rows"
    path.write_text("2\t8\n")
    with db.sql_session(user="admin") as remote, db.sql_session() as local:
        run(local, "GRANT ALL ON t TO ann", "SET ROLE ann")
        for statement in (f"COPY t FROM '{path}'", f"COPY t TO '{path}'", f"COPY (SELECT 1) TO '{path}'"):
            assert state(remote, statement) == state(local, statement) == DENIED
        run(local, "RESET ROLE")
        assert local.sql(f"COPY t FROM '{path}'").status == "COPY 1"


def test_an_error_shows_only_values_that_the_role_may_read(db):
    run(
        db,
        "CREATE TABLE vault (code text PRIMARY KEY, n int CHECK (n > length(code)))",
        "CREATE TABLE child (code text REFERENCES vault DEFERRABLE INITIALLY DEFERRED)",
        "INSERT INTO vault VALUES ('hunter2', 100)",
        "INSERT INTO child VALUES ('hunter2')",
        "GRANT UPDATE, DELETE ON vault TO ann, bob",
        "GRANT SELECT ON vault TO bob",
    )

    def failure(session, *statements):
        with pytest.raises(au.AuroraError) as caught:
            run(session, *statements)
        session.sql("ROLLBACK")
        return caught.value.sqlstate, "hunter2" in f"{caught.value} {vars(caught.value)}"

    for user, is_shown in [("ann", False), ("bob", True)]:
        with db.sql_session(user=user) as session, db.sql_session() as holder:
            assert failure(session, "UPDATE vault SET n = 0") == ("23514", is_shown)
            assert failure(session, "BEGIN", "DELETE FROM vault", "COMMIT") == ("23503", is_shown)
            run(holder, "BEGIN", "SELECT FROM vault FOR UPDATE")
            assert failure(session, "SET lock_timeout = 1", "UPDATE vault SET n = 50") == ("55P03", is_shown)


def test_no_name_reaches_the_internal_tables(db):
    with db.sql_session(user="ann") as ann:
        for name in ('"aurora.internal.objects"', 'public."aurora.internal.objects"'):
            assert state(ann, f"TABLE {name}") == state(ann, f"GRANT SELECT ON {name} TO ann") == "42P01"


def test_a_refused_statement_waits_for_no_lock(db):
    with db.sql_session() as holder, db.sql_session(user="bob") as bob:
        run(holder, "BEGIN", "LOCK t", "CREATE ROLE other")
        run(bob, "SET lock_timeout = 1")
        for statement in (
            "DROP TABLE t",
            "ALTER TABLE t ADD x int",
            "TRUNCATE t",
            "GRANT ALL ON t TO bob",
            "DROP ROLE ann",
        ):
            assert state(bob, statement) == DENIED


def test_a_role_is_not_dropped_while_it_creates_a_table(db):
    run(db, "DROP SCHEMA bob", "GRANT CREATE ON SCHEMA public TO PUBLIC")
    with ThreadPoolExecutor(1) as pool, db.sql_session(user="bob") as bob:
        run(bob, "BEGIN", "CREATE TABLE mine ()")
        dropping = pool.submit(state, db, "DROP ROLE bob")
        assert not futures.wait([dropping], timeout=0.1).done
        run(bob, "COMMIT")
        assert dropping.result() == "2BP01"


@pytest.mark.parametrize("is_stored", [False, True])
def test_roles_and_grants_are_stored(tmp_path, is_stored):
    path = unpack(FORMAT_4, "roles", tmp_path) if is_stored else tmp_path / "new"
    if not is_stored:
        with au.open(path) as db:
            create_sample(db)
    with au.verify(path, progress=False) as report:
        assert report.ok, report
    with au.open(path, create=False) as db, db.sql_session(user="ann") as ann, db.sql_session(user="bob") as bob:
        assert has_password(db, "ann", "secret")
        assert run(ann, "SELECT n, is_called FROM t, t_id_seq") == [(7, True)]
        assert state(bob, "TABLE t") == state(ann, "CREATE TABLE bob.u ()") == DENIED
        run(bob, "CREATE TABLE u ()")


def test_what_was_stored_before_roles_belongs_to_admin(tmp_path):
    with au.open(unpack(FORMAT_4, "objects", tmp_path), create=False) as db:
        run(db, "CREATE USER ann", "GRANT SELECT ON parent TO ann")
        with db.sql_session(user="ann") as ann:
            assert run(ann, "SELECT count(*) FROM parent") == run(db, "SELECT count(*) FROM parent")
            assert state(ann, "TABLE child") == state(ann, "TABLE s.best") == DENIED


def test_reading_all_data_begins_with_a_superusers_grant():
    with au.open(memory=True) as db:
        run(db, "CREATE USER ann CREATEROLE", "CREATE TABLE t AS SELECT 1 AS n", "SELECT aurora_snapshot('before')")
        with db.sql_session(user="ann") as ann:
            assert state(ann, "GRANT pg_read_all_data TO ann") == DENIED
            run(db, "GRANT pg_read_all_data TO ann")
            assert run(ann, "TABLE t") == [(1,)]
            assert state(ann, "GRANT aurora_read_past TO ann") == DENIED
            ann.sql("SET aurora_read_at = 'before'")
            assert state(ann, "TABLE t") == state(ann, "TABLE pg_authid") == DENIED


def test_the_database_owner_is_a_role_within_that_database_only(db):
    run(db, "CREATE DATABASE other OWNER bob", "ALTER DATABASE aurora OWNER TO readers", "CREATE TABLE shared (n int)")
    run(db, "GRANT SELECT ON shared TO pg_database_owner", "CREATE SCHEMA s AUTHORIZATION pg_database_owner")
    assert state(db, "GRANT pg_database_owner TO bob") == state(db, "GRANT bob TO pg_database_owner") == "0LP01"
    asked = "SELECT pg_has_role('pg_database_owner', 'usage'), has_table_privilege('shared', 'select')"
    with db.sql_session(user="ann") as ann, db.sql_session(user="bob") as bob:
        assert (run(ann, asked), run(bob, asked)) == ([(True, True)], [(False, False)])
        run(ann, "TABLE shared", "CREATE TABLE s.own ()", "ALTER TABLE s.own OWNER TO pg_database_owner")
        run(ann, "CREATE TABLE s.given ()", "REASSIGN OWNED BY ann TO pg_database_owner")
        run(ann, "SET ROLE pg_database_owner", "TABLE s.own", "TABLE s.given", "RESET ROLE")
        assert state(ann, "DROP OWNED BY pg_database_owner") == "2BP01"
        assert state(bob, "TABLE shared") == state(bob, "SET ROLE pg_database_owner") == DENIED
        run(db, "ALTER DATABASE aurora OWNER TO bob")
        assert state(ann, "TABLE shared") == state(ann, "DROP SCHEMA s CASCADE") == DENIED
        run(bob, "TABLE shared", "DROP SCHEMA s CASCADE")


def test_the_database_owner_does_not_reach_another_database_through_mysql(db):
    run(db, "CREATE DATABASE other OWNER bob", "GRANT SELECT ON t TO pg_database_owner")
    with db.sql_session(database="other", dialect="mysql") as mysql, db.sql_session(database="other") as admin:
        mysql.sql("CREATE VIEW v AS SELECT n FROM aurora.t")
        admin.sql("ALTER VIEW v OWNER TO pg_database_owner")
    with db.sql_session(database="other", dialect="mysql", user="bob") as bob:
        for source in ("aurora.t", "v"):
            with pytest.raises(au.AuroraError, match="denied"):
                bob.sql(f"SELECT n FROM {source}")


def test_the_roles_for_files_work_only_within_the_process(db, tmp_path):
    write, read = (f"COPY t (n) {way} '{tmp_path}/n'" for way in ("TO", "FROM"))
    run(db, "GRANT ALL ON t, t_id_seq TO ann, bob")
    run(db, "GRANT pg_write_server_files TO ann", "GRANT pg_read_server_files TO bob")
    with db.sql_session() as local, db.sql_session(user="ann") as client:
        for role, allowed, refused in (("ann", write, read), ("bob", read, write)):
            run(local, f"SET ROLE {role}", allowed)
            assert state(local, refused) == DENIED
        assert state(client, write) == DENIED


def test_the_data_directory_is_shown_to_those_who_read_all_settings(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with au.open("db") as db:
        run(db, "CREATE USER ann IN ROLE pg_monitor", "CREATE USER bob")
        with db.sql_session(user="ann") as ann, db.sql_session(user="bob") as bob:
            assert run(db, "SHOW data_directory") == run(ann, "SHOW data_directory") == [(str(tmp_path / "db"),)]
            assert state(bob, "SHOW data_directory") == DENIED
            assert str(tmp_path) not in str(run(bob, "SHOW ALL"))


def test_a_trigger_needs_privileges_when_it_is_created_and_runs_as_the_writer():
    create = "CREATE TRIGGER put INSTEAD OF INSERT OR UPDATE ON v FOR EACH ROW EXECUTE FUNCTION put()"
    with au.open(memory=True) as db, db.sql_session() as eve:
        run(
            db,
            "CREATE ROLE eve",
            "CREATE TABLE t (a int, b int)",
            "CREATE VIEW v AS SELECT DISTINCT a, b FROM t",
            "CREATE FUNCTION put() RETURNS trigger LANGUAGE plpgsql AS "
            "'BEGIN INSERT INTO t VALUES (NEW.a); RETURN NEW; END'",
            "REVOKE EXECUTE ON FUNCTION put FROM PUBLIC",
        )
        run(eve, "SET ROLE eve")
        for statement, privileges in [
            (create, ["TRIGGER ON v", "EXECUTE ON FUNCTION put"]),
            ("INSERT INTO v VALUES (1, 1)", ["INSERT ON v", "INSERT ON t"]),
            ("UPDATE v SET a = 2", ["UPDATE (b) ON v", "UPDATE (a) ON v"]),
            ("UPDATE v SET a = 3 RETURNING b", ["SELECT (a) ON v", "SELECT (b) ON v"]),
        ]:
            for privilege in privileges:
                assert state(eve, statement) == "42501", privilege
                run(db, f"GRANT {privilege} TO eve")
            run(eve, statement)
        assert state(eve, "DROP TRIGGER put ON v") == "42501"
