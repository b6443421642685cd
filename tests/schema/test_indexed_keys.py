"""The Python API on keys and indexes whose stored values do not compare as SQL's do."""

from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from decimal import Decimal
from ipaddress import IPv4Address

import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex


def table_of(db, columns):
    db.sql(f"CREATE TABLE t ({columns})")
    return db.table("t", rows="tuple")


@pytest.mark.parametrize(
    ("declared", "low", "high", "equal_to_low"),
    [
        ("numeric PRIMARY KEY", "9", "10", Decimal("9.00")),
        ("jsonb PRIMARY KEY", {"a": 9, "b": 1}, {"a": 10, "b": 1}, {"b": 1.0, "a": 9}),
        ("interval PRIMARY KEY", timedelta(9), timedelta(10), "216 hours"),
        ("int[] PRIMARY KEY", [9], [10], "{ 9 }"),
        ("int PRIMARY KEY DEFERRABLE", 9, 10, 9),
        ("serial PRIMARY KEY DEFERRABLE", 9, 10, 9),
    ],
)
def test_calls_by_key(db, declared, low, high, equal_to_low):
    table = table_of(db, f"k {declared}, v int")
    db.upsert_many(table, [(high, 0), (low, 0), (high, 2)])
    with db.transaction() as tx:
        tx.upsert(table, (low, 5))
        tx.update(table, equal_to_low, v=col("v") - 4)
        assert [v for _, v in tx.range(table)] == [1, 2]
        assert [v for _, v in tx.scan(table, high)] == [2]
        assert tx.get(table, equal_to_low, for_update=True)[1] == 1
        with pytest.raises(ex.KeyUpdate):
            tx.update(table, low, k=high)
        assert (tx.delete(table, high), tx.delete(table, high)) == (True, False)
        with pytest.raises(ex.RowNotFound, match="10"):
            tx.update(table, high, v=0)
        tx.update_key(table, low, high)
    assert db.get_many(table, [low, high], columns=["v"]) == [None, (1,)]


async def test_a_key_of_several_columns_with_children(db):
    table = table_of(db, "a text, b numeric, long text, PRIMARY KEY (a, b)")
    db.sql("CREATE TABLE c (a text, b numeric, FOREIGN KEY (a, b) REFERENCES t ON UPDATE CASCADE ON DELETE CASCADE)")
    db.insert_many(table, [("x", "1", "l" * 50_000), ("x", "2", "")])
    db.sql("INSERT INTO c SELECT a, b FROM t")
    async with db.aio.transaction() as tx:
        await tx.upsert_many(table, [("x", "1", "m" * 50_000)])
        await tx.update_key(table, ("x", 1), ("y", 3))
        await tx.delete(table, ("x", 2))
    assert await db.aio.get_many(table, [("y", 3)]) == [("y", "3", "m" * 50_000)]
    assert db.sql("TABLE c").to_list() == [("y", 3)]
    with pytest.raises(ex.TypeMismatch, match=r"\(a, b\)"):
        db.get(table, "y")
    with pytest.raises(au.AuroraError, match="invalid input"):
        db.get(table, ("y", "three"))
    with pytest.raises(au.AuroraError, match="row 1"):
        db.upsert_many(table, [("y", "3", ""), ("y", "three", "")])


def test_an_upsert_keeps_the_number_and_the_columns_that_its_class_lacks(db):
    class Old(au.Row, key=()):
        k: str
        n: int

    table = table_of(db, "k numeric PRIMARY KEY, n bigserial")
    db.upsert_many(table, [{"k": "1"}, {"k": "1.0"}])
    db.sql("ALTER TABLE t ADD added int")
    db.sql("UPDATE t SET added = 7")
    db.upsert_many(db.table("t", Old), [Old("1.00", 1)])
    db.upsert_many(db.table("t", Old), pa.table({"k": ["1.000"]}))
    assert db.sql("TABLE t").to_text() == [("1.000", "1", "7")]


@pytest.mark.parametrize("isolation", ["read committed", "snapshot"])
def test_concurrent_upserts_of_a_new_key_all_succeed(db, isolation):
    table = table_of(db, "k numeric PRIMARY KEY")

    def upsert(number):
        db.run(lambda tx: tx.upsert_many(table, [(str(number // 4),)]), isolation=isolation)

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(upsert, range(80)))
    assert db.scan(table).count() == 20


class Lease(au.Row, key="id", indexes=[au.index("by_term", "term")]):
    id: int
    term: timedelta | None
    host: IPv4Address


def test_an_index_has_the_order_of_native_values(db):
    table = db.create_table("leases", Lease)
    rows = [Lease(n, timedelta(n) if n else None, IPv4Address(n)) for n in (0, 9, 10, 100)]
    db.insert_many(table, rows)
    by_term, by_host = table.index("by_term"), db.create_index(table, "by_host", au.desc("host"), unique=True)
    assert by_host.columns == (("host", True),)
    with db.transaction() as tx:
        assert list(tx.range(by_term.nulls_last())) == [*rows[1:], rows[0]]
        assert list(tx.range(by_term, timedelta(2), timedelta(11))) == rows[1:3]
        assert list(tx.range(by_host)) == rows[::-1]
        assert tx.get(by_host, IPv4Address(9)) == rows[1]
    db.create_table("leases", Lease, exist_ok=True)
    assert "by_host" in str(db.sql("EXPLAIN SELECT * FROM leases WHERE host = '0.0.0.9'").to_list())
    assert "(term)" in str(db.sql("SELECT indexdef FROM pg_indexes WHERE tablename = 'leases'").to_list())


def test_an_index_on_a_column_expression_is_one_on_the_column(db):
    table = table_of(db, "k int PRIMARY KEY, n numeric")
    db.insert_many(table, [(9, "9"), (10, "10")])
    db.create_index(table, "by_n", col("n"))
    assert [k for k, _ in db.scan(db.create_index(table, "by_n", "n", exist_ok=True))] == [9, 10]
    leases = db.create_table("leases", Lease)
    db.drop_index(leases, "by_term")
    db.create_index(leases, "by_term", col("term"))
    db.create_table("leases", Lease, exist_ok=True)


def test_exist_ok_finds_the_index_that_sql_has_built_on_an_enum(db):
    db.sql("CREATE TYPE mood AS ENUM ('sad', 'happy')")
    table = table_of(db, "k int PRIMARY KEY, m mood")
    db.sql(f"CREATE INDEX by_mood ON {table.name} (m)")
    assert db.create_index(table.name, "by_mood", "m", exist_ok=True).name == "by_mood"


def test_a_hash_index_finds_values_but_no_ranges(db):
    db.sql("CREATE TABLE t (k int PRIMARY KEY)")
    table = db.table("t")
    db.sql("ALTER TABLE t ADD name text")
    db.sql("CREATE INDEX by_name ON t USING hash (name)")
    db.sql("INSERT INTO t VALUES (1, 'a'), (2, 'b')")
    assert db.scan(table.index("by_name"), prefix="b").count() == 1
    with pytest.raises(ex.InvalidOption, match="hash index"):
        db.scan(table.index("by_name"), "a", "c")


def test_a_handle_sees_a_key_that_was_added_later(db):
    db.sql("CREATE TABLE t AS SELECT 50::numeric AS k")
    db.sql("ALTER TABLE t ALTER k SET NOT NULL")
    table = db.table("t", rows="dict")
    db.sql("ALTER TABLE t ADD PRIMARY KEY (k)")
    assert db.get_many(table, [1, 50]) == [None, {"k": "50"}]


def test_foreign_keys_refer_to_an_index_of_native_values(db):
    class Host(au.Row, key="id", indexes=[au.index("by_address", "address", unique=True)]):
        id: int
        address: IPv4Address
        gateway: IPv4Address

    target = {"parent": "hosts", "parent_index": "by_address"}
    for name in ("hosts", "guests", "guests"):
        db.create_table(name, Host, constraints=[au.foreign_key("gateway", **target)], exist_ok=True)
    db.add_foreign_key(db.create_table("later", Host), "gateway", **target)
    for name in ("hosts", "guests", "later"):
        db.insert_many(name, [(1, "10.0.0.1", "10.0.0.1")])
        with pytest.raises(ex.ForeignKeyViolation):
            db.insert_many(name, [(2, "10.0.0.2", "10.0.0.3")])
