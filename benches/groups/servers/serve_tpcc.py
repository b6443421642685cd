"""TPC-C from go-tpc, through `aurora-engine serve` and on PostgreSQL."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import psycopg

from benches.measure import in_turns
from benches.peers.go_tpc import CLIENTS, WAREHOUSES, Tpcc
from benches.peers.servers import FOR_SSD, Single, our_server
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context


def run(context: Context) -> Iterator[Row]:
    """Fill both servers, let them take turns, and check our tables afterwards."""
    context.folder.chmod(0o755)
    warehouses, seconds = context.scaled(WAREHOUSES), context.server_seconds
    with our_server(context.folder / "ours") as (url, _), Single(context.folder, *FOR_SSD) as server:
        ours, theirs = Tpcc(url, warehouses), Tpcc(server.url, warehouses)
        ours.prepare()
        theirs.prepare()
        with psycopg.connect(server.url, autocommit=True) as connection:
            connection.execute("vacuum analyze")
            connection.execute("checkpoint")
        what = f"TPC-C new orders, {CLIENTS} clients, {warehouses} warehouses"
        peer = "PostgreSQL", partial(theirs.rate, seconds), Budget(">=", 1.3)
        row = in_turns("serve_tpcc", what, "/min", partial(ours.rate, seconds), peer, context.rounds)
        ours.check()
    yield row
