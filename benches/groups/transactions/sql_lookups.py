"""Prepared lookups through DB-API, beside sqlite3."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from functools import partial
from typing import TYPE_CHECKING, Any

from aurora_engine import dbapi
from benches.measure import in_turns, run_one
from benches.mode import SHARED
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context

ROWS = 100_000
TABLES = ("orders", "customers", "cities")
QUERIES = {
    "point select": "select name, parent from orders where id = ?",
    "three-table key join": "select o.name, c.name, t.name from orders o join customers c on c.id = o.parent "
    "join cities t on t.id = c.parent where o.id = ?",
}


def _fill(connection: Any) -> None:
    cursor = connection.cursor()
    for table in TABLES:
        cursor.execute(f"create table {table} (id integer primary key, name text, parent integer)")
    for table in TABLES:
        cursor.execute(
            f"with recursive n (i) as (select 0 union all select i + 1 from n where i < {ROWS - 1}) "
            f"insert into {table} select i, 'name ' || i, i * 7 % {ROWS} from n"
        )
    connection.commit()


def _rate(connection: Any, query: str, seconds: float) -> float:
    cursor = connection.cursor()
    return run_one(lambda n: cursor.execute(query, (n * 7919 % ROWS,)).fetchone(), seconds).rate


def run(context: Context) -> Iterator[Row]:
    """Fill both, then let them take turns."""
    with (
        closing(dbapi.connect(context.folder / "cluster", shared=SHARED.get())) as ours,
        closing(sqlite3.connect(context.folder / "peer.db")) as peer,
    ):
        peer.execute("pragma journal_mode=wal")
        _fill(ours)
        _fill(peer)
        # Our first query begins a transaction. Without one, SQLite would lock its file for every query.
        peer.execute("begin")
        for name, query in QUERIES.items():
            mine = partial(_rate, ours, query.replace("?", "%s"), context.seconds)
            theirs = "SQLite", partial(_rate, peer, query, context.seconds), Budget(">=", 0.6)
            yield in_turns("sql_lookups", f"{name} through DB-API", "/s", mine, theirs, context.rounds)
