"""Durable commits of one row from one thread, against the bare probe and SQLite."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from benches.measure import interleave, paired_row, rates_of, run_one
from benches.ours import Ours, SharedWal
from benches.peers.probe_peer import ProbePeer
from benches.peers.sqlite_peer import SqlitePeer
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context


def run(context: Context) -> Iterator[Row]:
    """Compare latency with the probe and rate with SQLite."""
    engines = [
        Ours(context.folder / "ours"),
        ProbePeer(context.folder),
        SqlitePeer(context.folder),
        SharedWal(context.folder / "shared"),
    ]
    try:
        steps = {engine.name: engine.committer(0, 1) for engine in engines}
        slots = {name: partial(run_one, step, context.seconds) for name, step in steps.items()}
        results = interleave(slots, context.rounds)
    finally:
        for engine in engines:
            engine.close()
    ours, probe = results[Ours.name], results[ProbePeer.name]
    for what, field, budget in (
        ("median", "p50_us", Budget("<=", 1.25)),
        ("p99", "p99_us", Budget("<=", 2.0)),
    ):
        a, b = ([getattr(sample, field) for sample in samples] for samples in (ours, probe))
        yield paired_row("commit1", f"commit latency, 1 thread, {what}", "us", a, (ProbePeer.name, b, budget))
    what, rates = "durable commits, 1 thread", rates_of(results)
    for name, floor in ((SqlitePeer.name, 0.9), (SharedWal.name, 0.67)):
        yield paired_row("commit1", what, "/s", rates[Ours.name], (name, rates[name], Budget(">=", floor)))
