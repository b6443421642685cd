"""Backups, restores and clones, from and to distributed clusters."""

from __future__ import annotations

import datetime as dt
import shutil
import signal
import sys
import warnings
from functools import partial
from pathlib import Path

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.cli import main
from tests.distributed.deployment import (
    COMMAND,
    NAMES,
    Deployment,
    check_wide,
    fill_wide,
    insert,
    keys,
    wait_for_event,
    wait_until_whole,
)
from tests.distributed.in_process import Storage
from tests.s3 import S3
from tests.support import PATIENCE_S, eventually, suspend

LOADED = 30_000


def load(db: au.Cluster, name: str = "big") -> None:
    db.load(name, pa.table({"id": range(LOADED), "text": [f"{n * n:040}" for n in range(LOADED)]}), key="id")


def check_loaded(db: au.Cluster, name: str = "big") -> None:
    found = db.sql(f"SELECT count(*) FROM {name} WHERE text::bigint = id::bigint * id").to_list()
    assert found == [(LOADED,)]


def test_a_backup_outlives_its_node_and_its_writer(cluster: Deployment, s3: S3, tmp_path: Path) -> None:
    url = s3.url("shop")
    db = cluster.open(backup=url, segment_bytes=4 << 20)
    load(db)
    fill_wide(db)
    insert(db, range(5))
    db.snapshot("five")
    db.backup.base()
    cluster.kill("az1-a")
    insert(db, range(5, 10))
    load(db, "later")
    db.backup_now()
    db.close()
    db = cluster.open()
    insert(db, range(10, 15))
    db.backup_now()
    db.close()
    cluster.kill(*NAMES[1:])

    with au.verify(url) as report:
        assert report.ok, report
    with au.restore(url, tmp_path / "latest") as restored:
        assert keys(restored) == list(range(15))
        check_wide(restored)
        check_loaded(restored)
        check_loaded(restored, "later")
    with au.restore(url, memory=True, at="five") as restored:
        assert keys(restored) == list(range(5))


def test_an_embedded_cluster_moves_by_backup_and_restore(cluster: Deployment, tmp_path: Path, capsys) -> None:
    backup = tmp_path / "backup"
    with au.open(tmp_path / "shop", backup=backup, segment_bytes=4 << 20) as db:
        load(db)
        insert(db, range(5))
        db.backup.base()
        fill_wide(db)
        insert(db, range(5, 10))

    # A failed restore leaves nothing that passes for a cluster, and can be repeated.
    blob = next(path for path in backup.rglob("blob/*"))
    kept = blob.rename(tmp_path / "kept")
    with pytest.raises(ex.BackupFailed):
        au.restore(backup, cluster.url, tls=cluster.tls)
    with pytest.raises(ex.NotACluster, match="restore or clone that did not finish"):
        cluster.open()
    kept.rename(blob)
    assert main(["restore", str(backup), cluster.url, "--tls", str(cluster.tls)]) == 0
    assert f"Restored {cluster.url}" in capsys.readouterr().out
    with pytest.raises(ex.NotACluster, match="a cluster that exists"):
        au.restore(backup, cluster.url, tls=cluster.tls)

    cluster.kill(*NAMES)
    cluster.start(*NAMES)
    db = cluster.open()
    with pytest.raises(ex.NotACluster, match="a cluster that exists; pass the URL of a new cluster"):
        au.restore(backup, cluster.url, tls=cluster.tls)
    with au.open(memory=True) as other, pytest.raises(ex.NotACluster, match="a cluster that exists"):
        other.clone(cluster.url, tls=cluster.tls)
    insert(db, range(10, 15))
    for number, name in enumerate(("az1-a", "az2-a", "az3-a"), 1):
        cluster.wipe(name)
        wait_for_event(db, "node replaced", number)
        wait_until_whole(db)
    db.close()
    # Only rebuilt nodes and one other are left.
    cluster.kill("az1-b", "az2-b")
    db = cluster.open()
    assert keys(db) == list(range(15))
    check_wide(db)
    check_loaded(db)


def test_clones_are_independent_wherever_they_are(cluster: Deployment, second: Deployment, tmp_path: Path) -> None:
    db = cluster.open()
    load(db)
    insert(db, range(5))
    five = db.vdl
    insert(db, range(5, 10))
    ten = db.vdl
    wait_until_whole(db)
    db.backtrack(to=five)
    insert(db, range(100, 101))
    with db.clone(memory=True, at=ten) as clone:
        assert keys(clone) == list(range(10))
    with db.clone(tmp_path / "clone", at=five) as clone:
        insert(clone, range(200, 201))
    with db.clone(second.url) as clone:
        insert(clone, range(300, 301))
    insert(db, range(101, 102))
    assert keys(db) == [*range(5), 100, 101]
    db.close()
    cluster.kill(*NAMES)
    with au.open(tmp_path / "clone") as clone:
        assert keys(clone) == [*range(5), 200]
        check_loaded(clone)
    clone = second.open()
    assert keys(clone) == [*range(5), 100, 300]
    check_loaded(clone)


def test_a_region_replica_follows_a_server(cluster: Deployment, second: Deployment) -> None:
    owner = cluster.open(shared=True, region="north")
    insert(owner, range(5))
    with owner.serve(port=0, trust=True) as server:
        # This process is not the owner, so the owner makes the copy.
        member = cluster.open(shared=True)
        with pytest.raises(ex.InvalidOption, match="only the writer"):
            member.clone(memory=True)
        with member.create_region_replica(second.url, region="south", source=server.url) as replica:
            insert(member, range(5, 10))
            replica.wait_for_replication(member.change_log().position, timeout=dt.timedelta(seconds=PATIENCE_S))
            assert (keys(replica), replica.status().region) == (list(range(10)), "south")


def test_a_switch_over_exchanges_two_distributed_clusters(cluster: Deployment, second: Deployment) -> None:
    north = cluster.open(shared=True, region="north")
    insert(north, range(5))
    with (
        north.serve(port=0, trust=True) as north_server,
        north.create_region_replica(second.url, region="south", source=north_server.url) as south,
        south.serve(port=0, trust=True) as south_server,
    ):
        with pytest.raises(ex.InvalidOption, match="pass that as source"):
            north.switch_over(south)
        insert(north, range(5, 10))
        north.switch_over(south, source=south_server.url, timeout=PATIENCE_S)
        insert(south, range(10, 15))
        north.wait_for_replication(south.change_log().position, timeout=PATIENCE_S)
        assert keys(north) == list(range(15))
        assert [one.place for one in south.region_replicas()] == [cluster.url]


def test_a_dropped_cluster_leaves_a_snapshot_and_spares(cluster: Deployment, tmp_path: Path) -> None:
    drop = partial(au.drop_cluster, cluster.url, tls=cluster.tls, name=cluster.url.rpartition("/")[2])
    with cluster.open() as db:
        insert(db, range(5))
        dropped = db.status().cluster
        with pytest.raises(ex.AlreadyOpen):
            drop(skip_final_snapshot=True)
    for wrong in ({}, {"name": "another", "skip_final_snapshot": True}):
        with pytest.raises(ex.InvalidOption):
            drop(**wrong)
    cluster.kill("az1-a")
    with pytest.warns(RuntimeWarning, match=f"{cluster.addresses['az1-a']} did not answer"):
        kept = drop(final_snapshot=tmp_path / "final")
    with au.open(kept) as snapshot:
        assert keys(snapshot) == list(range(5))
    assert not [file for name in NAMES[1:] for file in (cluster.directory / name).glob("*/*")]
    for attempt in (partial(cluster.open, create=False), partial(drop, skip_final_snapshot=True)):
        with pytest.raises(ex.NotACluster):
            attempt()

    shutil.rmtree(cluster.directory / "az1-a")
    cluster.start("az1-a")
    db = cluster.open()
    insert(db, range(7, 9))
    assert keys(db) == [7, 8]
    assert db.status().cluster != dropped


def test_a_restore_names_the_process_that_is_creating_its_target(bare: Deployment, tmp_path: Path) -> None:
    backup = tmp_path / "backup"
    with au.open(tmp_path / "shop", backup=backup) as db:
        insert(db, range(3))
    # Without nodes, the first restore waits for them while it holds the lease.
    bare.extended = ["creation"]
    first = bare.run_node("first", [*COMMAND, "restore", str(backup), bare.url, "--tls", str(bare.tls)])
    assert eventually(lambda: bare.survey()["writer"])
    with pytest.raises(ex.NotACluster, match=f"process {first.pid} on .* is creating; pass another URL"):
        au.restore(backup, bare.url, tls=bare.tls)


def test_a_drop_that_reaches_no_node_can_be_repeated(cluster: Deployment) -> None:
    drop = partial(au.drop_cluster, cluster.url, tls=cluster.tls, name=cluster.url.rpartition("/")[2])
    cluster.open().close()
    cluster.kill(*NAMES)
    with pytest.raises(ex.ClusterUnreachable, match="no storage node answers"):
        drop(skip_final_snapshot=True)
    cluster.start(*NAMES)
    with pytest.raises(ex.ClusterUnreachable, match="a drop of this cluster did not finish"):
        cluster.open()
    drop(skip_final_snapshot=True)
    assert [node["state"] for node in cluster.survey()["nodes"] if node["node"] is not None] == []


def test_a_drop_finds_nodes_at_new_addresses(cluster: Deployment) -> None:
    cluster.open().close()
    cluster.kill(*NAMES)
    cluster.start(*NAMES, moved=True)
    with warnings.catch_warnings(action="error", category=RuntimeWarning):
        au.drop_cluster(cluster.url, tls=cluster.tls, name=cluster.url.rpartition("/")[2], skip_final_snapshot=True)
    assert not [file for name in NAMES for file in (cluster.directory / name).glob("*/*")]
    with pytest.raises(ex.NotACluster):
        cluster.open(create=False)


def test_a_drop_is_refused_while_an_instance_is_about_to_take_over(cluster: Deployment) -> None:
    owner = cluster.open(shared=True)
    insert(owner, range(3))
    script = f"""
import sys, time, aurora_engine as au
with au.open(sys.argv[1], tls=sys.argv[2], shared=True, lease={PATIENCE_S}):
    print(flush=True)
    time.sleep(3600)
"""
    heir = cluster.run("heir", sys.executable, "-c", script, cluster.url, str(cluster.tls))
    heir.stdout.readline()
    suspend(heir.pid)
    owner.close()
    with pytest.raises(ex.AlreadyOpen, match=r"cannot drop .* it is open"):
        au.drop_cluster(cluster.url, tls=cluster.tls, name=cluster.url.rpartition("/")[2], skip_final_snapshot=True)
    heir.send_signal(signal.SIGCONT)
    assert keys(cluster.open(shared=True)) == [0, 1, 2]


def test_a_cluster_is_dropped_from_the_metadata_of_up(tmp_path: Path) -> None:
    with Storage(tmp_path) as storage:
        url = storage.url_for("only")
        au.open(url, tls=storage.tls).close()
        assert au.drop_cluster(url, tls=storage.tls, name="cluster-0", skip_final_snapshot=True) is None
    assert (tmp_path / "metadata.json").read_text() == "{}"
