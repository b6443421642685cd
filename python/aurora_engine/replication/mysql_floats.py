"""Completes the ``FLOAT`` values of a restored dump, which has only six of their digits, from the source.

The source may have changed a row since the dump. Its log then has the new value, so no snapshot is needed.
The exception is a changed key: the log lacks a cascade, and a minimal image lacks the row's other columns.

A row without a key is known by all its values. The replica finds it in the same way, so if it has got the digits of
another row, the change that has removed it at the source stops the replica.
"""

from __future__ import annotations

import itertools
import struct
from collections.abc import Iterable, Iterator
from decimal import Decimal
from typing import NamedTuple

from aurora_engine import _engine
from aurora_engine.exceptions import AuroraError, ReplicationStopped
from aurora_engine.replication.mysql_dump import quoted
from aurora_engine.replication.mysql_source import query

# A FLOAT(M, D) is dumped with all its D places.
_COLUMNS = """
    SELECT table_schema, table_name, column_name, data_type, column_key = 'PRI', extra LIKE '%on update%',
        extra LIKE '% GENERATED%', data_type = 'float' AND column_type NOT LIKE 'float(%'
    FROM information_schema.columns JOIN information_schema.tables USING (table_schema, table_name)
    WHERE table_type = 'BASE TABLE'
    ORDER BY BINARY table_schema, BINARY table_name
"""
_CASCADING_COLUMNS = """
    SELECT k.table_schema, k.table_name, column_name FROM information_schema.key_column_usage k
    JOIN information_schema.referential_constraints USING (constraint_schema, constraint_name)
    WHERE update_rule = 'CASCADE'
"""
_BATCH_ROWS = 500

_Floats = tuple[float | None, ...]


class _Column(NamedTuple):
    name: str
    type: str
    is_key: bool
    sets_on_update: bool
    is_generated: bool
    is_rounded: bool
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
    """Gives every ``FLOAT`` of the databases the source's digits.

    Raises:
        ReplicationStopped: A value could stay different from the source's.
    """
    with cluster.sql_session(dialect="mysql") as session:
        # A FLOAT may be a foreign key, and its two ends are completed one after the other.
        session.sql("SET foreign_key_checks = 0")
        cascading = set(session.sql(_CASCADING_COLUMNS).to_list())
        for path, rows in itertools.groupby(session.sql(_COLUMNS).to_list(), lambda row: row[:2]):
            columns = [_Column._make((*row[2:], row[:3] in cascading)) for row in rows if path[0] in databases]
            try:
                fault = _Table(session, source, path, columns).complete()
            except (AuroraError, ArithmeticError, ValueError) as error:
                fault = str(error)
            if fault:
                message = (
                    f"the dump has only six digits of each FLOAT in table {'.'.join(path)!r}, and the others cannot "
                    f"be read ({fault!r}); remove that cause or make the columns DOUBLE, and restore a new dump into "
                    "a new cluster"
                )
                raise ReplicationStopped(message, position=None)


def _single(value: str) -> float:
    return float(struct.unpack("f", struct.pack("f", float(value)))[0])


def _dumped(exact: float) -> float:
    return _single(f"{exact:.5e}")


def _all_dumped(values: _Floats) -> _Floats:
    return tuple(value and _dumped(value) for value in values)


def _digest(values: Iterable[str]) -> str:
    fields = "".join(f", IFNULL({value}, '-')" for value in values)
    return f"SHA2(CONCAT_WS(',', ''{fields}), 256)"


class _Table:
    """Its methods return the reason if digits are still missing."""

    def __init__(self, session: _engine.SqlSession, source: str, path: tuple[str, str], columns: list[_Column]) -> None:
        self._session, self._source, self._columns = session, source, columns
        self._database, self._name = path[0], quoted(*path)
        self._floats = [quoted(column.name) for column in columns if column.is_rounded and not column.is_generated]
        kept = (quoted(column.name) for column in columns if column.sets_on_update)
        self._kept = "".join(f", {name} = {name}" for name in kept)

    def complete(self) -> str | None:
        names = [name for name in self._floats if self._has_row(f"{name} <> 0")]
        key = [column for column in self._columns if column.is_key]
        if names and (not key or any(column.type == "float" for column in key)):
            return self._complete_by_values()
        return next(filter(None, (self._complete_by_key(name, key) for name in names)), None)

    def _has_row(self, condition: str) -> bool:
        return bool(self._session.sql(f"SELECT 1 FROM {self._name} WHERE {condition} LIMIT 1").to_list())

    def _complete_by_key(self, name: str, key: list[_Column]) -> str | None:
        session, missed = self._session, set()
        fields = ", ".join([f"COALESCE({name} + 0e0, 0)", *(column.encoded() for column in key)])
        found = "".join(f" AND {quoted(column.name)} = ?" for column in key)
        update = f"UPDATE {self._name} SET {name} = ?{self._kept} WHERE {name} = ?{found}"
        mover = "a cascade" if any(column.cascades for column in key) else None
        if "MINIMAL" in itertools.chain(*query(self._source, "SELECT @@global.binlog_row_image")):
            mover = "an update with a minimal image"
        for rows in query(self._source, f"SELECT CONCAT_WS(',', {fields}) FROM {self._name}"):
            session.sql("BEGIN")
            for value, *parts in (row.split(",") for row in rows):
                if (dumped := _dumped(exact := _single(value))) != exact:
                    changed = session.sql(update, [exact, dumped, *map(_Column.decoded, key, parts)]).rowcount
                    if mover and not changed:
                        missed.add(dumped)
            session.sql("COMMIT")
        # A row that was only added since the dump has no rounded twin here.
        if missed and any(value in missed for (value,) in session.sql(f"SELECT {name} + 0e0 FROM {self._name}")):
            return f"{mover} may have changed a row's key since the dump"
        return None

    def _complete_by_values(self) -> str | None:
        # A dump spells JSON in its own way.
        stable = (one for one in self._columns if not (one.is_rounded or one.is_generated or one.cascades))
        others = _digest(column.encoded() for column in stable if column.type != "json")
        doubles = [f"{name} + 0e0" for name in self._floats]
        row_id = _digest([others, *doubles])
        unseen, ambiguous = self._source_rows(others, doubles)
        changes: list[tuple[object, ...]] = []
        left: set[tuple[int, float | None]] = set()
        own = f"SELECT DISTINCT {row_id}, {others}, {', '.join(doubles)} FROM {self._name}"
        for identity, digest, *values in self._session.sql(own):
            if (row := (digest, tuple(values))) in ambiguous:
                return "the table has no usable primary key, and rows that differ only in those digits"
            if (exact := unseen.pop(row, None)) is None:
                left.update(enumerate(values))
            elif exact != row[1]:
                changes.append((identity, *exact))
        for row in (*unseen, *ambiguous):
            for at, dumped in enumerate(row[1]):
                if (at, dumped) in left and (row in ambiguous or unseen[row][at] != dumped):
                    return "the table has no usable primary key, and has changed since the dump"
        self._assign(row_id, changes)
        return None

    def _source_rows(
        self, others: str, doubles: list[str]
    ) -> tuple[dict[tuple[str, _Floats], _Floats], set[tuple[str, _Floats]]]:
        """The exact values of each row as a dump has it, and the rows that stand for several."""
        fields = ", ".join([others, *(f"IFNULL({double}, '')" for double in doubles)])
        exact: dict[tuple[str, _Floats], _Floats] = {}
        ambiguous = set()
        rows = itertools.chain.from_iterable(query(self._source, f"SELECT CONCAT_WS(',', {fields}) FROM {self._name}"))
        for digest, *texts in (row.split(",") for row in rows):
            values = tuple(_single(text) if text else None for text in texts)
            if exact.setdefault(row := (digest, _all_dumped(values)), values) != values:
                ambiguous.add(row)
        return exact, ambiguous

    def _assign(self, row_id: str, changes: list[tuple[object, ...]]) -> None:
        """Each change has a value of ``row_id``, and the floats for its rows. A join needs only one scan for all."""
        session, digits = self._session, quoted(self._database, "aurora_digits")
        names = [f"aurora_digits_{at}" for at in range(len(self._floats))]
        columns = "".join(f", {name} FLOAT" for name in names)
        session.sql(f"CREATE TEMPORARY TABLE {digits} (aurora_row VARBINARY(64) PRIMARY KEY{columns})")
        for batch in _batches(changes):
            rows = ", ".join([f"(?{', ?' * len(names)})"] * len(batch))
            session.sql(f"INSERT INTO {digits} VALUES {rows}", list(itertools.chain(*batch)))
        assigned = ", ".join(map("{} = {}".format, self._floats, names))
        session.sql(f"UPDATE {self._name} JOIN {digits} ON aurora_row = BINARY {row_id} SET {assigned}{self._kept}")
        session.sql(f"DROP TEMPORARY TABLE {digits}")


def _batches(rows: list[tuple[object, ...]]) -> Iterator[list[tuple[object, ...]]]:
    return (rows[start : start + _BATCH_ROWS] for start in range(0, len(rows), _BATCH_ROWS))
