"""Restores that are tried out, by commit tokens, and snapshots that are copied elsewhere."""

from __future__ import annotations

import datetime as dt
import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.cli import main
from tests.readings import Reading, content
from tests.support import PATIENCE_S, eventually

KEY = bytes(range(32))


def put(db: au.Cluster, table: au.Table[Reading], rows: dict[int, int], token: str | None = None) -> au.Commit:
    with db.transaction(token=token) as tx:
        for key, value in rows.items():
            tx.upsert(table, Reading(key, value))
    assert tx.committed is not None
    return tx.committed


def test_a_commit_is_found_by_its_token(tmp_path: Path) -> None:
    place = tmp_path / "backup"
    with au.open(tmp_path / "db", backup=place, backup_key=KEY) as db:
        table = db.create_table("readings", Reading)
        put(db, table, {1: 1})
        db.backup.base()
        put(db, table, {1: 2}, token="the second")
        put(db, table, {1: 3}, token="the third")
        db.backup.base()
        put(db, table, {1: 4})
    for token, value in (("the second", 2), ("the third", 3)):
        with au.restore(place, memory=True, token=token, key=KEY) as db:
            assert content(db) == {1: value}
        with au.restore(place, tmp_path / token, token=token, key=KEY) as db:
            assert content(db) == {1: value}
            committed = db.committed(token)
            assert committed is not None
            assert committed.lsn == db.plan.lsn
    with pytest.raises(ex.OutsideWindow) as caught:
        au.restore(place, tmp_path / "none", token="never", key=KEY)
    assert caught.value.what == "token"
    with pytest.raises(ex.InvalidOption):
        au.restore(place, memory=True, token="the second", at=1, key=KEY)
    assert sorted(path.name for path in tmp_path.iterdir()) == ["backup", "db", "the second", "the third"]


def test_a_snapshot_is_copied_elsewhere(tmp_path: Path) -> None:
    place = tmp_path / "backup"
    with au.open(tmp_path / "db", backup=place) as db:
        table = db.create_table("readings", Reading)
        db.load(table, [Reading(n, n) for n in range(500)])
        put(db, table, {1: 100})
        db.snapshot("kept", proof=True)
        put(db, table, {1: 200, 600: 0})
        plan = db.copy_snapshot("kept", tmp_path / "copy", key=KEY)
        assert plan.url == str(place)
        with pytest.raises(ex.UnknownSnapshot):
            db.copy_snapshot("none", tmp_path / "other")
        with pytest.raises(ex.BackupFailed, match="already holds a backup"):
            db.copy_snapshot("kept", tmp_path / "copy", key=KEY)
        db.backup_now()
    with au.open(memory=True) as db, pytest.raises(ex.InvalidOption):
        db.copy_snapshot("kept", tmp_path / "other")
    au.copy_snapshot(place, "kept", tmp_path / "plain")
    shutil.rmtree(place)
    shutil.rmtree(tmp_path / "db")
    for copy, key in ((tmp_path / "copy", KEY), (tmp_path / "plain", None)):
        assert [found.name for found in au.backups(copy, key=key).snapshots] == ["kept"]
        for at in (None, "kept", plan.lsn):
            with au.restore(copy, memory=True, key=key, at=at) as restored:
                assert content(restored) == {n: 100 if n == 1 else n for n in range(500)}
                assert restored.proof.holds
        with au.verify(copy, key=key, progress=False) as report:
            assert report.ok, str(report)
    with pytest.raises(ex.OutsideWindow):
        au.restore(tmp_path / "plain", memory=True, at=dt.datetime.now(dt.UTC))


def test_a_drill_says_whether_a_backup_can_be_restored(tmp_path: Path) -> None:
    place = tmp_path / "backup"
    with au.open(tmp_path / "db", backup=place) as db:
        table = db.create_table("readings", Reading)
        put(db, table, {1: 1, 2: 2})
        db.backup.base()
        put(db, table, {3: 3})
        db.backup_now()
        report = au.drill(place, source=db, directory=tmp_path)
        assert report.ok, str(report)
        assert [(found.name, found.restored and found.restored.rows) for found in report.compared] == [("readings", 3)]
        assert report.objects
        assert report.lsn == db.vdl
        db.snapshot("kept", proof=True)
        db.backup_now()
    alone = au.drill(place, at="kept", memory=True)
    assert alone.ok
    assert [found.name for found in alone.compared] == ["readings"], "what the snapshot has counted"
    assert "1 compared" in str(alone)
    lost = place / au.explain_restore(place).objects[0].name
    sound = lost.read_bytes()
    lost.write_bytes(sound[:60] + bytes([sound[60] ^ 1]) + sound[61:])
    failed = au.drill(place, directory=tmp_path)
    assert not failed.ok
    assert failed.error is not None
    assert lost.name in failed.error
    assert "failed" in str(failed)
    assert sorted(path.name for path in tmp_path.iterdir()) == ["backup", "db"], "nothing is left of them"


def test_drills_by_schedule(tmp_path: Path) -> None:
    place = tmp_path / "backup"
    with au.open(tmp_path / "db", backup=place, backup_drill=dt.timedelta(seconds=0.2)) as db:
        table = db.create_table("readings", Reading)
        put(db, table, {1: 1})
        db.backup_now()
        begun = time.monotonic()
        while not ((last := db.last_drill) and last.ok and last.compared):
            assert time.monotonic() - begun < PATIENCE_S, str(last)
            time.sleep(0.02)
        backup = db.status().backup
        assert backup is not None
        assert backup.drill is not None
        assert db.backup.status().drill is not None
        assert any(event.what == "restore drill" for event in db.events())
    for wrong in (dt.timedelta(), 5, dt.timedelta(seconds=-1)):
        with pytest.raises(ex.InvalidOption):
            au.open(memory=True, backup=place, backup_drill=wrong)  # type: ignore[arg-type]
    with pytest.raises(ex.InvalidOption):
        au.open(memory=True, backup_drill=dt.timedelta(hours=1))


def test_a_report_appears_only_after_its_event(tmp_path, monkeypatch):
    note, reports = au.Cluster._note_drill, []

    def watched(db, *details):
        reports.append(db.last_drill)
        note(db, *details)

    monkeypatch.setattr(au.Cluster, "_note_drill", watched)
    with au.open(tmp_path / "db", backup=tmp_path / "backup", backup_drill=dt.timedelta(seconds=0.2)) as db:
        assert eventually(lambda: db.last_drill is not None)
    assert reports[0] is None


def run_a_drill(db: au.Cluster) -> au.DrillReport:
    """Waits for a scheduled drill that began after the backup had caught up."""
    db.backup_now()
    now = dt.datetime.now(dt.UTC)
    assert eventually(lambda: db.last_drill is not None and db.last_drill.began > now)
    assert db.last_drill is not None
    return db.last_drill


@pytest.mark.parametrize("where", ["cluster", "chosen", "memory"])
def test_scheduled_drills_stay_out_of_the_temporary_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, where: str
) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "missing"))
    chosen = tmp_path / "chosen"
    chosen.mkdir()
    os.utime(chosen, (0, 0))
    with au.open(
        None if where == "memory" else tmp_path / "cluster",
        memory=where == "memory",
        backup=tmp_path / "backup",
        backup_drill=dt.timedelta(seconds=0.05),
        backup_drill_directory=chosen if where == "chosen" else None,
    ) as db:
        put(db, db.create_table("readings", Reading), {1: 1})
        report = run_a_drill(db)
        assert report.ok, str(report)
    assert (chosen.stat().st_mtime > 0) == (where == "chosen")
    assert list(tmp_path.rglob("aurora-drill-*")) == []
    with pytest.raises(ex.InvalidOption, match="backup_drill_directory"):
        au.open(memory=True, backup_drill_directory=tmp_path / "missing")


def test_a_scheduled_drill_leaves_half_of_the_free_space(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with au.open(tmp_path / "db", backup=tmp_path / "backup", backup_drill=dt.timedelta(seconds=0.05)) as db:
        for name in ("one", "two"):
            db.create_table(name, Reading)
        usage, shrinking = shutil.disk_usage(tmp_path), (3**power for power in range(10_000, 0, -1))
        monkeypatch.setattr(shutil, "disk_usage", lambda _: usage._replace(free=next(shrinking)))
        assert "more than half of the free space" in str(run_a_drill(db).error)
        assert main(["status", str(tmp_path / "db"), "--check"]) == 1


DRILL_FOREVER = """
import datetime, sys, threading
import aurora_engine as au

class Reading(au.Row, key="id"):
    id: int

def hang(_):
    print("restored", flush=True)
    threading.Event().wait()

with au.open(sys.argv[1], backup=sys.argv[2]) as db:
    db.create_table("readings", Reading)
    print(db.status().cluster, flush=True)
au.RestoredCluster.tables = hang
db = au.open(sys.argv[1], backup=sys.argv[2], backup_drill=datetime.timedelta(seconds=0.05))
threading.Event().wait()
"""


@pytest.mark.crash
def test_what_a_killed_drill_leaves_is_removed(tmp_path: Path) -> None:
    command = [sys.executable, "-c", DRILL_FOREVER, str(tmp_path / "db"), str(tmp_path / "backup")]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        try:
            cluster = process.stdout.readline().strip()
            assert process.stdout.readline() == "restored\n"
        finally:
            process.kill()
    assert list((tmp_path / "db").glob("aurora-drill-*"))
    with au.open(tmp_path / "db") as db:
        assert db.status().cluster == cluster
        assert list((tmp_path / "db").glob("aurora-drill-*")) == []
