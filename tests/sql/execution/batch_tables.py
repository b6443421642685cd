"""Tables with awkward values of many types, and the answers to a query on the row path and in batches."""

from collections.abc import Iterator
from contextlib import contextmanager

import aurora_engine as au
from tests.support import size

FACTS = size(quick=700, full=9000)
SEEDS = size(quick=2, full=40)
COLUMNS = """id int PRIMARY KEY, k int, wide bigint, price numeric(12, 2), any_scale numeric, huge numeric(38, 4),
    ratio float8, name text, code char(4), folded text COLLATE folded, day date, stamp timestamp, flag boolean"""
# Some names are too long to be kept in a column's own buffer.
VALUES = """n, nullif(n * 7 % 60, 5), CASE n % 23 WHEN 0 THEN NULL WHEN 1 THEN -9223372036854775807 - 1
        ELSE (n % 90)::bigint * 100000000000000003 END,
    nullif(n * 13 % 400 - 100, 17) / 4.0, CASE WHEN n % 97 = 0 THEN 'NaN' ELSE round(n % 50 / 2.0, n % 4) END,
    n % 40 * CASE WHEN n % 300 = 0 THEN 1e30 ELSE 1 END, CASE n % 31 WHEN 0 THEN NULL WHEN 1 THEN '-0'::float8
        ELSE n % 70 / 7::float8 END,
    CASE WHEN n % 211 = 0 THEN repeat('é', 600) WHEN n % 19 > 0 THEN 'name ' || n % 45 END, nullif(n % 55, 9)::text,
    CASE n % 2 WHEN 0 THEN 'key' ELSE 'KEY' END || n % 35, date '2020-01-01' + nullif(n * 11 % 80, 3) * 9,
    timestamp '2020-01-01' + n % 65 * interval '7 hours', nullif(n % 3, 2) = 0"""
# The columns of one group can be compared with each other.
KEY_GROUPS = [
    ["id", "k", "wide", "price", "any_scale", "huge"],
    ["id", "k"],
    ["k", "ratio"],
    ["name"],
    ["code"],
    ["folded"],
    ["day", "stamp"],
]


@contextmanager
def filled_cluster() -> Iterator[au.Cluster]:
    with au.open(memory=True) as db:
        db.sql("CREATE COLLATION folded (provider = icu, locale = 'und-u-ks-level2', deterministic = false)")
        for table, rows in {"facts": FACTS, "medium": 220, "small": 25}.items():
            db.sql(f"CREATE TABLE {table} ({COLUMNS})")
            db.sql(f"INSERT INTO {table} SELECT {VALUES} FROM generate_series(1, {rows}) n")
        yield db


def session_of(db: au.Cluster, **settings: object):
    session = db.sql_session()
    for name, value in ({"parallel_query": "force"} | settings).items():
        session.sql(f"SET aurora_{name} = '{value}'")
    return session


def answer(db: au.Cluster, query: str, **settings: object) -> list[str] | None:
    """The rows in their order, or None after an error in the data."""
    with session_of(db, **settings) as session:
        try:
            return [row for (row,) in session.sql(f"SELECT q::text FROM ({query}) q")]
        except au.SqlError as error:
            if not error.sqlstate.startswith(("22", "0A")):
                raise
            return None


def plan_of(db: au.Cluster, query: str, options: str = "ANALYZE, TIMING OFF, SUMMARY OFF", **settings: object) -> str:
    with session_of(db, **settings) as session:
        return "\n".join(line for (line,) in session.sql(f"EXPLAIN ({options}) {query}"))


def listed(query: str) -> str:
    """The same rows in the same order, through an operator that takes morsels."""
    return f"SELECT r::text FROM ({query}) r ORDER BY r::text IS NULL"


def assert_same_on_all_paths(db: au.Cluster, query: str) -> None:
    expected = answer(db, listed(query), batch_execution="off")
    assert expected, query
    for memory, threads in [("96kB", 1), ("512kB", 3), ("64MB", 2)]:
        rows = answer(db, listed(query), batch_execution="force", query_memory=memory, query_threads=threads)
        assert rows == expected, (query, memory)
