"""A call that is given an endless iterator ends with an error, and changes nothing."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Iterator
from concurrent.futures import CancelledError
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex
from tests.limits.child import MIB, in_child, peak_below


class Note(au.Row, key="id"):
    id: int
    text: str = ""


class Numbered(au.Row, key="id"):
    id: int = au.auto()
    text: str = ""


@in_child
def test_endless_rows_exceed_the_transaction() -> None:
    with au.open(memory=True) as db, peak_below(900 * MIB):
        notes, numbered = db.create_table("notes", Note), db.create_table("numbered", Numbered)
        with pytest.raises(ex.TransactionTooLarge) as caught:
            db.insert_many(notes, zip(itertools.count(), itertools.repeat("")))
        assert (caught.value.limit, caught.value.got) == (1_000_000, 1_000_001)
        text = "x" * MIB
        writes: list[Any] = [db.upsert_many, lambda table, rows: asyncio.run(db.aio.insert_many(table, rows))]
        for write, table in itertools.product(writes, (notes, numbered)):
            with pytest.raises(ex.TransactionTooLarge) as caught:
                write(table, ({"id": n, "text": text} for n in itertools.count()))
            assert caught.value.limit == 128 * MIB
        assert db.scan(notes).count() == db.scan(numbered).count() == 0


@in_child
def test_an_endless_load_can_be_cancelled() -> None:
    with au.open(memory=True) as db:
        notes = db.create_table("notes", Note)
        text, read = "x" * MIB, []

        def rows() -> Iterator[Note]:
            for n in itertools.count():
                read.append(n)
                yield Note(n, text)

        with pytest.raises(CancelledError):
            db.load(notes, rows(), is_cancelled=lambda: len(read) > 0)
        assert len(read) < 2000, "it held gigabytes of rows at once"
        assert db.scan(notes).count() == 0


@in_child
def test_other_endless_iterators_are_refused() -> None:
    with au.open(memory=True) as db, db.view() as view, db.transaction() as tx:
        notes = db.create_table("notes", Note)
        calls: list[Any] = [
            lambda items: db.get_many(notes, items),
            lambda items: view.get_many(notes, items),
            lambda items: tx.get_many(notes, items),
            lambda items: db.reader.get_many(notes, items),
            lambda items: asyncio.run(get_many(items)),
            col("text").is_in,
            lambda items: db.scan(notes).join(db.scan(notes), items, "semi"),
            lambda items: db.endpoints.create("e", static=items),
            lambda items: db.endpoints.create("e", exclude=items),
            lambda items: db.create_table("t", Note, indexes=items),
            lambda items: db.create_table("t", Note, constraints=items),
            db.faults.schedule,
            lambda items: au.open(memory=True, nodes=items),
            lambda items: au.verify("nowhere", tables=items),
        ]

        async def get_many(items: Any) -> Any:
            return await db.aio.get_many(notes, items)

        for call in calls:
            with pytest.raises(ex.InvalidOption, match=f"at most {512 * MIB} bytes"):
                call(itertools.repeat("x" * MIB))
        for keys in (itertools.repeat(1), range(10**30)):
            with pytest.raises(ex.InvalidOption, match="at most 10000000 items"):
                db.get_many(notes, keys)
        assert db.get_many(notes, iter([1, 2])) == [None, None]


def test_a_retried_write_reads_an_iterator_once() -> None:
    with au.open(memory=True) as db:
        notes = db.create_table("notes", Note)

        def rows() -> Iterator[dict[str, Any]]:
            # A commit after the first attempt has begun makes that attempt conflict.
            db.insert_many(notes, [Note(1, "other")])
            row: dict[str, Any] = {"text": "mine"}
            for row["id"] in range(3):
                yield row

        assert db.upsert_many(notes, rows()) == 3
        assert list(db.scan(notes)) == [Note(n, "mine") for n in range(3)]


def test_a_retryable_error_of_the_iterator_writes_nothing() -> None:
    def rows() -> Iterator[Note]:
        yield Note(1)
        raise ex.SnapshotTooOld("of the source")

    with au.open(memory=True) as db:
        notes = db.create_table("notes", Note)
        with pytest.raises(ex.SnapshotTooOld, match="of the source"):
            db.insert_many(notes, rows())
        with pytest.raises(ex.SnapshotTooOld, match="of the source"):
            asyncio.run(db.aio.insert_many(notes, rows()))
        assert db.scan(notes).count() == 0
