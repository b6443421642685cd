"""Disk space comes back without further writes, and nothing is stored that has not changed."""

import contextlib
import datetime as dt
import os
import random

import pytest

import aurora_engine as au
from tests.deadlines import extended
from tests.storage.test_faults import caught_up
from tests.support import eventually

MB = 1_000_000
NO_WINDOW = dt.timedelta(0)


class Doc(au.Row, key="id"):
    id: int
    version: int
    body: bytes


def stored_bytes(folder):
    """The bytes of all layers and blobs."""
    total = 0
    for path in [*folder.glob("*/*/layers/*"), *folder.glob("*/*/blobs/*")]:
        # Garbage collection may delete a file at any time.
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


def reload_often(db):
    table = db.create_table("docs", Doc)
    for round_ in range(6):
        db.truncate(table)
        table = db.table("docs", Doc)
        db.load(table, ((key, round_, random.randbytes(200)) for key in range(15_000)))
    return 15_000 * 200


def delete_large_values(db):
    table = db.create_table("docs", Doc)
    for key in range(12):
        db.run(lambda tx, key=key: tx.insert(table, Doc(key, 0, os.urandom(MB))))
    db.run(lambda tx: [tx.delete(table, key) for key in range(1, 12)])
    return MB


@pytest.mark.parametrize("work", [reload_often, delete_large_values])
def test_an_idle_cluster_frees_what_is_unreachable(cluster_dir, work):
    with au.open(cluster_dir, window=NO_WINDOW) as db:
        live = work(db)
        assert eventually(lambda: stored_bytes(cluster_dir) < 6 * 2.2 * live), stored_bytes(cluster_dir)
        rows = db.scan(db.table("docs", Doc)).to_arrow()
        assert sum(map(len, rows["body"].to_pylist())) == live
    assert au.verify(cluster_dir).ok


def test_a_node_that_fell_below_the_gc_horizon_stores_no_page_twice(cluster_dir):
    live = 6 * MB
    with au.open(cluster_dir, window=NO_WINDOW) as db:
        table = db.create_table("docs", Doc)
        db.insert_many(table, [Doc(key, 0, os.urandom(live // 6)) for key in range(6)])

        def is_settled():
            return caught_up(db) and 6 * live < stored_bytes(cluster_dir) < 7 * live

        for key in (6, 7, 8):
            assert eventually(is_settled, every_s=0.1)
            with db.faults.node_down(db.faults.nodes[0]):
                db.insert_many(table, [Doc(key, 0, b"missed")])
                assert eventually(lambda: db.status().points.gc_horizon == db.vdl, every_s=0.1)
        assert eventually(is_settled, every_s=0.1), stored_bytes(cluster_dir)
        assert db.scan("docs").count() == 9
    assert au.verify(cluster_dir).ok


def test_status_tells_live_data_from_history(cluster_dir):
    with au.open(cluster_dir) as db:
        live = delete_large_values(db)

        def is_estimated():
            status = db.status()
            return (status.history_bytes or 0) > 9 * MB and live / 4 < status.live_bytes < 4 * live

        # The first estimate may be from the middle of the deletes.
        assert eventually(is_estimated), db.status()
        assert "of history per copy" in repr(db.status())


@extended("reclaim")
def test_closing_frees_what_was_just_dropped(cluster_dir):
    with au.open(cluster_dir, window=NO_WINDOW) as db:
        db.load(db.create_table("docs", Doc), ((key, 0, random.randbytes(200)) for key in range(5_000)))
        assert stored_bytes(cluster_dir) > 6 * MB
        db.drop_table("docs")
    assert stored_bytes(cluster_dir) < MB


@pytest.mark.parametrize("how", ["upsert", "update"])
def test_an_unchanged_large_value_is_not_written_again(cluster_dir, how):
    body = os.urandom(2 * MB)

    def write(db, version, body):
        before = db.vdl
        with db.transaction() as tx:
            if how == "upsert":
                tx.upsert(table, Doc(1, version, body))
            else:
                tx.update(table, 1, version=version, body=body)
        assert db.get(table, 1) == Doc(1, version, body)
        return db.vdl - before

    with au.open(cluster_dir) as db:
        table = db.create_table("docs", Doc)
        db.run(lambda tx: tx.insert(table, Doc(1, 0, body)))
        assert write(db, 1, body) == 1
    with au.open(cluster_dir, cache_bytes=4 << 20) as db:
        table = db.table("docs", Doc)
        # An open starts a new range of LSNs.
        db.create_table("other", Doc)
        assert write(db, 2, body) == 1
        assert write(db, 3, body[:-1] + bytes([body[-1] ^ 1])) > 60
    assert au.verify(cluster_dir).ok


def test_a_nearly_empty_cluster_takes_a_few_megabytes(cluster_dir):
    with au.open(cluster_dir) as db:
        table = db.create_table("docs", Doc)
        for key in range(100):
            db.run(lambda tx, key=key: tx.insert(table, Doc(key, 0, b"small")))
        # The first estimate comes after many rounds of maintenance.
        assert eventually(lambda: db.status().history_bytes is not None)
        assert sum(path.stat().st_blocks for path in cluster_dir.rglob("*")) * 512 < 5 * MB
