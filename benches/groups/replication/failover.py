"""Failover as a client sees it: the longest gap between two commits that succeeded, under load from several threads."""

from __future__ import annotations

import datetime as dt
import threading
import time
from contextlib import closing
from functools import partial
from itertools import pairwise
from typing import TYPE_CHECKING

import aurora_engine as au
from aurora_engine.exceptions import CommitUnknown
from benches.measure import in_background, median
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from benches.groups import Context

THREADS = 4
ROWS = 2_000
SETTLE_S = 0.25
MS = 1e3
DETECTION = dt.timedelta(milliseconds=10)
"""The shortest there is: the volume recovers while a crash is being detected, so a long one would hide that work."""


class Cell(au.Row, key="id"):
    """A row that is updated over and over."""

    id: int
    value: int


def _load(db: au.Cluster, table: au.Table[Cell], during: Callable[[], None]) -> tuple[list[float], int]:
    """When commits of all threads succeeded, while `during` runs; and how many were tried again."""
    times, retried = [[] for _ in range(THREADS)], [0] * THREADS  # type: ignore[var-annotated]
    errors: list[BaseException] = []

    def work(thread: int, stop: threading.Event) -> None:
        n = thread
        while not stop.is_set():
            n += THREADS
            try:
                with db.transaction() as tx:
                    tx.update(table, n % ROWS, value=n)
            except (au.Retryable, CommitUnknown):
                retried[thread] += 1
                continue
            except BaseException as error:  # noqa: BLE001 - raised again below
                errors.append(error)
                return
            times[thread].append(time.perf_counter())

    with in_background(work, THREADS):
        time.sleep(SETTLE_S)
        during()
        time.sleep(SETTLE_S)
    if errors:
        raise errors[0]
    return sorted(at for each in times for at in each), sum(retried)


def _size(groups: int) -> str:
    return f"{groups} protection group{'s' if groups > 1 else ''}"


def _gap_ms(times: list[float]) -> float:
    return max(b - a for a, b in pairwise(times)) * MS


def _volume(path: Path, groups: int) -> tuple[au.Cluster, au.Table[Cell]]:
    """A volume of so many protection groups and more, with two replicas that have read every row."""
    small = 1 << 20
    db = au.open(path, replicas=2, detection=DETECTION, segment_bytes=small if groups > 1 else None)
    table = db.create_table("cells", Cell)
    with db.transaction() as tx:
        for n in range(ROWS):
            tx.insert(table, Cell(n, 0))
    if groups > 1:
        fill = db.create_table("fill", Text)
        body, n = "x" * 30_000, 0
        while db.status().segments < groups:
            with db.transaction() as tx:
                for _ in range(100):
                    tx.insert(fill, Text(n, body))
                    n += 1
    for name in db.instances[1:]:
        db.instance(name).get_many(table, range(ROWS), after=db.vdl)
    return db, table


class Text(au.Row, key="id"):
    """A row that takes a page."""

    id: int
    body: str


def _first_reads_ms(db: au.Cluster, table: au.Table[Cell]) -> float:
    """How long reading every row takes."""
    begin = time.perf_counter()
    db.get_many(table, range(ROWS))
    return (time.perf_counter() - begin) * MS


def _fail_over(db: au.Cluster, force: bool, inside: list[float]) -> None:
    inside.append(db.failover(force=force).gap_s)


def _crash(db: au.Cluster) -> None:
    """Crash the writer, and wait until the next one is there: a gap that has no end would not be seen."""
    db.faults.crash_writer()
    with db.transaction():
        pass


def _crash_gap_ms(db: au.Cluster, table: au.Table[Cell]) -> float:
    """Return the longest gap around a crash of the writer, with the time to detect it."""
    return _gap_ms(_load(db, table, partial(_crash, db))[0])


def _crashes(db: au.Cluster, table: au.Table[Cell], groups: int, limit: float, rounds: int) -> Row:
    """Measure crashes: commits in flight are cut off, and the volume goes on in a new epoch."""
    gaps, detection = [_crash_gap_ms(db, table) for _ in range(rounds)], DETECTION.total_seconds() * MS
    recoveries = [(event.took_s or 0) * MS for event in db.events() if event.what == "writer crashed"]
    what = f"writer crash, {_size(groups)}: longest gap between commits, minus detection time"
    note = (
        f"{median(gaps):.1f} ms with the {detection:.0f} ms of detection, worst {max(gaps):.1f} ms;"
        f" the new epoch took {median(recoveries):.1f} ms, concurrently with detection"
    )
    return Row("failover", what, median(gaps) - detection, "ms", budget=Budget("<=", limit, "ours"), note=note)


def run(context: Context) -> Iterator[Row]:
    """Planned, forced, after a crash, and none at all for comparison, at 1 and at 100 protection groups."""
    for groups, limit in ((1, 20.0), (100, 100.0)):
        db, table = _volume(context.folder / str(groups), groups)
        with closing(db):
            quiet = median([_gap_ms(_load(db, table, lambda: time.sleep(0.1))[0]) for _ in range(context.rounds)])
            for kind, force in (("planned", False), ("forced", True)):
                gaps, retried, inside = [], 0, list[float]()
                fail_over = partial(_fail_over, db, force, inside)
                for _ in range(context.rounds):
                    times, tried = _load(db, table, fail_over)
                    gaps.append(_gap_ms(times))
                    retried += tried
                what = f"{kind} failover, {_size(groups)}: longest gap between commits"
                note = (
                    f"{quiet:.1f} ms without a failover; writes blocked for {median(inside) * MS:.2f} ms; worst gap"
                    f" {max(gaps):.1f} ms; {retried} transactions were retried; {db.status().segments} groups"
                )
                yield Row("failover", what, median(gaps), "ms", budget=Budget("<=", limit, "ours"), note=note)
            yield _crashes(db, table, groups, limit, context.rounds)
            for name in db.instances[1:]:  # Those that crashed began again with empty caches.
                db.instance(name).get_many(table, range(ROWS), after=db.vdl)
            db.failover()
            warm = _first_reads_ms(db, table)
            while len(db.instances) > 1:
                db.remove_replica(db.instances[-1])
            db.failover(force=True)
            cold = _first_reads_ms(db, table)
            note = f"{warm:.1f} ms at a promoted replica, {cold:.1f} ms at a restarted writer"
            what = f"first read of {ROWS:,} rows after a failover, {_size(groups)}"
            yield Row("failover", what, warm, "ms", "cold cache", cold, warm / cold, note=note)
