"""Loaded rows are stored by column: a query reads and caches only its own, and later changes apply to them."""

import random
import struct

import polars as pl
import pytest

import aurora_engine as au
from aurora_engine import col
from tests.support import eventually, size

ROWS = size(quick=20_000, full=60_000)


def frame() -> pl.DataFrame:
    rng = random.Random(1)
    return pl.DataFrame(
        {
            "id": range(0, 2 * ROWS, 2),
            "amount": [rng.randrange(100) for _ in range(ROWS)],
            "kind": [rng.choice(["a", "b", None]) for _ in range(ROWS)],
            "note": [rng.randbytes(50).hex() for _ in range(ROWS)],
        }
    )


@pytest.fixture
def loaded(cluster_dir):
    with au.open(cluster_dir) as db:
        db.load("t", frame(), key="id")
    return cluster_dir


def totals(db, **at):
    with db.view(**at) as view:
        scan = view.scan(db.table("t")).group_by("kind")
        found = scan.agg(n=au.count(), total=col("amount").sum(), most=col("amount").max()).to_dicts()
    return {row["kind"]: (row["n"], row["total"], row["most"]) for row in found}


def expected(rows):
    amounts = {}
    for amount, kind in rows.values():
        amounts.setdefault(kind, []).append(amount)
    return {kind: (len(some), sum(some), max(some)) for kind, some in amounts.items()}


def model():
    return {key: (amount, kind) for key, amount, kind, _ in frame().rows()}


def selected(db, **at):
    with db.view(**at) as view:
        scan = view.scan(db.table("t")).filter(col("amount") >= 30).select("id", "amount", "kind")
        return [tuple(row.values()) for row in scan.to_arrow().to_pylist()]


def expected_selection(rows):
    return [(key, amount, kind) for key, (amount, kind) in sorted(rows.items()) if amount >= 30]


def cached_bytes(db):
    return db.parallel_query_counters()["Aurora_pq_scan_cache_bytes"]


def test_a_query_caches_only_its_columns(loaded):
    with au.open(loaded, parallel_query="force") as db:
        assert totals(db) == expected(model())
        assert cached_bytes(db) < 8 * ROWS
        assert db.scan(db.table("t")).filter(col("note").str.contains("x")).count() == 0
        assert cached_bytes(db) > 100 * ROWS


def test_rows_in_key_order_cache_only_their_columns(loaded):
    with au.open(loaded, parallel_query="force") as db:
        assert selected(db) == expected_selection(model())
        assert cached_bytes(db) < 16 * ROWS


@pytest.mark.parametrize("scan_cache_bytes", [None, 50_000])
def test_changes_between_queries_reach_the_cached_columns(loaded, scan_cache_bytes):
    rng, rows, past = random.Random(2), model(), []
    with au.open(loaded, parallel_query="force", scan_cache_bytes=scan_cache_bytes) as db:
        table = db.table("t")
        for step in range(8):
            with db.transaction() as tx:
                # Each third step crowds a few leaves, which then split or merge.
                span = 1_500 if step % 3 == 2 else 2 * ROWS
                for key in rng.sample(range(span), 400):
                    values = (rng.randrange(100 if step < 4 else 10**9), rng.choice(["a", f"k{step}", None]))
                    if key not in rows and step > 0:
                        tx.insert(table, (key, *values, "new"))
                        rows[key] = values
                    elif key in rows and step % 2:
                        tx.delete(table, key)
                        del rows[key]
                    elif key in rows:
                        tx.update(table, key, amount=values[0], kind=values[1])
                        rows[key] = values
            past.append((tx.committed, expected(rows), expected_selection(rows)))
            if step % 4 == 1:
                assert db.scan(table).select("id").to_arrow()["id"].to_pylist() == sorted(rows)
            assert totals(db) == past[-1][1]
            assert selected(db) == past[-1][2]
        # A column that was not cached while the rows changed.
        assert db.scan(table).agg(total=col("id").sum()).to_dicts() == [{"total": sum(rows)}]
        for commit, answer, selection in past:
            assert totals(db, at=commit) == answer
            assert selected(db, at=commit) == selection
    assert au.verify(loaded).ok


def test_a_flipped_bit_in_a_chunk_is_found_and_repaired(loaded):
    blobs = sorted(loaded.glob("az1/*/blobs/blob-*")) + sorted(loaded.glob("az2/*/blobs/blob-*"))
    sound = {blob: blob.read_bytes() for blob in blobs}
    for blob, content in sound.items():
        damaged, at = bytearray(content), 0
        while (at := content.find(b"ARN1", at + 1)) > 0:
            # The first byte after the head belongs to the chunk of "id".
            damaged[at + struct.unpack_from("<I", content, at + 8)[0]] ^= 4
        blob.write_bytes(damaged)
    assert not au.verify(loaded).ok
    with au.open(loaded, parallel_query="force") as db:
        assert db.scan(db.table("t")).agg(total=col("id").sum()).to_dicts() == [{"total": ROWS * (ROWS - 1)}]
        assert db.get(db.table("t"), 0).id == 0
        assert eventually(
            lambda: all(blob.read_bytes()[64:] == content[64:] for blob, content in sound.items()), every_s=0.2
        )
        assert "corruption found" in {event.what for event in db.events()}
    assert au.verify(loaded).ok
