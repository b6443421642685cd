"""Durable commits of one row from one thread, against bare writes and SQLite."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from benches.measure import interleave, paired_row, rates_of, run_one
from benches.ours import Ours, SharedWal
from benches.peers.bare_wals import BareWals, BareWalsOneFlush
from benches.peers.probe_peer import ProbePeer
from benches.peers.sqlite_peer import SqlitePeer
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context


def run(context: Context) -> Iterator[Row]:
    """Compare latency with bare writes, and rate with SQLite."""
    engines = [
        Ours(context.folder / "ours"),
        BareWals(context.folder / "bare"),
        BareWalsOneFlush(context.folder / "one-flush"),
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
    for what, field, name, budget in (
        ("median", "p50_us", BareWals.name, Budget("<=", 1.15)),
        ("median", "p50_us", BareWalsOneFlush.name, Budget("<=", 1.15)),
        ("median", "p50_us", ProbePeer.name, Budget("<=", 1.25)),
        ("p99", "p99_us", ProbePeer.name, Budget("<=", 2.0)),
    ):
        a, b = ([getattr(sample, field) for sample in results[each]] for each in (Ours.name, name))
        yield paired_row("commit1", f"commit latency, 1 thread, {what}", "us", a, (name, b, budget))
    what, rates = "durable commits, 1 thread", rates_of(results)
    for name, floor in ((SqlitePeer.name, None), (SharedWal.name, Budget(">=", 0.67))):
        yield paired_row("commit1", what, "/s", rates[Ours.name], (name, rates[name], floor))
