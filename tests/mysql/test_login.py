"""Passwords, TLS, changing the user, and the endpoints of MySQL's clients."""

import hashlib
import json
import logging
from urllib.parse import urlsplit

import mysql.connector
import pymysql
import pytest

import aurora_engine as au
from aurora_engine.cli import main
from tests.cli.serving import serving as serve_command
from tests.mysql.servers import Server, ask, needs_mysql, refusal, serving
from tests.server.certificates import self_signed
from tests.support import eventually

METHODS = ["caching_sha2_password", "mysql_native_password"]


@pytest.fixture(scope="module")
def tls(tmp_path_factory):
    return self_signed(tmp_path_factory.mktemp("tls"))


@pytest.fixture(scope="module")
def guarded(tls):
    with au.open(memory=True) as db, serving(db, trust=False, password="of admin", slow_query=0, **tls) as server:
        db.sql("create user ann password 'of änn'")
        db.sql("create user no_password")
        yield server


def log_in(server, **options):
    return mysql.connector.connect(**server.address(**options), use_pure=True, autocommit=True)


@pytest.mark.parametrize("method", METHODS)
@pytest.mark.parametrize("is_plain", [True, False])
def test_only_the_right_password_logs_in(guarded, method, is_plain):
    options = {"auth_plugin": method, "ssl_disabled": is_plain}
    with log_in(guarded, user="ann", password="of änn", **options) as connection:
        assert ask(connection, "select current_user(), user()") == [("ann@%", "ann@localhost")]
    for user, password in [("ann", "of admin"), ("ann", ""), ("no_password", ""), ("nobody", "of admin")]:
        with pytest.raises(mysql.connector.Error, match=rf"1045 \(28000\): Access denied for user '{user}'"):
            log_in(guarded, user=user, password=password, **options)


@needs_mysql
@pytest.mark.parametrize("method", METHODS)
def test_the_shell_verifies_the_certificate(guarded, tls, method):
    options = [f"--default-auth={method}", "--ssl-mode=VERIFY_IDENTITY", f"--ssl-ca={tls['tls_cert']}"]
    done = guarded.run("mysql", *options, "-Ne", "select length(repeat('x', 100000))")
    assert (done.stdout, done.stderr) == ("100000\n", "")


@pytest.mark.parametrize("method", METHODS)
def test_sha_1_is_stored_only_for_an_account_that_asks_for_it(tmp_path, method):
    def is_stored(password):
        hashed = hashlib.sha1(hashlib.sha1(password.encode()).digest()).digest()
        text = json.dumps(list(hashed), separators=(",", ":")).encode()
        return any(text in path.read_bytes() for path in (tmp_path / "db").rglob("*") if path.is_file())

    with au.open(tmp_path / "db") as db, serving(db, trust=False, password="of admin") as server:
        admin = log_in(server)
        for statement, password, has_sha_1 in [
            ("create user ann identified by 'first'", "first", False),
            ("alter user ann identified with mysql_native_password by 'second'", "second", True),
            ("set password for ann = 'third'", "third", True),
            ("alter user ann identified with caching_sha2_password by 'fourth'", "fourth", False),
        ]:
            ask(admin, statement)
            assert is_stored(password) is has_sha_1
            log_in(server, user="ann", password=password, auth_plugin=method, ssl_disabled=True).close()
        assert not is_stored("of admin")


def test_a_password_without_the_hashes_of_mysql_works_only_with_tls(guarded, caplog):
    [(verifier,)] = guarded.db.sql("select rolpassword from pg_authid where rolname = 'admin'").to_list()
    guarded.db.sql(f"create user old password '{verifier}'")
    log_in(guarded, user="old").close()
    with pytest.raises(mysql.connector.Error, match="1045"):
        log_in(guarded, user="old", ssl_disabled=True)
    assert eventually(lambda: "set the password again" in caplog.text)
    guarded.db.sql("alter user old password 'new'")
    guarded.db.sql("alter user old createdb")
    log_in(guarded, user="old", password="new", ssl_disabled=True).close()
    guarded.db.sql(f"alter user old password '{verifier}'")
    with pytest.raises(mysql.connector.Error, match="1045"):
        log_in(guarded, user="old", password="new", ssl_disabled=True)


def test_a_change_of_user_needs_the_password_and_starts_a_new_session(guarded):
    connection = log_in(guarded)
    ask(connection, "set @a = 1")
    connection.cmd_change_user("ann", "of änn", "aurora")
    assert ask(connection, "select current_user(), @a") == [("ann@%", None)]
    with pytest.raises(mysql.connector.Error, match="1045"):
        connection.cmd_change_user("admin", "of änn", "aurora")


def test_a_backup_user_can_lock_the_tables_that_it_may_read(guarded):
    with guarded.connect() as admin, guarded.connect(user="ann", password="of änn".encode()) as ann:
        ask(admin, "create table posts (a int primary key)")
        ask(admin, "grant lock tables on aurora.* to ann")
        assert refusal(ann, "lock tables posts read") == 1142
        ask(admin, "grant select on aurora.* to ann")
        ask(ann, "lock tables posts read")
        assert ask(ann, "select * from posts") == []
        ask(ann, "unlock tables")
        assert refusal(ann, "insert into posts values (1)") == 1142
        ask(admin, "revoke select, lock tables on aurora.* from ann")


def test_a_user_has_only_its_own_rights(guarded):
    with guarded.connect() as admin, guarded.connect(user="ann", password="of änn".encode()) as ann:
        guarded.db.sql("create table secrets (a int primary key)")
        guarded.db.sql("create database closed")
        guarded.db.sql("revoke connect on database closed from public")
        statements = ["select * from secrets", "use closed", f"kill {admin.thread_id()}", "show binary logs"]
        assert [refusal(ann, statement) for statement in statements] == [1142, 1044, 1095, 1227]
        assert {row[1] for row in ask(ann, "show processlist")} == {"ann"}
        guarded.db.sql("grant select on secrets to ann")
        assert [refusal(ann, "lock tables secrets read"), refusal(ann, "flush tables with read lock")] == [1142, 1227]
        ask(ann, "begin")
        assert ask(ann, "select * from secrets") == []
        guarded.db.sql("revoke select on secrets from ann")
        assert refusal(ann, "select * from secrets") == 1142


def test_a_grant_on_a_database_gives_nothing_beyond_it(served):
    with served.connect() as admin:
        for statement in ("create user bo", "grant create, alter on own.* to bo"):
            ask(admin, statement)
        with served.connect(user="bo") as bo:
            for statement in ("create database own collate utf8mb4_bin", "set foreign_key_checks = 0"):
                ask(bo, statement)
            assert refusal(bo, "create table own.c (p int, foreign key (p) references aurora.later (id))") == 1142
            ask(admin, "create table own.t as select 'secret' as s")
            with pytest.raises(pymysql.MySQLError, match=r"1366.*a stored value cannot be converted"):
                ask(bo, "alter table own.t modify s int")
            ask(admin, "revoke all privileges, grant option from bo")
            assert [refusal(bo, "drop database own"), refusal(bo, "create table own.u (a int)")] == [1044, 1142]


def test_a_verifier_with_too_many_iterations_is_not_computed(guarded):
    [(verifier,)] = guarded.db.sql("select rolpassword from pg_authid where rolname = 'admin'").to_list()
    guarded.db.sql(f"create user slow password '{verifier.replace('$4096:', '$4294967295:')}'")
    with pytest.raises(mysql.connector.Error, match="1045"):
        log_in(guarded, user="slow")


def test_passwords_stay_out_of_the_log(guarded, caplog):
    caplog.set_level(logging.DEBUG, "aurora_engine.server")
    with guarded.connect() as connection:
        for statement in ("create user bob identified by 'hush'", 'set password for bob = "hush"', "do 'last'"):
            refusal(connection, statement)
    assert eventually(lambda: "do 'last'" in caplog.text)
    assert "create user bob" in caplog.text
    assert "hush" not in caplog.text


def test_the_endpoints_lead_to_the_writer_and_to_a_replica(cluster_dir):
    with serve_command(cluster_dir, "--trust", "--replicas=1", "--mysql-port=0") as served:
        ports = [urlsplit(served.announced[key]).port for key in ("mysql_url", "mysql_reader_url")]
        cluster, reader = (Server(port, "admin", database="aurora") for port in ports)
        writer, replica = cluster.connect(), reader.connect(autocommit=False)
        ask(writer, "create table t (a int primary key)")
        ask(writer, "insert into t values (1)")
        assert [ask(one, "select @@innodb_read_only") for one in (writer, replica)] == [[(0,)], [(1,)]]
        assert eventually(lambda: replica.rollback() or refusal(replica, "select a from t") is None)
        assert eventually(lambda: replica.rollback() or ask(replica, "select a from t") == [(1,)])
        writes = ["insert into t values (2)", "select a from t for update", "drop table t"]
        assert [refusal(replica, statement) for statement in writes] == [1290] * 3
        assert main(["failover", str(cluster_dir)]) == 0
        with pytest.raises(pymysql.OperationalError):
            eventually(lambda: not ask(writer, "select 1"))
        with cluster.connect() as promoted:
            ask(promoted, "insert into t values (2)")


def test_a_region_replica_refuses_writes(tmp_path):
    with au.open(tmp_path / "us", region="us") as source:
        source.sql("create table t (a int primary key)")
        with source.create_region_replica(tmp_path / "eu", region="eu") as replica, serving(replica) as server:
            connection = server.connect(autocommit=False)
            statements = ["select a from t", "insert into t values (1)", "create table u (a int)"]
            assert [refusal(connection, statement) for statement in statements] == [None, 1290, 1290]


def test_policies_and_column_grants_hold_for_a_client(served):
    for statement in (
        "create user cy",
        "create table notes as select 'cy' as author, 1 as hidden union select 'di', 2",
        "grant select (author) on notes to cy",
        "create policy own on notes using (author = current_user)",
        "alter table notes enable row level security",
    ):
        served.db.sql(statement)
    with served.connect(user="cy") as cy:
        assert ask(cy, "select author from aurora.notes") == [("cy",)]
        assert refusal(cy, "select hidden from aurora.notes") == 1142
