"""What an embedded cluster does, a distributed one does too, or refuses with a reason."""

from __future__ import annotations

import asyncio
import datetime as dt
import time

import pyarrow as pa
import pytest
from pymysqlreplication.row_event import WriteRowsEvent

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from aurora_engine.verifier.cluster.manifest import Manifest
from tests.binlog.peers import log_end, read_events
from tests.distributed.deployment import Deployment, insert, keys, wait_for_event, wait_until_whole
from tests.mysql.servers import serving
from tests.support import PATIENCE_S, eventually


def test_commits_loads_and_queries_outlive_every_process(cluster: Deployment) -> None:
    rows = 40_000
    db = cluster.open(segment_bytes=1 << 20, page_bytes=16 << 10, replicas=1)
    db.enable_change_log()
    stream = db.change_stream(timeout=0.5)
    insert(db, range(20))
    assert [len(list(commit)) for commit in stream][-20:] == [1] * 20
    db.disable_change_log()
    db.load("big", pa.table({"id": range(rows), "text": [f"{n * n:040}" for n in range(rows)]}), key="id")
    db.sql("UPDATE big SET text = 'changed' WHERE id % 10000 = 0")
    assert db.status().segments > 2

    async def commit_together() -> None:
        await asyncio.gather(*(db.aio.sql("INSERT INTO t VALUES ($1, $2)", [n, f"row {n}"]) for n in range(20, 40)))

    asyncio.run(commit_together())
    db.failover()
    insert(db, range(40, 50))
    db.close()
    cluster.kill(*cluster.nodes)
    cluster.start(*cluster.nodes)

    db = cluster.open(create=False, parallel_query="force")
    assert keys(db) == list(range(50))
    assert db.sql("SELECT count(*), sum(id) FROM big").to_list() == [(rows, rows * (rows - 1) // 2)]
    changed = db.scan("big").filter(col("text") == "changed").to_dicts()
    assert sorted(row["id"] for row in changed) == [0, 10_000, 20_000, 30_000]
    wait_until_whole(db)
    assert db.status().fault_domains == "6 storage nodes in 3 zones on 1 host"


def test_backtrack_goes_back_and_forward_and_to_a_snapshot(cluster: Deployment) -> None:
    db = cluster.open()
    insert(db, range(5))
    db.snapshot("five")
    insert(db, range(5, 10))
    ten, time_of_ten = db.vdl, dt.datetime.now(dt.UTC)
    insert(db, range(10, 15))
    fifteen = db.vdl
    with db.view(at=time_of_ten) as view:
        assert view.sql("SELECT count(*) FROM t").to_list() == [(10,)]
    wait_until_whole(db)
    cluster.kill("az1-a")
    for target, count in ((ten, 10), (fifteen, 15), ("five", 5)):
        db.backtrack(to=target)
        assert keys(db) == list(range(count))
    insert(db, range(100, 102))
    # This node has missed three timelines.
    cluster.start("az1-a")
    wait_until_whole(db)
    db.close()
    cluster.kill("az2-a", "az3-a")
    assert keys(cluster.open()) == [0, 1, 2, 3, 4, 100, 101]


def test_a_snapshot_on_an_abandoned_timeline_outlives_three_rebuilds(cluster: Deployment) -> None:
    db = cluster.open()
    insert(db, range(3))
    db.snapshot("three")
    insert(db, range(3, 6))
    db.snapshot("six")
    wait_until_whole(db)
    db.backtrack(to="three")
    for count, name in enumerate(("az1-a", "az2-a", "az3-a"), 1):
        cluster.wipe(name)
        wait_for_event(db, "node replaced", count)
        wait_until_whole(db)
    db.backtrack(to="six")
    assert keys(db) == list(range(6))


def test_a_snapshot_on_an_abandoned_timeline_outlives_the_rebuild_of_every_zone(cluster: Deployment) -> None:
    db = cluster.open()
    insert(db, range(3))
    before = db.vdl
    insert(db, range(3, 6))
    db.load("loaded", {"id": list(range(20_000))}, key="id")
    db.snapshot("later")
    wait_until_whole(db)
    db.backtrack(to=before)
    for zone in (1, 2, 3):
        cluster.wipe(f"az{zone}-a", f"az{zone}-b")
        wait_for_event(db, "node replaced", 2 * zone)
        wait_until_whole(db)
    db.backtrack(to="later")
    assert keys(db) == list(range(6))
    assert db.sql("SELECT sum(id) FROM loaded").to_list() == [(sum(range(20_000)),)]


def test_a_binlog_consumer_resumes_at_another_instance_after_a_failover(cluster: Deployment) -> None:
    def inserted(server, **position) -> list[int]:
        events = [event for event in read_events(server, **position) if isinstance(event, WriteRowsEvent)]
        return [row["values"]["id"] for event in events for row in event.rows]

    first, second = cluster.open(shared=True), cluster.open(shared=True)
    first.enable_change_log()
    insert(second, range(3))
    with serving(first) as server:
        assert inserted(server) == [0, 1, 2]
        file, offset, gtids = log_end(server)
    first.close()
    insert(second, range(3, 6))
    with serving(second) as server:
        assert inserted(server, auto_position=gtids) == inserted(server, log_file=file, log_pos=offset) == [3, 4, 5]


def test_an_injected_crash_of_the_writer_goes_through_a_recovery(cluster: Deployment) -> None:
    db = cluster.open(detection=dt.timedelta(milliseconds=50))
    insert(db, range(3))
    epoch = db.status().epoch
    db.faults.crash_writer()
    assert eventually(lambda: any(event.what == "failover" for event in db.events()))
    insert(db, range(3, 6))
    assert (keys(db), db.status().epoch > epoch) == (list(range(6)), True)


def test_commits_and_reads_survive_slow_and_lossy_links(cluster: Deployment) -> None:
    db = cluster.open()
    insert(db, range(1))
    with db.faults.network(delay_ms=30):
        began = time.monotonic()
        insert(db, range(1, 4))
        assert time.monotonic() - began >= 0.09
    with db.faults.network(loss_percent=20), db.faults.network("az1", loss_percent=100):
        insert(db, range(4, 15))
        assert keys(db) == list(range(15))
    wait_until_whole(db)
    with db.faults.az_down("az3"):
        insert(db, range(15, 18))
        wait_for_event(db, "node unreachable", 2)
    wait_until_whole(db)
    with pytest.raises(ex.InvalidOption, match="loss_percent"):
        db.faults.network(loss_percent=101)
    with au.open(memory=True) as embedded, pytest.raises(ex.InvalidOption, match="has no network"):
        embedded.faults.network(delay_ms=1)


def test_what_needs_the_nodes_in_this_process_is_refused(cluster: Deployment, tmp_path) -> None:
    with pytest.raises(ex.NotACluster, match="a name that has no manifest in etcd"):
        cluster.open(create=False)
    with pytest.raises(ex.InvalidOption, match=r"option wal: .*does not support"):
        cluster.open(wal="zone")
    db = cluster.open(region="north")
    insert(db, range(1))
    with pytest.raises(ex.InvalidOption, match="distributed cluster"):
        db.create_region_replica(tmp_path / "replica", region="south")
    db.close()
    with pytest.raises(ex.RegionMismatch):
        cluster.open(region="south")
    assert keys(cluster.open()) == [0]


@pytest.mark.parametrize(
    ("url", "fault"),
    [
        ("aurora://", "a URL such as"),
        ("aurora://127.0.0.1:1", "a URL such as"),
        ("aurora://127.0.0.1:port/shop", "a URL such as"),
        ("aurora://me@127.0.0.1/shop", "a URL such as"),
        ("aurora://127.0.0.1:1/a/b", "cluster name"),
        ("aurora://127.0.0.1:1/shop?tls=off", "no parameter but"),
    ],
)
def test_a_bad_url_is_refused(url: str, fault: str, tls) -> None:
    with pytest.raises(ex.InvalidOption, match=fault):
        au.open(url, tls=tls)


def test_bad_certificates_are_refused_before_anything_is_reached(tmp_path, monkeypatch) -> None:
    monkeypatch.delenv("AURORA_TLS", raising=False)
    monkeypatch.chdir(tmp_path)
    with pytest.raises(ex.InvalidOption, match="pass tls= or set AURORA_TLS"):
        au.open("aurora://127.0.0.1:1/shop")
    with pytest.raises(ex.InvalidOption, match=r"ca\.pem"):
        au.open("aurora://127.0.0.1:1/shop", tls=tmp_path)
    with pytest.raises(ex.InvalidOption, match="applies to a distributed cluster"):
        au.open("shop", tls=tmp_path)
    with pytest.raises(ex.InvalidOption, match="option listen applies to a distributed cluster"):
        au.open("shop", listen="127.0.0.1:0")
    assert list(tmp_path.iterdir()) == []


def test_the_verifier_rebuilds_the_tables_from_a_stopped_server(cluster: Deployment) -> None:
    db, directory = cluster.open(), cluster.directory / "az2-a"
    insert(db, range(3))
    db.snapshot("three")
    good = db.vdl
    insert(db, range(3, 6))
    older_manifest = (directory / "volume").read_bytes()
    db.backtrack(to=good)
    db.load("loaded", pa.table({"id": range(5000)}), key="id")
    insert(db, range(7, 9))
    wait_until_whole(db)
    with pytest.raises(ex.AlreadyOpen):
        au.verify(directory)

    # A node records a new manifest in the background.
    assert eventually(lambda: Manifest.decode((directory / "volume").read_bytes()).epoch == db.status().epoch)
    cluster.kill("az2-a")
    report = au.verify(directory)
    assert (report.ok, report.kind, report.tables["loaded"].rows) == (True, "node", 5000), report
    assert report.table("t")["id"].to_pylist() == [0, 1, 2, 7, 8]
    assert au.verify(directory, at="three").table("t")["id"].to_pylist() == [0, 1, 2]
    (directory / "volume").write_bytes(older_manifest)
    assert "volume" in [problem.object for problem in au.verify(directory).problems]
    for name in ("store/identity", "volume"):
        (directory / name).write_bytes(b"garbage")
        assert [problem.object for problem in au.verify(directory).problems] == [name]


def test_notifications_reach_a_replica_across_a_failover(cluster: Deployment) -> None:
    writer, replica = cluster.open(shared=True), cluster.open(shared=True, role="replica")
    with replica.listen("jobs", timeout=PATIENCE_S) as first, writer.listen("jobs", timeout=PATIENCE_S) as second:
        writer.sql("NOTIFY jobs, 'before'")
        writer.failover("replica-1")
        assert eventually(lambda: replica._own_instance()[1])
        replica.sql("NOTIFY jobs, 'after'")
        assert [next(listener).payload for listener in (first, first, second, second)] == ["before", "after"] * 2
