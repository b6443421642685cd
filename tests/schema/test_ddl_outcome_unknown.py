"""A table was dropped though `drop_table` had said that the disk was full.

The commit had its number when the disk turned out to be full, and became durable when there was room again. Whoever
changes a definition learns that it is not known, as for any other commit (`make soak`, seed 11).
"""

from __future__ import annotations

from collections.abc import Callable

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex


class Count(au.Row, key="id"):
    id: int
    n: int


def facts(db: au.Cluster) -> tuple[object, ...]:
    """What a definition can change."""
    if "counts" not in db.tables():
        return (db.tables(),)
    table = db.table("counts")
    with db.view() as view:
        rows = len(list(view.range(table)))
    return db.tables(), str(table.schema), str(table.indexes), rows


CHANGES: dict[str, Callable[[au.Cluster], object]] = {
    "create": lambda db: db.create_table("others", Count),
    "drop": lambda db: db.drop_table("counts"),
    "truncate": lambda db: db.truncate("counts"),
    "rename": lambda db: db.rename_table("counts", "others"),
    "index": lambda db: db.create_index(db.table("counts"), "by_n", "n"),
    "load": lambda db: db.load(db.table("counts", Count), [Count(2, 2)]),
}


@pytest.mark.parametrize("change", CHANGES)
def test_nobody_is_told_that_nothing_happened_when_something_did(change: str) -> None:
    with au.open(memory=True) as db:
        db.insert_many(db.create_table("counts", Count), [Count(1, 1)])
        before = facts(db)
        with db.faults.disk_full(), pytest.raises((ex.DiskFull, ex.CommitUnknown)) as caught:
            CHANGES[change](db)
        # There is room again, and what has a number becomes durable.
        db.insert_many(db.create_table("later", Count), [Count(1, 1)])
        db.drop_table("later")
        if isinstance(caught.value, ex.DiskFull):
            assert facts(db) == before
