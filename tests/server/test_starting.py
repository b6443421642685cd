"""What clients meet while a server has its ports, but not yet its cluster."""

import shutil
import socket

import psycopg
import pymysql
import pytest

import aurora_engine as au
from aurora_engine._supervisor.instance import InstanceOptions, open_instance
from aurora_engine.server.binding import Binding
from aurora_engine.server.starting import starting
from tests.server.certificates import self_signed
from tests.support import PATIENCE_S, eventually

HOST = "127.0.0.1"


def test_a_long_start_refuses_clients_with_the_reason():
    with (
        Binding(HOST, 0) as postgres,
        Binding(HOST, 0, is_mysql=True) as mysql,
        starting([postgres, mysql], None, hold_s=0),
    ):
        socket.create_connection((HOST, postgres.port)).close()
        with pytest.raises(psycopg.OperationalError, match="is starting up"):
            psycopg.connect(postgres.url)
        with pytest.raises(pymysql.OperationalError, match=r"3168.*is starting up"):
            pymysql.connect(host=HOST, port=mysql.port, user="admin")


def test_a_client_with_tls_sees_the_reason(tmp_path):
    tls = self_signed(tmp_path)
    with (
        Binding(HOST, 0) as postgres,
        starting([postgres], None, hold_s=0, **tls),
        pytest.raises(psycopg.OperationalError, match="is starting up"),
    ):
        psycopg.connect(postgres.url, sslmode="verify-full", sslrootcert=tls["tls_cert"])


def test_a_short_start_leaves_its_clients_to_the_server():
    with Binding(HOST, 0) as postgres, socket.socket() as client:
        with starting([postgres], None, hold_s=PATIENCE_S):
            client.connect((HOST, postgres.port))
        accepted, address = postgres.sockets[0].accept()
        accepted.close()
        assert address == client.getsockname()


def test_a_silent_client_delays_no_other(monkeypatch):
    monkeypatch.setattr("aurora_engine.server.starting._CLIENT_S", None)
    with (
        Binding(HOST, 0) as postgres,
        starting([postgres], None, hold_s=0),
        socket.create_connection((HOST, postgres.port)),
        pytest.raises(psycopg.OperationalError, match="is starting up"),
    ):
        psycopg.connect(postgres.url, connect_timeout=int(PATIENCE_S))


def test_a_start_logs_the_copies_that_it_rebuilds(tmp_path, caplog):
    directory = tmp_path / "db"
    for lost in ("az1/node1", "az2/node3"):
        with au.open(directory) as db:
            assert eventually(lambda: all(node.state == "healthy" for node in db.status().nodes))
        shutil.rmtree(directory / lost)
    unset = dict.fromkeys(("name", "role", "tier", "writers", "cache_bytes", "backup", "backup_key_file"))
    caplog.set_level("INFO", logger="aurora_engine.server")
    with open_instance(InstanceOptions(str(directory), **unset)):
        assert eventually(lambda: "node caught up: az2/node3" in caplog.text)
    assert "node lost: az2/node3" in caplog.text
    assert "node1" not in caplog.text
