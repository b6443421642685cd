"""Clusters whose second node in each zone keeps only the end of the log."""

import datetime as dt
import signal
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.distributed.deployment import (
    Deployment,
    check_big,
    check_wide,
    corrupt,
    fill_wide,
    insert,
    keys,
    load_big,
    wait_for_event,
    wait_until_whole,
)
from tests.support import eventually

pytestmark = pytest.mark.crash


def kinds(cluster: Deployment, db: au.Cluster) -> tuple[list[str], list[str]]:
    """The names of the full nodes and of the log-only ones, by zone."""
    tails = {node.path for node in db.status().nodes if node.log_only}
    members = {node.path for node in db.status().nodes}
    names = sorted(name for name, address in cluster.addresses.items() if address in members)
    return tuple([name for name in names if (cluster.addresses[name] in tails) == kind] for kind in (False, True))


def stored(cluster: Deployment, name: str) -> list[Path]:
    """The layers and blobs of a node."""
    store = cluster.directory / name / "store"
    return [*store.glob("layers/*"), *store.glob("blobs/*")]


def check(db: au.Cluster, rows: int) -> None:
    assert keys(db) == list(range(rows))
    check_big(db)


def test_they_keep_what_a_full_node_lacks_and_are_rebuilt_without_pages(cluster: Deployment) -> None:
    db = cluster.open(tails=True)
    full, tails = kinds(cluster, db)
    assert [name[:3] for name in full] == [name[:3] for name in tails] == ["az1", "az2", "az3"]
    wait_until_whole(db)
    load_big(db)
    wait_until_whole(db)
    # A node that gets a blob twice may keep the second one until the next open.
    assert eventually(lambda: not all(stored(cluster, name) for name in tails), every_s=0.1)
    assert all(stored(cluster, name) for name in full)
    db.close()
    db = cluster.open(window=dt.timedelta(0))
    insert(db, range(5))
    end = db.vdl
    assert eventually(lambda: db.status().points.gc_horizon >= end)

    cluster.wipe(tails[0], full[1])
    wait_for_event(db, "node replaced", 2)
    wait_until_whole(db)
    assert stored(cluster, full[1])
    assert not list((cluster.directory / tails[0]).glob("store/blobs/*"))

    # Only one full node gets these rows. It is then lost with its zone, and the log-only nodes must give them.
    cluster.kill(full[0], full[1])
    fill_wide(db)
    insert(db, range(5, 10))
    db.close()
    cluster.kill(full[2], tails[2])
    with pytest.raises(ex.QuorumLost, match="no node with the pages answers"):
        cluster.open()
    cluster.start(full[0], full[1])
    db = cluster.open()
    check(db, 10)
    check_wide(db)


def test_a_clone_a_backup_and_other_instances_use_the_full_nodes(cluster: Deployment, tmp_path: Path) -> None:
    source = cluster.stack.enter_context(au.open(tmp_path / "shop", tails=True))
    load_big(source)
    insert(source, range(3))
    with source.clone(cluster.url, tls=cluster.tls) as db:
        full, tails = kinds(cluster, db)
        assert [bool(stored(cluster, name)) for name in full + tails] == [True] * 3 + [False] * 3

    owner = cluster.open(shared=True, backup=tmp_path / "backup")
    member = cluster.open(shared=True)
    insert(member, range(3, 6))
    six = owner.vdl
    insert(member, range(6, 9))
    check(member, 9)
    owner.backtrack(to=six)
    check(member, 6)
    owner.backup_now()
    with au.restore(tmp_path / "backup", tmp_path / "back") as restored:
        check(restored, 6)

    # A zone gets the two kinds in turn.
    cluster.start("az1-c", "az1-d")
    for name in ("az1-c", "az1-d"):
        owner.add_node("az1", cluster.addresses[name])
    assert kinds(cluster, owner) == (sorted([*full, "az1-c"]), sorted([*tails, "az1-d"]))
    owner.drain_node(cluster.addresses[tails[0]])
    wait_for_event(owner, "node drained")
    cluster.kill(tails[0], full[1], tails[1])
    insert(member, range(6, 8))
    check(member, 8)


def test_one_with_a_corrupt_layer_is_rebuilt(cluster: Deployment) -> None:
    db = cluster.open(tails=True)
    full, tails = kinds(cluster, db)
    # The log-only nodes keep their layers for this one.
    cluster.signal(signal.SIGKILL, full[0])
    fill_wide(db)
    corrupt(cluster, tails[1], "layers/layer-*")
    wait_for_event(db, "node replaced")
    assert "had corrupt files" in next(event.detail for event in db.events() if event.what == "node replaced")
    cluster.start(full[0])
    wait_until_whole(db)
    check_wide(db)
