"""An idle cluster rarely wakes up, and still notices work and faults."""

from __future__ import annotations

import json
import os
import signal
import time
from base64 import b64decode
from pathlib import Path

import pytest

from benches.groups.replication.idle import Meter
from tests.cli.serving import ask, serving
from tests.distributed.deployment import NAMES, Deployment, Etcd, up
from tests.distributed.test_long_history import Stored
from tests.support import eventually, suspend


def wait_until_idle(pid: int, wakeups_per_s: int) -> None:
    rates = []

    def is_idle() -> bool:
        meter = Meter(pid)
        time.sleep(2)
        rates.append(meter.rates()[2])
        return rates[-1] < wakeups_per_s

    assert eventually(is_idle), rates


def test_serve_rests(tmp_path: Path) -> None:
    with serving(tmp_path / "shop", "--trust", "--http-port", "0") as served:
        ask(served.url, "CREATE TABLE t AS SELECT 1 AS n")
        wait_until_idle(served.process.pid, 60)
        assert ask(served.url, "INSERT INTO t VALUES (2) RETURNING n") == 2


@pytest.mark.crash
def test_up_rests_and_then_survives_a_dead_node_and_a_hung_writer(tmp_path: Path) -> None:
    log = tmp_path / "logs/server.log"
    with up(tmp_path, "--trust") as (process, started):
        url, pids = started["url"], started["pids"]
        ask(url, "CREATE TABLE t AS SELECT 1 AS n")
        wait_until_idle(process.pid, 250)
        os.kill(pids["az1-a"], signal.SIGKILL)
        assert eventually(lambda: "node caught up" in log.read_text(), every_s=0.1)
        wait_until_idle(process.pid, 250)
        suspend(pids["writer"])
        try:
            assert eventually(lambda: "is now the writer" in log.read_text(), every_s=0.1)
        finally:
            os.kill(pids["writer"], signal.SIGKILL)
        ask(url, "INSERT INTO t VALUES (2)")
        assert ask(started["reader_url"], "SELECT sum(n) FROM t") == 3
        assert eventually(lambda: json.loads((tmp_path / "up.json").read_text())["pids"]["writer"] != pids["writer"])


@pytest.mark.parametrize("own_etcd", ["plain"], indirect=True)
def test_members_register_again_when_their_keys_are_deleted(cluster: Deployment, own_etcd: Etcd) -> None:
    """Deleting a key does not end its lease, so the renewals alone go on succeeding."""
    stored, prefix = Stored(cluster, own_etcd), f"/aurora/{cluster.name}/".encode()

    def registered() -> list[bytes]:
        found = stored.call("range", key=prefix + b"members/", range_end=prefix + b"nodes0")
        return sorted(b64decode(entry["key"]) for entry in found)

    cluster.open(shared=True)
    before = registered()
    assert len(before) == len(NAMES) + 1
    stored.call("deleterange", key=prefix + b"members/", range_end=prefix + b"nodes0")
    assert eventually(lambda: registered() == before, every_s=0.2)
