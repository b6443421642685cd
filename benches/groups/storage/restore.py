"""Restores of a small and of a large backup, until the first query and until complete: beside `cp`, and PostgreSQL.

A cluster has six copies of its data. So that a disk need not have room for two clusters, nothing is there longer than
it is needed: 5 GB take 45 GB, of which 30 are the restored cluster, and 5 what `cp` has copied of it.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
import time
from contextlib import nullcontext
from typing import TYPE_CHECKING

import aurora_engine as au
from benches.measure import median, paired_ratio, paired_row
from benches.peers.basebackup import Notes
from benches.peers.sysbench import Missing
from benches.report import Budget, Row
from benches.volumes import Note, fill

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from benches.groups import Context

SMALL_BYTES = 1_000_000
LARGE_GB = 5.0
"""Of the large backup, unless a smaller volume is asked for."""


def _back_up(source: Path, place: Path, data_bytes: int) -> None:
    fill(source, data_bytes)
    with au.open(source, backup=place, backup_bytes_per_s=1 << 30) as db:
        db.backup.base(timeout=1_200)


def _restore(place: Path, target: Path) -> tuple[float, float]:
    """Return how long until the first row is read, and until everything is there."""
    begin = time.perf_counter()
    with au.restore(place, target, progress=False) as db:
        if db.get(db.table("notes", Note), 0) is None:
            raise RuntimeError("expected row 0, got none")
        first = time.perf_counter() - begin
        db.wait(progress=False)
        return first, time.perf_counter() - begin


def _sync(path: Path) -> None:
    subprocess.run(["sync", "--file-system", path], check=True)


def _copy(source: Path, target: Path) -> float:
    """Copy all of a cluster as `cp` does, until it is on the disk as a restore is; return how long that took.

    It goes node by node, and each copy is removed before the next one is made. Neither that nor waiting for it counts.
    """
    taken = 0.0
    for top in sorted(source.iterdir()):
        for part in sorted(top.iterdir()) if top.is_dir() else [top]:
            target.mkdir()
            _sync(target)
            begin = time.perf_counter()
            subprocess.run(["cp", "-r", part, target], check=True)
            _sync(target)
            taken += time.perf_counter() - begin
            shutil.rmtree(target)
    return taken


def _peer(context: Context, data_bytes: int) -> Notes | None:
    """Return PostgreSQL with the same rows; none where it is not installed, which is said."""
    try:
        context.folder.chmod(0o755)
        folder = context.folder / "postgres"
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(mode=0o755)
        return Notes(folder, data_bytes)
    except Missing as missing:
        print(f"restore: PostgreSQL is left out: {missing}", file=sys.stderr)
        return None


def _rows(context: Context, name: str, data_bytes: int, *, beside_cp: bool) -> Iterator[Row]:
    source, place = context.folder / f"source-{name}", context.folder / f"objects-{name}"
    restored, copied = context.folder / f"restored-{name}", context.folder / f"copied-{name}"
    _back_up(source, place, data_bytes)
    shutil.rmtree(source)
    ours: list[tuple[float, float]] = []
    theirs: list[tuple[float, float]] = []
    copies: list[float] = []
    with _peer(context, data_bytes) or nullcontext() as peer:
        for _ in range(max(1, min(3, context.rounds))):
            ours.append(_restore(place, restored))
            if beside_cp:
                copies.append(_copy(restored, copied))
            shutil.rmtree(restored)
            if peer is not None:
                theirs.append(peer.restore())
    read = au.explain_restore(place).bytes
    note = f"{read / 1e6:,.0f} MB read, six copies written"
    first, complete = ([taken[at] for taken in ours] for at in (0, 1))
    for at, what, mine in ((0, "to the first read", first), (1, "to completion", complete)):
        base = [taken[at] for taken in theirs]
        peers = ("pg_basebackup and recovery", median(base), paired_ratio(mine, base)) if base else ("", None, None)
        yield Row("restore", f"restore of {name}, {what}", median(mine), "s", *peers, note=note)
    if beside_cp:
        what = f"restore of {name}, to completion"
        yield paired_row("restore", what, "s", complete, ("cp and sync", copies, Budget("<=", 1.5)))


def run(context: Context) -> Iterator[Row]:
    """Restore both; the time to the first row shows what depends on the size."""
    yield from _rows(context, "1 MB", SMALL_BYTES, beside_cp=False)
    size = min(LARGE_GB, context.volume_gb)
    yield from _rows(context, f"{size:g} GB", int(size * 1e9), beside_cp=True)
