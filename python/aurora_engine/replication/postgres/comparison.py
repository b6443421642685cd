"""Compares the rows of a mirror with its source's, while the source takes writes.

The follower is held at the position of a snapshot of the source, until a snapshot is taken here too. A hold expires,
so a comparison that is killed cannot stop the follower for long.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass

from aurora_engine import _engine
from aurora_engine.exceptions import ReplicationStopped
from aurora_engine.replication import state
from aurora_engine.replication.postgres import catalog, source
from aurora_engine.replication.postgres.parts import Table
from aurora_engine.replication.postgres.source import quoted
from aurora_engine.replication.postgres.subscription import Subscription
from aurora_engine.replication.state import lsn_text, parse_lsn

_HOLD_S = 20.0
_POLL_S = 0.02
_FORMATS = {
    "search_path": "",
    "TimeZone": "UTC",
    "DateStyle": "ISO, MDY",
    "IntervalStyle": "postgres",
    "extra_float_digits": "3",
    "bytea_output": "hex",
}
"""Those of a connection to the source. A session here begins with the settings that the mirror has copied."""


@dataclass(frozen=True, slots=True)
class TableComparison:
    """How a table compares with the source's, at one position of the source's log."""

    table: str
    """Its schema and its name."""
    rows: int | None
    """The number of its rows here, or ``None`` if the table or one of its columns is missing."""
    source_rows: int
    """The number at the source."""
    is_equal: bool
    """Whether all values of all rows are equal."""


def _checksum(table: Table) -> str:
    """The query for the number of rows, and the sum of a hash of each."""
    row = f"ROW({', '.join(map(quoted, table.columns))})::text"
    return f"SELECT count(*), coalesce(sum(('x' || left(md5({row}), 15))::bit(60)::int8), 0) FROM ONLY {table.quoted}"


def _hold(subscription: Subscription, lsn: int) -> None:
    subscription.update({state.HOLD: lsn_text(lsn), state.HOLD_END: str(time.time() + _HOLD_S)}, {})


def _reaches(subscription: Subscription, lsn: int) -> bool:
    """Waits until the follower stands at the position. Returns false if it has passed that."""
    while (position := parse_lsn((entries := subscription.read())[state.POSITION])) < lsn:
        if error := entries.get(state.APPLY_ERROR):
            raise ReplicationStopped(f"the cluster cannot reach the source's position: {error}", position=position)
        if entries.get(state.HOLD) != lsn_text(lsn):
            return False
        if float(entries.get(state.HOLD_END, 0)) < time.time() + _HOLD_S / 2:
            _hold(subscription, lsn)
        time.sleep(_POLL_S)
    return position == lsn


def compare(subscription: Subscription, watch: Callable[[int, int], None]) -> list[TableComparison]:
    """Compares each of the source's tables. ``watch`` gets the tables that are done, and their number."""
    while True:
        try:
            _hold(subscription, 0)
            with source.snapshot(subscription.connect) as taken:
                _hold(subscription, taken.lsn)
                if not _reaches(subscription, taken.lsn):
                    continue
                with subscription.cluster.sql_session(database=subscription.database) as session:
                    session.sql("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")
                    for name, text in _FORMATS.items():
                        session.sql(f"SELECT pg_catalog.set_config('{name}', '{text}', true)").to_list()
                    session.sql("SELECT count(*) FROM pg_namespace").to_list()
                    # The hold may have expired before that snapshot.
                    if subscription.read()[state.POSITION] != lsn_text(taken.lsn):
                        continue
                    subscription.update(dict.fromkeys((state.HOLD, state.HOLD_END)), {})
                    with taken.link() as link:
                        return _compare_tables(link, session, watch)
        finally:
            subscription.update(dict.fromkeys((state.HOLD, state.HOLD_END)), {})


def _compare_tables(
    link: _engine.PostgresLink, session: _engine.SqlSession, watch: Callable[[int, int], None]
) -> list[TableComparison]:
    tables = [table for table in catalog.read(link).tables.values() if not table.partition_key]
    text = "SELECT table_schema, table_name, column_name FROM information_schema.columns"
    columns = set(map(tuple, session.sql(text).to_list()))
    found: list[TableComparison] = []
    for table in tables:
        watch(len(found), len(tables))
        theirs, own = tuple(map(int, source.rows(link, _checksum(table))[0])), None
        if all((table.schema, table.name, column) in columns for column in table.columns):
            own = tuple(map(int, session.sql(_checksum(table)).to_list()[0]))
        found.append(TableComparison(f"{table.schema}.{table.name}", own[0] if own else None, theirs[0], own == theirs))
    return found
