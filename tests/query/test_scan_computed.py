"""What is computed from the aggregates of groups, held against plain Python."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable
from decimal import Decimal
from typing import Annotated, Any

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex

ROWS = 20_000


class Item(au.Row, key="id"):
    id: int
    user: int
    a: int | None
    b: int
    price: Annotated[Decimal, au.precision(12, 2)] | None


def item(n: int) -> Item:
    user = n * 7919 % 3001 - 1500
    price = None if user % 10 == 0 else Decimal(n * 37 % 10_000 - 5_000) / 100
    return Item(n, user, None if n % 5 == 0 else n % 101, n % 13 + 1, price)


ITEMS = [item(n) for n in range(ROWS)]


def total(values: Iterable[Any]) -> Any:
    return sum(value for value in values if value is not None)


def prices(rows: list[Item]) -> Any:
    return total(row.price for row in rows)


def hundredfold(rows: list[Item]) -> Any:
    return 100 * total(row.price for row in rows if row.a is not None and row.a > 50)


COMPUTED: dict[str, tuple[au.Expr, Callable[[list[Item]], Any]]] = {
    "ratio": (col("a").sum() / col("b").sum(), lambda rows: total(row.a for row in rows) / sum(row.b for row in rows)),
    "mean": (col("b").sum().cast(float) / au.count(), lambda rows: sum(row.b for row in rows) / len(rows)),
    "net": (
        col("price").sum() - 2 * col("b").max(),
        lambda rows: prices(rows) - 2 * max(row.b for row in rows),
    ),
    "large": (100 * col("price").filter(col("a") > 50).sum(), hundredfold),
    "filled": (
        (col("price").sum() + col("price").max()).fill_null(-1),
        lambda rows: prices(rows) + max((row.price for row in rows if row.price is not None), default=-1),
    ),
    "next": (col("user") + au.count(), lambda rows: rows[0].user + len(rows)),
    "rest": ((col("a").sum() - 3) % 7, lambda rows: (total(row.a for row in rows) - 3) % 7),
    "size": (au.when(au.count() > 6).then("many").otherwise("few"), lambda rows: "many" if len(rows) > 6 else "few"),
    "n": (au.count(), len),
}


def expected(items: Iterable[Item]) -> list[dict[str, Any]]:
    groups: defaultdict[int, list[Item]] = defaultdict(list)
    for row in items:
        groups[row.user].append(row)
    return [
        {"user": user} | {name: of(rows) for name, (_, of) in COMPUTED.items()} for user, rows in sorted(groups.items())
    ]


def computed(scan: au.Scan[Any]) -> au.Scan[Any]:
    return scan.group_by("user").agg(**{name: expr for name, (expr, _) in COMPUTED.items()})


@pytest.fixture(scope="module")
def db(query_db: au.Cluster) -> au.Cluster:
    items = query_db.create_table("items", Item)
    columns = {name: [getattr(row, name) for row in ITEMS] for name in Item.__annotations__}
    query_db.load(items, pa.table(columns, schema=pa.schema(query_db.scan(items))), show_progress=False)
    return query_db


@pytest.fixture
def items(db: au.Cluster) -> au.Table[Item]:
    return db.table("items", Item)


@pytest.mark.parametrize("memory_bytes", [None, 128 << 10], ids=["memory", "files"])
@pytest.mark.parametrize("mode", ["off", "force"])
def test_as_python(db: au.Cluster, items: au.Table[Item], mode: Any, memory_bytes: int | None) -> None:
    groups = computed(db.scan(items, parallel_query=mode, memory_bytes=memory_bytes))
    assert ("merged through files" in groups.explain(analyze=True)) == (memory_bytes is not None)
    rows = expected(ITEMS)
    assert groups.sort("user").to_dicts() == rows
    assert groups.sort("user").to_arrow().to_pylist() == rows
    assert sorted(groups.to_dicts(), key=lambda row: row["user"]) == rows
    assert groups.count() == len(rows)
    many = [row for row in rows if row["ratio"] > 5 and row["size"] == "many"]
    many.sort(key=lambda row: (row["ratio"], row["user"]), reverse=True)
    found = groups.filter(col("ratio") > 5, col("size") == "many").sort("ratio", "user", descending=True)
    assert found.to_dicts() == many
    assert found.limit(25).to_dicts() == many[:25]
    assert found.limit(25).count() == 25
    assert len(groups.limit(7).to_dicts()) == 7


def test_types(db: au.Cluster, items: au.Table[Item]) -> None:
    schema = pa.schema(computed(db.scan(items)))
    found = {name: str(schema.field(name).type) for name in ("ratio", "mean", "net", "filled", "next", "size")}
    exact = "decimal128(38, 2)"
    assert found.pop("size").endswith(("string", "string_view"))
    assert found == {"ratio": "double", "mean": "double", "net": exact, "filled": exact, "next": "int64"}


def test_own_changes_count(db: au.Cluster, items: au.Table[Item]) -> None:
    with db.transaction() as tx:
        tx.update(items, 5, b=1_000, price=Decimal("7.50"))
        tx.delete(items, 6)
        changed = [au.replace(row, b=1_000, price=Decimal("7.50")) if row.id == 5 else row for row in ITEMS]
        found = computed(tx.scan(items)).sort("user").to_dicts()
        assert found == expected(row for row in changed if row.id != 6)
        tx.rollback()


def test_steps_after_agg_read_its_columns(db: au.Cluster, items: au.Table[Item]) -> None:
    sums = db.scan(items).group_by("user").agg(a=col("a").sum(), b=col("b").sum(), n=au.count())
    steps = (
        sums.filter(col("n") > 6)
        .with_columns(a=col("a") * 2, ratio=col("a") / col("b"))
        .filter(col("a") > 500)
        .select("user", "ratio", twice=col("a"))
    )
    rows = [row for row in sums.sort("user").to_dicts() if row["n"] > 6 and 2 * row["a"] > 500]
    assert steps.sort("user").to_dicts() == [
        {"user": row["user"], "ratio": row["a"] / row["b"], "twice": 2 * row["a"]} for row in rows
    ]
    assert steps.count() == len(rows) > 100
    assert sums.select("n").to_arrow().schema.names == ["n"]


def test_groups_of_nothing(db: au.Cluster, items: au.Table[Item]) -> None:
    none = db.scan(items).filter(col("id") < 0)
    aggregates = {"r": col("a").sum() / au.count(), "n": au.count() * 2, "k": au.coalesce(col("a").max(), -1)}
    assert none.agg(**aggregates).to_dicts() == [{"r": pytest.approx(float("nan"), nan_ok=True), "n": 0, "k": -1}]
    assert none.group_by("user").agg(**aggregates).to_dicts() == []


def test_results_that_do_not_exist(db: au.Cluster, items: au.Table[Item]) -> None:
    scan = db.scan(items)
    by_zero = scan.group_by(k=col("id") % 3).agg(r=au.count() / col("k"))
    with pytest.raises(ex.ValueOutOfRange, match=r"\(len\(\) / k\): division by zero"):
        by_zero.to_dicts()
    # What a condition leaves out is not computed, as what a later condition asks for is not.
    assert by_zero.filter(col("k") > 0).count() == 2
    assert by_zero.filter(col("k") > 0, col("r") > 1).count() == 2
    some = sum(row.b for row in ITEMS)
    assert scan.agg(x=col("b").sum() * 2**62 // 2**62).to_dicts() == [{"x": some}]
    with pytest.raises(ex.ValueOutOfRange, match="more than 64 bits"):
        scan.agg(x=col("b").sum() * 2**62).to_dicts()


def test_explain_says_what_is_pushed(db: au.Cluster, items: au.Table[Item]) -> None:
    groups = db.scan(items).group_by("user").agg(ratio=col("a").sum() / col("b").sum(), all=col("a").sum())
    text = groups.filter(col("ratio") > 2).explain()
    assert "aggregates: sum(a), sum(b)\n" in text
    columns = "user, ratio = (sum(a) / sum(b)), all = sum(a)"
    assert f"select (on the compute node, once groups are complete): {columns}\n" in text
    assert "having (on the compute node, once groups are complete): ((sum(a) / sum(b)) > 2)\n" in text


@pytest.mark.parametrize(
    ("query", "error", "message"),
    [
        (
            lambda s: s.group_by("user").agg(x=col("a") / col("b").sum()),
            ex.InvalidOption,
            r"x: expected an aggregate, such as .*, or a key of the groups \(user\), got the column a",
        ),
        (lambda s: s.agg(x=col("a")), ex.InvalidOption, "got the column a"),
        (lambda s: s.agg(x=col("a").sum().max()), ex.TypeMismatch, r"got the aggregate sum\(a\)"),
        (lambda s: s.filter(col("a").sum() > 5), ex.TypeMismatch, "expected a per-row expression"),
        (lambda s: s.select("id", "a").filter(col("a").sum() > 5), ex.TypeMismatch, "expected a per-row expression"),
        (lambda s: s.agg(n=au.count()).with_columns(m=au.count()), ex.TypeMismatch, "expected a per-row expression"),
        (lambda s: s.agg(x=col("price").sum() / col("b").sum()), ex.TypeMismatch, "decimal division is not exact"),
        (lambda s: s.agg(n=au.count()).select("a"), ex.UnknownColumn, '"a" does not exist; the columns are n'),
        (lambda s: s.agg(n=au.count()).filter(col("n") + 1), ex.TypeMismatch, "expected a condition"),
        (lambda s: s.agg(n=au.count()).sort("n").select("n"), ex.InvalidOption, "select before sort"),
        (lambda s: s.agg(n=au.count()).group_by("n"), ex.InvalidOption, "group_by before agg"),
    ],
)
def test_what_makes_no_sense(
    db: au.Cluster, items: au.Table[Item], query: Any, error: type[ex.AuroraError], message: str
) -> None:
    with pytest.raises(error, match=message):
        query(db.scan(items))


def test_an_aggregate_is_no_value_of_a_row(db: au.Cluster, items: au.Table[Item]) -> None:
    with db.transaction() as tx:
        with pytest.raises(ex.TypeMismatch, match="got the aggregate"):
            tx.update(items, 1, b=col("b").sum())
        tx.rollback()


def test_names_conditions_and_constants_as_a_stranger_writes_them() -> None:
    """A text behind ``name=`` was a constant, and put everything into one group; a condition of an aggregate was
    refused; which groups had no value for a condition depended on the order of the conditions (found by somebody who
    knew Polars and PostgreSQL).
    """
    with au.open(memory=True) as db:
        table = db.create_table("t", pa.schema([("id", pa.int64()), ("a", pa.string()), ("n", pa.int64())]), key="id")
        db.insert_many(table, [(1, "x", 0), (2, "x", 1), (3, "y", 2)])
        rows = db.scan(table)
        assert rows.group_by(who="a").agg(s=col("n").sum()).sort("who").to_dicts() == [
            {"who": "x", "s": 1},
            {"who": "y", "s": 2},
        ]
        assert rows.select("id", who="a", text=au.lit("a")).limit(1).to_dicts() == [{"id": 1, "who": "x", "text": "a"}]
        counted = rows.agg(
            k=5,
            n=au.count().filter(col("n") > 0),
            s=col("n").sum().filter(col("n") > 1),
            m=col("n").filter(col("n") > 1).sum(),
        )
        assert counted.to_dicts() == [{"k": 5, "n": 2, "s": 2, "m": 2}]
        groups = rows.group_by("id").agg(n=col("n").sum(), r=10 / col("n").sum())
        assert groups.count() == 3
        safe, risky = col("n") > 0, col("r") > 1
        for asked in (
            groups.filter(safe).filter(risky),
            groups.filter(risky).filter(safe),
            groups.filter(risky & safe),
        ):
            assert asked.count() == 2
            assert sorted(row["id"] for row in asked.to_dicts()) == [2, 3]
        with pytest.raises(ex.ValueOutOfRange):
            groups.filter(risky).count()
        with pytest.raises(ex.InvalidOption, match="one agg"):
            groups.agg(m=col("n").max())
