"""An update of a whole large table through `aurora-engine serve`: its time, its growth and its effect on others."""

from __future__ import annotations

import contextlib
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

import psycopg

from benches.measure import interleave, paired_row
from benches.peers.servers import FOR_SSD, Single, our_server
from benches.queries import timed
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from benches.groups import Context

GROUP = "serve_large_update"
ROWS = 10_000_000
BUDGET_BYTES = 1 << 30
COMMIT_PAUSE_S = 0.002
"""The other client rests between its commits, so that it takes little CPU from the update."""


def _fill(connection: Any, rows: int) -> None:
    """The indexed column does not follow the order of the ids."""
    connection.execute("drop table if exists entries")
    connection.execute("create table entries (id bigint primary key, owner integer not null, amount integer not null)")
    values = "n, n::bigint * 7919 % 100003, n % 1000"
    connection.execute(f"insert into entries select {values} from generate_series(1, {rows}) n")
    connection.execute("create index on entries (owner)")


def _update_seconds(connection: Any) -> float:
    return timed(lambda: connection.execute("update entries set owner = owner + 1, amount = amount + 1"))


@contextlib.contextmanager
def _filled_server(context: Context, rows: int, *flags: str) -> Iterator[tuple[Any, str]]:
    """Yield a connection to a new server of ours that has the table, and its URL."""
    folder = context.folder / "ours"
    with our_server(folder, *flags) as (url, _), psycopg.connect(url, autocommit=True) as connection:
        _fill(connection, rows)
        yield connection, url
    shutil.rmtree(folder)


def _ours(context: Context, rows: int, *flags: str) -> float:
    with _filled_server(context, rows, *flags) as (connection, _):
        return _update_seconds(connection)


def _postgres(context: Context, rows: int) -> float:
    with Single(context.folder, *FOR_SSD) as server, psycopg.connect(server.url, autocommit=True) as connection:
        _fill(connection, rows)
        connection.execute("vacuum analyze entries")
        connection.execute("checkpoint")
        return _update_seconds(connection)


def _commit_p99_ms(connection: Any, has_ended: Callable[[], bool]) -> float:
    times: list[float] = []
    while not (times and has_ended()):
        times.append(timed(lambda: connection.execute("insert into beats values (1)")))
        time.sleep(COMMIT_PAUSE_S)
    return 1e3 * sorted(times)[len(times) * 99 // 100]


def _other_commits(context: Context, rows: int) -> Row:
    with (
        _filled_server(context, rows) as (connection, url),
        psycopg.connect(url, autocommit=True) as other,
        ThreadPoolExecutor(1) as pool,
    ):
        other.execute("create table beats (n integer)")
        idle = _commit_p99_ms(other, pool.submit(time.sleep, context.server_seconds).done)
        updating = pool.submit(_update_seconds, connection)
        busy = _commit_p99_ms(other, updating.done)
        updating.result()
    what = f"commit p99 on another table during an update of {rows:,} rows"
    return paired_row(GROUP, what, "ms", [busy], ("idle", [idle], Budget("<=", 10)))


def run(context: Context) -> Iterator[Row]:
    """Time each update with its commit, on a new table. Each takes minutes, so it runs once, on the only server."""
    context.folder.chmod(0o755)
    rows, tenth = context.scaled(ROWS), context.scaled(ROWS // 10)
    turns = {
        "ours": lambda: _ours(context, rows),
        "postgres": lambda: _postgres(context, rows),
        "budget": lambda: _ours(context, rows, f"--memory-bytes={BUDGET_BYTES}"),
        "tenth": lambda: _ours(context, tenth),
    }
    times = interleave(turns, 1, warm_up=False)
    what, ours = f"update of all {rows:,} rows and their index entries", times["ours"]
    yield paired_row(GROUP, what, "s", ours, ("PostgreSQL", times["postgres"], Budget("<=", 1.5)))
    without = "the default budget", ours, Budget("<=", 1.2)
    yield paired_row(GROUP, f"{what}, within 1 GiB of memory", "s", times["budget"], without)
    smaller = f"{tenth:,} rows", times["tenth"], Budget("<=", 13)
    yield paired_row(GROUP, f"{what}, against a tenth of them", "s", ours, smaller)
    yield _other_commits(context, rows)
