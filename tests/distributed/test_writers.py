"""One writer at a time: the lease in etcd, and the fence on the nodes."""

from __future__ import annotations

import contextlib
import shutil
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from aurora_engine import exceptions as ex
from tests.cli.serving import ask, connect
from tests.compat import test_combined_records
from tests.distributed.deployment import COMMAND, NAMES, Deployment, Etcd, announced, insert, keys
from tests.support import PATIENCE_S, eventually, remove, suspend

pytestmark = pytest.mark.crash


def test_a_second_writer_is_refused_until_it_takes_over(cluster: Deployment) -> None:
    first = cluster.open()
    insert(first, range(5))
    with pytest.raises(ex.AlreadyOpen, match=r"is already open in process \d+ on "):
        cluster.open()
    insert(first, range(5, 10))
    second = cluster.open(takeover=True)
    with pytest.raises((ex.Fenced, ex.CommitUnknown)):
        insert(first, range(100, 101))
    with pytest.raises(ex.Fenced):
        insert(first, range(101, 102))
    first.close()
    # The first writer has not taken the lease with it.
    with pytest.raises(ex.AlreadyOpen):
        cluster.open()
    insert(second, range(10, 15))
    second.close()
    assert keys(cluster.open()) == list(range(15))


def test_a_takeover_starts_over_if_the_writer_changes_the_manifest_meanwhile(cluster: Deployment) -> None:
    first = cluster.open()
    insert(first, range(3))
    # An open waits a moment for this node, between reading the manifest and changing it.
    cluster.signal(signal.SIGSTOP, "az1-a")
    with ThreadPoolExecutor(1) as pool:
        second = pool.submit(cluster.open, takeover=True)
        with contextlib.suppress(ex.Fenced):
            for number in range(20):
                first.snapshot(f"before-{number}")
                time.sleep(0.01)
    assert keys(second.result()) == list(range(3))


def test_writers_that_open_at_the_same_moment_never_share_an_epoch(cluster: Deployment) -> None:
    with cluster.open() as db:
        insert(db, range(0))
    together, committed = threading.Barrier(3), []

    def contend(key: int) -> None:
        together.wait()
        with contextlib.suppress(ex.Fenced, ex.CommitUnknown, ex.AlreadyOpen):
            db = cluster.open(takeover=True)
            db.sql("INSERT INTO t VALUES ($1, $2)", [key, f"row {key}"])
            committed.append((db.status().epoch, key))

    with ThreadPoolExecutor(3) as pool:
        for first in range(0, 24, 3):
            list(pool.map(contend, range(first, first + 3)))
    assert 0 < len(committed) == len(dict(committed))
    assert set(keys(cluster.open(takeover=True))) >= {key for _, key in committed}


@pytest.mark.parametrize("own_etcd", ["plain"], indirect=True)
def test_a_replica_replaces_a_stopped_server_which_then_commits_nothing(cluster: Deployment, own_etcd: Etcd) -> None:
    options = ["--tls", str(cluster.tls), "--pg-port", "0", "--lease", str(PATIENCE_S), "--trust", "--json"]

    def is_writer(url: str) -> bool:
        with contextlib.suppress(psycopg.Error):
            return not ask(url, "SELECT pg_is_in_recovery()")
        return False

    with contextlib.ExitStack() as stack:
        first = cluster.run("first", *COMMAND, "serve", cluster.url, *options)
        urls = [announced(first)["url"]]
        second = cluster.run("second", *COMMAND, "serve", cluster.url, *options)
        urls.append(announced(second)["url"])
        old = stack.enter_context(connect(urls[0]))
        old.execute("CREATE TABLE t AS SELECT 1 AS n")
        old.execute("BEGIN")
        old.execute("INSERT INTO t VALUES (666)")
        suspend(first.pid)
        try:
            own_etcd.end_writers_lease(cluster.name)
            # The login needs pages, and so a map from an owner: that wait must not keep the replica from taking over.
            assert eventually(lambda: is_writer(urls[1]), every_s=0.1)
            ask(urls[1], "INSERT INTO t VALUES (2)")
        finally:
            first.send_signal(signal.SIGCONT)
        with pytest.raises(psycopg.Error):
            old.execute("COMMIT")
    assert eventually(lambda: "serves as a replica" in cluster.log("first"))
    second.kill()
    assert eventually(lambda: is_writer(urls[0]), every_s=0.1)
    assert ask(urls[0], "SELECT string_agg(n::text, ' ' ORDER BY n) FROM t") == "1 2"


def test_a_writer_keeps_committing_without_etcd(cluster: Deployment, own_etcd: Etcd) -> None:
    db = cluster.open(lease=1)
    insert(db, range(5))
    test_combined_records.fill(db)
    own_etcd.stop()
    insert(db, range(5, 10))
    # A large commit cannot raise the feature level now.
    test_combined_records.change(db)
    test_combined_records.check(db)
    with pytest.raises(ex.ClusterUnreachable, match=f"etcd at 127.0.0.1:{own_etcd.port} does not answer"):
        db.snapshot("never")
    insert(db, range(10, 15))
    own_etcd.restart()
    db.snapshot("later")
    db.close()
    db = cluster.open(timeout=60)
    assert (keys(db), [snapshot.name for snapshot in db.snapshots()]) == (list(range(15)), ["later"])


@pytest.mark.parametrize("own_etcd", ["plain"], indirect=True)
def test_an_etcd_that_has_lost_the_manifest_erases_no_node(cluster: Deployment, own_etcd: Etcd) -> None:
    with cluster.open() as db:
        insert(db, range(5))
    own_etcd.stop()
    kept = (own_etcd.directory / "data").rename(own_etcd.directory / "kept")
    own_etcd.restart()
    assert eventually(lambda: [node["state"] for node in cluster.survey()["nodes"]] == ["foreign"] * 6, every_s=0.1)
    with pytest.raises(ex.ClusterUnreachable, match="6 of its nodes hold data; run `aurora-engine recover-manifest"):
        cluster.open()
    own_etcd.stop()
    remove(own_etcd.directory / "data")
    kept.rename(own_etcd.directory / "data")
    own_etcd.restart()
    assert keys(cluster.open()) == list(range(5))


def test_an_etcd_that_is_older_than_the_nodes_is_refused(cluster: Deployment, own_etcd: Etcd) -> None:
    data, old, current = (own_etcd.directory / name for name in ("data", "old", "current"))
    with cluster.open() as db:
        insert(db, range(3))
    shutil.copytree(data, old)
    with cluster.open() as db:
        insert(db, range(3, 6))
    cluster.kill(*NAMES)
    own_etcd.stop()
    data.rename(current)
    old.rename(data)
    own_etcd.restart()
    cluster.start(*NAMES)
    # An attempt that raised the epoch would let a later one pass.
    for _ in range(3):
        with pytest.raises(ex.AuroraError, match="etcd has an older manifest"):
            cluster.open()
    own_etcd.stop()
    remove(data)
    current.rename(data)
    own_etcd.restart()
    assert keys(cluster.open()) == list(range(6))
