"""Connections, and the clusters that they share."""

from __future__ import annotations

import os
import threading
import weakref
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, Self

from aurora_engine._util.paths import StrPath, location
from aurora_engine.api import Cluster
from aurora_engine.api.open import open as open_cluster
from aurora_engine.dbapi._cursor import Cursor
from aurora_engine.dbapi._errors import InterfaceError, ProgrammingError, translated
from aurora_engine.dbapi._placeholders import Parameters
from aurora_engine.exceptions import AuroraError


@dataclass
class _Opened:
    """A cluster that ``connect`` has opened."""

    cluster: Cluster
    options: dict[str, Any]
    defaults: dict[str, Any]
    connections: int = 0


class _Clusters:
    """The clusters of this process by directory. Each is closed with its last connection."""

    def __init__(self) -> None:
        self._reset()
        os.register_at_fork(after_in_child=self._reset)

    def _reset(self) -> None:
        # The garbage collector may release a connection while this thread holds the lock.
        self._lock = threading.RLock()
        self._opened: dict[str, _Opened] = {}

    def acquire(self, path: str, options: dict[str, Any], defaults: dict[str, Any]) -> _Opened:
        with self._lock:
            opened = self._opened.get(path)
            if opened is not None:
                opened.connections += 1
            if opened is None or opened.cluster.closed:
                cluster = open_cluster(path, **(defaults | options))
                opened = self._opened[path] = _Opened(cluster, options, defaults, connections=1)
            elif options and opened.defaults | options != opened.defaults | opened.options:
                self.release(path, opened)
                raise ProgrammingError(f"{path} is already open with other options; pass the same options, or none")
            return opened

    def release(self, path: str, opened: _Opened) -> None:
        with self._lock:
            opened.connections -= 1
            if opened.connections == 0 and self._opened.get(path) is opened:
                del self._opened[path]
                opened.cluster.close()


_CLUSTERS = _Clusters()


@contextmanager
def _translating() -> Iterator[None]:
    try:
        yield
    except ProgrammingError:
        raise
    except AuroraError as error:
        raise translated(error) from error


class Connection:
    """A connection. A ``with`` block commits, or rolls back after an exception, and then closes it."""

    def __init__(self, cluster: Cluster, *, autocommit: bool = False, dbname: str | None = None) -> None:
        self.cluster = cluster
        """The cluster, for everything that SQL does not cover."""
        self.closed = False
        """Whether ``close`` was called."""
        self._session = cluster.sql_session(autocommit=autocommit, database=dbname)
        self._process = os.getpid()
        self._release: weakref.finalize[Any, Any] | None = None

    @property
    def autocommit(self) -> bool:
        """Whether each statement commits by itself. It cannot be changed inside a transaction."""
        with _translating():
            return self._session.autocommit

    @autocommit.setter
    def autocommit(self, value: bool) -> None:
        with _translating():
            self._session.autocommit = value

    @property
    def transaction_status(self) -> str:
        """``idle``, ``open`` or ``failed``."""
        return self._session.transaction_status

    def cursor(self) -> Cursor:
        """Returns a new cursor."""
        if self.closed:
            raise InterfaceError("the connection is closed; open a new one")
        return Cursor(self, self._session)

    def execute(self, operation: str, parameters: Parameters | None = None) -> Cursor:
        """Runs a statement on a new cursor, and returns the cursor."""
        return Cursor(self, self._session).execute(operation, parameters)

    def executemany(self, operation: str, seq_of_parameters: Iterable[Parameters]) -> Cursor:
        """Runs a statement once for each set of parameters on a new cursor, and returns the cursor."""
        cursor = self.cursor()
        cursor.executemany(operation, seq_of_parameters)
        return cursor

    def executescript(self, script: str) -> Cursor:
        """Runs several statements on a new cursor, and returns the cursor. Unlike sqlite3, it adds no commit."""
        return self.cursor().executescript(script)

    def commit(self) -> None:
        """Commits the open transaction, if any. As in PostgreSQL, a failed transaction is rolled back instead."""
        try:
            self._session.commit()
        except AuroraError as error:
            raise translated(error) from error

    def rollback(self) -> None:
        """Rolls back the open transaction, if any."""
        try:
            self._session.rollback()
        except AuroraError as error:
            raise translated(error) from error

    def close(self) -> None:
        """Rolls back and closes the connection. The last connection to a path also closes its cluster."""
        self.closed = True
        self._session.close()
        if self._release is not None:
            with _translating():
                self._release()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_exc: object) -> None:
        try:
            if kind is None and not self.closed:
                self.commit()
        finally:
            self.close()


def connect(
    database: StrPath | Cluster, autocommit: bool = False, *, dbname: str | None = None, **options: Any
) -> Connection:
    """Opens a connection.

    Args:
        database: A cluster's directory, or an open cluster, which the connection never closes. Connections to one
            directory share one cluster within a process.
        autocommit: Commit each statement by itself. Otherwise the first statement begins a transaction.
        dbname: The SQL database within the cluster. The default is ``aurora``.
        **options: The options of ``aurora_engine.open``, such as ``shared=True``.
    """
    return connect_with_defaults({}, database, autocommit, dbname=dbname, **options)


def connect_with_defaults(
    defaults: dict[str, Any],
    database: StrPath | Cluster,
    autocommit: bool = False,
    *,
    dbname: str | None = None,
    **options: Any,
) -> Connection:
    """As ``connect``. The defaults are options that apply only if this call is the one that opens the cluster."""
    with _translating():
        if isinstance(database, Cluster):
            if options:
                raise ProgrammingError("options apply only to a path; pass them when you open the cluster")
            return Connection(database, autocommit=autocommit, dbname=dbname)
        if database == ":memory:":
            raise ProgrammingError('":memory:" would name a directory; pass aurora_engine.open(memory=True) instead')
        path = os.path.realpath(location(database))
        opened = _CLUSTERS.acquire(path, options, defaults)
        try:
            connection = Connection(opened.cluster, autocommit=autocommit, dbname=dbname)
        except BaseException:
            _CLUSTERS.release(path, opened)
            raise
    connection._release = weakref.finalize(connection, _CLUSTERS.release, path, opened)  # noqa: SLF001 - its own module
    return connection
