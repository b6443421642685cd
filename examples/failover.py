"""A service under load loses its writer, then a whole zone. The example plots commits per 10 ms and the longest gap.

The plot is saved as ``failover.png`` if matplotlib is installed, and printed as text otherwise.
"""

from __future__ import annotations

import datetime as dt
import importlib.util
import itertools
import shutil
import sys
import tempfile
import threading
import time
from pathlib import Path

import aurora_engine as au
from aurora_engine import col

THREADS = 4
BIN_S = 0.01


class Account(au.Row, key="id"):
    """An account with a balance in whole coins."""

    id: int
    balance: int


def serve(db: au.Cluster, accounts: au.Table[Account], thread: int, stop: threading.Event, acks: list[float]) -> None:
    """Add coins to this thread's account until ``stop`` is set. Tokens make each addition happen exactly once."""

    def add(tx: au.Transaction) -> None:
        tx.update(accounts, thread, balance=col("balance") + 1)

    while not stop.is_set():
        db.run(add, token=f"{thread}-{len(acks)}")
        acks.append(time.monotonic())


def picture(times: list[float], marks: dict[str, float], path: Path) -> None:
    """Plot the number of commits in each 10 ms."""
    bins = [0] * (int(max(times) / BIN_S) + 1)
    for at in times:
        bins[int(at / BIN_S)] += 1
    if importlib.util.find_spec("matplotlib") is None:
        width = max(bins)
        for first in range(0, len(bins), 10):
            label = next((name for name, at in marks.items() if first <= at / BIN_S < first + 10), "")
            bar = "#" * round(40 * sum(bins[first : first + 10]) / (10 * width))
            print(f"{first * BIN_S:5.1f} s  {bar:<40} {label}")
        return
    from matplotlib.figure import Figure  # noqa: PLC0415 - matplotlib is optional

    figure = Figure(figsize=(10, 3.5), layout="constrained")
    axes = figure.subplots()
    axes.step([n * BIN_S for n in range(len(bins))], bins, where="post", linewidth=0.8)
    for name, at in marks.items():
        axes.axvline(at, color="tab:red", linewidth=0.8)
        axes.annotate(name, (at, max(bins)), rotation=90, va="top", ha="right", fontsize=8)
    axes.set(xlabel="seconds", ylabel="commits per 10 ms", ylim=(0, None))
    figure.savefig(path, dpi=120)
    print(f"saved {path}")


def lose_zone(db: au.Cluster, zone: Path) -> list[str]:
    """Delete a zone's disks, and return its nodes once they are reported lost. They are rebuilt automatically."""
    nodes = {node.path for node in db.status().nodes if node.az == zone.name}
    # Rename it first, because the nodes may still be creating files in it.
    shutil.rmtree(zone.rename(zone.with_suffix(".gone")))
    while not nodes <= (lost := {event.who for event in db.events() if event.what == "node lost"}):
        time.sleep(BIN_S)
    return sorted(lost)


def main(seconds: float = 3.0) -> None:
    """Run the service through a writer crash, a planned failover and the loss of a zone. Then check the balances."""
    with (
        tempfile.TemporaryDirectory() as folder,
        au.open(folder, replicas=2, detection=dt.timedelta(milliseconds=200)) as db,
    ):
        accounts = db.create_table("accounts", Account)
        with db.transaction() as tx:
            for thread in range(THREADS):
                tx.insert(accounts, Account(thread, 0))
        acks: list[list[float]] = [[] for _ in range(THREADS)]
        begin = time.monotonic()
        stop = threading.Event()
        threads = [
            threading.Thread(target=serve, args=(db, accounts, thread, stop, acks[thread]), daemon=True)
            for thread in range(THREADS)
        ]
        for thread in threads:
            thread.start()
        marks = {}
        time.sleep(seconds / 4)
        marks["the writer crashes"] = time.monotonic() - begin
        db.faults.crash_writer()
        while not any(event.what == "failover" for event in db.events()):
            time.sleep(BIN_S)
        time.sleep(seconds / 4)
        marks["planned failover"] = time.monotonic() - begin
        db.failover()
        time.sleep(seconds / 4)
        marks["a zone's disks are lost"] = time.monotonic() - begin
        lost = lose_zone(db, Path(folder) / "az3")
        time.sleep(seconds / 4)
        stop.set()
        for thread in threads:
            thread.join()

        times = sorted(at - begin for each in acks for at in each)
        gap = max(b - a for a, b in itertools.pairwise(times))
        picture(times, marks, Path("failover.png"))
        for event in db.events():
            if event.what == "failover":
                print(f"{event.detail}, {(event.took_s or 0) * 1000:.1f} ms without a writer")
        print(f"{len(times):,} commits, longest gap {gap * 1000:.0f} ms (detection 200 ms); lost {', '.join(lost)}")
        for thread in range(THREADS):
            row = db.get(accounts, thread)
            assert row is not None
            assert row.balance == len(acks[thread]), "each commit is applied once"
        print("every acknowledged commit was applied exactly once")


if __name__ == "__main__":
    main(*(float(argument) for argument in sys.argv[1:2]))
