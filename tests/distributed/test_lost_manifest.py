"""The manifest is rebuilt from the nodes after etcd has lost its data, and etcd's limits are reported."""

from __future__ import annotations

import contextlib
import itertools
import json
import shutil
import signal
import subprocess
import sys
from typing import Any

import psycopg
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.cli import main
from tests.cli.serving import ask, get
from tests.distributed.deployment import (
    COMMAND,
    NAMES,
    Deployment,
    Etcd,
    announced,
    insert,
    keys,
    wait_for_event,
    wait_until_whole,
)
from tests.support import PATIENCE_S, eventually, remove

pytestmark = [pytest.mark.crash, pytest.mark.usefixtures("own_etcd")]
HINT = "aurora-engine recover-manifest aurora://"


def recover(cluster: Deployment, capsys) -> dict[str, Any]:
    capsys.readouterr()
    status = main(["recover-manifest", cluster.url, "--tls", str(cluster.tls), "--json"])
    output = capsys.readouterr()
    assert status == 0, output.err
    return json.loads(output.out)


def refusal(cluster: Deployment, capsys) -> str:
    assert main(["recover-manifest", cluster.url, "--tls", str(cluster.tls)]) == 2
    return capsys.readouterr().err


def test_an_open_names_the_command_which_brings_everything_back(cluster: Deployment, own_etcd: Etcd, capsys) -> None:
    with cluster.open() as db:
        insert(db, range(3))
        db.snapshot("three")
        insert(db, range(3, 6))
        assert "etcd has the current one; nothing was changed" in refusal(cluster, capsys)
        insert(db, range(6, 9))
        assert cluster.survey()["problems"] == []
    cluster.kill(*NAMES)
    own_etcd.lose_data()
    cluster.start(*NAMES, moved=True)
    for options in ({}, {"create": False}, {"shared": True}):
        with pytest.raises(ex.ClusterUnreachable, match=HINT) as caught:
            cluster.open(**options)
        assert "empty" not in str(caught.value)
    assert HINT in cluster.survey()["text"]
    result = recover(cluster, capsys)
    assert (result["snapshots"], result["absent"]) == (["three"], [])
    assert HINT not in cluster.survey()["text"]
    assert [node["state"] for node in cluster.survey()["nodes"]] == ["up"] * 6
    # The second loss comes before any writer has used the first result.
    own_etcd.lose_data()
    assert recover(cluster, capsys)["epoch"] > result["epoch"]
    with cluster.open() as db:
        insert(db, range(9, 12))
        assert keys(db) == list(range(12))
        db.backtrack("three")
        assert keys(db) == list(range(3))
        wait_until_whole(db)
    cluster.kill(NAMES[0])
    with au.verify(cluster.directory / NAMES[0], progress=False) as report:
        assert report.ok, report


DIES_AFTER_A_CHANGE = """
import os, signal, sys
import pyarrow as pa
import aurora_engine as au

db = au.open(sys.argv[1], tls=sys.argv[2], lease=3600, segment_bytes=4 << 20)
db.sql("CREATE TABLE t AS SELECT 1 AS n")
db.snapshot("one")
db.sql("INSERT INTO t VALUES (10)")
if sys.argv[3] == "backtrack":
    db.backtrack("one")
    db.sql("INSERT INTO t VALUES (100)")
elif sys.argv[3] == "growth":
    db.load("big", pa.table({"id": range(8000), "data": [os.urandom(1000) for _ in range(8000)]}), key="id")
    assert db.status().segments > 1
else:
    db.snapshot("last")
for pid in [*sys.argv[4:], os.getpid()]:
    os.kill(int(pid), signal.SIGKILL)
"""


@pytest.mark.parametrize(
    ("change", "total", "snapshots"),
    [("backtrack", 101, ["one"]), ("growth", 11, ["one"]), ("snapshot", 11, ["one", "last"])],
)
def test_a_change_just_before_everything_dies_is_kept(
    change: str, total: int, snapshots: list[str], cluster: Deployment, own_etcd: Etcd, capsys
) -> None:
    pids = [str(node.pid) for node in cluster.nodes.values()]
    command = [sys.executable, "-c", DIES_AFTER_A_CHANGE, cluster.url, str(cluster.tls), change, *pids]
    assert subprocess.run(command, check=False, timeout=PATIENCE_S).returncode == -signal.SIGKILL
    cluster.kill(*NAMES)
    own_etcd.lose_data()
    cluster.start(*NAMES)
    assert recover(cluster, capsys)["snapshots"] == snapshots
    db = cluster.open()
    assert db.sql("SELECT sum(n) FROM t").to_list() == [(total,)]
    if change == "growth":
        assert db.sql("SELECT sum(length(data)) FROM big").to_list() == [(8_000_000,)]


def test_the_newest_copy_counts_and_an_outdated_one_is_refused(cluster: Deployment, own_etcd: Etcd, capsys) -> None:
    copies = {name: cluster.directory / name / "volume" for name in NAMES}
    with cluster.open() as db:
        insert(db, range(3))
        db.snapshot("three")
        insert(db, range(3, 6))
        old = {name: path.read_bytes() for name, path in copies.items()}
        db.backtrack("three")
        insert(db, range(10, 12))
    cluster.signal(signal.SIGTERM, *NAMES)
    for node in cluster.nodes.values():
        node.communicate()
    newest = max(NAMES, key=lambda name: copies[name].stat().st_size)
    new = copies[newest].read_bytes()
    for name, path in copies.items():
        path.write_bytes(old[name])
    own_etcd.lose_data()
    cluster.start(*NAMES)
    assert "would hide commits; nothing was changed" in refusal(cluster, capsys)
    cluster.kill(newest)
    copies[newest].write_bytes(new)
    cluster.start(newest)
    recover(cluster, capsys)
    assert keys(cluster.open()) == [0, 1, 2, 10, 11]


def test_three_nodes_are_too_few_and_four_are_enough(cluster: Deployment, own_etcd: Etcd, capsys) -> None:
    with cluster.open() as db:
        insert(db, range(3))
        cluster.kill(*NAMES[:2])
        insert(db, range(3, 6))
        db.snapshot("six")
    cluster.kill(*NAMES[2:])
    own_etcd.lose_data()
    cluster.start(*NAMES[:3])
    message = refusal(cluster, capsys)
    assert all(cluster.addresses[name] in message for name in NAMES[3:]), message
    cluster.start(NAMES[3])
    result = recover(cluster, capsys)
    assert (result["snapshots"], len(result["absent"])) == (["six"], 2)
    db = cluster.open()
    insert(db, range(6, 9))
    cluster.start(*NAMES[4:])
    wait_until_whole(db)
    assert keys(db) == list(range(9))


def test_a_replaced_node_and_an_old_etcd_under_a_running_writer(cluster: Deployment, own_etcd: Etcd, capsys) -> None:
    data, backup = own_etcd.directory / "data", own_etcd.directory / "backup"
    # Its lease is in the old data too.
    old = cluster.open(lease=2)
    insert(old, range(3))
    own_etcd.stop()
    shutil.copytree(data, backup)
    own_etcd.restart()
    cluster.wipe(NAMES[0])
    wait_for_event(old, "node replaced")
    own_etcd.stop()
    remove(data)
    backup.rename(data)
    own_etcd.restart()
    wait_for_event(old, "manifest lost")
    assert HINT in old.status().state
    assert HINT in cluster.survey()["problems"][0]
    with pytest.raises(ex.ClusterUnreachable, match=HINT):
        old.snapshot("never")
    insert(old, range(3, 6))
    assert recover(cluster, capsys)["absent"] == []
    with pytest.raises(ex.AuroraError, match="fenced"):
        insert(old, range(666, 667))
    assert keys(cluster.open(timeout=PATIENCE_S)) == list(range(6))


def test_a_server_is_unhealthy_until_the_manifest_is_back(cluster: Deployment, own_etcd: Etcd, capsys) -> None:
    flags = ["--tls", str(cluster.tls), "--pg-port", "0", "--http-port", "0", "--trust", "--json"]
    served = announced(cluster.run("server", *COMMAND, "serve", cluster.url, *flags))
    url, health = served["url"], f"{served['http_url']}/health"

    def insert_two() -> bool:
        with contextlib.suppress(psycopg.Error):
            return ask(url, "INSERT INTO t VALUES (2) ON CONFLICT DO NOTHING") is None
        return False

    ask(url, "CREATE TABLE t (n int PRIMARY KEY)")
    assert get(health)[0] == 200
    own_etcd.lose_data()
    assert eventually(lambda: HINT in get(health)[1], every_s=0.1)
    assert get(health)[0] == 503
    ask(url, "INSERT INTO t VALUES (1)")
    assert eventually(lambda: "manifest lost" in cluster.log("server"))
    recover(cluster, capsys)
    assert eventually(insert_two, every_s=0.2)
    assert eventually(lambda: get(health)[0] == 200, every_s=0.1)
    assert ask(url, "SELECT sum(n) FROM t") == 3


def test_a_snapshot_is_refused_while_recoveries_have_room(bare: Deployment, own_etcd: Etcd) -> None:
    own_etcd.lose_data(max_request_bytes=4096)
    bare.start(*NAMES)
    with bare.open() as db:
        insert(db, range(1))
        with pytest.raises(ex.InvalidOption, match=r"no room for another snapshot.*delete some snapshots"):
            all(db.snapshot(f"{number:0100}") for number in range(100))
        first, *others = (snapshot.name for snapshot in db.snapshots())
        assert len(others) > 10
    for key in range(1, 4):
        with bare.open() as db:
            insert(db, range(key, key + 1))
    with bare.open() as db:
        db.backtrack(first)
        assert keys(db) == [0]
        for name in others[:5]:
            db.delete_snapshot(name)
        db.snapshot("fits")
    own_etcd.stop()
    own_etcd.flags = {"max-request-bytes": 1024}
    own_etcd.restart()
    assert "too large; raise etcd's --max-request-bytes" in bare.survey()["problems"][0]
    with pytest.raises(ex.ClusterUnreachable, match="refuses the manifest because the request is too large"):
        bare.open()


def test_a_full_etcd_is_reported_as_full(bare: Deployment, own_etcd: Etcd) -> None:
    own_etcd.lose_data(quota_backend_bytes=128 << 10)
    bare.start(*NAMES)
    db = bare.open()
    insert(db, range(3))
    with pytest.raises(ex.ClusterUnreachable, match=r"its database is full \(alarm NOSPACE\)"):
        all(db.snapshot(f"{number:0100}") for number in itertools.count())
    assert "NOSPACE" in bare.survey()["text"]
    insert(db, range(3, 6))
    assert keys(db) == list(range(6))


def test_a_lease_that_etcd_raises_is_reported(bare: Deployment, own_etcd: Etcd, caplog) -> None:
    own_etcd.lose_data(heartbeat_interval=100, election_timeout=1000)
    bare.start(*NAMES)
    bare.open(lease=2).close()
    assert "lease" not in caplog.text
    db = bare.open(lease=1)
    assert "etcd has raised the lease from 1s to 2s" in caplog.text
    assert "lease raised" in [event.what for event in db.events()]
