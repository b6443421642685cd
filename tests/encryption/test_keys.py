"""A wrong key changes nothing, and a change of the key rewrites no data."""

import shutil

import pytest
import sqlalchemy

import aurora_engine as au
from aurora_engine import dbapi
from aurora_engine.exceptions import SnapshotExists, UnknownSnapshot
from aurora_engine.verifier.cluster.manifest import Manifest
from tests.encryption.markers import (
    KEY,
    MARKER,
    OTHER_KEY,
    ROWS,
    TABLE,
    check_rows,
    check_verifies,
    fingerprint,
    key_file,
    plant,
    refused,
)

MODES = [{}, {"shared": True}, {"read_only": True}, {"takeover": True}, {"salvage": True}]


def test_a_wrong_or_missing_key_changes_nothing(encrypted):
    before = fingerprint(encrypted)
    for key, fault in ((None, "is encrypted; pass its key"), (OTHER_KEY, "wrong encryption key")):
        for mode in MODES:
            with refused(fault):
                au.open(encrypted, encryption_key=key, **mode)
        with refused(fault):
            au.verify(encrypted, encryption_key=key)
        with refused(fault):
            au.drop_cluster(encrypted, name=encrypted.name, encryption_key=key)
    assert fingerprint(encrypted) == before


def test_a_key_for_a_plain_cluster_changes_nothing(cluster_dir):
    with au.open(cluster_dir) as db, refused("not encrypted"):
        db.change_encryption_key(KEY)
    before = fingerprint(cluster_dir)
    for mode in MODES:
        with refused("is not encrypted; omit"):
            au.open(cluster_dir, encryption_key=KEY, **mode)
    with refused("is not encrypted; omit"):
        au.verify(cluster_dir, encryption_key=KEY)
    assert fingerprint(cluster_dir) == before


@pytest.mark.parametrize("key", [b"", b"short", "x" * 32, lambda: bytes(33)])
def test_a_key_has_32_bytes(cluster_dir, key):
    with refused("expected 32 bytes") as raised:
        au.open(cluster_dir, encryption_key=key)
    assert raised.value.option == "encryption_key"
    assert not cluster_dir.exists()


def test_a_running_cluster_admits_only_those_with_the_key(encrypted):
    with au.open(encrypted, shared=True, encryption_key=lambda: KEY):
        for mode in ({"shared": True}, {"read_only": True}, {"shared": True, "role": "replica"}):
            with refused("wrong encryption key"):
                au.open(encrypted, encryption_key=OTHER_KEY, **mode)
            with au.open(encrypted, encryption_key=KEY, **mode) as member:
                check_rows(member)


def test_a_change_of_the_key_rewrites_no_data(encrypted):
    def blobs():
        return {path: digest for path, digest in fingerprint(encrypted).items() if path.name.startswith("blob-")}

    before = blobs()
    with au.open(encrypted, encryption_key=KEY) as db:
        db.change_encryption_key(OTHER_KEY)
        wrapped_keys = {Manifest.decode(path.read_bytes()).wrapped_key for path in encrypted.rglob("manifest-*")}
        assert len(wrapped_keys) == 1, "an older manifest would still open with the old key"
        check_rows(db)
    assert before
    assert blobs() == before
    with refused("wrong encryption key"):
        au.open(encrypted, encryption_key=KEY)
    check_verifies(encrypted, OTHER_KEY)


@pytest.mark.parametrize("written", [0, 1, 4, 7])
def test_a_crash_during_the_change_leaves_exactly_one_valid_key(encrypted, tmp_path, written):
    """The crash is staged: the new manifest has reached only some replicas."""
    crashed = tmp_path / "crashed"
    with au.open(encrypted, encryption_key=KEY) as db:
        shutil.copytree(encrypted, crashed, ignore=shutil.ignore_patterns("*.sock", "new-*", "*.new"))
        db.change_encryption_key(OTHER_KEY)
        for manifest in sorted(encrypted.rglob("manifest-*"))[:written]:
            shutil.copy(manifest, crashed / manifest.relative_to(encrypted))
    valid, invalid = (OTHER_KEY, KEY) if written else (KEY, OTHER_KEY)
    for _ in range(2):
        with refused("wrong encryption key"):
            au.open(crashed, encryption_key=invalid)
        with au.open(crashed, encryption_key=valid) as db:
            check_rows(db)


def test_a_member_with_the_old_key_takes_over(encrypted, tmp_path):
    with au.open(encrypted, shared=True, encryption_key=KEY) as owner:
        member = au.open(encrypted, shared=True, encryption_key=KEY)
        owner.change_encryption_key(OTHER_KEY)
    with member:
        member.sql("CREATE TABLE later (id int)")
        member.clone(tmp_path / "clone").close()
    check_verifies(encrypted, OTHER_KEY)
    check_verifies(tmp_path / "clone", OTHER_KEY)


def test_snapshots_are_found_by_their_names(encrypted):
    name = f"{MARKER} snapshot"
    with au.open(encrypted, encryption_key=KEY) as db:
        with pytest.raises(SnapshotExists, match=name):
            db.snapshot(name)
        db.sql(f"DELETE FROM {TABLE}")
    with au.verify(encrypted, at=name, encryption_key=KEY, progress=False) as report:
        assert report.tables[TABLE].rows == ROWS + 10
    with au.open(encrypted, encryption_key=KEY) as db:
        db.backtrack(name)
        check_rows(db)
        db.delete_snapshot(name)
        with pytest.raises(UnknownSnapshot, match=name):
            db.delete_snapshot(name)


def test_the_drivers_take_the_key(encrypted, tmp_path):
    count = f"SELECT count(*) FROM {TABLE}"
    with dbapi.connect(encrypted, encryption_key=KEY) as connection:
        assert connection.execute(count).fetchone() == (ROWS + 10,)
    engine = sqlalchemy.create_engine(f"aurora:///{encrypted}?encryption_key_file={key_file(tmp_path)}")
    with engine.connect() as connection:
        assert connection.scalar(sqlalchemy.text(count)) == ROWS + 10
    engine.dispose()


def test_a_region_replica_and_a_final_snapshot_keep_the_key(cluster_dir, tmp_path):
    with (
        au.open(cluster_dir, encryption_key=KEY) as db,
        db.create_region_replica(tmp_path / "replica", region="eu") as replica,
    ):
        plant(db)
        replica.wait_for_replication(db.change_log().position)
    check_verifies(tmp_path / "replica")
    check_verifies(au.drop_cluster(cluster_dir, name=cluster_dir.name, encryption_key=KEY))
