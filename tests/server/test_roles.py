"""Roles and privileges as PostgreSQL's clients meet them."""

import psycopg
import pytest
from psycopg.errors import InsufficientPrivilege

from tests.sql import postgres
from tests.sql.statements import run

needs_programs = pytest.mark.skipif(postgres.find_programs() is None, reason=postgres.NOT_INSTALLED)

ROLES = ("CREATE USER ann CREATEDB", "CREATE ROLE readers ROLE ann", 'CREATE USER "odd one"')
OBJECTS = (
    "CREATE SCHEMA s AUTHORIZATION ann",
    "SET ROLE ann",
    "CREATE TABLE s.t (id serial PRIMARY KEY, n int)",
    "CREATE VIEW s.v AS SELECT n FROM s.t",
    "CREATE TYPE s.mood AS ENUM ('ok')",
    "GRANT USAGE ON SCHEMA s TO PUBLIC",
    "GRANT SELECT ON s.v TO readers",
    'GRANT INSERT ON s.t TO "odd one" WITH GRANT OPTION',
    'GRANT USAGE ON s.t_id_seq TO "odd one"',
    "REVOKE TRUNCATE ON s.t FROM ann",
    'SET ROLE "odd one"',
    "GRANT INSERT ON s.t TO readers",
    "RESET ROLE",
)
RIGHTS = """
    SELECT relname, pg_get_userbyid(relowner), relacl::text FROM pg_class WHERE relnamespace = 's'::regnamespace
    UNION SELECT nspname, pg_get_userbyid(nspowner), nspacl::text FROM pg_namespace WHERE nspname = 's'
    UNION SELECT typname, pg_get_userbyid(typowner), NULL FROM pg_type WHERE typname = 'mood' ORDER BY 1"""


@pytest.fixture
def shop(served):
    with served.db.sql_session() as session:
        run(session, *ROLES, *OBJECTS)
    return served


def copy_in(connection, statement, data):
    with connection.cursor().copy(statement) as copy:
        copy.write(data)


def copy_out(connection, statement):
    with connection.cursor().copy(statement) as copy:
        return b"".join(copy)


def test_copy_needs_the_privileges_of_insert_and_select(shop):
    with shop.connect(user="odd one") as connection:
        copy_in(connection, "COPY s.t (n) FROM STDIN", "7\n")
        for source in ("s.t", "(SELECT * FROM s.v)", "(SELECT * FROM pg_authid)"):
            with pytest.raises(InsufficientPrivilege):
                copy_out(connection, f"COPY {source} TO STDOUT")
        run(shop.db, 'REVOKE USAGE ON s.t_id_seq FROM "odd one"')
        with pytest.raises(InsufficientPrivilege, match="sequence t_id_seq"):
            copy_in(connection, "COPY s.t (n) FROM STDIN", "8\n")
        run(shop.db, 'REVOKE INSERT ON s.t FROM "odd one" CASCADE', "GRANT SELECT ON s.t TO PUBLIC")
        with pytest.raises(InsufficientPrivilege, match="table t"):
            copy_in(connection, "COPY s.t FROM STDIN", "5\t8\n")
        assert copy_out(connection, "COPY s.t TO STDOUT") == b"1\t7\n"


def test_prepared_statements_and_cursors_are_checked_when_they_run(shop):
    query = "SELECT n FROM s.t"
    with shop.connect() as connection:
        connection.execute(query, prepare=True)
        connection.execute(f"PREPARE p AS {query}")
        connection.execute('SET ROLE "odd one"')
        for statement in (query, "EXECUTE p", f"DECLARE c CURSOR WITH HOLD FOR {query}"):
            with pytest.raises(InsufficientPrivilege):
                connection.execute(statement)
        connection.execute("DISCARD ALL")
        assert connection.execute("SELECT current_user").fetchall() == [("admin",)]


def test_no_setting_makes_a_role_a_superuser(shop):
    for name in ("role", "session_authorization"):
        with pytest.raises(psycopg.OperationalError, match="permission denied"):
            shop.connect(user="ann", options=f"-c {name}=admin")
        with shop.connect(user="ann") as connection:
            with pytest.raises(InsufficientPrivilege):
                connection.execute(f"SELECT set_config('{name}', 'admin', false)")
            connection.execute("DISCARD ALL")
            assert connection.execute("SELECT current_user, session_user").fetchall() == [("ann", "ann")]


@needs_programs
def test_psql_lists_roles_and_privileges(shop):
    shown = shop.run("psql", "-XAt", "-c", r"\du", "-c", r"\dp s.v", "-c", r"\dn+ s")
    assert shown.stderr == ""
    assert shown.stdout.splitlines() == [
        "admin|Superuser, Create role, Create DB, Replication",
        "ann|Create DB",
        "aurora_read_past|Cannot login",
        "odd one|",
        "readers|Cannot login",
        "s|v|view|ann=arwdDxtm/ann",
        "readers=r/ann||",
        "s|ann|ann=UC/ann",
        "=U/ann|",
    ]


@needs_programs
def test_a_dump_carries_owners_and_grants(shop):
    dump = shop.run("pg_dump")
    assert dump.stderr == ""
    run(shop.db, "CREATE DATABASE restored")
    restored = shop.run("psql", "-Xq", "-v", "ON_ERROR_STOP=1", database="restored", input=dump.stdout)
    assert (restored.returncode, restored.stderr) == (0, "")
    with shop.connect() as old, shop.connect("restored") as new:
        assert new.execute(RIGHTS).fetchall() == old.execute(RIGHTS).fetchall()


def test_a_role_cannot_hold_up_others_by_changing_its_password(shop):
    with shop.connect(user="ann") as ann, shop.connect() as admin:
        ann.execute("BEGIN; ALTER ROLE ann PASSWORD 'new'")
        admin.execute("SET lock_timeout = 1; CREATE ROLE other; ALTER ROLE admin PASSWORD 'new'")
        ann.execute("COMMIT")


def test_maintenance_skips_the_tables_that_the_role_may_not_maintain(connection):
    connection.execute("CREATE TABLE granted AS SELECT 1 AS n; CREATE TABLE other AS SELECT 1 AS n")
    connection.execute("CREATE ROLE janitor; GRANT MAINTAIN ON granted TO janitor; SET ROLE janitor")
    warnings = []
    connection.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
    connection.execute("VACUUM other, granted")
    connection.execute("ANALYZE other, granted")
    assert warnings == [f'permission denied to {verb} "other", skipping it' for verb in ("vacuum", "analyze")]
    connection.execute("RESET ROLE")
    assert connection.execute("SELECT relname FROM pg_stat_user_tables WHERE analyze_count > 0").fetchall() == [
        ("granted",)
    ]
