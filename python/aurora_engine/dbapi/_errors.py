"""The exceptions of PEP 249. The engine's own exception is the ``__cause__``."""

from __future__ import annotations

from aurora_engine._query.sql_hints import NUMBERED_PARAMETERS
from aurora_engine.exceptions import AuroraError, UsageError


class Warning(Exception):  # noqa: A001, N818 - PEP 249 names it
    """Required by PEP 249, and never raised."""


class Error(AuroraError):
    """The base class of the DB-API errors. ``sqlstate`` is PostgreSQL's error code, if there is one."""

    position: int | None
    """Where the fault is in the statement, counted from 1, after placeholders were replaced by ``$n``."""


class InterfaceError(Error):
    """The connection or cursor is closed."""


class DatabaseError(Error):
    """The base class of the errors that the database reports."""


class DataError(DatabaseError):
    """A value is invalid or out of range."""


class OperationalError(DatabaseError):
    """A conflict, a timeout, a limit or a fault of the cluster. Retry the transaction after SQLSTATE class 40."""


class IntegrityError(DatabaseError):
    """A constraint was violated."""


class InternalError(DatabaseError):
    """The transaction is in the wrong state, or data is corrupt."""


class ProgrammingError(DatabaseError):
    """The statement or its parameters are wrong."""


class NotSupportedError(DatabaseError):
    """The statement uses a feature that is not supported."""


_BY_CLASS: dict[str, type[Error]] = {
    "0A": NotSupportedError,
    "22": DataError,
    "23": IntegrityError,
    **dict.fromkeys(("21", "3D", "3F", "42"), ProgrammingError),
    **dict.fromkeys(("24", "25", "2B", "XX"), InternalError),
}


def translated(error: AuroraError) -> Error:
    """The DB-API error for an error of the engine."""
    if error.sqlstate is None:
        kind = ProgrammingError if isinstance(error, UsageError) else OperationalError
        return kind(error.message)
    kind_of_state = InterfaceError if error.sqlstate == "08003" else _BY_CLASS.get(error.sqlstate[:2], OperationalError)
    message = error.message.replace(NUMBERED_PARAMETERS, "write parameters as %s or %(name)s")
    return kind_of_state(
        message, sqlstate=error.sqlstate, position=error.details.get("position"), diagnostics=error.diagnostics
    )
