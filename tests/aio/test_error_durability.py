"""An error that another commit causes is raised only once that commit is durable, on an event loop as in a thread."""

from __future__ import annotations

import asyncio
import datetime as dt
from collections.abc import Awaitable, Callable

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex


class Count(au.Row, key="id"):
    id: int
    n: int


Step = Callable[[au.AsyncTransaction, au.Table[Count]], Awaitable[object]]

CASES: dict[str, tuple[au.Isolation, Step, type[ex.AuroraError]]] = {
    "update": ("snapshot", lambda tx, t: tx.update(t, 1, n=2), ex.WriteConflict),
    "delete": ("snapshot", lambda tx, t: tx.delete(t, 1), ex.WriteConflict),
    "get for update": ("snapshot", lambda tx, t: tx.get(t, 1, for_update=True), ex.WriteConflict),
    "upsert_many": ("snapshot", lambda tx, t: tx.upsert_many(t, [Count(1, 2)]), ex.WriteConflict),
    "insert": ("read committed", lambda tx, t: tx.insert(t, Count(3, 2)), ex.DuplicateKey),
    "insert_many": ("read committed", lambda tx, t: tx.insert_many(t, [Count(3, 2)]), ex.DuplicateKey),
    "commit": ("serializable", lambda tx, _: tx.commit(), ex.SerializationFailure),
}


@pytest.mark.parametrize(("isolation", "step", "error"), CASES.values(), ids=CASES)
async def test_an_error_waits_for_the_commit_that_causes_it(
    isolation: au.Isolation, step: Step, error: type[ex.AuroraError]
) -> None:
    with au.open(memory=True) as db:
        counts = db.create_table("counts", Count)
        db.insert_many(counts, [Count(1, 0), Count(2, 0)])

        async def run_step() -> None:
            await step(loser, counts)

        async with db.aio.transaction(isolation=isolation) as loser, db.aio.transaction() as winner:
            await loser.get(counts, 1)
            await loser.update(counts, 2, n=2)
            await winner.update(counts, 1, n=1)
            await winner.insert(counts, Count(3, 1))
            with db.faults.pause(interval=dt.timedelta(hours=1)):
                committing = winner.commit()
                failing = asyncio.create_task(run_step())
                done, _ = await asyncio.wait([failing], timeout=0.05)
            with pytest.raises(error):
                await failing
            assert db.get(counts, 1) == Count(1, 1)
            await committing
            await loser.rollback()
        assert not done, "the error was raised while storage was paused"
