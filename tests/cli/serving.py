"""Runs ``aurora-engine serve`` as a process, on free loopback ports."""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import psycopg

from tests.support import PATIENCE_S, eventually

PROGRAM = (sys.executable, "-W", "error", "-m", "aurora_engine")


def connect(url: str, **options: Any) -> psycopg.Connection:
    return psycopg.connect(url, autocommit=True, connect_timeout=PATIENCE_S, **options)


def ask(url: str, statement: str, **options: Any) -> Any:
    """The first value of a statement, on a new connection."""
    with connect(url, **options) as connection:
        cursor = connection.execute(statement)
        return cursor.fetchone()[0] if cursor.description else None


def get(url: str) -> tuple[int, str]:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(url, timeout=PATIENCE_S) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read().decode()


def complaints(log: str) -> list[str]:
    """The warnings and errors of a log, except those that a slow machine causes."""
    slow = ("still opening", "waiting: ", "does not answer, and gets no")
    lines = [line for line in log.splitlines() if "] WARNING: " in line or "] ERROR: " in line]
    return [line for line in lines if not any(text in line for text in slow)]


@contextlib.contextmanager
def committing(url: str, **options: Any) -> Iterator[Callable[[], None]]:
    """Commits on one connection, and fails if a commit does. It yields a function that waits for further commits."""
    committed, done = [], threading.Event()

    def commit(connection: psycopg.Connection) -> None:
        for key in itertools.count():
            connection.execute("INSERT INTO commits VALUES (%s)", [key])
            committed.append(key)
            if done.wait(0.02):
                return

    def wait_for_more() -> None:
        goal = len(committed) + 3
        assert eventually(lambda: client.done() or len(committed) >= goal)

    with connect(url, **options) as connection, ThreadPoolExecutor(1) as pool:
        connection.execute("CREATE TABLE commits (key int PRIMARY KEY)")
        client = pool.submit(commit, connection)
        try:
            yield wait_for_more
        finally:
            done.set()
        client.result()
    assert ask(url, "SELECT count(*) FROM commits", **options) == len(committed)


def has_exited(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


class Served:
    """A ``serve`` process that is ready for connections."""

    def __init__(self, process: subprocess.Popen, log: Path) -> None:
        self.process, self._log = process, log
        lines = []
        while lines[-1:] != ["}\n"]:
            lines.append(process.stdout.readline())
            assert lines[-1], f"serve has exited:\n{self.log}"
        self.announced = json.loads("".join(lines))
        self.url, self.reader_url, self.http_url = (self.announced[key] for key in ("url", "reader_url", "http_url"))

    @property
    def log(self) -> str:
        return self._log.read_text()

    def instances(self, *roles: str) -> list[dict[str, Any]]:
        """Waits until the supervised instances have these roles, and returns them with the writers first."""
        found = []

        def have_roles() -> bool:
            found[:] = json.loads(get(f"{self.http_url}/health")[1])["instances"]
            found.sort(key=lambda one: one["role"] != "writer")
            return tuple(one["role"] for one in found) == roles

        assert eventually(have_roles, every_s=0.1), (found, self.log)
        return found

    def kill(self, instance: dict[str, Any]) -> None:
        os.kill(instance["pid"], signal.SIGKILL)
        assert eventually(lambda: has_exited(instance["pid"]))

    def stop(self, number: int = signal.SIGTERM) -> int:
        self.process.send_signal(number)
        return self.process.wait(PATIENCE_S)


@contextlib.contextmanager
def serving(
    directory: Path | str, *flags: str, password: str | None = None, program: Sequence[str] = PROGRAM
) -> Iterator[Served]:
    environment = {name: value for name, value in os.environ.items() if name != "AURORA_PASSWORD"}
    if password is not None:
        environment["AURORA_PASSWORD"] = password
    command = [*program, "serve", directory, "--json", "--pg-port", "0"]
    with (
        tempfile.NamedTemporaryFile(dir=directory.parent if isinstance(directory, Path) else None) as log,
        subprocess.Popen([*command, *flags], stdout=subprocess.PIPE, stderr=log, env=environment, text=True) as process,
    ):
        try:
            served = Served(process, Path(log.name))
            yield served
            served.stop()
            assert "Traceback" not in served.log
        finally:
            process.kill()
            print(Path(log.name).read_text())
