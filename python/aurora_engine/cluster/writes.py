"""Writes that manage their own transaction: retried functions and batches of rows."""

from __future__ import annotations

import inspect
import time
from collections.abc import Callable, Iterable
from typing import Any, TypeVar, overload

from aurora_engine import _engine
from aurora_engine._query.isolation import LOCK_TIMEOUT_S, Isolation, LockTimeout
from aurora_engine._schema.rows import AnyRow, ArrowRows, RowInput
from aurora_engine._util.replay import replayable
from aurora_engine._util.retry import RETRIES, check_retries
from aurora_engine.cluster.load import Loading
from aurora_engine.exceptions import AsyncMisuse, AuroraError

A = TypeVar("A", bound=AnyRow)
T = TypeVar("T")


class Writing(Loading):
    """The methods of ``Cluster`` that begin, retry and commit transactions and loads for the caller."""

    def insert_many(self, table: _engine.Table[A] | str, rows: Iterable[A | RowInput] | ArrowRows) -> int:
        """Inserts rows atomically in a new transaction, and returns their number.

        Args:
            table: The table or its name.
            rows: An Arrow stream, or an iterable of typed rows, dicts, tuples or pydantic models.

        Raises:
            DuplicateKey: A primary key or a unique index value already exists, or occurs twice in ``rows``.
            CheckViolation, ForeignKeyViolation: A row violates a constraint.
            InvalidValue: A value is not valid for its column. ``row`` is the position of its row.
            TransactionTooLarge: In a cluster in memory, the call has over 128 MiB or 1,000,000 rows.
            DiskFull: There is no space for the temporary file of a large transaction.
        """
        return self._write_many(lambda tx, rows: tx.insert_many(table, rows), rows)

    def upsert_many(self, table: _engine.Table[A] | str, rows: Iterable[A | RowInput] | ArrowRows) -> int:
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
