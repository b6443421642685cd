"""The built-in databases, the variables and the status have all that MySQL has, and obey its privileges."""

import pymysql
import pytest

import aurora_engine as au
from tests.mysql.servers import ask, needs_mysql, refusal, running_mysql, serving

BUILT_IN = "('information_schema', 'mysql', 'performance_schema')"
LISTS = [
    f"SELECT table_schema, table_name, table_type FROM information_schema.tables WHERE table_schema IN {BUILT_IN}",
    "SELECT table_schema, table_name, ordinal_position, column_name FROM information_schema.columns"
    f" WHERE table_schema IN {BUILT_IN}",
    "TABLE information_schema.keywords",
    "TABLE information_schema.innodb_ft_default_stopword",
    "SELECT variable_name FROM performance_schema.global_status",
    "SELECT variable_name FROM performance_schema.session_status",
]


def run(connection, script: str) -> None:
    for statement in script.split(";"):
        ask(connection, statement)


def facts(server) -> set[tuple]:
    """Each list's entries, the kind of each value, and who may read or set it."""
    with server.connect() as admin:
        run(admin, "CREATE USER nobody IDENTIFIED BY 'secret'")
        found = {(query, *row) for query in LISTS for row in ask(admin, query)}
        for scope in ("GLOBAL", "SESSION"):
            found |= {(scope, name, value.isdigit()) for name, value in ask(admin, f"SHOW {scope} STATUS")}
            found |= {(scope, name) for name, _ in ask(admin, f"SHOW {scope} VARIABLES")}
        for name, _ in ask(admin, "SHOW VARIABLES"):
            ((value,),) = ask(admin, f"SELECT @@{name}")
            found.add((name, isinstance(value, str | None), refusal(admin, f"SELECT @@session.{name}")))
        with server.connect(user="nobody", password="secret") as nobody:
            for database, table, _ in ask(admin, LISTS[0]):
                assert refusal(admin, f"TABLE {database}.{table} LIMIT 1") is None
                found.add((database, table, refusal(nobody, f"TABLE {database}.{table} LIMIT 1")))
    return found


@needs_mysql
def test_the_lists_are_those_of_mysql(served):
    with running_mysql() as mysql:
        theirs = facts(mysql)
    ours = facts(served)
    # `mysqldump` reads this empty table, and here needs no privilege for that.
    assert theirs - ours == {("information_schema", "FILES", 1227)}
    own = [fact for fact in ours - theirs if not any(word in str(fact) for word in ("aurora_", "REPLICA_HOST_STATUS"))]
    assert own == [("information_schema", "FILES", None)]


@pytest.mark.parametrize(
    "assignment",
    ["timestamp = 1", "insert_id = 5", "default_week_format = 3", "block_encryption_mode = 'aes-256-cbc'"],
)
def test_a_variable_that_would_change_results_keeps_its_value(served_module, assignment):
    with served_module.connect() as connection:
        assert refusal(connection, f"SET {assignment}") == 1235


@pytest.fixture
def admin(served):
    with served.connect() as connection:
        run(connection, "CREATE USER ann IDENTIFIED BY 'secret'; CREATE USER bob IDENTIFIED BY 'other'")
        run(connection, "GRANT ALL ON aurora.* TO ann; CREATE TABLE t (a int, b int)")
        yield connection


@pytest.fixture
def ann(served, admin):
    with served.connect(user="ann") as connection:
        yield connection


def test_the_accounts_need_select(admin, ann):
    denied = ["TABLE mysql.user", "SELECT (SELECT count(*) FROM mysql.db)", "DESCRIBE mysql.user"]
    assert [refusal(ann, text) for text in [*denied, "SHOW CREATE USER bob"]] == [1142, 1142, 1142, 1044]
    assert " AS <secret> " in ask(ann, "SHOW CREATE USER CURRENT_USER")[0][0]
    assert ask(ann, "SELECT DISTINCT grantee FROM information_schema.user_privileges") == [("'ann'@'%'",)]
    assert ask(ann, "SELECT table_name FROM information_schema.tables WHERE table_schema = 'mysql'") == []
    ask(admin, "GRANT SELECT ON mysql.user TO ann")
    assert [refusal(ann, text) for text in denied] == [None, 1142, None]
    assert "SCRAM-SHA-256" in ask(ann, "SHOW CREATE USER bob")[0][0]
    ask(admin, "REVOKE SELECT ON mysql.user FROM ann")
    assert refusal(ann, denied[0]) == 1142
    changes = ["DELETE FROM mysql.user", "ALTER TABLE mysql.user ADD a int", "CREATE TABLE mysql.t (a int)"]
    assert [refusal(admin, text) for text in changes] == [1142, 1044, 1044]


def test_a_view_reads_the_accounts_as_its_definer(admin, ann):
    assert refusal(ann, "CREATE VIEW mine AS SELECT authentication_string FROM mysql.user") == 1142
    ask(admin, "CREATE VIEW names AS SELECT User FROM mysql.user")
    assert ask(ann, "TABLE names") == [("admin",), ("ann",), ("bob",)]
    ask(admin, "CREATE DEFINER = ann VIEW hashes AS SELECT authentication_string FROM mysql.user")
    assert refusal(admin, "TABLE hashes") == 1142
    ask(ann, "CREATE VIEW shown AS SELECT * FROM `show create user`(NULL, 'ann', NULL)")
    assert refusal(admin, "TABLE shown") == 1305
    ask(ann, "CREATE FUNCTION peek() RETURNS text DETERMINISTIC RETURN (SELECT max(User) FROM mysql.user)")
    assert refusal(admin, "SELECT peek()") == 1142


def test_only_a_superuser_reads_the_accounts_of_the_past(served, admin, ann):
    ask(admin, "GRANT SELECT ON mysql.* TO ann")
    served.db.snapshot("before")
    for connection in (admin, ann):
        ask(connection, "SET aurora_read_at = 'before'")
    statements = ["TABLE mysql.user", "SHOW CREATE USER bob"]
    assert [refusal(who, text) for who in (admin, ann) for text in statements] == [None, None, 1142, 1044]


def test_show_create_user_makes_the_account_again(served, admin):
    run(admin, "CREATE ROLE reader; GRANT reader TO bob; SET DEFAULT ROLE reader TO bob")
    ask(admin, "ALTER USER bob WITH MAX_USER_CONNECTIONS 1")
    ((statement,),) = ask(admin, "SHOW CREATE USER bob")
    run(admin, f"DROP USER bob; {statement}")
    assert ask(admin, "SHOW CREATE USER bob") == [(statement,)]
    assert served.db.sql("SELECT rolconnlimit FROM pg_roles WHERE rolname = 'bob'").to_list() == [(1,)]
    with served.connect(user="bob"), pytest.raises(pymysql.OperationalError, match="1226"):
        served.connect(user="bob")
    assert refusal(admin, "ALTER USER bob WITH MAX_QUERIES_PER_HOUR 9") == 1235


def test_roles_and_the_grants_of_postgresql_are_shown(served, admin):
    run(admin, "CREATE ROLE reader, deep; GRANT deep TO reader WITH ADMIN OPTION; GRANT reader TO bob")
    run(admin, "SET DEFAULT ROLE reader TO bob; GRANT INSERT, DELETE ON t TO deep")
    served.db.sql("GRANT SELECT (a), UPDATE (a) ON t TO reader")
    served.db.sql("GRANT TRIGGER ON t TO bob")
    assert ask(admin, "SELECT User, Table_name, Table_priv, Column_priv FROM mysql.tables_priv") == [
        ("bob", "t", "Trigger", ""),
        ("deep", "t", "Insert,Delete", ""),
        ("reader", "t", "", "Select,Update"),
    ]
    assert ask(admin, "SELECT User, Column_name, Column_priv FROM mysql.columns_priv") == [
        ("reader", "a", "Select,Update")
    ]
    expected = {
        "grantee, role_name, is_default FROM applicable_roles": [("bob", "reader", "YES"), ("reader", "deep", "NO")],
        "role_name FROM administrable_role_authorizations": [("deep",)],
        "role_name FROM enabled_roles": [("reader",)],
        "grantee, table_name, privilege_type FROM role_table_grants": [("deep", "t", "Insert,Delete")],
        "grantee, column_name FROM role_column_grants": [("reader", "a")],
        "grantee, privilege_type FROM table_privileges": [("'bob'@'%'", "TRIGGER")],
    }
    with served.connect("information_schema", user="bob") as bob:
        assert {query: ask(bob, f"SELECT {query}") for query in expected} == expected
        ask(bob, "SET ROLE NONE")
        assert ask(bob, "TABLE enabled_roles") == ask(bob, "TABLE role_table_grants") == []


def test_a_stored_database_keeps_its_name():
    with au.open(memory=True) as db, serving(db) as server:
        db.sql("CREATE DATABASE performance_schema")
        with server.connect("performance_schema") as connection:
            run(connection, "CREATE TABLE threads (a int); INSERT INTO threads VALUES (7)")
            assert (ask(connection, "SHOW TABLES"), ask(connection, "TABLE threads")) == ([("threads",)], [(7,)])


def test_an_embedded_session_has_them_too():
    with au.open(memory=True) as db:
        assert db.sql("SELECT User FROM mysql.user", dialect="mysql").to_list() == [("admin",)]
        with db.sql_session(dialect="mysql") as session:
            assert session.sql("SHOW STATUS LIKE 'Com_select'").to_list() == [("Com_select", "0")]
        db.sql("CREATE TABLE z (a char(0))", dialect="mysql")
        with pytest.raises(au.exceptions.AuroraError):
            db.sql("INSERT INTO z VALUES ('x')")
