"""A snapshot of a whole disk keeps the path and identity of a cluster directory, but not its right to the backup."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.__main__ import main
from tests.backup.common import add, files, restored, verified
from tests.storage.test_mounts import WITH_MOUNTS

NO_SOCKETS = shutil.ignore_patterns("*.sock")
ADD = """
import sys, warnings, aurora_engine as au
from tests.backup.common import add
warnings.simplefilter("ignore")
with au.open(sys.argv[1], backup=sys.argv[2]) as db:
    if sys.argv[4] == "True":
        db.backup.confirm()
    add(db, int(sys.argv[3]))
    print(db.backup.status().problem)
"""


def add_on(home: Path, number: int, *, machine: str, disk: str, disk_id: str = "serial", confirm: bool = False) -> str:
    """Commits in a process that sees these ids, and returns the problem of its backup."""
    device = home.stat().st_dev
    block = home / "block" / f"{device >> 8}:{device & 255}"
    (block / "device").mkdir(parents=True, exist_ok=True)
    (block / disk_id).write_text(disk)
    (home / "etc").mkdir(exist_ok=True)
    (home / "etc" / "machine-id").write_text(machine)
    script = 'mount --bind "$0/block" /sys/dev/block && mount --bind "$0/etc/machine-id" /etc/machine-id && exec "$@"'
    command = [*WITH_MOUNTS, "sh", "-c", script, home, sys.executable, "-c", ADD, home / "db", home / "backup"]
    return subprocess.check_output(
        [*command, str(number), str(confirm)], cwd=Path(__file__).parents[2], text=True
    ).strip()


def require_hardware_ids(folder: Path) -> None:
    if folder.stat().st_dev >> 8 == 0 or not Path("/etc/machine-id").exists():
        pytest.skip("the ids are used only on a block device")


@pytest.mark.parametrize("other", [{"machine": "two"}, {"disk": "two"}], ids=["machine", "disk"])
def test_another_machine_or_disk_uploads_nothing(tmp_path: Path, other: dict[str, str]) -> None:
    require_hardware_ids(tmp_path)
    first = {"machine": "one", "disk": "one"}
    assert add_on(tmp_path, 1, **first) == "None"
    before = files(tmp_path / "backup")
    assert add_on(tmp_path, 2, **first | other) == "the backup is paused"
    assert files(tmp_path / "backup") == before
    # An id that a container does not see proves nothing.
    assert add_on(tmp_path, 3, **first | dict.fromkeys(other, "")) == "None"
    assert restored(tmp_path / "backup") == [1, 2, 3]


@pytest.mark.parametrize("disk_id", ["wwid", "device/wwid"])
def test_the_same_disk_on_a_replaced_machine_continues_the_backup(tmp_path: Path, disk_id: str) -> None:
    require_hardware_ids(tmp_path)
    assert add_on(tmp_path, 1, machine="one", disk="one", disk_id=disk_id) == "None"
    assert add_on(tmp_path, 2, machine="two", disk="one", disk_id=disk_id) == "None"
    # The machine counts again if the disk has no id, and an equal machine does not excuse another disk.
    assert add_on(tmp_path, 3, machine="three", disk="", disk_id=disk_id) == "the backup is paused"
    assert add_on(tmp_path, 4, machine="two", disk="two", disk_id=disk_id) == "the backup is paused"
    assert restored(tmp_path / "backup") == [1, 2]


def exchange(home: Path) -> None:
    """Exchanges the contents of ``db`` and ``other``. The directory ``db`` stays the same one."""
    (home / "moving").mkdir()
    for source, target in (("db", "moving"), ("other", "db"), ("moving", "other")):
        for entry in list((home / source).iterdir()):
            entry.rename(home / target / entry.name)
    (home / "moving").rmdir()


def open_refused(path: Path) -> None:
    with pytest.warns(au.BackupWarning, match="is refused: the backup has diverged"):
        au.open(path).close()
    assert main(["status", str(path), "--check"]) == 1


def test_a_restore_does_not_choose_between_equal_claims(tmp_path: Path) -> None:
    path, place = tmp_path / "db", tmp_path / "backup"
    with au.open(path, backup=place) as db:
        add(db, 1)
        cluster = db.status().cluster
    shutil.copytree(path, tmp_path / "other", ignore=NO_SOCKETS)
    with au.open(path) as db:
        add(db, 2)
    exchange(tmp_path)
    open_refused(path)
    with pytest.raises(ex.BackupFailed, match=f"two instances .*{cluster}"):
        restored(place)
    assert restored(place, cluster=cluster) == verified(place) == [1, 2]
    exchange(tmp_path)
    assert main(["confirm-backup", str(path)]) == 0
    assert restored(place) == [1, 2]
    exchange(tmp_path)
    open_refused(path)
    assert restored(place) == [1, 2]


def test_a_snapshot_that_lacks_commits_disputes_nothing(tmp_path: Path) -> None:
    path, place = tmp_path / "db", tmp_path / "backup"
    with au.open(path, backup=place) as db:
        add(db, 1)
        db.backup_now()
    crash = "import os, sys, shutil, aurora_engine as au; db = au.open('db'); db.backup_now(); "
    crash += "shutil.copytree('db', 'other', ignore=shutil.ignore_patterns('*.sock')); "
    crash += "db.sql('INSERT INTO numbers VALUES (2)'); os._exit(0)"
    subprocess.run([sys.executable, "-c", crash], cwd=tmp_path, check=True)
    au.open(path).close()
    before = files(place)
    exchange(tmp_path)
    open_refused(path)
    assert files(place) == before
    assert restored(place) == [1, 2]
