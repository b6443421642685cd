"""Shared row locks and table locks."""

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex


class Seat(au.Row, key="id", indexes=[au.index("by_label", "label", unique=True)]):
    id: int
    label: str


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        db.insert_many(db.create_table("seats", Seat), [(1, "a"), (2, "b")])
        yield db


@pytest.mark.parametrize(
    "share",
    [
        lambda tx: tx.get("seats", 1, for_share=True, nowait=True),
        lambda tx: tx.get(tx.schema.table("seats").index("by_label"), "a", for_share=True, nowait=True),
        lambda tx: next(tx.range("seats", limit=1, for_share=True, nowait=True)),
    ],
)
def test_a_shared_lock_keeps_out_only_writers(db, share):
    with db.transaction() as first:
        with db.transaction() as second:
            assert share(first).id == share(second).id == 1
            with pytest.raises(ex.LockNotAvailable):
                second.get("seats", 1, for_update=True, nowait=True)
            assert [seat.id for seat in second.range("seats", for_update=True, skip_locked=True)] == [2]
        first.update("seats", 1, label="c")
        with db.transaction() as third, pytest.raises(ex.LockNotAvailable):
            share(third)


@pytest.mark.parametrize("mode", ["share", "exclusive"])
def test_a_table_lock_keeps_out_writers(db, mode):
    with db.transaction() as first, db.transaction(lock_timeout=0.01) as second:
        first.lock_table("seats", mode)
        with pytest.raises(ex.LockTimeout):
            second.insert("seats", (3, "c"))
        assert second.get("seats", 1).label == "a"
        if mode == "share":
            second.lock_table("seats", "share", nowait=True)
        with pytest.raises(ex.LockNotAvailable):
            second.lock_table("seats", nowait=True)
    with db.transaction() as first, db.transaction() as second:
        first.delete("seats", 1)
        with pytest.raises(ex.LockNotAvailable):
            second.lock_table("seats", mode, nowait=True)


def test_bad_arguments_are_refused(db):
    with db.transaction() as tx:
        with pytest.raises(ex.InvalidOption, match="for_share"):
            tx.get("seats", 1, for_update=True, for_share=True)
        with pytest.raises(ex.InvalidOption, match="exclusive"):
            tx.lock_table("seats", "all")
        with pytest.raises(ex.UnknownTable):
            tx.lock_table("missing")
