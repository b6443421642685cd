"""``aurora-engine serve`` with one instance per command, and ``Cluster.serve``."""

from __future__ import annotations

import json
import logging
import re
import signal
import socket
import sys
from contextlib import ExitStack
from urllib.parse import urlsplit

import psycopg
import pymysql
import pytest

import aurora_engine as au
from aurora_engine.cli import main
from aurora_engine.server import Server
from aurora_engine.server.password import configured_password
from tests.cli.serving import ask, connect, get, serving
from tests.server.certificates import self_signed
from tests.support import PATIENCE_S, eventually


@pytest.fixture
def db(monkeypatch):
    monkeypatch.delenv("AURORA_PASSWORD", raising=False)
    with au.open(memory=True) as db:
        yield db


def test_the_password_is_shown_once_and_a_signal_stops_the_server_cleanly(cluster_dir):
    with serving(cluster_dir, "--slow-query", "0") as first:
        password = first.announced["password"]
        with pytest.raises(psycopg.OperationalError, match="password"):
            connect(first.url, password="wrong")
        with connect(first.url, password=password) as connection:
            connection.execute("CREATE TABLE notes (id int PRIMARY KEY)")
            connection.execute("BEGIN")
            connection.execute("INSERT INTO notes VALUES (1)")
            assert first.stop() == 0
            with pytest.raises(psycopg.errors.AdminShutdown):
                connection.execute("COMMIT")
        assert re.search(r"^\d{4}-\d\d-\d\d \S+ \[\d+\] \w+: .*INSERT INTO notes", first.log, re.MULTILINE)
        assert password not in first.log
    with serving(cluster_dir) as second:
        assert second.announced["password"] is None
        assert ask(second.url, "SELECT count(*) FROM notes", password=password) == 0
        assert second.stop(signal.SIGINT) == 0


def test_a_second_server_is_a_replica_and_libpq_follows_the_writer(cluster_dir):
    with (
        au.open(cluster_dir, shared=True, lease=PATIENCE_S) as application,
        serving(cluster_dir, "--trust", "--name", "instance-1") as first,
        serving(cluster_dir, "--trust") as second,
    ):
        assert application.instances[0] == "instance-1"
        assert [(one["name"], one["role"]) for one in second.announced["instances"]] == [("instance-2", "replica")]
        ports = [psycopg.conninfo.conninfo_to_dict(served.url)["port"] for served in (first, second)]

        def port_of(wanted):
            with connect(first.url, host="127.0.0.1,127.0.0.1", port=",".join(ports), target_session_attrs=wanted) as c:
                return str(c.info.port)

        assert [port_of(wanted) for wanted in ("read-write", "read-only", "primary", "standby")] == ports * 2
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
            ask(second.url, "CREATE TABLE notes (id int PRIMARY KEY)")
        with psycopg.connect(second.url) as in_block:
            assert in_block.execute("SELECT pg_is_in_recovery()").fetchone() == (True,)
            with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
                in_block.execute("CREATE TABLE notes (id int PRIMARY KEY)")
        with connect(first.url) as old:
            assert main(["failover", str(cluster_dir)]) == 0
            assert eventually(lambda: "now a replica" in first.log and "now the writer" in second.log)
            with pytest.raises(psycopg.OperationalError):
                eventually(lambda: not old.execute("SELECT 1"))
        assert eventually(lambda: "serves as a replica" in first.log)
        assert [port_of("read-only"), port_of("read-write")] == ports


@pytest.mark.crash
@pytest.mark.parametrize("flags", [(), ("--replicas", "1")], ids=["one", "replicas"])
def test_the_first_server_takes_writes_while_a_second_one_is_the_writer(cluster_dir, flags):
    keys = []

    def writes(served):
        try:
            ask(served.url, f"INSERT INTO notes VALUES ({len(keys)}) ON CONFLICT DO NOTHING")
        except (psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction):
            return False
        keys.append(len(keys))
        return True

    with ExitStack() as stack:
        with serving(cluster_dir, "--trust", *flags) as first:
            ask(first.url, "CREATE TABLE notes (id int PRIMARY KEY)")
            second = stack.enter_context(serving(cluster_dir, "--trust"))
            name = second.announced["instances"][0]["name"]
            assert main(["failover", str(cluster_dir), "--to", name]) == 0
            assert eventually(lambda: "is now a replica" in first.log)
            assert eventually(lambda: writes(first), every_s=0.1)
            assert ask(second.url, "SELECT count(*) FROM notes") == 1
        with serving(cluster_dir, "--trust", "--http-port", "0", "--mysql-port", "0", *flags) as first:
            assert all(one["role"] == "replica" for one in first.announced["instances"])
            assert writes(first)
            assert get(f"{first.http_url}/health")[0] == 200
            port = urlsplit(first.announced["mysql_url"]).port
            with pymysql.connect(host="127.0.0.1", port=port, user="admin", database="aurora") as connection:
                assert connection.query("DELETE FROM notes") == 2
            with connect(first.url) as kept:
                second.stop(signal.SIGKILL)
                assert eventually(lambda: "is now the writer" in first.log)
                assert writes(first)
                # A connection from before the promotion stays open, and still writes.
                assert kept.execute("UPDATE notes SET id = id").rowcount == len(keys)
                listed = f"SELECT count(*) FROM pg_stat_activity WHERE pid = {kept.info.backend_pid}"
                assert flags or ask(first.url, listed) == 1
            with au.open(cluster_dir, shared=True) as db:
                assert db.sql("SELECT id FROM notes ORDER BY id").to_list() == [(key,) for key in keys]
                # Only this handle is left of the workers.
                assert eventually(lambda: sum("worker" in one.name for one in db.status().instances) == 1, every_s=0.1)


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        (["--host", "0.0.0.0"], "needs TLS"),
        (["--host", "0.0.0.0", "--trust"], "trust lets anybody log in"),
        (["--tls-cert", "server.crt"], "pass both files"),
        (["--tls-cert", "absent.crt", "--tls-key", "absent.key"], "absent.crt"),
        (["--replicas", "16"], "0 to 15"),
        (["--replicas", "1", "--role", "writer"], "cannot be combined"),
        (["--reader-port", "0"], "also pass --replicas"),
        (["--mysql-reader-port", "0"], "also pass --mysql-port"),
        (["--mysql-port", "0", "--mysql-reader-port", "0"], "also pass --replicas"),
        (["--max-connections", "0"], "--max-connections: expected 1 to"),
        (["--login-timeout", "nan"], "--login-timeout: expected"),
        (["--pg-port", "65536"], "--pg-port: expected 0 to 65535"),
    ],
)
def test_unsafe_or_wrong_flags_are_refused_before_anything_starts(cluster_dir, capsys, flags, message):
    assert main(["serve", str(cluster_dir), "--pg-port", "0", *flags]) == 2
    assert message in capsys.readouterr().err
    assert not cluster_dir.exists()


def test_a_server_frees_its_port_when_it_stops_or_its_cluster_closes(db):
    with db.serve(port=0, trust=True) as first:
        assert ask(first.url, "SELECT 1") == 1
        with pytest.raises(au.exceptions.InvalidOption, match="address already in use"):
            db.serve(port=first.port, trust=True)
    second = db.serve(port=first.port, trust=True)
    with connect(second.url) as connection:
        db.close()
        with pytest.raises(psycopg.errors.AdminShutdown):
            connection.execute("SELECT 1")
    assert second.stopped
    socket.create_server(("127.0.0.1", first.port)).close()


@pytest.mark.parametrize("end", [b"", b"\n", b"\r\n"])
def test_a_password_file_loses_only_its_line_break(db, monkeypatch, tmp_path, end):
    (tmp_path / "password").write_bytes(b" two words " + end)
    monkeypatch.setenv("AURORA_PASSWORD_FILE", str(tmp_path / "password"))
    with db.serve(port=0) as server:
        assert ask(server.url, "SELECT 1", password=" two words ") == 1


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_password_and_a_certificate_may_have_a_byte_order_mark(db, monkeypatch, tmp_path, encoding):
    tls = self_signed(tmp_path)
    for path in map(tmp_path.joinpath, tls.values()):
        path.write_text(path.read_text(), encoding=encoding, newline="\r\n")
    (tmp_path / "password").write_text("sécret\r\n", encoding=encoding)
    monkeypatch.setenv("AURORA_PASSWORD_FILE", str(tmp_path / "password"))
    assert configured_password() == "sécret"
    with db.serve(port=0, **tls) as server:
        assert ask(server.url, "SELECT 1", password="sécret") == 1


def test_a_password_file_in_another_encoding_is_refused(monkeypatch, tmp_path, capsys):
    (tmp_path / "password").write_text("sécret", encoding="cp1252")
    monkeypatch.setenv("AURORA_PASSWORD_FILE", str(tmp_path / "password"))
    assert main(["serve", str(tmp_path / "shop"), "--pg-port", "0"]) == 2
    assert "save the password file as UTF-8" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("content", "variable", "fault"),
    [(None, "", "cannot read"), ("\n", "", "empty"), ("a\nb", "", "several lines"), ("a", "b", "unset one")],
)
def test_a_faulty_password_file_creates_no_cluster(monkeypatch, tmp_path, capsys, content, variable, fault):
    if content is not None:
        (tmp_path / "password").write_text(content)
    monkeypatch.setenv("AURORA_PASSWORD_FILE", str(tmp_path / "password"))
    monkeypatch.setenv("AURORA_PASSWORD", variable)
    assert main(["serve", str(tmp_path / "shop"), "--pg-port", "0"]) == 2
    assert fault in capsys.readouterr().err
    assert not (tmp_path / "shop").exists()


def test_the_old_password_fails_as_soon_as_the_server_accepts_logins(db, monkeypatch):
    db.sql("ALTER ROLE admin PASSWORD 'old'")
    start = Server.__init__

    def start_and_log_in(server, *arguments, **options):
        start(server, *arguments, **options)
        with pytest.raises(psycopg.OperationalError, match="password"):
            connect(server.url, password="old")

    monkeypatch.setattr(Server, "__init__", start_and_log_in)
    with db.serve(port=0, password="new") as server:
        assert ask(server.url, "SELECT 1", password="new") == 1


def test_the_password_comes_from_the_argument_or_the_environment_or_is_printed(db, monkeypatch, capsys, caplog):
    caplog.set_level(logging.DEBUG)
    with db.serve(port=0) as server:
        (generated,) = re.findall(r"\b[0-9a-f]{32}\b", capsys.readouterr().out)
        assert ask(server.url, "SELECT current_user", password=generated) == "admin"
    monkeypatch.setenv("AURORA_PASSWORD", "it's \\ a; --secret")
    with db.serve(port=0) as server:
        assert ask(server.url, "SELECT 1", password="it's \\ a; --secret") == 1
    with db.serve(port=0, password="given") as server:
        assert ask(server.url, "SELECT 1", password="given") == 1
        with pytest.raises(psycopg.OperationalError):
            connect(server.url, password=generated)
    with pytest.raises(au.exceptions.InvalidOption, match="not empty"):
        db.serve(port=0, password="")
    assert capsys.readouterr().out == ""
    assert "admin" in caplog.text
    assert not any(secret in caplog.text for secret in (generated, "--secret", "given"))


def test_health_needs_no_library_and_metrics_count_connections(db, monkeypatch):
    with db.serve(port=0, trust=True, http_port=0) as server, connect(server.url):
        status, text = get(f"{server.http_url}/metrics")
        assert status == 200
        assert re.search(r"^aurora_engine_server_connections{.*} 1.0$", text, re.MULTILINE)
        assert "\nVolumeBytesUsed " in text
        monkeypatch.setitem(sys.modules, "prometheus_client", None)
        status, text = get(f"{server.http_url}/metrics")
        assert (status, "pip install" in text) == (501, True)
        status, text = get(f"{server.http_url}/health")
        assert (status, json.loads(text)) == (200, {"status": "ok", "instance": db.instances[0], "role": "writer"})
        assert get(f"{server.http_url}/other")[0] == 404
