"""Auto-increment continues without a jump after a clean close and in clones, and never reuses a value."""

import subprocess
import sys

import pytest

import aurora_engine as au


class Ticket(au.Row, key="id"):
    id: int = au.auto()


def take(db, table="tickets"):
    return db.run(lambda tx: tx.insert(table, {})).id


def test_it_continues_after_a_close(cluster_dir):
    with au.open(cluster_dir) as db:
        for name in ("tickets", "explicit", "dropped", "emptied"):
            db.create_table(name, Ticket)
            assert [take(db, name), take(db, name)] == [1, 2]
        db.run(lambda tx: tx.delete("tickets", 2))
        db.insert_many("explicit", [Ticket(500)])
        db.drop_table("dropped")
        db.truncate("emptied")
    with au.open(cluster_dir) as db:
        assert [take(db), take(db, "explicit"), take(db, "emptied")] == [3, 501, 1]
        db.load(db.table("tickets"), [{}] * 1500)
    with au.open(cluster_dir) as db:
        assert take(db) == 1504


def test_clones_continue_independently(cluster_dir, tmp_path):
    with au.open(cluster_dir) as db:
        db.create_table("tickets", Ticket)
        assert [take(db), take(db)] == [1, 2]
        db.run(lambda tx: tx.delete("tickets", 2))
        with db.clone(memory=True) as clone:
            assert take(clone) == 3
            with clone.clone(memory=True) as second:
                assert take(second) == 4
        db.clone(tmp_path / "clone").close()
        assert take(db) == 3
    with au.open(tmp_path / "clone") as clone:
        assert take(clone) == 3


def test_a_clone_of_the_past_reuses_no_value():
    with au.open(memory=True) as db:
        db.create_table("tickets", Ticket)
        empty = db.vdl
        db.insert_many("tickets", [{}] * 500)
        abandoned = db.vdl
        db.backtrack(empty)
        assert take(db) == 1
        with db.clone(memory=True, at=abandoned) as clone:
            assert take(clone) > 500
        with db.clone(memory=True, at=empty) as clone:
            assert take(clone) == 1


@pytest.mark.crash
def test_a_crash_after_a_clean_close_reuses_no_value(cluster_dir):
    with au.open(cluster_dir) as db:
        db.create_table("tickets", Ticket)
        take(db)
    program = (
        "import os, sys, aurora_engine as au; db = au.open(sys.argv[1]); db.insert_many('tickets', [{}]);"
        "db.run(lambda tx: tx.delete('tickets', 2)) and os.kill(os.getpid(), 9)"
    )
    assert subprocess.run([sys.executable, "-c", program, cluster_dir], check=False).returncode == -9
    with au.open(cluster_dir) as db:
        assert take(db) > 2


def test_a_cluster_without_a_quorum_still_closes(cluster_dir):
    with au.open(cluster_dir) as db:
        db.create_table("tickets", Ticket)
        take(db)
        for zone in db.faults.zones[:2]:
            db.faults.az_down(zone)
    with au.open(cluster_dir) as db:
        assert take(db) > 1
