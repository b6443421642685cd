"""What a continuous backup costs commits, what it writes, and how far behind it is under load."""

from __future__ import annotations

import threading
import time
from contextlib import closing
from functools import partial
from typing import TYPE_CHECKING

import aurora_engine as au
from benches.measure import Sample, in_background, interleave, median, paired_row, rates_of, run_threads
from benches.ours import Ours
from benches.report import Budget, Row
from benches.volumes import NOTE_BYTES, Note, batches

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context

THREADS = 16
RATE = 5_000
"""Commits per second at which the lag is asked."""
COMMITTED_BYTES = 20 << 20
ROWS_PER_COMMIT = 20
LAG_BUDGET_S = 10.0


def _measured(ours: Ours, threads: int, seconds: float) -> Sample:
    """Commit for so long, and leave nothing to be uploaded while another one is measured."""
    sample = run_threads([ours.committer(i, threads) for i in range(threads)], seconds)
    if ours.db.status().backup is not None:
        ours.db.backup_now(timeout=300)
    return sample


def _rates(context: Context) -> Iterator[Row]:
    """Compare two clusters, one of them with a backup in a directory on the same disk."""
    off = Ours(context.folder / "off")
    on = Ours(context.folder / "on", backup=context.folder / "objects")
    on.db.backup.base(timeout=300)
    try:
        for threads in (1, THREADS):
            slots = {
                "off": partial(_measured, off, threads, context.seconds),
                "on": partial(_measured, on, threads, context.seconds),
            }
            results = interleave(slots, context.rounds)
            rates = rates_of(results)
            p99 = median([sample.p99_us for sample in results["on"]])
            what = f"commits, {threads} thread{'s' if threads > 1 else ''}, with a backup"
            budget, note = Budget(">=", 0.95), f"p99 {p99:,.0f} us"
            yield paired_row("backup", what, "/s", rates["on"], ("no backup", rates["off"], budget), note)
    finally:
        off.close()
        on.close()


def _bytes(context: Context) -> Iterator[Row]:
    """Commit rows of which a quarter can be compressed away, and count what is uploaded."""
    place = context.folder / "bytes-objects"
    with au.open(context.folder / "bytes", backup=place) as db:
        notes = db.create_table("notes", Note)
        db.backup.base(timeout=300)
        before, committed = db.backup.status().uploaded_bytes, 0
        rows = (row for batch in batches(COMMITTED_BYTES // NOTE_BYTES) for row in batch.to_pylist())
        part = [Note(row["id"], row["note"]) for row in rows]
        for first in range(0, len(part), ROWS_PER_COMMIT):
            with db.transaction() as tx:
                for note in part[first : first + ROWS_PER_COMMIT]:
                    tx.insert(notes, note)
                    committed += 8 + len(note.note)
        db.backup_now(timeout=300)
        status = db.backup.status()
    note = f"{committed / 1e6:,.0f} MB of rows; stored {status.stored_bytes / committed:.2f} x"
    uploaded = (status.uploaded_bytes - before) / committed
    yield Row("backup", "bytes uploaded per committed byte", uploaded, "x", note=note)


def _paced(ours: Ours, seconds: float, lags: list[float]) -> float:
    """Commit at the rate for so long, and ask for the lag meanwhile; return the rate that was reached."""
    begin, done = time.monotonic(), [0] * THREADS

    def work(index: int, ended: threading.Event) -> None:
        commit, n = ours.committer(index, THREADS), 0
        while not ended.is_set():
            due = begin + n * THREADS / RATE
            if ended.wait(max(0.0, due - time.monotonic())):
                break
            commit(n)
            n += 1
            done[index] = n

    with in_background(work, THREADS):
        while time.monotonic() - begin < seconds:
            time.sleep(0.05)
            lags.append(ours.db.backup.status().lag_s)
    return sum(done) / (time.monotonic() - begin)


def _lag(context: Context) -> Iterator[Row]:
    """Ask for the lag under a load that goes on for longer than a round of the uploader."""
    with closing(Ours(context.folder / "lag", backup=context.folder / "lag-objects")) as ours:
        ours.db.backup.base(timeout=300)
        lags: list[float] = []
        rate = _paced(ours, max(5.0, 25 * context.seconds), lags)
    what = f"longest backup lag at {RATE:,} commits/s"
    note = f"median {median(lags):.2f} s; {rate:,.0f} commits/s were reached"
    yield Row("backup", what, max(lags), "s", budget=Budget("<=", LAG_BUDGET_S, "ours"), note=note)


def run(context: Context) -> Iterator[Row]:
    """Rates with and without, bytes, lag."""
    yield from _rates(context)
    yield from _bytes(context)
    yield from _lag(context)
