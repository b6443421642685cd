"""The storage nodes evaluate JSON operators as the executor does, however a document was spelled when it was stored."""

import json
from random import Random

import pyarrow as pa
import pytest

import aurora_engine as au
from tests.sql.statements import run
from tests.support import size

KEYS = ['"a"', '"a"', '"b"', '"\\u0061"', '"0"', '"é"', '""']
SCALARS = [
    *KEYS,
    *[
        "1",
        "1.0",
        "10e-1",
        "-0",
        "0.0",
        "-2.50",
        "1e3",
        "1000",
        "12E-4",
        "12345678901234567890123",
        "true",
        "false",
        "null",
    ],
    *['"1000"', '"true"', '"\\u00e9"', '"a long text with \\"}], \\\\"', '"\\n\\/\\u001f"'],
]


def document(rng, depth, width=5):
    shape, space = rng.random() if depth else 1, rng.choice(["", "", " ", "\n\t"])
    if shape > 0.85:
        return space + rng.choice(SCALARS) + space
    items = [document(rng, rng.randrange(depth), width) for _ in range(rng.randrange(width))]
    if shape > 0.6:
        return f"{space}[{space}{','.join(items)}]"
    return "{" + ",".join(f"{space}{rng.choice(KEYS)}{space}:{item}" for item in items) + "}"


def condition(rng):
    step = rng.choice(["'a'", "'a'", "'b'", "'é'", "''", "0", "-1", "1"])
    path = rng.choice(["'{}'", "'{a}'", "'{0}'", "'{a,-1}'", "'{a,a}'"])
    value = rng.choice(["d", f"(d -> {step})", f"(d #> {path})", "d['a']"])
    text = rng.choice([f"({value} ->> {step})", f"(d #>> {path})", f"(j ->> {step})", f"(j #>> {path})"])
    scalar, operator = rng.choice(SCALARS), rng.choice(["=", "=", "<>", "<", ">="])
    number = rng.choice([1, -2.5, 0, 0.002])
    return rng.choice(["", "", "NOT "]) + rng.choice(
        [
            f"{value} @> '{document(rng, 2, 3)}'",
            f"'{scalar}' <@ {value}",
            f"{value} {operator} '{scalar}'",
            f"{value} IN ('{scalar}', '1')",
            f"{value} ? 'a'",
            f"{value} {rng.choice(['?|', '?&'])} '{{b,é}}'",
            f"{value} IS NULL",
            f"{text} {operator} '{json.loads(scalar)}'",
            f"{text} IN ('a', '1000')",
            f"{text} LIKE '%0%'",
            f"CASE WHEN jsonb_typeof(d -> 'a') = 'number' THEN (d ->> 'a')::numeric {operator} {number} END",
        ]
    )


def answers(session, query):
    """The rows or the error's code, from the executor and then from the storage nodes."""
    for mode in ("off", "force"):
        try:
            yield sorted(run(session, f"SET aurora_parallel_query = {mode}", query), key=repr)
        except au.AuroraError as error:
            yield error.sqlstate


def is_pushed(session, test):
    plan = run(session, "SET aurora_parallel_query = force", f"EXPLAIN SELECT count(*) FROM docs WHERE {test}")
    return "aggregate" in str(plan).partition("Parallel query")[2]


@pytest.fixture
def session(query_db):
    with query_db.sql_session() as session:
        run(session, "DROP TABLE IF EXISTS docs", "CREATE TABLE docs (id bigint PRIMARY KEY, d jsonb, j json)")
        yield session


@pytest.mark.parametrize("write", ["insert_many", "load"])
def test_generated_filters(query_db, session, write):
    rng = Random(write)
    texts = [
        *(document(rng, 3) for _ in range(size(quick=500, full=5000))),
        None,
        json.dumps({"b": "x" * 40_000, "a": 1}),
    ]
    getattr(query_db, write)(query_db.table("docs"), pa.table({"id": range(len(texts)), "d": texts, "j": texts}))
    for test in (condition(rng) for _ in range(200)):
        expected, found = answers(session, f"SELECT id FROM docs WHERE {test}")
        assert found == expected, test
        assert is_pushed(session, test), test
    expected, found = answers(session, "SELECT d #>> '{}', j ->> 'a', count(*) FROM docs GROUP BY 1, 2")
    assert found == expected


def test_casts_accept_and_refuse_the_same_texts(session):
    tests = [f"(d ->> 0)::{cast}" for cast in ("int2 > 0", "int8 = 1", "float8 > 0.7", "numeric > 0.7", "bool")]
    texts = [
        " +1 ",
        "-32768",
        "32768",
        "9" * 20,
        "1.",
        ".5",
        ".",
        "",
        "1e2",
        "1e",
        "1e999",
        "1e-999",
        "0e5",
        "NaN",
        "-inf",
    ]
    for text in [*texts, "o", "OF", "tr", "yes!"]:
        run(session, "DELETE FROM docs", f"INSERT INTO docs VALUES (1, '{json.dumps([text])}')")
        for test in tests:
            expected, found = answers(session, f"SELECT id FROM docs WHERE {test}")
            assert found == expected, (text, test)
    assert all(is_pushed(session, test) for test in tests)
    # The executor tests the pattern, which must still protect the cast.
    assert list(answers(session, f"SELECT id FROM docs WHERE d ->> 0 ~ '^\\d+$' AND {tests[3]}")) == [[], []]
