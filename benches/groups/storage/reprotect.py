"""A node's directory is removed: how fast its copies are back, beside `cp` on its disk, and what commits notice."""

from __future__ import annotations

import re
import shutil
import subprocess
import time
from contextlib import closing
from typing import TYPE_CHECKING

import aurora_engine as au
from benches.groups.transactions.busy import p99_us, paced_ns
from benches.measure import median, paired_row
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
SETTINGS: list[tuple[str, dict[str, int], Budget | None]] = [
    ("default rate", {}, Budget(">=", 0.5)),
    ("limited to 64 MiB/s", {"repair_bytes_per_s": 64 << 20}, None),
]
"""Options of the cluster, and the budget of the speed: one that is held back has none."""
QUIET_S = 3.0
LIMIT_S = 600.0
WAITED_S = 1.0
"""A lost node may come back for so long: nothing is done, and commits count for neither side."""
SLOT_S = 0.2
FILLED = re.compile(r"rebuilt with \d+ bytes in (?P<seconds>[\d.]+) s")


def _bytes(folder: Path) -> int:
    return sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())


def _copy(source: Path, target: Path) -> float:
    """Return how long the disk takes to copy a node's directory, until it is as durable as a repair."""
    shutil.rmtree(target, ignore_errors=True)
    _read(source)
    subprocess.run(["sync", "--file-system", source], check=True)
    begin = time.perf_counter()
    subprocess.run(["cp", "-r", source, target], check=True)
    subprocess.run(["sync", "--file-system", target], check=True)
    return time.perf_counter() - begin


def _read(folder: Path) -> None:
    """Have the files in the page cache, for `cp` and the repair alike: what is compared is how fast they write."""
    for path in folder.rglob("blob-*"):
        with path.open("rb", buffering=0) as file:
            while file.read(1 << 20):
                pass


def _repairs(db: au.Cluster) -> list[au.Event]:
    return [event for event in db.events() if event.what == "node repaired"]


def _lose(folder: Path, aside: Path) -> None:
    """Take the node away at once. Its bytes go later: a disk that is told of each freed block makes writers wait."""
    folder.rename(aside)
    # What it is known by. A file that was moved only is still there.
    (aside / "identity").unlink()


def _filled_s(repair: au.Event) -> float:
    filled = FILLED.search(repair.detail or "")
    if filled is None:
        raise AssertionError(f"expected how long the node was filled, got {repair}")
    return float(filled["seconds"])


def _while_it_is_repaired(ours: Ours, folder: Path, aside: Path) -> tuple[float, float, list[int]]:
    """Lose a node and commit; return seconds of filling, seconds until whole, and the latencies beside the repair.

    This thread looks for the end itself, between two commits. Another one would hold the interpreter's lock while it
    looks, for longer than a commit takes: the p99 would be that of looking.
    """
    commit, before = ours.committer(0, 1), len(_repairs(ours.db))
    begun, latencies = list[float](), list[int]()

    def step(n: int) -> None:
        begun.append(time.time())
        commit(n)

    _lose(folder, aside)
    lost = time.time()
    while not (done := _repairs(ours.db)[before:]):
        if time.time() - lost > LIMIT_S:
            raise TimeoutError(f"expected {NODE} whole within {LIMIT_S:.0f} s, got {ours.db.status()}")
        latencies += paced_ns(step, COMMITS_PER_S, SLOT_S)
    shutil.rmtree(aside)
    whole = done[0].time.timestamp()
    beside = [ns for at, ns in zip(begun, latencies, strict=True) if lost + WAITED_S <= at <= whole]
    return _filled_s(done[0]), whole - lost, beside


def _round(cluster: Path, options: dict[str, int]) -> tuple[float, float, float, float, float]:
    """Return MB/s of the repair and of `cp`, the p99 of commits beside the repair and quiet, seconds until whole."""
    moved_mb = _bytes(cluster / NODE) / 1e6
    copied_s = _copy(cluster / NODE, cluster.parent / "copied")
    _read(cluster)
    with closing(Ours(cluster, rows=0, **options)) as ours:
        quiet = paced_ns(ours.committer(0, 1), COMMITS_PER_S, QUIET_S)
        filled_s, whole_s, beside = _while_it_is_repaired(ours, cluster / NODE, cluster.parent / "lost")
    return moved_mb / filled_s, moved_mb / copied_s, p99_us(beside), p99_us(quiet), whole_s


def run(context: Context) -> Iterator[Row]:
    """Lose the node once a round and limit, with commits quiet before and going on meanwhile."""
    cluster, size = context.folder / "ours", min(LARGE_GB, context.volume_gb)
    fill(cluster, int(size * 1e9))
    Ours(cluster).close()
    for limit, options, budget in SETTINGS:
        rounds = [_round(cluster, options) for _ in range(context.rounds)]
        speeds, copies, busy, quiet, whole = zip(*rounds, strict=True)
        what = f"rebuild of a {size:g} GB node, {limit}"
        note = f"{median(whole):.1f} s from the loss to full redundancy, including the 1 s grace period"
        yield paired_row("reprotect", what, "MB/s", speeds, ("cp and sync", copies, budget), note)
        what = f"commit p99 at {COMMITS_PER_S:,}/s during a rebuild, {limit}"
        yield paired_row("reprotect", what, "us", busy, ("idle", quiet, Budget("<=", 2)))
