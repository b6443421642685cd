"""Servers that speak PostgreSQL's protocol, each in processes of its own, and pgbench on them."""

from __future__ import annotations

import contextlib
import json
import os
import re
import secrets
import socket
import subprocess
import sys
from itertools import takewhile
from pathlib import Path
from typing import TYPE_CHECKING, Any

import psycopg

from benches.peers.postgres_replication import Replicated
from benches.peers.sysbench import Missing, Postgres, program
from benches.report import ROOT

if TYPE_CHECKING:
    from collections.abc import Iterator

BUFFERS = "1GB"
"""PostgreSQL's cache. It holds all of pgbench's tables."""
FOR_SSD = ("random_page_cost=1.1", "work_mem=64MB", "jit=off")
"""PostgreSQL's usual settings for an application. Its defaults would avoid some indexes, and compile short queries."""


@contextlib.contextmanager
def our_command(*arguments: str) -> Iterator[tuple[dict[str, Any], int]]:
    """Run a command of `aurora-engine` that serves. Yields what it has announced, and its process id."""
    command = [sys.executable, "-m", "aurora_engine", *arguments, "--pg-port=0", "--trust", "--json"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            lines = list(takewhile(lambda line: line != "}\n", process.stdout or ()))
            yield json.loads("".join([*lines, "}"])), process.pid
        finally:
            process.terminate()


@contextlib.contextmanager
def our_server(folder: Path, *flags: str, for_mysql: bool = False) -> Iterator[tuple[str, int]]:
    """Run `aurora-engine serve` with its defaults. Yields its URL, for PostgreSQL or MySQL, and its process id."""
    flags = (*flags, "--log-level=error", *["--mysql-port=0"] * for_mysql)
    with our_command("serve", str(folder), *flags) as (served, pid):
        yield served["mysql_url" if for_mysql else "url"], pid


class Single(Postgres):
    """One PostgreSQL server on a loopback port, as ours is. It keeps the data that it finds in the folder."""

    def __init__(self, folder: Path, *settings: str) -> None:
        with socket.create_server(("127.0.0.1", 0)) as free:
            self._port = free.getsockname()[1]
        self.settings = ("listen_addresses=127.0.0.1", f"port={self._port}", f"shared_buffers={BUFFERS}", *settings)
        super().__init__(folder, 0)

    def make(self) -> None:
        password = self._folder / "password"
        if not password.exists():
            password.touch(0o600)
            password.write_text(secrets.token_hex())
            self._hand_over(password)
            options = ("-U", "bench", "--auth=scram-sha-256", f"--pwfile={password}", "-E", "UTF8", "--no-locale")
            self.run(self._initdb, "-D", self._folder / "data", *options)
        self.url = f"postgresql://bench:{password.read_text()}@127.0.0.1:{self._port}/postgres"

    def _fill(self) -> None:
        """Only wait for the server: its users bring their own tables."""
        self._first().close()

    def connect(self) -> Any:
        return self._driver.connect(self.url)


class Postgres18(Single):
    """The server that `make pgvector` installs, which has that extension."""

    def find(self) -> None:
        super().find()
        programs = Path(os.environ.get("PGVECTOR_DIR", ROOT / ".pgvector")) / "bin"
        self._initdb, self._postgres = programs / "initdb", programs / "postgres"
        if not self._initdb.exists():
            raise Missing("PostgreSQL 18: make pgvector")


class Quorum(Replicated):
    """PostgreSQL with four of six synchronous copies. Clients reach it by a Unix socket, which is faster than TCP."""

    primary_buffers = BUFFERS

    @property
    def url(self) -> str:
        """The primary, as libpq takes it."""
        return f"host={self._socket('primary')} user=bench dbname=postgres"


def execute(url: str, text: str) -> Any:
    """Run statements on a new connection, and return the first value of their result, if there is one."""
    with psycopg.connect(url, autocommit=True) as connection:
        cursor = connection.execute(text.encode())
        return row[0] if cursor.description and (row := cursor.fetchone()) else None


def new_database(url: str) -> str:
    """Replace the database that is loaded with an empty one, and return its URL."""
    execute(url, "drop database if exists loaded with (force)")
    execute(url, "create database loaded")
    return f"{url.rpartition('/')[0]}/loaded"


def client_program(name: str, *arguments: object) -> str:
    """Run one of PostgreSQL's client programs, and return what it has printed."""
    command = [program((name,), ("usr/lib/postgresql/*/bin",), "postgresql"), *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise RuntimeError(f"{name} has failed:\n{done.stderr[-2_000:]}")
    return done.stdout


def pgbench(url: str, *options: object) -> str:
    """Run pgbench, and return what it has printed."""
    return client_program("pgbench", *options, url)


def transaction_rate(url: str, seconds: int, clients: int, *options: str) -> float:
    """Return the transactions per second, without the time to connect."""
    output = pgbench(url, "--no-vacuum", f"--time={seconds}", f"--client={clients}", "--jobs=2", *options)
    return float(re.findall(r"tps = ([\d.]+)", output)[0])


def resident_kb(pid: int, *, peak: bool = False) -> int:
    """Return the memory of a process, or the most that it has had."""
    return int(re.findall(rf"Vm{'HWM' if peak else 'RSS'}:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0])
