"""Deep expressions, deep JSON and long chains of query steps work on a small stack, or are refused."""

from __future__ import annotations

import json
import sys
import tempfile
from collections.abc import Callable
from functools import reduce
from typing import Any

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import col, lit, when
from aurora_engine import exceptions as ex
from tests.limits.child import in_child, on_small_stack


class Item(au.Row, key="id"):
    id: int
    n: int
    x: float = 1.0
    text: str = "a"
    doc: au.Json | None = None


def deepest(start: au.Expr, step: Callable[[au.Expr], au.Expr], end: Callable[[au.Expr], au.Expr]) -> au.Expr:
    """The deepest legal condition that repeats a step."""
    condition = end(start)
    for _ in range(200):
        try:
            start = step(start)
            condition = end(start)
        except ex.InvalidOption as error:
            assert "at most 200 levels" in str(error)  # noqa: PT017 - it ends the search
            return condition
    raise AssertionError("there is no limit")


def deep_conditions() -> list[au.Expr]:
    """Conditions of 200 levels that hold for every row, one for each way in which the engine recurses."""
    n, x, text = col("n"), col("x"), col("text")
    return [
        deepest(n, lambda e: e + 1, lambda e: e > 0),
        deepest(x, lambda e: n * e, lambda e: e > 0),
        deepest(n, abs, lambda e: e.is_in([1, 2])),
        deepest(n, lambda e: e.cast(float).cast(int), lambda e: e > 0),
        deepest(n, lambda e: au.coalesce(e, 0.5), lambda e: e > 0),
        deepest(n, lambda e: when(n > 0).then(e).otherwise(0), lambda e: e > 0),
        deepest(text, lambda e: e + "a", lambda e: e.str.starts_with("a")),
        deepest(text, lambda e: e.str.to_lowercase().str.slice(0, 5), lambda e: e == "a"),
        deepest(text, lambda e: e.str.replace("b", "c"), lambda e: e == "a"),
        deepest(n > 0, lambda e: e & (col("id") > 0), lambda e: e),
        deepest(n < 0, lambda e: (x < 0) | e, lambda e: ~e),
        text.str.contains("(" * 120 + "a" + ")+" * 120),
    ]


@in_child
@on_small_stack
def test_the_deepest_expressions_work_on_a_small_stack() -> None:
    with tempfile.TemporaryDirectory() as path:
        with au.open(path) as db:
            for number, condition in enumerate(deep_conditions()):
                assert len(repr(condition)) > 200
                items = db.create_table(f"t{number}", Item)
                db.load(items, [Item(1, 1)])
                items = db.add_check(items, "deep", condition)
                db.create_index(items, "by_deep", condition)
                db.insert_many(items, [Item(2, 2)])
                for mode in ("off", "force"):
                    scan = db.scan(items, parallel_query=mode)
                    assert scan.filter(condition).count() == len(list(scan.filter(condition, condition))) == 2
                    assert scan.select(holds=condition).to_dicts() == [{"holds": True}] * 2
                    assert scan.group_by(holds=condition).agg(n=au.count()).to_dicts() == [{"holds": True, "n": 2}]
                    assert "filter" in scan.filter(condition).explain(analyze=True)
                with pytest.raises(ex.TypeMismatch), db.transaction() as tx:
                    tx.update(items, 1, text=condition)
            total = reduce(lambda e, _: e + 1, range(198), col("n"))
            assert db.scan(items).agg(a=total.sum(), b=total.max()).to_dicts() == [{"a": 399, "b": 200}]
            db.run(lambda tx: tx.update(items, 1, n=total + 1))
            with pytest.raises(ex.InvalidOption, match="at most 200 levels"):
                db.scan(items).with_columns(n=total).select(n=total)
        with au.open(path) as db:
            for name in db.tables():
                assert db.insert_many(db.table(name, Item), [Item(3, 1)]) == 1


@in_child
@on_small_stack
def test_thousands_of_query_steps_work() -> None:
    with au.open(memory=True) as db:
        items = db.create_table("items", Item)
        db.insert_many(items, [Item(n, n) for n in range(1, 6)])

        def chain(start: Any, steps: int, step: Callable[[Any, int], Any]) -> Any:
            return reduce(step, range(steps), start)

        def ids(scan: Any) -> list[int]:
            assert "items" in scan.explain()
            found = [row["id"] if isinstance(row, dict) else row.id for row in scan]
            assert scan.count() == len(found)
            return sorted(found)

        assert ids(chain(db.scan(items), 3000, lambda scan, n: scan.filter(col("n") != n + 3))) == [1, 2]
        groups = db.scan(items).group_by("id").agg(total=col("n").sum())
        assert ids(chain(groups, 2000, lambda scan, n: scan.filter(col("total") != n + 3))) == [1, 2]
        keys = pa.table({"id": [2, 3]})
        assert ids(chain(db.scan(items), 2000, lambda scan, _: scan.join(keys, "id", "semi"))) == [2, 3]
        with db.view() as view:
            some = view.scan(items).filter(col("n") > 3)
            assert ids(chain(view.scan(items), 1000, lambda scan, _: scan.join(some, "id", "anti"))) == [1, 2, 3]
            nested = chain(some, 2001, lambda scan, _: view.scan(items).join(scan, "id", "anti"))
            assert ids(nested) == [1, 2, 3]
            # This moves every nested scan to the snapshot of another view.
            floating = chain(db.scan(items, 4), 200, lambda scan, _: db.scan(items).join(scan, "id", "semi"))
            assert ids(view.scan(items).join(floating, "id", "semi")) == [4, 5]
            # As a tree, this would have 2**40 joins.
            assert ids(chain(some, 40, lambda scan, _: scan.join(scan, "id", "semi"))) == [4, 5]
        with pytest.raises(ex.InvalidOption, match="at most 200 levels"):
            chain(db.scan(items), 3000, lambda scan, _: scan.with_columns(n=col("n") + 1))
        with pytest.raises(ex.InvalidOption, match="at most 20000"):
            chain(db.scan(items), 3000, lambda scan, _: scan.with_columns(n=col("n") + col("n")))
        assert ids(chain(db.scan(items), 2000, lambda scan, n: scan.with_columns(x=lit(n)))) == [1, 2, 3, 4, 5]


def test_longer_chains_are_refused() -> None:
    with au.open(memory=True) as db:
        items = db.create_table("items", Item)
        with db.view() as view:
            for step in (
                lambda scan, _: scan.join(view.scan(items), "id", "semi"),
                lambda scan, _: view.scan(items).join(scan, "id", "semi"),
            ):
                with pytest.raises(ex.InvalidOption, match="at most 2048 joins"):
                    reduce(step, range(4000), view.scan(items))
        with pytest.raises(ex.InvalidOption, match="at most 5000 conditions"):
            reduce(lambda scan, n: scan.filter(*[col("n") != n] * 100), range(4000), db.scan(items))


def nested(levels: int, inner: Any = 1) -> Any:
    return reduce(lambda value, level: [value] if level % 2 else {"k": value}, range(levels), inner)


def unnest(value: Any) -> tuple[int, Any]:
    levels = 0
    while isinstance(value, (list, dict)):
        (value,) = value.values() if isinstance(value, dict) else value
        levels += 1
    return levels, value


@in_child
@on_small_stack
def test_all_stored_json_is_readable() -> None:
    docs = [(127, 1), (128, 1), (900, 'a"]\\'), (1, 10**400), (1, "\ud800")]
    with au.open(memory=True) as db:
        items = db.create_table("items", Item)
        db.insert_many(items, [Item(n, 0, doc=nested(*doc)) for n, doc in enumerate(docs)])
        before = db.vdl
        db.run(lambda tx: tx.update(items, 2, n=1))
        assert len(list(db.changes(items, before))) == 1
        # At the lower limit, json.loads cannot read what json.dumps wrote.
        for limit in (1000, 100):
            sys.setrecursionlimit(limit)
            assert [unnest(row.doc) for row in db.scan(items)] == docs
            assert [unnest(row["doc"]) for row in db.scan(items).to_dicts()] == docs
            assert [unnest(row["doc"]) for row in db.scan(items).select("id", "doc").sort("id")] == docs
        sys.setrecursionlimit(1000)
        copy = db.create_table("copy", Item)
        db.load(copy, db.scan(items, 0, 3).to_arrow())
        assert [unnest(row.doc) for row in db.scan(copy)] == docs[:3]


def test_the_deepest_json() -> None:
    inner = '{"a": [1, -2.5e3, "x,\\"]", true, null, {}, []], "b": {"c": "\\u00e9"}}'
    with au.open(memory=True) as db:
        items = db.create_table("items", Item)
        db.insert_many(items, pa.table({"id": [1], "n": [1], "doc": ["[" * 997 + inner + "]" * 997]}))
        (row,) = db.scan(items)
        assert reduce(lambda value, _: value[0], range(997), row.doc) == json.loads(inner)
        with pytest.raises(ex.ValueOutOfRange, match="more than 1000 levels"):
            db.insert_many(items, pa.table({"id": [2], "n": [1], "doc": ["[" * 998 + inner + "]" * 998]}))
        with pytest.raises(ex.ValueOutOfRange, match="recursion limit"):
            db.insert_many(items, [Item(2, 1, doc=nested(200_000))])
