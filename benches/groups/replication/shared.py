"""Several processes on one shared cluster, beside PostgreSQL driven from the same processes."""

from __future__ import annotations

import contextlib
import os
import random
import subprocess
import sys
import time
import timeit
from functools import partial
from itertools import pairwise
from typing import TYPE_CHECKING, Any

import aurora_engine as au
from benches.clients import Clients, Member, PostgresClient, python_work
from benches.measure import interleave, median, paired_row, run_one
from benches.ours import Account, Ours
from benches.peers import ROWS
from benches.peers.postgres_replication import SETTLE_S, STANDBYS, Replicated
from benches.peers.sysbench import Missing, Postgres
from benches.report import ROOT, Budget, Row, progress

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from benches.groups import Context

GROUP = "shared"
PROCESSES = 4
WORK_US = 200
FAILOVERS_MAX = 3
"""Each failover of PostgreSQL needs six new servers."""
READS_PER_STEP = 100
OURS, PEER = Ours.name, Postgres.name


def _create_accounts(connection: Any) -> None:
    with connection:
        connection.execute("CREATE TABLE accounts (id BIGINT PRIMARY KEY, owner TEXT, balance BIGINT)")
        connection.execute("INSERT INTO accounts SELECT n, 'owner ' || n, 0 FROM generate_series(0, %s) n", (ROWS - 1,))
        connection.execute("ANALYZE accounts")


class _Server(Postgres):
    """One PostgreSQL server with the table of accounts."""

    def _fill(self) -> None:
        _create_accounts(self._first())

    def hosts(self) -> str:
        return str(self._folder)


def _new_cluster(path: Path) -> Path:
    Ours(path).close()
    return path


@contextlib.contextmanager
def _child(what: str, path: Path) -> Iterator[tuple[subprocess.Popen[str], str]]:
    """Run a process of `benches.children`, and yield it with its first line. It is killed at the end."""
    command = [sys.executable, "-m", "benches.children", what, str(path)]
    # An installed package has its bytecode. Compiling it in every child would count as the child's memory.
    env = {**os.environ, "PYTHONDONTWRITEBYTECODE": "", "PYTHONPYCACHEPREFIX": str(path.parent / "bytecode")}
    with subprocess.Popen(command, cwd=ROOT, env=env, stdout=subprocess.PIPE, text=True) as process:
        try:
            if not (line := process.stdout.readline()):
                raise RuntimeError(f"the child process {what!r} exited with status {process.wait()}")
            yield process, line
        finally:
            process.kill()


def _disconnect(clients: Clients, name: str) -> None:
    """Close the clients, and check that every acknowledged transaction counts exactly once."""
    if (total := clients.disconnect(name)) != clients.commits[name]:
        raise AssertionError(f"{name}: expected {clients.commits[name]} updates, got {total}")


def _row(
    what: str, unit: str, ours: list[float], peer_name: str, peer: list[float] | None, budget: Budget, note: str
) -> Row:
    if not peer:
        return Row(GROUP, what, median(ours), unit)
    return paired_row(GROUP, what, unit, ours, (peer_name, peer, budget), note)


def _transactions(context: Context, clients: Clients) -> Iterator[Row]:
    names = [OURS]
    clients.connect(OURS, [partial(Member, _new_cluster(context.folder / "workers"))] * PROCESSES)
    with contextlib.ExitStack() as stack:
        try:
            server = stack.enter_context(_Server(context.folder, ROWS))
        except Missing as missing:
            progress(f"  PostgreSQL is left out: {missing}")
        else:
            clients.connect(PEER, [partial(PostgresClient, server.hosts())] * PROCESSES)
            names.append(PEER)
        for method, what in (
            ("read_modify_write", "read-modify-write transactions"),
            ("add_to_hot_row", "updates of a single row"),
        ):
            slots = {name: partial(clients.rate, name, context.seconds, method) for name in names}
            rates = interleave(slots, context.rounds)
            note = "six copies against one; the goal is 3 x"
            yield _row(
                f"{what}, {PROCESSES} processes", "/s", rates[OURS], PEER, rates.get(PEER), Budget(">=", 1), note
            )
        for name in names:
            _disconnect(clients, name)


def _writers(context: Context, clients: Clients) -> Row:
    sample = 100_000
    loops = round(sample * WORK_US / 1e6 / min(timeit.repeat(partial(python_work, sample), number=1, repeat=10)))
    names = {"2 writers": 2, "1 writer": 1}
    for name, writers in names.items():
        path = _new_cluster(context.folder / f"writers-{writers}")
        clients.connect(name, [partial(Member, path, writers=writers)] * writers)
    slots = {name: partial(clients.rate, name, context.seconds, "read_modify_write", loops) for name in names}
    two, one = interleave(slots, context.rounds).values()
    for name in names:
        _disconnect(clients, name)
    what = f"transactions with {WORK_US} us of Python work, 2 writers"
    return _row(what, "/s", two, "1 writer", one, Budget(">=", 1.3), "one thread in each writer; the goal is 1.8 x")


def _read_rate(db: au.Cluster, seconds: float) -> float:
    get, accounts = db.get, db.table("accounts", Account)
    keys = random.Random(1).sample(range(ROWS), ROWS)
    batches = [keys[first : first + READS_PER_STEP] for first in range(0, ROWS, READS_PER_STEP)]
    db.get_many(accounts, keys)

    def step(n: int) -> None:
        for key in batches[n % len(batches)]:
            get(accounts, key)

    return run_one(step, seconds).rate * READS_PER_STEP


def _follower(context: Context) -> Iterator[Row]:
    path = _new_cluster(context.folder / "followed")
    with _child("idle", path):
        with au.open(path, shared=True) as follower, au.open(_new_cluster(context.folder / "exclusive")) as exclusive:
            handles = {"follower": follower, "exclusive": exclusive}
            slots = {name: partial(_read_rate, db, context.seconds) for name, db in handles.items()}
            ours, peer = interleave(slots, context.rounds).values()
        note = "another process owns the cluster; the goal is 1 x"
        yield _row("warm point reads in a follower", "/s", ours, "exclusive open", peer, Budget(">=", 0.8), note)
        with _child("idle", path) as (_, line):
            before, resident, cache = map(float, line.split())
    what = "resident memory of an idle worker, minus its cache"
    note = f"the whole process, which had {before:.1f} MB before it opened the cluster; the goal is 10 MB"
    yield Row(GROUP, what, resident - cache, "MB", budget=Budget("<=", 30, "ours"), note=note)


def _gap_ms(clients: Clients, name: str, kill: Callable[[], None]) -> float:
    def during() -> None:
        time.sleep(SETTLE_S)
        kill()
        time.sleep(SETTLE_S)

    times = clients.commit_times(name, during, "add_with_retries")
    return max(after - before for before, after in pairwise(times)) * 1e3


def _our_gap_ms(folder: Path, clients: Clients) -> float:
    path = _new_cluster(folder / "ours")
    with _child("idle", path) as (owner, _):
        clients.connect(OURS, [partial(Member, path)] * PROCESSES)
        gap = _gap_ms(clients, OURS, owner.kill)
    _disconnect(clients, OURS)
    return gap


def _postgres_gap_ms(folder: Path, clients: Clients) -> float:
    with Replicated(folder) as servers:
        _create_accounts(servers.connect())
        clients.connect(PEER, [partial(PostgresClient, servers.hosts())] * PROCESSES)
        gap = _gap_ms(clients, PEER, servers.fail_over)
        # Its clients repeat a commit whose outcome they do not know, so the sum may be too high.
        clients.disconnect(PEER)
    return gap


def _failover(context: Context, clients: Clients) -> Row:
    ours, peer = list[float](), list[float]()
    for number in range(min(FAILOVERS_MAX, context.rounds)):
        folder = context.folder / f"failover-{number}"
        folder.mkdir(mode=0o755)
        ours.append(_our_gap_ms(folder, clients))
        with contextlib.suppress(Missing):
            peer.append(_postgres_gap_ms(folder, clients))
    what = f"kill -9 of the owner, {PROCESSES} other processes: longest gap between commits"
    note = f"worst {max(ours):.1f} ms; PostgreSQL promotes one of {STANDBYS} standbys at once; the goal is 0.1 x"
    return _row(what, "ms", ours, PEER, peer, Budget("<=", 0.5), note)


def run(context: Context) -> Iterator[Row]:
    """Measure throughput, reads, memory and failover. PostgreSQL is left out if it is not installed."""
    # The servers do not run as root.
    context.folder.chmod(0o755)
    with Clients(PROCESSES) as clients:
        yield from _transactions(context, clients)
        yield _writers(context, clients)
        yield from _follower(context)
        yield _failover(context, clients)
