"""An expression has the same values in batches as by rows, whichever loop computes it."""

import pytest

import aurora_engine as au
from tests.mysql.servers import ask, serving
from tests.sql.execution.batch_tables import answer, assert_same_on_all_paths, filled_cluster, listed, plan_of

# Many rows with a value of their own, so that remembering results does not pay.
UNIQUE = "(SELECT n, n / 8.0 AS part, 'row ' || n AS label FROM generate_series(1, 2500) n OFFSET 0) u"


@pytest.fixture(scope="module")
def db():
    with filled_cluster() as db:
        yield db


@pytest.mark.parametrize(
    "value",
    [
        "(id - 300) % 7",
        "wide % -1 + id % nullif(k, 0)",
        "price % 7 + mod(id, 3)",
        "price::float8",
        "any_scale::float8 + huge::float8 + (wide / 1000.0)::float8",
        "(wide::numeric / 100)::numeric(19, 2)::float8",
        "(price * id)::int + (price * k)::numeric(9, 1)",
        "(id + k)::text || (day + id)::text",
        "abs(price - id) + round(ratio * k)::numeric",
        "greatest(k, price, any_scale)",
        "least(name, code::text, 'name 3')",
        "CASE WHEN price > 20 THEN 'high' WHEN k < 9 THEN name WHEN flag THEN NULL ELSE 'low' END",
        "CASE WHEN id > k * 9 THEN code END",
        "CASE id % 4 + k WHEN 3 THEN 'three' WHEN 14 THEN name END",
        "coalesce(name, code::text, 'none')",
        "nullif(id % 9, k + 1)",
        "name || '/' || folded",
        "name || name || id::text || code",
        "id % 60 IN (k, id / 9, 3)",
        "k NOT IN (id % 50, nullif(id % 3, 1))",
        "id + k NOT IN (8, 16, NULL)",
        "id + k IN (8, 16, 24)",
        "price < ALL (ARRAY[k, any_scale])",
        "k + id > ANY ('{}'::int[])",
        "'name 7' IN (name, folded COLLATE \"C\")",
        "k IS DISTINCT FROM nullif(id % 60, 5)",
        "name IS NOT DISTINCT FROM nullif(name, 'name 3')",
        "ratio >= CASE id % 4 WHEN 0 THEN 'NaN'::float8 WHEN 1 THEN 0 ELSE k END",
        "any_scale::float8 = CASE WHEN flag THEN 'NaN' ELSE ratio END",
        "(k, name) IN (SELECT k, name FROM small)",
    ],
)
def test_values(db, value):
    assert_same_on_all_paths(db, f"SELECT * FROM (SELECT id, {value} AS v FROM facts OFFSET 0) t")
    groups = f"SELECT {value}, count(*) FROM facts GROUP BY 1"
    settings = {"parallel_query": "off"}
    by_rows = answer(db, groups, batch_execution="off", **settings)
    assert answer(db, groups, batch_execution="force", **settings) == by_rows is not None


@pytest.mark.parametrize("value", ["round(part / 3)", "label LIKE '%1_'", "upper(label) || '.'", "abs(-n % 5)"])
def test_a_column_whose_values_do_not_repeat(db, value):
    query = listed(f"SELECT {value} FROM {UNIQUE}")
    rows = answer(db, query, batch_execution="force", query_memory="1MB")
    assert rows == answer(db, query, batch_execution="off") is not None


@pytest.mark.parametrize("value", ["id % (k - 7)", "(wide + id)::int", "(price * id)::numeric(4, 1)", "ln(k - id)"])
def test_errors(db, value):
    assert answer(db, f"SELECT max({value}) FROM facts", batch_execution="force", parallel_query="off") is None


@pytest.mark.parametrize(
    "key",
    [
        "CASE WHEN n % 18 > 0 THEN repeat('x', n % 16) END",
        "repeat('x', n % 18)",
        "repeat('é', n % 7) || n % 9",
        "(n % 256)::text",
        "(n % 257)::text",
        "(repeat(' ', n % 3) || n % 5)::char(6)",
    ],
)
def test_short_texts_keep_their_groups(db, key):
    rows = f"(SELECT n, {key} AS k FROM generate_series(1, 900) n OFFSET 0) t"
    query = f"SELECT k, count(*), sum(n) FROM {rows} GROUP BY k"
    assert answer(db, query, batch_execution="force") == answer(db, query, batch_execution="off") is not None


def test_long_concatenations_shrink_the_batches(db):
    texts = "(SELECT n, repeat('x', 300) || n AS body FROM generate_series(1, 500) n OFFSET 0) t"
    query = f"SELECT count(*), md5(max(body || body || body)), min(length(body || body || body || body)) FROM {texts}"
    rows = answer(db, query, batch_execution="force", query_memory="512kB")
    assert rows == answer(db, query, batch_execution="off") is not None


def test_a_quotient_with_more_than_64_bits_compares_exactly(db):
    quotient = "(1000000::numeric / 3 * 1.5000)"
    tests = f"{quotient} < 500000, {quotient} > 499999.999999, {quotient} < 1e30, -{quotient} < -499999.9"
    assert answer(db, f"SELECT {tests}, {quotient} = {quotient} * 1.0") == ["(t,t,t,t,t)"]


@pytest.mark.parametrize(
    ("keys", "is_pushed"),
    [("id % 10", True), ("flag, name", True), ("k, day", False), ("CASE WHEN k > 9 THEN 'a' ELSE 'b' END", False)],
)
def test_groups_are_pushed_down_if_the_nodes_need_not_build_their_keys(db, keys, is_pushed):
    db.sql("CREATE TABLE IF NOT EXISTS more AS SELECT id, k, flag, name, day FROM medium, generate_series(1, 12)")
    db.sql("ANALYZE more")
    query = f"SELECT {keys}, count(*) FROM more GROUP BY {keys}"
    assert ("scan and aggregate" in plan_of(db, query, parallel_query="on")) == is_pushed
    assert "scan and aggregate" in plan_of(db, query, parallel_query="force")
    assert sorted(answer(db, query, parallel_query="on")) == sorted(answer(db, query, parallel_query="force"))


def test_a_function_of_huge_numbers(db):
    query = "SELECT sum(sign(round(n::numeric + n % 7, 16000))) FROM generate_series(1, 600) n"
    assert answer(db, query, batch_execution="force", query_memory="2MB") == ["(600)"]


def test_a_mysql_statement_has_the_warnings_of_the_row_path():
    with au.open(memory=True) as db, serving(db) as server, server.connect() as connection:
        db.sql("CREATE TABLE t AS SELECT n AS id, n % 7 AS k, 'x' || n AS word FROM generate_series(1, 3000) n")
        found = []
        for mode in ("off", "force"):
            ask(connection, f"SET aurora_batch_execution = '{mode}'")
            ask(connection, "SELECT sum(greatest(id / (k - k), word + id)) FROM t")
            found.append((ask(connection, "SHOW WARNINGS"), ask(connection, "SHOW COUNT(*) WARNINGS")))
    assert found[0] == found[1]
    assert {code for _, code, _ in found[0][0]} == {1292, 1365}
