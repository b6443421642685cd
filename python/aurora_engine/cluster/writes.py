"""Writing by one call: a function that is run until it commits, many rows, a bulk load."""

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
from aurora_engine._util.retry import RETRIES, check_retries, pause_s
from aurora_engine.exceptions import AsyncMisuse, AuroraError, CommitUnknown, LoadOrder, Retryable, TokenUsed
from aurora_engine.exceptions import LockTimeout as LockTimeoutError

A = TypeVar("A", bound=AnyRow)
T = TypeVar("T")


class Writing(_engine.Cluster):
    """The part of a cluster that begins, retries and ends transactions and loads for its caller."""

    def insert_many(self, table: _engine.Table[A], rows: Iterable[A | RowInput] | ArrowRows) -> int:
        """Adds rows in a transaction of its own, all of them or none, and returns how many.

        Args:
            table: The table.
            rows: An iterable of rows, each a typed row, a dict, a tuple or a pydantic model; or an Arrow stream.

        Raises:
            DuplicateKey: a row with one of the keys is there, or two of the rows have one key; or a row has the values
                of another in a unique index.
            CheckViolation, ForeignKeyViolation: a constraint of the table refuses a row.
            InvalidValue: a value does not fit; ``row`` is the number of its row.
            TransactionTooLarge: use ``load``.
        """
        return self._write_many(lambda tx, rows: tx.insert_many(table, rows), rows)

    def upsert_many(self, table: _engine.Table[A], rows: Iterable[A | RowInput] | ArrowRows) -> int:
        """Adds rows, or replaces those with their keys, in a transaction of its own; how many.

        Of several rows with one key the last counts.
        """
        return self._write_many(lambda tx, rows: tx.upsert_many(table, rows), rows)

    def _write_many(self, write: Callable[[_engine.Transaction, Any], int], rows: Any) -> int:
        if hasattr(rows, "__arrow_c_stream__"):
            # A stream may be read once only, so a conflict is raised and not tried again.
            with self.transaction() as tx:
                return write(tx, rows)
        # What is no iterable of rows goes as it is, to be refused.
        again = rows if isinstance(rows, (list, tuple, str, dict)) or not hasattr(rows, "__iter__") else list(rows)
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
        """Runs ``fn(tx)`` in a transaction and commits it; again from the start when it meets another one.

        With a ``token`` the work is done exactly once, whoever runs it however often: a commit whose fate is unknown
        is looked up by it, and a token that was used before returns ``None`` without running ``fn`` to its end again.
        Tokens are kept for 24 hours.

        Args:
            fn: What to do. It may run several times, so what it does beside the transaction should bear that.
            token: A name for the work, of at most 64 bytes.
            isolation: The isolation level of each try.
            lock_timeout: For how long an operation waits for a row's lock, as in ``transaction``.
            retries: How often it is tried again before the error is raised.

        Raises:
            Retryable: the last try met another transaction too.
            LockTimeout: a row's lock did not come in time; that is not tried again.
            AsyncMisuse: ``fn`` is a coroutine or generator function, which has done nothing yet.
            CommitUnknown: the fate of a commit without a token is unknown, or the token cannot be looked up.
        """
        check_retries(retries)
        for attempt in range(retries + 1):
            # Asked first: what fn finds once its work is done may well make it fail, as an insert of the same key does.
            if token is not None and self.committed(token) is not None:
                return None
            result: T | None = None
            try:
                with self.transaction(token=token, isolation=isolation, lock_timeout=lock_timeout) as tx:
                    result = check_done(fn(tx))
            except TokenUsed as used:
                if used.token != token:
                    raise
                return None
            except LockTimeoutError:
                # It was waited for already, as long as the caller wants to wait.
                raise
            except Retryable:
                if attempt == retries:
                    raise
                time.sleep(pause_s(attempt))
            except CommitUnknown as unknown:
                if token is None:
                    raise
                try:
                    if (there := self.committed(token)) is not None:
                        # Somebody else may have done it with the same token meanwhile.
                        return result if there.lsn == unknown.lsn else None
                except AuroraError as error:
                    # What keeps the token from being looked up says nothing of the commit.
                    raise unknown from error
            else:
                return result
        raise AssertionError("every attempt returns, raises or goes on")  # pragma: no cover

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
        """Loads rows in bulk, all of them or none, and returns how many were put into the table.

        Into an empty table they go past the log, as sealed pages, and are invisible until the last one is there. A
        table that has rows is merged with those of the load and built anew, or takes them by one transaction if they
        are few; commits to it go on meanwhile. Indexes are built in the same pass, checks and foreign keys are checked.
        Rows that leave out an auto-increment column are numbered; other columns that are left out get their defaults.

        Of several rows that break a key or a constraint, the error names the first in ``source``. A value that does not
        fit its column ends the load as soon as it is read, before the rows ahead of it are all checked. Where rows
        refer to later ones, or take over the unique values of replaced ones, a later bad row may be named.

        Args:
            table: The table.
            source: Anything with ``__arrow_c_stream__`` (a pyarrow, polars or pandas table, a DuckDB result, a reader);
                an iterable of rows, each a typed row, dict, tuple or pydantic model; a path, a folder or a pattern of
                Parquet or CSV files, or a list of them (read by pyarrow or polars: ``aurora-engine[files]``). Columns
                are matched by name.
            on_conflict: What becomes of a row whose key is taken, in the table or by an earlier row of the load: an
                error that ends the load, the new row in its place, or the new one is left out.
            sort: Whether to put the rows into the order of the key first; what does not fit into ``memory_bytes`` is
                sorted in files in the cluster's directory. By default the first rows tell whether it is needed;
                where their order ends later, files, frames and lists are read again, and sorted.
            memory_bytes: Memory for sorting rows and entries of indexes.
            show_progress: Draw a progress bar; by default where standard error is a terminal.
            is_cancelled: Asked now and then; once it says so, the load ends with ``CancelledError`` and leaves nothing.

        Raises:
            DuplicateKey: a key is taken; ``row`` is the number of the row, counted from 0. Or a row has the values of
                another in a unique index, and ``index`` is its name.
            CheckViolation, ForeignKeyViolation: a constraint of the table refuses a row.
            InvalidValue: a value does not fit; ``row`` and ``column`` say which.
            LoadOrder: rows are not in order, with ``sort=False`` or after the first rows of a stream or an iterator.
            LoadConflict: others kept changing the same rows, or an index or a constraint came meanwhile.
            StreamFailed, MissingExtra, UnknownColumn.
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
    """Refuses what has not run yet: a commit beside it, and its token, would say that the work is done."""
    if inspect.iscoroutine(result) or inspect.isgenerator(result):
        kind = "a coroutine" if inspect.iscoroutine(result) else "a generator"
        result.close()
        raise AsyncMisuse(f"run: expected a function that does its work when called, got one that returns {kind}")
    if inspect.isawaitable(result) or inspect.isasyncgen(result):
        name = type(result).__name__
        raise AsyncMisuse(f"run: expected a function that does its work when called, got one that returns {name}")
    return result
