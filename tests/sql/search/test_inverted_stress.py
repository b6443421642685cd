"""Inverted indexes under concurrent transactions, and beyond the size of the cache."""

from concurrent.futures import ThreadPoolExecutor
from random import Random

import pytest

import aurora_engine as au
from tests.sql.statements import run

RETRIED = {"40001", "40P01", "23505"}


def assert_index_agrees(source, condition: str) -> None:
    """One statement has one snapshot, whatever the isolation level."""
    query = f"""SELECT (SELECT array_agg(id ORDER BY id) FROM t WHERE {condition}),
        (SELECT array_agg(id ORDER BY id) FILTER (WHERE {condition}) FROM t)"""
    [(searched, scanned)] = source.sql(query)
    assert searched == scanned, condition


def change(random: Random) -> str:
    key, (a, b) = random.randrange(25), random.sample("abcde", 2)
    return random.choice(
        [
            f"INSERT INTO t VALUES ({key}, '{a} {b}') ON CONFLICT DO NOTHING",
            f"INSERT INTO t VALUES ({key}, '{a}') ON CONFLICT (id) DO UPDATE SET words = t.words || excluded.words",
            f"UPDATE t SET words = ts_delete(words, '{a}') || '{b}' WHERE words @@ '{a}' AND id % 5 = {key % 5}",
            f"DELETE FROM t WHERE id = {key}",
            random.choice(["SAVEPOINT s", "ROLLBACK TO s"]),
        ]
    )


def transact(member, seed: int) -> int:
    random, committed = Random(seed), 0
    with member.sql_session() as session:
        for _ in range(30):
            level = random.choice(["READ COMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"])
            try:
                run(session, f"BEGIN ISOLATION LEVEL {level}", "SAVEPOINT s")
                for _ in range(random.randint(1, 4)):
                    session.sql(change(random))
                    terms = random.choice([" & ", " | ", " & !"]).join(random.sample("abcde", 2))
                    assert_index_agrees(session, f"words @@ '{terms}'")
                session.sql("COMMIT")
                committed += 1
            except au.AuroraError as error:
                if error.sqlstate not in RETRIED:
                    raise
                session.sql("ROLLBACK")
    return committed


def test_concurrent_transactions_find_what_a_scan_finds(members):
    run(members[0], "CREATE TABLE t (id int PRIMARY KEY, words tsvector)", "CREATE INDEX ON t USING gin (words)")
    with ThreadPoolExecutor(4) as pool:
        assert all(list(pool.map(transact, members * 2, range(4))))
    for word in "abcde":
        assert_index_agrees(members[1], f"words @@ '{word}'")


def test_an_index_larger_than_the_cache_is_built_changed_and_searched(tmp_path):
    # Long primary keys make each posting list span many leaves.
    words = "format('a%s b%s c%s d%s', i % 2, i % 3, i % 41, i)"
    rows = f"INSERT INTO t SELECT repeat(md5(i::text), 12), i, {words}::tsvector, i % 500 FROM generate_series"
    with au.open(tmp_path / "db", cache_bytes=4 << 20) as db, db.sql_session() as session:
        run(
            session,
            "CREATE EXTENSION pg_trgm",
            "CREATE TABLE t (key text PRIMARY KEY, id int, words tsvector, name text)",
            f"{rows}(1, 2500) i",
            "CREATE INDEX CONCURRENTLY ON t USING gin (words, name gin_trgm_ops)",
            f"{rows}(2501, 2800) i",
            "SET aurora_access_paths = force",
        )
        for statements in (
            [],
            ["BEGIN", "UPDATE t SET words = 'a0 b1' WHERE id % 20 = 1", f"{rows}(-99, 0) i"],
            ["COMMIT"],
        ):
            run(session, "SELECT", *statements)
            for terms in "a0 & !b1", "c7 & !(a1 & b0) | d1:*", "(c1 | c2) & (a0 & !b2 | d2:*)", "d77 & a:*":
                assert_index_agrees(session, f"words @@ '{terms}'")
            assert_index_agrees(session, "name % '123' AND words @@ 'b1'")


@pytest.mark.parametrize("spill_bytes", [None, 1 << 20])
def test_a_transaction_inserts_more_keys_than_its_posting_lists_hold(tmp_path, spill_bytes):
    # 50,000 distinct keys of this length exceed the 16 MiB of the lists.
    words = "ARRAY(SELECT rpad(i || '_' || n, 250, 'x') FROM generate_series(1, 100) n) || ('a' || i % 3)"
    rows = f"INSERT INTO t SELECT i, array_to_tsvector({words}) FROM generate_series"
    options = {"transaction_spill_bytes": spill_bytes} if spill_bytes else {}
    with au.open(tmp_path / "db", shared=True, **options) as db, db.sql_session() as session:
        run(session, "CREATE TABLE t (id int PRIMARY KEY, words tsvector)", "CREATE INDEX ON t USING gin (words)")
        for statements in (
            ["SET aurora_access_paths = force", "BEGIN", f"{rows}(1, 470) i", "SAVEPOINT s", f"{rows}(471, 520) i"],
            ["ROLLBACK TO s", f"{rows}(510, 530) i", "UPDATE t SET words = 'a0' WHERE id IN (1, 520)"],
            ["COMMIT"],
        ):
            run(session, *statements)
            for terms in "a0", "a1 & !4:*", "47:* | 52:*":
                assert_index_agrees(session, f"words @@ '{terms}'")
    assert au.verify(tmp_path / "db").ok
