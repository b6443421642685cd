"""Writers that send their loads and commits to the nodes themselves."""

from __future__ import annotations

import random
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.deadlines import extended
from tests.distributed.deployment import Deployment, insert, keys, wait_until_whole
from tests.support import eventually

BUSY_WRITER = """
import itertools, sys, aurora_engine as au
with au.open(sys.argv[1], tls=sys.argv[2], shared=True, name="busy", direct_commits=True) as db:
    for key in itertools.count(1000):
        db.sql("INSERT INTO t VALUES ($1, $2)", [key, f"row {key}"])
        print(key, flush=True)
"""


def direct_bytes(db: au.Cluster, name: str) -> int:
    return sum(one.direct_bytes for one in db.status().instances if one.name == name)


def commit_until_direct(db: au.Cluster, name: str) -> None:
    """A writer offers to send its commits in the background, and reports its bytes ten times a second."""
    before = direct_bytes(db, name)
    assert eventually(lambda: db.sql("UPDATE t SET text = text WHERE id = 0") and direct_bytes(db, name) > before)


def test_a_writer_sends_its_load_to_the_six_nodes(cluster: Deployment) -> None:
    owner, loader = (cluster.open(shared=True, writers=2, name=name) for name in ("owner", "loader"))
    noise = random.Random(1)
    rows = pa.table({"id": range(4000), "noise": [noise.randbytes(500) for _ in range(4000)]})
    loader.load("loaded", rows, key="id")
    assert eventually(lambda: direct_bytes(owner, "loader") >= 4 * 4000 * 500)
    owner.load("own", rows, key="id")
    assert direct_bytes(owner, "owner") == 0
    wait_until_whole(owner)
    cluster.kill("az1-a", "az1-b")
    reader = cluster.open(read_only=True)
    assert reader.scan("loaded").to_arrow().to_pydict() == rows.to_pydict()


@extended("hung node")
def test_a_direct_commit_needs_no_message_from_the_owner_to_a_node(cluster: Deployment) -> None:
    owner = cluster.open(shared=True, writers=2)
    writer = cluster.open(shared=True, name="direct", direct_commits=True)
    insert(writer, range(3))
    commit_until_direct(writer, "direct")
    wait_until_whole(owner)
    with writer.transaction() as tx:
        tx.sql("INSERT INTO t VALUES (3, 'row 3')")
        with owner.faults.network(loss_percent=100):
            tx.commit()
    assert eventually(lambda: keys(owner) == list(range(4)))


def test_direct_commits_of_several_writers_interleave_and_survive_a_failover(cluster: Deployment) -> None:
    options = {"shared": True, "writers": 4, "direct_commits": True, "segment_bytes": 1 << 20, "page_bytes": 16 << 10}
    writers = [cluster.open(name=f"w{number}", **options) for number in range(4)]
    insert(writers[0], range(1))
    for number in (1, 2, 3):
        commit_until_direct(writers[number], f"w{number}")
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(insert, writers, [range(1 + 50 * number, 51 + 50 * number) for number in range(4)]))
    writers[0].failover("w1")
    commit_until_direct(writers[0], "w0")
    wait_until_whole(writers[1])
    assert keys(cluster.open(read_only=True)) == list(range(201))


@pytest.mark.parametrize("stop", [signal.SIGSTOP, signal.SIGKILL])
def test_a_writer_that_stops_with_unsent_commits_blocks_nobody(cluster: Deployment, stop: signal.Signals) -> None:
    owner = cluster.open(shared=True, writers=2)
    insert(owner, range(1))
    busy = cluster.run("busy", sys.executable, "-c", BUSY_WRITER, cluster.url, str(cluster.tls))
    acknowledged = []
    assert eventually(lambda: acknowledged.append(int(busy.stdout.readline())) or direct_bytes(owner, "busy"))
    busy.send_signal(stop)
    for key in range(1, 20):
        owner.sql("INSERT INTO t VALUES ($1, $2)", [key, f"row {key}"])
    assert set(keys(owner)) >= {*range(20), *acknowledged}


@pytest.mark.parametrize("option", ["direct_commits", "share_queries"])
def test_the_options_need_a_shared_distributed_cluster(tmp_path, option: str) -> None:
    with pytest.raises(ex.InvalidOption, match=f"{option} applies to an instance of a distributed cluster"):
        au.open(tmp_path / "db", shared=True, **{option: True})
    assert not (tmp_path / "db").exists()
