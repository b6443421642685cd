"""MySQL's privileges hold on both ports. tests/scenarios compares those on MySQL's port with a real server."""

import psycopg
import pytest

from tests.mysql.servers import HOST, ask, refusal


@pytest.fixture
def admin(served):
    with served.connect() as connection:
        ask(connection, "CREATE USER ann")
        yield connection


def on_postgres(served, user, statement):
    """The rows, or the SQLSTATE of an error."""
    with psycopg.connect(host=HOST, port=served.server.port, dbname="aurora", user=user, autocommit=True) as connection:
        try:
            cursor = connection.execute(statement)
        except psycopg.Error as error:
            return error.sqlstate
        return cursor.fetchall() if cursor.description else []


def on_mysql(served, user, *statements):
    """The numbers of their errors."""
    with served.connect(user=user) as connection:
        return [refusal(connection, statement) for statement in statements]


@pytest.mark.parametrize(
    "statement",
    [
        "TABLE t",
        "TABLE v",
        "SELECT f()",
        "TRUNCATE t",
        "DROP TABLE t",
        "DROP VIEW v",
        "DROP FUNCTION f",
        "ALTER TABLE t OWNER TO ann",
        "GRANT SELECT ON t TO ann",
        "SELECT nextval('t_id_seq')",
    ],
)
def test_a_creator_has_no_rights_on_the_other_port(served, admin, statement):
    ask(admin, "GRANT ALL ON aurora.* TO ann")
    created = ["TABLE t (id int AUTO_INCREMENT KEY)", "VIEW v AS SELECT 1", "FUNCTION f() RETURNS int RETURN 1"]
    assert on_mysql(served, "ann", *(f"CREATE {text}" for text in created)) == [None] * 3
    assert on_postgres(served, "ann", "INSERT INTO t DEFAULT VALUES RETURNING id, f()") == [(1, 1)]
    ask(admin, "REVOKE ALL PRIVILEGES, GRANT OPTION FROM ann")
    assert on_postgres(served, "ann", statement) == "42501"


def test_each_dialect_shows_and_revokes_the_grants_of_the_other(served, admin):
    served.db.sql("CREATE TABLE t (n int)")
    ask(admin, "GRANT SELECT, UPDATE ON t TO ann")
    served.db.sql("GRANT DELETE, INSERT (n) ON t TO ann")
    assert ask(admin, "SHOW GRANTS FOR ann")[1] == ("GRANT SELECT, UPDATE, DELETE ON `aurora`.`t` TO `ann`@`%`",)
    shown = "SELECT has_table_privilege('t', 'SELECT'), relacl[2]::text FROM pg_class WHERE relname = 't'"
    assert on_postgres(served, "ann", shown) == [(True, "ann=rwd/admin")]
    served.db.sql("REVOKE SELECT ON t FROM ann")
    ask(admin, "REVOKE DELETE ON t FROM ann")
    statements = ["TABLE t", "DELETE FROM t", "UPDATE t SET n = 1", "INSERT INTO t VALUES (1)"]
    assert on_mysql(served, "ann", *statements) == [1142, 1142, None, None]
    ask(admin, "REVOKE ALL PRIVILEGES, GRANT OPTION FROM ann")
    assert on_mysql(served, "ann", *statements) == [1142] * 4


def test_an_owner_cannot_grant_itself_a_later_table(served, admin):
    served.db.sql("GRANT CREATE ON SCHEMA public TO ann")
    on_postgres(served, "ann", "CREATE TABLE t (n int)")
    assert on_mysql(served, "ann", "GRANT ALL ON t TO ann", "DROP TABLE t") == [None, None]
    ask(admin, "CREATE TABLE t (secret int)")
    assert on_mysql(served, "ann", "TABLE t") == [1142]


def test_only_default_roles_are_active_on_the_other_port(served, admin):
    for statement in ("CREATE TABLE t (n int)", "CREATE ROLE r", "GRANT SELECT ON t TO r", "GRANT r TO ann"):
        ask(admin, statement)
    assert [on_postgres(served, "ann", text) for text in ("TABLE t", "SET ROLE r; TABLE t")] == ["42501", []]
    ask(admin, "SET DEFAULT ROLE r TO ann")
    assert on_postgres(served, "ann", "TABLE t") == []
    ask(admin, "SET DEFAULT ROLE NONE TO ann")
    served.db.sql("GRANT r TO ann")
    assert on_mysql(served, "ann", "TABLE t") == [None]


def test_policies_follow_the_active_roles(served, admin):
    served.db.sql("CREATE TABLE t AS SELECT generate_series(1, 3) AS n")
    for statement in ("CREATE ROLE r", "GRANT SELECT ON t TO ann", "GRANT r TO ann"):
        ask(admin, statement)
    served.db.sql("ALTER TABLE t ENABLE ROW LEVEL SECURITY")
    served.db.sql("CREATE POLICY few ON t TO r USING (n < 3)")
    with served.connect(user="ann") as ann:
        for role, count in (("NONE", 0), ("r", 2), ("NONE", 0)):
            ask(ann, f"SET ROLE {role}")
            assert ask(ann, "SELECT count(*) FROM t") == [(count,)]


def test_a_missing_definer_fails_on_the_other_port(served, admin):
    ask(admin, "CREATE DEFINER = gone VIEW v AS SELECT 1")
    ask(admin, "CREATE DEFINER = gone FUNCTION f() RETURNS int RETURN 1")
    assert [on_postgres(served, "admin", text) for text in ("TABLE v", "SELECT f()")] == ["42501"] * 2
    served.db.sql("ALTER VIEW v OWNER TO ann")
    assert on_postgres(served, "admin", "TABLE v") == [(1,)]


def test_a_cascade_lends_a_trigger_no_rights_of_the_superuser(served, admin):
    ask(admin, "GRANT ALL ON aurora.* TO ann")
    tables = ["p (id int KEY)", "c (p int, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE)", "log (who text)"]
    assert on_mysql(served, "ann", *(f"CREATE TABLE {text}" for text in tables)) == [None] * 3
    script = """
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
            AS 'BEGIN INSERT INTO log VALUES (current_user); RETURN old; END';
        CREATE TRIGGER note BEFORE DELETE ON c FOR EACH ROW EXECUTE FUNCTION note();
        INSERT INTO p VALUES (1); INSERT INTO c VALUES (1); DELETE FROM p"""
    on_postgres(served, "ann", script)
    assert ask(admin, "TABLE log") == [("ann",)]


@pytest.mark.parametrize("holder", ["ROLE ann", "ROLE ann IN DATABASE aurora", "DATABASE aurora"])
def test_a_read_only_default_holds(served, admin, holder):
    ask(admin, "CREATE TABLE t (n int)")
    ask(admin, "GRANT ALL ON aurora.* TO ann")
    served.db.sql(f"ALTER {holder} SET default_transaction_read_only = on")
    writes = ["INSERT INTO t VALUES (1)", "DROP TABLE t", "CREATE TABLE u (n int)"]
    assert on_mysql(served, "ann", "TABLE t", *writes, "BEGIN", writes[0]) == [None, 1792, 1792, 1792, None, 1792]
    assert on_postgres(served, "ann", writes[0]) == "25006"
    assert on_mysql(served, "ann", "SET SESSION TRANSACTION READ WRITE", writes[0]) == [None, None]


def test_a_database_can_hide_its_catalog_from_other_accounts(served, admin):
    for statement in ("CREATE DATABASE shop", "CREATE TABLE shop.t (n int)", "CREATE USER bob"):
        ask(admin, statement)
    ask(admin, "GRANT SELECT ON shop.* TO ann")
    served.db.sql("REVOKE CONNECT ON DATABASE shop FROM PUBLIC")
    served.db.sql("GRANT CONNECT ON DATABASE shop TO ann")
    assert [on_mysql(served, user, "USE shop") for user in ("ann", "bob")] == [[None], [1044]]
    with pytest.raises(psycopg.OperationalError, match="permission denied"):
        psycopg.connect(host=HOST, port=served.server.port, dbname="shop", user="bob")
