"""``mysqldump --all-databases`` and ``pg_dumpall`` carry MySQL's accounts."""

import pymysql
import pytest

import aurora_engine as au
from tests.mysql.servers import ask, needs_mysql, refusal, running_mysql, serving
from tests.mysql.test_dumps_across_dialects import on_postgres, succeeds

pytestmark = needs_mysql

ACCOUNTS = r"""
    CREATE DATABASE my_shop; CREATE TABLE my_shop.t (n int); CREATE TABLE my_shop.gone (n int);
    CREATE USER ann IDENTIFIED BY 'secret';
    CREATE USER bob@localhost IDENTIFIED BY 'other' WITH MAX_USER_CONNECTIONS 9;
    CREATE USER boss, idle ACCOUNT LOCK; CREATE ROLE adder, reader;
    GRANT ALL ON *.* TO boss WITH GRANT OPTION; GRANT PROCESS, CREATE USER ON *.* TO ann;
    GRANT UPDATE ON `my\_shop`.* TO ann; GRANT CREATE ON `test%`.* TO ann;
    GRANT SELECT ON my_shop.t TO reader; GRANT INSERT ON my_shop.t TO adder;
    GRANT DELETE ON my_shop.gone TO bob@localhost WITH GRANT OPTION; DROP TABLE my_shop.gone;
    GRANT reader, adder TO ann; GRANT reader TO bob@localhost WITH ADMIN OPTION; SET DEFAULT ROLE reader TO ann;
"""
PROGRAMS = """
    CREATE PROCEDURE my_shop.p() SELECT 1; GRANT EXECUTE ON PROCEDURE my_shop.p TO ann;
    CREATE DEFINER = ann VIEW my_shop.v AS SELECT n FROM my_shop.t;
"""
NAMES = ["ann", "bob@localhost", "boss", "idle", "adder", "reader"]


@pytest.fixture
def source(served):
    succeeds(served.run("mysql", input=ACCOUNTS))
    return served


def grants(server) -> list:
    with server.connect() as connection:
        return [ask(connection, f"SHOW GRANTS FOR {name}") for name in NAMES]


def check_accounts(db, source):
    with serving(db, trust=False, password="restored") as target:
        assert grants(target) == grants(source)
        with target.connect(user="ann", password="secret") as ann:
            statements = ["TABLE my_shop.t", "INSERT INTO my_shop.t VALUES (1)", "SET ROLE adder"]
            assert [refusal(ann, text) for text in [*statements, statements[1]]] == [None, 1142, None, None]
        with target.connect(user="bob", password="other") as bob:
            assert refusal(bob, "TABLE my_shop.t") == 1142
        with pytest.raises(pymysql.OperationalError, match="1045"):
            target.connect(user="ann", password="other")
    columns = "rolname, rolsuper, rolcanlogin, rolconnlimit, rolpassword"
    roles = f"SELECT {columns} FROM pg_authid WHERE rolname <> 'admin' ORDER BY 1"
    assert db.sql(roles).to_list() == source.db.sql(roles).to_list()


@pytest.mark.parametrize("options", [[], ["--single-transaction", "--source-data=2", "--set-gtid-purged=OFF"]])
def test_mysqldump_carries_them(source, options):
    succeeds(source.run("mysql", input=PROGRAMS))
    source.db.enable_change_log()
    dump = succeeds(source.run("mysqldump", "--all-databases", "--routines", "--set-gtid-purged=OFF", *options))
    with au.open(memory=True) as db:
        with serving(db) as target:
            succeeds(target.run("mysql", input=dump))
        check_accounts(db, source)


def test_pg_dumpall_carries_them(source):
    dump = succeeds(on_postgres(source, "pg_dumpall", "aurora", "--database=aurora"))
    with au.open(memory=True) as db:
        with serving(db) as target:
            done = on_postgres(target, "psql", "aurora", "--no-psqlrc", script=dump)
            assert [line for line in done.stderr.splitlines() if "ERROR" in line and "already exists" not in line] == []
        check_accounts(db, source)


def test_they_arrive_in_mysql_locked(source):
    succeeds(source.run("mysql", input=PROGRAMS))
    dump = succeeds(source.run("mysqldump", "--all-databases", "--routines", "--set-gtid-purged=OFF"))
    with running_mysql(gtid_mode="OFF") as mysql:
        succeeds(mysql.run("mysql", input=dump))
        assert [grants(mysql)[at] for at in (1, 4, 5)] == [grants(source)[at] for at in (1, 4, 5)]
        with pytest.raises(pymysql.OperationalError, match="3118"):
            mysql.connect(user="ann", password="")


@pytest.mark.parametrize("arguments", [["mysql"], ["--all-databases", "--no-create-db"]])
def test_mysqldump_stops_if_it_would_leave_them_out(source, arguments):
    done = source.run("mysqldump", *arguments)
    assert (done.returncode != 0, "mysql.user" in done.stderr) == (True, True)


def test_other_users_get_no_hashes(source):
    with source.connect(user="ann") as ann:
        ask(ann, "SET information_schema_stats_expiry = 0")
        assert "USER" not in ask(ann, "SHOW CREATE DATABASE mysql")[0][1]
    for user, has_labels in (("admin", True), ("ann", False), ("admin", True)):
        with source.db.sql_session(user=user) as session:
            assert bool(session.sql("SELECT label FROM pg_shseclabel").to_list()) == has_labels
    dump = succeeds(
        on_postgres(source, "pg_dumpall", "aurora", "--database=aurora", "--globals-only", "--no-role-passwords")
    )
    assert ("SCRAM" in dump, "GRANT PROCESS" in dump) == (False, True)
    # The label of another password changes nothing.
    succeeds(source.run("mysql", input="ALTER USER ann IDENTIFIED BY 'newer'"))
    labels = [line for line in dump.splitlines() if line.startswith("SECURITY LABEL") and "MASKED" in line]
    assert len(labels) == 2
    succeeds(on_postgres(source, "psql", "aurora", script="\n".join(labels)))
    with serving(source.db, trust=False, password="secret") as guarded:
        guarded.connect(user="ann", password="newer").close()


def test_a_cluster_without_mysqls_grants_has_no_labels(served):
    served.db.sql("CREATE USER ann PASSWORD 'secret'")
    assert served.db.sql("SELECT label FROM pg_shseclabel").to_list() == []
