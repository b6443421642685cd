"""The backup setting is stored with the cluster, without its secrets."""

from __future__ import annotations

import datetime as dt
import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.__main__ import main
from tests.backup.common import KEY, add, files, restored
from tests.s3 import S3, MetadataService, s3_error
from tests.support import eventually


def add_while_paused(path: Path, number: int, reason: str, **options: Any) -> None:
    with pytest.warns(au.BackupWarning, match=f"is paused: .*{reason}"):
        db = au.open(path, **options)
    add(db, number)
    status = db.backup.status()
    assert (status.state, status.lag_s > 0) == ("paused", True)
    with pytest.raises(ex.BackupFailed, match=reason):
        db.backup_now()
    with pytest.warns(au.BackupWarning, match="is paused"):
        db.close()


def test_the_backup_stays_on_until_it_is_turned_off(tmp_path: Path) -> None:
    path, place = tmp_path / "db", tmp_path / "backup"
    with au.open(path, backup=place, backup_retention_days=30, backup_interval=dt.timedelta(minutes=1)) as db:
        add(db, 1)
    for number, options, days in ((2, {}, 30), (3, {"backup": place}, 30), (4, {"backup_retention_days": 7}, 7)):
        with au.open(path, **options) as db:
            add(db, number)
            status = db.backup.status()
            assert (status.url, status.retention_days, status.interval_s) == (str(place), days, 60)
    for number, options in ((5, {"backup": False}), (6, {})):
        with au.open(path, **options) as db:
            add(db, number)
            assert db.status().backup is None
    assert restored(place) == [1, 2, 3, 4]


def test_clones_and_restores_have_no_backup(tmp_path: Path) -> None:
    with au.open(tmp_path / "db", backup=tmp_path / "backup") as db:
        add(db, 1)
        with db.clone(tmp_path / "clone") as clone:
            assert clone.status().backup is None
    au.restore(tmp_path / "backup", tmp_path / "restored", wait=True).close()
    for name in ("clone", "restored"):
        with au.open(tmp_path / name) as db:
            assert db.status().backup is None


def test_a_relative_directory_keeps_its_meaning(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "elsewhere").mkdir()
    monkeypatch.chdir(tmp_path)
    with au.open("db", backup="backup") as db:
        add(db, 1)
    monkeypatch.chdir("elsewhere")
    with au.open(tmp_path / "db") as db:
        add(db, 2)
    assert restored(tmp_path / "backup") == [1, 2]
    assert not list(Path().iterdir())


@pytest.mark.parametrize("leaves_directory", [False, True])
@pytest.mark.parametrize("end", ["db.close()", "os._exit(0)"])
def test_a_backup_that_has_disappeared_is_not_created_again(tmp_path: Path, end: str, leaves_directory: bool) -> None:
    path, place = tmp_path / "db", tmp_path / "backup"
    code = f"import os, aurora_engine as au; db = au.open('db', backup='backup'); db.backup_now(); {end}"
    subprocess.run([sys.executable, "-c", code], cwd=tmp_path, check=True)
    place.rename(tmp_path / "away")
    if leaves_directory:
        place.mkdir()
    with pytest.warns(au.BackupWarning, match="is failing: .*has disappeared"):
        db = au.open(path)
    with db:
        add(db, 1)
        assert (place.exists(), list(place.glob("*"))) == (leaves_directory, [])
        (tmp_path / "away").rename(place)
        db.backup_now()
        assert eventually(lambda: db.backup.status().state == "running")
    assert restored(place) == [1]
    shutil.rmtree(place)
    au.open(path, backup=place).close()
    assert restored(place) == [1]


def test_a_location_that_was_never_reached_is_created_later(s3: S3, tmp_path: Path) -> None:
    with au.open(tmp_path / "db", backup=tmp_path / "earlier") as db:
        add(db, 1)
    s3.fault = lambda _: s3_error(403, "AccessDenied")
    with pytest.warns(au.BackupWarning, match="is failing"):
        au.open(tmp_path / "db", backup=s3.url()).close()
    s3.fault = lambda _: None
    au.open(tmp_path / "db").close()
    assert restored(s3.url()) == [1]


def test_without_its_key_the_backup_pauses(tmp_path: Path) -> None:
    path, place = tmp_path / "db", tmp_path / "backup"
    with au.open(path, backup=place, backup_key=KEY) as db:
        add(db, 1)
    stored = b"".join(files(path).values())
    assert KEY not in stored
    assert KEY.hex().encode() not in stored
    # An empty location would accept plaintext.
    place.rename(tmp_path / "away")
    add_while_paused(path, 2, "key is missing")
    add_while_paused(path, 3, "key is missing", backup=f"{place}/")
    add_while_paused(path, 4, "wrong encryption key", backup_key=bytes(32))
    assert not place.exists()
    (tmp_path / "away").rename(place)
    au.open(path, backup_key=KEY).close()
    assert restored(place, key=KEY) == [1, 2, 3, 4]


def test_a_key_that_the_backup_refused_can_be_corrected(tmp_path: Path) -> None:
    path, place = tmp_path / "db", tmp_path / "backup"
    au.open(path, backup=place, backup_key=KEY).close()
    au.open(path, backup=False).close()
    with pytest.warns(au.BackupWarning, match="wrong encryption key"):
        au.open(path, backup=place, backup_key=bytes(32)).close()
    with au.open(path, backup=place, backup_key=KEY) as db:
        add(db, 1)
    assert restored(place, key=KEY) == [1]


def test_a_paused_backup_holds_no_history_back(tmp_path: Path) -> None:
    path, place = tmp_path / "db", tmp_path / "backup"
    with au.open(path, backup=place, backup_key=KEY, window=dt.timedelta(milliseconds=200)) as db:
        add(db, 1)
    with pytest.warns(au.BackupWarning, match="is paused"):
        db = au.open(path)
    unsaved = add(db, 2)
    add(db, 3)
    assert eventually(lambda: db.status().points.gc_horizon > unsaved.lsn)
    with pytest.warns(au.BackupWarning, match="is paused"):
        db.close()
    au.open(path, backup_key=KEY).close()
    assert restored(place, key=KEY) == [1, 2, 3]


def test_without_its_credentials_the_backup_makes_no_request(
    s3: S3, metadata_service: MetadataService, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "db"
    with au.open(path, backup=s3.url()) as db:
        add(db, 1)
    before = len(s3.requests), len(metadata_service.requests)
    with monkeypatch.context() as patch:
        for name in ("AWS_METADATA_ENDPOINT", "AWS_EC2_METADATA_SERVICE_ENDPOINT"):
            patch.setenv(name, metadata_service.endpoint)
        patch.delenv("AWS_ACCESS_KEY_ID")
        patch.delenv("AWS_SECRET_ACCESS_KEY")
        add_while_paused(path, 2, "credentials")
        add_while_paused(path, 3, "credentials", backup=s3.url(), backup_drill=dt.timedelta(milliseconds=1))
    assert (len(s3.requests), len(metadata_service.requests)) == before
    au.open(path).close()
    assert restored(s3.url()) == [1, 2, 3]


def test_another_endpoint_in_the_environment_pauses_the_backup(
    s3: S3, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patch:
        patch.setenv("AWS_ENDPOINT_URL", s3.endpoint)
        au.open(tmp_path / "db", backup=f"s3://{s3.bucket}/backup").close()
    add_while_paused(tmp_path / "db", 1, "another endpoint")


def test_a_password_in_the_url_is_neither_stored_nor_shown(s3: S3, tmp_path: Path) -> None:
    path, url = tmp_path / "db", s3.url().replace("http://", "http://someone:hunter2@")
    s3.fault = lambda _: s3_error(403, "AccessDenied")
    with pytest.warns(au.BackupWarning) as caught, au.open(path, backup=url) as db:
        shown = f"{eventually(lambda: db.backup.status().last_error is not None)} {db.status()} {db.events()}"
    assert "backup failed" in shown
    assert "hunter2" not in f"{shown} {[str(warning.message) for warning in caught]}"
    assert b"hunter2" not in b"".join(files(path).values())
    add_while_paused(path, 1, "password")


def test_a_lazy_restore_does_not_show_the_password(s3: S3, tmp_path: Path) -> None:
    url = s3.url().replace("http://", "http://someone:hunter2@")
    with au.open(memory=True, backup=url) as db:
        db.load("large", {"id": list(range(3000)), "data": [os.urandom(1000) for _ in range(3000)]}, key="id")
    with au.restore(url, tmp_path / "lazy", bytes_per_s=1) as db:
        assert s3.url() in repr(db.status().restore)
        s3.fault = lambda _: s3_error(403, "AccessDenied")
        with pytest.raises(ex.RestoreIncomplete) as caught:
            list(db.scan("large"))
        assert "hunter2" not in f"{caught.value} {vars(caught.value)} {db.status()!r} {db.events()}"
        with pytest.raises(ex.RestoreIncomplete) as caught:
            db.wait_restored(timeout=0.01)
        assert "hunter2" not in f"{caught.value} {vars(caught.value)}"
        eventually(lambda: main(["status", str(tmp_path / "lazy"), "--check"]) == 1)


def test_the_status_of_a_closed_cluster_shows_its_backup(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path, place = tmp_path / "db", tmp_path / "backup"
    with au.open(path, backup=place, backup_key=KEY) as db:
        last = add(db, 1)
    before = files(place)
    assert main(["status", str(path), "--json"]) == 0
    shown = json.loads(capsys.readouterr().out)
    backup = shown["backup"]
    assert [backup[name] for name in ("state", "restorable_lsn", "lag_s")] == ["stopped", last.lsn, 0]
    assert f"{place}: stopped, restorable up to" in shown["text"]
    assert files(place) == before


def test_the_interval_sets_the_number_of_requests(s3: S3) -> None:
    with au.open(memory=True, backup=s3.url(), backup_interval=3600) as db:
        db.backup_now()
        add(db, 0)
        db.backup_now()
        before = db.backup.status().manifest
        s3.requests.clear()
        for number in range(1, 16):
            add(db, number)
            time.sleep(0.1)
        db.backup_now()
        # A wake-up that arrived during an earlier round may start one more.
        rounds = db.backup.status().manifest - before
        assert rounds <= 2
        assert sorted(request.method for request in s3.requests) == sorted(["HEAD", "PUT", "PUT"] * rounds)


@pytest.mark.parametrize(
    ("option", "value"),
    [("backup", ""), *(("backup_interval", bad) for bad in (0, -1, "1", True, 1e9, float("inf")))],
)
def test_invalid_options_are_named(tmp_path: Path, option: str, value: object) -> None:
    options: dict[str, Any] = {"backup": tmp_path / "backup", option: value}
    with pytest.raises(ex.InvalidOption) as caught:
        au.open(tmp_path / "db", **options)
    assert caught.value.option == option
    assert not list(tmp_path.iterdir())


def test_a_chosen_retention_outlasts_a_pause_and_a_move(tmp_path: Path) -> None:
    path = tmp_path / "db"
    au.open(path, backup=tmp_path / "first", backup_retention_days=30).close()
    for _ in range(2):
        au.open(path, backup=False).close()
    for name in ("first", "second"):
        au.open(path, backup=tmp_path / name).close()
        assert au.backups(tmp_path / name).retention_days == 30


def test_an_encrypted_backup_does_not_continue_in_plaintext(tmp_path: Path) -> None:
    path, place = tmp_path / "db", tmp_path / "backup"
    with au.open(path, backup=place, backup_key=KEY) as db:
        add(db, 1)
        db.snapshot("one")
        db.copy_snapshot("one", tmp_path / "copied by the cluster")
    au.copy_snapshot(place, "one", tmp_path / "copied", key=KEY)
    au.restore(place, memory=True, key=KEY, backup=tmp_path / "of a restore").close()
    with pytest.raises(ex.InvalidOption, match="backup_key"):
        au.open(path, backup=tmp_path / "moved")
    assert not (tmp_path / "moved").exists()
    au.open(path, backup=tmp_path / "moved", backup_key=KEY).close()
    for name in ("copied by the cluster", "copied", "of a restore", "moved"):
        with pytest.raises(ex.BackupFailed, match="encrypted"):
            restored(tmp_path / name)
        assert restored(tmp_path / name, key=KEY) == [1]
