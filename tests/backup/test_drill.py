"""Restores that are tried out, by commit tokens, and snapshots that are copied elsewhere."""

from __future__ import annotations

import datetime as dt
import shutil
import time
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex

KEY = bytes(range(32))


class Reading(au.Row, key="id"):
    id: int
    value: int


def put(db: au.Cluster, table: au.Table[Reading], rows: dict[int, int], token: str | None = None) -> au.Commit:
    with db.transaction(token=token) as tx:
        for key, value in rows.items():
            tx.upsert(table, Reading(key, value))
    assert tx.committed is not None
    return tx.committed


def content(db: au.Cluster) -> dict[int, int]:
    return {row.id: row.value for row in db.scan(db.table("readings", Reading))}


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
            assert time.monotonic() - begun < 60, str(last)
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
