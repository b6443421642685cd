"""Searches of posting lists that span many leaves: their rows and their plans."""

from random import Random

import pytest

import aurora_engine as au
from tests.sql.statements import run

ROWS = 12_000
DIVISORS = [1, 2, 3, 5, 7, 97, 1009, 5003]
KEYS = {"integer": "id", "compound": "label, id"}


@pytest.fixture(scope="module", params=KEYS)
def db(request):
    """A row's tags are some of its divisors, and one negative number that it shares with 99 neighbors."""
    tags = ", ".join(f"CASE WHEN i % {divisor} = 0 THEN {divisor} END" for divisor in DIVISORS)
    with au.open(memory=True) as db:
        run(
            db,
            f"CREATE TABLE t (id int, label text, n int, tags int[], PRIMARY KEY ({KEYS[request.param]}))",
            f"INSERT INTO t SELECT i, i % 11, i % 50, ARRAY[{tags}, -1 - i / 100] FROM generate_series(1, {ROWS}) i",
            "CREATE INDEX by_tags ON t USING gin (tags)",
            "CREATE INDEX by_n ON t (n)",
        )
        yield db


def plan(db, query: str, parameters=None) -> str:
    return "\n".join(line for (line,) in db.sql(f"EXPLAIN {query}", parameters))


def condition(random: Random, depth: int) -> tuple[str, set[int]]:
    """Returns a condition and the rows that pass it."""
    if depth:
        (left, ours), (right, theirs) = condition(random, depth - 1), condition(random, random.randrange(depth))
        return random.choice([(f"({left} AND {right})", ours & theirs), (f"({left} OR {right})", ours | theirs)])
    every, n = range(1, ROWS + 1), random.randrange(1, 50)
    match random.randrange(8):
        case 0:
            return f"n = {n}", set(range(n, ROWS + 1, 50))
        case 1:
            return f"n > {n}", {i for i in every if i % 50 > n}
        case 2:
            blocks = set(random.sample(range(-120, 0), random.choice([2, 80])))
            return f"tags && ARRAY{sorted(blocks)}", {i for i in every if -1 - i // 100 in blocks}
    divisor = random.choice(DIVISORS)
    return f"tags @> ARRAY[{divisor}]", set(range(divisor, ROWS + 1, divisor))


def test_unions_and_intersections_find_exactly_their_rows(db):
    random = Random(0)
    with db.sql_session() as session:
        session.sql("SET aurora_access_paths = force")
        for _ in range(25):
            text, rows = condition(random, random.randint(1, 3))
            answer = session.sql(f"SELECT count(*), coalesce(sum(id), 0) FROM t WHERE {text}").to_list()
            assert answer == [(len(rows), sum(rows))], text


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("SELECT * FROM t WHERE tags @> '{97}'", "Bitmap Index Scan using by_tags on"),
        ("SELECT * FROM t WHERE tags @> '{7}' AND n = 3", "Bitmap Index Scan using by_tags, by_n on"),
        ("SELECT * FROM t WHERE tags @> '{97}' OR n = 3", "Bitmap Index Scan using by_tags, by_n on"),
        ("SELECT * FROM t WHERE tags @> '{}'", "Seq Scan"),
        ("SELECT * FROM t WHERE tags @> '{1}' ORDER BY n LIMIT 3", "Index Scan using by_n"),
        ("SELECT * FROM t WHERE tags @> '{5003}' ORDER BY n LIMIT 3", "using by_tags"),
        ("SELECT * FROM t WHERE tags && (SELECT ARRAY[max(n)] FROM t)", "using by_tags"),
        ("SELECT * FROM t WHERE tags && ARRAY(SELECT 97)", "using by_tags"),
        ("SELECT * FROM generate_series(90, 99) g JOIN t ON tags @> ARRAY[g]", "using by_tags"),
        (
            "SELECT * FROM generate_series(90, 99) g WHERE EXISTS (SELECT FROM t WHERE tags @> ARRAY[g])",
            "using by_tags",
        ),
        ("DELETE FROM t WHERE tags @> '{97}'", "using by_tags"),
    ],
)
def test_the_planner_uses_the_index_where_it_pays(db, query, expected):
    assert expected in plan(db, query)


def test_a_cached_plan_serves_any_parameter(db):
    query = "SELECT count(*) FROM t WHERE tags @> $1::int[]"
    assert "using by_tags" in plan(db, query, [[97]])
    counts = [db.sql(query, [tags]).to_list()[0][0] for tags in ([97], [], [2, 3], None, [4], [5003, 1])]
    assert counts == [ROWS // 97, ROWS, ROWS // 6, 0, 0, 2]
