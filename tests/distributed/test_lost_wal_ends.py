"""After a crash, WALs that have lost their ends cost no commit if the other nodes come in time, and none silently."""

from __future__ import annotations

import contextlib
import shutil
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.distributed.deployment import (
    COMMAND,
    NAMES,
    Deployment,
    Etcd,
    announced,
    check_wide,
    fill_wide,
    insert,
    keys,
    wait_for_event,
    wait_until_whole,
)
from tests.distributed.test_lost_manifest import recover
from tests.distributed.test_moves import groups, wait_until_settled
from tests.storage.test_wal import newest, used
from tests.support import PATIENCE_S, eventually, remove

pytestmark = pytest.mark.crash

A, B, C = NAMES[:2], NAMES[2:4], NAMES[4:]
EARLY, ALL = 5, 40
FOR_EVER = 100 * PATIENCE_S
WRITER = """
import sys
import aurora_engine as au
from tests.distributed.deployment import insert, load_big, wait_until_whole

db = au.open(sys.argv[1], tls=sys.argv[2], lease=2)
for line in sys.stdin:
    if line == "close\\n":
        db.close()
    elif line == "wait\\n":
        wait_until_whole(db)
    else:
        first, end = map(int, line.split())
        if first == 0:
            load_big(db)
        insert(db, range(first, end))
    print("done", flush=True)
"""


def crash_with_c_behind(cluster: Deployment, *, is_closed: bool = False, has_early_rows: bool = True) -> None:
    """Commits rows that only zones A and B get, and kills every process. ``early`` keeps A as it was before."""
    command = [sys.executable, "-c", WRITER, cluster.url, str(cluster.tls)]
    pipe, root = subprocess.PIPE, Path(__file__).parents[2]
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, cwd=root) as writer:

        def tell(line: str) -> None:
            print(line, file=writer.stdin, flush=True)
            assert writer.stdout.readline() == "done\n"

        try:
            if has_early_rows:
                tell(f"0 {EARLY}")
            tell("wait")
            cluster.kill(*C)
            cluster.signal(signal.SIGSTOP, *A)
            for name in A:
                shutil.copytree(cluster.directory / name, cluster.directory / "early" / name)
            cluster.signal(signal.SIGCONT, *A)
            tell(f"{EARLY} {ALL}")
            if is_closed:
                tell("close")
        finally:
            writer.kill()
    cluster.kill(*A, *B)


def damage(cluster: Deployment, name: str, how: str) -> None:
    """Makes a node's WAL lose its end before the node has recorded that end, which it does every ten seconds."""
    node, early = cluster.directory / name, cluster.directory / "early" / name
    if how == "rolled back":
        remove(node)
        early.rename(node)
        return
    shutil.copy(early / "volume", node / "volume")
    file = newest(node / "wal")
    end, early_end = used(file), used(early / "wal" / file.name)
    start = max(end - 8192, (early_end + end) // 2)
    with file.open("r+b") as out:
        if how == "truncated":
            out.truncate(start)
        else:
            out.seek(start)
            out.write((b"\0" if how == "zeroed" else b"\xa5") * (end - start))


def details(cluster: Deployment) -> list[str]:
    return [node["detail"] for node in cluster.survey()["nodes"] if node["state"] in ("up", "spare") and node["detail"]]


def alarms(db: au.Cluster) -> float:
    return next(metric.values[""] for metric in db.metrics() if metric.name == "aurora_engine_possible_data_loss")


@pytest.mark.parametrize("how", ["zeroed", "overwritten", "rolled back"])
def test_a_recovery_waits_for_the_zone_that_has_the_newest_commits(cluster: Deployment, how: str) -> None:
    crash_with_c_behind(cluster)
    for name in A:
        damage(cluster, name, how)
    cluster.start(*A, *C)
    with ThreadPoolExecutor(1) as pool:
        opening = pool.submit(cluster.open, takeover=True, recovery_wait=FOR_EVER)
        try:
            with pytest.raises(TimeoutError):
                opening.result(timeout=1.5)
        finally:
            cluster.start(*B)
        db = opening.result()
    assert keys(db) == list(range(ALL))
    wait_until_whole(db)
    assert (db.status().discarded, alarms(db)) == ((), 0)


@pytest.mark.parametrize("options", [{"recovery_wait": 0.2}, {"recovery_wait": FOR_EVER, "salvage": True}])
def test_a_zone_that_comes_too_late_keeps_its_commits_and_raises_an_alarm(cluster: Deployment, options: dict) -> None:
    crash_with_c_behind(cluster)
    for name in A:
        damage(cluster, name, "zeroed")
    cluster.start(*A, *C)
    db = cluster.open(takeover=True, **options)
    left = keys(db)
    assert left == list(range(len(left)))
    assert EARLY <= len(left) < ALL
    assert {event.who for event in db.events() if event.what == "node not heard"} == {cluster.addresses[it] for it in B}
    insert(db, range(100, 103))

    cluster.start(*B)
    wait_for_event(db, "possible data loss", 2)
    wait_until_whole(db)
    assert alarms(db) == 2
    assert "possible data loss" in repr(db.status())
    assert "possible data loss" in cluster.survey()["text"]
    assert eventually(lambda: sum("possible data loss" in it for it in cluster.survey()["problems"]) == 2, every_s=0.1)
    assert eventually(lambda: "acknowledged commits were lost" in cluster.log(B[0]))
    # The alarm outlives the node and the writer, and the zone serves the cluster's own timeline.
    db.close()
    cluster.kill(*A, *B)
    cluster.start(*B)
    db = cluster.open()
    assert keys(db) == [*left, 100, 101, 102]
    looked_at, salvaged = (Path(folder.split(":", 2)[2]) for folder in db.status().discarded)

    with pytest.raises(ex.QuorumLost, match="salvage=True"):
        au.open(looked_at)
    with au.open(looked_at, salvage=True, read_only=True) as kept:
        assert keys(kept) == list(range(ALL))
        assert kept.sql("SELECT count(*) FROM big WHERE twice = 2 * id").to_list() == [(20_000,)]
    with au.open(salvaged.rename(cluster.directory / "salvaged"), salvage=True) as kept:
        insert(kept, range(ALL, ALL + 1))
        assert keys(kept) == list(range(ALL + 1))
    remove(looked_at)
    assert eventually(lambda: alarms(db) == 0, every_s=0.1)


def test_a_server_recovers_without_a_zone_and_a_node_and_logs_the_alarm_of_a_replaced_one(cluster: Deployment) -> None:
    crash_with_c_behind(cluster)
    damage(cluster, A[0], "zeroed")
    cluster.start(A[0], *C, "az2-c")
    flags = ["--tls", str(cluster.tls), "--pg-port", "0", "--recovery-wait", "0.2", "--json"]
    announced(cluster.run("server", *COMMAND, "serve", cluster.url, *flags))
    # The spare has taken the place of one of them.
    cluster.start(*B)
    for name in B:
        line = f"possible data loss: {cluster.addresses[name]}"
        assert eventually(lambda line=line: line in cluster.log("server"), every_s=0.1)


def test_a_full_copy_keeps_the_commits_of_a_cluster_with_tails(cluster: Deployment) -> None:
    cluster.open(tails=True).close()
    crash_with_c_behind(cluster)
    for name in A:
        damage(cluster, name, "rolled back")
    cluster.start(*A, *C)
    db = cluster.open(takeover=True, recovery_wait=0.2)
    cluster.start(*B)
    wait_for_event(db, "possible data loss", 2)
    found = []
    for folder in cluster.directory.glob("*/discarded-*"):
        # The tail's folder has no pages.
        with contextlib.suppress(ex.QuorumLost), au.open(folder, salvage=True, read_only=True) as kept:
            found.append(keys(kept))
    assert found == [list(range(ALL))]


def test_a_restart_and_a_lost_manifest_do_not_hide_a_loss(cluster: Deployment, own_etcd: Etcd, capsys) -> None:
    crash_with_c_behind(cluster)
    for name in A:
        damage(cluster, name, "zeroed")
    # A clean stop does not undo the crash.
    cluster.start(*A, *C)
    cluster.signal(signal.SIGTERM, *A, *C)
    assert [cluster.nodes[name].wait() for name in (*A, *C)] == [0] * 4
    own_etcd.lose_data()
    cluster.start(*A, *C)
    recover(cluster, capsys)
    with cluster.open(recovery_wait=0.2) as db:
        assert "node not heard" in {event.what for event in db.events()}
    # Zone B meets the rebuild before it meets a writer.
    own_etcd.lose_data()
    cluster.start(*B)
    recover(cluster, capsys)
    db = cluster.open()
    wait_for_event(db, "possible data loss", 2)
    with au.open(db.status().discarded[0].split(":", 2)[2], salvage=True, read_only=True) as kept:
        assert keys(kept) == list(range(ALL))


def test_the_folders_of_seven_nodes_are_read_together(cluster: Deployment, own_etcd: Etcd, capsys) -> None:
    added = "az2-c"
    with cluster.open(segment_bytes=2 << 20, page_bytes=16 << 10) as db:
        fill_wide(db)
        cluster.start(added)
        db.add_node("az2", cluster.addresses[added])
        assert eventually(lambda: groups(db, cluster)[added], every_s=0.1)
        wait_until_settled(db)
    own_etcd.lose_data()
    recover(cluster, capsys)
    crash_with_c_behind(cluster)
    cluster.kill(added)
    for name in A:
        damage(cluster, name, "rolled back")
    cluster.start(*A, *C)
    db = cluster.open(takeover=True, recovery_wait=0.2)
    cluster.start(*B, added)
    wait_for_event(db, "possible data loss", 2)
    wait_until_whole(db)
    first, *others = cluster.directory.glob("*/discarded-*")
    for folder in others:
        for node in folder.glob("node*"):
            shutil.copytree(node, first / node.name)
    with au.open(first, salvage=True, read_only=True) as kept:
        assert keys(kept) == list(range(ALL))
        check_wide(kept)


def test_a_drop_removes_the_discarded_records(cluster: Deployment) -> None:
    crash_with_c_behind(cluster)
    for name in A:
        damage(cluster, name, "zeroed")
    cluster.start(*A, *C)
    with cluster.open(takeover=True, recovery_wait=0.2) as db:
        cluster.start(*B)
        wait_for_event(db, "possible data loss", 2)
        wait_until_whole(db)
    au.drop_cluster(cluster.url, name=cluster.url.rpartition("/")[2], tls=cluster.tls, skip_final_snapshot=True)
    assert not list(cluster.directory.glob("*/discarded-*"))
    assert cluster.open().status().discarded == ()


def test_a_second_loss_at_the_same_lsn_is_kept_too(cluster: Deployment) -> None:
    cluster.open().close()
    for loss in (1, 2):
        # Nothing is committed between the two losses.
        crash_with_c_behind(cluster, has_early_rows=False)
        for name in A:
            damage(cluster, name, "rolled back")
        cluster.start(*A, *C)
        with cluster.open(takeover=True, recovery_wait=0.2) as db:
            cluster.start(*B)
            wait_for_event(db, "possible data loss", 2 * loss)
            wait_until_whole(db)
    folders = list((cluster.directory / B[0]).glob("discarded-*"))
    first, second = (folder.name.split("-")[1] for folder in folders)
    assert first == second
    for folder in folders:
        with au.open(folder, salvage=True, read_only=True) as kept:
            assert keys(kept) == list(range(EARLY, ALL))


def test_a_replaced_node_does_not_repeat_its_alarm_after_a_failover(cluster: Deployment) -> None:
    crash_with_c_behind(cluster)
    damage(cluster, A[0], "zeroed")
    cluster.start(A[0], *C, "az2-c")
    with cluster.open(takeover=True, recovery_wait=0.2) as db:
        cluster.start(*B)
        wait_for_event(db, "possible data loss", 2)
        for folder in db.status().discarded:
            remove(Path(folder.split(":", 2)[2]))
    insert(cluster.open(), range(100, 103))
    # The writer shows its manifest to the replaced node with a heartbeat.
    time.sleep(0.5)
    assert not list(cluster.directory.glob("*/discarded-*"))


def test_a_signal_ends_the_wait_and_no_spare_is_used(cluster: Deployment) -> None:
    crash_with_c_behind(cluster)
    cluster.start(A[0], *C, "az2-c")
    flags = ["--tls", str(cluster.tls), "--pg-port", "0", "--recovery-wait", str(FOR_EVER)]
    epoch, dead_writer = cluster.survey()["epoch"], cluster.survey()["writer"]
    server = cluster.run("server", *COMMAND, "serve", cluster.url, *flags)
    assert eventually(lambda: cluster.survey()["writer"] not in (None, dead_writer), every_s=0.1)
    server.terminate()
    server.wait(PATIENCE_S)
    assert cluster.survey()["epoch"] == epoch
    cluster.start(*B)
    assert keys(cluster.open(takeover=True)) == list(range(ALL))


def test_a_crash_with_a_zone_and_a_wal_lost_loses_nothing(cluster: Deployment) -> None:
    crash_with_c_behind(cluster)
    damage(cluster, A[0], "truncated")
    cluster.start(*A, *C)
    db = cluster.open(takeover=True, recovery_wait=0.2)
    assert keys(db) == list(range(ALL))
    cluster.start(*B)
    wait_until_whole(db)
    assert alarms(db) == 0


def test_nodes_that_lack_what_the_writer_closed_with_are_refused(cluster: Deployment) -> None:
    crash_with_c_behind(cluster, is_closed=True)
    for name in A:
        damage(cluster, name, "zeroed")
    cluster.start(*A, *C)
    with pytest.raises(ex.QuorumLost, match=r"was acknowledged, but is on none.*salvage=True"):
        cluster.open(recovery_wait=0)
    cluster.start(*B)
    assert keys(cluster.open()) == list(range(ALL))


def test_no_wait_in_a_failover_or_after_a_clean_stop(cluster: Deployment) -> None:
    crash_with_c_behind(cluster, is_closed=True)
    # The writer has closed the cluster.
    cluster.start(*A, *C)
    assert eventually(lambda: len(details(cluster)) == 4, every_s=0.1)
    cluster.open(recovery_wait=FOR_EVER)
    # The nodes have shown a writer that they lack nothing.
    assert eventually(lambda: not details(cluster) and cluster.survey()["text"].count(" up ") == 4, every_s=0.1)
    db = cluster.open(takeover=True, recovery_wait=FOR_EVER)
    # The nodes were stopped, and the writer has not closed the cluster.
    cluster.signal(signal.SIGTERM, *A, *C)
    assert [cluster.nodes[name].wait() for name in (*A, *C)] == [0] * 4
    cluster.start(*A, *C)
    db = cluster.open(takeover=True, recovery_wait=FOR_EVER)
    assert keys(db) == list(range(ALL))
    assert "node not heard" not in {event.what for event in db.events()}
