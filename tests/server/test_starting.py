"""What clients meet while a server has its ports, but not yet its cluster."""

import socket

import psycopg
import pymysql
import pytest

from aurora_engine.server.binding import Binding
from aurora_engine.server.starting import starting
from tests.support import PATIENCE_S

HOST = "127.0.0.1"


def test_a_long_start_refuses_clients_with_the_reason():
    with (
        Binding(HOST, 0) as postgres,
        Binding(HOST, 0, is_mysql=True) as mysql,
        starting([postgres, mysql], None, has_tls=False, hold_s=0),
    ):
        socket.create_connection((HOST, postgres.port)).close()
        with pytest.raises(psycopg.OperationalError, match="is starting up"):
            psycopg.connect(postgres.url)
        with pytest.raises(pymysql.OperationalError, match=r"3168.*is starting up"):
            pymysql.connect(host=HOST, port=mysql.port, user="admin")


def test_a_server_with_tls_does_not_deny_having_it():
    with (
        Binding(HOST, 0) as postgres,
        starting([postgres], None, has_tls=True, hold_s=0),
        pytest.raises(psycopg.OperationalError, match=r"is starting up|error response"),
    ):
        psycopg.connect(postgres.url, sslmode="require")


def test_a_short_start_leaves_its_clients_to_the_server():
    with Binding(HOST, 0) as postgres, socket.socket() as client:
        with starting([postgres], None, has_tls=False, hold_s=PATIENCE_S):
            client.connect((HOST, postgres.port))
        accepted, address = postgres.sockets[0].accept()
        accepted.close()
        assert address == client.getsockname()


def test_a_silent_client_delays_no_other(monkeypatch):
    monkeypatch.setattr("aurora_engine.server.starting._CLIENT_S", None)
    with (
        Binding(HOST, 0) as postgres,
        starting([postgres], None, has_tls=False, hold_s=0),
        socket.create_connection((HOST, postgres.port)),
        pytest.raises(psycopg.OperationalError, match="is starting up"),
    ):
        psycopg.connect(postgres.url, connect_timeout=int(PATIENCE_S))
