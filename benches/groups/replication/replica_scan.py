"""What reads gain from replicas: rows scanned a second by one replica, and by two and four at once.

Each replica runs Q1 over lineitem on the pages of its own cache, in a thread of its own and outside the GIL. Cores
bound it: the note says how many there are, and more replicas than cores gain nothing.
"""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

import aurora_engine as au
from benches.measure import interleave, paired_row, run_threads
from benches.report import Row
from benches.tpch import KEYS, generate, pricing

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from benches.groups import Context

REPLICAS = (1, 2, 4)
SHARE = 0.1
"""Of the scale of the other groups: four caches must hold it."""
SLOT_S = 2.0


def _scanner(db: au.Cluster, name: str, expected: object) -> Callable[[int], None]:
    """Return what one thread calls: a query at one replica, whose answer must be the writer's."""
    table, endpoint = db.table("lines"), db.instance(name)

    def step(_n: int) -> None:
        with endpoint.view() as view:
            if pricing(view.scan(table, parallel_query="off")).to_dicts() != expected:
                raise AssertionError(f"{name} answers something else than the writer")

    return step


def run(context: Context) -> Iterator[Row]:
    """Compare them in turns."""
    data = generate("lineitem", context.folder, context.scale * SHARE)
    with au.open(context.folder / "ours", cache_bytes=512 << 20, replicas=max(REPLICAS)) as db:
        lines = db.create_table("lines", data, key=KEYS["lineitem"])
        db.load(lines, data, show_progress=False)
        expected = pricing(db.scan(lines)).to_dicts()
        steps = [_scanner(db, name, expected) for name in db.instances[1:]]
        seconds = max(context.seconds, SLOT_S)
        slots = {count: (lambda count=count: run_threads(steps[:count], seconds)) for count in REPLICAS}
        results = interleave({str(count): slot for count, slot in slots.items()}, context.rounds)
    rates = {count: [sample.rate * data.height for sample in results[str(count)]] for count in REPLICAS}
    for count in REPLICAS[1:]:
        what = f"rows scanned by Q1 on {count} replicas in parallel"
        note = f"{len(os.sched_getaffinity(0))} cores; {data.height:,} rows in the cache of each replica"
        yield paired_row("replica_scan", what, "/s", rates[count], ("one replica", rates[1], None), note)
