"""The anomalies of the literature, each shown absent or present at each level, as docs/how-to/transactions.md says.

Names as in Adya's thesis and in the hermitage tests: G0 dirty write, G1a aborted read, G1b intermediate read, G1c
circular information flow, OTV observed transaction vanishes, PMP predicate-many-preceders, P4 lost update, G-single
read skew, G2-item write skew, G2 anti-dependency cycle over a range.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Any, Literal

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex

Level = Literal["read committed", "snapshot", "serializable"]
LEVELS: tuple[Level, ...] = ("read committed", "snapshot", "serializable")


class Item(au.Row, key="id"):
    id: int
    value: int


class World:
    """Rows 1 and 2 with the values 10 and 20, and transactions beside each other in one thread."""

    def __init__(self, db: au.Cluster, level: Level) -> None:
        self.db, self.level = db, level
        self.items = db.create_table("items", Item)
        with db.transaction() as tx:
            tx.insert(self.items, Item(1, 10))
            tx.insert(self.items, Item(2, 20))

    def begin(self, stack: ExitStack) -> au.Transaction:
        # A lock that another transaction of this thread has cannot come: it is not waited for.
        return stack.enter_context(self.db.transaction(isolation=self.level, lock_timeout=0))

    def value(self, tx: au.Transaction, key: int) -> int | None:
        row = tx.get(self.items, key)
        return None if row is None else row.value

    def values(self) -> dict[int, int]:
        return {row.id: row.value for row in self.db.scan(self.items)}


@pytest.fixture(params=LEVELS)
def world(request: pytest.FixtureRequest) -> Iterator[World]:
    with au.open(memory=True) as db:
        yield World(db, request.param)


def outcome(act: Callable[[], object]) -> type[ex.Retryable] | None:
    """The class of the error by which a transaction was refused; None if it was not."""
    try:
        act()
    except ex.Retryable as error:
        return type(error)
    return None


def test_g0_dirty_write_is_absent(world: World) -> None:
    with ExitStack() as stack:
        first, second = world.begin(stack), world.begin(stack)
        first.update(world.items, 1, value=11)
        # The other has to wait for the row, so writes of two transactions never mix.
        with pytest.raises(ex.LockTimeout):
            second.update(world.items, 1, value=12)
        first.update(world.items, 2, value=21)
        first.commit()
        second.update(world.items, 1, value=12)
        second.update(world.items, 2, value=22)
        second.commit()
    assert world.values() == {1: 12, 2: 22}


def test_g1a_aborted_read_is_absent(world: World) -> None:
    with ExitStack() as stack:
        first, second = world.begin(stack), world.begin(stack)
        first.update(world.items, 1, value=101)
        assert world.value(second, 1) == 10
        first.rollback()
        assert world.value(second, 1) == 10


def test_g1b_intermediate_read_is_absent(world: World) -> None:
    with ExitStack() as stack:
        first, second = world.begin(stack), world.begin(stack)
        first.update(world.items, 1, value=101)
        assert world.value(second, 1) == 10
        first.update(world.items, 1, value=11)
        first.commit()
        assert world.value(second, 1) in (10, 11)


def test_g1c_circular_information_flow_is_absent(world: World) -> None:
    with ExitStack() as stack:
        first, second = world.begin(stack), world.begin(stack)
        first.update(world.items, 1, value=11)
        second.update(world.items, 2, value=22)
        assert world.value(first, 2) == 20
        assert world.value(second, 1) == 10
        refused = {outcome(first.commit), outcome(second.commit)}
    # Neither saw the other. Serializable goes further: one of them did not come before the other.
    assert refused == ({None, ex.SerializationFailure} if world.level == "serializable" else {None})


def test_otv_observed_transaction_vanishes_is_absent(world: World) -> None:
    with ExitStack() as stack:
        first, second, reader = (world.begin(stack) for _ in range(3))
        first.update(world.items, 1, value=11)
        first.update(world.items, 2, value=19)
        first.commit()
        seen = [world.value(reader, 1)]
        second.update(world.items, 1, value=12)
        second.update(world.items, 2, value=18)
        second.commit()
        seen += [world.value(reader, 2), world.value(reader, 1), world.value(reader, 2)]
        reader.rollback()
    # What of a transaction was once seen is not unseen afterwards.
    assert seen == ([11, 18, 12, 18] if world.level == "read committed" else [10, 20, 10, 20])


def test_pmp_predicate_many_preceders(world: World) -> None:
    with ExitStack() as stack:
        first, second = world.begin(stack), world.begin(stack)
        assert [row.id for row in first.range(world.items) if row.value == 30] == []
        second.insert(world.items, Item(3, 30))
        second.commit()
        again = [row.id for row in first.range(world.items) if row.value % 3 == 0]
    assert again == ([3] if world.level == "read committed" else [])


def test_pmp_of_a_write(world: World) -> None:
    """A range that is locked is seen as it is when each row is locked; a snapshot refuses what has changed."""
    with ExitStack() as stack:
        first, second = world.begin(stack), world.begin(stack)
        assert world.value(second, 2) == 20
        first.update(world.items, 1, value=20)
        first.update(world.items, 2, value=30)
        first.commit()

        def delete_all_of_20() -> None:
            for row in second.range(world.items, for_update=True):
                if row.value == 20:
                    second.delete(world.items, row.id)
            second.commit()

        refused = outcome(delete_all_of_20)
        second.rollback()
    assert refused is (None if world.level == "read committed" else ex.WriteConflict)
    assert world.values() == ({2: 30} if world.level == "read committed" else {1: 20, 2: 30})


def test_p4_lost_update(world: World) -> None:
    with ExitStack() as stack:
        first, second = world.begin(stack), world.begin(stack)
        read = world.value(first, 1), world.value(second, 1)
        assert read == (10, 10)
        first.update(world.items, 1, value=11)
        first.commit()
        refused = outcome(lambda: second.update(world.items, 1, value=11))
        if refused is None:
            second.commit()
        else:
            second.rollback()
    # READ COMMITTED loses one of two: what is read is not kept. Lock it, or use an expression.
    assert refused is (None if world.level == "read committed" else ex.WriteConflict)
    assert world.values()[1] == 11


def test_p4_lost_update_is_absent_under_a_lock_and_in_expressions(world: World) -> None:
    for _ in range(3):
        with world.db.transaction(isolation=world.level) as tx:
            row = tx.get(world.items, 1, for_update=True)
            assert row is not None
            with ExitStack() as stack, pytest.raises(ex.LockTimeout):
                world.begin(stack).update(world.items, 1, value=0)
            tx.update(world.items, 1, value=row.value + 1)
    with ExitStack() as stack:
        late = world.begin(stack)
        with world.db.transaction() as tx:
            tx.update(world.items, 1, value=col("value") + 100)
        late.update(world.items, 1, value=col("value") + 1)
    assert world.values()[1] == 114


def test_g_single_read_skew(world: World) -> None:
    with ExitStack() as stack:
        first, second = world.begin(stack), world.begin(stack)
        assert world.value(first, 1) == 10
        second.update(world.items, 1, value=12)
        second.update(world.items, 2, value=18)
        second.commit()
        then = world.value(first, 2)
    assert then == (18 if world.level == "read committed" else 20)


def test_g_single_with_a_write(world: World) -> None:
    with ExitStack() as stack:
        first, second = world.begin(stack), world.begin(stack)
        assert world.value(first, 1) == 10
        second.update(world.items, 1, value=12)
        second.update(world.items, 2, value=18)
        second.commit()
        refused = outcome(lambda: first.delete(world.items, 2))
        first.rollback()
    assert refused is (None if world.level == "read committed" else ex.WriteConflict)


def test_g2_item_write_skew(world: World) -> None:
    with ExitStack() as stack:
        first, second = world.begin(stack), world.begin(stack)
        for tx in (first, second):
            assert tx.get_many(world.items, [1, 2]) == [Item(1, 10), Item(2, 20)]
        first.update(world.items, 1, value=11)
        second.update(world.items, 2, value=21)
        first.commit()
        refused = outcome(second.commit)
    assert refused is (ex.SerializationFailure if world.level == "serializable" else None)
    assert world.values() == ({1: 11, 2: 20} if world.level == "serializable" else {1: 11, 2: 21})


def test_g2_anti_dependency_cycle_over_a_range(world: World) -> None:
    with ExitStack() as stack:
        first, second = world.begin(stack), world.begin(stack)
        for tx in (first, second):
            assert [row for row in tx.range(world.items) if row.value % 3 == 0] == []
        first.insert(world.items, Item(3, 30))
        second.insert(world.items, Item(4, 42))
        first.commit()
        refused = outcome(second.commit)
    assert refused is (ex.SerializationFailure if world.level == "serializable" else None)
    assert sorted(world.values()) == ([1, 2, 3] if world.level == "serializable" else [1, 2, 3, 4])


def test_g2_is_absent_where_nothing_was_read_of_the_other() -> None:
    """Serializable transactions in different ranges do not refuse each other, though their rows share a page."""
    with au.open(memory=True) as db:
        world = World(db, "serializable")
        with ExitStack() as stack:
            first, second = world.begin(stack), world.begin(stack)
            assert len(list(first.range(world.items, 0, 100))) == 2
            assert list(second.range(world.items, 200, 300)) == []
            first.insert(world.items, Item(50, 0))
            second.insert(world.items, Item(250, 0))
            first.commit()
            second.commit()
        assert sorted(world.values()) == [1, 2, 50, 250]


def test_a_serialization_failure_says_what_was_read() -> None:
    with au.open(memory=True) as db:
        world = World(db, "serializable")
        with ExitStack() as stack:
            tx = world.begin(stack)
            list(tx.range(world.items, 5, 9))
            with db.transaction() as other:
                other.insert(world.items, Item(7, 1))
            tx.insert(world.items, Item(20, 1))
            with pytest.raises(ex.SerializationFailure) as caught:
                tx.commit()
        error = caught.value
        assert (error.table, error.what) == ("items", "range from (5) to (9)")
        assert error.by > error.snapshot
        assert str(error).startswith('serialization failure in table "items": range from (5) to (9) was read at')


def test_read_only_transactions_never_fail(world: World) -> None:
    with world.db.transaction(isolation=world.level, read_only=True) as reader:
        before = world.value(reader, 1)
        with world.db.transaction() as tx:
            tx.update(world.items, 1, value=11)
        after = world.value(reader, 1)
        with pytest.raises(ex.ReadOnlyTransaction):
            reader.get(world.items, 1, for_update=True)
    assert (before, after) == ((10, 11) if world.level == "read committed" else (10, 10))


def test_run_takes_the_level(world: World) -> None:
    seen: list[str] = []

    def move(tx: au.Transaction) -> int:
        seen.append(tx.isolation)
        total = sum(row.value for row in tx.range(world.items))
        if len(seen) == 1:
            with world.db.transaction() as other:
                other.insert(world.items, Item(9, 5))
        tx.upsert(world.items, Item(100, total))
        return total

    assert world.db.run(move, isolation=world.level) == (35 if world.level == "serializable" else 30)
    assert set(seen) == {world.level}

    async def twin(tx: au.AsyncTransaction) -> str:
        return tx.isolation

    assert asyncio.run(world.db.aio.run(twin, isolation=world.level)) == world.level


async def test_the_awaitable_side_has_the_same_levels() -> None:
    with au.open(memory=True) as db:
        items = World(db, "serializable").items

        async def skew(level: Any) -> list[BaseException | None]:
            async with db.aio.transaction(isolation=level) as first:
                assert await first.get(items, 2) is not None
                await first.update(items, 1, value=1)
                async with db.aio.transaction(isolation=level) as second:
                    assert await second.get(items, 1) is not None
                    await second.update(items, 2, value=1)
            return []

        await skew("snapshot")
        await skew("read committed")
        with pytest.raises(ex.SerializationFailure):
            await skew("serializable")


def test_long_snapshots_do_not_stall_writers_and_still_find_conflicts(tmp_path: Any) -> None:
    """A snapshot that stays open costs a bounded memory of changes: over it, it compares row versions."""
    with au.open(memory=True, conflict_bytes=64 * 1024) as db:
        items = World(db, "snapshot").items
        with ExitStack() as stack:
            old = stack.enter_context(db.transaction())
            view = stack.enter_context(db.view())
            assert old.get(items, 1) == Item(1, 10)
            for first in range(0, 3_000, 500):
                with db.transaction() as tx:
                    for number in range(first, first + 500):
                        tx.upsert(items, Item(number, number))
            # It reads as before.
            assert [row.value for row in old.range(items)] == [10, 20]
            assert [row.value for row in view.range(items)] == [10, 20]
            with pytest.raises(ex.WriteConflict) as caught:
                old.update(items, 2, value=0)
            assert caught.value.snapshot < caught.value.by
            old.rollback()
        assert db.run(lambda tx: tx.update(items, 2, value=0)) is None


def test_a_range_of_an_index_is_named_by_its_values_when_it_fails_to_serialize() -> None:
    """A bound of a range is no whole key: it ends within one, or is one more than a prefix. It was shown as bytes."""

    class Named(au.Row, key="id", indexes=[au.index("by_name", "name", "number")]):
        id: int
        name: str
        number: int | None

    with au.open(memory=True) as db:
        table = db.create_table("named", Named)
        db.insert_many(table, [Named(i, name, i) for i, name in enumerate(("ann", "bob", "bob", "cid"))])
        for new, bounds, shown in (
            (Named(50, "bob", 9), {"prefix": "bob"}, r'range from \("bob"\) to \("bob"\.\.\.\)'),
            (Named(51, "bob", 1), {"prefix": ("bob", 1)}, r'range from \("bob", 1\) to \("bob", 2\)'),
            (Named(52, "bz", 1), {"lo": "b", "hi": ("c", 7)}, r'range from \("b"\) to \("c", 7\)'),
        ):
            tx = db.transaction(isolation="serializable").__enter__()
            assert list(tx.range(table.index("by_name"), **bounds))
            with db.transaction() as other:
                other.insert(table, new)
            tx.insert(table, Named(100, "x", 1))
            with pytest.raises(ex.SerializationFailure, match=shown) as caught:
                tx.commit()
            assert caught.value.table == "named.by_name"


def test_a_load_is_seen_by_who_has_read_before_it() -> None:
    """Other commits made it forgotten, and a row that a load had replaced was written over. Found in review."""
    with au.open(memory=True) as db:
        items, other = db.create_table("items", Item), db.create_table("other", Item)
        db.insert_many(items, [Item(1, 100)])
        with db.transaction(isolation="read committed") as tx:
            tx.update(items, 1, value=col("value") + 5)
            # Many rows: they come as pages and not as a transaction, which would wait for the lock.
            rows = ((n, 1_000) for n in range(1, 110_001))
            db.load(items, rows, on_conflict="replace")
            tx.get(other, 1)
            db.insert_many(other, [Item(1, 1)])
            with pytest.raises(ex.WriteConflict):
                tx.commit()
        row = db.get(items, 1)
        assert row == Item(1, 1_000)


@pytest.mark.parametrize("what", ["the index", "the rows"])
def test_what_was_read_by_an_index_that_has_gone_is_not_taken_for_unchanged(what: str) -> None:
    """Commits note no changes of an index that is not there: a later row went unseen, which is write skew."""

    class Job(au.Row, key="id", indexes=[au.index("by_state", "state")]):
        id: int
        state: str

    with au.open(memory=True) as db:
        jobs, items = db.create_table("jobs", Job), db.create_table("items", Item)
        tx = db.transaction(isolation="serializable").__enter__()
        assert list(tx.range(jobs.index("by_state"), prefix="new")) == []
        if what == "the index":
            db.drop_index(jobs, "by_state")
        else:
            db.truncate(jobs)
        db.insert_many(jobs, [Job(1, "new")])
        tx.insert(items, Item(1, 1))
        with pytest.raises(ex.SerializationFailure, match=r"jobs\.by_state"):
            tx.commit()


def test_a_table_that_is_only_read_need_not_be_known_to_the_commit(tmp_path: Any) -> None:
    """Whoever read a table that nobody had written to since the cluster was opened got ``UnknownTable`` for it."""
    with au.open(tmp_path / "db") as db:
        db.insert_many(db.create_table("items", Item), [Item(1, 10)])
        db.create_table("others", Item)
    with au.open(tmp_path / "db") as db:
        items, others = db.table("items", Item), db.table("others", Item)
        with db.transaction(isolation="serializable") as tx:
            assert tx.get(items, 1) == Item(1, 10)
            tx.insert(others, Item(1, 1))
        assert db.get(others, 1) == Item(1, 1)


def test_at_read_committed_a_query_reads_what_is_newest() -> None:
    """Only `get`, `range` and iteration did. A query read at the moment of the last of them."""

    class Entry(au.Row, key="id"):
        id: int

    with au.open(memory=True) as db:
        entries = db.create_table("entries", Entry)
        with db.transaction(isolation="read committed") as tx:
            tx.get(entries, 0)
            reads: list[Any] = [
                lambda: tx.scan(entries).count(),
                lambda: len(tx.scan(entries).to_dicts()),
                lambda: tx.scan(entries).to_arrow().num_rows,
                lambda: tx.scan(entries).agg(n=au.count()).to_dicts()[0]["n"],
                lambda: len(tx.scan(entries).sort("id").to_polars()),
            ]
            for count, read in enumerate(reads, 1):
                db.insert_many(entries, [Entry(count)])
                assert read() == count
        with db.transaction(isolation="snapshot") as tx:
            assert tx.scan(entries).count() == len(reads)
            db.insert_many(entries, [Entry(99)])
            assert tx.scan(entries).count() == len(reads)


@pytest.mark.parametrize("writes", [False, True])
def test_a_range_of_an_index_goes_on_where_it_was_begun(writes: bool) -> None:
    """At READ COMMITTED other operations moved it on, and rows whose indexed value had changed were left out."""

    class Entry(au.Row, key="id", indexes=[au.index("by_value", "value")]):
        id: int
        value: int

    with au.open(memory=True) as db:
        entries = db.create_table("entries", Entry)
        db.insert_many(entries, [Entry(n, n) for n in range(3_000)])
        with db.transaction(isolation="read committed") as tx:
            if writes:
                tx.insert(entries, Entry(9_000, 9_000))
            rows = iter(tx.range(entries.index("by_value"), 0, 5_000))
            first = next(rows)
            db.upsert_many(entries, [Entry(n, 10_000 + n) for n in range(1_000, 3_000)])
            assert tx.get(entries, 2_000) == Entry(2_000, 12_000)
            assert [first, *rows] == [Entry(n, n) for n in range(3_000)]


def test_a_range_of_an_index_goes_on_after_its_rows_were_taken_back() -> None:
    """It said that the index was damaged, for it had entries of rows that were not there any more."""

    class Entry(au.Row, key="id", indexes=[au.index("by_value", "value")]):
        id: int
        value: int

    with au.open(memory=True) as db:
        entries = db.create_table("entries", Entry)
        db.insert_many(entries, [Entry(n, n) for n in range(0, 400, 2)])
        with db.transaction() as tx:
            savepoint = tx.savepoint()
            tx.insert_many(entries, [Entry(n, n) for n in range(1, 400, 2)])
            rows = iter(tx.range(entries.index("by_value")))
            assert next(rows) == Entry(0, 0)
            savepoint.rollback()
            left = [row.id for row in rows]
            assert [number for number in left if number > 200] == list(range(202, 400, 2))
