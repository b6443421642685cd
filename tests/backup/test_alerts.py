"""A backup that does not work warns at open and close, logs, and shows in the metrics."""

from __future__ import annotations

import logging
import shutil
from pathlib import Path

import pytest

import aurora_engine as au
from tests.backup.common import add, files, restored
from tests.s3 import S3, s3_error
from tests.support import eventually


def metrics(db: au.Cluster) -> tuple[list[str], float]:
    """The states that are set, and the lag."""
    values = {metric.name: metric.values for metric in db.metrics()}
    states = [state for state, value in values["aurora_engine_backup_state"].items() if value]
    return states, values["aurora_engine_backup_lag_seconds"][""]


def test_another_clusters_backup_is_refused_loudly(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    place = tmp_path / "backup"
    with au.open(memory=True, backup=place) as db:
        add(db, 1)
        db.backup_now()
        assert metrics(db) == (["running"], 0)
    before = files(place)
    with pytest.warns(au.BackupWarning, match="is refused: .*another cluster's backup") as at_open:
        other = au.open(tmp_path / "other", backup=place)
    add(other, 2)
    with pytest.raises(au.exceptions.BackupFailed, match="another cluster's backup"):
        other.backup_now()
    states, lag = metrics(other)
    assert states == ["refused"]
    assert lag > 0
    with pytest.warns(au.BackupWarning, match="is refused") as at_close:
        other.close()
    other.close()
    assert [warning.filename for warning in (*at_open, *at_close)] == [__file__] * 2
    assert [(record.name, record.levelname) for record in caplog.records] == [("aurora_engine.backup", "WARNING")] * 2
    assert files(place) == before


def test_a_warning_that_is_an_error_leaves_the_cluster_closed(tmp_path: Path) -> None:
    au.open(memory=True, backup=tmp_path / "backup").close()
    with pytest.raises(au.BackupWarning) as caught:
        au.open(tmp_path / "db", backup=tmp_path / "backup")
    assert "refused" in str(caught.value)
    au.open(tmp_path / "db", backup=False).close()


def test_a_failure_and_its_end_are_logged(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, "aurora_engine.backup")
    place, away = tmp_path / "backup", tmp_path / "away"
    with au.open(memory=True, backup=place, backup_interval=0.1) as db:
        db.backup_now()
        place.rename(away)
        place.touch()
        add(db, 1)
        assert eventually(lambda: "is failing" in caplog.text)
        assert metrics(db)[0] == ["failing"]
        place.unlink()
        away.rename(place)
        db.backup_now()
        assert eventually(lambda: "has resumed" in caplog.text)
    assert restored(place) == [1]


def test_a_backup_that_fails_at_close_warns(tmp_path: Path) -> None:
    place = tmp_path / "backup"
    db = au.open(tmp_path / "db", backup=place)
    db.backup_now()
    shutil.rmtree(place)
    add(db, 1)
    with pytest.warns(au.BackupWarning, match="is failing"):
        db.close()
    with au.open(tmp_path / "db", read_only=True) as closed:
        assert closed.backup.status().last_error is not None


def test_denied_access_warns_at_open(s3: S3) -> None:
    s3.fault = lambda _: s3_error(403, "AccessDenied")
    with pytest.warns(au.BackupWarning, match="access denied"):
        db = au.open(memory=True, backup=s3.url())
    with pytest.warns(au.BackupWarning, match="access denied"):
        db.close()
