"""A client that vanishes, or stops reading, does not keep its locks. One that only pauses keeps its connection."""

import ctypes
import fcntl
import socket
import struct
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import psycopg
import pymysql
import pytest

import aurora_engine as au
from tests.mysql.servers import Server, ask, serving
from tests.support import eventually

PROTOCOLS = ("postgresql", "mysql")
ROWS = 2000
LARGE = "SELECT repeat('x', 20000) FROM many"
"""Its result is far larger than the buffers of both sockets."""
SIOCSIFFLAGS, SO_ATTACH_FILTER, BPF_RETURN = 0x8914, 26, 6


class Client:
    """A connection whose transaction has locked a row."""

    def __init__(self, served: Server, protocol: str, key: int) -> None:
        self.is_mysql = protocol == "mysql"
        if self.is_mysql:
            self.connection = served.connect(client_flag=pymysql.constants.CLIENT.MULTI_STATEMENTS)
        else:
            self.connection = psycopg.connect(served.server.url, autocommit=True)
        for statement in ("BEGIN", f"UPDATE many SET n = 1 WHERE id = {key}"):
            ask(self.connection, statement)

    def send(self, statement: str) -> None:
        """Does not read the answer."""
        if self.is_mysql:
            self.connection._execute_command(pymysql.constants.COMMAND.COM_QUERY, statement)
        else:
            self.connection.pgconn.send_query(statement.encode())

    def count_rows(self) -> int:
        if self.is_mysql:
            return self.connection._read_query_result()
        return sum(result.ntuples for result in iter(self.connection.pgconn.get_result, None))

    def vanish(self) -> None:
        """Makes its own socket drop all that arrives, so that the server gets no acknowledgement."""
        descriptor = (self.connection._sock if self.is_mysql else self.connection).fileno()
        program = ctypes.create_string_buffer(struct.pack("HBBI", BPF_RETURN, 0, 0, 0))
        with socket.fromfd(descriptor, socket.AF_INET, socket.SOCK_STREAM) as own:
            own.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(program)))


def fill(db: au.Cluster) -> None:
    db.sql("CREATE TABLE many (id int PRIMARY KEY, n int)")
    db.sql(f"INSERT INTO many SELECT id, 0 FROM generate_series(1, {ROWS}) id")


def is_free(db: au.Cluster, key: int) -> bool:
    return db.sql(f"SELECT n FROM many WHERE id = {key} FOR UPDATE SKIP LOCKED").to_list() == [(0,)]


def lose_clients() -> None:
    """Runs in a network namespace of its own, whose keepalive gives up after 3 s."""
    with socket.socket() as control:
        fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", 0x49))
    for name, value in (("time", 1), ("intvl", 1), ("probes", 2)):
        Path(f"/proc/sys/net/ipv4/tcp_keepalive_{name}").write_text(str(value))
    with au.open(memory=True) as db, serving(db) as served:
        fill(db)
        paused = [Client(served, protocol, key) for key, protocol in enumerate(PROTOCOLS, 100)]
        for client in paused:
            client.send(LARGE)
        cases = [(protocol, text) for protocol in PROTOCOLS for text in (None, "SELECT 1", LARGE)]
        lost = {key: Client(served, protocol, key) for key, (protocol, _) in enumerate(cases, 1)}
        for client, (_, text) in zip(lost.values(), cases, strict=True):
            client.vanish()
            if text is not None:
                client.send(text)
        assert eventually(lambda: all(is_free(db, key) for key in lost), every_s=0.1)
        assert [client.count_rows() for client in paused] == [ROWS, ROWS]
        assert not is_free(db, 100)
        assert not is_free(db, 101)


def test_a_client_that_vanishes_loses_its_locks_and_one_that_pauses_does_not():
    unshare = ["unshare", "--map-root-user", "--net"]
    if subprocess.call([*unshare, "true"], stderr=subprocess.DEVNULL) != 0:
        pytest.skip("this system allows no network namespace")
    program = f"from {__name__} import lose_clients; lose_clients()"
    subprocess.run([*unshare, sys.executable, "-c", program], cwd=Path(__file__).parents[2], check=True)


@pytest.mark.parametrize(
    ("protocol", "setting", "statement"),
    [
        ("postgresql", "idle_in_transaction_session_timeout = '1s'", LARGE),
        ("postgresql", "idle_in_transaction_session_timeout = '1s'", f"COPY ({LARGE}) TO STDOUT"),
        ("mysql", "wait_timeout = 1", LARGE),
    ],
)
def test_a_client_that_stops_reading_in_a_transaction_counts_as_idle(protocol, setting, statement):
    with au.open(memory=True) as db, serving(db) as served, ExitStack() as stack:
        fill(db)
        client = Client(served, protocol, 1)
        stack.callback(client.connection.close)
        assert not is_free(db, 1)
        # In one request, so that the timeout cannot end the connection between the two.
        client.send(f"SET {setting}; {statement}")
        assert eventually(lambda: is_free(db, 1), every_s=0.05)
