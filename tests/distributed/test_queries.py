"""Parallel query on the storage nodes, and partitions that other processes read from them."""

from __future__ import annotations

import _thread
import decimal
import pickle
import re
import signal
import threading
from contextlib import suppress
from pathlib import Path

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from tests.distributed.deployment import NAMES, Deployment, wait_until_whole
from tests.support import eventually

ROWS = 60_000
QUERIES = [
    "SELECT count(*), sum(price), avg(weight), min(name), count(DISTINCT kind) FROM items WHERE id % 7 <> 3",
    "SELECT kind, sum(price * 2) / count(*), stddev(weight) FROM items GROUP BY kind HAVING count(*) > 1 ORDER BY 1",
    "SELECT id, name FROM items WHERE kind = 2 ORDER BY weight DESC, id LIMIT 5",
    "SELECT count(*) FROM (SELECT name FROM items GROUP BY name) AS names",
    "SELECT sum(length(name)) FROM items WHERE name LIKE '%long%'",
    "SELECT count(*) FROM items WHERE id IN (SELECT id * 3 FROM items WHERE id < 100)",
]


def fill(db: au.Cluster) -> None:
    ids = range(ROWS)
    prices = pa.array([decimal.Decimal(n % 997) / 100 for n in ids], pa.decimal128(10, 2))
    columns = {"kind": [n % 5 for n in ids], "price": prices, "weight": [n * 0.37 % 11 for n in ids]}
    db.load("items", pa.table({"id": ids, **columns, "name": [f"{n * n * 7919:080}" for n in ids]}), key="id")
    db.sql("UPDATE items SET name = repeat('long', 30000) WHERE id IN (5, 30000)")


def answers(db: au.Cluster) -> list:
    return [db.sql(query).to_list() for query in QUERIES]


def total(db: au.Cluster, **options) -> au.Scan:
    return db.scan("items", **options).agg(total=col("kind").sum(), longest=col("name").str.len_bytes().max())


def nodes_in(scan: au.Scan, cluster: Deployment) -> set[str]:
    report = scan.explain(analyze=True)
    return {name for name in NAMES if cluster.addresses[name] in report}


@pytest.mark.parametrize("shared", [False, True], ids=["writer", "member"])
def test_the_nodes_give_the_answers_of_an_embedded_cluster(cluster: Deployment, shared: bool) -> None:
    options = {"parallel_query": "force", "segment_bytes": 1 << 20, "page_bytes": 16 << 10}
    db = cluster.open(shared=shared, **options)
    db = cluster.open(shared=True, **options) if shared else db
    with au.open(memory=True, **options) as embedded:
        fill(db)
        fill(embedded)
        assert answers(db) == answers(embedded)
        assert len(nodes_in(total(db), cluster)) > 3

        # The nodes have the old pages in their caches.
        with db.view() as old:
            before = total(old).to_dicts()
            for each in (db, embedded):
                each.sql("UPDATE items SET kind = 9, weight = 100 WHERE id % 1000 = 1")
                each.sql("DELETE FROM items WHERE id BETWEEN 100 AND 3000")
            assert answers(db) == answers(embedded)
            assert total(old).to_dicts() == before != total(db).to_dicts()

        spilled = db.scan("items", memory_bytes=1 << 20).group_by("name").agg(n=col("id").count())
        assert spilled.count() == embedded.sql(QUERIES[3]).to_list()[0][0]
        with pytest.raises(ex.AuroraError, match="division by zero"):
            db.sql("SELECT sum(1 / (id - 40000)) FROM items").to_list()

        cluster.kill("az1-a")
        cluster.signal(signal.SIGSTOP, "az2-a")
        assert total(db).to_dicts() == total(embedded).to_dicts()
        used = nodes_in(total(db), cluster)
        assert used
        assert not used & {"az1-a", "az2-a"}


@pytest.mark.parametrize("shared", [False, True], ids=["writer", "member"])
def test_the_nodes_filter_and_project_a_scan(cluster: Deployment, shared: bool) -> None:
    options = {"segment_bytes": 1 << 20, "page_bytes": 16 << 10}
    db = cluster.open(shared=shared, **options)
    db = cluster.open(shared=True, **options) if shared else db
    with au.open(memory=True) as embedded:
        for each in (db, embedded):
            fill(each)
            # These leaves split, and their halves are not in key order on the nodes.
            each.sql("UPDATE items SET name = repeat('x', 3000) WHERE id % 500 = 0")
        few, many = (col("id") % 250 == 0) | (col("id") == 5), col("kind") != 1
        scans = [
            lambda items: items.filter(few).select("name", id="kind"),
            lambda items: items.filter(many).select("name", id="kind"),
            lambda items: items.filter(col("price") == decimal.Decimal("1.23")).limit(40),
            lambda items: items.filter(many & (col("id") > 777) & (col("id") <= 55_555)).select("weight"),
            lambda items: items.select("kind", cost=col("price") * 2),
        ]
        for scan in scans:
            ours, theirs = (scan(each.scan("items", parallel_query="force")) for each in (db, embedded))
            assert ours.to_arrow() == theirs.to_arrow()
            assert nodes_in(ours, cluster)
        query = "SELECT name, id FROM items WHERE price = 1.23"
        assert db.sql(query).to_list() == embedded.sql(query).to_list()
        with pytest.raises(ex.AuroraError, match="division by zero"):
            db.sql("SELECT id FROM items WHERE 1 / (id - 40000) > 0").to_list()

        cluster.kill("az1-a")
        cluster.signal(signal.SIGSTOP, "az2-a")
        ours, theirs = (scans[-1](each.scan("items", parallel_query="force")) for each in (db, embedded))
        assert ours.to_arrow() == theirs.to_arrow()
        assert not nodes_in(ours, cluster) & {"az1-a", "az2-a"}


@pytest.mark.parametrize("shared", [False, True], ids=["writer", "member"])
def test_a_query_on_the_nodes_has_its_leaves_repacked(cluster: Deployment, shared: bool) -> None:
    options = {"parallel_query": "force", "page_bytes": 16 << 10}
    db = cluster.open(shared=shared, **options)
    db = cluster.open(shared=True, **options) if shared else db
    db.sql("CREATE TABLE wide (n int PRIMARY KEY, text text)")
    db.insert_many("wide", [(n, f"{n:0600}") for n in range(9000)])

    def has_blobs() -> bool:
        assert db.sql("SELECT sum(n) FROM wide").to_list() == [(sum(range(9000)),)]
        return any(cluster.directory.glob("*/store/blobs/blob-*"))

    assert not has_blobs()
    assert eventually(has_blobs, every_s=1)
    wait_until_whole(db)
    assert db.sql("SELECT count(*) FROM wide WHERE text = lpad(n::text, 600, '0')").to_list() == [(9000,)]


def test_replicas_that_share_a_query_give_the_same_answers(cluster: Deployment) -> None:
    options = {"shared": True, "parallel_query": "force", "segment_bytes": 1 << 20, "page_bytes": 16 << 10}
    alone, head = cluster.open(**options), cluster.open(share_queries=True, **options)
    fill(alone)

    def sharers() -> set[str]:
        return set(re.findall(r"replica (\w+): ", total(head).explain(analyze=True)))

    assert sharers() == set()
    first, _second = (cluster.open(role="replica", name=name, **options) for name in ("first", "second"))
    assert eventually(lambda: sharers() == {"first", "second"})
    assert answers(head) == answers(alone)
    with head.view() as old:
        before = total(old).to_dicts()
        alone.sql("UPDATE items SET kind = 9, weight = 100 WHERE id % 1000 = 1")
        assert answers(head) == answers(alone)
        assert total(old).to_dicts() == before != total(head).to_dicts()
    spilled = head.scan("items", memory_bytes=1 << 20).group_by("name").agg(n=col("id").count())
    assert spilled.count() == alone.sql(QUERIES[3]).to_list()[0][0]
    with pytest.raises(ex.AuroraError, match="division by zero"):
        head.sql("SELECT sum(1 / (id - 40000)) FROM items").to_list()

    # The head runs the share of a replica that cannot reach the read point.
    with alone.faults.replica_failure("second"):
        alone.sql("DELETE FROM items WHERE id BETWEEN 100 AND 3000")
        assert eventually(lambda: sharers() == {"first"})
        assert total(head).to_dicts() == total(alone).to_dicts()
    first.close()
    assert total(head).to_dicts() == total(alone).to_dicts()


def test_dask_workers_read_partitions_at_one_lsn(cluster: Deployment) -> None:
    from distributed import Client, LocalCluster

    db = cluster.open()
    fill(db)
    wanted = pa.table({"id": range(0, ROWS, 2)})
    scan = (
        db.scan("items").filter(col("kind") < 3).join(wanted, on="id", how="semi").select("id", twice=col("kind") * 2)
    )
    expected = scan.to_arrow()
    local = {"host": "127.0.0.1", "dashboard_address": None, "scheduler_kwargs": {"dashboard_address": "127.0.0.1:0"}}
    with (
        scan.partitions(4) as parts,
        LocalCluster(n_workers=2, threads_per_worker=1, local_directory=cluster.directory, **local) as dask,
        Client(dask) as client,
    ):
        db.sql("DELETE FROM items WHERE id < 1000")
        tables = client.gather(client.map(au.Partition.to_arrow, list(parts)))
        assert len(tables) == 4
        assert pa.concat_tables(tables) == expected
        assert pa.table(pickle.loads(pickle.dumps(parts[0]))) == tables[0]


def running_workers(cluster: Deployment) -> list[int]:
    """The CPU time, in ticks, of each worker thread of the nodes that is not asleep."""
    ticks = []
    for node in cluster.nodes.values():
        for thread in Path(f"/proc/{node.pid}/task").iterdir():
            with suppress(OSError):
                fields = (thread / "stat").read_text().split()
                if fields[1:3] == ["(aurora-worker)", "R"]:
                    ticks.append(int(fields[13]))
    return ticks


def test_the_nodes_stop_a_canceled_query(cluster: Deployment) -> None:
    db = cluster.open(parallel_query="force", page_bytes=16 << 10)
    db.load("texts", pa.table({"id": range(1000), "body": ["x" * 10_000] * 1000}), key="id")
    # All rows together would take many minutes.
    slow = col("body").str.replace_all("x", "y" * 500).str.replace_all("y", "z").str.len_bytes()

    def cancel() -> None:
        try:
            assert eventually(lambda: max(running_workers(cluster), default=0) > 10, every_s=0.05)
        finally:
            _thread.interrupt_main()

    threading.Thread(target=cancel).start()
    with pytest.raises(KeyboardInterrupt):
        db.scan("texts").agg(total=slow.sum()).to_dicts()
    assert eventually(lambda: not running_workers(cluster), every_s=0.05)
