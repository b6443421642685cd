"""A cluster that was open without its backup for longer than its window: the log has a hole, and readers are told.

What lies before the hole and after it is verified. For a moment within, ``au.verify`` took the newest commit it knew.
"""

from __future__ import annotations

import datetime as dt
import time
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.readings import Reading

WINDOW = dt.timedelta(milliseconds=200)


def _write(db: au.Cluster, value: int) -> au.Commit:
    readings = db.table("readings", Reading)
    with db.transaction() as tx:
        tx.upsert(readings, Reading(1, value))
    assert tx.committed is not None
    return tx.committed


def _values(db: au.Cluster) -> list[int]:
    return [row["value"] for row in db.range(db.table("readings"))]


@pytest.fixture(scope="module")
def broken(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, au.Commit, au.Commit, au.Commit]:
    """The backup, and commits before the hole, in it and after it."""
    home = tmp_path_factory.mktemp("hole")
    cluster, backup = home / "c", home / "b"
    with au.open(cluster, backup=backup, window=WINDOW) as db:
        db.create_table("readings", Reading)
        before = _write(db, 1)
        db.backup_now()
    with au.open(cluster, backup=False) as db:
        within = _write(db, 2)
        value = 2
        while db.status().points.gc_horizon <= within.lsn:
            value += 1
            _write(db, value)
            time.sleep(0.01)
    with au.open(cluster, backup=backup) as db:
        after = _write(db, -1)
        db.backup_now()
    return backup, before, within, after


def test_a_verifier_says_that_it_cannot_know(broken: tuple[Path, au.Commit, au.Commit, au.Commit]) -> None:
    backup, before, within, after = broken
    for commit, value in ((before, 1), (after, -1)):
        for at in (commit, commit.time):
            with au.verify(backup, at=at) as report:
                assert report.ok, report
                assert [row["value"] for row in report.rows("readings")] == [value]
    for at in (within, within.time):
        with pytest.raises(ex.OutsideWindow, match="the log above"):
            au.verify(backup, at=at)
