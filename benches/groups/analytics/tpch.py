"""TPC-H lineitem with default settings, beside DuckDB on a file: the load, the size, and Q6 and Q1."""

from __future__ import annotations

from typing import TYPE_CHECKING

from benches.lineitem import Lineitem
from benches.measure import median, paired_row
from benches.queries import both, change_rows, evict, timed, timed_pairs
from benches.report import Budget, Row
from benches.tpch import KEYS, Q1, Q6

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context
    from benches.tpch import Query

GROUP = "tpch"
LOADS_MAX = 3


def _load(data: Lineitem, rounds: int) -> Iterator[Row]:
    times = [(data.load_ours(), data.load_duckdb()) for _ in range(min(rounds, LOADS_MAX))]
    with data.opened() as (db, _):
        rows, size = db.scan(db.table("lineitem")).count(), median([node.bytes for node in db.status().nodes])
    ours, theirs = ([rows / seconds for seconds in column] for column in zip(*times, strict=True))
    what = "load of lineitem from Parquet, six copies against one"
    yield paired_row(GROUP, what, "rows/s", ours, ("DuckDB", theirs, Budget(">=", 0.8)))
    what, peer = "size of lineitem per row and copy", data.duck_file.stat().st_size
    yield Row(GROUP, what, size / rows, "B", "DuckDB", peer / rows, size / peer, Budget("<=", 1.2))


def _first(data: Lineitem, query: Query, rounds: int) -> Row:
    """Time the first query after an open, with nothing in the system's page cache either."""

    def once() -> tuple[float, ...]:
        evict(data.cluster.parent)
        with data.opened() as (db, duck):
            return tuple(timed(ask) * 1e3 for ask in both(query, db, duck))

    ours, theirs = zip(*(once() for _ in range(rounds)), strict=True)
    what = f"{query.name}, first query after opening"
    return paired_row(GROUP, what, "ms", ours, ("DuckDB", theirs, Budget("<=", 2)))


def _after_updates(data: Lineitem, rounds: int) -> Row:
    with data.opened() as (db, duck):
        table, pair = db.table("lineitem"), both(Q6, db, duck)
        keys = db.scan(table).select(*KEYS["lineitem"]).to_arrow()
        before = timed_pairs(*pair, rounds)[0] * 1e3
        change_rows(db, table, keys, 0.01)
        after = timed(pair[0]) * 1e3
    what = "Q6, first query after updating 1% of the rows"
    return Row(GROUP, what, after, "ms", "before", before, after / before, Budget("<=", 5))


def run(context: Context) -> Iterator[Row]:
    """Load both, ask both, then change rows and ask again."""
    data = Lineitem(context.folder / "data", context.scale)
    yield from _load(data, context.rounds)
    q6, q1 = data.repeated(GROUP, 3 * context.rounds, 0.7)
    yield from (q6, q1)
    yield from (_first(data, query, context.rounds) for query in (Q6, Q1))
    yield _after_updates(data, 3 * context.rounds)
