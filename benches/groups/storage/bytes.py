"""Bytes that small updates cost per copy, and bytes that a volume stores: six full copies, or three and three tails."""

from __future__ import annotations

import asyncio
import time
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING

from benches.groups.transactions.commit_async import IN_FLIGHT
from benches.measure import median
from benches.ours import Ours
from benches.report import Budget, Row
from benches.volumes import fill

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from aurora_engine import Status
    from benches.groups import Context

ROWS = 100_000
COPIES = 6
SLICES = 9
"""Of the two short runs: a flush comes now and then, and spoils the slice that it falls into."""
LONE_UPDATES = 500
LOG_UPDATES = 5_000
FULL_UPDATES = 10_000_000
STORED_BYTES = 200_000_000
STORED_UPDATES = 1_000_000
SETTLE_S = 60


async def _update(ours: Ours, updates: int, first: int) -> None:
    """Commit so many one-row updates, each a transaction, 1,000 of them in flight."""
    each = updates // IN_FLIGHT

    async def work(task: int) -> None:
        commit = ours.async_committer(task, IN_FLIGHT, ROWS)
        for n in range(first, first + each):
            await commit(n)

    await asyncio.gather(*(work(task) for task in range(IN_FLIGHT)))


def _written_bytes() -> int:
    """Return what this process has given to write(2): `write_bytes` would count whole folios of the page cache."""
    fields = dict(line.split(": ") for line in Path("/proc/self/io").read_text().splitlines())
    return int(fields["wchar"])


def _layer_bytes(status: Status) -> int:
    return status.background.flushed_bytes + status.background.compacted_bytes


def _log_bytes(ours: Ours, updates: int, work: Callable[[Ours, int], None]) -> float:
    """Return the bytes that an update adds to each copy's log, by the slices in which none went into layers."""
    added = []
    for number in range(SLICES):
        before = ours.db.status()
        work(ours, number)
        after = ours.db.status()
        if after.background.flushed_bytes == before.background.flushed_bytes and after.log_bytes > before.log_bytes:
            added.append((after.log_bytes - before.log_bytes) / COPIES / updates)
    return median(added) if added else float("nan")


def _one_at_a_time(ours: Ours, number: int) -> None:
    commit = ours.committer(0, 1)
    for n in range(1, LONE_UPDATES + 1):
        commit(number * LONE_UPDATES + n)


def _in_flight(ours: Ours, number: int) -> None:
    asyncio.run(_update(ours, LOG_UPDATES, number * LOG_UPDATES // IN_FLIGHT))


def _stored(folder: Path, updates: int, *, tails: bool) -> int:
    """Return the bytes of all layers and blobs once a load and updates have settled."""
    fill(folder, STORED_BYTES, tails=tails)
    with closing(Ours(folder, rows=ROWS)) as ours:
        asyncio.run(_update(ours, updates, 0))
        stored, end = -1, time.monotonic() + SETTLE_S
        while time.monotonic() < end:
            now = sum(node.bytes for node in ours.db.status().nodes)
            if now == stored:
                break
            stored = now
            time.sleep(2)
        return stored


def _stored_rows(context: Context) -> Iterator[Row]:
    updates = min(context.updates, STORED_UPDATES)
    six = _stored(context.folder / "six", updates, tails=False)
    half = _stored(context.folder / "tails", updates, tails=True)
    note = f"after a load of {STORED_BYTES / 1e6:,.0f} MB and {updates:,} small updates"
    what = "disk space with three log-only copies"
    yield Row("bytes", what, half / 1e6, "MB", "six full copies", six / 1e6, half / six, note=note)


def run(context: Context) -> Iterator[Row]:
    """Count two short runs that stay in the log, then a long one that is flushed and compacted meanwhile."""
    with closing(Ours(context.folder, rows=ROWS)) as ours:
        lone = _log_bytes(ours, LONE_UPDATES, _one_at_a_time)
        grouped = _log_bytes(ours, LOG_UPDATES, _in_flight)
        layers, written = ours.db.status(), _written_bytes()
        asyncio.run(_update(ours, context.updates, SLICES * LOG_UPDATES // IN_FLIGHT))
        end, written = ours.db.status(), _written_bytes() - written
    budget = Budget("<=", 120, "ours")
    yield Row("bytes", "WAL per small update and copy, one commit at a time", lone, "B", budget=budget)
    yield Row("bytes", f"WAL per small update and copy, {IN_FLIGHT:,} in flight", grouped, "B", budget=budget)
    # What is still in the log at the end has not reached the layers: it is not among the updates they are divided by.
    flushed = context.updates - end.log_bytes / COPIES / grouped
    in_layers = _layer_bytes(end) - _layer_bytes(layers)
    everything = grouped + in_layers / COPIES / flushed if in_layers and flushed > 0 else float("nan")
    note = (
        f"{context.updates:,} of {FULL_UPDATES:,} updates of {ROWS:,} rows, one a transaction; "
        f"including padding and rewritten stripes, {written / COPIES / context.updates:,.0f} B were written"
    )
    what = "WAL and layer files per small update and copy"
    yield Row("bytes", what, everything, "B", budget=Budget("<=", 400, "ours"), note=note)
    yield from _stored_rows(context)
