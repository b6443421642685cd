"""Runs the SQL of the editor.

Each run has a connection of its own, so a browser tab that is left open never holds a lock.
"""

from __future__ import annotations

import json
import re
import threading
import time
from collections.abc import Callable
from contextlib import closing
from http import HTTPStatus
from typing import Any

from aurora_engine._engine import sql_statements
from aurora_engine.console.errors import ApiError
from aurora_engine.console.transactions import Transactions
from aurora_engine.console.wire import Connection, Result

MODES = ("run", "explain", "analyze")
ROWS_MAX = 1000
"""For each statement."""
COUNTED_ROWS_MAX = 100_000
"""A query is stopped after so many rows. A change always runs to its end."""
BYTES_MAX = 4 << 20
"""For all statements of a run."""
_RETURNING = re.compile(r"\breturning\b", re.IGNORECASE)
_CANCEL_AGAIN_S = 0.2
_CANCELS_MAX = 25


class Editor:
    """The editor of one session. It runs one script at a time."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._run: _Run | None = None

    def run(self, connect: Callable[[], Connection], script: str, mode: str) -> dict[str, Any]:
        """Runs the statements until one fails. Its error is part of the result, after those that succeeded."""
        statements = [statement.strip() for statement in sql_statements(script)]
        if not statements:
            raise ApiError(HTTPStatus.BAD_REQUEST, "there is no statement to run; enter one")
        if mode != "run" and len(statements) > 1:
            raise ApiError(HTTPStatus.BAD_REQUEST, "a plan is for one statement; select one, or remove the others")
        with self._lock:
            if self._run is not None:
                raise ApiError(HTTPStatus.CONFLICT, "this session is running a statement; wait for it, or cancel it")
            run = self._run = _Run()
        try:
            with closing(connect()) as run.connection:
                return run.script(run.connection, statements, mode)
        finally:
            self._run = None
            run.ended.set()

    def cancel(self) -> bool:
        """Cancels the run, and returns whether there was one."""
        run = self._run
        if run is None:
            return False
        run.is_canceled = True
        # The server ignores a request that arrives just before the statement.
        for _ in range(_CANCELS_MAX):
            if run.connection is not None:
                run.connection.cancel()
            if run.ended.wait(_CANCEL_AGAIN_S):
                break
        return True


class _Run:
    def __init__(self) -> None:
        self.connection: Connection | None = None
        self.is_canceled = False
        self.ended = threading.Event()
        self._bytes_left = BYTES_MAX

    def script(self, connection: Connection, statements: list[str], mode: str) -> dict[str, Any]:
        results: list[dict[str, Any]] = []
        error, transactions = None, Transactions()
        for number, statement in enumerate(statements, 1):
            started = time.monotonic()
            try:
                outcome = (
                    self._rows(connection, statement) if mode == "run" else self._plan(connection, statement, mode)
                )
            except ApiError as failure:
                error = {**failure.document(), "statement": statement, "number": number}
                if is_lost := isinstance(failure.__cause__, OSError):
                    error["message"] = "the connection was lost; check whether the statement has taken effect"
                transactions.fail(statement, is_lost=is_lost)
                break
            results.append({"statement": statement, **outcome, "ms": round((time.monotonic() - started) * 1000, 3)})
            transactions.note(statement, outcome.get("status"), is_open=connection.in_transaction)
        rolled_back = transactions.close()
        return {
            "instance": connection.instance.name,
            "statements": len(statements),
            "results": [{**one, "outcome": fate} for one, fate in zip(results, transactions.outcomes, strict=True)],
            "error": error,
            "rolled_back": rolled_back,
        }

    def _rows(self, connection: Connection, statement: str) -> dict[str, Any]:
        result = self._execute(
            connection, statement, stop_after=0 if _RETURNING.search(statement) else COUNTED_ROWS_MAX
        )
        fields = ("columns", "rows", "row_count", "status", "truncated", "stopped", "notices")
        return {name: getattr(result, name) for name in fields}

    def _plan(self, connection: Connection, statement: str, mode: str) -> dict[str, Any]:
        if mode == "analyze":
            # The statement really runs. The end of the connection rolls its changes back.
            self._execute(connection, "BEGIN")
        prefix = f"EXPLAIN ({'ANALYZE, ' * (mode == 'analyze')}FORMAT JSON) "
        try:
            result = self._execute(connection, prefix + statement, value_bytes_max=BYTES_MAX)
        except ApiError as error:
            if "position" in error.fields:
                error.fields["position"] = max(error.fields["position"] - len(prefix), 1)
            raise
        if result.truncated:
            raise ApiError(HTTPStatus.BAD_REQUEST, "the plan is too large to show; run EXPLAIN in a SQL client")
        return {"plan": json.loads(result.rows[0][0] or "")[0]}

    def _execute(self, connection: Connection, statement: str, **limits: int) -> Result:
        if self.is_canceled:
            raise ApiError(HTTPStatus.BAD_REQUEST, "canceling statement due to user request", sqlstate="57014")
        result = connection.run(statement, rows_max=ROWS_MAX, bytes_max=self._bytes_left, limit_s=None, **limits)
        self._bytes_left -= result.bytes
        return result
