"""pgbench against `aurora-engine serve` and against PostgreSQL, both fully durable."""

from __future__ import annotations

import resource
from contextlib import ExitStack
from functools import partial
from typing import TYPE_CHECKING

import psycopg

from benches.measure import in_turns
from benches.peers.servers import Quorum, Single, our_server, pgbench, resident_kb, transaction_rate
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from benches.groups import Context

GROUP = "pgbench"
SCALE = 16
"""As many branches as the default script has clients."""
MANY = 2000
TURN_S = 5


def _compare(what: str, ours: Callable[[], float], peer: tuple[str, Callable[[], float], float], rounds: int) -> Row:
    name, theirs, floor = peer
    return in_turns(GROUP, what, "/s", ours, (name, theirs, Budget(">=", floor)), rounds)


def _idle_kb(url: str, pid: int) -> float:
    """Return the server's memory for a connection that has run a query."""
    with ExitStack() as stack:

        def connect(count: int) -> int:
            for key in range(count):
                connection = stack.enter_context(psycopg.connect(url, autocommit=True))
                connection.execute(f"select abalance from pgbench_accounts where aid = {key % 100}")
            return resident_kb(pid)

        before = connect(100)
        return (connect(MANY) - before) / MANY


def run(context: Context) -> Iterator[Row]:
    """Fill all servers, then let them take turns."""
    context.folder.chmod(0o755)
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    rounds, cluster = context.rounds, context.folder / "ours"

    def filled(url: str) -> Callable[..., Callable[[], float]]:
        pgbench(url, "--initialize", f"--scale={SCALE}")
        return lambda *options: partial(transaction_rate, url, TURN_S, *options)

    with our_server(cluster) as (url, _):
        ours = filled(url)
        with Single(context.folder) as server:
            theirs = filled(server.url)
            for mode in ("simple", "prepared"):
                select = (8, "--select-only", f"--protocol={mode}")
                yield _compare(
                    f"pgbench -S, 8 clients, {mode}", ours(*select), ("PostgreSQL", theirs(*select), 1), rounds
                )
            yield _compare("pgbench, 16 clients", ours(16), ("PostgreSQL", theirs(16), 1.4), rounds)
        (context.folder / "quorum").mkdir(mode=0o755)
        with Quorum(context.folder / "quorum") as servers:
            peer = "PostgreSQL, 4 of 6 copies", filled(servers.url)(16), 2
            yield _compare("pgbench, 16 clients, against replicated PostgreSQL", ours(16), peer, rounds)
        for what, script in (("pgbench", ()), ("pgbench -S", ("--select-only",))):
            yield _compare(
                f"{what}, {MANY:,} clients", ours(MANY, *script), ("16 clients", ours(16, *script), 0.6), rounds
            )
    with (
        our_server(context.folder / "counted") as (url, _),
        our_server(context.folder / "uncounted", "--no-statement-stats") as (other, _),
    ):
        counted, uncounted = filled(url), filled(other)
        for what, script in (("pgbench -S, 8 clients", (8, "--select-only")), ("pgbench, 16 clients", (16,))):
            peer = "--no-statement-stats", uncounted(*script), 0.98
            yield _compare(f"{what}, with statement statistics", counted(*script), peer, rounds)
    # A process that has had many connections would reuse their memory.
    with our_server(cluster) as (url, pid):
        yield Row(GROUP, "memory of an idle connection", _idle_kb(url, pid), "KB", budget=Budget("<=", 300, "ours"))
