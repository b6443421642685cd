"""The SQLAlchemy dialect, for URLs such as ``aurora:///data/shop``.

The path is relative after three slashes and absolute after four. ``aurora://`` is a new cluster in memory, which all
connections of the engine share. The query has ``dbname`` and the options of ``aurora_engine.open``, as in
``aurora:///data/shop?cache_bytes=50000000``. For a cluster that is already open, pass
``connect_args={"database": db}``. The same URLs work with ``create_async_engine``.

A directory is opened in shared mode, so that several processes can use it. With ``shared=false``, ``replicas``,
``takeover`` or ``read_only``, it is opened as ``aurora_engine.open`` would open it.

``encryption_key_file`` in the query names a file with the key of an encrypted cluster.
"""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Sequence
from decimal import Decimal
from functools import cached_property, partial
from types import ModuleType
from typing import Any

from sqlalchemy import event, types
from sqlalchemy.dialects import postgresql
from sqlalchemy.dialects.postgresql.base import PGDialect, PGExecutionContext
from sqlalchemy.dialects.postgresql.pg_catalog import INT2VECTOR
from sqlalchemy.engine import URL, Dialect, Engine
from sqlalchemy.engine.interfaces import IsolationLevel
from sqlalchemy.exc import ArgumentError, DisconnectionError

from aurora_engine import dbapi
from aurora_engine._sqlalchemy_async import AsyncConnection
from aurora_engine.api import Cluster
from aurora_engine.api.open import open as open_cluster
from aurora_engine.backup import read_encryption_key
from aurora_engine.dbapi._connection import connect_with_defaults

_Processor = Callable[[Any], Any]
_UNSHARED_OPTIONS = ("replicas", "takeover", "read_only")
"""Shared mode refuses the first, and gives the second another meaning. The third works beside any other process."""


class _Number(types.NumericCommon[Any]):
    """Converts between ``Decimal`` and ``float`` where the column's type is not the one that was asked for."""

    def bind_processor(self, dialect: Dialect) -> None:  # noqa: ARG002 - an override
        return None

    def result_processor(self, dialect: Dialect, coltype: object) -> _Processor:  # noqa: ARG002 - an override
        scale = self._effective_decimal_return_scale

        def process(value: Any) -> Any:
            if isinstance(value, float):
                return Decimal(f"{value:.{scale}f}") if self.asdecimal else value
            return value if value is None or self.asdecimal else float(value)

        return process


class _Numeric(_Number, types.Numeric[Any]):
    pass


class _Float(_Number, types.Float[Any]):
    pass


class _ParsedJson:
    """The driver returns JSON already parsed. A parameter is text, which the cast gives its type."""

    render_bind_cast = True

    def result_processor(self, dialect: Any, coltype: object) -> _Processor | None:  # noqa: ARG002 - an override
        loads = dialect._json_deserializer  # noqa: SLF001 - where SQLAlchemy keeps it
        return loads and (lambda value: None if value is None else loads(json.dumps(value)))


class _Json(_ParsedJson, postgresql.JSON[Any]):
    pass


class _Jsonb(_ParsedJson, postgresql.JSONB[Any]):
    pass


class _Array(postgresql.ARRAY[Any]):
    """A list of ``str`` is ``text[]``, whatever its elements stand for."""

    render_bind_cast = True


class _Vector(INT2VECTOR):
    """The catalog's ``int2vector`` is text, with spaces between the numbers."""

    def result_processor(self, dialect: Dialect, coltype: object) -> _Processor:  # noqa: ARG002 - an override
        return lambda value: None if value is None else [int(number) for number in value.split()]


class AuroraDialect(PGDialect):
    """PostgreSQL's dialect on ``aurora_engine.dbapi``.

    Its name stays ``postgresql``, so that Alembic, ``postgresql_where`` and the types of that dialect work.
    """

    driver = "aurora"
    supports_statement_cache = True
    supports_native_decimal = True
    supports_sane_multi_rowcount = True
    colspecs = {  # noqa: RUF012 - SQLAlchemy declares it
        **PGDialect.colspecs,
        types.Numeric: _Numeric,
        types.Float: _Float,
        types.JSON: _Json,
        postgresql.JSONB: _Jsonb,
        types.ARRAY: _Array,
        INT2VECTOR: _Vector,
    }

    @classmethod
    def import_dbapi(cls) -> ModuleType:
        """Returns the driver."""
        return dbapi

    @classmethod
    def get_async_dialect_cls(cls, url: URL) -> type[Dialect]:  # noqa: ARG003 - an override
        """Returns the dialect for ``create_async_engine``."""
        return AsyncAuroraDialect

    @cached_property
    def _in_memory(self) -> Cluster:
        return open_cluster(memory=True)

    def create_connect_args(self, url: URL) -> tuple[Sequence[Any], dict[str, Any]]:
        """Returns the arguments of ``dbapi.connect``."""
        if url.host or url.port or url.username:
            raise ArgumentError("an aurora URL has no host or user; write aurora:///relative or aurora:////absolute")
        options = {name: value if name == "dbname" else _option(value) for name, value in url.query.items()}
        if options.pop("encryption_key_file", None) is not None:
            options["encryption_key"] = read_encryption_key(str(url.query["encryption_key_file"]))
        return (), {"database": url.database, **options}

    def connect(self, *cargs: Any, **cparams: Any) -> Any:
        """Opens a connection."""
        return self._connector(cargs, cparams)()

    def _connector(self, cargs: Sequence[Any], cparams: dict[str, Any]) -> Callable[[], dbapi.Connection]:
        defaults = {} if any(map(cparams.get, _UNSHARED_OPTIONS)) else {"shared": True}
        database = cparams["database"] or self._in_memory
        return partial(connect_with_defaults, defaults, *cargs, **{**cparams, "database": database})

    @classmethod
    def engine_created(cls, engine: Engine) -> None:
        """Makes the pool of a forked process replace the connections that it has inherited."""
        event.listen(engine, "checkout", _check_process)

    def is_disconnect(self, e: Exception, connection: Any, cursor: Any) -> bool:  # noqa: ARG002 - an override
        """Whether the connection or its cluster is closed."""
        return getattr(e, "sqlstate", None) == "08003" or (
            isinstance(e, dbapi.InterfaceError) and _is_closed(connection)
        )

    def do_ping(self, dbapi_connection: Any) -> bool:
        """Tests a connection, and leaves no transaction open. The pool replaces an inherited one after this."""
        if not _is_inherited(dbapi_connection):
            _ask(dbapi_connection, "SELECT 1")
        return True

    def get_isolation_level_values(self, dbapi_conn: Any) -> Sequence[IsolationLevel]:
        """The isolation levels, and ``AUTOCOMMIT``."""
        return (*super().get_isolation_level_values(dbapi_conn), "AUTOCOMMIT")  # type: ignore[no-untyped-call]

    def set_isolation_level(self, dbapi_connection: Any, level: IsolationLevel) -> None:
        """Sets the level of the next transactions."""
        dbapi_connection.autocommit = level == "AUTOCOMMIT"
        if level != "AUTOCOMMIT":
            super().set_isolation_level(dbapi_connection, level)  # type: ignore[no-untyped-call]

    def get_isolation_level(self, dbapi_connection: Any) -> Any:
        """Returns the level, without beginning a transaction."""
        return str(_ask(dbapi_connection, "SHOW transaction_isolation")).upper()

    def detect_autocommit_setting(self, dbapi_conn: Any) -> bool:
        """Whether each statement commits by itself."""
        return bool(dbapi_conn.autocommit)

    def set_readonly(self, connection: Any, value: bool) -> None:
        """Applies the execution option ``postgresql_readonly``."""
        connection.execute(f"SET default_transaction_read_only = {bool(value)}")
        connection.commit()

    def get_readonly(self, connection: Any) -> bool:
        """Returns that option."""
        return _ask(connection, "SHOW transaction_read_only") == "on"


class _AsyncContext(PGExecutionContext):
    def create_server_side_cursor(self) -> Any:
        """``AsyncConnection.stream`` asks for one. In a transaction the engine computes a whole result anyway."""
        return self.create_default_cursor()


class AsyncAuroraDialect(AuroraDialect):
    """The dialect for ``create_async_engine``."""

    is_async = True
    has_terminate = True
    supports_statement_cache = True
    supports_server_side_cursors = True
    execution_ctx_cls = _AsyncContext

    def connect(self, *cargs: Any, **cparams: Any) -> Any:
        """Opens a connection."""
        # Two connections must not each open a cluster in memory in their own threads.
        return AsyncConnection(self._connector(cargs, cparams))

    def get_driver_connection(self, connection: Any) -> Any:
        """Returns the blocking connection."""
        return connection.driver_connection


def _is_inherited(connection: Any) -> bool:
    return bool(getattr(connection, "driver_connection", connection)._process != os.getpid())  # noqa: SLF001


def _check_process(connection: Any, record: Any, proxy: Any) -> None:
    if _is_inherited(connection):
        # The session is the parent's, with its temporary tables and its locks, so it is not even closed here.
        record.dbapi_connection = proxy.dbapi_connection = None
        raise DisconnectionError("the connection belongs to the parent process")


def _is_closed(connection: Any) -> bool:
    return connection is not None and connection.closed


def _ask(connection: Any, query: str) -> object:
    was_idle = connection.transaction_status == "idle"
    value = connection.execute(query).fetchone()[0]
    if was_idle:
        connection.rollback()
    return value


def _option(text: str | tuple[str, ...]) -> object:
    """A flag or a number if the text is one."""
    if not isinstance(text, str):
        raise ArgumentError(f"an option is repeated in the URL, with the values {text}; keep one")
    return int(text) if text.isdecimal() else {"true": True, "false": False}.get(text.lower(), text)
