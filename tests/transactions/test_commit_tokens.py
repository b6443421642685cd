"""A commit that had happened was reported as if it had not.

`run(token=...)` looks a commit in doubt up by its token. When that failed, because too few nodes could be read at the
moment, the caller was told so: `QuorumLost`, which says nothing of a commit, or even a `Retryable`, which says that
nothing was changed. It was there. Now the doubt is what is told. Found by the soak, seed 5.
"""

from __future__ import annotations

import datetime as dt
from collections.abc import Iterator

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex


class Count(au.Row, key="id"):
    id: int
    n: int


@pytest.fixture
def db(monkeypatch: pytest.MonkeyPatch) -> Iterator[au.Cluster]:
    """A cluster whose next commit is in doubt, durable, and cannot be looked up at first."""
    with au.open(memory=True, detection=dt.timedelta(milliseconds=30)) as db:
        db.create_table("counts", Count)
        look_up, asked = db.committed, []

        def committed(token: str) -> au.Commit | None:
            asked.append(token)
            if len(asked) == 2:  # The first time is before the work.
                raise ex.QuorumLost("too few nodes can be read")
            return look_up(token)

        monkeypatch.setattr(db, "committed", committed)
        db.faults.crash_writer(during_commit="kept")
        yield db


def test_a_token_that_cannot_be_looked_up_leaves_the_doubt(db: au.Cluster) -> None:
    with pytest.raises(ex.CommitUnknown) as caught:
        db.run(lambda tx: tx.insert(db.table("counts", Count), Count(1, 1)), token="once")
    assert isinstance(caught.value.__cause__, ex.QuorumLost)
    assert db.committed("once") is not None


async def test_nor_on_an_event_loop(db: au.Cluster) -> None:
    async def add(tx: au.AsyncTransaction) -> None:
        await tx.insert(db.table("counts", Count), Count(1, 1))

    with pytest.raises(ex.CommitUnknown) as caught:
        await db.aio.run(add, token="once")
    assert isinstance(caught.value.__cause__, ex.QuorumLost)
    assert db.committed("once") is not None


def test_a_lost_commit_with_no_retry_left_raises_its_error() -> None:
    with au.open(memory=True, detection=dt.timedelta(milliseconds=30)) as db:
        counts = db.create_table("counts", Count)
        db.faults.crash_writer(during_commit="lost")
        with pytest.raises(ex.CommitUnknown):
            db.run(lambda tx: tx.insert(counts, Count(1, 1)), token="once", retries=0)
        assert db.committed("once") is None
