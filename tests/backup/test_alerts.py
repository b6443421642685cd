"""A backup that does not work warns at open and close, logs, and shows in the metrics."""

from __future__ import annotations

import json
import logging
import shutil
import urllib.request
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine.cli import main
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


def health(server: au.Server) -> dict[str, str]:
    with urllib.request.urlopen(f"{server.http_url}/health/writer") as answer:
        return json.load(answer)


def test_a_stalled_backup_fails_the_check_but_keeps_the_writer_in_service(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    place, away, check = tmp_path / "backup", tmp_path / "away", ["status", str(tmp_path / "db"), "--check"]
    with (
        au.open(tmp_path / "db", backup=place, backup_interval=0.1) as db,
        db.serve("127.0.0.1", 0, http_port=0, trust=True) as server,
    ):
        db.backup_now()
        assert main(check) == 0
        assert eventually(lambda: health(server)["backup"] == "ok")
        monkeypatch.setattr("aurora_engine.backup.STALL_S", 0.1)
        place.rename(away)
        place.touch()
        add(db, 1)
        assert eventually(lambda: main(check) == 1, every_s=0.1)
        assert "Check failed: the backup has stalled" in capsys.readouterr().err
        assert eventually(lambda: "has stalled" in health(server)["backup"])
        place.unlink()
        away.rename(place)
        db.backup_now()
        assert eventually(lambda: main(check) == 0, every_s=0.1)


@pytest.mark.filterwarnings("ignore::aurora_engine.BackupWarning")
def test_a_refused_backup_fails_the_check_at_once(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    au.open(memory=True, backup=tmp_path / "backup").close()
    with au.open(tmp_path / "db", backup=tmp_path / "backup", shared=True) as db:
        assert eventually(lambda: db.backup.status().state == "refused")
        assert main(["status", str(tmp_path / "db"), "--check"]) == 1
    assert "Check failed: the backup is refused: " in capsys.readouterr().err
    assert main(["status", str(tmp_path / "db"), "--check"]) == 1
    assert "Check failed: the backup had a fault when the cluster was closed: " in capsys.readouterr().err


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
