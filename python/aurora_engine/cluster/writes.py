"""Writes that manage their own transaction: retried functions, batches of rows and bulk loads."""

from __future__ import annotations

import inspect
import time
from collections.abc import Callable, Iterable
from concurrent.futures import CancelledError
from typing import Any, Literal, TypeVar, overload

from aurora_engine import _engine
from aurora_engine._query.isolation import LOCK_TIMEOUT_S, Isolation, LockTimeout
from aurora_engine._query.load_sources import LoadSource, source_of
from aurora_engine._schema.rows import AnyRow, ArrowRows, RowInput
from aurora_engine._util.arguments import MIB, check_size, invalid_option
from aurora_engine._util.progress import progress
from aurora_engine._util.replay import replayable
from aurora_engine._util.retry import RETRIES, check_retries
from aurora_engine.exceptions import AsyncMisuse, AuroraError, LoadOrder

A = TypeVar("A", bound=AnyRow)
T = TypeVar("T")


class Writing(_engine.Cluster):
    """The methods of ``Cluster`` that begin, retry and commit transactions and loads for the caller."""

    def insert_many(self, table: _engine.Table[A], rows: Iterable[A | RowInput] | ArrowRows) -> int:
        """Inserts rows atomically in a new transaction, and returns their number.

        Args:
            table: The table.
            rows: An Arrow stream, or an iterable of typed rows, dicts, tuples or pydantic models.

        Raises:
            DuplicateKey: A primary key or a unique index value already exists, or occurs twice in ``rows``.
            CheckViolation, ForeignKeyViolation: A row violates a constraint.
            InvalidValue: A value is not valid for its column. ``row`` is the position of its row.
            TransactionTooLarge: The rows do not fit in one transaction. Use ``load``.
        """
        return self._write_many(lambda tx, rows: tx.insert_many(table, rows), rows)

    def upsert_many(self, table: _engine.Table[A], rows: Iterable[A | RowInput] | ArrowRows) -> int:
        """Inserts or replaces rows by primary key in a new transaction, and returns their number.

        If several rows have the same key, the last one wins.
        """
        return self._write_many(lambda tx, rows: tx.upsert_many(table, rows), rows)

    def _write_many(self, write: Callable[[_engine.Transaction, Any], int], rows: Any) -> int:
        if hasattr(rows, "__arrow_c_stream__"):
            # A stream may be read once only, so a conflict is raised and not tried again.
            with self.transaction() as tx:
                return write(tx, rows)
        with replayable(rows) as again:
            return self.run(lambda tx: write(tx, again))

    @overload
    def run(
        self,
        fn: Callable[[_engine.Transaction], T],
        *,
        isolation: Isolation = "snapshot",
        lock_timeout: LockTimeout = LOCK_TIMEOUT_S,
        retries: int = RETRIES,
    ) -> T: ...
    @overload
    def run(
        self,
        fn: Callable[[_engine.Transaction], T],
        *,
        token: str,
        isolation: Isolation = "snapshot",
        lock_timeout: LockTimeout = LOCK_TIMEOUT_S,
        retries: int = RETRIES,
    ) -> T | None: ...
    def run(
        self,
        fn: Callable[[_engine.Transaction], T],
        *,
        token: str | None = None,
        isolation: Isolation = "snapshot",
        lock_timeout: LockTimeout = LOCK_TIMEOUT_S,
        retries: int = RETRIES,
    ) -> T | None:
        """Calls ``fn(tx)`` in a transaction and commits it. Retries from the start after a ``Retryable`` error.

        With a ``token``, the work commits exactly once, however many callers run it. If a commit's outcome is unknown,
        the token is looked up to resolve it. If the token has already committed, ``run`` returns ``None`` and commits
        nothing. Tokens are kept for 24 hours.

        Args:
            fn: The work to do. It may be called several times, so its side effects must be safe to repeat.
            token: An idempotency key of at most 64 bytes.
            isolation: The isolation level of each attempt.
            lock_timeout: How long an operation waits for a row lock, as in ``transaction``.
            retries: The maximum number of retries before the error is raised.

        Raises:
            Retryable: The last attempt also failed.
            LockTimeout: A row lock was not granted in time. This error is not retried.
            AsyncMisuse: ``fn`` is a coroutine function or a generator function, so calling it did no work.
            CommitUnknown: The commit's outcome is unknown, and there is no token or the token cannot be looked up.
        """
        retry = _engine.Retry(check_retries(retries), token)
        result: T | None = None
        while not retry.is_done:
            try:
                if (lookup := retry.lookup) is not None:
                    retry.looked_up(self.committed(lookup))
                    continue
                result = None
                with self.transaction(token=token, isolation=isolation, lock_timeout=lock_timeout) as tx:
                    result = check_done(fn(tx))
            except AuroraError as error:
                if pause_s := retry.failed(error):
                    time.sleep(pause_s)
            else:
                return result
        return result if retry.is_own_commit else None

    def load(
        self,
        table: _engine.Table[Any],
        source: LoadSource,
        *,
        on_conflict: Literal["error", "replace", "skip"] = "error",
        sort: bool | None = None,
        memory_bytes: int = 64 * MIB,
        show_progress: bool | None = None,
        is_cancelled: Callable[[], bool] | None = None,
    ) -> int:
        """Bulk loads rows atomically, and returns the number of rows written to the table.

        A load into an empty table bypasses the WAL: it writes finished pages, which stay invisible until all are
        stored. A table that has rows is merged with the new rows and rebuilt, or takes a small load as one transaction.
        Other commits to the table continue meanwhile. The same pass builds the indexes and validates checks and foreign
        keys. Omitted columns get their defaults or auto-increment values.

        If several rows violate a key or a constraint, the error names the first one in ``source``, with two exceptions.
        An invalid value fails the load as soon as it is read, before all earlier rows are validated. And a later bad
        row may be named if rows refer to later rows, or take over the unique values of replaced rows.

        Args:
            table: The table.
            source: An object with ``__arrow_c_stream__`` (a pyarrow, Polars or pandas table, a DuckDB result, a
                reader). Or an iterable of typed rows, dicts, tuples or pydantic models. Or a path, directory or glob
                pattern of Parquet or CSV files, or a list of these; files need pyarrow (the ``files`` extra) or Polars.
                Columns are matched by name.
            on_conflict: The action when a key exists in the table or earlier in the load: fail the load, replace the
                old row, or skip the new row.
            sort: Whether to sort the rows by key first. Rows beyond ``memory_bytes`` are sorted in temporary files in
                the cluster's directory. By default the first rows decide; if later rows break the order, files, data
                frames and lists are read again and sorted.
            memory_bytes: The memory budget for sorting rows and index entries.
            show_progress: Whether to show a progress bar. By default it is shown if stderr is a terminal.
            is_cancelled: Polled during the load. If it returns true, the load raises ``CancelledError`` and changes
                nothing.

        Raises:
            DuplicateKey: A key already exists; ``row`` is the row's zero-based position. For a duplicate in a unique
                index, ``index`` is the index's name.
            CheckViolation, ForeignKeyViolation: A row violates a constraint.
            InvalidValue: A value is not valid for its column. ``row`` and ``column`` locate it.
            LoadOrder: Rows are out of order with ``sort=False``, or after the first rows of a stream or an iterator.
            LoadConflict: Other transactions kept changing the same rows, or added an index or a constraint.
            StreamFailed: The source cannot be read.
            MissingExtra: A library that is needed to read the source is not installed.
            UnknownColumn: The source has a column that the table does not have.
        """
        check_size("memory_bytes", memory_bytes)
        if not isinstance(sort, bool | None):
            raise invalid_option("sort", "True, False or None", sort)
        _engine.check_owner(self, table)
        found = source_of(source, table.schema)
        with progress(f"load {table.name}", found, shown=show_progress) as report:

            def tell(phase: str, rows: int, size: int) -> None:
                if is_cancelled is not None and is_cancelled():
                    raise CancelledError(f"load {table.name}")
                report(phase, rows, size)

            try:
                return self._load(table, found.parts, tell, sort, on_conflict, memory_bytes)[0]
            except LoadOrder:
                if sort is not None or found.again is None:
                    raise
        return self.load(
            table, found.again, on_conflict=on_conflict, sort=True, memory_bytes=memory_bytes,
            show_progress=show_progress, is_cancelled=is_cancelled,
        )  # fmt: skip


def check_done(result: T) -> T:
    """Rejects work that has not run yet. The commit and its token would claim that it is done."""
    remedy = "pass a plain function, or use db.aio.run for an async one"
    if inspect.iscoroutine(result) or inspect.isgenerator(result):
        kind = "a coroutine" if inspect.iscoroutine(result) else "a generator"
        result.close()
        raise AsyncMisuse(f"run: the function returned {kind}, so its work is not done; {remedy}")
    if inspect.isawaitable(result) or inspect.isasyncgen(result):
        name = type(result).__name__
        raise AsyncMisuse(f"run: the function returned {name}, so its work is not done; {remedy}")
    return result
