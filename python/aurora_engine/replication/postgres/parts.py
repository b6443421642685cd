"""A database's schema, as the statements that make and remove each of its parts."""

from __future__ import annotations

import hashlib
import json
from dataclasses import dataclass, field
from enum import IntEnum

from aurora_engine.replication.postgres.source import quoted

NotNullNames = dict[tuple[str, str, bool], str]
"""The name of each NOT NULL constraint, by its table, its column, and whether that table is partitioned."""


def short_hash(*parts: object) -> str:
    """Tells texts apart."""
    return hashlib.blake2b(json.dumps(parts).encode(), digest_size=8).hexdigest()


class Stage(IntEnum):
    """When a part is made."""

    BEFORE_ROWS = 0
    AFTER_ROWS = 1


@dataclass(frozen=True, slots=True)
class Owner:
    """The role that has chosen the code in an object, and the schema of that object."""

    role: str
    schema: str


@dataclass(frozen=True, slots=True)
class Part:
    """Something that a statement creates, other than the rows of a table."""

    key: str
    """Its kind and its name, as a message shows them."""
    create: list[str]
    drop: str | None
    stage: Stage = Stage.AFTER_ROWS
    alter: list[str] | None = None
    """What brings an older form up to date, without the loss of all that depends on it."""
    limits_rows: bool = False
    """Whether it can refuse a row. It must then go before the changes that the source has made without it."""
    oid: str = ""
    """That of a limit tells whether the source has lifted it for a while."""
    labels: tuple[str, ...] = ()
    """Those of an enum."""
    runs_as: Owner | None = None
    """Who creates it, if that may run the source's code. All else is created by the superuser."""

    @property
    def hash(self) -> str:
        """Changes with its definition."""
        return short_hash(self.create, self.oid)


@dataclass(frozen=True, slots=True)
class Column:
    """A column, without its default and its constraints."""

    number: int
    definition: str
    is_generated: bool
    older_rows: str | None
    """The value of the rows that were there when it was added."""


@dataclass(slots=True)
class Table:
    """A table, with its primary key. That decides how its rows are stored."""

    oid: int
    schema: str
    name: str
    partition_key: str
    is_partition: bool
    file: str
    """Changes when all its rows are written again, or removed."""
    owner: Owner
    primary_key: str = ""
    columns: dict[str, Column] = field(default_factory=dict)
    column_versions: list[str] = field(default_factory=list)
    """Changes with each ``ALTER COLUMN``."""

    @property
    def key(self) -> str:
        """That of its part."""
        return f"table {self.schema}.{self.name}"

    @property
    def quoted(self) -> str:
        """Its name as SQL reads it."""
        return quoted(self.schema, self.name)

    def part(self) -> Part:
        """The statement that creates it."""
        items = [f"{quoted(name)} {column.definition}" for name, column in self.columns.items()]
        partitioning = self.partition_key and f" PARTITION BY {self.partition_key}"
        create = f"CREATE TABLE {self.quoted} ({', '.join(filter(None, [*items, self.primary_key]))}){partitioning}"
        return Part(self.key, [create], f"DROP TABLE IF EXISTS {self.quoted} CASCADE", Stage.BEFORE_ROWS)


@dataclass(slots=True)
class Schema:
    """All that a database defines. The parts are in an order in which most can be created."""

    parts: dict[str, Part]
    tables: dict[str, Table]
    not_null_names: NotNullNames

    def without(self, keys: set[str]) -> Schema:
        """The same without some tables."""
        parts = {key: part for key, part in self.parts.items() if key not in keys}
        return Schema(parts, {key: table for key, table in self.tables.items() if key not in keys}, self.not_null_names)
