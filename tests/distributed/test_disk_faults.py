"""Faults that the writer injects into the disks of storage servers."""

import contextlib
import subprocess
import sys
import time
from pathlib import Path

import pyarrow as pa
import pytest

from aurora_engine import exceptions as ex
from aurora_engine.faults import DiskFailure, DiskFull, Spec
from tests.distributed.deployment import NAMES, Deployment, insert, keys, wait_for_event, wait_until_whole
from tests.support import eventually, remove


def test_a_commit_waits_for_a_slow_disk_only_if_the_quorum_needs_it(cluster: Deployment) -> None:
    db = cluster.open()
    insert(db, range(1))
    with db.faults.disk_congestion(60_000, 60_000, node="az1"):
        insert(db, range(1, 4))
        status = db.status()
        assert all(node.complete_to < status.points.vdl for node in status.nodes if node.az == "az1")
        with db.faults.disk_congestion(100, 100, node="az2"):
            began = time.monotonic()
            insert(db, range(4, 5))
            assert time.monotonic() - began >= 0.1
    wait_until_whole(db)
    assert keys(db) == list(range(5))


@pytest.mark.parametrize("fault", [DiskFull("az2"), DiskFailure("az2", 100)], ids=["full", "failing"])
def test_nodes_keep_their_data_through_a_failure_of_their_disks(cluster: Deployment, fault: Spec) -> None:
    db = cluster.open()
    insert(db, range(3))
    with db.faults.start(fault):
        insert(db, range(3, 6))
        wait_for_event(db, "node unreachable", 2)
        assert eventually(lambda: "the disk has failed" in cluster.log("az2-a"))
    wait_until_whole(db)
    assert "node replaced" not in [event.what for event in db.events()]
    cluster.kill("az1-a", "az1-b")
    insert(db, range(6, 8))
    assert keys(db) == list(range(8))


@pytest.mark.crash
def test_a_disk_fault_does_not_outlive_its_writer(cluster: Deployment) -> None:
    program = """
import os, sys, aurora_engine as au
db = au.open(sys.argv[1], tls=sys.argv[2])
db.sql("CREATE TABLE t (id int PRIMARY KEY, text text)")
db.faults.disk_failure(100)
os.kill(os.getpid(), 9)
"""
    assert subprocess.run([sys.executable, "-c", program, cluster.url, cluster.tls], check=False).returncode == -9
    opened = []

    def opens() -> bool:
        with contextlib.suppress(ex.QuorumLost):
            opened.append(cluster.open(takeover=True))
        return bool(opened)

    assert eventually(opens)
    insert(opened[0], range(2))
    wait_until_whole(opened[0])


def test_a_read_that_fails_is_not_taken_for_corruption(cluster: Deployment) -> None:
    db = cluster.open()
    db.load("loaded", pa.table({"id": range(200_000)}), key="id")
    wait_until_whole(db)
    with db.faults.disk_failure(100, node="az1-a"):
        # The node scrubs its blobs ten times a second.
        time.sleep(1)
    insert(db, range(1))
    wait_until_whole(db)
    assert eventually(lambda: {node["state"] for node in cluster.survey()["nodes"]} == {"up"}, every_s=0.1)
    assert cluster.log("az1-a").count("created node") == 1


def test_a_node_finds_a_corrupt_page_and_repairs_it(cluster: Deployment) -> None:
    db = cluster.open()
    insert(db, range(20))
    wait_until_whole(db)
    corruption = db.faults.corrupt_page("az3-a")
    assert cluster.directory.resolve() in Path(corruption.path).parents
    wait_for_event(db, "corruption repaired")
    assert db.status().background.repaired_parts > 0
    assert keys(db) == list(range(20))


def break_disk(cluster: Deployment, name: str) -> None:
    """The server loses its node, and cannot create another one: a directory is in the way of its last file."""
    cluster.kill(name)
    remove(cluster.directory / name / "store")
    (cluster.directory / name / "volume.tmp").unlink(missing_ok=True)
    (cluster.directory / name / "volume.tmp").mkdir()
    cluster.start(name)


def test_a_spare_replaces_a_server_that_cannot_create_its_node(cluster: Deployment) -> None:
    db = cluster.open(replace_after=0.2)
    insert(db, range(3))
    break_disk(cluster, "az1-a")
    assert eventually(lambda: "cannot create the node" in cluster.log("az1-a"))
    cluster.start("az1-c")
    wait_for_event(db, "node replaced")
    wait_until_whole(db)
    assert cluster.addresses["az1-c"] in {node.path for node in db.status().nodes}

    def state() -> str:
        return {node["address"]: node["state"] for node in cluster.survey()["nodes"]}[cluster.addresses["az1-a"]]

    assert eventually(lambda: state() == "failed", every_s=0.1)
    (cluster.directory / "az1-a" / "volume.tmp").rmdir()
    assert eventually(lambda: state() == "spare", every_s=0.2)


def test_a_recovery_passes_over_a_server_that_cannot_create_its_node(cluster: Deployment) -> None:
    with cluster.open() as db:
        insert(db, range(3))
    break_disk(cluster, "az1-a")
    cluster.start("az1-c")
    cluster.kill("az2-a", "az2-b")
    db = cluster.open()
    insert(db, range(3, 5))
    assert keys(db) == list(range(5))


def test_a_spare_replaces_a_node_whose_disk_stays_full(bare: Deployment) -> None:
    # The fault would lapse soon after the node is replaced.
    cluster, bare.extended = bare, ["disk fault"]
    cluster.start(*NAMES)
    # A failed node tries to open again every second, so it does that before the spare is due.
    db = cluster.open(replace_after=3)
    insert(db, range(3))
    cluster.start("az1-c")
    with db.faults.start(DiskFull("az1-a")):
        insert(db, range(3, 6))
        assert eventually(lambda: "created node" in cluster.log("az1-c"))
        assert "opened node" not in cluster.log("az1-a")
    wait_until_whole(db)
    assert keys(db) == list(range(6))
