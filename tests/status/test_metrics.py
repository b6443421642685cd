"""Metrics under Aurora's names, and the endpoint that serves them."""

from __future__ import annotations

import urllib.error
import urllib.request

import pytest

import aurora_engine as au
from tests.readings import Reading
from tests.support import PATIENCE_S


def test_metrics_have_auroras_names_and_units() -> None:
    with au.open(memory=True, replicas=2) as db:
        readings = db.create_table("readings", Reading)
        db._instance("instance-2")._pause(True)
        with db.transaction() as tx:
            tx.insert(readings, Reading(1, 1))
        db.instance("instance-3").get(readings, 1, after=tx.committed)
        db.failover("instance-3", force=True)
        found = {metric.name: metric for metric in db.metrics()}
        lag = found["AuroraReplicaLag"]
        assert lag.label == "DBInstanceIdentifier"
        assert set(lag.values) == {"instance-1", "instance-2"}
        assert found["AuroraReplicaLagMaximum"].values[""] >= found["AuroraReplicaLagMinimum"].values[""] >= 0
        assert set(found["BufferCacheHitRatio"].values) == {"instance-1", "instance-2", "instance-3"}
        assert all(0 <= ratio <= 100 for ratio in found["BufferCacheHitRatio"].values.values())
        assert found["VolumeBytesUsed"].values[""] > 0
        assert found["aurora_engine_failovers"].values == {"": 1.0}
        assert found["aurora_engine_vdl"].values == {"": float(db.vdl)}
        with db.instance("instance-1").view():
            open_now = {metric.name: metric for metric in db.metrics()}["DatabaseConnections"]
            assert open_now.values["instance-1"] == 1


def figures(db: au.Cluster) -> dict[str, float]:
    return {metric.name: metric.values[""] for metric in db.metrics() if metric.label is None}


def test_commits_reads_writes_and_history_are_counted() -> None:
    with au.open(memory=True) as db:
        readings = db.create_table("readings", Reading)
        before = figures(db)
        for key in range(20):
            with db.transaction() as tx:
                tx.insert(readings, Reading(key, key))
        db.failover(force=True)  # The next writer has nothing in its cache.
        db.get(readings, 1)
        after = figures(db)
        for name in ("VolumeWriteIOPs", "BacktrackChangeRecordsCreationRate", "BacktrackChangeRecordsStored"):
            assert after[name] >= before[name] + 20, name
        assert after["VolumeReadIOPs"] > before["VolumeReadIOPs"]
        assert min(after["CommitLatency"], after["CommitThroughput"], after["BacktrackWindowActual"]) > 0
        assert after["BacktrackWindowAlert"] == after["aurora_engine_repairs_pending"] == 0
        assert db.parallel_query_counters().items() <= after.items()


def test_a_zone_that_cannot_be_reached_shows() -> None:
    """Only nodes that were lost or silent were counted."""
    with au.open(memory=True) as db, db.faults.az_down("az3"):
        nodes = next(metric for metric in db.metrics() if metric.name == "aurora_engine_nodes")
        assert nodes.values == {"healthy": 4, "unreachable": 2, "repairing": 0, "lost": 0, "unresponsive": 0}


def test_the_bytes_left_heed_the_limit_of_the_volume() -> None:
    """They were counted from 128 TiB, also where the volume was about to be full."""
    with au.open(memory=True, segment_bytes=16 << 20, volume_bytes_max=70 << 20) as db:
        assert figures(db)["AuroraVolumeBytesLeftTotal"] == (4 - db.status().segments) * (16 << 20)


def test_the_endpoint_serves_them_as_text() -> None:
    pytest.importorskip("prometheus_client")
    db = au.open(memory=True, replicas=1)
    with db.serve_metrics(0) as server:
        text = urllib.request.urlopen(server.url, timeout=PATIENCE_S).read().decode()
        assert 'AuroraReplicaLag{DBInstanceIdentifier="instance-2"}' in text
        assert "# TYPE aurora_engine_vdl gauge" in text
        assert "127.0.0.1" in repr(server)
        db.close()
        # It went on with empty answers, which look healthy, and kept its port.
        with pytest.raises(urllib.error.URLError):
            urllib.request.urlopen(server.url, timeout=PATIENCE_S)
