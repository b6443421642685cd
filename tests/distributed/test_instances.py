"""Writers, replicas and readers that reach the owner of a distributed cluster over the network."""

from __future__ import annotations

import contextlib
import multiprocessing
import os
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from aurora_engine import exceptions as ex
from aurora_engine._util.process_kind import opening_as
from tests.deadlines import extended
from tests.distributed.deployment import (
    Deployment,
    Etcd,
    check_wide,
    fill_wide,
    free_ports,
    insert,
    keys,
    wait_for_event,
)
from tests.support import PATIENCE_S, eventually, suspend

OWNER = """
import os, sys, time, aurora_engine as au
with au.open(sys.argv[1], tls=sys.argv[2], shared=True, name="first", writers=2, lease=float(sys.argv[3])):
    # A child that outlives the owner must not keep its port open.
    if os.fork() == 0:
        os.closerange(0, 3)
        while os.path.exists(sys.argv[4]):
            time.sleep(0.1)
        os._exit(0)
    print("open", flush=True)
    time.sleep(3600)
"""


def start_owner(cluster: Deployment, lease_s: float):
    # The child ends with the test's process at the latest.
    arguments = cluster.url, str(cluster.tls), str(lease_s), f"/proc/{os.getpid()}"
    process = cluster.run("owner", sys.executable, "-c", OWNER, *arguments)
    assert process.stdout.readline() == "open\n"
    return process


def test_four_writers_read_each_others_writes_and_share_locks(cluster: Deployment) -> None:
    writers = [cluster.open(shared=True, writers=4) for _ in range(4)]
    replica, reader = cluster.open(shared=True, role="replica"), cluster.open(read_only=True)
    for key in range(12):
        insert(writers[key % 4], range(key, key + 1))
        assert keys(writers[(key + 1) % 4]) == keys(reader) == list(range(key + 1))
    assert eventually(lambda: keys(replica) == list(range(12)))
    with writers[1].transaction() as tx:
        tx.sql("UPDATE t SET text = text WHERE id = 0")
        with pytest.raises(ex.AuroraError, match="lock"):
            writers[2].sql("SELECT * FROM t WHERE id = 0 FOR UPDATE NOWAIT")
    for db, error in ((replica, ex.ReadOnlyInstance), (reader, ex.ReadOnlyCluster)):
        with pytest.raises(error):
            db.sql("DELETE FROM t")
    with pytest.raises(ex.InvalidOption, match="at most 4 writers"):
        cluster.open(shared=True, role="writer")
    with pytest.raises(ex.AlreadyOpen, match="shared=True in every process"):
        cluster.open()

    assert writers[3].failover("replica-1").target == "replica-1"
    # The others may reach the new owner a moment before its own handle does.
    assert eventually(lambda: replica._own_instance()[1])
    insert(replica, range(12, 13))
    insert(writers[0], range(13, 14))
    assert keys(reader) == list(range(14))


@extended("lock claim")
@pytest.mark.parametrize("how", ["prompt", "failover", "close"])
def test_a_planned_hand_over_keeps_locks(cluster: Deployment, how: str) -> None:
    with opening_as("interactive"):
        owner, holder = (cluster.open(shared=True) for _ in range(2))
    insert(owner, range(1))
    with holder.transaction() as tx:
        tx.sql("DELETE FROM t WHERE id = 0")
        if how == "prompt":
            other = cluster.open(shared=True)
            assert eventually(lambda: other._own_instance()[2])
        else:
            other = cluster.open(shared=True, role="replica", name="heir")
            getattr(owner, how)()
            assert eventually(lambda: other._own_instance()[1])
        with pytest.raises(ex.LockNotAvailable):
            other.sql("SELECT * FROM t WHERE id = 0 FOR UPDATE NOWAIT")
        tx.sql("INSERT INTO t VALUES (1, 'row 1')")
    assert keys(other) == [1]


def test_lock_table_waits_for_the_readers_of_writers_only(cluster: Deployment) -> None:
    owner, writer = (cluster.open(shared=True, writers=2) for _ in range(2))
    replica = cluster.open(shared=True, role="replica")
    owner.sql("CREATE TABLE locked (n int)")
    assert eventually(lambda: replica.sql("SELECT to_regclass('locked') IS NOT NULL").to_list() == [(True,)])
    with owner.sql_session() as locker, writer.sql_session() as reader, replica.sql_session() as other:
        for session in (reader, other):
            session.sql("BEGIN READ ONLY")
            session.sql("TABLE locked")
        locker.sql("BEGIN")
        with pytest.raises(ex.LockNotAvailable):
            locker.sql("LOCK TABLE locked NOWAIT")
        for text in ("ROLLBACK", "BEGIN"):
            locker.sql(text)
        reader.sql("COMMIT")
        locker.sql("LOCK TABLE locked")
        reader.sql("SET lock_timeout = '20ms'")
        with pytest.raises(ex.LockTimeout):
            reader.sql("TABLE locked")


@extended("direct read")
def test_a_member_reads_its_pages_from_the_nodes(cluster: Deployment) -> None:
    owner = cluster.open(shared=True, segment_bytes=4 << 20)
    fill_wide(owner)
    insert(owner, range(1))
    old = owner.vdl
    member = cluster.open(shared=True, cache_bytes=4 << 20, parallel_query="off")
    # This node misses the change, and must refuse to give the old pages.
    cluster.kill("az1-a")
    owner.sql("UPDATE wide SET text = 'new' WHERE n % 100 = 0")
    cluster.start("az1-a")
    assert member.sql("SELECT count(*), sum(length(text)) FROM wide WHERE text <> 'new'").to_list() == [
        (2970, 2970 * 3200)
    ]
    owner.backtrack(to=old)
    cluster.signal(signal.SIGSTOP, "az2-a", "az3-a")
    before = owner._activity(300)["reads"]
    check_wide(member)
    assert owner._activity(300)["reads"] - before < 50


def test_a_reader_needs_a_writer_and_an_exclusive_writer_admits_only_readers(cluster: Deployment) -> None:
    with pytest.raises(ex.ClusterUnreachable, match="has no writer to attach to"):
        cluster.open(read_only=True)
    with pytest.raises(ex.InvalidOption, match="option listen: expected the HOST:PORT at which"):
        cluster.open(listen="0.0.0.0:0")
    # Another test may take a port first.
    for port in free_ports(5):
        with contextlib.suppress(ex.InvalidOption):
            db = cluster.open(listen=f"127.0.0.1:{port}")
            break
    insert(db, range(3))
    reader = cluster.open(read_only=True)
    with pytest.raises(ex.AlreadyOpen):
        cluster.open(shared=True)
    db.close()
    insert(cluster.open(), range(3, 6))
    assert keys(reader) == list(range(6))


@pytest.mark.crash
def test_a_killed_owner_is_replaced_before_its_lease_ends(cluster: Deployment) -> None:
    owner = start_owner(cluster, lease_s=3600)
    member = cluster.open(shared=True, lease=None)
    insert(member, range(5))
    owner.kill()
    insert(member, range(5, 10))
    assert (keys(member), len(member.instances)) == (list(range(10)), 1)


@pytest.mark.crash
def test_a_newcomer_leaves_the_election_to_the_members(cluster: Deployment) -> None:
    owner = start_owner(cluster, lease_s=3600)
    member = cluster.open(shared=True, lease=None)
    insert(member, range(5))
    owner.kill()
    owner.wait()
    assert keys(cluster.open(shared=True, lease=None)) == list(range(5))
    with pytest.raises(ex.InvalidOption, match="option writers: expected 2"):
        cluster.open(shared=True, lease=None, writers=3)


@pytest.mark.crash
@pytest.mark.parametrize("own_etcd", ["plain"], indirect=True)
def test_a_commit_that_a_stopped_owner_holds_goes_to_its_successor(cluster: Deployment, own_etcd: Etcd) -> None:
    owner = start_owner(cluster, lease_s=PATIENCE_S)
    member = cluster.open(shared=True, lease=None)
    insert(member, range(5))
    try:
        with member.transaction() as tx:
            tx.sql("INSERT INTO t VALUES (5, 'row 5')")
            suspend(owner.pid)
            own_etcd.end_writers_lease(cluster.name)
    except ex.Retryable:
        insert(member, range(5, 6))
    owner.send_signal(signal.SIGCONT)
    assert eventually(lambda: member.instances[1:] == ("first",), every_s=0.1)
    assert keys(member) == list(range(6))


def test_a_replaced_owner_gives_its_members_no_old_rows(cluster: Deployment) -> None:
    owner = cluster.open(shared=True)
    reader = cluster.open(read_only=True)
    insert(owner, range(3))
    assert keys(reader) == list(range(3))
    # It cannot learn from the nodes that it was fenced.
    owner.faults.network(loss_percent=100)
    insert(cluster.open(takeover=True), range(3, 6))
    assert keys(reader) == list(range(6))


def test_the_owner_commits_without_a_thread_for_replies(cluster: Deployment) -> None:
    def reply_threads() -> set[str]:
        found = set()
        for task in Path("/proc/self/task").iterdir():
            with contextlib.suppress(OSError):
                if (task / "comm").read_text() == "aurora-reply\n":
                    found.add(task.name)
        return found

    owner = cluster.open(shared=True)
    insert(owner, range(1))
    before = reply_threads()
    # Another transaction's lock would make the socket's thread pass each reply to a second thread.
    with owner.transaction() as other:
        other.sql("UPDATE t SET text = text WHERE id = 0")
        with owner.transaction() as tx:
            tx.sql("INSERT INTO t VALUES (1, 'row 1')")
        assert reply_threads() <= before
    assert keys(owner) == [0, 1]


@extended("hung node")
def test_a_commit_stops_waiting_for_a_quorum_when_its_owner_is_replaced(cluster: Deployment) -> None:
    owner = cluster.open(shared=True)
    insert(owner, range(3))
    before: list[int] = []

    def commit() -> None:
        with owner.transaction() as tx:
            tx.sql("INSERT INTO t VALUES (3, 'row 3')")
            owner.faults.network(loss_percent=100)
            before.append(owner.status().points.allocated)

    with ThreadPoolExecutor(1) as pool:
        committed = pool.submit(commit)
        assert eventually(lambda: committed.done() or (before and owner.status().points.allocated > before[0]))
        successor = cluster.open(takeover=True)
        # An exclusive writer admits no member that could ask for the outcome.
        with pytest.raises(ex.CommitUnknown, match="its successor refuses"):
            committed.result(PATIENCE_S)
    assert keys(successor) == list(range(3))


def test_an_owner_that_is_cut_off_stops_reading(cluster: Deployment, own_etcd: Etcd) -> None:
    owner = cluster.open(shared=True)
    insert(owner, range(3))
    assert keys(owner) == list(range(3))
    # Neither etcd nor the nodes could tell it of a successor.
    own_etcd.stop()
    with owner.faults.network(loss_percent=100):
        time.sleep(0.2)
        with pytest.raises(ex.QuorumLost):
            keys(owner)
    assert eventually(lambda: all(node.state == "healthy" for node in owner.status().nodes))
    assert keys(owner) == list(range(3))


def test_members_keep_committing_without_etcd(cluster: Deployment, own_etcd: Etcd) -> None:
    owner, member = cluster.open(shared=True), cluster.open(shared=True)
    insert(member, range(3))
    own_etcd.stop()
    insert(member, range(3, 6))
    assert keys(owner) == list(range(6))
    wait_for_event(member, "etcd unreachable")
    own_etcd.restart()
    wait_for_event(member, "etcd is back")


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_the_child_of_a_fork_joins_by_itself(cluster: Deployment) -> None:
    db = cluster.open(shared=True)
    insert(db, range(3))
    child = multiprocessing.get_context("fork").Process(target=insert, args=(db, range(3, 6)))
    child.start()
    child.join()
    assert (child.exitcode, keys(db)) == (0, list(range(6)))
