"""Timeouts, cancel requests, Ctrl-C and a shutdown stop a statement in the middle of a function or a cascade."""

from __future__ import annotations

import base64
import random
import re
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import psycopg
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.interrupts import ctrl_c
from tests.server.running import serving
from tests.support import eventually, size

# Each takes seconds or minutes.
ENDLESS = "SELECT length(regexp_replace(repeat('a', 300000), 'a*b|a', 'x', 'g'))"
NESTED = "('[' || repeat('[1],', 30000) || '[2]]')::jsonb"
WANTED = "('[' || repeat('[2],', 30000) || '[2]]')::jsonb"
POSTGRESQL = [
    ENDLESS,
    "SELECT regexp_count(repeat('é', 150000), 'é*\\yb|é')",
    "SELECT regexp_match(repeat('a', 500000), '((a{1,100}){1,50})*$')",
    "SELECT repeat('a', 100000) ~ '(a*)(a*)\\2\\1b'",
    "SELECT repeat('a', 500000) ~ '(?<=b.*)a'",
    "SELECT to_jsonb(array_fill(1, '{2000}')) @? '$ ? (exists($ ? (@ > $)))'",
    f"SELECT {NESTED} @> {WANTED}",
    "SELECT to_jsonb(array_fill('a'::text, '{40000}')) ?| array_fill('b'::text, '{400000}')",
    "SELECT repeat('a', 1000000) LIKE '%' || repeat('a_', 5000) || 'b'",
    "SELECT gcd(3::numeric ^ 270000, 7::numeric ^ 150000 + 2)",
    "SELECT length(array_fill(1e131071, '{5000}')::text)",
    "SELECT count(*) FROM generate_series(1, 250) n WHERE md5(repeat('a', 30000000) || n) = ''",
    "SELECT sum(length(factorial(32000 + n)::text)) FROM generate_series(1, 170) n",
    """SELECT repeat('Éa 1', 4000000) < 'a' COLLATE "und-x-icu" AS less""",
    "SELECT unistr(repeat('é', 150000000)) IS NULL",
    """SELECT ('"' || repeat('\\u00e9', 50000000) || '"')::json IS NULL""",
    """SELECT quote_ident(repeat('"', 100000000)) IS NULL""",
    "SELECT normalize(repeat(U&'\\0301\\0323a', 30000000)) IS NULL",
    "CREATE TABLE made AS " + ENDLESS,
    f"CREATE TABLE defaulted (n int DEFAULT {ENDLESS.removeprefix('SELECT')})",
]
MYSQL = [
    "SELECT greatest(repeat('Éa 1', 12000000), repeat('Éb 1', 12000000), repeat('Éc 1', 12000000))",
    "SELECT length(regexp_replace(repeat('a', 300000), 'a*b|a', 'x'))",
    "SELECT json_contains(concat('[', repeat('1,', 50000), '2]'), concat('[', repeat('2,', 50000), '2]'))",
    "SELECT repeat('a', 1000000) LIKE concat('%', repeat('a_', 5000), 'b')",
]


@contextmanager
def ends_soon() -> Iterator[None]:
    """Counts the processor's time, so that a busy machine does not matter."""
    started = time.process_time()
    yield
    assert time.process_time() - started < 4


@pytest.fixture(scope="module")
def db() -> Iterator[au.Cluster]:
    with au.open(memory=True) as db:
        yield db


@pytest.mark.parametrize("text", POSTGRESQL + MYSQL)
def test_a_timeout_stops_a_function(db: au.Cluster, text: str) -> None:
    with db.sql_session(dialect="mysql" if text in MYSQL else "postgresql") as session:
        session.sql(f"SET {'max_execution_time' if text in MYSQL else 'statement_timeout'} = 100")
        with ends_soon(), pytest.raises(ex.SqlError, match="statement timeout"):
            session.sql(text)
        assert not db.tables()


def test_a_function_that_ignores_errors_gives_no_result_after_a_timeout(db: au.Cluster) -> None:
    with db.sql_session(dialect="mysql") as session:
        session.sql("SET max_execution_time = 50")
        with pytest.raises(ex.SqlError, match="statement timeout"):
            session.sql("SELECT json_valid(?)", ["[" + "1e100000," * 5000 + "1]"])


def test_a_long_text_compares_by_the_rules_of_a_short_one(db: au.Cluster) -> None:
    with db.sql_session(dialect="mysql") as session:
        assert list(session.sql("SELECT ? = 'e 1-ßя'", ["E" + "\x01" * 300_000 + " 1-ssЯ"])) == [(1,)]


def test_ctrl_c_stops_a_function(db: au.Cluster) -> None:
    started = time.process_time()
    with ends_soon(), ctrl_c(lambda: time.process_time() > started + 0.1):
        db.sql(ENDLESS)


@pytest.mark.parametrize("how", ["cancel", "stop", "timeout"])
def test_the_server_stops_a_function(db: au.Cluster, how: str) -> None:
    with serving(db) as served, served.connect() as connection, ThreadPoolExecutor(1) as pool, ends_soon():
        if how == "timeout":
            connection.execute("SET statement_timeout = 200")
        started = time.process_time()
        running = pool.submit(connection.execute, ENDLESS)
        assert eventually(lambda: running.done() or time.process_time() > started + 0.1)
        if how == "cancel":
            assert eventually(lambda: connection.cancel() or running.done(), every_s=0.1)
        elif how == "stop":
            served.server.stop()
        with pytest.raises(psycopg.OperationalError) as caught:
            running.result()
        assert caught.value.sqlstate == ("57P01" if how == "stop" else "57014")


SLOW_ON_LONG_VALUES = " OR ".join(f"upper(body) LIKE '%z{n}%'" for n in range(40))


@pytest.mark.parametrize(
    "query",
    [
        "SELECT count(*) FROM words WHERE word || repeat('y', 3000000) LIKE '%z_z%'",
        f"SELECT count(*) FROM books WHERE {SLOW_ON_LONG_VALUES}",
        f"SELECT id FROM books WHERE {SLOW_ON_LONG_VALUES}",
    ],
    ids=["a long constant", "groups of long values", "rows of long values"],
)
def test_a_timeout_stops_a_parallel_query_within_a_page(query: str) -> None:
    with au.open(memory=True) as db, db.sql_session() as session:
        session.sql("CREATE TABLE words AS SELECT n::text AS word FROM generate_series(1, 5000) n")
        session.sql("CREATE TABLE books AS SELECT id, repeat('é', 30000) AS body FROM generate_series(1, 300) id")
        session.sql("SET aurora_parallel_query = force")
        session.sql("SET statement_timeout = 100")
        with ends_soon(), pytest.raises(ex.SqlError, match="statement timeout"):
            session.sql(query)


def test_a_timeout_stops_a_cascade() -> None:
    rows = size(quick=30_000, full=300_000)
    with au.open(memory=True) as db, db.sql_session() as session:
        session.sql("CREATE TABLE parent (id int PRIMARY KEY)")
        session.sql("CREATE TABLE child (id int PRIMARY KEY, p int REFERENCES parent ON DELETE CASCADE)")
        session.sql("INSERT INTO parent VALUES (1), (2)")
        session.sql(f"INSERT INTO child SELECT n, 1 + (n <= 1000)::int FROM generate_series(1, {rows}) n")
        session.sql("SET statement_timeout = 10")
        with pytest.raises(ex.SqlError, match="statement timeout"):
            session.sql("DELETE FROM parent WHERE id = 1")
        session.sql("RESET statement_timeout")
        session.sql("DELETE FROM parent WHERE id = 2")
        assert db.scan("child").count() == rows - 1000


@pytest.mark.parametrize(
    "pattern", [r"(b+)(c|cd)?", r"^(a|b)|d$", r"c*", r"\b(é\w*)\b", r"(?:(a)|b){2,3}?d", r"(?i)É(B)", r"x"]
)
def test_a_search_in_steps_finds_the_same(db: au.Cluster, pattern: str) -> None:
    """An alternative that never matches makes the automaton so large that the search is not left to the library."""
    chance = random.Random(pattern)
    text = "".join(chance.choice("aabbcdé ") for _ in range(3000))
    large = f"{pattern}|(?:#{{100}}){{100}}"
    replacement = "<$0$1>" if re.compile(pattern).groups else "<$0>"
    with db.sql_session(dialect="mysql") as session:
        query = "SELECT regexp_replace(?, ?, ?, 1, 0, 'c'), regexp_like(?, ?, 'c')"
        small, stepwise = (list(session.sql(query, [text, it, replacement, text, it])) for it in (pattern, large))
    assert small == stepwise
    assert bool(stepwise[0][1]) == bool(re.search(pattern, text))


def test_the_groups_of_a_long_match(db: au.Cluster) -> None:
    query = "SELECT m[1], length(m[2]), m[3] FROM regexp_match('x' || repeat('ab', 3000) || 'cd', $1) m"
    assert list(db.sql(query, ["(a|ab)((?:ab|b)*)(c|cd)|(?:#{100}){20}"])) == [("ab", 5998, "cd")]


@pytest.mark.parametrize("pattern", [r"\w" * 10_000, "(?i)" + r"[\u0001-\U0010ffff]" * 2000, "(a)" * 10_000], ids=len)
def test_a_pattern_that_would_compile_for_long_is_refused(db: au.Cluster, pattern: str) -> None:
    with pytest.raises(ex.SqlError, match=r"too complex|limit|memory"):
        db.sql("SELECT regexp_match('a', $1)", [pattern])


def test_long_strings_are_cut_between_characters(db: au.Cluster) -> None:
    text = "x" * 70_000 + "é😀ß " * 20_000 + "x" * 70_000
    query = "SELECT reverse($1), upper($1), btrim($1, 'x'), translate($1, 'éx', 'e'), to_json($1::text) #>> '{}'"
    upper = text.replace("x", "X").replace("é", "É")
    assert list(db.sql(query, [text])) == [(text[::-1], upper, text.strip("x"), "e😀ß " * 20_000, text)]


CHUNK_BYTES = 1 << 20


@pytest.mark.parametrize("before", [CHUNK_BYTES - 3, CHUNK_BYTES, CHUNK_BYTES + 1])
def test_a_match_may_span_two_chunks(db: au.Cluster, before: int) -> None:
    text = "a" * before + "😀é-😀é"
    query = "SELECT strpos($1, '😀é'), replace($1, '😀é', '+'), split_part($1, '😀é', -2), substr($1, $2::int)"
    expected = (before + 1, text.replace("😀é", "+"), "-", text[before + 3 :])
    assert list(db.sql(query, [text, before + 4])) == [expected]


def test_values_are_built_from_several_chunks(db: au.Cluster) -> None:
    query = "SELECT repeat('é-', $1), lpad('x', $1 * 2, 'é-'), upper(repeat('ab', $1)), decode($2, 'base64')"
    count, data = CHUNK_BYTES - 7, random.Random(0).randbytes(CHUNK_BYTES)
    expected = ("é-" * count, ("é-" * count)[:-1] + "x", "AB" * count, data)
    assert list(db.sql(query, [count, base64.encodebytes(data).decode()])) == [expected]


def test_a_huge_text_is_not_read_as_a_small_value(db: au.Cluster) -> None:
    with pytest.raises(ex.SqlError, match="limit of 64 MiB"):
        db.sql("SELECT repeat('0', 70000000)::int")


def test_a_huge_date_template_is_refused(db: au.Cluster) -> None:
    with pytest.raises(ex.SqlError, match="longer than 1 MB"):
        db.sql("SELECT DATE_FORMAT(NOW(), REPEAT('x', 1100000))", dialect="mysql")


@pytest.mark.parametrize("target", ["SIGNED", "DOUBLE", "DATETIME", "TIME"])
def test_a_huge_text_is_not_read_as_a_small_value_in_mysql(db: au.Cluster, target: str) -> None:
    with db.sql_session(dialect="mysql") as session, pytest.raises(ex.SqlError, match="limit of 64 MiB"):
        session.sql(f"SELECT CAST(? AS {target})", ["0" * 70_000_000])


@pytest.mark.full_tier
def test_a_run_of_combining_marks_is_limited(db: au.Cluster) -> None:
    with pytest.raises(ex.SqlError, match="consecutive combining marks"):
        db.sql("SELECT normalize($1::text)", ["\u0301" * 1_000_001])


def test_a_sort_of_many_keys_keeps_the_last_of_each(db: au.Cluster) -> None:
    pairs = [(n * 7919 % 9001, n) for n in range(20_000)]
    given, kept = (", ".join(f'"{key}": {n}' for key, n in of) for of in (pairs, sorted(dict(pairs).items())))
    assert list(db.sql("SELECT $1::text::jsonb::text", ["{" + given + "}"])) == [("{" + kept + "}",)]


@pytest.mark.parametrize("length", [127, 128, 129, 256, 1000])
def test_white_space_and_digits_are_skipped_in_blocks(db: au.Cluster, length: int) -> None:
    query = "SELECT ('{' || $1::text || '}')::text[]::text, $1::text::jsonb::text"
    space, digits = " " * length, "7" * length
    assert list(db.sql(query, [space + digits + space])) == [("{" + digits + "}", digits)]


def test_an_error_quotes_only_the_start_of_a_long_text(db: au.Cluster) -> None:
    with pytest.raises(ex.SqlError, match=r'x\.\.\."'):
        db.sql("SELECT repeat('x', 2000000)::int[]")


@pytest.mark.parametrize(("ending", "position"), [("c", 5), ("d", 0), ("cc", 0), ("", 1)])
def test_a_search_text_may_be_longer_than_a_chunk(db: au.Cluster, ending: str, position: int) -> None:
    query = "SELECT strpos(repeat('ab', 1100002) || 'c', repeat('ab', 1100000) || $1::text)"
    assert list(db.sql(query, [ending])) == [(position,)]
