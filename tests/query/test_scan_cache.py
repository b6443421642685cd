"""Queries that are asked again, whose answers come from columns that earlier ones have left in the scan cache."""

from __future__ import annotations

import random
from decimal import Decimal
from typing import Any

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import col

ROWS = 30_000
MODES: tuple[Any, ...] = ("force", "force", "force", "off")


def rows(first: int, count: int) -> pa.Table:
    numbers = range(first, first + count)
    columns = {
        "id": pa.array(numbers, pa.int64()),
        "price": pa.array([Decimal(n * 37 % 100_000) / 100 for n in numbers], pa.decimal128(15, 2)),
        "discount": pa.array([Decimal(n % 11) / 100 for n in numbers], pa.decimal128(15, 2)),
        "weight": pa.array([None if n % 50 == 0 else (n % 1000) / 7 for n in numbers], pa.float64()),
        "status": pa.array([("open", "paid", "sent")[n % 3] for n in numbers], pa.string()),
        "note": pa.array([None if n % 4 == 0 else f"note {n}" for n in numbers], pa.string()),
    }
    return pa.table(columns)


def asked(scan: au.Scan[Any]) -> list[list[dict[str, Any]]]:
    """Return what queries give of which nearly all rows pass, hardly any, and some read row by row."""
    net = col("price") * (1 - col("discount"))
    by_status = scan.filter(col("id") >= 100).group_by("status").agg(
        n=au.count(), price=col("price").sum(), net=net.sum(), off=col("discount").mean(), weight=col("weight").sum()
    )  # fmt: skip
    return [
        by_status.sort("status").to_dicts(),
        scan.filter(col("discount") == Decimal("0.05"), col("price") < 24).agg(s=net.sum()).to_dicts(),
        scan.filter(col("note").str.like("%99")).agg(n=au.count(), last=col("note").max()).to_dicts(),
        scan.filter(col("weight").is_null()).agg(n=au.count(), s=col("id").sum()).to_dicts(),
    ]


def test_answers_stay_the_same_while_rows_change() -> None:
    """Of one moment, whichever way they are found; a moment before is asked for in between."""
    rng = random.Random(3)
    with au.open(memory=True) as db:
        table = db.create_table("t", rows(0, 0).schema, key="id")
        db.load(table, rows(0, ROWS), show_progress=False)
        earlier: list[tuple[Any, Any]] = []
        for _ in range(6):
            answers = [asked(db.scan(table, parallel_query=mode)) for mode in MODES]
            assert answers == [answers[0]] * len(MODES)
            earlier.append((db.vdl, answers[0]))
            at, expected = rng.choice(earlier)
            assert asked(db.scan(table, at=at, parallel_query="force")) == expected
            # A few rows that lie together, and some anywhere.
            first = rng.randrange(ROWS)
            with db.transaction() as tx:
                for n in {*range(first, first + 40), *rng.sample(range(ROWS), 10)}:
                    if n % 3 == 0:
                        tx.delete(table, n) if tx.get(table, n) else None
                    else:
                        tx.upsert(table, {**rows(n + 1, 1).to_pylist()[0], "id": n})


def test_pages_of_a_table_that_is_gone_hold_those_of_the_next() -> None:
    """The leaves of an extent were remembered as those of the table that was asked first: the next one had no rows."""
    with au.open(memory=True) as db:
        for count in (ROWS, ROWS - 1_000, ROWS - 2_000):
            table = db.create_table("t", rows(0, 0).schema, key="id")
            db.load(table, rows(0, count), show_progress=False)
            for _ in range(3):
                assert db.scan(table, parallel_query="force").agg(n=au.count()).to_dicts() == [{"n": count}]
            db.drop_table("t")


@pytest.mark.parametrize("count", [ROWS, 100_000, 150_000], ids=["all fits", "hardly", "not even pages"])
def test_columns_take_what_room_pages_leave(count: int) -> None:
    cache_bytes = 4 << 20
    with au.open(memory=True, cache_bytes=cache_bytes) as db:
        table = db.create_table("t", rows(0, 0).schema, key="id")
        db.load(table, rows(0, count), show_progress=False)
        kept, answers = [], []
        for _ in range(4):
            answers.append(asked(db.scan(table, parallel_query="force"))[0])
            kept.append(db.parallel_query_counters()["Aurora_pq_scan_cache_bytes"])
        assert answers == [answers[0]] * 4
        assert 0 < max(kept) <= cache_bytes
        if count == ROWS:
            once = rows(0, count).select(["id"]).nbytes // 2
            assert kept[0] > once, "the second query has made columns already"
            assert kept[1] == kept[3], "they are made once"


@pytest.mark.parametrize("own_bytes", [None, 16 << 20])
def test_scans_give_back_what_the_pool_comes_to_use(own_bytes: int | None) -> None:
    """They kept as much as the pool, beside it: a process had twice the cache that it was given."""
    cache_bytes = 16 << 20
    with au.open(memory=True, cache_bytes=cache_bytes, scan_cache_bytes=own_bytes) as db:
        table = db.create_table("t", rows(0, 0).schema, key="id")
        db.load(table, rows(0, 500_000), show_progress=False)

        def kept() -> int:
            return db.parallel_query_counters()["Aurora_pq_scan_cache_bytes"]

        answer, borrowed = asked(db.scan(table, parallel_query="force"))[0], kept()
        assert borrowed > cache_bytes // 2
        db.get_many(table, range(0, 500_000, 100))
        pool_bytes = db.status().cache.bytes
        assert pool_bytes > cache_bytes * 0.9
        assert kept() == borrowed if own_bytes else kept() <= 4 << 20
        assert asked(db.scan(table, parallel_query="force"))[0] == answer
        assert kept() <= (own_bytes or 4 << 20)
