"""An end-to-end demo: load data, commit, lose a zone, kill the process, reopen, and verify that nothing is lost.

1. Generate the TPC-H tables orders and lineitem.
2. Load both into a cluster with six copies.
3. Run transfers from several threads. Each is acknowledged once it is durable.
4. Delete the directories of one zone while the transfers run.
5. Kill the process with SIGKILL.
6. Reopen the cluster, and verify every row and every transfer.
7. Share the cluster among several processes that all run transfers.
8. Kill the one that owns it, measure the gap until another has taken over, and verify again.

Run it with "make demo". Add DEMO_ARGS="--scale 1 --seconds 10" for a larger run.
That uses a quickly compiled, slower build. "make setup demo" uses the release build.
"""

from __future__ import annotations

import argparse
import atexit
import os
import random
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from decimal import Decimal
from itertools import pairwise
from pathlib import Path

import polars as pl
import pyarrow.parquet as pq

import aurora_engine as au
from aurora_engine import col

ACCOUNTS = 1_000
COINS = 1_000
THREADS = 16
PROCESSES = 3
LOST_ZONE = "az2"
KEYS = {"orders": "o_orderkey", "lineitem": ("l_orderkey", "l_linenumber")}
PRICES = {"orders": "o_totalprice", "lineitem": "l_extendedprice"}


class Account(au.Row, key="id"):
    """An account with a balance in whole coins."""

    id: int
    balance: int


class Transfer(au.Row, key="id"):
    """The record of a transfer, written in the same transaction as the balances."""

    id: int
    source: int
    target: int
    coins: int


# ------------------------------------------------------------------------------- --------- the child process


def own(cluster: Path, data: Path) -> None:
    """Load the tables, then run transfers until killed. Report each acknowledged transfer on stdout."""
    with au.open(cluster) as db:
        for name, key in KEYS.items():
            source = pq.ParquetFile(data / f"{name}.parquet")
            table = db.create_table(name, source.schema_arrow, key=key)
            started = time.perf_counter()
            rows = db.load(table, pl.scan_parquet(data / f"{name}.parquet").collect())
            say(f"loaded {name} {rows} {time.perf_counter() - started}")
        accounts = db.create_table("accounts", Account)
        transfers = db.create_table("transfers", Transfer)
        with db.transaction() as tx:
            for number in range(ACCOUNTS):
                tx.insert(accounts, Account(number, COINS))
        say("ready")
        threads = [threading.Thread(target=transfer, args=(db, accounts, transfers, n)) for n in range(THREADS)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()


def share(cluster: Path, first: int) -> None:
    """Run transfers beside other processes until killed."""
    with au.open(cluster, shared=True) as db:
        say("ready")
        transfer(db, db.table("accounts", Account), db.table("transfers", Transfer), first)


def transfer(db: au.Cluster, accounts: au.Table[Account], transfers: au.Table[Transfer], number: int) -> None:
    """Transfer coins in an endless loop. The transfers are numbered from ``number``, in steps of ``THREADS``."""
    rng = random.Random(number)
    while True:
        number += THREADS
        source, target = rng.sample(range(ACCOUNTS), 2)
        move = Transfer(number, source, target, rng.randint(1, 10))

        def work(tx: au.Transaction, move: Transfer = move) -> None:
            tx.update(accounts, move.source, balance=col("balance") - move.coins)
            tx.update(accounts, move.target, balance=col("balance") + move.coins)
            tx.insert(transfers, move)

        db.run(work)
        say(f"acknowledged {number} {time.monotonic()}")


def say(line: str) -> None:
    """Send one line to the parent process. A single write keeps the lines of different threads apart."""
    os.write(1, f"{line}\n".encode())


# ---------------------------------------------------------------------------------- ----- the parent process


class Child:
    """A child process that has the cluster open, and the transfers that it has acknowledged."""

    def __init__(self, *arguments: object) -> None:
        command = [sys.executable, __file__, *map(str, arguments)]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        atexit.register(self.process.kill)
        self.acknowledged: list[int] = []
        self.times: list[float] = []
        self.ready = threading.Event()
        self.ended = threading.Event()
        threading.Thread(target=self._listen, daemon=True).start()
        self.ready.wait()

    def _listen(self) -> None:
        assert self.process.stdout is not None
        for line in self.process.stdout:
            word, *rest = line.split()
            if word == "acknowledged":
                self.acknowledged.append(int(rest[0]))
                self.times.append(float(rest[1]))
            elif word == "loaded":
                name, rows, seconds = rest[0], int(rest[1]), float(rest[2])
                print(f"   {name}: {rows:,} rows in {seconds:.2f} s, {rows / seconds:,.0f} rows/s, six copies")
            elif word == "ready":
                self.ready.set()
        self.ended.set()
        self.ready.set()

    def watch(self, seconds: float) -> float:
        """Measure the acknowledged transfers per second."""
        before, started = len(self.acknowledged), time.perf_counter()
        while not self.ended.wait(seconds):
            if count := len(self.acknowledged) - before:
                return count / (time.perf_counter() - started)
        raise SystemExit("the child process exited unexpectedly")

    def kill(self) -> None:
        """Kill the process, with no chance to clean up."""
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()
        self.ended.wait()


def step(number: int, what: str) -> None:
    """Print the heading of a step."""
    print(f"\n{number}. {what}", flush=True)


def generate(data: Path, scale: float) -> None:
    """Generate TPC-H orders and lineitem as Parquet files, unless they exist."""
    data.mkdir(parents=True, exist_ok=True)
    tool = Path(sys.executable).with_name("tpchgen-cli")
    tables = ",".join(KEYS)
    command = [str(tool), "parquet", "-s", str(scale), "--tables", tables, "--output-dir", str(data)]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def verify_tables(db: au.Cluster, data: Path) -> None:
    """Compare the database with the loaded files."""
    for name, price in PRICES.items():
        ours, theirs = pl.DataFrame(db.scan(db.table(name))), pl.read_parquet(data / f"{name}.parquet")
        check(f"{name}: {ours.height:,} rows", ours.height, theirs.height)
        total: Callable[[pl.DataFrame], Decimal] = lambda frame, price=price: frame[price].sum()  # noqa: E731
        check(f"{name}: sum of {price} {total(ours):,}", total(ours), total(theirs))


def verify_transfers(db: au.Cluster, acknowledged: list[int]) -> None:
    """Compare the database with the acknowledged transfers."""
    transfers = list(db.scan(db.table("transfers", Transfer)))
    found = {row.id for row in transfers}
    lost = [number for number in acknowledged if number not in found]
    check(f"transfers: {len(acknowledged):,} acknowledged, {len(lost)} lost", len(lost), 0)
    print(f"   ok  transfers: {len(found) - len(acknowledged)} more were durable, but not yet acknowledged")
    expected = dict.fromkeys(range(ACCOUNTS), COINS)
    for row in transfers:
        expected[row.source] -= row.coins
        expected[row.target] += row.coins
    balances = {row.id: row.balance for row in db.scan(db.table("accounts", Account))}
    check(f"accounts: {sum(balances.values()):,} coins, every balance explained by its transfers", balances, expected)


def check(what: str, got: object, expected: object) -> None:
    """Print a passed check, or exit on a mismatch."""
    if got != expected:
        raise SystemExit(f"   LOST  {what}: expected {expected}, got {got}")
    print(f"   ok  {what}")


def fail_over(cluster: Path, seconds: float) -> list[int]:
    """Run transfers in several processes, and kill the cluster's owner. Return the acknowledged transfers."""
    step(7, f"share the cluster among {PROCESSES} processes")
    # The first process to open the cluster owns it.
    children = [Child("--share", cluster, 10**9 + n) for n in range(PROCESSES)]
    owner, *others = children
    print(f"   {sum(child.watch(seconds / PROCESSES) for child in children):,.0f} transfers/s")

    step(8, f"kill the owner, process {owner.process.pid}, with SIGKILL while the others continue")
    killed = time.monotonic()
    owner.kill()
    for child in others:
        while child.times[-1] < killed + seconds / 2:
            child.watch(seconds / 10)
    for child in others:
        child.kill()
    times = sorted(at for child in children for at in child.times)
    gap = max(after - before for before, after in pairwise(times) if after > killed)
    print(f"   another process took over; the longest gap between two commits was {gap * 1000:,.0f} ms")
    return [number for child in children for number in child.acknowledged]


def demo(folder: Path, scale: float, seconds: float) -> None:
    """Run the demonstration in a folder."""
    began = time.perf_counter()
    cluster, data = folder / "cluster", folder / f"tpch-{scale}"
    shutil.rmtree(cluster, ignore_errors=True)

    step(1, f"generate TPC-H at scale factor {scale}")
    generate(data, scale)
    print(f"   {sum(file.stat().st_size for file in data.iterdir()) / 1e6:.1f} MB of Parquet in {data}")

    step(2, f"load it into a new cluster in {cluster}")
    owner = Child("--own", cluster, data)

    step(3, f"transfer coins from {THREADS} threads")
    healthy = owner.watch(seconds)
    print(f"   {healthy:,.0f} transfers/s, each durable on four of six copies before it is acknowledged")

    step(4, f"delete {cluster / LOST_ZONE} while the transfers continue")
    # Rename it first, because the nodes may still be creating files in it.
    shutil.rmtree((cluster / LOST_ZONE).rename(cluster / "gone"))
    degraded = owner.watch(seconds)
    print(f"   {degraded:,.0f} transfers/s on the four remaining copies ({degraded / healthy:.0%})")

    step(5, f"kill process {owner.process.pid} with SIGKILL")
    owner.kill()
    print(f"   it had acknowledged {len(owner.acknowledged):,} transfers")

    step(6, "reopen and verify")
    started = time.perf_counter()
    with au.open(cluster) as db:
        print(
            f"   open after {(time.perf_counter() - started) * 1000:,.0f} ms; "
            "any copies still missing from the lost zone are being rebuilt"
        )
        verify_tables(db, data)
        verify_transfers(db, owner.acknowledged)

    shared = fail_over(cluster, seconds)
    with au.open(cluster) as db:
        verify_transfers(db, owner.acknowledged + shared)
        print(f"\n{db.status()}")
    print(f"\nNothing was lost. The demo took {time.perf_counter() - began:.1f} s.")


def main() -> None:
    """Parse the command line and run."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--scale", type=float, default=0.1, help="TPC-H scale factor (default: 0.1)")
    parser.add_argument("--seconds", type=float, default=4.0, help="seconds of transfers before and after the loss")
    parser.add_argument(
        "--folder", type=Path, default=Path("demo-data"), help="the data directory (default: demo-data)"
    )
    parser.add_argument("--own", nargs=2, type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--share", nargs=2, help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.own:
        own(*arguments.own)
    elif arguments.share:
        share(Path(arguments.share[0]), int(arguments.share[1]))
    else:
        demo(arguments.folder, arguments.scale, arguments.seconds)


if __name__ == "__main__":
    main()
