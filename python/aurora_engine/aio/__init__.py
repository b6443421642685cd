"""The ``asyncio`` interface. Operations are awaitable, and thousands of commits can be in flight.

An operation whose data is in memory completes without yielding to the event loop. Commits wait for durability without a
thread: one wake-up of the loop completes all the commits that one WAL write made durable.

The first use of a table's name reads the catalog on the loop's thread. A handle from ``await db.aio.table(name)``
avoids that.

A transaction belongs to the loop on which it was entered, and runs its operations in the order of the calls.
``asyncio.gather`` accepts operations directly, but ``create_task`` needs an ``async def`` around them. While a
savepoint block is open, only its task and the tasks that it started may use the transaction.
"""

from __future__ import annotations

import datetime as dt
import inspect
import os
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any, Generic, Literal, TypeVar, Unpack, overload

from aurora_engine import _engine
from aurora_engine._files.options import FileOptions
from aurora_engine._query.isolation import LOCK_TIMEOUT_S, Isolation, LockTimeout
from aurora_engine._query.load_sources import LoadSource
from aurora_engine._query.sql_results import SqlDialect, SqlParameters
from aurora_engine._schema.constraints import Timing
from aurora_engine._schema.keys import IndexColumn, Key
from aurora_engine._schema.rows import AnyRow, ArrowRows, Row, RowInput
from aurora_engine._schema.sql_text import DATABASE, SCHEMA
from aurora_engine._schema.statistics import TableStatistics
from aurora_engine._util.replay import replayable
from aurora_engine._util.retry import RETRIES, check_retries
from aurora_engine.aio._loop import sleep, to_thread
from aurora_engine.aio.change_log import AsyncChangeStream
from aurora_engine.aio.notifications import AsyncListener
from aurora_engine.aio.reads import AsyncScan, AsyncView, in_thread, sql_in
from aurora_engine.backup import RestorePlan
from aurora_engine.endpoints import Endpoint, Failover
from aurora_engine.exceptions import AsyncMisuse, AuroraError
from aurora_engine.history import Backtrack, Changes, Moment, Snapshot
from aurora_engine.status import NodeStatus, Status

if TYPE_CHECKING:
    import typing_extensions

    # The class of the cluster. The default keeps a plain `Aio` valid as an annotation; `typing` has it from 3.13.
    C = typing_extensions.TypeVar("C", default=Any)
else:
    C = TypeVar("C")

A = TypeVar("A", bound=AnyRow)
R = TypeVar("R", bound=Row)
T = TypeVar("T")


def _begun(work: Awaitable[T]) -> Awaitable[T]:
    """Give what a function has returned, if that can be awaited: one that was not async has done its work already."""
    if inspect.isawaitable(work):
        return work
    raise AsyncMisuse(f"run: the function is not async (it returned {work!r:.60}); use async def, or db.run")


class Aio(_engine.Aio, Generic[C]):
    """The ``asyncio`` interface of a cluster: ``db.aio``."""

    @overload
    async def run(
        self,
        fn: Callable[[_engine.AsyncTransaction], Awaitable[T]],
        *,
        isolation: Isolation = "snapshot",
        lock_timeout: LockTimeout = LOCK_TIMEOUT_S,
        retries: int = RETRIES,
    ) -> T: ...
    @overload
    async def run(
        self,
        fn: Callable[[_engine.AsyncTransaction], Awaitable[T]],
        *,
        token: str,
        isolation: Isolation = "snapshot",
        lock_timeout: LockTimeout = LOCK_TIMEOUT_S,
        retries: int = RETRIES,
    ) -> T | None: ...
    async def run(
        self,
        fn: Callable[[_engine.AsyncTransaction], Awaitable[T]],
        *,
        token: str | None = None,
        isolation: Isolation = "snapshot",
        lock_timeout: LockTimeout = LOCK_TIMEOUT_S,
        retries: int = RETRIES,
    ) -> T | None:
        """Awaits ``fn(tx)`` in a transaction and commits it, with the retries and tokens of ``Cluster.run``."""
        retry = _engine.Retry(check_retries(retries), token)
        result: T | None = None
        while not retry.is_done:
            try:
                if (lookup := retry.lookup) is not None:
                    retry.looked_up(await self.committed(lookup))
                    continue
                result = None
                async with self.transaction(token=token, isolation=isolation, lock_timeout=lock_timeout) as tx:
                    result = await _begun(fn(tx))
            except AuroraError as error:
                if pause_s := retry.failed(error):
                    await sleep(pause_s)
            else:
                return result
        return result if retry.is_own_commit else None

    @asynccontextmanager
    async def view(
        self,
        *,
        at: _engine.Commit | int | dt.datetime | None = None,
        after: _engine.Commit | int | None = None,
        endpoint: Endpoint | None = None,
    ) -> AsyncIterator[AsyncView]:
        """Opens a consistent view, like ``Cluster.view``. Pass ``endpoint=db.reader`` to read from a replica."""
        view = await to_thread((self.cluster if endpoint is None else endpoint).view, at=at, after=after)
        try:
            yield AsyncView(view)
        finally:
            # The read of a task that was cancelled may still be inside, and is waited for.
            await to_thread(view.close)

    def scan(
        self, table: _engine.Table[A] | _engine.Index[A] | str, lo: Any = None, hi: Any = None, **options: Any
    ) -> AsyncScan[A]:
        """Starts a query with the options of ``Cluster.scan``: ``await db.aio.scan(t).filter(...).to_polars()``."""
        return AsyncScan(self.cluster.scan(table, lo, hi, **options))

    async def sql(self, text: str, params: SqlParameters = None, *, dialect: SqlDialect = None) -> _engine.SqlResult:
        """Runs ``Cluster.sql`` in a worker thread and fetches all rows. Cancelling the task stops the statement."""
        return await sql_in(self.cluster, text, params, dialect)

    async def register(self, name: str, data: object) -> None:
        """The awaitable form of ``Cluster.register``. The cluster and this interface have the same tables."""
        await to_thread(self.cluster.register, name, data)

    async def unregister(self, name: str) -> bool:
        """The awaitable form of ``Cluster.unregister``."""
        return await to_thread(self.cluster.unregister, name)

    async def insert_many(self, table: _engine.Table[A] | str, rows: Iterable[A | RowInput] | ArrowRows) -> int:
        """Inserts rows atomically in a new transaction, and returns their number."""
        return await self._write_many(lambda tx, rows: tx.insert_many(table, rows), rows)

    async def upsert_many(self, table: _engine.Table[A] | str, rows: Iterable[A | RowInput] | ArrowRows) -> int:
        """Inserts or replaces rows by primary key in a new transaction, and returns their number."""
        return await self._write_many(lambda tx, rows: tx.upsert_many(table, rows), rows)

    async def _write_many(self, write: Callable[[_engine.AsyncTransaction, Any], Awaitable[int]], rows: Any) -> int:
        if hasattr(rows, "__arrow_c_stream__"):
            # A stream may be read once only, so a conflict is raised and not tried again.
            async with self.transaction() as tx:
                return await write(tx, rows)
        with replayable(rows) as again:
            return await self.run(lambda tx: write(tx, again))

    async def load(
        self,
        table: _engine.Table[Any] | str,
        source: LoadSource,
        *,
        key: Key | None = None,
        types: Mapping[str, Any] | None = None,
        on_conflict: Literal["error", "replace", "skip"] = "error",
        sort: bool | None = None,
        memory_bytes: int = 64 << 20,
        show_progress: bool | None = None,
        **options: Unpack[FileOptions],
    ) -> int:
        """Runs ``Cluster.load`` in a worker thread.

        If the task is cancelled, the load stops soon and changes nothing, unless it had already stored all its rows.
        """
        ended = threading.Event()
        load: Callable[..., int] = self.cluster.load
        try:
            return await to_thread(
                load,
                table,
                source,
                key=key,
                types=types,
                on_conflict=on_conflict,
                sort=sort,
                memory_bytes=memory_bytes,
                show_progress=show_progress,
                is_cancelled=ended.is_set,
                **options,
            )
        finally:
            ended.set()

    async def committed(self, token: str) -> _engine.Commit | None:
        """The awaitable form of ``Cluster.committed``."""
        return await to_thread(self.cluster.committed, token)

    async def tables(self) -> list[str]:
        """The awaitable form of ``Cluster.tables``."""
        return await to_thread(self.cluster.tables)

    @overload
    async def table(self, name: str, *, schema: str = SCHEMA, database: str = DATABASE) -> _engine.Table[Any]: ...
    @overload
    async def table(
        self, name: str, row: type[R], *, schema: str = SCHEMA, database: str = DATABASE
    ) -> _engine.Table[R]: ...
    @overload
    async def table(
        self,
        name: str,
        row: type[Any] | None = None,
        *,
        rows: Literal["dict", "tuple"] | None,
        schema: str = SCHEMA,
        database: str = DATABASE,
    ) -> _engine.Table[Any]: ...
    async def table(
        self,
        name: str,
        row: type[Any] | None = None,
        *,
        rows: Literal["dict", "tuple"] | None = None,
        schema: str = SCHEMA,
        database: str = DATABASE,
    ) -> _engine.Table[Any]:
        """The awaitable form of ``Cluster.table``."""
        opened: Callable[..., _engine.Table[Any]] = self.cluster.table
        return await to_thread(opened, name, row, rows=rows, schema=schema, database=database)

    async def nextval(self, name: str, *, schema: str = SCHEMA, database: str = DATABASE) -> int:
        """The awaitable form of ``Cluster.nextval``."""
        return await to_thread(self.cluster.nextval, name, schema=schema, database=database)

    async def create_table(self, name: str, row: type[R], **options: Any) -> _engine.Table[R]:
        """The awaitable form of ``Cluster.create_table``."""
        return await to_thread(self.cluster.create_table, name, row, **options)

    async def drop_table(self, name: _engine.Table[Any] | str, *, cascade: bool = False) -> None:
        """The awaitable form of ``Cluster.drop_table``."""
        await to_thread(self.cluster.drop_table, name, cascade=cascade)

    async def add_check(
        self, table: _engine.Table[Any] | str, name: str, condition: _engine.Expr, *, show_progress: bool | None = None
    ) -> _engine.Table[Any]:
        """The awaitable form of ``Cluster.add_check``."""
        return await to_thread(self.cluster.add_check, table, name, condition, show_progress=show_progress)

    async def add_foreign_key(
        self, table: _engine.Table[Any] | str, *columns: str, parent: _engine.Table[Any] | str, **options: Any
    ) -> _engine.Table[Any]:
        """The awaitable form of ``Cluster.add_foreign_key``."""
        return await to_thread(self.cluster.add_foreign_key, table, *columns, parent=parent, **options)

    async def set_not_null(
        self, table: _engine.Table[Any] | str, column: str, *, show_progress: bool | None = None
    ) -> _engine.Table[Any]:
        """The awaitable form of ``Cluster.set_not_null``."""
        return await to_thread(self.cluster.set_not_null, table, column, show_progress=show_progress)

    async def drop_not_null(self, table: _engine.Table[Any] | str, column: str) -> _engine.Table[Any]:
        """The awaitable form of ``Cluster.drop_not_null``."""
        return await to_thread(self.cluster.drop_not_null, table, column)

    async def drop_constraint(self, table: _engine.Table[Any] | str, name: str) -> _engine.Table[Any]:
        """The awaitable form of ``Cluster.drop_constraint``."""
        return await to_thread(self.cluster.drop_constraint, table, name)

    async def add_column(
        self, table: _engine.Table[Any] | str, column: str, kind: Any, *, default: Any = None
    ) -> _engine.Table[Any]:
        """The awaitable form of ``Cluster.add_column``."""
        return await to_thread(self.cluster.add_column, table, column, kind, default=default)

    async def set_default(self, table: _engine.Table[Any] | str, column: str, default: Any) -> _engine.Table[Any]:
        """The awaitable form of ``Cluster.set_default``."""
        return await to_thread(self.cluster.set_default, table, column, default)

    async def drop_column(
        self, table: _engine.Table[Any] | str, column: str, *, cascade: bool = False
    ) -> _engine.Table[Any]:
        """The awaitable form of ``Cluster.drop_column``."""
        return await to_thread(self.cluster.drop_column, table, column, cascade=cascade)

    async def rename_column(self, table: _engine.Table[Any] | str, column: str, new_name: str) -> _engine.Table[Any]:
        """The awaitable form of ``Cluster.rename_column``."""
        return await to_thread(self.cluster.rename_column, table, column, new_name)

    async def alter_column(
        self, table: _engine.Table[Any] | str, column: str, kind: Any, **options: Any
    ) -> _engine.Table[Any]:
        """The awaitable form of ``Cluster.alter_column``."""
        return await to_thread(self.cluster.alter_column, table, column, kind, **options)

    async def rename_table(self, table: _engine.Table[Any] | str, new_name: str) -> _engine.Table[Any]:
        """The awaitable form of ``Cluster.rename_table``."""
        return await to_thread(self.cluster.rename_table, table, new_name)

    async def truncate(self, table: _engine.Table[Any] | str, *others: _engine.Table[Any] | str) -> None:
        """The awaitable form of ``Cluster.truncate``."""
        await to_thread(self.cluster.truncate, table, *others)

    async def analyze(self, table: _engine.Table[Any] | str) -> TableStatistics:
        """Runs ``Cluster.analyze`` in a worker thread."""
        return await in_thread(lambda: self.cluster.analyze(table))

    async def statistics(self, table: _engine.Table[Any] | str) -> TableStatistics:
        """The awaitable form of ``Cluster.statistics``."""
        return await in_thread(lambda: self.cluster.statistics(table))

    async def failover(self, to: str | None = None, *, force: bool = False) -> Failover:
        """The awaitable form of ``Cluster.failover``."""
        return await to_thread(self.cluster.failover, to, force=force)

    async def add_replica(self, name: str | None = None, **options: Any) -> str:
        """The awaitable form of ``Cluster.add_replica``."""
        return await to_thread(self.cluster.add_replica, name, **options)

    async def remove_replica(self, name: str) -> None:
        """The awaitable form of ``Cluster.remove_replica``."""
        await to_thread(self.cluster.remove_replica, name)

    async def add_node(self, az: str, path: str | os.PathLike[str]) -> NodeStatus:
        """The awaitable form of ``Cluster.add_node``."""
        return await to_thread(self.cluster.add_node, az, path)

    async def drain_node(self, node: str, *, undo: bool = False) -> None:
        """The awaitable form of ``Cluster.drain_node``."""
        await to_thread(self.cluster.drain_node, node, undo=undo)

    async def remove_node(self, node: str) -> None:
        """The awaitable form of ``Cluster.remove_node``."""
        await to_thread(self.cluster.remove_node, node)

    async def backup_now(self, **options: Any) -> int:
        """The awaitable form of ``Cluster.backup_now``."""
        return await in_thread(lambda: self.cluster.backup_now(**options))

    async def copy_snapshot(self, name: str, to: str | os.PathLike[str], **options: Any) -> RestorePlan:
        """The awaitable form of ``Cluster.copy_snapshot``."""
        return await in_thread(lambda: self.cluster.copy_snapshot(name, to, **options))

    async def wait_restored(self, **options: Any) -> None:
        """The awaitable form of ``Cluster.wait_restored``."""
        await in_thread(lambda: self.cluster.wait_restored(**options))

    async def close(self) -> None:
        """The awaitable form of ``Cluster.close``."""
        await to_thread(self.cluster.close)

    async def backtrack(self, to: Moment | None = None, *, use_earliest: bool = False) -> Backtrack:
        """The awaitable form of ``Cluster.backtrack``."""
        return await to_thread(self.cluster.backtrack, to, use_earliest=use_earliest)

    async def snapshot(self, name: str) -> Snapshot:
        """The awaitable form of ``Cluster.snapshot``."""
        return await to_thread(self.cluster.snapshot, name)

    async def clone(
        self,
        path: str | os.PathLike[str] | None = None,
        *,
        memory: bool = False,
        at: Moment | None = None,
        private: bool = True,
    ) -> C:
        """The awaitable form of ``Cluster.clone``."""
        return await to_thread(self.cluster.clone, path, memory=memory, at=at, private=private)

    async def changes(self, table: _engine.Table[Any] | str, since: Moment, until: Moment | None = None) -> Changes:
        """The awaitable form of ``Cluster.changes``."""
        return await to_thread(self.cluster.changes, table, since, until)

    async def change_stream(self, after: int | None = None, **options: Any) -> AsyncChangeStream:
        """Opens ``Cluster.change_stream`` for ``async for``."""
        return AsyncChangeStream(await to_thread(self.cluster.change_stream, after, **options))

    def listen(self, *channels: str, **options: Any) -> AsyncListener:
        """``Cluster.listen`` for ``async for`` and ``async with``."""
        return AsyncListener(lambda: self.cluster.listen(*channels, **options))

    async def preview_backtrack(self, to: Moment) -> dict[str, Changes]:
        """The awaitable form of ``Cluster.preview_backtrack``."""
        return await to_thread(self.cluster.preview_backtrack, to)

    async def create_index(
        self,
        table: _engine.Table[A] | str,
        name: str,
        *columns: IndexColumn,
        unique: bool = False,
        where: _engine.Expr | None = None,
        timing: Timing = "immediate",
        exist_ok: bool = False,
        show_progress: bool | None = None,
    ) -> _engine.Index[A]:
        """Runs ``Cluster.create_index`` in a worker thread."""
        return await to_thread(
            self.cluster.create_index,
            table,
            name,
            *columns,
            unique=unique,
            where=where,
            timing=timing,
            exist_ok=exist_ok,
            show_progress=show_progress,
        )

    async def drop_index(self, table: _engine.Table[Any] | str, name: str) -> None:
        """The awaitable form of ``Cluster.drop_index``."""
        await to_thread(self.cluster.drop_index, table, name)

    async def status(self) -> Status:
        """The awaitable form of ``Cluster.status``."""
        return await to_thread(self.cluster.status)

    def __repr__(self) -> str:
        return f"<Aio of {self.cluster!r}>"
