"""What a backup and its cluster store about the writer: hardware ids, disputes, confirmations and a kept retention."""

import json
import shutil
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.backup.common import add, numbers, restored, verified
from tests.backup.test_disk_snapshots import NO_SOCKETS, add_on, exchange, require_hardware_ids
from tests.compat.releases import FORMAT_14, FORMAT_15, unpack
from tests.compat.test_stored_data import newest_manifests

IDS = {"machine": "one", "disk": "one", "disk_id": "wwid"}


def create_sample(folder: Path) -> None:
    """``disputed`` is ``backup`` from before the confirmation of ``db``. The backup of ``off`` is switched off."""
    add_on(folder, 1, **IDS)
    shutil.copytree(folder / "db", folder / "other", ignore=NO_SOCKETS)
    add_on(folder, 2, **IDS)
    exchange(folder)
    add_on(folder, 9, **IDS)
    exchange(folder)
    shutil.copytree(folder / "backup", folder / "disputed")
    add_on(folder, 3, **IDS, confirm=True)
    with au.open(folder / "off", backup=folder / "dropped", backup_retention_days=30) as db:
        add(db, 1)
    au.open(folder / "off", backup=False).close()
    for name in ("other", "dropped", "block", "etc"):
        shutil.rmtree(folder / name)


def backup_setting(cluster: Path) -> dict:
    text = newest_manifests(cluster)[0].read_bytes().decode("latin-1")
    return json.JSONDecoder().raw_decode(text, text.index('{"url":'))[0]


@pytest.fixture
def sample(tmp_path: Path) -> Path:
    return unpack(FORMAT_15, "backup_writer", tmp_path)


def test_a_stored_dispute_stops_a_restore_until_it_is_settled(sample: Path) -> None:
    cluster = json.loads((sample / "disputed" / "format").read_text())["cluster"]
    with pytest.raises(ex.BackupFailed, match="two instances"):
        restored(sample / "disputed")
    assert restored(sample / "disputed", cluster=cluster) == [1, 2]
    assert any((sample / "backup" / "disputes").iterdir())
    assert restored(sample / "backup") == [1, 2, 3]


@pytest.mark.parametrize(
    ("name", "rows"), [("disputed", [1, 2]), ("backup", [1, 2, 3]), ("db", [1, 2, 3]), ("off", [1])]
)
def test_the_verifier_reads_the_sample(sample: Path, name: str, rows: list[int]) -> None:
    assert verified(sample / name) == rows


def test_a_stored_retention_applies_to_the_next_backup(sample: Path) -> None:
    with au.open(sample / "off", create=False, backup=sample / "next") as db:
        assert (db.backup.status().retention_days, numbers(db)) == (30, [1])


def test_the_same_hardware_has_the_stored_digests(sample: Path, tmp_path: Path) -> None:
    """Other digests would pause every backup after an upgrade."""
    require_hardware_ids(tmp_path)
    add_on(tmp_path, 1, **IDS)
    stored = backup_setting(sample / "db")["home_hardware"]
    assert stored.keys() == {"machine-id", "wwid"}
    assert backup_setting(tmp_path / "db")["home_hardware"] == stored


def test_a_backup_from_before_these_items_continues(tmp_path: Path) -> None:
    folder = unpack(FORMAT_14, "definitions", tmp_path)
    assert not backup_setting(folder / "db").keys() & {"home_hardware", "confirmed_epoch"}
    # The sample was written at another path.
    with pytest.warns(au.BackupWarning, match="is paused"):
        db = au.open(folder / "db", create=False, backup=folder / "backup")
    with db:
        db.backup.confirm()
        add(db, 1)
    assert restored(folder / "backup") == verified(folder / "backup") == [1]
