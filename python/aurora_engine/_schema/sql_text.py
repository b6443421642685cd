"""Names and types as SQL writes them, for the schema changes that the SQL engine carries out."""

from __future__ import annotations

from typing import Any

from aurora_engine import _engine
from aurora_engine._schema.types import sql_name, stored_type
from aurora_engine._util.arguments import invalid_option
from aurora_engine.exceptions import SchemaError

DATABASE, SCHEMA = "aurora", "public"
"""Where an object is unless a call says otherwise."""


def quoted(*parts: str) -> str:
    """Returns a name in quotes, qualified by the parts before it."""
    for part in parts:
        if not isinstance(part, str) or not part:
            raise invalid_option("name", "a non-empty str", part)
    return ".".join('"' + part.replace('"', '""') + '"' for part in parts)


def located(table: str) -> tuple[str, str]:
    """Returns the database of a table, and its qualified name there."""
    database, schema, name = _engine.full_name(table)
    return database, quoted(schema, name)


def stored_name(name: str, schema: str, database: str) -> str:
    """Returns the name by which the Python API knows a table of a schema."""
    return name if (database, schema) == (DATABASE, SCHEMA) else _engine.stored_name(database, schema, name)


def sql_type(kind: Any, column: str) -> str:
    """Returns the SQL type of an annotation."""
    stored, _ = stored_type(kind, column)
    if stored == "int8":
        message = f'column "{column}": a rewrite cannot produce au.Int8; use au.Int16'
        raise SchemaError(message, column=column, expected="au.Int16 or wider", got="au.Int8")
    return sql_name(kind, column)
