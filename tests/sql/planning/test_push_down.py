"""Parallel query changes no answer, and EXPLAIN says what it covers."""

import random
import re
from collections.abc import Iterator

import pytest

import aurora_engine as au

SETUP = [
    """CREATE TABLE t (id int PRIMARY KEY, big bigint, price numeric(12, 2), code char(5), note text, day date,
        small smallint NOT NULL, wide numeric, ratio float8, doc jsonb)""",
    """INSERT INTO t SELECT n, CASE WHEN n % 11 > 0 THEN 9223372036854775807 - n END,
        CASE WHEN n % 7 > 0 THEN n / 8.0 END, 'c' || n % 3,
        CASE WHEN n % 1000 = 0 THEN repeat(md5(n::text), 2000) ELSE 'v' || n % 5 END,
        date '2020-01-01' + n % 400, n % 4, n / 7.0, n / 3.0, to_jsonb(n) FROM generate_series(1, 2500) n""",
    "CREATE TABLE few (id int PRIMARY KEY, name text)",
    "INSERT INTO few VALUES (1, 'a'), (3, 'b'), (100000, 'c')",
]
# It has more than the 38 digits of the storage layer's decimals.
HUGE = "price * price * price * price * price * price * price * price * big"


@pytest.fixture(scope="module")
def db() -> Iterator[au.Cluster]:
    with au.open(memory=True) as db:
        for statement in SETUP:
            db.sql(statement)
        yield db


def rows(session: au.SqlSession, mode: str, query: str) -> list[tuple[str | None, ...]]:
    session.sql(f"SET aurora_parallel_query = {mode}")
    return session.sql(query).to_text()


@pytest.mark.parametrize("has_own_changes", [False, True])
@pytest.mark.parametrize(
    "query",
    [
        "SELECT * FROM t WHERE id % 250 = 0",
        "SELECT count(*), sum(big), avg(big), sum(price), avg(price), avg(small), count(wide), count(doc) FROM t",
        "SELECT min(code), max(note), min(day), max(small), min(price) FROM t",
        "SELECT sum(big), avg(small), sum(small + 1), min(note), count(*) FROM t WHERE small < 0",
        "SELECT code, small, sum(price * (1 - price) * 1.10), avg(small * 0.5) FROM t GROUP BY code, small",
        "SELECT extract(year FROM day), price IS NULL, count(*) FROM t GROUP BY 1, 2",
        "SELECT sum(ratio), sum(wide), sum(CASE WHEN small = 9 THEN price ELSE 0 END) FROM t",
        f"SELECT sum({HUGE}) FROM t",
        f"SELECT count(*) FROM t WHERE {HUGE} > 0 AND note ~ '1'",
        "SELECT name, count(*) FROM t JOIN few ON few.id = t.small GROUP BY name",
        "SELECT small, sum(price) FROM t WHERE id % 7 = 0 OR small = 1 GROUP BY small HAVING sum(price) < 1e9",
        "SELECT day FROM t GROUP BY day HAVING count(*) > 6 AND max(code) = 'c2' AND avg(small) > 1",
        "SELECT x.id, y.id FROM t x JOIN t y ON x.day = y.day AND x.code = y.code WHERE y.id % 900 = 0",
        "SELECT x.id, y.id FROM t x JOIN t y ON x.price = y.price WHERE y.id % 700 = 1",
        "SELECT x.id, y.id FROM t x JOIN t y ON x.note = y.note WHERE y.id % 1000 = 0",
        "SELECT few.id, t.id FROM few LEFT JOIN t ON t.small = few.id AND t.id % 100 < 4",
        "SELECT id FROM few WHERE id < (SELECT sum(price) FROM t WHERE big = 9223372036854775807 - few.id)",
        "SELECT count(*) FROM t WHERE price > (SELECT avg(price) FROM t)",
        "SELECT id, (SELECT count(*) FROM t WHERE small < few.id) FROM few",
        "SELECT count(*) FROM t WHERE id = 2 OR EXISTS (SELECT FROM few WHERE few.id + 0 = price)",
        "SELECT count(*) FROM t WHERE id = 2 OR NOT EXISTS (SELECT FROM few WHERE nullif(few.id, 3) = price)",
        "SELECT count(*) FROM t WHERE id = 2 OR small NOT IN (SELECT nullif(id, 3) FROM few)",
        "SELECT count(*) FROM t WHERE id = 2 OR big NOT IN (SELECT id FROM few WHERE name = 'none')",
        "SELECT count(*) FROM t WHERE id = 2 OR code IN (SELECT ('c' || id)::char(9) FROM few)",
        "SELECT count(*) FROM t WHERE id > 0 OR small IN (SELECT 1 / (id - 1) FROM few)",
        "SELECT price IN (1, 2) OR price IN (2.5, NULL) OR small IN (1, 7), count(*) FROM t GROUP BY 1",
        """SELECT count(*) FROM t WHERE NOT (EXISTS (SELECT FROM few WHERE few.id + 0 = price)
            OR EXISTS (SELECT FROM few WHERE few.id + 1 = price))""",
        "SELECT small IN (SELECT nullif(id, 3) FROM few), count(*) FROM t GROUP BY 1",
    ],
)
def test_the_answer_is_the_same_in_every_mode(db, query, has_own_changes):
    with db.sql_session(autocommit=False) as session:
        if has_own_changes:
            session.sql("UPDATE t SET price = price + 1 WHERE id BETWEEN 240 AND 260")
        off, on, force = (sorted(rows(session, mode, query), key=str) for mode in ("off", "on", "force"))
        session.rollback()
    assert off == on == force


@pytest.mark.parametrize(
    ("mode", "query", "expected"),
    [
        ("force", "SELECT code, avg(price) FROM t WHERE small = 1 GROUP BY code", "scan, filter and aggregate"),
        ("force", "SELECT sum(ratio) FROM t WHERE small = 1", "scan and filter"),
        ("force", "SELECT id FROM t WHERE small = 1 AND wide > 1.5", "scan and 1 of 2 conditions"),
        ("on", "SELECT * FROM few", "not used, because the table is small"),
        ("off", "SELECT * FROM t", "not used, because aurora_parallel_query is off"),
    ],
)
def test_explain_says_what_is_pushed_down(db, mode, query, expected):
    with db.sql_session() as session:
        lines = [str(line).strip() for (line,) in rows(session, mode, f"EXPLAIN {query}")]
    assert f"Parallel query: {expected}" in lines


def explained(session: au.SqlSession, query: str) -> str:
    return "\n".join(line for (line,) in session.sql(f"EXPLAIN ANALYZE {query}"))


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("SELECT t.id FROM t JOIN few ON few.id = t.big", "Key Filter: t.big in 3 keys of a join"),
        ("SELECT t.id FROM t JOIN few ON few.name = t.note WHERE few.id = 1", "semi join (pushed down): note"),
        ("SELECT FROM few WHERE NOT EXISTS (SELECT FROM t WHERE big = few.id)", "Key Filter: t.big in 3 keys"),
        ("SELECT FROM few WHERE id < (SELECT sum(price) FROM t WHERE big = few.id)", "Key Filter: t.big in 3 keys"),
        ("SELECT day FROM t GROUP BY day HAVING sum(price) > 1000", "having (on the compute node"),
        ("SELECT count(*) FROM t WHERE big = 2 OR small IN (SELECT id FROM few)", "scan, filter and aggregate"),
    ],
)
def test_join_keys_and_having_are_pushed_down(db, query, expected):
    with db.sql_session() as session:
        session.sql("SET aurora_parallel_query = force")
        plan = explained(session, query)
    assert expected in plan
    assert "Using parallel query" in plan


@pytest.mark.parametrize(("kind", "key"), [("int", int), ("text", "{:05}".format)])
def test_only_a_long_range_of_the_key_is_read_in_batches(kind, key):
    with au.open(memory=True) as db, db.sql_session() as session:
        db.sql(f"CREATE TABLE t (id {kind} PRIMARY KEY, data bytea)")
        db.insert_many("t", [(key(n), random.Random(n).randbytes(1000)) for n in range(4000)])
        query = "SELECT {} FROM t WHERE id > {!r} AND id <= {!r}".format
        assert "Parallel query" not in explained(session, query("id", key(10), key(20)))
        plans = "".join(explained(session, query("id", key(10), key(last))) for last in (3990, 1900))
        whole, part = map(int, re.findall(r"estimate: (\d+) pages", plans))
        assert part < whole * 0.6
        totals = query("count(*), min(id), max(id)", key(10), key(1900))
        assert "scan, filter and aggregate" in explained(session, totals)
        assert db.sql(totals).to_list() == [(1890, key(11), key(1900))]


def test_explain_names_an_instance_class_without_parallel_query():
    with au.open(memory=True, instance_class="db.t3.medium") as db, db.sql_session() as session:
        db.sql("CREATE TABLE t AS SELECT n FROM generate_series(1, 2500) n")
        plan = explained(session, "SELECT sum(n) FROM t")
    assert "Parallel query: not used, because instance class db.t3.medium does not allow it" in plan


@pytest.mark.parametrize(
    "change",
    [
        "MERGE INTO t USING few ON few.id = t.small WHEN MATCHED THEN UPDATE SET ratio = 0",
        "UPDATE t SET ratio = 0 WHERE small = 1",
        "WITH gone AS (DELETE FROM t WHERE small = 1 RETURNING id) SELECT count(*) FROM gone",
    ],
)
def test_explain_does_not_blame_the_changes_of_its_own_statement(db: au.Cluster, change: str) -> None:
    with db.sql_session() as session:
        session.sql("BEGIN")
        assert "uncommitted changes" not in explained(session, change)
        assert "uncommitted changes" in explained(session, change)
        session.sql("ROLLBACK")
