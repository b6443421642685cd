"""asyncpg, which uses binary formats only and looks up the types that it does not know."""

import asyncio
import datetime as dt
import io
import json
import uuid
from decimal import Decimal

import asyncpg
import pytest


@pytest.fixture
async def pool(served):
    async with asyncpg.create_pool(served.url(), min_size=1, max_size=3, ssl=False) as pool:
        yield pool


async def test_values_of_every_type_come_back_as_they_went(pool):
    values = {
        "bool": True, "int2": -2, "int4": 4, "int8": 2**40, "float4": 0.5, "float8": 0.1, "numeric": Decimal("-1.250"),
        "text": "é", "varchar": "v", "bytea": b"\0\xff", "uuid": uuid.uuid4(), "date": dt.date(1999, 12, 31),
        "time": dt.time(1, 2, 3), "timestamp": dt.datetime(2024, 1, 2, 3), "interval": dt.timedelta(2, 3, 4),
        "timestamptz": dt.datetime(2024, 1, 2, tzinfo=dt.UTC), "json": '{"a":  1}', "jsonb": '{"a": 1}',
    }  # fmt: skip
    for suffix, given in [("", list(values.values())), ("[]", [[value, None] for value in values.values()])]:
        query = "SELECT " + ", ".join(f"${n}::{name}{suffix}" for n, name in enumerate(values, 1))
        assert list(await pool.fetchrow(query, *given)) == given


async def test_enums_arrays_codecs_and_copy(pool):
    await pool.execute("""
        CREATE TYPE mood AS ENUM ('sad', 'happy');
        CREATE TABLE people (id int PRIMARY KEY, mood mood, moods mood[], scores int[], facts jsonb)""")
    async with pool.acquire() as connection:
        records = [(1, "sad", ["happy"], [[1], [2]], None), (2, "happy", [], None, "{}")]
        assert await connection.copy_records_to_table("people", records=records) == "COPY 2"
        await connection.set_type_codec("jsonb", encoder=json.dumps, decoder=json.loads, schema="pg_catalog")
        await connection.executemany("UPDATE people SET facts = $2 WHERE id = $1", [(1, {"n": 1}), (2, [])])
        rows = await connection.fetch("SELECT * FROM people WHERE mood = ANY($1) ORDER BY mood", ["happy", "sad"])
        assert list(map(tuple, rows)) == [(1, "sad", ["happy"], [[1], [2]], {"n": 1}), (2, "happy", [], None, [])]
        out = io.BytesIO()
        await connection.copy_from_query("SELECT mood FROM people WHERE id = $1", 2, output=out, format="csv")
        assert out.getvalue() == b"happy\n"


async def test_cursors_savepoints_and_a_statement_that_a_migration_outdates(pool):
    await pool.execute("CREATE TABLE t AS SELECT generate_series(1, 20) AS n; ALTER TABLE t ADD PRIMARY KEY (n)")
    async with pool.acquire() as connection:
        async with connection.transaction(isolation="repeatable_read"):
            with pytest.raises(asyncpg.UniqueViolationError):
                async with connection.transaction():
                    await connection.execute("INSERT INTO t VALUES ($1)", 1)
            query = "SELECT n FROM t WHERE n > $1 ORDER BY n"
            assert [n async for (n,) in connection.cursor(query, 10, prefetch=3)] == list(range(11, 21))
            cursor = await connection.cursor(query, 0)
            assert await cursor.forward(5) == 5
            assert [n for (n,) in await cursor.fetch(2)] == [6, 7]
        assert len(await connection.fetchrow("SELECT * FROM t")) == 1
        await connection.execute("ALTER TABLE t ADD note text")
        assert len(await connection.fetchrow("SELECT * FROM t")) == 2


async def test_the_pool_shares_work_and_resets_its_connections(pool):
    await pool.execute("CREATE TABLE counter AS SELECT 0 AS n")
    await asyncio.gather(*(pool.execute("UPDATE counter SET n = n + $1", 2) for _ in range(9)))
    await pool.execute("SET TimeZone = 'Asia/Tokyo'")
    assert tuple(await pool.fetchrow("SELECT n, current_setting('TimeZone') FROM counter")) == (18, "UTC")
    with pytest.raises(TimeoutError):
        await pool.fetchval("SELECT count(*) FROM generate_series(1, 1e12::int8)", timeout=0.05)
    assert await pool.fetchval("SELECT 1") == 1


async def test_a_portal_computes_only_the_rows_that_are_fetched(pool):
    query = "SELECT nextval('drawn') FROM generate_series(1, 100)"
    await pool.execute("CREATE SEQUENCE drawn")
    assert [await pool.fetchval(query) for _ in range(2)] == [1, 2]
    async with pool.acquire() as connection, connection.transaction():
        cursor = await connection.cursor(query)
        assert await cursor.fetch(2) == [(3,), (4,)]
        assert await connection.fetchval(query) == 5
        assert await cursor.fetch(1) == [(6,)]


async def test_a_portal_locks_and_calls_only_for_the_rows_that_are_fetched(pool):
    await pool.execute("""
        CREATE TABLE queued AS SELECT generate_series(1, 100) id;
        CREATE TABLE sent (id int UNIQUE);
        CREATE FUNCTION send(int) RETURNS int LANGUAGE sql AS 'INSERT INTO sent VALUES ($1) RETURNING id'
    """)
    claim = "SELECT id FROM queued ORDER BY id FOR UPDATE SKIP LOCKED"
    async with pool.acquire() as connection, connection.transaction():
        cursor = await connection.cursor(claim)
        assert await cursor.fetch(2) == [(1,), (2,)]
        assert await pool.fetchval(claim) == 3
        await connection.execute("DELETE FROM queued WHERE id = 3")
        assert await cursor.fetch(1) == [(4,)]
        assert await pool.fetchval(claim) == 5
    assert await pool.fetchval("SELECT send(id) FROM queued ORDER BY id") == 1
    assert await pool.fetch("TABLE sent") == [(1,)]
    with pytest.raises(asyncpg.UniqueViolationError, match="sent_id_key"):
        await pool.fetchval("SELECT send(id) FROM queued ORDER BY id")


async def test_each_session_has_its_own_cache_of_a_sequence(pool):
    await pool.execute("CREATE SEQUENCE cached CACHE 10")
    async with pool.acquire() as one, pool.acquire() as other:
        assert [await each.fetchval("SELECT nextval('cached')") for each in (one, other) * 2] == [1, 11, 2, 12]


async def test_explain_of_a_new_table_is_described(pool):
    plan = await pool.fetchval("EXPLAIN (ANALYZE, FORMAT JSON) CREATE TABLE explained AS SELECT $1::int", 7)
    assert json.loads(plan)[0]["Plan"]["Actual Rows"] == 1
    assert await pool.fetchval("TABLE explained") == 7
