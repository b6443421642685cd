"""Connections to a PostgreSQL source, and snapshots that stand for a position in its log."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from typing import Protocol, cast

from aurora_engine import _engine
from aurora_engine.exceptions import SqlError
from aurora_engine.replication.links import LinkError
from aurora_engine.replication.state import parse_lsn

Connect = Callable[[bool], "_engine.PostgresLink"]
"""Opens a connection. With true, it also takes the commands of the replication protocol."""
_TRANSACTION_TIMEOUT_SINCE = 17


class Database(Protocol):
    """The source, or a transaction of this cluster."""

    def query(self, text: str) -> list[list[str | None]]:
        """Runs a statement, and returns its rows as texts."""


def rows(database: Database, text: str) -> list[list[str]]:
    """Runs a query. A null is empty."""
    return [[value or "" for value in row] for row in database.query(text)]


def value(database: Database, text: str) -> str:
    """Runs a query of one value."""
    return rows(database, text)[0][0]


def quoted(*parts: str) -> str:
    """A name as SQL reads it."""
    return ".".join('"' + part.replace('"', '""') + '"' for part in parts)


def literal(text: str) -> str:
    """A string as SQL reads it."""
    return "'" + text.replace("'", "''") + "'"


@contextmanager
def connection(connect: Connect, *, replicates: bool = False) -> Iterator[_engine.PostgresLink]:
    """Opens a connection whose transactions may take long."""
    with closing(connect(replicates)) as link:
        if link.version >= _TRANSACTION_TIMEOUT_SINCE:
            link.query("SET transaction_timeout = 0")
        yield link


@contextmanager
def reading(link: _engine.PostgresLink) -> Iterator[_engine.PostgresLink]:
    """Gives the queries of a block one snapshot. After an error, the connection must be closed."""
    link.query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")
    yield link
    link.query("COMMIT")


@dataclass(frozen=True, slots=True)
class Snapshot:
    """A state of the source that has exactly the commits before a position."""

    lsn: int
    name: str
    connect: Connect

    @contextmanager
    def link(self) -> Iterator[_engine.PostgresLink]:
        """Opens a connection that sees it."""
        with connection(self.connect) as link, reading(link):
            try:
                link.query(f"SET TRANSACTION SNAPSHOT {literal(self.name)}")
            except SqlError as error:
                # It has gone with its connection, as in a restart of the source.
                raise LinkError(f"the source has lost a snapshot: {error}") from error
            yield link


@contextmanager
def snapshot(connect: Connect, wait_max: str | None = None) -> Iterator[Snapshot]:
    """Takes a snapshot, once the source's open transactions have ended. It waits ``wait_max`` for each.

    Only a new slot tells the position of a snapshot. This one is temporary, so it goes with its connection.
    """
    with connection(connect, replicates=True) as link:
        if wait_max is not None:
            link.query(f"SET lock_timeout = '{wait_max}'")
        slot = f"aurora_copy_{secrets.token_hex(8)}"
        created = link.query(f"CREATE_REPLICATION_SLOT {slot} TEMPORARY LOGICAL pgoutput (SNAPSHOT 'export')")
        _, position, name, _ = cast("list[str]", created[0])
        yield Snapshot(parse_lsn(position), name, connect)
        # The end of the connection would free it a moment later, when the next snapshot may already need its place.
        link.query(f"DROP_REPLICATION_SLOT {slot}")


def is_this_engine(database: Database) -> bool:
    """Whether the server is one of this project's, and not PostgreSQL."""
    text = "SELECT 1 FROM pg_class WHERE relname = 'aurora_stat_statements' AND oid < 16384"
    return bool(rows(database, text))


def has_slot(link: Database, slot: str) -> bool:
    """Whether the source has a slot."""
    return bool(rows(link, f"SELECT 1 FROM pg_replication_slots WHERE slot_name = {literal(slot)}"))


def retained_bytes(link: Database, slot: str) -> int | None:
    """How much of its log the source keeps for a slot, if it tells."""
    kept = "CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - restart_lsn"
    if is_this_engine(link):
        # Its LSNs do not count bytes. A slot has the limit of its reader, who logs in as this connection has.
        kept = "pg_size_bytes(current_setting('aurora_slot_keep_size')) - safe_wal_size"
    found = rows(link, f"SELECT {kept} FROM pg_replication_slots WHERE slot_name = {literal(slot)}")
    return max(0, int(found[0][0])) if found and found[0][0] else None
