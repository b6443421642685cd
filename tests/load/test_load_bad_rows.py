"""A load that fails names the bad row, whatever the table holds and wherever the rows come from."""

from __future__ import annotations

import gzip
import random
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex


class Owner(au.Row, key="id"):
    id: int


class Account(
    au.Row,
    key="id",
    indexes=[au.index("by_email", "email", unique=True)],
    constraints=[au.check("solvent", col("balance") >= 0), au.foreign_key("owner", parent="owners")],
):
    id: int
    owner: int | None = None
    email: str | None = None
    balance: int = 0


class Flag(au.Row, key="id"):
    id: int
    flag: bool | None = None


@pytest.fixture
def db() -> Iterator[au.Cluster]:
    with au.open(memory=True) as cluster:
        cluster.insert_many(cluster.create_table("owners", Owner), [Owner(1)])
        yield cluster


@pytest.fixture
def accounts(db: au.Cluster) -> au.Table[Account]:
    table = db.create_table("accounts", Account)
    db.insert_many(table, [Account(-1, 1, "taken@x", 5)])
    return table


BAD: list[tuple[Account, type[Any], str]] = [
    (Account(50, balance=-3), ex.CheckViolation, "solvent"),
    (Account(50, owner=77), ex.ForeignKeyViolation, "owner"),
    (Account(50, email="taken@x"), ex.DuplicateKey, "by_email"),
    (Account(50, email="10@x"), ex.DuplicateKey, "by_email"),
]


@pytest.mark.parametrize(("bad", "kind", "rule"), BAD)
@pytest.mark.parametrize("on_conflict", ["error", "replace", "skip"])
def test_the_bad_row_of_a_load_among_others_is_named(
    db: au.Cluster, accounts: au.Table[Account], bad: Account, kind: type[Any], rule: str, on_conflict: Any
) -> None:
    """Rows go into a table with rows by one transaction, whose error told nothing of them."""
    rows = [Account(i, 1, f"{i}@x", i) for i in range(100, 0, -1) if i != 50]
    # After the row that has the same values of the unique index.
    rows.insert(95, bad)
    if on_conflict != "error":
        rows.append(Account(-1, 1, "other@x", 1) if on_conflict == "skip" else Account(-1, 1, "taken@x", 6))
    with pytest.raises(kind, match=rf'row 95: row with key \(50\): .*table "accounts".*{rule}') as caught:
        db.load(accounts, rows, on_conflict=on_conflict)
    error = caught.value
    assert (error.table, error.row, error.row_key) == ("accounts", 95, "(50)")
    assert list(db.scan(accounts)) == [Account(-1, 1, "taken@x", 5)]
    del rows[95]
    db.load(accounts, rows, on_conflict=on_conflict)
    assert db.scan(accounts).count() == 100


def spoil(row: Account, earlier: Account, how: int) -> tuple[Account, type[Any]]:
    ways: list[tuple[Account, type[Any]]] = [
        (Account(row.id, 1, row.email, -1), ex.CheckViolation),
        (Account(row.id, 77 + row.id % 2, row.email), ex.ForeignKeyViolation),
        (Account(row.id, 1, earlier.email), ex.DuplicateKey),
        (Account(earlier.id, 1, row.email), ex.DuplicateKey),
    ]
    return ways[how]


@pytest.mark.parametrize("way", ["as they come", "sorted", "one transaction", "merged"])
def test_of_several_bad_rows_the_first_in_the_source_is_named(db: au.Cluster, way: str) -> None:
    """It was the first in the order of some key, of whichever rule was checked first."""
    accounts, is_ordered = db.create_table("accounts", Account), way == "as they come"
    stored = [] if is_ordered or way == "sorted" else [Account(-1)]
    db.insert_many(accounts, stored)
    # Rows that do not fit into the memory for sorting are too many for one transaction.
    count, padding = (3_000, "x" * 500) if way == "merged" else (60, "")
    for seed in range(24):
        dice = random.Random(seed)
        keys = range(count) if is_ordered else dice.sample(range(count), count)
        rows, kinds = [Account(key, 1, f"{key}@{padding}") for key in keys], {}
        for place in dice.sample(range(2, count), 6):
            rows[place], kinds[place] = spoil(rows[place], dice.choice(rows[:2]), dice.randrange(4 - is_ordered))
        with pytest.raises(kinds[min(kinds)]) as caught:
            db.load(accounts, rows, sort=not is_ordered, memory_bytes=1 << 20)
        assert caught.value.row == min(kinds), seed
    assert list(db.scan(accounts)) == stored


def test_the_row_that_is_out_of_order_is_named(db: au.Cluster) -> None:
    with pytest.raises(ex.LoadOrder, match="row 2: "):
        db.load(db.create_table("flags", Flag), [Flag(1), Flag(5), Flag(3), Flag(2)], sort=False)


class Node(au.Row, key="id", constraints=[au.foreign_key("up", parent="nodes")]):
    id: int
    up: int | None = None


def test_rows_that_refer_to_later_ones_are_not_blamed(db: au.Cluster) -> None:
    nodes = db.create_table("nodes", Node)
    db.insert_many(nodes, [Node(0)])
    rows = [Node(1, 5), Node(2, 1), Node(3, 99), Node(4, 99), Node(5, 2)]
    with pytest.raises(ex.ForeignKeyViolation) as caught:
        db.load(nodes, rows)
    assert (caught.value.row, caught.value.row_key, caught.value.key) == (2, "(3)", "(99)")
    assert list(db.scan(nodes)) == [Node(0)]


@pytest.mark.parametrize("on_conflict", ["error", "replace"])
def test_a_row_that_refers_to_a_later_one_has_its_unique_value(db: au.Cluster, on_conflict: Any) -> None:
    """It cannot be written alone, so the row that repeats its value was not found."""
    nodes = db.create_table("nodes", Node)
    db.create_index(nodes, "by_up", "up", unique=True)
    db.insert_many(nodes, [Node(0)])
    with pytest.raises(ex.DuplicateKey) as caught:
        db.load(nodes, [Node(2, 6), Node(5, 6), Node(6, 0)], on_conflict=on_conflict)
    assert caught.value.row == 1


def test_a_good_row_is_not_blamed_for_one_that_refers_to_it(db: au.Cluster) -> None:
    """The bad row was looked for by halving the load, and its error showed only once its manager had come."""

    class Employee(
        au.Row,
        key="id",
        constraints=[au.foreign_key("manager", parent="staff"), au.foreign_key("owner", parent="owners")],
    ):
        id: int
        manager: int | None = None
        owner: int | None = None

    staff = db.create_table("staff", Employee)
    db.insert_many(staff, [Employee(0)])
    for write_all in (db.load, db.insert_many):
        with pytest.raises(ex.ForeignKeyViolation) as caught:
            write_all(staff, [Employee(1, manager=2, owner=99), Employee(2)])
        assert (caught.value.row, caught.value.row_key, caught.value.key) == (0, "(1)", "(99)")


def test_of_two_taken_keys_one_call_names_the_first(db: au.Cluster) -> None:
    flags = db.create_table("flags", Flag)
    db.insert_many(flags, [Flag(1), Flag(2)])
    for keys, row in [([5, 2, 1], 1), ([9, 8, 9, 8], 2)]:
        with pytest.raises(ex.DuplicateKey) as caught:
            db.insert_many(flags, [Flag(key) for key in keys])
        assert caught.value.row == row


@pytest.mark.parametrize("is_duplicate", [False, True])
def test_a_load_that_is_known_to_fail_stores_no_more(is_duplicate: bool) -> None:
    """It went on to look for an earlier bad row, and stored all the good ones: the error was that of a full volume."""

    class Note(au.Row, key="id", constraints=[au.check("counted", col("id") >= 0)]):
        id: int
        text: str

    with au.open(memory=True, segment_bytes=16 << 20, volume_bytes_max=16 << 20) as db:
        notes = db.create_table("notes", Note)
        rows = [Note(n, f"{n}" * 200) for n in range(30_000, -1, -1)] + [Note(0 if is_duplicate else -1, "")]
        with pytest.raises(ex.DuplicateKey if is_duplicate else ex.CheckViolation) as caught:
            db.load(notes, rows)
        assert caught.value.row == len(rows) - 1
        with pytest.raises(ex.VolumeFull):
            db.load(notes, rows[:-1])


def write(path: Path, start: int, flags: list[str]) -> Path:
    text = "id,flag\n" + "".join(f"{number},{flag}\n" for number, flag in enumerate(flags, start))
    if path.suffix == ".gz":
        path.write_bytes(gzip.compress(text.encode()))
    else:
        path.write_text(text)
    return path


@pytest.mark.parametrize("name", ["b.csv", "b.csv.gz"])
def test_the_bad_field_of_a_file_is_named(db: au.Cluster, tmp_path: Path, name: str) -> None:
    flags = db.create_table("flags", Flag)
    first = write(tmp_path / "a.csv", 0, ["true"] * 100)
    second = write(tmp_path / name, 100, ["true"] * 30_000 + ["maybe", "false", "perhaps"])
    with pytest.raises(ex.StreamFailed, match=r'line 30002, column "flag": expected bool, got .maybe.') as caught:
        db.load(flags, [first, second])
    error = caught.value
    assert (error.path, error.row, error.column) == (str(second), 30_100, "flag")
    assert (error.expected, error.got) == ("bool", "'maybe'")
    assert db.scan(flags).count() == 0


def test_a_row_of_a_file_with_too_many_fields_is_named(db: au.Cluster, tmp_path: Path) -> None:
    flags = db.create_table("flags", Flag)
    path = tmp_path / "a.csv"
    path.write_text("id,flag\n1,true\n2,true,5\n")
    with pytest.raises(ex.StreamFailed, match="line 3: expected 2 fields, got 3") as caught:
        db.load(flags, path)
    assert (caught.value.path, caught.value.row, caught.value.column) == (str(path), 1, None)


class Moment(au.Row, key="id"):
    id: int
    at: au.Instant | None = None


def test_a_moment_without_a_zone_is_named(db: au.Cluster, tmp_path: Path) -> None:
    moments = db.create_table("moments", Moment)
    path = tmp_path / "a.csv"
    path.write_text("id,at\n1,2020-01-01T10:00:00Z\n2,2020-01-01T10:00:00\n")
    with pytest.raises(ex.StreamFailed, match=r'line 3, column "at": .*expected a zone offset') as caught:
        db.load(moments, path)
    assert (caught.value.path, caught.value.row, caught.value.column) == (str(path), 1, "at")


@pytest.mark.parametrize(("bad", "kind", "rule"), BAD)
@pytest.mark.parametrize("form", ["rows", "dicts", "batches"])
@pytest.mark.parametrize("way", ["insert_many", "upsert_many"])
def test_the_bad_row_of_one_call_is_named(
    db: au.Cluster, accounts: au.Table[Account], bad: Account, kind: type[Any], rule: str, form: str, way: str
) -> None:
    rows = [Account(i, 1, f"{i}@x", i) for i in range(100, 0, -1) if i != 50]
    good = list(rows)
    # After the row that has the same values of the unique index.
    rows.insert(95, bad)
    dicts = [au.asdict(row) for row in rows]
    reader = pa.Table.from_pylist(dicts).to_reader(max_chunksize=40)
    data: Any = {"rows": iter(rows), "dicts": dicts, "batches": reader}[form]
    with db.transaction() as tx:
        tx.insert(accounts, Account(-2, 1))
        with pytest.raises(kind, match=rf'row 95: row with key \(50\): .*table "accounts".*{rule}') as caught:
            getattr(tx, way)(accounts, data)
        error = caught.value
        assert (error.table, error.row, error.row_key) == ("accounts", 95, "(50)")
        assert [row.id for row in tx.range(accounts)] == [-2, -1]
        assert getattr(tx, way)(accounts, good) == 99
    assert db.scan(accounts).count() == 101
    with pytest.raises(kind) as alone:
        getattr(db, way)(accounts, [Account(200), replace_key(bad, 201)])
    assert (alone.value.row, alone.value.row_key) == (1, "(201)")
    assert db.scan(accounts).count() == 101


def replace_key(row: Account, key: int) -> Account:
    return Account(key, row.owner, row.email, row.balance)


def test_a_key_that_is_taken_is_told_with_its_row(db: au.Cluster, accounts: au.Table[Account]) -> None:
    for rows, row, key in [
        ([Account(1), Account(2), Account(-1)], 2, "(-1)"),
        ([Account(1), Account(2), Account(1)], 2, "(1)"),
    ]:
        with pytest.raises(ex.DuplicateKey, match=rf"row {row}: ") as caught:
            db.insert_many(accounts, rows)
        assert (caught.value.row, caught.value.key, caught.value.row_key) == (row, key, None)
    assert db.scan(accounts).count() == 1


def test_rows_of_one_call_that_refer_to_later_ones_are_not_blamed(db: au.Cluster) -> None:
    nodes = db.create_table("nodes", Node)
    with pytest.raises(ex.ForeignKeyViolation) as caught:
        db.insert_many(nodes, [Node(1, 5), Node(2, 1), Node(3, 99), Node(4, 99), Node(5, 2)])
    assert (caught.value.row, caught.value.row_key, caught.value.key) == (2, "(3)", "(99)")
    assert db.scan(nodes).count() == 0


async def test_the_bad_row_of_an_awaited_call_is_named(db: au.Cluster, accounts: au.Table[Account]) -> None:
    with pytest.raises(ex.CheckViolation) as caught:
        await db.aio.insert_many(accounts, [Account(1), Account(2, balance=-1), Account(3)])
    assert (caught.value.row, caught.value.row_key) == (1, "(2)")


@pytest.mark.parametrize("as_source", [list, pa.Table.from_pylist])
def test_a_row_that_is_numbered_is_named_too(db: au.Cluster, as_source: Any) -> None:
    """Of a table with an auto-increment column, `insert_many` said which rule was broken, but not by which row."""

    class Order(au.Row, key="id", constraints=[au.check("some", col("amount") > 0)]):
        id: int = au.auto()
        amount: int = 1

    orders = db.create_table("orders", Order)
    with pytest.raises(ex.CheckViolation) as refused:
        db.insert_many(orders, as_source([{"amount": amount} for amount in (5, 6, 0, 7, -1)]))
    assert (refused.value.row, db.scan(orders).count()) == (2, 0)
