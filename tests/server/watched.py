"""A real server whose peak memory a test checks."""

from __future__ import annotations

import contextlib
import re
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import pymysql

from tests.cli.serving import Served, connect
from tests.support import eventually

MIB = 1 << 20
BUDGET = 128 * MIB
LARGE_BUDGET = 512 * MIB
FLAGS = ("--trust", "--mysql-port", "0")


def status_bytes(served: Served, name: str) -> int:
    status = Path(f"/proc/{served.process.pid}/status").read_text()
    return int(re.search(rf"{name}:\s*(\d+) kB", status)[1]) << 10


class Watched:
    """A server, and what it takes when it is idle."""

    def __init__(self, served: Served, budget: int = BUDGET) -> None:
        self.served, self.budget = served, budget
        with connect(served.url) as admin:
            admin.execute("CREATE TABLE beats (id bigint PRIMARY KEY, n bigint); INSERT INTO beats VALUES (1, 0)")
            admin.execute("CREATE TABLE notes (id bigint PRIMARY KEY, body text)")
            admin.execute("CREATE ROLE guest LOGIN; GRANT ALL ON notes TO guest")
        self.idle_bytes = status_bytes(served, "VmRSS")

    def guest(self) -> psycopg.Connection:
        return connect(self.served.url, user="guest")

    def mysql(self) -> pymysql.Connection:
        port = int(re.search(r":(\d+)/", self.served.announced["mysql_url"])[1])
        return pymysql.connect(host="127.0.0.1", port=port, user="guest", database="aurora", autocommit=True)

    @contextlib.contextmanager
    def within_budget(self) -> Iterator[Callable[[], None]]:
        """Another client commits meanwhile, and never fails. The function waits for its next commit."""
        Path(f"/proc/{self.served.process.pid}/clear_refs").write_text("5")
        stop, commits = threading.Event(), []

        def commit() -> None:
            with connect(self.served.url) as connection:
                while not stop.wait(0.02):
                    commits.append(connection.execute("UPDATE beats SET n = n + 1 WHERE id = 1").rowcount)

        def await_commit() -> None:
            wanted = len(commits) + 2
            assert eventually(lambda: len(commits) >= wanted or committer.done())

        with ThreadPoolExecutor(1) as pool:
            committer = pool.submit(commit)
            try:
                await_commit()
                yield await_commit
                await_commit()
            finally:
                stop.set()
            committer.result()
        assert set(commits) == {1}
        # The interpreter and the code of a debug build take more than a tenth of a small budget.
        margin = self.budget // 10 if self.budget >= LARGE_BUDGET else self.idle_bytes
        peak = status_bytes(self.served, "VmHWM")
        assert peak < self.budget + margin, f"the server has reached {peak // MIB} MiB"


def at_once(count: int, work: Callable[[int], object]) -> list:
    with ThreadPoolExecutor(count) as pool:
        return list(pool.map(work, range(count)))
