"""Finds the tables of an export in the catalogs of a view."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import NamedTuple

from aurora_engine._engine import View
from aurora_engine._schema.sql_text import DATABASE, quoted
from aurora_engine.exceptions import InvalidOption

_DATABASES = "SELECT datname FROM pg_catalog.pg_database WHERE NOT datistemplate OR datallowconn ORDER BY 1"
_RELATIONS = """
    SELECT nspname, relname, relkind IN ('r', 'p') AND NOT relispartition
    FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
    WHERE relkind IN ('r', 'p', 'm', 'v') AND relpersistence <> 't'
        AND nspname NOT IN ('pg_catalog', 'information_schema')
    ORDER BY 1, 2
"""


class Relation(NamedTuple):
    """A table or a view."""

    database: str
    schema: str
    name: str

    def __str__(self) -> str:
        return ".".join(self)

    def select(self, columns: str) -> str:
        """Returns a query on all its rows, to be run in its database."""
        return f"SELECT {columns} FROM {quoted(self.schema, self.name)}"

    def is_called(self, text: str) -> bool:
        """Whether the text is its name, alone or after its schema, its database, or both."""
        return text in (self.name, f"{self.schema}.{self.name}", f"{self.database}.{self.name}", str(self))


def choose(view: View, databases: Sequence[str], schemas: Sequence[str], names: Sequence[str]) -> list[Relation]:
    """Returns the tables that the lists select. An empty list selects all.

    A partitioned table has the rows of its partitions. Those, and views, are chosen only by their names.
    """
    known = [name for (name,) in view._sql_in(DATABASE, _DATABASES)]  # noqa: SLF001 - made for this
    _check_found("database", databases, known, "database has this name")
    found = {
        Relation(database, schema, name): is_table
        for database in known
        if not databases or database in databases
        for schema, name, is_table in view._sql_in(database, _RELATIONS)  # noqa: SLF001
        if not schemas or schema in schemas
    }
    _check_found("schema", schemas, {relation.schema for relation in found}, "schema of this name has a table")
    matched = {name for name in names for relation in found if relation.is_called(name)}
    _check_found("table", names, matched, "table has this name")
    return [of for of, is_table in found.items() if (any(map(of.is_called, names)) if names else is_table)]


def _check_found(option: str, wanted: Sequence[str], found: Collection[str], what: str) -> None:
    for name in wanted:
        if name not in found:
            message = f'{option} "{name}": no {what}; write it without quotes, and in its exact case'
            raise InvalidOption(message, option=option, expected=f"the name of a {option}", got=name)
