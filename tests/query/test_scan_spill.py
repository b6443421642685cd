"""Groups and sorted rows within a budget of memory: more than fit go through files, and nothing is wrong or missing."""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Any

import duckdb
import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from tests.support import size

ROWS = size(quick=10_000, full=40_000)
USERS = size(quick=3_251, full=13_001)
NAMES = size(quick=2_251, full=9_001)
BUDGET = 128 << 10


class Event(au.Row, key="id"):
    id: int
    user: int
    name: str | None
    amount: Annotated[Decimal, au.precision(12, 2)]
    ratio: float | None


@pytest.fixture(scope="module", params=["memory", "disk"])
def db(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[au.Cluster]:
    path: Path = tmp_path_factory.mktemp("spill") / "cluster"
    with au.open(memory=True) if request.param == "memory" else au.open(path) as cluster:
        events = cluster.create_table("events", Event)
        columns: dict[str, list[Any]] = {
            "id": list(range(ROWS)),
            # Users come back far from where they were: their groups are in many tables that are given away.
            "user": [n * 7919 % USERS - USERS // 2 for n in range(ROWS)],
            "name": [None if n % 7 == 0 else f"name {n * 31 % NAMES}" for n in range(ROWS)],
            "amount": [Decimal(n * 37 % 100_000 - 50_000) / 100 for n in range(ROWS)],
            "ratio": [None if n % 5 == 0 else (n % 1001 - 500) / 8 for n in range(ROWS)],
        }
        cluster.load(events, pa.table(columns, schema=pa.schema(cluster.scan(events))), show_progress=False)
        with cluster.transaction() as tx:
            for n in range(0, ROWS, 400):
                tx.update(events, n, user=n % 11)
        yield cluster
        if request.param == "disk":
            assert not list((path / "sort").glob("*")), "runs have no names"


AGGREGATES: dict[str, tuple[str, Any]] = {
    "n": ("count(*)", au.count()), "s": ("sum(amount)", col("amount").sum()),
    "r": ("coalesce(sum(ratio), 0)", col("ratio").sum()), "a": ("avg(ratio)", col("ratio").mean()),
    "lo": ("min(name)", col("name").min()), "hi": ("max(amount)", col("amount").max()),
    "u": ("count(distinct [name])", col("name").n_unique()), "d": ("count(distinct id)", col("id").n_unique()),
    "v": ("var_samp(amount::double)", col("amount").cast(float).var()), "m": ("median(ratio)", col("ratio").median()),
}  # fmt: skip
KEYS: list[tuple[str, list[Any]]] = [
    ("user", ["user"]), ("name", ["name"]), ("user, name", ["user", "name"]), ("id", ["id"]),
]  # fmt: skip


def rounded(rows: list[tuple[Any, ...]]) -> list[tuple[Any, ...]]:
    return [tuple(round(value, 6) if isinstance(value, float) else value for value in row) for row in rows]


@pytest.mark.parametrize("mode", ["off", "force"])
@pytest.mark.parametrize("keys", range(len(KEYS)))
def test_as_duckdb(db: au.Cluster, mode: Any, keys: int) -> None:
    events = db.table("events")
    t = pa.table(db.scan(events))  # noqa: F841 - the query names it
    sql, columns = KEYS[keys]
    select = ", ".join(f"{text} as {name}" for name, (text, _) in AGGREGATES.items())
    expected = duckdb.sql(f"select {sql}, {select} from t group by {sql} order by {sql} nulls first").fetchall()
    aggregates = {name: aggregate for name, (_, aggregate) in AGGREGATES.items()}
    scan = db.scan(events, parallel_query=mode, memory_bytes=BUDGET).group_by(*columns).agg(**aggregates)
    assert "merged through files on the compute node" in scan.explain(analyze=True)
    found = scan.sort(*columns).to_polars().rows()
    assert rounded(found) == rounded(expected)
    in_any_order = scan.to_arrow().to_pylist()
    assert sorted(map(repr, (row["n"] for row in in_any_order))) == sorted(repr(row[len(columns)]) for row in expected)
    assert scan.count() == len(expected) == len(scan.to_dicts()) >= NAMES


def test_conditions_on_groups_and_the_first_of_them(db: au.Cluster) -> None:
    events = db.table("events")
    t = pa.table(db.scan(events))  # noqa: F841 - the query names it
    for mode in ("off", "force"):
        scan = db.scan(events, parallel_query=mode, memory_bytes=BUDGET)  # type: ignore[arg-type]
        groups = scan.group_by("user").agg(n=au.count(), total=col("amount").sum()).filter(col("n") > 3)
        sql = "select user, count(*) as n, sum(amount) as total from t group by user having count(*) > 3"
        assert groups.count() == len(duckdb.sql(sql).fetchall())
        first = groups.sort("n", "user", descending=True).limit(25)
        expected = duckdb.sql(f"{sql} order by n desc, user desc limit 25").fetchall()
        assert first.to_polars().rows() == expected
        assert len(groups.limit(7).to_dicts()) == 7


@pytest.mark.parametrize("mode", ["off", "force"])
def test_rows_that_are_sorted(db: au.Cluster, mode: Any) -> None:
    events = db.table("events")
    t = pa.table(db.scan(events))  # noqa: F841 - the query names it
    scan = db.scan(events, parallel_query=mode, memory_bytes=BUDGET).filter(col("id") % 3 > 0)
    ordered = scan.sort("name", "ratio", "id", descending=True)
    assert "rows: more than fit in 131072 bytes, sorted through files" in ordered.explain(analyze=True)
    sql = "select * from t where id % 3 > 0 order by name desc nulls last, ratio desc nulls last, id desc"
    expected = duckdb.sql(sql).fetchall()
    assert ordered.to_polars().rows() == expected
    assert ordered.count() == len(expected)
    assert ordered.limit(ROWS // 4).to_polars().rows() == expected[: ROWS // 4]
    by_id = scan.select("ratio", "id").sort("id")
    assert by_id.to_polars().rows() == duckdb.sql("select ratio, id from t where id % 3 > 0 order by id").fetchall()


def test_rows_are_sorted_by_texts_that_are_longer_than_any_key() -> None:
    class Text(au.Row, key="id"):
        id: int
        text: str

    with au.open(memory=True) as db:
        texts = db.create_table("texts", Text)
        for n in range(8):
            db.insert_many(texts, [Text(n, "x" * 100_000 + str(n * 5 % 8))])
        found = db.scan(texts, memory_bytes=BUDGET).sort("text").to_dicts()
        assert [row["text"][100_000:] for row in found] == list("01234567")


def test_sketches_survive_their_way_through_files(db: au.Cluster) -> None:
    """Each takes some KiB: a few hundred groups are more than fit."""
    events = db.table("events")

    def query(memory_bytes: int | None) -> Any:
        scan = db.scan(events, parallel_query="force", memory_bytes=memory_bytes)
        groups = scan.group_by(g=col("id") % 500)
        return groups.agg(u=col("name").approx_n_unique(), q=col("amount").approx_quantile(0.5)).sort("g")

    spilled = query(1 << 20)
    assert "merged through files" in spilled.explain(analyze=True)
    assert spilled.to_dicts() == query(None).to_dicts()


def test_the_other_side_of_a_join_may_be_more_groups_than_fit(db: au.Cluster) -> None:
    events = db.table("events")
    names = db.scan(events, memory_bytes=BUDGET, parallel_query="force").filter(col("id") < ROWS * 3 // 4)
    scan = db.scan(events, memory_bytes=64 << 20, parallel_query="force")
    t = pa.table(db.scan(events))  # noqa: F841 - the query names it
    sql = f"select count(*) from t where name in (select name from t where id < {ROWS * 3 // 4})"
    expected = duckdb.sql(sql).fetchall()[0][0]
    assert scan.join(names, on="name", how="semi").count() == expected


def test_what_cannot_be_cut_is_refused(db: au.Cluster) -> None:
    events = db.table("events")
    budget = size(quick=BUDGET // 2, full=BUDGET)
    for mode in ("off", "force"):
        scan = db.scan(events, parallel_query=mode, memory_bytes=budget)  # type: ignore[arg-type]
        with pytest.raises(ex.QueryTooLarge, match="memory_bytes"):
            scan.agg(u=col("name").n_unique()).to_dicts()
    with pytest.raises(ex.InvalidOption, match="at least 65536 bytes, got 1000"):
        db.scan(events, memory_bytes=1000)


def test_rows_as_they_are_may_be_more_than_the_budget(db: au.Cluster) -> None:
    """`to_dicts` and `explain(analyze=True)` kept them all, and refused what other ways of reading gave."""
    scan = db.scan(db.table("events", Event), memory_bytes=BUDGET)
    rows = scan.select("id", "name").to_dicts()
    assert rows == scan.select("id", "name").to_polars().to_dicts()
    assert [row["id"] for row in scan.limit(ROWS // 2).to_dicts()] == list(range(ROWS // 2))
    assert f"{ROWS} returned" in scan.explain(analyze=True)


@pytest.fixture(scope="module")
def skewed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[au.Cluster, pa.Table]]:
    """Half of the rows share one key, and the others come in pairs that lie far apart."""
    rows = 480_000
    keys = [-1 if n % 2 else n % (rows // 2) * 7919 for n in range(rows)]
    t = pa.table({"id": range(rows), "key": keys})
    with au.open(tmp_path_factory.mktemp("skewed") / "cluster") as cluster:
        cluster.sql("CREATE TABLE t (id bigint PRIMARY KEY, key bigint)")
        cluster.load(cluster.table("t"), t, show_progress=False)
        yield cluster, t


@pytest.mark.parametrize("mode", ["off", "force"])
@pytest.mark.parametrize("mib", [3, 16])
def test_one_large_group_among_many_small_ones(skewed: tuple[au.Cluster, pa.Table], mode: Any, mib: int) -> None:
    """The large group exceeds a thread's share, so its partition is divided. 16 MiB is enough for two threads."""
    db, t = skewed  # noqa: RUF059 - the query names it
    scan = db.scan(db.table("t"), parallel_query=mode, memory_bytes=mib << 20)
    groups = scan.group_by("key").agg(n=col("id").n_unique(), total=col("id").sum())
    assert "merged through files" in groups.explain(analyze=True)
    expected = duckdb.sql("select key, count(distinct id), sum(id) from t group by key order by key").fetchall()
    assert groups.to_polars().sort("key").rows() == expected
    assert groups.filter(col("n") > 2).to_polars().rows() == expected[:1]
