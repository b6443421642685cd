"""The audit log of servers, commands and programs."""

import contextlib
import getpass
import json
import logging
import os
import resource
import signal
import socket
import stat
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlsplit

import psycopg
import pymysql
import pytest

import aurora_engine as au
from aurora_engine import _engine, audit
from aurora_engine.cli import main
from aurora_engine.exceptions import InvalidOption, UnknownSnapshot, UnknownTable
from tests.cli.serving import ask, connect, get, serving
from tests.distributed.deployment import up
from tests.support import PATIENCE_S, eventually

SECRET = "hunter2"


class Log:
    """Reads the records that a file has got since the last call."""

    def __init__(self, path: Path) -> None:
        self.path, self._read = path, 0

    def new(self, *names: str, event: str | None = None) -> list:
        """These fields of each record. Logins are left out unless they are asked for."""
        lines = self.path.read_text().splitlines()[self._read :]
        self._read += len(lines)
        assert not [line for line in lines if SECRET in line]
        records = [
            one for one in map(json.loads, lines) if (one["event"] == event if event else one["event"] != "login")
        ]
        return [tuple(one.get(name) for name in names) for one in records]


@pytest.fixture(scope="module")
def directory(tmp_path_factory):
    return tmp_path_factory.mktemp("audited") / "cluster"


@pytest.fixture(scope="module")
def served(directory):
    flags = "--mysql-port", "0", "--audit-log", str(directory.parent / "audit.jsonl")
    with serving(directory, *flags, password=SECRET) as served:
        ask(served.url, f"CREATE ROLE ann LOGIN PASSWORD '{SECRET}'", password=SECRET)
        ask(served.url, "CREATE TABLE notes (id int PRIMARY KEY, body text)", password=SECRET)
        yield served


@pytest.fixture
def log(served, directory):
    log = Log(directory.parent / "audit.jsonl")
    log.new()
    return log


@pytest.fixture
def admin(served):
    with connect(served.url, password=SECRET) as connection:
        yield connection


def mysql(served, user="admin", password=SECRET, database="aurora"):
    port = urlsplit(served.announced["mysql_url"]).port
    return pymysql.connect(
        host="127.0.0.1", port=port, user=user, password=password, database=database, autocommit=True
    )


def attempt(connection, *statements):
    for statement in statements:
        with contextlib.suppress(psycopg.Error, pymysql.Error):
            connection.cursor().execute(statement)


def test_logins_of_both_protocols_are_recorded(served, log):
    with connect(served.url, user="ann", password=SECRET) as ann:
        [(port, pid)] = ann.execute("SELECT inet_client_port(), pg_backend_pid()")
    assert log.new("user", "address", "connection", "database", "outcome", event="login") == [
        ("ann", f"127.0.0.1:{port}", pid, "aurora", "accepted")
    ]
    for options in ({"password": SECRET + "x"}, {"dbname": "none"}, {"options": SECRET}, {"user": 'a"\n\u2028b'}):
        with pytest.raises(psycopg.OperationalError):
            connect(served.url, **{"password": SECRET} | options)
    mysql(served, "ann").close()
    with pytest.raises(pymysql.OperationalError):
        mysql(served, "ann", SECRET + "x")
    assert log.new("interface", "user", "outcome", "reason", event="login") == [
        ("postgresql", "admin", "refused", "authentication failed"),
        ("postgresql", "admin", "refused", "unknown database"),
        ("postgresql", "admin", "refused", "error"),
        ("postgresql", 'a"\n\u2028b', "refused", "authentication failed"),
        ("mysql", "ann", "accepted", None),
        ("mysql", "ann", "refused", "not authorized"),
    ]
    assert stat.S_IMODE(log.path.stat().st_mode) == 0o600


def test_refused_statements_are_recorded_without_their_values(served, log):
    with connect(served.url, user="ann", password=SECRET) as ann:
        attempt(
            ann,
            f"SELECT * FROM notes /* {SECRET} */ WHERE body = '{SECRET}' AND id = 4711",
            f"ALTER ROLE admin PASSWORD '{SECRET}'",
            f"SELECT aurora_backtrack('{SECRET}')",
            f"SELECT '{SECRET}'::int",
            "DO $$ BEGIN DROP TABLE notes; EXCEPTION WHEN OTHERS THEN END $$",
            f"DO $$ BEGIN RAISE insufficient_privilege USING MESSAGE = '{SECRET}'; END $$",
        )
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            ann.execute("DELETE FROM notes WHERE body = %s", [SECRET])
    with mysql(served, "ann") as ann:
        attempt(ann, f'INSERT INTO notes VALUES (1, "{SECRET}")', f"CREATE USER 'x'@'%' IDENTIFIED BY '{SECRET}'")
    records = log.new("event", "outcome", "user", "sqlstate", "statement")
    assert {one[:4] for one in records} == {("statement", "refused", "ann", "42501")}
    assert [one[4] for one in records] == [
        "SELECT * FROM notes WHERE body = $1 AND id = $2",
        "ALTER ROLE admin PASSWORD $1",
        "SELECT aurora_backtrack($1)",
        "DO $$ BEGIN DROP TABLE notes; EXCEPTION WHEN OTHERS THEN END $$",
        "DO $$ BEGIN RAISE insufficient_privilege USING MESSAGE = $1; END $$",
        "DELETE FROM notes WHERE body = $1",
        "INSERT INTO notes VALUES (?, ?)",
        "CREATE USER 'x'@'%' IDENTIFIED BY ?",
    ]


def test_a_long_refused_statement_keeps_its_end(served, log):
    statement = f"/* {'x' * 2000} */ SELECT '{SECRET * 300}' FROM notes"
    with connect(served.url, user="ann", password=SECRET) as one, mysql(served, "ann") as other:
        attempt(one, statement)
        attempt(other, statement)
    assert log.new("statement") == [("SELECT $1 FROM notes",), ("SELECT ? FROM notes",)]


def test_a_member_sends_all_changes_of_a_transaction(directory, log):
    with au.open(directory, shared=True) as db, db.sql_session() as session:
        for statement in ["BEGIN", "CREATE SCHEMA one", "DROP SCHEMA one", "COMMIT"]:
            session.sql(statement)
    assert log.new("action", "outcome") == [("CREATE SCHEMA", "committed"), ("DROP SCHEMA", "committed")]


def test_changes_say_whether_they_have_committed(admin, log):
    attempt(
        admin,
        *["BEGIN", f"CREATE ROLE bob PASSWORD '{SECRET}'", "SAVEPOINT s", "GRANT ann TO bob", "ROLLBACK TO s"],
        *["GRANT SELECT ON notes TO bob", "SAVEPOINT s", "DROP TABLE notes", "ROLLBACK TO s", "COMMIT"],
        *["BEGIN", "CREATE INDEX ON notes (body)", "ROLLBACK"],
        f"ALTER TABLE notes ADD n int DEFAULT '{SECRET}'",
        "CREATE TABLE a (name varchar(20)); SELECT 1 / 0",
        *["VACUUM notes", "INSERT INTO notes VALUES (1)", "TRUNCATE notes"],
    )
    assert log.new("event", "statement", "outcome") == [
        ("grant", "GRANT ann TO bob", "rolled back"),
        ("schema", "DROP TABLE notes", "rolled back"),
        ("role", "CREATE ROLE bob PASSWORD $1", "committed"),
        ("grant", "GRANT SELECT ON notes TO bob", "committed"),
        ("schema", "CREATE INDEX ON notes (body)", "rolled back"),
        ("schema", "ALTER TABLE notes ADD n int DEFAULT $1", "failed"),
        ("schema", "CREATE TABLE a (name varchar(20))", "rolled back"),
        ("schema", "TRUNCATE notes", "committed"),
    ]


def test_a_change_is_rolled_back_when_its_client_leaves(served, log):
    with contextlib.closing(connect(served.url, password=SECRET)) as connection:
        connection.execute("BEGIN; CREATE SCHEMA left_open")
    assert eventually(lambda: "left_open" in log.path.read_text())
    assert log.new("action", "outcome") == [("CREATE SCHEMA", "rolled back")]


def test_changes_within_routines_name_the_caller(served, admin, log):
    admin.execute(
        """CREATE FUNCTION hire(name text, word text) RETURNS void LANGUAGE plpgsql SECURITY DEFINER AS $$
        BEGIN
            BEGIN CREATE SCHEMA undone; RAISE 'no'; EXCEPTION WHEN OTHERS THEN END;
            EXECUTE format('CREATE ROLE %I PASSWORD %L', name, word);
        END $$"""
    )
    log.new()
    ask(served.url, f"SELECT hire('cy', '{SECRET}')", user="ann", password=SECRET)
    admin.execute("DO $$ BEGIN CREATE SCHEMA kept; COMMIT; DROP SCHEMA kept; ROLLBACK; END $$")
    assert log.new("statement", "outcome", "user", "role") == [
        ("CREATE SCHEMA undone", "rolled back", "ann", "admin"),
        ("CREATE ROLE cy PASSWORD $1", "committed", "ann", "admin"),
        ("CREATE SCHEMA kept", "committed", "admin", None),
        ("DROP SCHEMA kept", "rolled back", "admin", None),
    ]


def test_changes_in_mysql_keep_the_names_of_accounts(served, log):
    with mysql(served) as client:
        attempt(
            client,
            f"CREATE USER 'di'@'%' IDENTIFIED BY '{SECRET}'",
            f"SET PASSWORD FOR 'di' = '{SECRET}'",
            "GRANT SELECT ON aurora.notes TO 'di'",
            "SET sql_mode = 'NO_BACKSLASH_ESCAPES'",
            f"CREATE TABLE m (a varchar(9) DEFAULT '\\', b varchar(9) DEFAULT '{SECRET}') # {SECRET}",
        )
    assert log.new("interface", "event", "outcome", "statement") == [
        ("mysql", "role", "committed", "CREATE USER 'di'@'%' IDENTIFIED BY ?"),
        ("mysql", "role", "committed", "SET PASSWORD FOR 'di' = ?"),
        ("mysql", "grant", "committed", "GRANT SELECT ON aurora.notes TO 'di'"),
        ("mysql", "schema", "committed", "CREATE TABLE m (a varchar(9) DEFAULT ?, b varchar(9) DEFAULT ?)"),
    ]


def test_the_servers_log_has_each_action_once_whoever_asks(admin, directory, log):
    admin.execute("SELECT aurora_snapshot('one')")
    assert main(["snapshot", str(directory), "two"]) == 0
    assert main(["snapshot", str(directory), "two", "--delete", "--audit-log", str(log.path)]) == 0
    with au.open(directory, shared=True, audit_log=directory.parent / "own.jsonl") as db:
        db.sql("CREATE TABLE of_a_program (id int)")
        db.drop_table("of_a_program")
        with pytest.raises(UnknownSnapshot):
            db.backtrack(SECRET)
    assert main(["backtrack", str(directory), "one"]) == 0
    me = getpass.getuser()
    assert log.new("event", "action", "snapshot", "outcome", "interface", "os_user") == [
        ("snapshot", "create", "one", "succeeded", "postgresql", None),
        ("snapshot", "create", "two", "succeeded", "command", me),
        ("snapshot", "delete", "two", "succeeded", "command", me),
        ("schema", "CREATE TABLE", None, "committed", "python", me),
        ("schema", "DROP TABLE", None, "committed", "python", me),
        ("backtrack", None, None, "failed", "python", me),
        ("backtrack", None, "one", "succeeded", "command", me),
    ]
    assert Log(directory.parent / "own.jsonl").new("pid") == [(os.getpid(),)] * 3


def test_planned_and_automatic_failovers_are_recorded(tmp_path):
    log, roles = Log(tmp_path / "audit.jsonl"), ("writer", "replica")
    flags = "--replicas", "1", "--trust", "--http-port", "0", "--audit-log", str(log.path)
    with serving(tmp_path / "cluster", *flags) as served:
        first, second = served.instances(*roles)
        assert main(["failover", str(tmp_path / "cluster")]) == 0
        assert eventually(lambda: served.instances(*roles)[0]["name"] == second["name"])
        served.kill(second)
        assert eventually(lambda: log.path.read_text().count('"promote"') == 2)
        assert log.new("action", "to", "interface", event="failover") == [
            ("promote", second["name"], "cluster"),
            ("request", second["name"], "command"),
            ("promote", first["name"], "cluster"),
        ]


def test_a_distributed_cluster_records_the_commands_of_other_processes(tmp_path, monkeypatch):
    log = Log(tmp_path / "up" / "audit.jsonl")
    flags = "--trust", "--replicas", "0", "--audit-log", str(log.path), "--no-statement-stats"
    with up(tmp_path / "up", *flags) as (_, ready):
        monkeypatch.setenv("AURORA_TLS", ready["tls"])
        ask(ready["url"], "CREATE TABLE t (id int)")
        assert main(["snapshot", ready["cluster_url"], "one"]) == 0
        assert ask(ready["url"], "SELECT count(*) FROM aurora_stat_statements") == 0
    assert log.new("event", "interface") == [("schema", "postgresql"), ("snapshot", "command")]


def test_a_connection_of_the_console_has_the_address_of_the_browser(tmp_path):
    log = Log(tmp_path / "audit.jsonl")
    with au.open(memory=True, audit_log=log.path) as db, socket.create_server(("127.0.0.1", 0)) as relay:
        db.sql(f"ALTER ROLE admin PASSWORD '{SECRET}'")
        limits = {"max_connections": 1, "max_message_bytes": 1 << 20, "login_timeout": PATIENCE_S, "slow_query": None}
        listener = _engine.Listener(db, trust=False, tls=None, **limits)
        url = f"postgresql://admin:{SECRET}@127.0.0.1:{relay.getsockname()[1]}/aurora"
        with ThreadPoolExecutor() as pool:
            answer = pool.submit(ask, url, "SELECT inet_client_port()")
            with relay.accept()[0] as accepted:
                listener.adopt(accepted.fileno(), is_mysql=False, client=("192.0.2.7", 5000))
            assert answer.result() == 5000
        listener.stop()
    assert log.new("interface", "address", "outcome", event="login") == [("console", "192.0.2.7:5000", "accepted")]


def test_a_failover_within_one_process_is_recorded(tmp_path):
    log = Log(tmp_path / "audit.jsonl")
    with au.open(memory=True, replicas=1, audit_log=log.path) as db:
        with audit.acting_as("ann", "192.0.2.7:5000", interface="shop"):
            done = db.failover()
        db.faults.crash_writer()
        assert eventually(lambda: log.path.read_text().count("\n") == 3)
    assert log.new("action", "to", "interface", "user", "address") == [
        ("promote", done.target, "cluster", None, None),
        ("request", done.target, "shop", "ann", "192.0.2.7:5000"),
        ("promote", done.source, "cluster", None, None),
    ]


def test_the_python_api_records_its_schema_changes(tmp_path):
    class Note(au.Row, key="id"):
        id: int

    log = Log(tmp_path / "cluster" / "audit.jsonl")
    with au.open(tmp_path / "cluster", audit_log=log.path) as db:
        notes = db.create_table("notes", Note)
        db.add_column(notes, "body", str, default=SECRET)
        with db.transaction() as tx:
            with contextlib.suppress(ZeroDivisionError), tx.savepoint():
                tx.schema.drop_table("notes")
                raise ZeroDivisionError
            tx.schema.create_index("notes", "by_body", "body")
        with contextlib.suppress(ZeroDivisionError), db.transaction() as tx:
            tx.sql("CREATE VIEW undone AS SELECT 1")
            raise ZeroDivisionError
        with pytest.raises(UnknownTable):
            db.drop_table("none")
    assert log.new("action", "table", "outcome") == [
        ("CREATE TABLE", "notes", "committed"),
        ("ADD COLUMN", "notes", "committed"),
        ("DROP TABLE", "notes", "rolled back"),
        ("CREATE INDEX", "notes", "committed"),
        ("CREATE VIEW", None, "rolled back"),
        ("DROP TABLE", "none", "failed"),
    ]


def test_a_restore_is_recorded(tmp_path):
    log, backup = Log(tmp_path / "audit.jsonl"), tmp_path / "backup"
    with au.open(tmp_path / "source", backup=backup) as db:
        db.sql("CREATE TABLE t (id int)")
        db.backup_now()
    command = ["restore", str(backup), str(tmp_path / "copy"), "--audit-log", str(log.path)]
    assert [main(command), main(command)] == [0, 2]
    assert log.new("event", "outcome", "backup", "to", "error") == [
        ("restore", "succeeded", str(backup), str(tmp_path / "copy"), None),
        ("restore", "failed", str(backup), str(tmp_path / "copy"), "NotACluster"),
    ]
    assert audit.without_secrets(f"s3://key:{SECRET}@bucket/shop?token={SECRET}") == "s3://bucket/shop"


def test_a_log_that_cannot_be_opened_is_refused_before_a_cluster_is_created(tmp_path):
    with pytest.raises(InvalidOption, match="cannot open the audit log"):
        au.open(tmp_path / "cluster", audit_log=tmp_path / "missing" / "audit.jsonl")
    assert not (tmp_path / "cluster").exists()
    with au.open(memory=True, audit_log=tmp_path / "one") as db, pytest.raises(InvalidOption, match="already"):
        db.serve(port=0, trust=True, audit_log=tmp_path / "other")


@pytest.mark.parametrize("flags", [(), ("--replicas", "0")], ids=["alone", "supervised"])
def test_sighup_replaces_a_renamed_log(tmp_path, flags):
    path = tmp_path / "audit.jsonl"
    with (
        serving(tmp_path / "cluster", "--trust", "--audit-log", str(path), *flags) as served,
        connect(served.url) as admin,
    ):
        admin.execute("SELECT aurora_snapshot('old')")
        path.rename(tmp_path / "audit.1")
        served.process.send_signal(signal.SIGHUP)
        assert eventually(path.exists)
        assert stat.S_IMODE(path.stat().st_mode) == 0o600
        admin.execute("SELECT aurora_snapshot('new')")
    assert [Log(one).new("snapshot") for one in (tmp_path / "audit.1", path)] == [[("old",)], [("new",)]]


def test_processes_append_whole_lines(tmp_path):
    program = """if True:
        import sys, aurora_engine as au
        with au.open(memory=True, audit_log=sys.argv[1]) as db:
            for number in range(300):
                au.audit.record(db, "test", "done", number=number, padding="x" * 20_000)"""
    log = Log(tmp_path / "audit.jsonl")
    children = [subprocess.Popen([sys.executable, "-c", program, log.path]) for _ in range(3)]
    assert [child.wait(PATIENCE_S) for child in children] == [0, 0, 0]
    assert sorted(log.new("pid", "number")) == sorted((child.pid, n) for child in children for n in range(300))


def test_a_server_reports_a_full_disk(tmp_path):
    with serving(tmp_path / "cluster", "--trust", "--http-port", "0", "--audit-log", "/dev/full") as served:
        ask(served.url, "CREATE TABLE t (id int)")
        assert eventually(lambda: "ERROR: cannot write to the audit log /dev/full: No space left" in served.log)
        [metric] = [
            line for line in get(f"{served.http_url}/metrics")[1].splitlines() if "audit_records_lost_total{" in line
        ]
        assert float(metric.split()[-1]) == 2


def test_a_line_that_fits_only_in_part_is_taken_back_and_leaves_a_gap(tmp_path, caplog):
    log, limits = Log(tmp_path / "audit.jsonl"), resource.getrlimit(resource.RLIMIT_FSIZE)
    with au.open(memory=True, audit_log=log.path) as db:
        # The limit applies to all files of this process, so it is larger than they are.
        audit.record(db, "test", "first", padding="x" * 8_000_000)
        resource.setrlimit(resource.RLIMIT_FSIZE, (log.path.stat().st_size + 20, limits[1]))
        try:
            db.snapshot("one")
            db.snapshot("two")
        finally:
            resource.setrlimit(resource.RLIMIT_FSIZE, limits)
        db.snapshot("three")
    assert log.new("event", "records") == [("test", None), ("gap", 2), ("snapshot", None)]
    assert [one.levelno for one in caplog.records if one.name == "aurora_engine.audit"] == [logging.ERROR]
