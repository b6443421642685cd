"""How fast a replication slot sends, and what its consumer costs the writers."""

from __future__ import annotations

import contextlib
import os
import subprocess
from functools import partial
from typing import TYPE_CHECKING

import psycopg

from benches.measure import in_turns
from benches.peers.servers import Single, client_program, execute, our_server, pgbench, transaction_rate
from benches.peers.sysbench import program
from benches.queries import timed
from benches.report import Budget

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from benches.groups import Context
    from benches.report import Row

GROUP = "slots"
SCALE = CLIENTS = 16
BACKLOG = 200_000
RECEIVE = ("--start", "--no-loop", "--fsync-interval=0", f"--file={os.devnull}")
PGOUTPUT = ("--option=proto_version=1", "--option=publication_names=bank")


def _publish(url: str, scale: int) -> None:
    pgbench(url, "--initialize", f"--scale={scale}")
    execute(url, "create publication bank for all tables")
    execute(url, "select pg_create_logical_replication_slot('bank', 'pgoutput')")


def _backlog(url: str, transactions: int) -> Callable[[], float]:
    """Commit the transactions, and return what measures the rate at which a copy of the slot sends them."""
    each = max(transactions // CLIENTS, 1)
    pgbench(url, "--no-vacuum", f"--client={CLIENTS}", "--jobs=2", f"--transactions={each}")
    end = execute(url, "select pg_current_wal_lsn()::text")

    def send() -> float:
        execute(url, "select pg_copy_logical_replication_slot('bank', 'turn')")
        receive = partial(client_program, "pg_recvlogical", f"--dbname={url}", "--slot=turn")
        seconds = timed(lambda: receive(*RECEIVE, *PGOUTPUT, f"--endpos={end}"))
        with psycopg.connect(url, autocommit=True, replication="database", cursor_factory=psycopg.ClientCursor) as own:
            own.execute("DROP_REPLICATION_SLOT turn WAIT")
        return each * CLIENTS / seconds

    return send


@contextlib.contextmanager
def _consumer(url: str) -> Iterator[None]:
    receiver = program(("pg_recvlogical",), ("usr/lib/postgresql/*/bin",), "postgresql")
    with subprocess.Popen([receiver, f"--dbname={url}", "--slot=bank", *RECEIVE, *PGOUTPUT]) as process:
        try:
            yield
            if process.poll() is not None:
                raise RuntimeError("pg_recvlogical has stopped")
        finally:
            process.kill()


def run(context: Context) -> Iterator[Row]:
    """The server without a consumer has no slot either, so its change log is off."""
    context.folder.chmod(0o755)
    scale, transactions = context.scaled(SCALE), context.scaled(BACKLOG)
    with our_server(context.folder / "ours") as (url, _):
        _publish(url, scale)
        with Single(context.folder, "wal_level=logical") as server:
            _publish(server.url, scale)
            peer = "PostgreSQL", _backlog(server.url, transactions), Budget(">=", 1.0)
            what = "a backlog of pgbench's transactions to pg_recvlogical"
            yield in_turns(GROUP, what, "/s", _backlog(url, transactions), peer, context.rounds)
        execute(url, "select pg_replication_slot_advance('bank', pg_current_wal_lsn())")
        with our_server(context.folder / "alone") as (other, _), _consumer(url):
            pgbench(other, "--initialize", f"--scale={scale}")
            followed, alone = (partial(transaction_rate, of, context.server_seconds, CLIENTS) for of in (url, other))
            peer = "no consumer", alone, Budget(">=", 0.8)
            yield in_turns(GROUP, f"pgbench, {CLIENTS} clients, one consumer", "/s", followed, peer, context.rounds)
