"""Client processes that run the same transactions on a shared cluster or on PostgreSQL."""

from __future__ import annotations

import importlib
import multiprocessing
import time
from concurrent.futures import Future, ProcessPoolExecutor
from typing import TYPE_CHECKING, Any, Self

import aurora_engine as au
from aurora_engine import col
from benches.measure import fresh
from benches.ours import Account
from benches.peers import own_row

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from pathlib import Path

HOT = 7
RECONNECT_S = 0.002
"""The pause between two attempts to connect. The members of a shared cluster look for an owner at the same rate."""


class Member:
    """One process's handle on a shared cluster. Each transaction adds one to a balance."""

    def __init__(self, path: Path, **options: Any) -> None:
        self.db = au.open(path, shared=True, **options)
        self.accounts = self.db.table("accounts", Account)

    def read_modify_write(self, row: int, loops: int = 0) -> None:
        with self.db.transaction(isolation="repeatable read") as tx:
            balance = tx.get(self.accounts, row).balance
            python_work(loops)
            tx.update(self.accounts, row, balance=balance + 1)

    def add_to_hot_row(self, _row: int) -> None:
        with self.db.transaction(isolation="read committed") as tx:
            tx.update(self.accounts, HOT, balance=col("balance") + 1)

    def add_with_retries(self, row: int) -> None:
        self.db.run(lambda tx: tx.update(self.accounts, row, balance=col("balance") + 1))

    def total(self) -> int:
        return sum(row.balance for row in self.db.scan(self.accounts))

    def close(self) -> None:
        self.db.close()


class PostgresClient:
    """The same through psycopg. Single statements run in autocommit mode, which saves two round trips."""

    def __init__(self, hosts: str) -> None:
        self._driver, self._hosts = importlib.import_module("psycopg"), hosts
        self._connection = self._connect()

    def _connect(self) -> Any:
        connection = self._driver.connect(
            host=self._hosts, user="bench", dbname="postgres", autocommit=True, target_session_attrs="read-write"
        )
        connection.isolation_level = self._driver.IsolationLevel.REPEATABLE_READ
        return connection

    def read_modify_write(self, row: int) -> None:
        execute = self._connection.execute
        with self._connection.transaction():
            _, _, balance = execute("SELECT id, owner, balance FROM accounts WHERE id = %s", (row,)).fetchone()
            execute("UPDATE accounts SET balance = %s WHERE id = %s", (balance + 1, row))

    def _add(self, row: int) -> None:
        self._connection.execute("UPDATE accounts SET balance = balance + 1 WHERE id = %s", (row,))

    def add_to_hot_row(self, _row: int) -> None:
        self._add(HOT)

    def add_with_retries(self, row: int) -> None:
        while True:
            try:
                if self._connection.closed:
                    self._connection = self._connect()
                return self._add(row)
            except self._driver.OperationalError:
                self._connection.close()
                time.sleep(RECONNECT_S)

    def total(self) -> int:
        return int(self._connection.execute("SELECT sum(balance) FROM accounts").fetchone()[0])

    def close(self) -> None:
        self._connection.close()


def python_work(loops: int) -> int:
    """Keep the interpreter busy. The work is fixed, so a process that is preempted does not get it for free."""
    total = 0
    for n in range(loops):
        total += n & 7
    return total


# These live in each client process.
_clients: dict[str, Any] = {}
_stop: list[Any] = []


def _keep_stop(stop: Any) -> None:
    _stop.append(stop)


def _connect(name: str, make: Callable[[], Any]) -> None:
    _clients[name] = make()


def _call(name: str, method: str) -> Any:
    return getattr(_clients[name], method)()


def _repeat(name: str, method: str, arguments: tuple[Any, ...], index: int, count: int) -> list[float]:
    step, stop, times, n = getattr(_clients[name], method), _stop[0], list[float](), fresh()
    while True:
        # The last transaction begins after the stop, so a gap that spans the stop is measured to its end.
        is_last = stop.value
        step(own_row(index, count, n + len(times)), *arguments)
        times.append(time.monotonic())
        if is_last:
            return times


class Clients:
    """Processes that each hold named clients, so that the same processes drive every engine."""

    def __init__(self, count: int) -> None:
        spawn = multiprocessing.get_context("spawn")
        self._stop = spawn.RawValue("b", 0)
        self._processes = [ProcessPoolExecutor(1, spawn, _keep_stop, (self._stop,)) for _ in range(count)]
        self._users: dict[str, list[ProcessPoolExecutor]] = {}
        self.commits: dict[str, int] = {}
        """The transactions that the clients of each name have committed."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exc: object) -> None:
        for process in self._processes:
            process.shutdown()

    def connect(self, name: str, makers: Iterable[Callable[[], Any]]) -> None:
        """Make one client in each of the first processes, one after another."""
        self._users[name], self.commits[name] = [], 0
        for process, make in zip(self._processes, makers, strict=False):
            process.submit(_connect, name, make).result()
            self._users[name].append(process)

    def disconnect(self, name: str) -> int:
        """Close the clients, and return the sum of all balances."""
        users = self._users.pop(name)
        total = users[0].submit(_call, name, "total").result()
        for process in reversed(users):
            process.submit(_call, name, "close").result()
        return total

    def commit_times(self, name: str, during: Callable[[], object], method: str, *arguments: Any) -> list[float]:
        """Repeat a transaction in all clients of a name while `during` runs, and return the times of the commits."""
        users, self._stop.value = self._users[name], 0
        running: list[Future[list[float]]] = [
            process.submit(_repeat, name, method, arguments, index, len(users)) for index, process in enumerate(users)
        ]
        try:
            during()
        finally:
            self._stop.value = 1
        times = sorted(at for each in running for at in each.result())
        self.commits[name] += len(times)
        return times

    def rate(self, name: str, seconds: float, method: str, *arguments: Any) -> float:
        """Return the commits per second of all clients of a name together."""
        begin = time.monotonic()
        times = self.commit_times(name, lambda: time.sleep(seconds), method, *arguments)
        return len(times) / (times[-1] - begin)
