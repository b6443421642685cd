"""How long one-row commits take, 2,000 a second, while compaction, parallel queries or both run beside them."""

from __future__ import annotations

import random
import threading
import time
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING

import aurora_engine as au
from benches.measure import Sample, fresh, interleave, median, paired_ratio
from benches.ours import Ours
from benches.report import Budget, Row
from benches.tpch import KEYS, generate, pricing

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from benches.groups import Context

COMMITS_PER_S = 2_000
MANY = 1_000
MANIES_PER_S = 20
"""Calls of a thousand changed rows each: what background work is made of."""
WIDE_ROWS = 200_000
SLOT_S = 3.0
"""Flushes and compactions come in bursts; a shorter slot may see none."""
SHARE = 0.2
"""Of the scale of the other groups: a query that takes some tenths of a second."""


class Wide(au.Row, key="id"):
    """A row that is changed to keep the background busy."""

    id: int
    text: str
    number: float


def paced(step: Callable[[int], object], per_s: float, seconds: float) -> Sample:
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
    return Sample.of(latencies, clock() - begin)


@contextmanager
def looping(step: Callable[[], object]) -> Iterator[None]:
    """Run `step` again and again in a thread; what it raises is raised at the end."""
    stop, errors = threading.Event(), []

    def work() -> None:
        try:
            while not stop.is_set():
                step()
        except BaseException as error:  # noqa: BLE001 - raised again by the caller's thread
            errors.append(error)

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
    if errors:
        raise errors[0]


def run(context: Context) -> Iterator[Row]:
    """Take turns between quiet and busy slots; say how much was compacted meanwhile."""
    data = generate("lineitem", context.folder, context.scale * SHARE)
    ours = Ours(context.folder / "ours", cache_bytes=512 << 20)
    db, dice = ours.db, random.Random(1)
    try:
        lines = db.create_table("lines", data, key=KEYS["lineitem"])
        db.load(lines, data, show_progress=False)
        wide = db.create_table("wide", Wide)
        db.load(wide, (Wide(i, f"text {i}", i / 3) for i in range(WIDE_ROWS)), show_progress=False)
        commit = ours.committer(0, 1)

        def churn() -> None:
            began = time.perf_counter()
            keys = dice.sample(range(WIDE_ROWS), MANY)
            db.upsert_many(wide, [Wide(key, f"text {key}", dice.random()) for key in keys])
            time.sleep(max(0.0, began + 1 / MANIES_PER_S - time.perf_counter()))

        def query() -> None:
            pricing(db.scan(lines)).to_arrow()

        def slot(*beside: Callable[[], object]) -> Sample:
            with ExitStack() as stack:
                for step in beside:
                    stack.enter_context(looping(step))
                return paced(commit, COMMITS_PER_S, max(context.seconds, SLOT_S))

        before = db.status().background.compacted_bytes
        results = interleave(
            {
                "quiet": slot,
                "compaction": lambda: slot(churn),
                "Q1": lambda: slot(query),
                "compaction and Q1": lambda: slot(churn, query),
            },
            context.rounds,
        )
        compacted = db.status().background.compacted_bytes - before
        if db.scan(lines).agg(n=au.count()).to_dicts() != [{"n": data.height}] or db.get(wide, 0) is None:
            raise AssertionError("rows were lost")
    finally:
        ours.close()
    quiet = [sample.p99_us for sample in results.pop("quiet")]
    for what, samples in results.items():
        busy = [sample.p99_us for sample in samples]
        note = f"{compacted / 1e6:.0f} MB were compacted in all slots together" if "compaction" in what else ""
        yield Row(
            "busy", f"commit p99 at {COMMITS_PER_S:,}/s while {what} runs", median(busy), "us", "quiet",
            median(quiet), paired_ratio(busy, quiet), Budget("<=", 3), note,
        )  # fmt: skip
