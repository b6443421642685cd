"""A DB-API connection whose calls wait on the event loop, as SQLAlchemy's asyncio extension needs it.

Each connection has a thread of its own. In a shared pool, statements that wait for a lock could take every thread, and
the commit that releases the lock would never run.
"""

from __future__ import annotations

import asyncio
import os
from collections import deque
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Self, TypeVar

from sqlalchemy.util.concurrency import await_, in_greenlet

from aurora_engine import dbapi
from aurora_engine._engine import Cancellable

T = TypeVar("T")


class AsyncConnection:
    """Runs the calls of a connection in its thread. Cancelling the task stops the statement."""

    def __init__(self, connect: Callable[[], dbapi.Connection]) -> None:
        self._threads: dict[int, ThreadPoolExecutor] = {}
        self.closed = False
        self.driver_connection = self.run(connect)

    @property
    def _thread(self) -> ThreadPoolExecutor:
        """A fork inherits the connection without its thread, and the pool may still close it."""
        if (process := os.getpid()) not in self._threads:
            self._threads[process] = ThreadPoolExecutor(max_workers=1, thread_name_prefix="aurora-sqlalchemy")
        return self._threads[process]

    def run(self, call: Callable[[], T]) -> T:
        """Lets the event loop go on while the call runs."""
        if self.closed:
            raise dbapi.InterfaceError("the connection is closed; open a new one")
        return await_(self._run(call))

    async def _run(self, call: Callable[[], T]) -> T:
        cancellable = Cancellable(call)
        try:
            return await asyncio.wrap_future(self._thread.submit(cancellable.run))
        finally:
            cancellable.cancel()

    @property
    def autocommit(self) -> bool:
        return self.driver_connection.autocommit

    @autocommit.setter
    def autocommit(self, value: bool) -> None:
        self.driver_connection.autocommit = value

    @property
    def transaction_status(self) -> str:
        return self.driver_connection.transaction_status

    def cursor(self) -> AsyncCursor:
        return AsyncCursor(self)

    def execute(self, operation: str, parameters: Any = None) -> AsyncCursor:
        return self.cursor().execute(operation, parameters)

    def commit(self) -> None:
        self.run(self.driver_connection.commit)

    def rollback(self) -> None:
        self.run(self.driver_connection.rollback)

    def close(self) -> None:
        """Closes the connection even if the task is cancelled. The garbage collector's call cannot wait for that."""
        if self.closed:
            return
        self.closed = True
        try:
            closing = self._thread.submit(self.driver_connection.close)
        except RuntimeError:  # The interpreter is exiting, and the thread has ended.
            self.driver_connection.close()
            return
        self._thread.shutdown(wait=False)
        if in_greenlet():
            await_(asyncio.shield(asyncio.wrap_future(closing)))


class AsyncCursor:
    """Fetches all rows with the statement, because SQLAlchemy reads a result without awaiting."""

    def __init__(self, connection: AsyncConnection) -> None:
        self._connection = connection
        self._rows: deque[tuple[Any, ...]] = deque()
        self.description: list[dbapi.Column] | None = None
        self.rowcount, self.arraysize = -1, 1

    def execute(self, operation: str, parameters: Any = None) -> Self:
        self._connection.run(lambda: self._keep(self._connection.driver_connection.execute(operation, parameters)))
        return self

    def executemany(self, operation: str, parameters: Iterable[Any]) -> None:
        self._connection.run(lambda: self._keep(self._connection.driver_connection.executemany(operation, parameters)))

    def _keep(self, cursor: dbapi.Cursor) -> None:
        self.description, self.rowcount = cursor.description, cursor.rowcount
        self._rows = deque(() if self.description is None else cursor.fetchall())

    def fetchone(self) -> tuple[Any, ...] | None:
        return self._rows.popleft() if self._rows else None

    def fetchmany(self, size: int | None = None) -> list[tuple[Any, ...]]:
        return [self._rows.popleft() for _ in range(min(self.arraysize if size is None else size, len(self._rows)))]

    def fetchall(self) -> list[tuple[Any, ...]]:
        return self.fetchmany(len(self._rows))

    def close(self) -> None:
        self._rows.clear()

    async def _async_soft_close(self) -> None:
        """SQLAlchemy calls this to free a cursor's resources early. The rows are all that it has."""
