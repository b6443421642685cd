"""A restored cluster writes its own history to the location that it came from."""

from __future__ import annotations

import datetime as dt
import os
import shutil
import struct
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.__main__ import main
from aurora_engine.verifier.encoding.crc import crc32c
from tests.backup.common import KEY, add, files, numbers, restored, successor, verified
from tests.s3 import S3


class Large(au.Row, key="id"):
    id: int
    data: bytes


def test_a_restored_cluster_replaces_a_source_that_has_ended(tmp_path: Path) -> None:
    place = tmp_path / "backup"
    with au.open(tmp_path / "source", backup=place) as db:
        source, good = db.status().cluster, add(db, 1)
        mistake = add(db, 2)
        db.snapshot("mistake")
    before, between = files(place), dt.datetime.now(dt.UTC)
    au.restore(place, tmp_path / "second", at=good, wait=True).close()
    with pytest.warns(au.BackupWarning, match="is paused"):
        db = au.open(tmp_path / "second", backup=place)
    with db:
        second = db.status().cluster
        db.backup.confirm()
    with pytest.raises(ex.BackupFailed, match=rf"{second} \(restored at .*{source} \(the original"):
        restored(place)
    assert verified(place) == [1], "the restore is the latest change"
    with au.open(tmp_path / "second") as db:
        add(db, 3)
        db.backup.base()
    assert files(place).items() >= before.items()
    assert au.backups(place).clusters == (second, source)
    assert (au.explain_restore(place).cluster, au.backups(place, cluster=source).cluster) == (second, source)
    with pytest.raises(ex.BackupFailed, match=source):
        restored(place)
    assert verified(place) == [1, 3]
    for read in (restored, verified):
        assert read(place, cluster=second) == [1, 3]
        assert read(place, cluster=source) == [1, 2]
        assert [read(place, at=at) for at in (between, mistake, "mistake")] == [[1, 2]] * 3
        with pytest.raises(ex.AuroraError, match=source):
            read(place, cluster="0" * 32)
    assert main(["verify", str(place), "--cluster", source, "--quiet"]) == 0
    with successor(place, tmp_path / "third", cluster=second) as db:
        add(db, 4)
    for entry in set(place.iterdir()) - {place / "clusters"}:
        shutil.move(entry, tmp_path)
    with au.open(tmp_path / "third") as db:
        add(db, 5)
    assert restored(place) == verified(place) == [1, 3, 4, 5], "a history needs no object of another"


def test_the_source_and_a_restored_cluster_run_side_by_side(s3: S3, tmp_path: Path) -> None:
    url = s3.url()
    with au.open(memory=True, backup=url, backup_key=KEY) as source:
        add(source, 1)
        source.backup_now()
        with successor(url, key=KEY, backup_key=KEY) as second:
            add(second, 2)
            second.snapshot("own")
            second.backup_now()
            add(source, 3)
            source.snapshot("own")
            source.backup.base()
            with pytest.raises(ex.BackupFailed, match=second.status().cluster):
                restored(url, key=KEY)
            with pytest.raises(ex.BackupFailed, match="could mean 2 histories"):
                au.copy_snapshot(url, "own", tmp_path / "either", key=KEY)
            for name, db in (("source", source), ("second", second)):
                assert restored(url, key=KEY, cluster=db.status().cluster) == numbers(db)
                assert au.drill(url, key=KEY, source=db, memory=True).lsn == db.vdl
                db.copy_snapshot("own", tmp_path / name)
                assert restored(tmp_path / name, key=KEY) == numbers(db)
        assert verified(url, key=KEY) == [1, 3]


def test_a_lazy_restore_resumes_from_the_same_history(tmp_path: Path) -> None:
    place = tmp_path / "backup"
    with au.open(memory=True, backup=place) as db:
        add(db, -1)
    with successor(place) as db:
        db.load(db.create_table("large", Large), [Large(n, os.urandom(1000)) for n in range(3000)])
    with au.restore(place, tmp_path / "lazy", bytes_per_s=1) as db:
        assert db.status().restore is not None
    with au.open(tmp_path / "lazy", restore_url=place.rename(tmp_path / "moved")) as db:
        assert db.status().restore is not None
        db.wait_restored()
        assert db.scan(db.table("large")).count() == 3000


def back_up_in_plaintext(place: Path, path: Path) -> None:
    au.restore(place, path, key=KEY, wait=True).close()
    with pytest.warns(au.BackupWarning, match="the backup is encrypted"):
        au.open(path, backup=place).close()


def test_clones_and_plaintext_are_refused(tmp_path: Path) -> None:
    place = tmp_path / "backup"
    with au.open(tmp_path / "db", backup=place, backup_key=KEY) as db:
        add(db, 1)
        db.clone(tmp_path / "clone").close()
    before = files(place)
    with pytest.warns(au.BackupWarning, match="another cluster's backup"):
        au.open(tmp_path / "clone", backup=place, backup_key=KEY).close()
    back_up_in_plaintext(place, tmp_path / "plain")
    assert files(place) == before


def test_a_location_keeps_its_key_and_lineage_without_its_first_history(tmp_path: Path) -> None:
    place = tmp_path / "backup"
    with au.open(memory=True, backup=place, backup_key=KEY) as db:
        add(db, 1)
    with successor(place, key=KEY, backup_key=KEY) as db:
        add(db, 2)
    for entry in set(place.iterdir()) - {place / "clusters"}:
        shutil.move(entry, tmp_path)
    before = files(place)
    back_up_in_plaintext(place, tmp_path / "plain")
    with pytest.warns(au.BackupWarning, match="another cluster's backup"):
        au.open(memory=True, backup=place, backup_key=KEY).close()
    au.open(memory=True, backup=tmp_path / "unrelated").close()
    with pytest.warns(au.BackupWarning, match="another cluster's backup"):
        au.restore(tmp_path / "unrelated", memory=True, backup=place, backup_key=KEY).close()
    assert files(place) == before
    with successor(place, key=KEY, backup_key=KEY) as db:
        add(db, 3)
    assert list(place.iterdir()) == [place / "clusters"]
    assert restored(place, key=KEY) == [1, 2, 3]


def test_a_clone_of_the_first_release_is_refused(tmp_path: Path) -> None:
    place = tmp_path / "backup"
    with au.open(tmp_path / "db", backup=place) as db:
        add(db, 1)
        db.clone(tmp_path / "clone").close()
    # That release did not mark clones. Readers ignore a setting with an unknown name.
    for path in (tmp_path / "clone").rglob("manifest-*"):
        data = path.read_bytes()
        assert b"branched" in data
        body = data[24:].replace(b"branched", b"branchee")
        header = data[:16] + struct.pack("<I", crc32c(body))
        path.write_bytes(header + struct.pack("<I", crc32c(header)) + body)
    before = files(place)
    with pytest.warns(au.BackupWarning, match="another cluster's backup"):
        au.open(tmp_path / "clone", backup=place).close()
    assert files(place) == before


def test_a_restore_stops_at_commits_that_only_an_idle_source_has(tmp_path: Path) -> None:
    with au.open(memory=True, backup=tmp_path) as db:
        source, first = db.status().cluster, add(db, 1)
        add(db, 2)
        db.backup_now()
        with successor(tmp_path, at=first):
            pass
        for at in (None, dt.datetime.now(dt.UTC)):
            with pytest.raises(ex.BackupFailed, match=f"pass one as cluster=.*{source}"):
                restored(tmp_path, at=at)
            assert au.explain_restore(tmp_path, at=at).alternatives == (source,)
        assert restored(tmp_path, cluster=source) == [1, 2]


def test_a_backup_of_the_first_release_takes_a_second_history(tmp_path: Path) -> None:
    place = Path(shutil.copytree(Path(__file__).parents[1] / "data" / "backups" / "plain", tmp_path / "backup"))
    before, first = files(place), au.explain_restore(place)
    with successor(place) as db:
        add(db, 1)
    assert restored(place) == [1]
    assert au.explain_restore(place, cluster=first.cluster) == first
    assert files(place).items() >= before.items()
