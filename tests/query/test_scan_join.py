"""Semi- and anti-joins: the other side's keys are pushed down to where the rows are."""

from __future__ import annotations

import datetime as dt
from decimal import Decimal
from typing import Annotated, Any

import duckdb
import polars as pl
import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex

ROWS = 20_000


class Order(au.Row, key="id"):
    id: int
    customer: int | None
    total: Annotated[Decimal, au.precision(12, 2)]
    weight: float
    day: dt.date
    note: str | None


class Customer(au.Row, key="id"):
    id: au.Int16
    city: str
    limit: Annotated[Decimal, au.precision(9, 3)] | None
    since: dt.date


def orders_data() -> dict[str, list[Any]]:
    return {
        "id": list(range(ROWS)),
        "customer": [None if n % 17 == 0 else n * 7919 % 500 for n in range(ROWS)],
        "total": [Decimal(n * 37 % 1000) / 4 for n in range(ROWS)],
        "weight": [-0.0 if n % 9 == 0 else n % 1000 / 4 for n in range(ROWS)],
        "day": [dt.date(2020, 1, 1) + dt.timedelta(n % 800) for n in range(ROWS)],
        "note": [None if n % 3 == 0 else f"note {n % 11}" * (n % 4) for n in range(ROWS)],
    }


def customers_data() -> dict[str, list[Any]]:
    ids = range(0, 300, 3)
    return {
        "id": list(ids),
        "city": [f"note {n % 13}" * (n % 4) for n in ids],
        "limit": [None if n % 2 else Decimal(n * 125) / 1000 for n in ids],
        "since": [dt.date(2020, 1, 1) + dt.timedelta(n * 5) for n in ids],
    }


@pytest.fixture(scope="module")
def db(query_db: au.Cluster) -> au.Cluster:
    for name, row, data in (("orders", Order, orders_data()), ("customers", Customer, customers_data())):
        table = query_db.create_table(name, row)  # type: ignore[arg-type]
        query_db.load(table, pa.table(data, schema=pa.schema(query_db.scan(table))), show_progress=False)
    return query_db


JOINS: list[tuple[str, dict[str, Any]]] = [
    ("c.id = o.customer", {"left_on": "customer", "right_on": "id"}),
    ("c.limit = o.total", {"left_on": "total", "right_on": "limit"}),
    ("c.limit::double = o.weight", {"left_on": "weight", "right_on": col("limit").cast(float)}),
    ("c.id = o.weight", {"left_on": "weight", "right_on": "id"}),
    ("c.city = o.note", {"left_on": "note", "right_on": "city"}),
    ("c.since = o.day", {"left_on": col("day"), "right_on": "since"}),
    ("c.id = o.customer and c.since = o.day", {"left_on": ["customer", "day"], "right_on": ["id", "since"]}),
    ("c.id = o.id % 500", {"left_on": col("id") % 500, "right_on": "id"}),
]


@pytest.mark.parametrize("how", ["semi", "anti"])
@pytest.mark.parametrize("mode", ["off", "force"])
@pytest.mark.parametrize("with_arrow", [False, True])
def test_as_duckdb(db: au.Cluster, how: str, mode: Any, with_arrow: bool) -> None:
    orders, customers = db.table("orders"), db.table("customers")
    o, c = pa.table(db.scan(orders)), pa.table(db.scan(customers))  # noqa: F841 - the query names them
    for condition, on in JOINS:
        exists = "exists" if how == "semi" else "not exists"
        where = f"{exists} (select 1 from c where {condition} and c.id < 200) and o.id >= 100"
        expected = duckdb.sql(f"select count(*), sum(id), sum(total) from o where {where}").fetchall()[0]
        other: Any = db.scan(customers, parallel_query=mode).filter(col("id") < 200)
        if with_arrow:
            right = on["right_on"]
            other = other.to_arrow() if isinstance(right, str | list) else other.select(key=right).to_arrow()
            right_on = right if isinstance(right, str | list) else "key"
        else:
            right_on = on["right_on"]
        left = db.scan(orders, parallel_query=mode).filter(col("id") >= 100)
        scan = left.join(other, how=how, left_on=on["left_on"], right_on=right_on)  # type: ignore[arg-type]
        [found] = scan.agg(n=au.count(), ids=col("id").sum(), total=col("total").sum()).to_dicts()
        assert tuple(found.values()) == expected, f"{how} {condition}"
        assert 0 < found["n"] < ROWS - 100
        assert scan.count() == found["n"] == scan.to_arrow().num_rows == len(scan.select("id").to_dicts())


def test_as_polars(db: au.Cluster) -> None:
    orders, customers = db.table("orders"), db.table("customers")
    left, right = db.scan(orders).to_polars(), db.scan(customers).to_polars()
    for how in ("semi", "anti"):
        ours = db.scan(orders).join(db.scan(customers), left_on="note", right_on="city", how=how).select("id")  # type: ignore[arg-type]
        theirs = left.join(right, left_on="note", right_on="city", how=how).select("id")  # type: ignore[arg-type]
        assert ours.to_polars().equals(theirs.sort("id"))


def test_any_arrow_column_or_table(db: au.Cluster) -> None:
    orders = db.table("orders")
    wanted = [3, 5, 7, None]
    for other in (
        pa.table({"customer": wanted}), pa.record_batch({"customer": wanted}), pl.DataFrame({"customer": wanted}),
        pa.array(wanted), pa.chunked_array([[3, 5], [7, None]]), pl.Series(wanted),
        pa.array(wanted).dictionary_encode(), pa.array(wanted, pa.float64()), pa.array(wanted, pa.decimal128(5, 1)),
    ):  # fmt: skip
        # An integer beside a float is one; beside a decimal it is exact.
        assert db.scan(orders).join(other, on="customer", how="semi").count() == sum(
            n % 17 != 0 and n * 7919 % 500 in (3, 5, 7) for n in range(ROWS)
        )
    for empty in (pa.array([], pa.int64()), pa.nulls(5), pa.array([None], pa.int64())):
        assert db.scan(orders).join(empty, on="customer", how="semi").count() == 0
        assert db.scan(orders).join(empty, on="customer", how="anti").count() == ROWS
    [row] = db.scan(orders).join(pa.array(["note 1"]), on="note", how="semi").limit(1).to_dicts()
    assert row["note"] == "note 1"


def test_more_keys_than_are_pushed_down(db: au.Cluster) -> None:
    """Beyond a share of the query's memory a Bloom filter goes to the storage nodes, and the head looks twice."""
    orders = db.table("orders")
    keys = pa.array(range(1, 400_000, 2))
    texts = pa.array([f"note {n}" for n in range(5, 60_000)])
    few = pa.array([1, 2])
    for mode in ("off", "force"):
        scan = db.scan(orders, parallel_query=mode, memory_bytes=64 << 20)  # type: ignore[arg-type]
        odd = scan.join(keys, on="id", how="semi")
        assert odd.count() == ROWS // 2
        assert odd.agg(n=col("id").min()).to_dicts() == [{"n": 1}]
        assert scan.join(keys, on="id", how="anti").agg(n=col("id").max()).to_dicts() == [{"n": ROWS - 2}]
        named = scan.join(texts, on="note", how="semi")
        notes = {f"note {n}" for n in range(5, 60_000)}
        assert named.count() == sum(note in notes for note in orders_data()["note"])
        assert "200000 keys as a Bloom filter of 300" in odd.explain()
        assert " bytes, checked exactly on the compute node" in odd.explain()
        assert "2 keys as an exact set" in scan.join(few, on="id", how="semi").explain()
    with pytest.raises(ex.QueryTooLarge, match="keys of joins"):
        db.scan(orders, memory_bytes=1 << 20).join(keys, on="id", how="semi")


def test_zone_maps_skip_pages_without_a_key(db: au.Cluster) -> None:
    orders = db.table("orders")
    scan = db.scan(orders, parallel_query="force").join(pa.array([19_990]), on="id", how="semi")
    plan = scan.agg(n=au.count()).explain(analyze=True)
    scanned = int(plan.split("  rows: ")[1].split(" scanned")[0])
    assert scanned < 1_000, plan


def test_joins_follow_each_other_and_what_was_computed(db: au.Cluster) -> None:
    orders, customers = db.table("orders"), db.table("customers")
    far = db.scan(customers).join(pa.array(["note 3note 3note 3", "note 9"]), left_on="city", how="anti")
    scan = (
        db.scan(orders)
        .with_columns(half=col("customer") // 2)
        .join(far, left_on="half", right_on="id", how="semi")
        .join(db.scan(customers), left_on="customer", right_on="id", how="anti")
        .group_by("half")
        .agg(n=au.count())
    )
    o, c = pa.table(db.scan(orders)), pa.table(db.scan(customers))  # noqa: F841 - the query names them
    expected = duckdb.sql(
        "select customer // 2 as half, count(*) as n from o where exists (select 1 from c where c.id = customer // 2"
        " and city not in ('note 3note 3note 3', 'note 9')) and not exists (select 1 from c where c.id = customer)"
        " group by half order by half"
    )
    assert scan.sort("half").to_polars().rows() == expected.fetchall()
    plan = scan.explain()
    assert 'semi join (pushed down): (customer // 2) in id of table "customers"' in plan
    assert 'anti join (pushed down): customer in id of table "customers"' in plan
    read = scan.explain(analyze=True)
    assert 'anti join (pushed down): customer in id of table "customers": 100 keys as an exact set of' in read


def test_the_other_side_may_be_groups_or_the_first_rows(db: au.Cluster) -> None:
    orders, customers = db.table("orders"), db.table("customers")
    largest = db.scan(orders).group_by("customer").agg(n=au.count()).sort("n", descending=True).limit(3)
    top = {row["customer"] for row in largest.to_dicts()}
    found = db.scan(customers).join(largest, left_on="id", right_on="customer", how="semi").to_dicts()
    assert {row["id"] for row in found} == {customer for customer in top if customer in customers_data()["id"]}
    first = db.scan(customers).limit(2)
    assert db.scan(orders).join(first, left_on="customer", right_on="id", how="semi").group_by("customer").agg(
        n=au.count()
    ).count() == len({0, 3})
    with pytest.raises(
        ex.UnknownColumn, match='the other side: column "x" does not exist; the columns are customer, n'
    ):
        db.scan(customers).join(largest, left_on="id", right_on="x", how="semi")


def test_one_moment(db: au.Cluster) -> None:
    """Both sides are of one LSN, whatever is written in between; two moments are refused."""
    with au.open(memory=True) as cluster:
        t = cluster.create_table("t", pa.schema([("id", pa.int64()), ("n", pa.int64())]), key="id")
        with cluster.transaction() as tx:
            tx.insert(t, {"id": 1, "n": 1})
        left = cluster.scan(t)
        before = cluster.view()
        with cluster.transaction() as tx:
            tx.insert(t, {"id": 2, "n": 1})
            tx.insert(t, {"id": 3, "n": 4})
        right = cluster.scan(t)
        # Neither names a moment: that of the left one.
        assert [row["id"] for row in left.join(right, on="id", how="semi").to_dicts()] == [1]
        assert [row["id"] for row in right.join(left, on="id", how="semi").to_dicts()] == [1, 2, 3]
        # The right one names one.
        at = before.scan(t)
        assert [row["id"] for row in right.join(at, on="id", how="semi").to_dicts()] == [1]
        assert at.join(right.filter(col("id") == 1), left_on="n", right_on="id", how="semi").count() == 1
        with cluster.transaction() as tx:
            tx.insert(t, {"id": 4, "n": 3})
            own = tx.scan(t)
            assert [r["id"] for r in own.join(cluster.scan(t), left_on="n", right_on="id", how="semi").to_dicts()] == [
                1, 2, 3, 4,
            ]  # fmt: skip
            with pytest.raises(ex.InvalidOption, match="different snapshots"):
                before.scan(t).join(own, on="id", how="semi")
        with cluster.view() as later, pytest.raises(ex.InvalidOption, match="the scans read different snapshots"):
            later.scan(t).join(before.scan(t), on="id", how="semi")
        before.close()
        with pytest.raises(ex.InvalidOption, match="another cluster"):
            cluster.scan(t).join(db.scan(db.table("orders")), on="id", how="semi")


def test_what_makes_no_sense_is_refused(db: au.Cluster) -> None:
    orders, customers = db.table("orders"), db.table("customers")
    scan, other = db.scan(orders), db.scan(customers)
    for how in ("inner", "left", "full", "cross"):
        with pytest.raises(ex.InvalidOption, match=f'how="semi" or how="anti".*got how="{how}"'):
            scan.join(other, on="id", how=how)  # type: ignore[arg-type]
    with pytest.raises(ex.InvalidOption, match="semi"):
        scan.join(other, on="id")
    with pytest.raises(ex.TypeMismatch, match=r"text.*got int|int.*got text"):
        scan.join(other, left_on="note", right_on="id", how="semi")
    with pytest.raises(ex.TypeMismatch):
        scan.join(pa.array([[1]]), on="id", how="semi")
    with pytest.raises(ex.UnknownColumn):
        scan.join(other, left_on="nothing", right_on="id", how="semi")
    with pytest.raises(ex.UnknownColumn):
        scan.join(pa.table({"a": [1]}), on="id", how="semi")
    with pytest.raises(ex.InvalidOption, match="Arrow data"):
        scan.join([1, 2], on="id", how="semi")  # type: ignore[arg-type]
    with pytest.raises(ex.InvalidOption, match="no key given"):
        scan.join(other, how="semi")
    with pytest.raises(ex.InvalidOption, match="the keys are given twice"):
        scan.join(other, on="id", left_on="id", how="semi")
    with pytest.raises(ex.InvalidOption, match="2 and 1"):
        scan.join(other, left_on=["id", "day"], right_on="id", how="semi")
    with pytest.raises(ex.InvalidOption, match="join before limit"):
        scan.limit(3).join(other, on="id", how="semi")


def test_bad_arguments_do_not_take_a_one_shot_stream(db: au.Cluster) -> None:
    class Stream:
        def __arrow_c_stream__(self, requested_schema: object = None) -> object:
            taken.append(self)
            return pa.table({"id": [1]}).__arrow_c_stream__()

    taken: list[Stream] = []
    with pytest.raises(ex.InvalidOption, match="same number of key columns"):
        db.scan(db.table("orders")).join(Stream(), left_on=["id", "customer"], right_on="id", how="semi")
    assert not taken
