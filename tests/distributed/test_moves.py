"""Nodes are added, drained, removed and restarted while a client commits."""

from __future__ import annotations

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.distributed.deployment import (
    NAMES,
    Deployment,
    check_wide,
    fill_wide,
    insert,
    keys,
    under_load,
    wait_for_event,
)
from tests.support import eventually


def groups(db: au.Cluster, cluster: Deployment) -> dict[str, int]:
    names = {address: name for name, address in cluster.addresses.items()}
    return {names[node.path]: node.groups for node in db.status().nodes}


def wait_until_settled(db: au.Cluster) -> None:
    def is_settled() -> bool:
        status = db.status()
        return status.background.moves_pending == 0 and all(node.state == "healthy" for node in status.nodes)

    assert eventually(is_settled, every_s=0.1), db.status()


@pytest.mark.crash
def test_a_volume_spreads_over_more_nodes_and_leaves_old_ones(cluster: Deployment, tmp_path) -> None:
    db = cluster.open(segment_bytes=2 << 20, page_bytes=16 << 10, backup=tmp_path / "backup")
    fill_wide(db)
    added = ["az1-c", "az2-c", "az3-c"]
    cluster.start(*added)
    with pytest.raises(ex.InvalidOption, match=f"a spare in az1 .{cluster.addresses['az1-c']}"):
        db.add_node("az1", cluster.addresses["az2-c"])
    with pytest.raises(ex.InvalidOption, match="keeps two other nodes"):
        db.drain_node(cluster.addresses["az1-a"])
    with under_load(db) as committed:
        for name in added:
            db.add_node(name[:3], cluster.addresses[name])
        assert eventually(lambda: all(groups(db, cluster)[name] for name in added), every_s=0.1), db.status()
        wait_until_settled(db)
        assert max(groups(db, cluster).values()) < db.status().segments
        db.backup.base()
        with db.clone(memory=True) as clone:
            check_wide(clone)
        for name in ("az1-a", "az1-c"):
            cluster.kill(name)
            cluster.start(name)
        # Copies return to nodes that have dropped them.
        for name in ("az1-a", "az2-a", "az3-a"):
            db.drain_node(cluster.addresses[name])
        wait_for_event(db, "node drained", 3)
        for name in ("az1-a", "az2-a", "az3-a"):
            db.remove_node(cluster.addresses[name])
            cluster.kill(name)
    db.backup_now()
    db.close()
    cluster.kill(*(name for name in [*NAMES, *added] if not name.endswith("a")))
    cluster.start("az1-c", "az2-b", "az2-c", "az3-c")
    for each in (cluster.open(backup=False), cluster.stack.enter_context(au.restore(tmp_path / "backup", memory=True))):
        assert keys(each) == committed
        check_wide(each)


@pytest.mark.crash
def test_a_move_outlives_its_writer_and_is_reverted_without_its_newcomer(cluster: Deployment) -> None:
    db = cluster.open(segment_bytes=2 << 20, page_bytes=16 << 10)
    fill_wide(db)
    cluster.start("az1-c")
    db.add_node("az1", cluster.addresses["az1-c"])
    db.drain_node(cluster.addresses["az1-a"])
    assert eventually(lambda: groups(db, cluster)["az1-c"] > 0, every_s=0.01)
    db = cluster.open(takeover=True)
    cluster.wipe("az1-c")
    with under_load(db) as committed:
        assert eventually(lambda: groups(db, cluster)["az1-a"] == 0, every_s=0.1), db.status()
        wait_until_settled(db)
    db.close()
    cluster.kill("az1-a", "az1-b", "az2-a")
    db = cluster.open()
    assert keys(db) == committed
    check_wide(db)


@pytest.mark.crash
def test_a_spare_replaces_a_node_that_has_copies(cluster: Deployment) -> None:
    db = cluster.open()
    insert(db, range(3))
    cluster.start("az1-c")
    db.add_node("az1", cluster.addresses["az1-c"])
    db.drain_node(cluster.addresses["az1-a"])
    wait_for_event(db, "node drained")
    db.close()
    # The drained node comes first in the manifest.
    cluster.kill("az1-a", "az1-c", "az2-a", "az2-b")
    with pytest.raises(ex.QuorumLost, match="3 of 6 copies left"):
        cluster.open()
    cluster.start("az1-d")
    assert keys(cluster.open()) == list(range(3))


@pytest.mark.crash
def test_an_abandoned_timeline_moves_off_drained_nodes(cluster: Deployment) -> None:
    db = cluster.open()
    insert(db, range(3))
    three = db.vdl
    insert(db, range(3, 6))
    db.snapshot("six")
    db.backtrack(to=three)
    added = [f"{name[:3]}-{'c' if name.endswith('a') else 'd'}" for name in NAMES]
    cluster.start(*added)
    for name in added:
        db.add_node(name[:3], cluster.addresses[name])
    for name in NAMES:
        db.drain_node(cluster.addresses[name])
    wait_for_event(db, "node drained", len(NAMES))
    db.backtrack(to="six")
    assert keys(db) == list(range(6))
