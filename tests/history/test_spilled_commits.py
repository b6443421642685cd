"""A spilled commit in time travel, backtracks, clones, backups and failovers."""

import contextlib

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.spilling import AFTER, BEFORE, SPILLING, begin_change, change, check_verifies, fill, pairs
from tests.support import eventually, remove


@pytest.mark.parametrize("shared", [False, True])
def test_both_sides_of_it_can_be_read_cloned_restored_and_returned_to(tmp_path, shared):
    with au.open(tmp_path / "db", shared=shared, backup=tmp_path / "backup", parallel_query="force", **SPILLING) as db:
        fill(db)
        before = db.vdl
        assert pairs(db) == BEFORE
        change(db)
        moments = {before: BEFORE, db.vdl: AFTER}
        db.sql("DELETE FROM pairs WHERE id > 100")
        db.backup_now()
        for at, rows in moments.items():
            with db.view(at=at) as view, db.clone(tmp_path / f"clone-{at}", at=at) as clone:
                assert pairs(view) == pairs(clone) == rows
            with au.restore(tmp_path / "backup", tmp_path / f"restored-{at}", at=at) as restored:
                assert pairs(restored) == rows
        for at, rows in moments.items():
            db.backtrack(to=at)
            assert pairs(db) == rows
    for name in ("db", "backup", f"clone-{at}"):
        check_verifies(tmp_path / name)


def test_a_clone_and_its_source_commit_independently(tmp_path):
    with au.open(tmp_path / "db", **SPILLING) as db:
        fill(db)
        db.clone(tmp_path / "clone").close()
        with au.open(tmp_path / "clone", **SPILLING) as clone:
            change(clone)
            assert (pairs(db), pairs(clone)) == (BEFORE, AFTER)
    remove(tmp_path / "db")
    check_verifies(tmp_path / "clone")


@pytest.mark.parametrize("tails", [False, True])
def test_a_zone_that_missed_it_serves_it_after_another_zone_is_lost(tmp_path, tails):
    with au.open(tmp_path, tails=tails, **SPILLING) as db:
        fill(db)
        with db.faults.az_down("az1"):
            change(db)
    remove(tmp_path / "az2")
    with au.open(tmp_path) as db:
        assert pairs(db) == AFTER


@pytest.mark.parametrize(("fate", "rows"), [("lost", BEFORE), ("kept", AFTER)], ids=["lost", "kept"])
def test_a_replica_with_a_warm_cache_takes_over_during_it(tmp_path, fate, rows):
    with au.open(tmp_path, **SPILLING) as db:
        fill(db)
        db.add_replica()
        with db.reader.view() as view:
            assert pairs(view) == BEFORE
        with begin_change(db) as session, contextlib.suppress(ex.CommitUnknown, ex.Retryable):
            db.faults.crash_writer(during_commit=fate)
            session.sql("COMMIT")
        assert eventually(lambda: any(event.what == "failover" for event in db.events()))
        assert pairs(db) == rows


def test_it_commits_on_the_next_writer_after_a_planned_failover(tmp_path):
    with au.open(tmp_path, **SPILLING) as db:
        fill(db)
        db.add_replica()
        with begin_change(db) as session:
            db.failover()
            session.sql("COMMIT")
        assert pairs(db) == AFTER


def test_it_conflicts_with_a_load_that_has_replaced_its_rows(tmp_path):
    with au.open(tmp_path, **SPILLING) as db:
        db.sql("CREATE TABLE pairs (id int PRIMARY KEY, v int)")
        with db.sql_session() as session:
            session.sql("BEGIN")
            session.sql("INSERT INTO pairs SELECT -n, 1 FROM generate_series(1, 2000) n")
            db.load("pairs", [(n, 0) for n in range(100_000)])
            with pytest.raises(ex.Retryable):
                session.sql("COMMIT")
