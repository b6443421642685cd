"""Clones, backups and restores of encrypted clusters, and the conversion of plain ones."""

import datetime as dt
import os

import pytest

import aurora_engine as au
from aurora_engine.exceptions import BackupFailed, BackupWarning
from tests.backup.common import successor
from tests.encryption.markers import (
    KEY,
    MARKER,
    OTHER_KEY,
    TABLE,
    check_rows,
    check_verifies,
    files_with_marker,
    plant,
    refused,
)
from tests.support import eventually

BACKUP_KEY = b"b" * 32
SNAPSHOT = f"{MARKER} snapshot"
in_each_mode = pytest.mark.parametrize("shared", [False, True], ids=["exclusive", "shared"])


def shares_files(cluster):
    return any(path.stat().st_nlink > 1 for path in cluster.rglob("blob-*"))


@in_each_mode
def test_a_clone_shares_the_files_unless_it_has_another_key(encrypted, tmp_path, shared):
    with au.open(encrypted, encryption_key=KEY, shared=shared) as db:
        for name, key in (("inherited", None), ("same", KEY), ("other", OTHER_KEY)):
            with db.clone(tmp_path / name, encryption_key=key) as clone:
                clone.sql(f"CREATE TABLE own AS SELECT '{MARKER}' AS a")
            assert shares_files(tmp_path / name) == (name != "other")
            check_verifies(tmp_path / name, key or KEY)
        in_memory = db.clone(memory=True)
    with in_memory:
        check_rows(in_memory)
        assert not files_with_marker(tmp_path)


@in_each_mode
def test_a_plain_cluster_converts_through_a_clone_or_a_restore(tmp_path, shared):
    new = tmp_path / "new"
    with au.open(tmp_path / "plain", backup=tmp_path / "backup", shared=shared) as db:
        plant(db)
        db.clone(new / "clone", encryption_key=KEY).close()
        db.backup.wait()
    au.restore(tmp_path / "backup", new / "restored", encryption_key=KEY, wait=True).close()
    assert not files_with_marker(new)
    for name in ("clone", "restored"):
        check_verifies(new / name)


def test_the_cluster_key_opens_its_backup_also_after_a_change(tmp_path):
    backup, copy = tmp_path / "backup", tmp_path / "copy"
    with au.open(tmp_path / "cluster", encryption_key=KEY, backup=backup) as db:
        plant(db)
        db.backup.wait()
        assert au.backups(backup, encryption_key=KEY).encrypted
        db.change_encryption_key(OTHER_KEY)
        db.copy_snapshot(SNAPSHOT, copy)
    with au.open(tmp_path / "cluster", encryption_key=OTHER_KEY, read_only=True) as db:
        assert list(db.backup.status().snapshots) == [SNAPSHOT]
    with au.open(tmp_path / "cluster", encryption_key=OTHER_KEY, backup_drill=dt.timedelta(seconds=0.1)) as db:
        assert eventually(lambda: db.last_drill is not None)
        assert db.last_drill.ok, db.last_drill
    for place in (backup, copy):
        with pytest.raises(BackupFailed, match="pass its cluster's key as encryption_key="):
            au.restore(place, tmp_path / "refused")
        with refused("wrong encryption key"):
            au.restore(place, tmp_path / "refused", encryption_key=KEY)
        assert not (tmp_path / "refused").exists()
        check_verifies(place, OTHER_KEY)
        with au.restore(place, tmp_path / f"from-{place.name}", at=SNAPSHOT, encryption_key=OTHER_KEY) as db:
            check_rows(db)
    assert au.drill(backup, encryption_key=OTHER_KEY, directory=tmp_path).ok
    assert not files_with_marker(tmp_path)


def test_a_restored_cluster_continues_the_backup(tmp_path):
    backup = tmp_path / "backup"
    with au.open(tmp_path / "cluster", encryption_key=KEY, backup=backup) as db:
        plant(db)
        db.backup.wait()
    with successor(backup, tmp_path / "restored", encryption_key=KEY) as db:
        db.sql("CREATE TABLE later (id int)")
        db.backup.wait()
    with au.restore(backup, memory=True, encryption_key=KEY) as db:
        assert "later" in db.tables()


def test_a_backup_with_its_own_key_restores_under_any_key_but_not_without_one(tmp_path):
    backup = tmp_path / "backup"
    with au.open(tmp_path / "cluster", encryption_key=KEY, backup=backup, backup_key=BACKUP_KEY) as db:
        plant(db)
        db.backup.wait()
    with pytest.warns(BackupWarning, match="key is missing"), au.open(tmp_path / "cluster", encryption_key=KEY) as db:
        db.change_encryption_key(OTHER_KEY)
    with refused("the source cluster is encrypted"):
        au.restore(backup, tmp_path / "restored", key=BACKUP_KEY)
    au.restore(backup, tmp_path / "restored", key=BACKUP_KEY, encryption_key=OTHER_KEY, wait=True).close()
    check_verifies(tmp_path / "restored", OTHER_KEY)
    assert au.drill(backup, key=BACKUP_KEY, directory=tmp_path).ok


def test_a_lazy_restore_is_encrypted_and_resumes(tmp_path):
    backup, restored = tmp_path / "backup", tmp_path / "restored"
    rows = {n: MARKER.encode() + os.urandom(1_000) for n in range(10_000)}
    with au.open(tmp_path / "cluster", encryption_key=KEY, backup=backup) as db:
        plant(db)
        db.sql("CREATE TABLE large (id int PRIMARY KEY, noise bytea)")
        db.load("large", rows.items())
        db.backup.wait()
    with au.restore(backup, restored, encryption_key=KEY, bytes_per_s=1) as db:
        assert db.get(db.table("large"), 5_000).noise == rows[5_000]
        db.sql(f"UPDATE {TABLE} SET noise = '{MARKER}' WHERE id = 1")
        assert not db.status().restore.complete
    assert not files_with_marker(restored)
    with au.open(restored, encryption_key=KEY) as db:
        assert dict(db.sql("SELECT * FROM large").to_list()) == rows
        db.wait_restored()
    assert not files_with_marker(restored)
    check_verifies(restored)
