"""Consumers of our logical replication, and a server that can be killed."""

import contextlib
import os
import re
import select
import signal
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import psycopg
import psycopg2
from psycopg2.extras import LogicalReplicationConnection

from tests.sql import postgres
from tests.support import PATIENCE_S, eventually

TERSE = {"include-xids": "off", "skip-empty-xacts": "on"}


def value(connection: psycopg.Connection, query: str, *parameters: object) -> object:
    return connection.execute(query, parameters or None).fetchone()[0]


def create_slot(connection: psycopg.Connection, name: str = "feed", plugin: str = "test_decoding") -> None:
    connection.execute("SELECT pg_create_logical_replication_slot(%s, %s)", [name, plugin])


def changes(connection: psycopg.Connection, slot: str = "feed", *, verb: str = "get") -> list[str]:
    """The lines of ``test_decoding`` about rows and messages."""
    query = f"SELECT data FROM pg_logical_slot_{verb}_changes(%s, NULL, NULL, 'include-xids', 'off')"
    return [line for (line,) in connection.execute(query, [slot]) if line not in ("BEGIN", "COMMIT")]


def slot_column(connection: psycopg.Connection, column: str, slot: str = "feed") -> object:
    return value(connection, f"SELECT {column} FROM pg_replication_slots WHERE slot_name = %s", slot)


class Stream(contextlib.AbstractContextManager):
    """A replication connection of psycopg2."""

    def __init__(self, url: str) -> None:
        self.connection = psycopg2.connect(url, connection_factory=LogicalReplicationConnection)
        self.cursor = self.connection.cursor()

    def __exit__(self, *_: object) -> None:
        self.connection.close()

    def command(self, text: str) -> tuple | None:
        self.cursor.execute(text)
        return self.cursor.fetchone() if self.cursor.description else None

    def start(self, slot: str = "feed", lsn: int = 0) -> "Stream":
        # Its periodic reports would confirm the LSN of a keepalive.
        self.cursor.start_replication(slot, start_lsn=lsn, decode=True, options=TERSE, status_interval=3600)
        return self

    def read(self) -> tuple[int, str]:
        while (message := self.cursor.read_message()) is None:
            assert select.select([self.cursor], [], [], PATIENCE_S)[0], "no message has come"
        return message.data_start, message.payload

    def commit(self) -> tuple[int, list[str]]:
        """The LSN of the next commit, and its lines."""
        lines = []
        while (message := self.read())[1] != "COMMIT":
            lines.append(message[1])
        return message[0], lines[1:]

    def confirm(self, lsn: int) -> None:
        self.cursor.send_feedback(flush_lsn=lsn, force=True)

    def confirm_durably(self, lsn: int, connection: psycopg.Connection) -> None:
        """Waits until the slot has the LSN. Closing with unread messages is a reset, which may lose a report."""
        self.confirm(lsn)
        eventually(lambda: slot_column(connection, "confirmed_flush_lsn - '0/0'") == lsn)


class ServerProcess(contextlib.AbstractContextManager):
    """``aurora-engine serve`` with its port, ``--trust`` and the given options."""

    def __init__(self, directory: Path, *options: str) -> None:
        self.directory, self.options, self.port = directory, options, postgres.free_port()
        self.url = f"postgresql://admin@127.0.0.1:{self.port}/aurora"
        self._start()

    def _start(self) -> None:
        command = [sys.executable, "-m", "aurora_engine", "serve", self.directory / "data", "--trust", *self.options]
        with (self.directory / "log").open("a") as log:
            self.process = subprocess.Popen([*command, f"--pg-port={self.port}"], stdout=log, stderr=log)
        eventually(self._is_ready, every_s=0.05)

    def _is_ready(self) -> bool:
        assert self.process.poll() is None, (self.directory / "log").read_text()
        try:
            self.connect().close()
        except psycopg.OperationalError:
            return False
        return True

    def connect(self) -> psycopg.Connection:
        return psycopg.connect(self.url, autocommit=True)

    def peak_bytes(self) -> int:
        return int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{self.process.pid}/status").read_text())[0]) << 10

    def crash(self) -> None:
        self.__exit__()
        self._start()

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait(PATIENCE_S)


@dataclass
class Subscriber:
    """A real PostgreSQL."""

    server: postgres.Server

    def run(self, text: str) -> list[tuple]:
        with self.server.connect() as connection:
            cursor = connection.execute(text)
            return cursor.fetchall() if cursor.description else []

    def subscribe(self, url: str, publications: str, options: str = "copy_data = true") -> None:
        self.run(f"CREATE SUBSCRIPTION copy CONNECTION '{url}' PUBLICATION {publications} WITH ({options})")

    def await_copies(self) -> None:
        query = "SELECT count(*) FROM pg_subscription_rel WHERE srsubstate <> 'r'"
        eventually(lambda: self._has_not_stopped() and self.run(query) == [(0,)], every_s=0.05)

    def catch_up(self, source: psycopg.Connection) -> None:
        """Waits until it has applied all that the source has committed."""
        self.await_copies()
        end = value(source, "SELECT pg_current_wal_lsn()::text")
        query = f"SELECT count(*) FROM pg_stat_subscription WHERE relid IS NULL AND latest_end_lsn >= '{end}'"
        eventually(lambda: self._has_not_stopped() and self.run(query) == [(1,)], every_s=0.05)

    def _has_not_stopped(self) -> bool:
        assert self.run("SELECT bool_and(subenabled) FROM pg_subscription") == [(True,)], "an error has disabled it"
        return True

    def crash(self) -> None:
        """Kills one of its processes. It then ends all others, and recovers from its log."""
        before = self._checkpointer()
        with self.server.connect() as connection:
            os.kill(connection.info.backend_pid, signal.SIGKILL)
        eventually(lambda: self._checkpointer() not in ([], before), every_s=0.05)

    def _checkpointer(self) -> list[tuple]:
        try:
            return self.run("SELECT backend_start FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
        except psycopg.OperationalError:
            return []

    def rows(self, query: str) -> list[tuple]:
        with self.server.connect() as connection:
            return rows_as_text(connection, query)


def rows_as_text(connection: psycopg.Connection, query: str) -> list[tuple]:
    return sorted(connection.execute(f"SELECT r::text FROM ({query}) r"))


@contextlib.contextmanager
def subscriber() -> Iterator[Subscriber]:
    with postgres.running_server(wal_retrieve_retry_interval="50ms", wal_receiver_status_interval="1s") as server:
        yield Subscriber(server)
