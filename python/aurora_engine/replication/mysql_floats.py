"""Completes the ``FLOAT`` values of a restored dump, which has only six of their digits, from the source.

The source may have changed a row since the dump. Its log then has the new value, so no snapshot is needed.
The exception is a changed key: the log lacks a cascade, and a minimal image lacks the row's other columns.
"""

from __future__ import annotations

import itertools
import logging
import struct
from decimal import Decimal
from typing import NamedTuple

from aurora_engine import _engine
from aurora_engine.exceptions import AuroraError
from aurora_engine.replication.mysql_dump import quoted
from aurora_engine.replication.mysql_source import query

_COLUMNS = """
    SELECT table_schema, table_name, column_name, data_type, column_key = 'PRI', extra LIKE '%on update%'
    FROM information_schema.columns JOIN information_schema.tables USING (table_schema, table_name)
    WHERE table_type = 'BASE TABLE' AND NOT (data_type = 'float' AND extra LIKE '% GENERATED%')
    ORDER BY BINARY table_schema, BINARY table_name
"""
_CASCADING_COLUMNS = """
    SELECT k.table_schema, k.table_name, column_name FROM information_schema.key_column_usage k
    JOIN information_schema.referential_constraints USING (constraint_schema, constraint_name)
    WHERE update_rule = 'CASCADE'
"""
_log = logging.getLogger("aurora_engine")


class _Column(NamedTuple):
    name: str
    type: str
    is_key: bool
    sets_on_update: bool
    cascades: bool

    @property
    def is_bytes(self) -> bool:
        return self.type.endswith(("binary", "blob"))

    @property
    def is_number(self) -> bool:
        return self.type.endswith(("int", "decimal", "bit", "year"))

    def encoded(self) -> str:
        """The expression for its value in hexadecimal digits."""
        value = quoted(self.name) + " + 0" * self.is_number
        return f"HEX({value})" if self.is_bytes else f"HEX(CONVERT({value} USING utf8mb4))"

    def decoded(self, digits: str) -> bytes | str | Decimal:
        value = bytes.fromhex(digits)
        return value if self.is_bytes else Decimal(value.decode()) if self.is_number else value.decode()


def complete(cluster: _engine.Cluster, source: str, databases: frozenset[str]) -> None:
    """Warns of each column that it cannot complete."""
    with cluster.sql_session(dialect="mysql") as session:
        cascading = set(session.sql(_CASCADING_COLUMNS).to_list())
        for path, rows in itertools.groupby(session.sql(_COLUMNS).to_list(), lambda row: row[:2]):
            columns = [_Column._make((*row[2:], row[:3] in cascading)) for row in rows if path[0] in databases]
            for name in (column.name for column in columns if column.type == "float"):
                try:
                    fault = _complete_column(session, source, quoted(*path), quoted(name), columns)
                except (AuroraError, ArithmeticError, ValueError) as error:
                    session.sql("ROLLBACK")
                    fault = str(error)
                if fault:
                    _log.warning(
                        "the dump has only six digits of the FLOAT column %r, and the others cannot be read (%r), so "
                        "its values may differ from the source's; remove that cause, or make it DOUBLE, and dump again",
                        ".".join((*path, name)),
                        fault,
                    )


def _single(value: str) -> float:
    return float(struct.unpack("f", struct.pack("f", float(value)))[0])


def _complete_column(
    session: _engine.SqlSession, source: str, table: str, name: str, columns: list[_Column]
) -> str | None:
    """Returns the reason if digits are still missing."""
    if not session.sql(f"SELECT 1 FROM {table} WHERE {name} <> 0 LIMIT 1").to_list():
        return None
    key = [column for column in columns if column.is_key]
    fields = ", ".join([f"COALESCE({name} + 0e0, 0)", *(column.encoded() for column in key)])
    kept = "".join(f", {quoted(column.name)} = {quoted(column.name)}" for column in columns if column.sets_on_update)
    found = "".join(f" AND {quoted(column.name)} = ?" for column in key)
    update, fault = f"UPDATE {table} SET {name} = ?{kept} WHERE {name} = ?{found}", None
    mover = "a cascade" if any(column.cascades for column in key) else None
    if "MINIMAL" in itertools.chain(*query(source, "SELECT @@global.binlog_row_image")):
        mover = "an update with a minimal image"
    for rows in query(source, f"SELECT CONCAT_WS(',', {fields}) FROM {table}"):
        changes = []
        for value, *parts in (row.split(",") for row in rows):
            exact = _single(value)
            if (dumped := _single(f"{exact:.5e}")) != exact:
                changes.append([exact, dumped, *map(_Column.decoded, key, parts)])
        if changes and (not key or any(column.type == "float" for column in key)):
            return "the table needs a primary key without a FLOAT"
        session.sql("BEGIN")
        for parameters in changes:
            if not session.sql(update, parameters).rowcount and mover:
                fault = f"{mover} may have changed a row's key since the dump"
        session.sql("COMMIT")
    return fault
