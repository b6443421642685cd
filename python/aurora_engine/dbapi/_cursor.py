"""Cursors: they run statements and fetch rows."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Any, NamedTuple, Self

from aurora_engine._engine import SqlResult, SqlSession, sql_statements
from aurora_engine.dbapi._errors import Error, InterfaceError, ProgrammingError, translated
from aurora_engine.dbapi._placeholders import Parameters, numbered, ordered
from aurora_engine.exceptions import AuroraError

Row = tuple[Any, ...]

_BEGIN = re.compile(r"(?>\s+|--.*|/\*(?s:.*?)\*/)*(?:BEGIN|START)\b", re.IGNORECASE)
_NO_ROWS: Iterator[Row] = iter(())


class Column(NamedTuple):
    """An item of ``Cursor.description``. ``type_code`` is PostgreSQL's type OID."""

    name: str
    type_code: int
    display_size: int | None
    internal_size: None
    precision: int | None
    scale: int | None
    null_ok: None


class Cursor:
    """Runs statements on its connection, and holds the result of the last one."""

    __slots__ = ("_result", "_rowcount", "_rows", "_session", "arraysize", "connection")

    def __init__(self, connection: Any, session: SqlSession) -> None:
        self.connection = connection
        """The connection that made the cursor."""
        self.arraysize = 1
        """The number of rows that ``fetchmany`` returns by default."""
        self._session: SqlSession | None = session
        self._result: SqlResult | None = None
        self._rows = _NO_ROWS
        self._rowcount = -1

    def execute(self, operation: str, parameters: Parameters | None = None) -> Self:
        """Runs a statement and returns the cursor. With ``parameters``, write ``%%`` for a percent sign.

        Without ``parameters``, it takes several statements too, which commit together as on a server.
        """
        session = self._session
        if session is None:
            raise _closed()
        values: Any = parameters
        try:
            if values is not None:
                operation, names = numbered(operation)
                if names or (type(values) is not tuple and type(values) is not list):
                    values = ordered(values, names)
            elif isinstance(operation, str) and ";" in operation and len(sql_statements(operation)) > 1:
                return self._execute_together(session, operation)
            self._result = result = session.sql(operation, values)
        except BaseException as error:
            self._forget()
            if isinstance(error, AuroraError) and not isinstance(error, Error):
                raise translated(error) from error
            raise
        self._rows = result._plain_rows()  # noqa: SLF001 - made for this
        return self

    def _execute_together(self, session: SqlSession, script: str) -> Self:
        is_in_transaction = not session.autocommit or session.transaction_status != "idle"
        if is_in_transaction or any(map(_BEGIN.match, sql_statements(script))):
            return self.executescript(script)
        session.autocommit = False
        try:
            self.executescript(script)
            session.commit()
        finally:
            session.rollback()
            session.autocommit = True
        return self

    def executemany(self, operation: str, seq_of_parameters: Iterable[Parameters]) -> None:
        """Runs a statement once for each set of parameters. ``rowcount`` is the total, and rows are discarded."""
        if self._session is None:
            raise _closed()
        total = sum(max(self.execute(operation, parameters).rowcount, 0) for parameters in seq_of_parameters)
        self._forget()
        self._rowcount = total

    def executescript(self, script: str) -> Self:
        """Runs statements in turn until one fails, as separate calls of ``execute`` would. It keeps the last result."""
        if self._session is None:
            raise _closed()
        if not isinstance(script, str):
            raise ProgrammingError(f"the script must be a str, got {type(script).__name__}")
        self._forget()
        try:
            statements = sql_statements(script.removeprefix("\ufeff"))
        except AuroraError as error:
            raise translated(error) from error
        for statement in statements:
            # Counting the rows runs a streamed query to its end.
            _ = self.execute(statement).rowcount
        return self

    def fetchone(self) -> Row | None:
        """Returns the next row, or ``None`` at the end."""
        try:
            row = next(self._rows, None)
        except AuroraError as error:
            raise translated(error) from error
        if row is None:
            self._check_has_rows()
        return row

    def fetchmany(self, size: int | None = None) -> list[Row]:
        """Returns up to ``size`` further rows. The default is ``arraysize``."""
        return self._fetch(islice(self._rows, max(self.arraysize if size is None else size, 0)))

    def fetchall(self) -> list[Row]:
        """Returns the remaining rows."""
        return self._fetch(self._rows)

    def _fetch(self, source: Iterator[Row]) -> list[Row]:
        try:
            rows = list(source)
        except AuroraError as error:
            raise translated(error) from error
        if not rows:
            self._check_has_rows()
        return rows

    def _check_has_rows(self) -> None:
        if self._session is None:
            raise _closed()
        if self.description is None:
            raise ProgrammingError("there are no rows to fetch; execute a query, or a statement with RETURNING")

    def _forget(self) -> None:
        self._result, self._rows, self._rowcount = None, _NO_ROWS, -1

    @property
    def description(self) -> list[Column] | None:
        """The columns of the result, or ``None`` if the last statement returns no rows."""
        columns = None if self._result is None else self._result._description  # noqa: SLF001 - made for this
        if columns is None:
            return None
        return [Column(name, code, size, None, digits, scale, None) for name, code, size, digits, scale in columns]

    @property
    def rowcount(self) -> int:
        """The number of rows that the last statement changed or returned, or -1."""
        try:
            return self._rowcount if self._result is None else self._result.rowcount
        except AuroraError as error:
            raise translated(error) from error

    @property
    def statusmessage(self) -> str | None:
        """The command tag of the last statement, such as ``INSERT 0 1``."""
        try:
            return None if self._result is None else self._result.status
        except AuroraError as error:
            raise translated(error) from error

    def setinputsizes(self, sizes: object) -> None:
        """Does nothing. PEP 249 requires it."""

    def setoutputsize(self, size: int, column: int | None = None) -> None:
        """Does nothing. PEP 249 requires it."""

    def close(self) -> None:
        """Closes the cursor and discards its rows."""
        self._session = None
        self._forget()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Row:
        row = self.fetchone()
        if row is None:
            raise StopIteration
        return row

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exc: object) -> None:
        self.close()


def _closed() -> InterfaceError:
    return InterfaceError("the cursor is closed; open a new one")
