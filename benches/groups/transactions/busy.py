"""How long one-row commits take, 2,000 a second, while compaction, parallel queries or both run beside them.

What is compacted was written beforehand, so that compaction works all the time and nothing else does. A thread that
writes many rows meanwhile is measured apart: commits wait for it at the interpreter's lock and in the commit section.
"""

from __future__ import annotations

import random
import threading
import time
from contextlib import closing, contextmanager, nullcontext
from typing import TYPE_CHECKING

import aurora_engine as au
from benches.measure import Sample, fresh, in_background, paired_row
from benches.mode import open_cluster
from benches.ours import Ours
from benches.report import Budget, Row
from benches.tpch import KEYS, generate, pricing
from benches.volumes import Note, batches

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from benches.groups import Context

COMMITS_PER_S = 2_000
MANY = 1_000
MANIES_PER_S = 20
"""Calls of a thousand changed rows each."""
CHURN = f"{MANIES_PER_S} commits/s of {MANY:,} rows each"
WIDE_ROWS = 200_000
BACKLOG_ROWS = 15_000
"""Of a kilobyte each: some seconds of compaction at six nodes."""
SLOT_S = 2.0
SLICE_S = 0.5
BEGINS_WITHIN_S = 30
CACHE_BYTES = 512 << 20
SHARE = 0.2
"""Of the scale of the other groups: a query that takes some tenths of a second."""


class Wide(au.Row, key="id"):
    """A row that is changed a thousand at a time."""

    id: int
    text: str
    number: float


def paced_ns(step: Callable[[int], object], per_s: float, seconds: float) -> list[int]:
    """Call `step` so many times a second; a call that is late is not waited for, and its lateness is not counted."""
    clock, latencies = time.perf_counter, []
    begin, first = clock(), fresh()
    for n in range(int(per_s * seconds)):
        ahead = begin + n / per_s - clock()
        if ahead > 0:
            time.sleep(ahead)
        before = clock()
        step(first + n)
        latencies.append(int((clock() - before) * 1e9))
    return latencies


def p99_us(latencies_ns: list[int]) -> float:
    """Return what one call in a hundred takes at least."""
    return Sample.of(latencies_ns, 1).p99_us


@contextmanager
def looping(step: Callable[[], object]) -> Iterator[None]:
    """Run `step` again and again in a thread; what it raises is raised at the end."""
    errors = []

    def work(_index: int, stop: threading.Event) -> None:
        try:
            while not stop.is_set():
                step()
        except BaseException as error:  # noqa: BLE001 - raised again by the caller's thread
            errors.append(error)

    with in_background(work, 1):
        yield
    if errors:
        raise errors[0]


def _leave_backlog(path: Path) -> None:
    """Write rows while the background may flush them, and compact next to nothing."""
    with open_cluster(path, background_bytes_per_s=1 << 20) as db:
        notes = db.create_table("notes", Note, exist_ok=True)
        for batch in batches(BACKLOG_ROWS, seed=fresh()):
            db.upsert_many(notes, batch)


def _while_it_compacts(ours: Ours) -> list[int]:
    """Commit until the backlog is gone; return the latencies of the slices in which compaction got on."""
    busy, compacted, deadline = list[int](), 0, time.monotonic() + BEGINS_WITHIN_S
    while True:
        latencies = paced_ns(ours.committer(0, 1), COMMITS_PER_S, SLICE_S)
        before, compacted = compacted, ours.db.status().background.compacted_bytes
        if compacted > before:
            busy += latencies
        elif busy:
            return busy
        elif time.monotonic() > deadline:
            raise TimeoutError(f"expected compaction within {BEGINS_WITHIN_S} s, got none")


def _round(path: Path, seconds: float) -> dict[str, tuple[float, float]]:
    """Return the p99 beside each kind of work, and the quiet one next to it."""
    found = {}
    for with_query in (False, True):
        _leave_backlog(path)
        with closing(Ours(path, rows=0, cache_bytes=CACHE_BYTES)) as ours:
            query = pricing(ours.db.scan(ours.db.table("lines"))).to_arrow
            with looping(query) if with_query else nullcontext():
                compacting = p99_us(_while_it_compacts(ours))
            quiet = p99_us(paced_ns(ours.committer(0, 1), COMMITS_PER_S, seconds))
            with looping(query if with_query else _churn(ours.db)):
                beside = p99_us(paced_ns(ours.committer(0, 1), COMMITS_PER_S, seconds))
        found["compaction and Q1" if with_query else "compaction"] = compacting, quiet
        found["Q1" if with_query else CHURN] = beside, quiet
    return found


def _churn(db: au.Cluster) -> Callable[[], None]:
    wide, dice = db.table("wide", Wide), random.Random(fresh())

    def churn() -> None:
        began = time.perf_counter()
        keys = dice.sample(range(WIDE_ROWS), MANY)
        db.upsert_many(wide, [Wide(key, f"text {key}", dice.random()) for key in keys])
        time.sleep(max(0.0, began + 1 / MANIES_PER_S - time.perf_counter()))

    return churn


def run(context: Context) -> Iterator[Row]:
    """Take turns between busy and quiet slots."""
    data, path = generate("lineitem", context.folder, context.scale * SHARE), context.folder / "ours"
    with closing(Ours(path)) as ours:
        db = ours.db
        db.load(db.create_table("lines", data, key=KEYS["lineitem"]), data, show_progress=False)
        rows = (Wide(i, f"text {i}", i / 3) for i in range(WIDE_ROWS))
        db.load(db.create_table("wide", Wide), rows, show_progress=False)
    rounds = [_round(path, max(context.seconds, SLOT_S)) for _ in range(context.rounds)]
    for what in ("compaction", "Q1", "compaction and Q1", CHURN):
        busy, quiet = zip(*(found[what] for found in rounds), strict=True)
        idle = "idle", quiet, None if what == CHURN else Budget("<=", 3)
        yield paired_row("busy", f"commit p99 at {COMMITS_PER_S:,}/s during {what}", "us", busy, idle)
