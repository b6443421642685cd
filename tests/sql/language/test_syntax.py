"""The parser's limits, its corrections of precedence, and the statements that it refuses by name."""

import threading

import pytest

import aurora_engine as au

CHAINS = {
    "sum": lambda n: "SELECT 1" + " + 1" * n,
    "and": lambda n: "SELECT 1 = 1" + " AND 1 = 1" * n,
    "or": lambda n: "SELECT 1 = 1" + " OR (1 = 2 AND 2 BETWEEN 1 AND 3)" * n,
    "between": lambda n: "SELECT true" + " BETWEEN false AND true IS NULL" * (n // 2),
    "is": lambda n: "SELECT 1" + " IS NULL" * n,
    "isnull": lambda n: "SELECT 1" + " ISNULL" * n,
    "cast": lambda n: "SELECT 1" + "::int" * n,
    "array type": lambda n: "SELECT NULL::int" + "[]" * n,
    "union": lambda n: "SELECT 1, 2" + " UNION ALL SELECT 1, 2" * n,
    "check": lambda n: "CREATE TABLE t (a int CHECK (a = 0" + " OR a = 1" * n + "))",
    "default": lambda n: "CREATE TABLE t (a float8 DEFAULT random()" + " + 1" * n + ")",
}
NESTINGS = {
    "parentheses": lambda n: "SELECT " + "(" * n + "1" + ")" * n,
    "calls": lambda n: "SELECT " + "abs(" * n + "1" + ")" * n,
    "case": lambda n: "SELECT " + "CASE WHEN true THEN " * n + "1" + " END" * n,
    "subqueries": lambda n: "SELECT " + "(SELECT " * n + "1" + ")" * n,
    "from": lambda n: "SELECT * FROM " + "(SELECT * FROM " * n + "abs(1)" + ") t" * n,
    "not": lambda n: "SELECT " + "NOT " * n + "true",
    "signs": lambda n: "SELECT " + "- " * n + "1",
}


def outcome(db, statement):
    """The SQLSTATE of a statement, or "ok". It runs on a thread with a small stack."""
    found = []

    def run():
        try:
            db.sql(statement).to_text()
            found.append("ok")
        except au.AuroraError as error:
            found.append(error.sqlstate)

    before = threading.stack_size(1 << 20)
    try:
        (thread := threading.Thread(target=run)).start()
    finally:
        threading.stack_size(before)
    thread.join()
    return found[0]


@pytest.mark.parametrize("kind", CHAINS)
def test_a_chain_is_taken_up_to_the_limit(db, kind):
    assert outcome(db, CHAINS[kind](2_480)) == "ok"
    assert outcome(db, CHAINS[kind](2_520)) == "54001"


@pytest.mark.parametrize("kind", NESTINGS)
def test_nesting_is_taken_up_to_the_limit(db, kind):
    assert outcome(db, NESTINGS[kind](99)) == "ok"
    assert outcome(db, NESTINGS[kind](500)) == "54001"


@pytest.mark.parametrize(
    "statement",
    [
        pytest.param(CHAINS["sum"](200_000), id="sum"),
        pytest.param("SELECT 1 FROM t" + " JOIN t USING (a, b)" * 20_000, id="joins"),
        pytest.param("SELECT 1" + " + CASE WHEN true THEN 1 END" * 20_000, id="cases"),
        pytest.param("SELECT 1" + (" + 1" * 1_000 + " + t.and") * 100, id="keywords as names"),
        pytest.param("SELECT " + "(" * 90 + "1" + (" + 1" * 1_000 + ")") * 90, id="chains in chains"),
        pytest.param("SELECT " + "(" * 200_000, id="unclosed"),
        pytest.param("EXPLAIN " * 20_000 + "SELECT 1", id="explain"),
    ],
)
def test_a_statement_that_is_too_deep_is_refused(db, statement):
    assert outcome(db, statement) in ("54001", "42601" if statement.startswith("EXPLAIN") else None)


def test_lists_may_be_long(db):
    assert list(db.sql(f"SELECT 19999 IN ({', '.join(f'{n} + 0' for n in range(20_000))})")) == [(True,)]
    assert list(db.sql(f"SELECT count(*) FROM (VALUES {', '.join(['(-1)'] * 20_000)}) t")) == [(20_000,)]
    assert list(db.sql(f"SELECT CASE {' '.join(f'WHEN 4999 = {n} THEN {n}' for n in range(5_000))} END")) == [(4999,)]


def test_the_size_of_a_statement_is_limited(db):
    assert outcome(db, f"SELECT '{'x' * (16 << 20)}'") == "54000"


@pytest.mark.parametrize(
    ("expression", "value"),
    [
        ("-2 ^ 2", 4),
        ("'ab' ~ 'a' = true", True),
        ("true = 'ab' ~ 'a'", True),
        ("1 + NULL ISNULL", True),
        ("~1 + 1", -3),
    ],
)
def test_operators_bind_as_in_postgresql(db, expression, value):
    assert list(db.sql(f"SELECT {expression}")) == [(value,)]


@pytest.mark.parametrize(
    ("statement", "position"),
    [("SELECT 'é',\n FROM t", 14), ("SELECT (1", 10), ("BEGIN READ", 7)],
)
def test_a_syntax_error_has_its_position_in_characters(db, statement, position):
    with pytest.raises(au.exceptions.SqlError) as caught:
        db.sql_session().sql(statement)
    assert (caught.value.sqlstate, caught.value.position) == ("42601", position)


@pytest.mark.parametrize(
    ("statement", "name"),
    [
        ("CREATE RULE quiet AS ON DELETE TO t DO NOTHING", "CREATE RULE"),
    ],
)
def test_an_unsupported_statement_is_refused_by_name(db, statement, name):
    with pytest.raises(au.exceptions.SqlError, match=f"{name} is not supported") as caught:
        db.sql(statement)
    assert caught.value.sqlstate == "0A000"


def test_the_checks_of_domains_cannot_multiply_without_limit(db):
    db.sql("CREATE DOMAIN d0 AS int CHECK (VALUE > 0)")
    for level in (1, 2):
        casts = ", ".join([f"VALUE::d{level - 1}"] * 150)
        db.sql(f"CREATE DOMAIN d{level} AS int CHECK (coalesce({casts}) > 0)")
    assert outcome(db, "SELECT n::d1 FROM generate_series(1, 2) n") == "ok"
    assert outcome(db, "SELECT n::d2 FROM generate_series(1, 2) n") == "54001"


def test_a_jsonpath_is_stored_only_if_it_can_be_read_again(db):
    db.sql("CREATE TABLE t (path jsonpath)")
    db.sql(f"INSERT INTO t VALUES ('${' * $' * 4_900}')")
    assert outcome(db, f"INSERT INTO t VALUES ('${' * $' * 5_100}')") == "54001"
    assert db.sql("SELECT jsonb_path_exists('1', path) FROM t").to_list() == [(True,)]
