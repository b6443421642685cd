"""Opens a scenario's database on the simulated disks."""

import contextlib
import os
import sqlite3
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeVar

import aurora_engine as au
from aurora_engine import dbapi
from aurora_engine.exceptions import InvalidOption
from tests.power.task import Facts, Task
from tests.support import PATIENCE_S, eventually

KEY = "key"
"""The fact with the number of the cluster's encryption key."""
_PORT = 5432  # The boot has its own network.
_BACKED_UP = {"backup", "restore", "lazy_restore"}
T = TypeVar("T")


@dataclass(frozen=True)
class Database:
    connect: Callable[[], Any]
    """Returns a new PEP 249 connection."""
    cluster: au.Cluster | None = None
    """The cluster, if it is embedded."""
    key_number: int = 0


def key(task: Task, number: int) -> bytes | None:
    return bytes([number + 1]) * 32 if task.scenario.is_encrypted else None


def with_any_key(task: Task, numbers: Iterable[int], attempt: Callable[[bytes | None], T]) -> tuple[T, int]:
    """Returns the result for the first key that is accepted, and that key's number."""
    *earlier, last = numbers
    for number in earlier:
        with contextlib.suppress(InvalidOption):
            return attempt(key(task, number)), number
    return attempt(key(task, last)), last


def backup_of(task: Task) -> Path:
    return task.mounts[0] / "backup"


def node_directories(task: Task) -> list[Path]:
    """Those of nodes that have their own disks, two for each zone."""
    return [mount / "node" for mount in task.mounts[1:]]


def opened(task: Task, facts: Facts) -> contextlib.AbstractContextManager[Database]:
    match task.scenario.database:
        case "sqlite":
            return _sqlite(task)
        case "embedded":
            return _embedded(task, facts.get(KEY, 0))
        case _:
            return _server(task)


@contextlib.contextmanager
def _sqlite(task: Task) -> Iterator[Database]:
    def connect() -> sqlite3.Connection:
        connection = sqlite3.connect(task.cluster, timeout=PATIENCE_S)
        connection.executescript("PRAGMA synchronous = FULL; PRAGMA journal_mode = WAL")
        return connection

    yield Database(connect)


@contextlib.contextmanager
def _embedded(task: Task, key_number: int) -> Iterator[Database]:
    options = {"memory_bytes": 512 << 20, **task.scenario.options}
    if nodes := node_directories(task):
        options["nodes"] = [(f"az{index // 2 + 1}", node) for index, node in enumerate(nodes)]
    if _BACKED_UP.intersection(task.scenario.operations):
        options["backup"] = backup_of(task)
    # A change of the key may have taken effect without being acknowledged.
    cluster, number = with_any_key(
        task, [key_number, key_number + 1], lambda key: au.open(task.cluster, encryption_key=key, **options)
    )
    with cluster:
        yield Database(lambda: dbapi.connect(cluster), cluster, number)


@contextlib.contextmanager
def _server(task: Task) -> Iterator[Database]:
    import psycopg

    def connect() -> psycopg.Connection:
        return psycopg.connect(host="127.0.0.1", port=_PORT, user="admin", dbname="aurora")

    def is_ready() -> bool:
        assert server.poll() is None, "the server has exited"
        with contextlib.suppress(psycopg.OperationalError), connect():
            return True
        return False

    command = [sys.executable, "-m", "aurora_engine", task.scenario.database, task.cluster, *task.scenario.flags]
    with subprocess.Popen([*command, "--trust", "--pg-port", str(_PORT)]) as server:
        try:
            eventually(is_ready, every_s=0.1)
            yield Database(connect)
        finally:
            server.terminate()


def shares_flush() -> bool:
    """Whether a process of this boot has a WAL open for direct writes without ``O_DSYNC``, which share a flush."""
    for link in Path("/proc").glob("[0-9]*/fd/*"):
        # Descriptors come and go meanwhile.
        with contextlib.suppress(OSError):
            if link.readlink().match("log/log-*"):
                info = (link.parent.with_name("fdinfo") / link.name).read_text()
                flags = int(info.partition("flags:")[2].split()[0], 8)
                if flags & os.O_DIRECT and not flags & os.O_DSYNC:
                    return True
    return False
