"""A cluster that cannot prove that it is the writer of its backup location uploads nothing until it is confirmed."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.__main__ import main
from tests.backup.common import KEY, add, files, restored


@pytest.fixture
def place(tmp_path: Path) -> Path:
    """The backup of the closed cluster in ``db``."""
    with au.open(tmp_path / "db", backup=tmp_path / "backup") as db:
        add(db, 1)
    return tmp_path / "backup"


def open_paused(path: Path, reason: str, **options: Any) -> au.Cluster:
    with pytest.warns(au.BackupWarning, match=f"is paused: .*{reason}.*confirm"):
        return au.open(path, **options)


def add_unconfirmed(db: au.Cluster, number: int) -> None:
    add(db, number)
    assert db.backup.status().problem == "the backup is paused"
    with pytest.raises(ex.BackupFailed, match="confirm"):
        db.backup_now()
    with pytest.warns(au.BackupWarning, match="is paused"):
        db.close()


@pytest.mark.parametrize("names_location", [False, True])
@pytest.mark.parametrize("name", ["db", "elsewhere"])
def test_a_copy_uploads_nothing_where_the_original_is_absent(
    place: Path, tmp_path: Path, name: str, *, names_location: bool
) -> None:
    original, before = (tmp_path / "db").rename(tmp_path / "on another machine"), files(place)
    copy = shutil.copytree(original, tmp_path / name)
    for number in (2, 3):
        add_unconfirmed(open_paused(copy, "is a copy", backup=place if names_location else None), number)
    assert files(place) == before
    shutil.rmtree(copy)
    with au.open(original.rename(tmp_path / "db")) as db:
        add(db, 4)
    assert restored(place) == [1, 4]


def test_a_copy_is_recognized_after_it_has_used_another_location(place: Path, tmp_path: Path) -> None:
    copy, before = shutil.copytree(tmp_path / "db", tmp_path / "copy"), files(place)
    with au.open(copy, backup=tmp_path / "own") as db:
        add(db, 2)
    assert restored(tmp_path / "own") == [1, 2]
    add_unconfirmed(open_paused(copy, "is a copy", backup=place), 3)
    assert files(place) == before


def test_a_confirmed_copy_replaces_the_original(place: Path, tmp_path: Path) -> None:
    copy = shutil.copytree(tmp_path / "db", tmp_path / "copy")
    with open_paused(copy, "is a copy") as db:
        add(db, 2)
        assert db.backup.confirm().problem is None
        db.backup_now()
    with au.open(copy) as db:
        add(db, 3)
    with pytest.warns(au.BackupWarning, match="is refused: the backup has diverged"):
        au.open(tmp_path / "db").close()
    add_unconfirmed(open_paused(shutil.copytree(copy, tmp_path / "copy of the copy"), "is a copy"), 4)
    assert restored(place) == [1, 2, 3]


def test_the_command_confirms_a_moved_directory(place: Path, tmp_path: Path) -> None:
    moved = (tmp_path / "db").rename(tmp_path / "moved")
    add_unconfirmed(open_paused(moved, "was moved"), 2)
    assert restored(place) == [1]
    assert main(["confirm-backup", str(moved)]) == 0
    assert restored(place) == [1, 2]


def test_the_command_confirms_a_cluster_that_another_process_has_open(place: Path, tmp_path: Path) -> None:
    moved = (tmp_path / "db").rename(tmp_path / "moved")
    with open_paused(moved, "was moved", shared=True) as db:
        add(db, 2)
        subprocess.run([sys.executable, "-m", "aurora_engine", "confirm-backup", moved], check=True)
        db.backup_now()
        assert restored(place) == [1, 2]


def test_a_confirmation_does_not_let_an_older_copy_overwrite_the_backup(place: Path, tmp_path: Path) -> None:
    copy = shutil.copytree(tmp_path / "db", tmp_path / "copy")
    with au.open(tmp_path / "db") as db:
        add(db, 2)
    before = files(place)
    assert main(["confirm-backup", str(copy)]) == 1
    assert files(place) == before


def test_a_crash_a_link_and_a_failover_need_no_confirmation(place: Path, tmp_path: Path) -> None:
    code = "import os, aurora_engine as au; db = au.open('db'); db.backup_now(); os._exit(0)"
    subprocess.run([sys.executable, "-c", code], cwd=tmp_path, check=True)
    (tmp_path / "db" / "owner.lock").unlink()
    (tmp_path / "link").symlink_to("db")
    with au.open(tmp_path / "link", replicas=1) as db:
        db.failover()
        add(db, 2)
    assert restored(place) == [1, 2]


def test_a_restore_beside_its_source_uploads_nothing(place: Path, tmp_path: Path) -> None:
    with au.open(tmp_path / "db"):
        with pytest.warns(au.BackupWarning, match="is paused: this cluster was restored"):
            staging = au.restore(place, tmp_path / "staging", backup=place, wait=True)
        add_unconfirmed(staging, 2)
    add_unconfirmed(open_paused(tmp_path / "staging", "was restored"), 3)
    assert not (place / "clusters").exists()
    assert restored(place) == [1]


def test_a_copy_leaves_the_wrapped_key_of_the_original_alone(tmp_path: Path) -> None:
    place = tmp_path / "backup"
    with au.open(tmp_path / "db", backup=place, encryption_key=KEY) as db:
        add(db, 1)
    db = open_paused(shutil.copytree(tmp_path / "db", tmp_path / "copy"), "is a copy", encryption_key=KEY)
    with pytest.raises(ex.BackupFailed, match="keep both"):
        db.change_encryption_key(bytes(32))
    add_unconfirmed(db, 2)
    assert restored(place, encryption_key=KEY) == [1]
