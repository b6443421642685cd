"""Rows that transactions wrote become column runs after a query, and nothing else about them changes."""

import datetime as dt
import random

import pytest

import aurora_engine as au
from aurora_engine import col
from tests.support import eventually, size

ROWS = size(quick=6_000, full=24_000)
NOTE_BYTES = 4_800_000 // ROWS
"""The notes fill more than the 256 leaves that a query must read before they are repacked."""
QUERY_EVERY_S = 1
"""A repack takes seconds to begin, and each look at it is a query of the whole table."""


class Item(au.Row, key="id"):
    id: int
    amount: int
    kind: str | None
    note: bytes


def fill(db):
    """Insert rows in random order, so that the leaves are partly full and not in the order of their keys."""
    rng, table = random.Random(1), db.create_table("items", Item)
    sizes = [20_000 if key % 1_000 == 0 else NOTE_BYTES for key in range(ROWS)]
    rows = [(key, key % 100, rng.choice(["a", "b", None]), rng.randbytes(sizes[key])) for key in range(ROWS)]
    for part in range(4):
        db.insert_many(table, rng.sample(rows[part::4], ROWS // 4))
    return table, rows


def total(db, table):
    return db.scan(table).agg(total=col("amount").sum()).to_dicts()[0]["total"]


def contents(reader, table):
    return [(row.id, row.amount, row.kind, row.note) for row in reader.range(table)]


def is_read_by_column(db, table):
    total(db, table)
    return db.parallel_query_counters()["Aurora_pq_scan_cache_bytes"] < 50 * ROWS


def blobs(cluster_dir):
    return list(cluster_dir.glob("az*/*/blobs/blob-*"))


@pytest.mark.parametrize("tails", [False, True])
def test_a_query_has_them_repacked_and_every_reader_sees_the_same_rows(cluster_dir, tmp_path, tails):
    backup = str(tmp_path / "backup")
    with au.open(cluster_dir, parallel_query="force", page_bytes=16384, tails=tails, replicas=1, backup=backup) as db:
        table, rows = fill(db)
        with db.transaction() as tx:
            tx.update(table, 7, amount=7)
        before, first = db.view(), list(rows)
        with db.reader.view(after=tx.committed) as view:
            assert contents(view, table) == rows
        open_tx = db.transaction().__enter__()
        open_tx.update(table, 1, amount=1_000)
        assert not is_read_by_column(db, table)
        assert eventually(lambda: is_read_by_column(db, table), every_s=QUERY_EVERY_S)
        open_tx.update(table, ROWS - 1, amount=1_000)
        open_tx.commit()
        for key in (1, ROWS - 1):
            rows[key] = (key, 1_000, *rows[key][2:])
        assert total(db, table) == sum(row[1] for row in rows)
        with before:
            assert contents(before, table) == first
        with db.reader.view(after=open_tx.committed) as view:
            assert contents(view, table) == rows
        db.backup_now()
    assert au.verify(cluster_dir).ok
    with au.open(cluster_dir, backup=False) as db, db.view() as view:
        assert contents(view, db.table("items", Item)) == rows
    with au.restore(backup, tmp_path / "restored") as db, db.view() as view:
        assert contents(view, db.table("items", Item)) == rows


def test_the_form_that_was_replaced_is_collected(cluster_dir):
    def layer_bytes():
        return sum(path.stat().st_size for path in cluster_dir.glob("az1/*/layers/*"))

    def is_collected():
        try:
            return layer_bytes() < stored / 3
        except FileNotFoundError:
            return False

    options = {"parallel_query": "force", "page_bytes": 16384, "window": dt.timedelta(0)}
    with au.open(cluster_dir, **options) as db:
        table, rows = fill(db)
        stored = 2 * sum(len(row[3]) for row in rows)
        assert eventually(lambda: is_read_by_column(db, table), every_s=QUERY_EVERY_S)
        assert eventually(is_collected, every_s=0.1)
    assert au.verify(cluster_dir).ok
    with au.open(cluster_dir, **options) as db, db.view() as view:
        assert is_read_by_column(db, db.table("items"))
        assert contents(view, db.table("items", Item)) == rows


def test_repack_false_leaves_them_as_they_are(cluster_dir, tmp_path):
    options = {"parallel_query": "force", "page_bytes": 16384}
    with au.open(cluster_dir, repack=False, **options) as db, au.open(tmp_path / "other", **options) as other:
        table, _ = fill(db)
        total(db, table)
        # The other cluster shows when a repack would have been due.
        table, _ = fill(other)
        assert eventually(lambda: is_read_by_column(other, table), every_s=QUERY_EVERY_S)
        assert blobs(tmp_path / "other")
        assert not blobs(cluster_dir)
