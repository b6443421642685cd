"""Routine operations leave no warning in the log, and faults do."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import socket
import struct
from pathlib import Path
from urllib.parse import urlsplit

import psycopg
import pymysql
import pytest

from aurora_engine.cli import main
from tests.cli.serving import ask, complaints, connect, serving
from tests.distributed.deployment import up
from tests.server.certificates import self_signed
from tests.support import PATIENCE_S, eventually

SSL_REQUEST = struct.pack("!II", 8, 80877103)


def come_and_go(url: str, mysql_url: str) -> None:
    """Clients that leave without a word, as pools, probes and killed programs do."""
    for port, sent in ((urlsplit(url).port, b""), (urlsplit(url).port, SSL_REQUEST), (urlsplit(mysql_url).port, b"")):
        for is_reset in (False, True):
            with socket.create_connection(("127.0.0.1", port), PATIENCE_S) as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", is_reset, 0))
                if sent:
                    probe.sendall(sent)
                    probe.recv(1)
    for statement in ("SELECT 1", "BEGIN"):
        with contextlib.closing(connect(url)) as client, socket.socket(fileno=os.dup(client.fileno())) as raw:
            client.execute(statement)
            raw.shutdown(socket.SHUT_RDWR)
    with pytest.raises(psycopg.errors.DivisionByZero):
        ask(url, "SELECT 1 / 0")
    pymysql.connect(host="127.0.0.1", port=urlsplit(mysql_url).port, user="admin").close()


def writes(url: str) -> bool:
    try:
        ask(url, "CREATE TABLE IF NOT EXISTS t (n int); INSERT INTO t VALUES (1)")
    except psycopg.OperationalError:
        return False
    return True


@pytest.mark.parametrize("replicas", [(), ("--replicas", "1")], ids=["one", "replicas"])
def test_serve_logs_no_warning(tmp_path: Path, replicas) -> None:
    directory, tls, log = tmp_path / "shop", self_signed(tmp_path), tmp_path / "log"
    flags = ["--trust", "--mysql-port", "0", "--backup", str(tmp_path / "backup"), "--log-file", str(log), *replicas]
    for start in ("first", "second"):
        with serving(directory, *flags, "--tls-cert", tls["tls_cert"], "--tls-key", tls["tls_key"]) as served:
            assert writes(served.url)
            come_and_go(served.url, served.announced["mysql_url"])
            ask(served.url, f"SELECT aurora_snapshot('{start}')")
            served.process.send_signal(signal.SIGHUP)
            if replicas:
                assert main(["failover", str(directory)]) == 0
                assert eventually(lambda served=served: writes(served.url))
            with contextlib.closing(connect(served.url)):
                assert served.stop() == 0
    assert log.read_text().count("INFO: stopped") == 2
    assert complaints(log.read_text()) == []


@pytest.mark.crash
def test_up_logs_warnings_only_for_crashes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    directory = tmp_path / "shop"
    flags = ["--trust", "--replicas", "1", "--mysql-port", "0", "--backup", str(tmp_path / "backup")]
    monkeypatch.setenv("AURORA_TLS", str(directory / "tls"))

    def logs() -> str:
        return "".join(path.read_text() for path in sorted(directory.glob("logs/*.log")))

    def wait_for(text: str, times: int = 1) -> None:
        assert eventually(lambda: logs().count(text) >= times, every_s=0.1), logs()

    with up(directory, *flags) as (_, first):
        assert writes(first["url"])
        come_and_go(first["url"], first["mysql_url"])
        ask(first["url"], "SELECT aurora_snapshot('routine')")
        assert main(["failover", first["cluster_url"]]) == 0
        wait_for("INFO: failover: instance-2")
        assert eventually(lambda: writes(first["url"]))
        os.kill(first["pids"]["az1-a"], signal.SIGTERM)
        wait_for("INFO: node caught up")
    with up(directory, *flags) as (_, second):
        assert writes(second["url"])
        assert complaints(logs()) == []

        os.kill(second["pids"]["az2-a"], signal.SIGKILL)
        wait_for("WARNING: node unreachable")
        os.kill(json.loads((directory / "up.json").read_text())["pids"]["writer"], signal.SIGKILL)
        wait_for("was killed by signal 9")
        wait_for("WARNING: failover")
