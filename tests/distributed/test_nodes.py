"""Storage nodes that die, hang, move, and lose or corrupt their files."""

from __future__ import annotations

import datetime as dt
import signal

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.distributed.deployment import (
    NAMES,
    Deployment,
    check_big,
    check_wide,
    corrupt,
    fill_wide,
    insert,
    is_corrupted,
    keys,
    load_big,
    under_load,
    wait_for_event,
    wait_until_whole,
)
from tests.support import eventually, remove

pytestmark = pytest.mark.crash


def surveyed_states(cluster: Deployment) -> list[str]:
    """A survey takes a slow node for one that does not answer, so tests repeat it."""
    return sorted(node["state"] for node in cluster.survey()["nodes"])


def test_a_zone_may_fail_and_one_more_node_loses_nothing(cluster: Deployment) -> None:
    db = cluster.open()
    insert(db, range(10))
    cluster.kill("az1-a", "az1-b")
    insert(db, range(10, 20))
    cluster.kill("az2-a")
    assert eventually(lambda: sum(node.state == "unreachable" for node in db.status().nodes) == 3)
    with pytest.raises(ex.QuorumLost, match="3 of 6 copies left"):
        insert(db, range(20, 21))
    assert keys(db) == list(range(20))
    db.close()

    epoch = cluster.survey()["epoch"]
    with pytest.raises(ex.QuorumLost, match=cluster.addresses["az2-a"]):
        cluster.open()
    assert cluster.survey()["epoch"] == epoch
    # The three that are left fill a spare, and the four are a write quorum.
    cluster.start("az2-c")
    db = cluster.open()
    insert(db, range(20, 25))
    assert keys(db) == list(range(25))


def test_a_zone_that_stays_away_leaves_the_quorum(cluster: Deployment) -> None:
    db = cluster.open(exclude_zone_after=0.2)
    insert(db, range(3))
    cluster.kill("az1-a", "az1-b")
    assert eventually(lambda: [event.who for event in db.events() if event.what == "zone excluded"][-1:] == ["az1"])
    cluster.kill("az2-a")
    insert(db, range(3, 6))
    db.close()
    db = cluster.open()
    insert(db, range(6, 9))
    cluster.start("az1-a", "az1-b", "az2-a")
    wait_for_event(db, "zone included")
    wait_until_whole(db)
    cluster.kill("az3-a", "az3-b")
    insert(db, range(9, 12))
    assert keys(db) == list(range(12))


def test_stopped_nodes_delay_neither_commits_nor_reads(cluster: Deployment) -> None:
    with cluster.open() as db:
        insert(db, range(10))
    # Whichever copy a read prefers, one of these pairs has it.
    for first, zone in ((10, "az1"), (20, "az2"), (30, "az3")):
        with cluster.open() as db:
            wait_until_whole(db)
            cluster.signal(signal.SIGSTOP, f"{zone}-a", f"{zone}-b")
            insert(db, range(first, first + 10))
            assert keys(db) == list(range(first + 10))
        cluster.signal(signal.SIGCONT, *NAMES)


def test_nodes_restart_one_by_one_at_new_addresses(cluster: Deployment) -> None:
    db = cluster.open()
    with under_load(db) as committed:
        for name in NAMES:
            cluster.signal(signal.SIGTERM, name)
            assert cluster.nodes[name].wait() == 0
            goal = len(committed) + 5
            assert eventually(lambda goal=goal: len(committed) >= goal)
            cluster.start(name, moved=True)
            assert eventually(lambda: all(node.state == "healthy" for node in db.status().nodes), every_s=0.05)
    wait_until_whole(db)
    assert {node.path for node in db.status().nodes} == set(cluster.addresses.values())
    assert not [event for event in db.events() if event.what == "node replaced"]
    db.close()
    assert keys(cluster.open()) == committed


def test_every_node_is_rebuilt_from_pages_after_its_records_were_collected(cluster: Deployment) -> None:
    db = cluster.open(window=dt.timedelta(0))
    load_big(db)
    insert(db, range(10))
    fill_wide(db)
    end = db.vdl
    assert eventually(lambda: db.status().points.gc_horizon >= end)
    for zone in ("az1", "az2", "az3"):
        wait_until_whole(db)
        replaced = sum(event.what == "node replaced" for event in db.events())
        # One loses its directory while it runs.
        remove(cluster.directory / f"{zone}-a" / "store")
        cluster.wipe(f"{zone}-b")
        wait_for_event(db, "node replaced", replaced + 2)
    wait_until_whole(db)
    db.close()
    db = cluster.open()
    assert keys(db) == list(range(10))
    check_big(db)
    check_wide(db)


def test_a_spare_of_the_same_zone_replaces_a_dead_node(cluster: Deployment) -> None:
    db = cluster.open(replace_after=0.2)
    insert(db, range(10))
    cluster.start("az1-c", "az2-c")
    cluster.kill("az2-a")
    wait_for_event(db, "node replaced")
    wait_until_whole(db)
    assert cluster.addresses["az2-c"] in {node.path for node in db.status().nodes}
    # The old node no longer counts.
    cluster.start("az2-a")

    def spares() -> set[str]:
        return {node["address"] for node in cluster.survey()["nodes"] if node["state"] == "spare"}

    assert eventually(lambda: spares() == {cluster.addresses["az1-c"], cluster.addresses["az2-a"]}, every_s=0.1)
    cluster.kill("az3-a", "az3-b")
    insert(db, range(10, 20))
    assert keys(db) == list(range(20))


def test_three_lost_disks_are_rebuilt_under_a_running_writer(cluster: Deployment) -> None:
    db = cluster.open(detection=dt.timedelta(milliseconds=50))
    insert(db, range(10))
    cluster.wipe("az1-a", "az1-b", "az3-a")
    wait_for_event(db, "node replaced", 2)
    wait_until_whole(db)
    insert(db, range(10, 20))
    assert keys(db) == list(range(20))


def test_a_recovery_copies_records_between_nodes_that_have_all_moved(cluster: Deployment) -> None:
    with cluster.open() as db:
        insert(db, range(3))
        cluster.kill("az1-a", "az1-b")
        insert(db, range(3, 6))
    cluster.kill(*NAMES[2:])
    # Three of these five have the last rows, and a write quorum must have them before the cluster opens.
    cluster.start(*NAMES[:5], moved=True)
    assert keys(cluster.open()) == list(range(6))


def test_a_salvage_opens_what_is_left_and_replaces_every_missing_node(cluster: Deployment) -> None:
    with cluster.open() as db:
        insert(db, range(3))
        wait_until_whole(db)
        cluster.kill("az1-a", "az1-b")
        insert(db, range(3, 6))
    cluster.kill(*NAMES[2:])
    cluster.start("az1-a", "az1-b", "az2-c", "az2-d", "az3-c")
    for salvage in (False, True):
        with pytest.raises(ex.QuorumLost, match="an empty node in the zone of each and open with salvage=True"):
            cluster.open(salvage=salvage)
    cluster.start("az3-d")
    with pytest.raises(ex.QuorumLost, match="2 of 6 copies left"):
        cluster.open()
    with cluster.open(salvage=True) as db:
        assert keys(db) == list(range(3))
        assert "2 of 6 copies left" in next(event.detail for event in db.events() if event.what == "salvaged")
        insert(db, range(10, 12))
        wait_until_whole(db)
    # The old nodes have the lost rows, and no longer count.
    cluster.start(*NAMES[2:])
    assert keys(cluster.open()) == [0, 1, 2, 10, 11]


def test_a_wal_whose_end_was_zeroed_does_not_count(cluster: Deployment) -> None:
    with cluster.open() as db:
        insert(db, range(50))
        wait_until_whole(db)
    cluster.signal(signal.SIGTERM, "az1-a")
    assert cluster.nodes["az1-a"].wait() == 0
    for segment in (cluster.directory / "az1-a" / "wal").iterdir():
        data = segment.read_bytes()
        assert any(data[4096:8192])
        segment.write_bytes(data[:4096].ljust(len(data), b"\0"))
    assert not au.verify(cluster.directory / "az1-a").ok
    cluster.start("az1-a")
    assert eventually(lambda: surveyed_states(cluster) == ["lost"] + ["up"] * 5, every_s=0.1)


def test_four_lost_disks_are_reported_and_the_rest_is_kept(cluster: Deployment) -> None:
    with cluster.open() as db:
        insert(db, range(3))
    cluster.wipe(*NAMES[:4])
    with pytest.raises(ex.QuorumLost, match="2 of 6 copies left"):
        cluster.open()
    assert eventually(lambda: surveyed_states(cluster) == ["lost"] * 4 + ["up"] * 2, every_s=0.1)


@pytest.mark.parametrize("files", ["layers/layer-*", "blobs/blob-*"])
def test_a_node_repairs_its_corrupt_files_from_its_peers(cluster: Deployment, files: str) -> None:
    db = cluster.open()
    (fill_wide if "layer" in files else load_big)(db)
    wait_until_whole(db)
    corrupted = corrupt(cluster, "az1-a", files)
    wait_for_event(db, "corruption repaired")
    assert eventually(lambda: not any(map(is_corrupted, corrupted)), every_s=0.1)
    assert not [event for event in db.events() if event.what == "node replaced"]
    db.close()
    cluster.signal(signal.SIGTERM, "az1-a")
    assert cluster.nodes["az1-a"].wait() == 0
    report = au.verify(cluster.directory / "az1-a")
    assert report.ok, report.problems
    assert report.table("wide" if "layer" in files else "big").num_rows == (3000 if "layer" in files else 20_000)


def test_an_abandoned_timeline_names_the_stopped_nodes_that_have_it(cluster: Deployment) -> None:
    def has_the_present() -> bool:
        status = db.status()
        return all(node.complete_to == status.points.vdl for node in status.nodes)

    # This budget ends with a node's first part, so no backfill finishes.
    db = cluster.open(repair_bytes_per_s=1)
    insert(db, range(3))
    before = db.vdl
    insert(db, range(3, 6))
    db.snapshot("later")
    wait_until_whole(db)
    db.backtrack(before)
    for zone in (1, 2):
        eventually(has_the_present)
        cluster.wipe(f"az{zone}-a", f"az{zone}-b")
        wait_for_event(db, "node replaced", 2 * zone)
    eventually(has_the_present)
    assert [node.state for node in db.status().nodes].count("repairing") == 4
    cluster.kill("az3-a", "az3-b")
    assert eventually(lambda: sum(node.state == "unreachable" for node in db.status().nodes) == 2)
    with pytest.raises(ex.QuorumLost, match="retry when these nodes") as refused:
        db.backtrack("later")
    assert cluster.addresses["az3-a"] in str(refused.value)
    cluster.start("az3-a", "az3-b")
    eventually(lambda: sum(node.state == "healthy" for node in db.status().nodes) == 2)
    db.backtrack("later")
    assert keys(db) == list(range(6))
