"""A backup records the feature level of its cluster, and a release reads only the levels that it knows."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.verifier.backup.packed import unpack
from aurora_engine.verifier.cluster.manifest import FEATURE_LEVEL
from tests.backup.common import add, files, restored, verified
from tests.verifier.backup_writer import pack


def newest(place: Path) -> tuple[str, dict[str, Any]]:
    path = max((place / "manifests").iterdir())
    name = f"manifests/{path.name}"
    return name, json.loads(unpack(path.read_bytes(), name, None)[0])


def test_a_level_that_older_releases_would_ignore_changes_the_format_field(tmp_path: Path) -> None:
    place = tmp_path / "backup"
    with au.open(memory=True, backup=place) as db:
        add(db, 1)
        db.backup_now()
        _, manifest = newest(place)
        assert (manifest["format"], 0 < manifest["volume"]["feature_level"] < 17) == (1, True)
        db.sql("CREATE FUNCTION total() RETURNS bigint RETURN (SELECT count(*) FROM numbers)")
        db.snapshot("bound")
        db.copy_snapshot("bound", tmp_path / "archive")
    for backup in (place, tmp_path / "archive"):
        _, manifest = newest(backup)
        level = manifest["volume"]["feature_level"]
        assert (manifest["format"], level >= 17) == (f"1, feature level {level}", True)
        assert restored(backup) == verified(backup) == [1]


def test_a_newer_level_is_refused_whatever_else_has_changed(tmp_path: Path) -> None:
    place, level = tmp_path / "backup", FEATURE_LEVEL + 1
    with au.open(tmp_path / "db", backup=place) as db:
        add(db, 1)
    name, manifest = newest(place)
    manifest["volume"]["feature_level"], manifest["log"] = level, "in another form"
    (place / name).write_bytes(pack(json.dumps(manifest).encode(), name))
    before = files(place)
    with pytest.raises(ex.BackupFailed, match=f"feature level {level}, .* use a newer release"):
        au.restore(place, tmp_path / "restored")
    assert not (tmp_path / "restored").exists()
    with pytest.raises(ex.NewerFormat, match=f"got {level}"):
        au.verify(place)
    with pytest.warns(au.BackupWarning, match=f"is refused: the backup has feature level {level}"):
        au.open(tmp_path / "db").close()
    assert files(place) == before
