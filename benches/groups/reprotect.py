"""A node's directory is removed: how fast its copies are back, beside `cp` on its disk, and what commits notice."""

from __future__ import annotations

import shutil
import subprocess
import threading
import time
from contextlib import closing
from typing import TYPE_CHECKING

import aurora_engine as au
from benches.groups.busy import p99_us, paced_ns
from benches.measure import Sample, median, paired_ratio
from benches.ours import Ours
from benches.report import Budget, Row
from benches.volumes import fill

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from benches.groups import Context

LARGE_GB = 1.0
"""Of what is lost, unless a smaller volume is asked for."""
NODE = "az3/node6"
COMMITS_PER_S = 500
LIMITS = {"by default (512 MiB/s at most)": 512 << 20, "held to 64 MiB/s": 64 << 20}
QUIET_S = 3.0
LIMIT_S = 600.0
TURN_S = 0.01


def _bytes(folder: Path) -> int:
    return sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())


def _copy(source: Path, target: Path) -> float:
    """Return how long the disk takes to copy a node's directory, until it is as durable as a repair."""
    shutil.rmtree(target, ignore_errors=True)
    subprocess.run(["sync", "--file-system", source], check=True)
    begin = time.perf_counter()
    subprocess.run(["cp", "-r", source, target], check=True)
    subprocess.run(["sync", "--file-system", target], check=True)
    return time.perf_counter() - begin


def _repaired(db: au.Cluster) -> int:
    return sum(event.what == "node repaired" for event in db.events())


def _state(db: au.Cluster) -> str:
    return next(node.state for node in db.status().nodes if node.path == NODE)


def _lose(folder: Path, aside: Path) -> None:
    """Take the node away at once. Its bytes go later: a disk that is told of each freed block makes writers wait."""
    folder.rename(aside)
    # What it is known by. A file that was moved only is still there.
    (aside / "identity").unlink()


def _until_whole(db: au.Cluster, before: int) -> tuple[float, float]:
    """Return how long the node was filled, and how long until it was whole since it was gone."""
    lost, filling = time.perf_counter(), float("nan")
    while _repaired(db) == before:
        # Not asked once it is known: a hundred statuses a second would take a good part of a core.
        if filling != filling and _state(db) == "repairing":
            filling = time.perf_counter()
        if time.perf_counter() - lost > LIMIT_S:
            raise TimeoutError(f"expected {NODE} whole within {LIMIT_S:.0f} s, got it {_state(db)}")
        time.sleep(TURN_S)
    done = time.perf_counter()
    return done - (lost if filling != filling else filling), done - lost


def _commits_until(stop: threading.Event, ours: Ours) -> Sample:
    """Commit at the same rate until told to stop, in slots that are put together."""
    latencies: list[int] = []
    step, begin = ours.committer(0, 1), time.perf_counter()
    while not stop.is_set():
        latencies += paced_ns(step, COMMITS_PER_S, 0.1)
    return Sample.of(latencies, time.perf_counter() - begin)


def _while_it_is_repaired(ours: Ours, folder: Path, aside: Path) -> tuple[tuple[float, float], Sample]:
    stop, beside, before = threading.Event(), list[Sample](), _repaired(ours.db)
    thread = threading.Thread(target=lambda: beside.append(_commits_until(stop, ours)))
    thread.start()
    try:
        _lose(folder, aside)
        taken = _until_whole(ours.db, before)
    finally:
        stop.set()
        thread.join()
    shutil.rmtree(aside)
    return taken, beside[0]


def _round(cluster: Path, bytes_per_s: int) -> tuple[float, float, float, float, float]:
    """Return MB/s of the repair and of `cp`, the p99 of commits beside the repair and quiet, seconds until whole."""
    moved_mb = _bytes(cluster / NODE) / 1e6
    copied_s = _copy(cluster / NODE, cluster.parent / "copied")
    with closing(Ours(cluster, rows=0)) as ours:
        quiet = p99_us(paced_ns(ours.committer(0, 1), COMMITS_PER_S, QUIET_S))
    with closing(Ours(cluster, rows=0, repair_bytes_per_s=bytes_per_s)) as ours:
        (filled_s, whole_s), beside = _while_it_is_repaired(ours, cluster / NODE, cluster.parent / "lost")
    return moved_mb / filled_s, moved_mb / copied_s, beside.p99_us, quiet, whole_s


def run(context: Context) -> Iterator[Row]:
    """Lose the node once a round and limit, with commits quiet before and going on meanwhile."""
    cluster, size = context.folder / "ours", min(LARGE_GB, context.volume_gb)
    fill(cluster, int(size * 1e9))
    Ours(cluster).close()
    for limit, bytes_per_s in LIMITS.items():
        rounds = [_round(cluster, bytes_per_s) for _ in range(context.rounds)]
        speeds, copies, busy, quiet, whole = zip(*rounds, strict=True)
        what, ratio = f"re-protection of a node of {size:g} GB, {limit}", paired_ratio(speeds, copies)
        note = f"{median(whole):.1f} s from the loss to whole, a second of it waited"
        yield Row(
            "reprotect", what, median(speeds), "MB/s", "cp and sync", median(copies), ratio, Budget(">=", 0.5), note
        )
        what, ratio = f"commit p99 at {COMMITS_PER_S:,}/s during re-protection, {limit}", paired_ratio(busy, quiet)
        yield Row("reprotect", what, median(busy), "us", "quiet", median(quiet), ratio, Budget("<=", 2))
