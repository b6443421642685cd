"""Commits/s with one availability zone down, beside a healthy cluster in the same run."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from benches.measure import interleave, paired_row, rates_of, run_threads
from benches.ours import Ours
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context

THREADS = 16


def run(context: Context) -> Iterator[Row]:
    """Take az3 down under a running cluster. Were its directories removed, they would be back within seconds."""
    healthy, wounded = Ours(context.folder / "healthy"), Ours(context.folder / "wounded")
    try:
        wounded.db.faults.az_down("az3")
        slots = {
            name: partial(run_threads, [ours.committer(i, THREADS) for i in range(THREADS)], context.seconds)
            for name, ours in (("healthy", healthy), ("wounded", wounded))
        }
        results = interleave(slots, 2 * context.rounds)
        down = [node.az for node in wounded.db.status().nodes if node.state != "healthy"]
        if down != ["az3", "az3"]:
            raise AssertionError(f"expected az3 down to the end, got {wounded.db.status()}")
    finally:
        healthy.close()
        wounded.close()
    rates = rates_of(results)
    what = f"commits, {THREADS} threads, one zone down"
    yield paired_row("az_lost", what, "/s", rates["wounded"], ("all zones up", rates["healthy"], Budget(">=", 0.9)))
