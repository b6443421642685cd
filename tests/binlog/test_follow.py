"""A cluster follows a real MySQL or MariaDB."""

import os
import re
import shutil
import signal
import subprocess
import sys
import threading
from dataclasses import replace

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.cli import main
from tests.binlog.peers import TYPE_ROWS, TYPES, contents, log_end, run
from tests.mysql.servers import HOST, Server, ask, serving
from tests.server.certificates import self_signed
from tests.sql.postgres import free_port
from tests.support import PATIENCE_S, eventually, size

SEED = (
    "create database shop character set utf8mb4",
    "use shop",
    "create table parent (id int auto_increment primary key, name varchar(10) unique)",
    "create table child (id int primary key, parent int, foreign key (parent) references parent (id)"
    " on delete cascade on update cascade)",
    "insert into parent (name) values ('a'), ('b;\\n'), ('c')",
    "insert into child values (1, 1), (2, 2), (3, 3)",
)
CHANGES = (
    "use shop",
    TYPES,
    *TYPE_ROWS,
    # The source logs neither of the changes that these make to the child.
    "delete from parent where id = 1",
    "update parent set id = 20 where id = 2",
    "set foreign_key_checks = 0",
    "delete from parent where id = 3",
    "set foreign_key_checks = 1",
    "create table keyless (a int, b text)",
    "insert into keyless values (1, 'x'), (1, 'x'), (2, null), (3, 'z')",
    "delete from keyless where a = 1 limit 1",
    "update keyless set a = a + 1",
    "begin",
    "insert into parent (name) values ('d')",
    "savepoint s",
    "insert into parent (name) values ('undone')",
    "rollback to s",
    "commit",
    "alter table child add column at datetime(6) default current_timestamp(6), add key (at)",
    "flush binary logs",
    "create table copy as select id, name from parent",
    "rename table copy to renamed",
    "create user passing",
    "drop user passing",
    "create database more",
    "create table more.t (id int auto_increment primary key) auto_increment = 50",
    "insert into more.t values (null)",
    "alter table more.t auto_increment = 90",
    "-- drop user sessions\n# flush them all\ntruncate more.t",
    "create view more.v as select id from more.t",
    "insert into more.t values (null)",
    "create table more.gone (id int)",
    "drop table more.gone",
)
UNLOGGED_INSERT = ("set sql_log_bin = 0", "insert into shop.child values (8, 1)", "set sql_log_bin = 1")


def url_of(server):
    return f"mysql://{server.user}@{HOST}:{server.port}"


def is_in_state(db, state):
    return eventually(lambda: db.replication().state == state, every_s=0.02)


@pytest.fixture
def source(mysql, monkeypatch):
    monkeypatch.setenv("MYSQL_PWD", mysql.password)
    run(mysql, *SEED)
    return mysql


def dump_of(source, path, *options):
    done = source.run("mysqldump", "--single-transaction", "--source-data=2", *options, "--databases", "shop")
    path.write_text(done.stdout)
    return path


def check_move(source, dump, changes=CHANGES):
    with au.open(memory=True) as db, serving(db) as ours:
        db.follow_mysql(url_of(source), dump=dump)
        run(source, *changes)
        position = db.catch_up_with_mysql(timeout=PATIENCE_S)
        assert contents(ours) == contents(source)
        assert db.status().replication.binlog_position == position
        with pytest.raises(ex.ReadOnlyCluster, match="follows a MySQL server"):
            db.sql("delete from shop.parent", dialect="mysql")
        db.promote()
        run(ours, "insert into shop.parent (name) values ('e')", "insert into shop.keyless values (9, 'new')")
        assert run(ours, "select name from shop.parent order by id desc limit 1") == [("e",)]
        return position


@pytest.mark.parametrize("gtids", ["ON", "OFF"])
def test_a_move_from_mysql_loses_nothing(source, tmp_path, gtids):
    position = check_move(source, dump_of(source, tmp_path / "dump", f"--set-gtid-purged={gtids}"))
    file, offset, executed = log_end(source)
    assert position == (executed if gtids == "ON" else f"{file}:{offset}")


def test_a_dump_and_a_password_file_may_be_saved_on_windows(source, tmp_path, monkeypatch):
    run(source, "create trigger shop.trims before insert on shop.parent for each row set new.name = trim(new.name)")
    dump, password = dump_of(source, tmp_path / "dump"), tmp_path / "password"
    dump.write_text(dump.read_text(), encoding="utf-8-sig", newline="\r\n")
    password.write_text(f"{source.password}\n", encoding="utf-16", newline="\r\n")
    monkeypatch.delenv("MYSQL_PWD")
    with au.open(memory=True) as db, serving(db) as ours:
        db.follow_mysql(url_of(source), dump=dump, password_file=password)
        run(source, "insert into shop.parent (name) values (' d ')")
        db.catch_up_with_mysql(timeout=PATIENCE_S)
        assert contents(ours) == contents(source)


def test_files_in_another_encoding_are_refused_with_the_cause(source, tmp_path):
    run(source, "insert into shop.parent (name) values ('José')")
    dump, password = dump_of(source, tmp_path / "dump"), tmp_path / "password"
    text = dump.read_text()
    line = text[: text.index("José")].count("\n") + 1
    password.write_text("sécret", encoding="cp1252")
    with au.open(memory=True) as db:
        with pytest.raises(ex.AuroraError, match=r"password, line 1: .* save the password file as UTF-8"):
            db.follow_mysql(url_of(source), dump=dump, password_file=password)
        for encoding, fault in (("utf-16", "UTF-16.*--result-file"), ("cp1252", f"line {line} of the dump is not")):
            dump.write_text(text, encoding=encoding)
            with pytest.raises(ex.InvalidOption, match=fault):
                db.follow_mysql(url_of(source), dump=dump)


@pytest.fixture
def mariadb(tmp_path):
    program = shutil.which("mariadbd", path=f"{os.environ['PATH']}:/usr/sbin")
    if program is None or shutil.which("mariadb-dump") is None:
        pytest.skip("MariaDB and its client programs are not installed")
    server, data = Server(free_port(), "root"), tmp_path / "mariadb"
    data.mkdir()
    options = [f"--datadir={data}", f"--socket={data}/socket", f"--port={server.port}", f"--bind-address={HOST}"]
    options += ["--log-bin=binlog", "--binlog-format=ROW", "--server-id=1", "--skip-grant-tables", "--user=root"]
    options += ["--innodb-log-file-size=4M", "--character-set-server=utf8mb4", "--default-time-zone=+00:00"]
    with subprocess.Popen([program, "--no-defaults", *options], stderr=subprocess.DEVNULL) as process:
        try:
            assert eventually(server.is_ready)
            yield server
        finally:
            process.kill()


def dump_mariadb(server, path):
    login = ["--no-defaults", f"--host={HOST}", f"--port={server.port}", "--user=root"]
    options = ["--single-transaction", "--master-data=2", "--databases", "shop"]
    subprocess.run(["mariadb-dump", *login, *options, f"--result-file={path}"], check=True)


def test_a_trigger_in_the_default_mode_of_mariadb_is_restored(mariadb, tmp_path):
    trigger = (
        "create definer = root@localhost trigger shop.twice before insert on shop.t for each row set new.n = 2 * new.n"
    )
    run(mariadb, "create database shop", "create table shop.t (n int primary key)", trigger)
    dump_mariadb(mariadb, tmp_path / "dump")
    with au.open(memory=True) as db:
        db.follow_mysql(url_of(mariadb), dump=tmp_path / "dump")
        run(mariadb, "insert into shop.t values (1)", trigger.replace("twice", "again"))
        db.catch_up_with_mysql()
        db.promote()
        db.sql("insert into shop.t values (5)", dialect="mysql")
        assert db.sql("select n from shop.t order by n", dialect="mysql").to_list() == [(2,), (20,)]


def test_a_move_from_mariadb_loses_nothing(mariadb, tmp_path):
    run(mariadb, *SEED)
    dump_mariadb(mariadb, tmp_path / "dump")
    # This server has no accounts, and a view needs a definer.
    position = check_move(
        mariadb, tmp_path / "dump", [one for one in CHANGES if " user " not in one and " view " not in one]
    )
    assert position == "{}:{}".format(*run(mariadb, "show master status")[0])


@pytest.mark.parametrize(
    ("statements", "cause"),
    [
        (["create table shop.places (at point)"], "shop.places"),
        (["set binlog_format = statement", "update shop.parent set name = 'z' where id = 1"], "binlog_format=ROW"),
        ([*UNLOGGED_INSERT, "delete from shop.child"], "lacks a row"),
    ],
)
def test_what_cannot_be_applied_stops_the_replica_just_before_it(source, tmp_path, statements, cause):
    dump = dump_of(source, tmp_path / "dump")
    run(source, "insert into shop.parent values (10, 'before')")
    before = log_end(source)[2]
    run(source, *statements)
    run(source, "insert into shop.parent values (11, 'after')")
    with au.open(memory=True) as db:
        db.follow_mysql(url_of(source), dump=dump)
        assert is_in_state(db, "stopped")
        assert cause in db.status().replication.error
        with pytest.raises(ex.ReplicationStopped, match=cause):
            db.catch_up_with_mysql()
        assert db.replication().binlog_position == before
        assert db.sql("select max(id) as id from shop.parent", dialect="mysql").to_dicts() == [{"id": 10}]


def test_each_transaction_is_applied_once_across_kills_and_broken_links(source, tmp_path, capsys):
    run(source, "create table shop.seen (n int)")
    (tmp_path / "password").write_text(f"{source.password}\n")
    options = ["--dump", str(dump_of(source, tmp_path / "dump")), "--password-file", str(tmp_path / "password")]
    assert main(["follow-mysql", str(tmp_path / "db"), url_of(source), *options]) == 0
    stop = threading.Event()

    def write():
        with source.connect() as connection:
            while not stop.wait(0.002):
                ask(connection, "insert into shop.seen values (1)")

    program = """if True:
        import sys, time, aurora_engine as au
        db, known = au.open(sys.argv[1]), None
        while True:
            known, last = db.replication().binlog_position, known
            if last not in (None, known):
                print(flush=True)
                sys.stdin.readline()
                known = None
            time.sleep(0.005)
    """
    writer = threading.Thread(target=write)
    writer.start()
    try:
        for _ in range(size(quick=1, full=10)):
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
            with subprocess.Popen([sys.executable, "-c", program, tmp_path / "db"], **pipes) as child:
                try:
                    assert child.stdout.readline()
                    dumps = "select id from information_schema.processlist where command like 'Binlog Dump%'"
                    run(source, f"kill {max(run(source, dumps))[0]}")
                    child.stdin.write(b"\n")
                    assert child.stdout.readline()
                finally:
                    child.send_signal(signal.SIGKILL)
    finally:
        stop.set()
        writer.join()
    assert main(["promote", str(tmp_path / "db"), "--catch-up"]) == 0
    assert log_end(source)[2] in capsys.readouterr().out
    with au.open(tmp_path / "db") as db, serving(db) as ours:
        assert contents(ours) == contents(source)
    files = (path for path in (tmp_path / "db").rglob("*") if path.is_file())
    assert not any(source.password.encode() in path.read_bytes() for path in files)


def test_a_move_that_cannot_work_restores_nothing(source, tmp_path, monkeypatch):
    options = ("--single-transaction", "--source-data=2")
    good = dump_of(source, tmp_path / "good")
    run(source, "create event shop.nightly on schedule every 1 day disable do do 1")
    bad = {"has events": ("--events", "--databases", "shop"), "with --databases": ("--skip-triggers", "shop")}
    bad["system database mysql"] = ("--skip-triggers", "--no-data", "--all-databases")
    with au.open(memory=True) as db:
        for fault, arguments in bad.items():
            (tmp_path / "bad").write_text(source.run("mysqldump", *options, *arguments).stdout)
            with pytest.raises(ex.InvalidOption, match=fault):
                db.follow_mysql(url_of(source), dump=tmp_path / "bad")
        with monkeypatch.context() as patch:
            patch.setenv("MYSQL_PWD", "wrong")
            with pytest.raises(ex.ReplicationStopped, match="Access denied"):
                db.follow_mysql(url_of(source), dump=good)
        for statement in ("create database shop", "create table shop.parent as select 7 as id"):
            db.sql(statement, dialect="mysql")
        with pytest.raises(ex.InvalidOption, match="'shop' has tables already"):
            db.follow_mysql(url_of(source), dump=good)
        assert (db.sql("table shop.parent", dialect="mysql").to_list(), db.replication()) == ([(7,)], None)


def test_the_command_names_the_statement_that_it_cannot_restore(source, tmp_path, capsys):
    run(source, "create table shop.places (spot point)")
    dump = dump_of(source, tmp_path / "dump")
    assert main(["follow-mysql", str(tmp_path / "db"), url_of(source), "--dump", str(dump)]) == 2
    assert "CREATE TABLE `places`" in capsys.readouterr().err


def test_a_cluster_that_follows_is_served_with_the_password_from_the_move(source, tmp_path, capsys):
    dump = dump_of(source, tmp_path / "dump")
    assert main(["follow-mysql", str(tmp_path / "db"), url_of(source), "--dump", str(dump)]) == 0
    password = re.search(r"The password of admin is (\w+)", capsys.readouterr().err)[1]
    with au.open(tmp_path / "db") as db, serving(db, trust=False) as ours:
        assert run(replace(ours, password=password), "select count(*) from shop.child") == [(3,)]


def test_a_wrong_password_and_a_purged_log_are_shown(source, monkeypatch):
    with au.open(memory=True) as db:
        monkeypatch.setenv("MYSQL_PWD", "wrong")
        db.follow_mysql(url_of(source), after="binlog.999999:4")
        assert is_in_state(db, "disconnected")
        assert "Access denied" in db.replication().error
        # The source then needs the password itself, encrypted with its public key.
        run(source, "flush privileges")
        monkeypatch.setenv("MYSQL_PWD", source.password)
        assert is_in_state(db, "stopped")
        assert "1236" in db.replication().error


def test_tls_is_verified(tmp_path, monkeypatch):
    monkeypatch.setenv("MYSQL_PWD", "secret")
    (tmp_path / "other").mkdir()
    own, other = self_signed(tmp_path), self_signed(tmp_path / "other")
    with au.open(memory=True) as first, au.open(memory=True) as db:
        first.enable_change_log()
        first.sql("create table t as select g as n from generate_series(1, 5000) g")
        with serving(first, trust=False, password="secret", **own) as source:
            db.follow_mysql(url_of(source), after="", tls=other["tls_cert"])
            with pytest.raises(ex.ReplicationStopped, match="certificate"):
                db.catch_up_with_mysql()
            db.follow_mysql(url_of(source), tls=own["tls_cert"])
            db.catch_up_with_mysql(timeout=PATIENCE_S)
        assert db.sql("select count(distinct n) as n from t").to_dicts() == [{"n": 5000}]


@pytest.mark.parametrize(
    ("url", "options", "fault"),
    [
        ("mysql://ann:secret@127.0.0.1", {"after": ""}, "would store its password"),
        ("mysql://127.0.0.1", {"after": ""}, "url"),
        ("mysql://ann@127.0.0.1:port", {"after": ""}, "url"),
        ("mysql://ann@127.0.0.1/shop", {"after": ""}, "url"),
        ("mysql://ann@127.0.0.1", {}, "after"),
        ("mysql://ann@127.0.0.1", {"after": "yesterday"}, "after"),
        ("mysql://ann@127.0.0.1", {"after": "", "password_file": "missing"}, "password_file"),
        ("mysql://ann@127.0.0.1", {"dump": __file__}, "is incomplete"),
    ],
)
def test_wrong_arguments_change_nothing(url, options, fault):
    with au.open(memory=True) as db:
        with pytest.raises(ex.InvalidOption, match=fault) as raised:
            db.follow_mysql(url, **options)
        assert "secret" not in str(raised.value)
        assert db.replication() is None
