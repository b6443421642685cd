"""A scan of a range of the primary key skips the conditions that the range settles, and only those."""

import itertools
import operator

import pytest

import aurora_engine as au

SHOPS = (-32768, -1, 0, 7, 32767)
NUMBERS = (-(2**31), *range(-3, 40), 2**31 - 1)
ROWS = [(shop, number, number % 3) for shop in SHOPS for number in NUMBERS]
COMPARISONS = {"<": operator.lt, "<=": operator.le, "=": operator.eq, ">=": operator.ge, ">": operator.gt}
BOUNDS = (-(2**40), -(2**31), 0, 5, 2**31 - 1, 2**31, 4.5, None)


@pytest.fixture(scope="module")
def db():
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE t (shop smallint, number int, kind int, PRIMARY KEY (shop, number))")
        db.sql(f"INSERT INTO t VALUES {', '.join(map(str, ROWS))}")
        yield db


@pytest.mark.parametrize("order", ["", "ORDER BY number DESC"])
def test_bounds_at_and_beyond_the_ends_of_the_type(db, order):
    for (sign, holds), bound, shop in itertools.product(COMPARISONS.items(), BOUNDS, (-32768, 32767, 40000)):
        found = [row for row in ROWS if row[0] == shop and bound is not None and holds(row[1], bound)]
        kinds = [(kind,) for *_, kind in (found[::-1] if order else found)]
        assert (
            db.sql(f"SELECT kind FROM t WHERE shop = $1 AND number {sign} $2 {order}", [shop, bound]).to_list() == kinds
        )
        literal = "NULL" if bound is None else bound
        query = f"SELECT * FROM t WHERE {shop} = shop AND number {sign} {literal} {order}"
        assert sorted(db.sql(query).to_list()) == found


@pytest.mark.parametrize(
    ("condition", "numbers"),
    [
        ("shop = 7 AND number > 2 AND number > 5 AND 9 > number", [6, 7, 8]),
        ("shop = 7 AND number BETWEEN 1 AND 6 AND number % 2 = 0", [2, 4, 6]),
        ("shop = 7 AND number BETWEEN 1 AND 6 AND number <> 3 AND kind = 0", [6]),
        ("shop = 7 AND shop < 5 AND number BETWEEN 1 AND 6", []),
        ("shop > 0 AND number = 4", [4, 4]),
        ("shop BETWEEN 0 AND 7 AND number > 38", [39, 2**31 - 1] * 2),
    ],
)
def test_other_conditions_are_still_tested(db, condition, numbers):
    assert db.sql(f"SELECT number FROM t WHERE {condition}").to_list() == [(number,) for number in numbers]
    assert db.sql(f"SELECT count(*) FROM t WHERE {condition}").to_list() == [(len(numbers),)]


def test_bounds_from_an_outer_row(db):
    query = """SELECT (SELECT sum(kind) FROM t WHERE shop = s AND number >= low AND number < 6)
        FROM (VALUES (7, 4), (8, 4), (0, NULL), (0, 1)) AS outer_rows (s, low)"""
    assert db.sql(query).to_list() == [(3,), (None,), (None,), (6,)]


def test_a_range_sees_the_changes_of_its_transaction(db):
    with db.sql_session(autocommit=False) as session:
        session.sql("DELETE FROM t WHERE shop = 7 AND number BETWEEN 2 AND 3")
        session.sql("UPDATE t SET number = number + 100, kind = 9 WHERE shop = 7 AND number > 4 AND number <= 6")
        query = "SELECT kind FROM t WHERE shop = 7 AND number BETWEEN $1 AND $2"
        assert session.sql(query, [1, 7]).to_list() == [(1,), (1,), (1,)]
        assert session.sql(query, [40, 105]).to_list() == [(9,)]
        session.rollback()


@pytest.mark.parametrize(("condition", "plans"), [("true", 1), ("code IN (5, 6, 7, 8)", 2)])
def test_a_longer_range_gets_a_new_plan_only_if_it_has_an_alternative(condition, plans):
    with au.open(memory=True) as db:
        db.sql("CREATE EXTENSION pg_stat_statements")
        db.sql("CREATE TABLE items (id int PRIMARY KEY, code int UNIQUE, price int)")
        db.sql("INSERT INTO items SELECT n, n, 2 FROM generate_series(1, 5000) n")
        query = f"SELECT sum(price) FROM items WHERE id BETWEEN $1 AND $2 AND {condition}"
        sums = [db.sql(query, [5, last]).to_list() for last in (6, 4004)]
        assert sums == [[(4,)], [(8000 if plans == 1 else 8,)]]
        counted = db.sql("SELECT plans FROM pg_stat_statements WHERE query LIKE 'SELECT sum%'")
        assert counted.to_list() == [(plans,)]


def test_a_range_across_partitions():
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE p (id int PRIMARY KEY, twice int) PARTITION BY RANGE (id)")
        for low in (0, 10, 20):
            db.sql(f"CREATE TABLE p{low} PARTITION OF p FOR VALUES FROM ({low}) TO ({low + 10})")
        db.sql("INSERT INTO p SELECT n, 2 * n FROM generate_series(0, 29) n")
        for low, high in [(8, 12), (10, 20), (25, 99)]:
            found = db.sql("SELECT twice FROM p WHERE id > $1 AND id <= $2 ORDER BY twice", [low, high])
            assert found.to_list() == [(2 * n,) for n in range(low + 1, min(high, 29) + 1)]
