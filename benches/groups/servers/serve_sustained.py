"""Whether `aurora-engine serve` keeps its rate under TPC-C, and whether its memory and disk space level off."""

from __future__ import annotations

import datetime as dt
import time
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

import aurora_engine as au
from benches.peers.go_tpc import WAREHOUSES, Tpcc
from benches.peers.servers import our_server, resident_kb
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from benches.groups import Context

GROUP = "serve_sustained"
TURNS_PER_STAGE = 500
"""A stage lasts 5 minutes with the default `--seconds`."""
STAGES = 4
"""The stages with the default backtrack window, which no version leaves during the run."""
SHORT_WINDOW_STAGES = 2
WINDOWS_PER_STAGE = 5


@dataclass(frozen=True)
class Reading:
    """The server's state at the end of a stage."""

    minutes: float
    orders: int
    memory_mb: float
    disk_mb: float
    tables_mb: float

    def rate_since(self, earlier: Reading) -> float:
        """Return the new orders per minute."""
        return (self.orders - earlier.orders) / (self.minutes - earlier.minutes)


def _disk_mb(folder: Path) -> float:
    """Return the space of the files. One with several hard links counts once."""
    blocks = {}
    for path in folder.rglob("*"):
        with suppress(FileNotFoundError):
            found = path.stat()
            blocks[found.st_ino] = found.st_blocks
    return sum(blocks.values()) * 512 / 1e6


def _readings(context: Context, stage_s: float) -> list[Reading]:
    """Return the state at the start, and after each stage of one uninterrupted run."""
    folder = context.folder / "ours"
    with our_server(folder) as (url, pid), ThreadPoolExecutor(1) as pool:
        tpcc = Tpcc(url, context.scaled(WAREHOUSES))
        tpcc.prepare()

        def read() -> Reading:
            sizes_mb = resident_kb(pid) / 1e3, _disk_mb(folder), tpcc.table_bytes() / 1e6
            return Reading(time.monotonic() / 60, tpcc.orders(), *sizes_mb)

        readings = [read()]
        stages = STAGES + SHORT_WINDOW_STAGES
        clients: Future[float] = pool.submit(tpcc.rate, stages * stage_s)
        for stage in range(stages):
            if stage == STAGES:
                with au.open(folder, shared=True) as db:
                    db.set_backtrack_window(dt.timedelta(seconds=stage_s / WINDOWS_PER_STAGE))
            if wait([clients], stage_s).done:
                clients.result()
            readings.append(read())
        clients.result()
        tpcc.check()
    return readings


def _row(what: str, unit: str, later: float, earlier: tuple[str, float], budget: Budget | None = None) -> Row:
    name, figure = earlier
    return Row(GROUP, what, later, unit, name, figure, later / figure, budget)


def run(context: Context) -> Iterator[Row]:
    """Run TPC-C for 20 minutes, and then for 10 more with a short backtrack window."""
    stage_s = TURNS_PER_STAGE * context.seconds
    readings = _readings(context, stage_s)
    start, first, half = readings[0], readings[1], readings[STAGES // 2]
    before_last, last = readings[STAGES - 1 : STAGES + 1]
    stage, whole = f"{stage_s / 60:.3g}", f"{STAGES * stage_s / 60:.3g}"

    what = f"TPC-C new orders in the last {stage} of {whole} minutes"
    peer = f"the first {stage}", first.rate_since(start)
    yield _row(what, "/min", last.rate_since(before_last), peer, Budget(">=", 0.85))
    peer = "after half that time", half.memory_mb
    yield _row(f"memory after {whole} minutes", "MB", last.memory_mb, peer, Budget("<=", 1.25))
    # The tables grow with each order, so the space levels off only if old versions go at least as fast.
    before_end, end = readings[-2:]
    more = f"{SHORT_WINDOW_STAGES * stage_s / 60:.3g} more minutes with a short backtrack window"
    yield _row(f"disk space after {more}", "MB", end.disk_mb, ("before them", last.disk_mb), Budget("<=", 1))
    # Shortening the window frees much space once. Only the last stage shows whether the space then stays level.
    yield _row(f"disk space after {more}", "MB", end.disk_mb, (f"{stage} minutes earlier", before_end.disk_mb))
    # Old versions have levelled off if the space grows no faster than the tables.
    peer = f"{stage} minutes earlier", before_end.disk_mb / before_end.tables_mb * 1e3
    yield _row(f"disk space for each GB of tables after {more}", "MB", end.disk_mb / end.tables_mb * 1e3, peer)
    peer = f"the last {stage} before them", last.rate_since(before_last)
    yield _row(f"TPC-C new orders in the last {stage} of {more}", "/min", end.rate_since(before_end), peer)
