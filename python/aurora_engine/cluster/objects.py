"""Databases, schemas, sequences and views. The SQL engine keeps them, so these methods raise its ``SqlError``."""

from __future__ import annotations

from aurora_engine import _engine
from aurora_engine._schema.sql_text import DATABASE, SCHEMA, quoted
from aurora_engine._util.arguments import invalid_option
from aurora_engine.cluster.tables import Scoped


class ObjectChanges(Scoped):
    """The methods for schemas, sequences and views.

    A drop fails if something depends on the object. With ``cascade=True``, it drops that too.
    """

    def create_schema(self, name: str, *, database: str = DATABASE, exist_ok: bool = False) -> None:
        """Creates a schema: a namespace for tables, sequences and views."""
        self._sql(database, f"CREATE SCHEMA {_unless_exists(exist_ok)} {quoted(name)}")

    def drop_schema(self, name: str, *, database: str = DATABASE, cascade: bool = False) -> None:
        """Drops a schema."""
        self._drop(database, f"SCHEMA {quoted(name)}", cascade=cascade)

    def create_sequence(
        self,
        name: str,
        *,
        start: int | None = None,
        increment: int = 1,
        minimum: int | None = None,
        maximum: int | None = None,
        cycle: bool = False,
        schema: str = SCHEMA,
        database: str = DATABASE,
        exist_ok: bool = False,
    ) -> None:
        """Creates a named counter for ``nextval``. It begins at 1, or at -1 if ``increment`` is negative.

        At a bound it fails, or with ``cycle`` continues at the other one.
        """
        options = [
            _number("START", "start", start),
            _number("INCREMENT", "increment", increment),
            _number("MINVALUE", "minimum", minimum),
            _number("MAXVALUE", "maximum", maximum),
            "CYCLE" if cycle else "",
        ]
        self._sql(database, f"CREATE SEQUENCE {_unless_exists(exist_ok)} {quoted(schema, name)} {' '.join(options)}")

    def nextval(self, name: str, *, schema: str = SCHEMA, database: str = DATABASE) -> int:
        """Returns the next value of a sequence. No rollback takes it back."""
        [(value,)] = self._sql(database, "SELECT nextval($1::text)", [quoted(schema, name)])
        return int(value)

    def drop_sequence(
        self, name: str, *, schema: str = SCHEMA, database: str = DATABASE, cascade: bool = False
    ) -> None:
        """Drops a sequence."""
        self._drop(database, f"SEQUENCE {quoted(schema, name)}", cascade=cascade)

    def create_view(
        self, name: str, query: str, *, schema: str = SCHEMA, database: str = DATABASE, replace: bool = False
    ) -> None:
        """Stores a SQL query under a name. With ``replace``, it may replace a view whose columns it keeps."""
        self._sql(database, f"CREATE {'OR REPLACE' if replace else ''} VIEW {quoted(schema, name)} AS {query}")

    def read_view(self, name: str, *, schema: str = SCHEMA, database: str = DATABASE) -> _engine.SqlResult:
        """Runs the query of a view, and returns its rows as ``sql`` does."""
        return self._sql(database, f"TABLE {quoted(schema, name)}")

    def drop_view(self, name: str, *, schema: str = SCHEMA, database: str = DATABASE, cascade: bool = False) -> None:
        """Drops a view."""
        self._drop(database, f"VIEW {quoted(schema, name)}", cascade=cascade)

    def _drop(self, database: str, what: str, *, cascade: bool) -> None:
        self._sql(database, f"DROP {what} {'CASCADE' if cascade else ''}")


class Objects(ObjectChanges, _engine.Cluster):
    """The same as a base of ``Cluster``, with databases, which no transaction can create or drop."""

    def create_database(self, name: str) -> None:
        """Creates a database with the schema ``public``."""
        self.sql(f"CREATE DATABASE {quoted(name)}")

    def drop_database(self, name: str) -> None:
        """Drops a database with all that it contains."""
        self.sql(f"DROP DATABASE {quoted(name)}")


def _unless_exists(exist_ok: bool) -> str:
    return "IF NOT EXISTS" if exist_ok else ""


def _number(clause: str, option: str, value: object) -> str:
    if value is None:
        return ""
    if type(value) is not int:
        raise invalid_option(option, "an int", value)
    return f"{clause} {value}"
