"""The sizes of docs/reference/limits.md: the limit itself works, and one more is refused."""

from __future__ import annotations

import datetime as dt
import decimal
import uuid
from collections.abc import Callable, Iterator
from functools import reduce
from typing import Annotated, Any

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from tests.limits.child import MIB


class Item(au.Row, key="id"):
    id: int
    data: bytes | None = None


class Word(au.Row, key="word"):
    word: str


def row_class(kinds: list[Any]) -> Any:
    """A row class with an integer key and further columns of these types."""
    annotations = {"id": int, **{f"c{n}": kind for n, kind in enumerate(kinds)}}
    return type("Wide", (au.Row,), {"__annotations__": annotations}, key="id")


def repeat(call: Callable[[int], Any], times: int) -> None:
    for n in range(times):
        call(n)


@pytest.fixture
def db() -> Iterator[au.Cluster]:
    with au.open(memory=True) as db:
        db.create_table("items", Item)
        yield db


# Each case uses a cluster and a size.
CASES: dict[str, tuple[int, type[Exception], Callable[[au.Cluster, int], Any]]] = {
    # The encoding of a string adds two bytes.
    "key": (3070, ex.KeyTooLong, lambda db, n: db.insert_many(db.create_table(f"t{n}", Word), [Word("k" * n)])),
    "value": (64 * MIB, ex.RowTooLarge, lambda db, n: db.insert_many(db.table("items"), [(n, bytes(n))])),
    "decimal": (
        38,
        ex.SchemaError,
        lambda db, n: db.create_table(f"t{n}", row_class([Annotated[decimal.Decimal, au.precision(n, 0)]])),
    ),
    "column name": (255, ex.SchemaError, lambda db, n: db.add_column("items", "c" * n, int | None)),
    "index name": (100, ex.SchemaError, lambda db, n: db.create_index(db.table("items"), "i" * n, "data")),
    "constraint name": (100, ex.SchemaError, lambda db, n: db.add_check("items", "c" * n, col("id") > 0)),
    "table name": (100, ex.InvalidOption, lambda db, n: db.create_table("t" * n, Item)),
    "snapshot name": (100, ex.InvalidOption, lambda db, n: db.snapshot("s" * n)),
    "replica name": (63, ex.InvalidOption, lambda db, n: db.add_replica("r" * n)),
    "default": (
        4096,
        ex.SchemaError,
        lambda db, n: db.add_column(db.create_table(f"t{n}", Item), "c", str, default="d" * n),
    ),
    "token": (64, ex.InvalidOption, lambda db, n: db.run(lambda tx: None, token="t" * n)),
    "levels": (200, ex.InvalidOption, lambda _, n: reduce(lambda e, _: -e, range(n - 1), col("id"))),
    "nodes of an expression": (20_000, ex.InvalidOption, lambda _, n: au.coalesce(*[col("id")] * (n - 1))),
    "constant": (128 * MIB, ex.ValueOutOfRange, lambda _, n: au.lit(bytes(n))),
    "columns of a result": (
        1024,
        ex.TypeMismatch,
        lambda db, n: db.scan(db.table("items")).select(**{f"c{c}": "id" for c in range(n)}).to_dicts(),
    ),
    "replicas": (15, ex.InvalidOption, lambda db, n: repeat(lambda r: db.add_replica(f"r{r}", exist_ok=True), n)),
    "endpoints": (5, ex.InvalidOption, lambda db, n: repeat(lambda e: db.endpoints.create(f"e{e}", exist_ok=True), n)),
    "window": (72 * 3600, ex.InvalidOption, lambda db, n: db.set_backtrack_window(dt.timedelta(seconds=n))),
    "storage nodes": (
        60,
        ex.InvalidOption,
        lambda _, n: au.open(memory=True, nodes=[(f"az{node % 3}", f"n{node}") for node in range(n)]).close(),
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_limit(db: au.Cluster, case: str) -> None:
    limit, error, use = CASES[case]
    use(db, limit)
    with pytest.raises(error):
        use(db, limit + 1)


@pytest.mark.parametrize(
    ("page_bytes", "columns"),
    [(16384, (369, 313, 276, 179)), (32768, (742, 628, 556, 360)), (65536, (1024, 1024, 1024, 722))],
)
def test_the_widest_tables(page_bytes: int, columns: tuple[int, ...]) -> None:
    kinds = [(float, 0.5), (float | None, 0.5), (str | None, "ab"), (uuid.UUID | None, uuid.UUID(int=1))]
    with au.open(memory=True, page_bytes=page_bytes) as db:
        for number, (count, (kind, value)) in enumerate(zip(columns, kinds, strict=True)):
            # The worst case has one string, for which a page reserves room, and otherwise 16-byte values.
            first = (str, "a") if isinstance(value, uuid.UUID) else (kind, value)
            types, values = zip(first, *[(kind, value)] * (count - 2), strict=True)
            table = db.create_table(f"t{number}", row_class([*types]), rows="tuple")
            rows = [(n, *values) for n in range(8)]
            db.insert_many(table, rows[:4])
            db.load(table, rows[4:])
            assert [au.astuple(row) if isinstance(row, au.Row) else row for row in db.scan(table)] == rows
            with pytest.raises(ex.SchemaError, match=r"larger page_bytes|1024"):
                db.create_table("wider", row_class([*types, kind]))
            with pytest.raises(ex.SchemaError, match=r"larger page_bytes|1024"):
                db.add_column(table, "more", kind, default=value)


def test_a_row_has_room_for_so_many_long_values(db: au.Cluster) -> None:
    table = db.create_table("wide", row_class([str] * 257))
    db.insert_many(table, [(1, "", *["x" * 1000] * 256)])
    with pytest.raises(ex.RowTooLarge):
        db.insert_many(table, [(2, *["x" * 1000] * 257)])
