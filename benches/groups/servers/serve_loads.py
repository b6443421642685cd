"""`pgbench -i` and the restore of PostgreSQL's dumps, through `aurora-engine serve` and on PostgreSQL."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import psycopg

from benches.measure import in_turns
from benches.peers.servers import Single, client_program, new_database, our_server, pgbench
from benches.queries import timed
from benches.report import Budget, Row
from benches.shapes import shop

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from benches.groups import Context

PGBENCH_SCALE = 10
SHOP_SCALE = 0.1
ROUNDS_MAX = 3


def run(context: Context) -> Iterator[Row]:
    """Load an empty database in each turn. PostgreSQL writes the dumps."""
    context.folder.chmod(0o755)
    scale, dump = context.scaled(PGBENCH_SCALE), context.folder / "dump"
    with our_server(context.folder / "ours") as (our_url, _), Single(context.folder) as server:

        def compare(what: str, load: Callable[[str], object]) -> Row:
            def seconds(url: str) -> float:
                return timed(partial(load, new_database(url)))

            peer = "PostgreSQL", partial(seconds, server.url), Budget("<=", 1.5)
            rounds = min(context.rounds, ROUNDS_MAX)
            return in_turns("serve_loads", what, "s", partial(seconds, our_url), peer, rounds, warm_up=False)

        def compare_restores(what: str, fill: Callable[[str], object]) -> Row:
            fill(source := new_database(server.url))
            client_program("pg_dump", "--format=custom", "--compress=0", f"--file={dump}", source)
            options = "--no-owner", "--no-privileges", "--exit-on-error", dump, "--dbname"
            return compare(f"pg_restore of {what}", partial(client_program, "pg_restore", *options))

        def initialize(url: str) -> None:
            pgbench(url, "--initialize", f"--scale={scale}")

        def fill_shop(url: str) -> None:
            with psycopg.connect(url, autocommit=True) as connection:
                shop.load([connection], SHOP_SCALE * context.scale)

        yield compare(f"pgbench -i, scale {scale}", initialize)
        yield compare_restores("pgbench's tables", initialize)
        yield compare_restores("a shop with many indexes and foreign keys", fill_shop)
