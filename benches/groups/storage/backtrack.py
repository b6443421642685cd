"""Backtrack of few and of many commits, and the way forward again."""

from __future__ import annotations

import shutil
import time
from typing import TYPE_CHECKING

import aurora_engine as au
from benches.measure import median, paired_row
from benches.ours import Ours
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Iterator

    from benches.groups import Context

COMMITS = (1, 10_000, 1_000_000)


class Counter(au.Row, key="id"):
    """One row that every commit changes."""

    id: int
    n: int


def _beside_restore(context: Context) -> Row:
    """Go back to a moment in place, and by a restore of it elsewhere that opens at once."""
    place, target = context.folder / "objects", context.folder / "restored"
    count, back, restored = max(1, min(10_000, context.updates // 2)), [], []
    with au.open(context.folder / "backed-up", backup=place) as db:
        table = db.create_table("counters", Counter)
        with db.transaction() as tx:
            tx.insert(table, Counter(1, 0))
        db.backup.base()
        first = db.vdl
        for n in range(count):
            with db.transaction() as tx:
                tx.update(table, 1, n=n)
        db.backup_now()
        for _ in range(context.rounds):
            last = db.backtrack(to=first)
            back.append(last.seconds * 1e3)
            db.backtrack(to=last.from_lsn)
            shutil.rmtree(target, ignore_errors=True)
            begin = time.perf_counter()
            with au.restore(place, target, at=first, progress=False) as other:
                if other.get(other.table("counters", Counter), 1) != Counter(1, 0):
                    raise RuntimeError("expected the row as it was first, got another")
                restored.append((time.perf_counter() - begin) * 1e3)
    what = f"backtrack of {count:,} commits, with a backup"
    return paired_row("backtrack", what, "ms", back, ("restore to the first read", restored, None))


def run(context: Context) -> Iterator[Row]:
    """Undo so many commits and come forward again, a few times each; beside a restore to the same moment."""
    yield _beside_restore(context)
    ours = Ours(context.folder / "backtrack")
    commit, done = ours.committer(0, 1), 0
    try:
        for wanted in COMMITS:
            first = ours.db.vdl
            # As many as the whole run may take: the last size is that of `--updates` if that is less.
            count = min(wanted, max(1, context.updates // 2))
            for _ in range(count):
                commit(done)
                done += 1
            back, forward = [], []
            for _ in range(context.rounds):
                last = ours.db.backtrack(to=first)
                back.append(last.seconds * 1e3)
                forward.append(ours.db.backtrack(to=last.from_lsn).seconds * 1e3)
            note = f"forward again {median(forward):.1f} ms"
            budget = Budget("<=", 20, "ours")
            what = f"backtrack of {count:,} commit{'s' if count > 1 else ''}"
            yield Row("backtrack", what, median(back), "ms", budget=budget, note=note)
    finally:
        ours.close()
