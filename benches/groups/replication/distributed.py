"""A distributed cluster whose members are all processes on this machine, as `aurora-engine up` starts them."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import aurora_engine as au
from benches.clients import Clients, Member
from benches.lineitem import Lineitem
from benches.measure import Sample, interleave, median, paired_row, run_one
from benches.ours import Ours
from benches.peers.servers import Quorum, our_command, pgbench, transaction_rate
from benches.queries import check_same, timed_pairs
from benches.report import Budget, Row
from benches.tpch import KEYS, Q1, Q6

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context

GROUP = "distributed"
CLIENTS = 16
TURN_S = 5
ROUND_TRIP_MS = 1.0
LEASE_S = 2
WRITERS = 3
REPLICAS = 2
SCRIPT = "\\set aid random(1, 100000)\nUPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = :aid;\n"
OWNER = """
import sys, aurora_engine as au
with au.open(sys.argv[1], tls=sys.argv[2], shared=True, lease=float(sys.argv[3])):
    print(flush=True)
    sys.stdin.read()
"""


def _against_postgres(context: Context) -> Row:
    script, peer = context.folder / "script", "PostgreSQL, 4 of 6 copies"
    script.write_text(SCRIPT)
    (context.folder / "quorum").mkdir(mode=0o755)
    with our_command("up", str(context.folder / "served")) as (up, _), Quorum(context.folder / "quorum") as servers:
        slots = {}
        for name, url in (("ours", up["url"]), (peer, servers.url)):
            pgbench(url, "--initialize")
            slots[name] = partial(transaction_rate, url, TURN_S, CLIENTS, f"--file={script}")
        rates = interleave(slots, context.rounds)
    what = f"commits of one row from {CLIENTS} pgbench clients"
    return paired_row(GROUP, what, "/s", rates["ours"], (peer, rates[peer], Budget(">=", 1.5)))


def _sync_ms(folder: Path, seconds: float) -> float:
    """Return the median time to overwrite and sync one block."""
    with (folder / "block").open("wb", buffering=0) as file:

        def write(_: int) -> None:
            os.pwrite(file.fileno(), bytes(4096), 0)
            os.fdatasync(file.fileno())

        return run_one(write, seconds).p50_us / 1e3


@contextmanager
def _stopped(pid: int) -> Iterator[None]:
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def _latencies(context: Context, up: dict[str, Any]) -> Iterator[Row]:
    ours = Ours(up["cluster_url"], tls=up["tls"])
    db, healthy = ours.db, partial(run_one, ours.committer(0, 1), 3 * context.seconds)

    def across_zones() -> float:
        # The writer is in the first zone, so each commit needs two nodes of the others.
        with db.faults.network("az2", delay_ms=ROUND_TRIP_MS), db.faults.network("az3", delay_ms=ROUND_TRIP_MS):
            return healthy().p50_us / 1e3 - ROUND_TRIP_MS - _sync_ms(context.folder, context.seconds)

    def one_stopped() -> Sample:
        with _stopped(up["pids"]["az1-a"]):
            sample = healthy()
        # The node catches up before the next turn.
        time.sleep(1)
        return sample

    with db:
        beyond = median(interleave({"delayed": across_zones}, context.rounds)["delayed"])
        samples = interleave({"stopped": one_stopped, "healthy": healthy}, context.rounds)
    what = f"commit p50 with {ROUND_TRIP_MS:g} ms between zones, beyond that round trip and one sync"
    yield Row(GROUP, what, beyond, "ms", budget=Budget("<=", 1, "ours"))
    stopped, whole = ([sample.p99_us / 1e3 for sample in samples[name]] for name in ("stopped", "healthy"))
    yield paired_row(
        GROUP, "commit p99 with one node stopped", "ms", stopped, ("all healthy", whole, Budget("<=", 1.5))
    )


def _commit_paths(context: Context, up: dict[str, Any]) -> Row:
    """Compare who sends the six copies. This process is the owner, and three others commit."""
    join = partial(Member, up["cluster_url"], tls=up["tls"])
    paths = {"each writer sends": True, "the owner sends": False}
    with au.open(up["cluster_url"], tls=up["tls"], shared=True), Clients(WRITERS) as clients:
        for name, is_direct in paths.items():
            clients.connect(name, [partial(join, direct_commits=is_direct)] * WRITERS)
        slots = {name: partial(clients.rate, name, 3 * context.seconds, "add_with_retries") for name in paths}
        direct, relayed = interleave(slots, context.rounds).values()
        for name in paths:
            clients.disconnect(name)
    what = f"commits from {WRITERS} other writers with `direct_commits`"
    return paired_row(GROUP, what, "/s", direct, ("the default", relayed, None))


def _shared_query(context: Context, up: dict[str, Any]) -> Row:
    """Time a query whose many groups make the merge of the nodes' results expensive."""
    join = partial(au.open, up["cluster_url"], tls=up["tls"], shared=True)
    with join(), join(share_queries=True) as sharing, join() as alone, Clients(REPLICAS) as clients:
        clients.connect("replicas", [partial(Member, up["cluster_url"], tls=up["tls"], role="replica")] * REPLICAS)
        pair = [partial(_largest_suppliers, db) for db in (sharing, alone)]
        check_same(*(ask() for ask in pair))
        ours, theirs, ratio = timed_pairs(pair[0], pair[1], 3 * context.rounds)
        clients.disconnect("replicas")
    what = f"lineitem grouped by supplier, shared by {REPLICAS} replicas"
    return Row(GROUP, what, ours * 1e3, "ms", "the default", theirs * 1e3, ratio)


def _largest_suppliers(db: au.Cluster) -> Any:
    totals = db.scan("lineitem").group_by("l_suppkey").agg(total=au.col("l_quantity").sum())
    return totals.sort("total", "l_suppkey", descending=True).limit(10).to_arrow()


def _loopback_bytes() -> int:
    """Return the bytes that all processes have sent over the loopback interface, with their headers."""
    line = next(it for it in Path("/proc/net/dev").read_text().splitlines() if it.split()[0] == "lo:")
    return int(line.split()[1])


def _queries(context: Context, up: dict[str, Any]) -> Iterator[Row]:
    data = Lineitem(context.folder / "data", context.scale)
    data.load_ours()
    with au.open(up["cluster_url"], tls=up["tls"]) as db, au.open(data.cluster) as embedded:
        db.load("lineitem", data.parquet, key=KEYS["lineitem"], show_progress=False)
        for query in (Q6, Q1):
            pair = [query.on(each).to_arrow for each in (db, embedded)]
            check_same(*(ask() for ask in pair))
            ours, theirs, ratio = timed_pairs(pair[0], pair[1], 3 * context.rounds)
            what = f"TPC-H {query.name} at scale {context.scale:g}, repeated"
            yield Row(GROUP, what, ours * 1e3, "ms", "embedded", theirs * 1e3, ratio, Budget("<=", 2))

        def sent_kb() -> float:
            before = _loopback_bytes()
            Q6.on(db).to_arrow()
            return (_loopback_bytes() - before) / 1e3

        sent = median([sent_kb() for _ in range(3 * context.rounds)])
        yield Row(GROUP, "network traffic of Q6", sent, "KB", budget=Budget("<=", 1000, "ours"))


def _gap_ms(up: dict[str, Any]) -> float:
    """Stop the owner, which closes no connection, and return the time to the next commit of another process."""
    command = [sys.executable, "-c", OWNER, up["cluster_url"], up["tls"], str(LEASE_S)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as owner:
        if not owner.stdout or not owner.stdout.readline():
            raise RuntimeError("the owner did not start")
        with au.open(up["cluster_url"], tls=up["tls"], shared=True) as db:
            commit = partial(db.run, lambda tx: tx.update("accounts", 0, balance=au.col("balance") + 1))
            run_one(lambda _: commit(), 0.5)
            began = time.perf_counter()
            with _stopped(owner.pid):
                # The signal may take a moment, in which the old owner still commits.
                while time.perf_counter() - began < LEASE_S / 2:
                    commit()
                return (time.perf_counter() - began - LEASE_S) * 1e3


def run(context: Context) -> Iterator[Row]:
    """Measure commits through the server, and the rest from this process."""
    context.folder.chmod(0o755)
    yield _against_postgres(context)
    with our_command("up", str(context.folder / "storage"), "--no-writer") as (up, _):
        yield from _latencies(context, up)
        gap = median([_gap_ms(up) for _ in range(context.rounds)])
        what = f"gap in commits after the writer hangs, beyond its lease of {LEASE_S} s"
        yield Row(GROUP, what, gap, "ms", budget=Budget("<=", 1000, "ours"))
        yield _commit_paths(context, up)
        yield from _queries(context, up)
        yield _shared_query(context, up)
