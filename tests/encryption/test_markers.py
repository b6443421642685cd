"""No file of an encrypted cluster has its names or rows. Each test finds the marker in the same files without a key."""

import os
import random

import pytest

import aurora_engine as au
from tests.encryption.markers import (
    KEY,
    MARKER,
    SPILLING,
    check_rows,
    check_verifies,
    files_with_marker,
    kinds,
    plant,
    spills_with_marker,
    unnamed_files,
)

with_and_without_key = pytest.mark.parametrize("key", [KEY, None], ids=["encrypted", "plain"])


@with_and_without_key
def test_an_exclusive_cluster(cluster_dir, tmp_path, key):
    with au.open(cluster_dir, encryption_key=key, **SPILLING) as db:
        plant(db)
        # A clone starts with a layer, which its source would write only after a pause.
        db.clone(tmp_path / "clone").close()
        db.add_replica(f"{MARKER}-replica")
        assert spills_with_marker(db, cluster_dir) == dict.fromkeys(("transaction", "sort", "load"), key is None)
        found = files_with_marker(cluster_dir)
    with au.open(cluster_dir, encryption_key=key) as db:
        check_rows(db)
        assert [one.name for one in db.snapshots()] == [f"{MARKER} snapshot"]
        assert f"{MARKER}-replica" in db.instances
        assert any(MARKER in event.who for event in db.events())
    found |= files_with_marker(tmp_path)
    assert not found if key else kinds(found) >= {"log", "layer", "blob", "manifest", "events"}


@with_and_without_key
def test_a_shared_cluster(cluster_dir, key):
    options = {"shared": True, "encryption_key": key, **SPILLING}
    with au.open(cluster_dir, **options) as owner, au.open(cluster_dir, **options) as member:
        plant(member)
        assert spills_with_marker(member, cluster_dir) == dict.fromkeys(("transaction", "sort", "load"), key is None)
        check_rows(owner)
    found = kinds(files_with_marker(cluster_dir))
    assert not found if key else found >= {"log", "blob", "manifest"}
    if key:
        check_verifies(cluster_dir)


@with_and_without_key
@pytest.mark.parametrize("how", ["read_only", "memory"])
def test_spills_outside_the_cluster_directory(tmp_path, monkeypatch, key, how):
    monkeypatch.setenv("AURORA_TEMP_DIR", str(tmp_path))
    with au.open(tmp_path / "cluster", encryption_key=key) as db:
        db.sql(f"CREATE TABLE t AS SELECT '{MARKER}' || md5(n::text) AS a FROM generate_series(1, 20000) n")
    with (
        au.open(tmp_path / "cluster", encryption_key=key, read_only=how == "read_only") as db,
        db.clone(memory=True) if how == "memory" else db as reader,
        reader.sql_session() as session,
    ):
        session.sql("SET aurora_query_memory = '256kB'")
        for statement in ("BEGIN", "DECLARE c CURSOR FOR SELECT a FROM t ORDER BY md5(a)", "FETCH c"):
            session.sql(statement)
        spilled = b"".join(unnamed_files(tmp_path).values())
    assert spilled
    assert (MARKER.encode() in spilled) == (key is None)


@with_and_without_key
def test_the_disk_cache(cluster_dir, key):
    rows = {n: MARKER.encode() + os.urandom(1_000) for n in range(8_000)}
    with au.open(cluster_dir, encryption_key=key) as db:
        db.sql("CREATE TABLE t (id int PRIMARY KEY, noise bytea)")
        db.load("t", rows.items())
    with au.open(cluster_dir, encryption_key=key, cache_bytes=4 << 20) as db:
        table = db.table("t")
        for n in random.Random(3).choices(range(len(rows)), k=2_000):
            assert db.get(table, n).noise == rows[n]
        cached = b"".join(unnamed_files(cluster_dir).values())
    assert len(cached) > 1 << 20
    assert (MARKER.encode() in cached) == (key is None)
