"""MySQL's dialect where recorded answers cannot reach: the Python API, plans, concurrency and hostile statements."""

import asyncio
import datetime as dt
import itertools
import re
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import pymysql
import pytest

import aurora_engine as au
from tests.mysql import answers
from tests.mysql.servers import ask
from tests.sql import case_files
from tests.support import size


def mysql(db, text, *params):
    return db.sql(text, params, dialect="mysql")


def rows(db, text, *params):
    return [tuple(row.values()) for row in mysql(db, text, *params).to_dicts()]


def test_one_text_has_the_meaning_of_its_dialect(db):
    text = "SELECT 7 / 2 AS x"
    for _ in range(2):
        assert db.sql(text).to_dicts() == db.sql(text, dialect="postgresql").to_dicts() == [{"x": 3}]
        assert db.sql(text, dialect="mysql").to_dicts() == [{"x": Decimal("3.5000")}]
    with pytest.raises(au.exceptions.InvalidOption, match="dialect"):
        db.sql(text, dialect="oracle")


def test_transactions_and_asyncio_take_a_dialect(db):
    mysql(db, "CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, name varchar(9))")
    with db.transaction() as tx:
        assert tx.sql("INSERT t SET `name` = ?", ["a"], dialect="mysql").rowcount == 1

    async def main():
        async with db.aio.transaction() as tx:
            await tx.sql('INSERT t (name) VALUE ("b")', dialect="mysql")
        return await db.aio.sql("SELECT id FROM t WHERE name = ?", ["B"], dialect="mysql")

    assert asyncio.run(main()).to_dicts() == [{"id": 2}]


def test_parameters_and_results_are_python_values(db):
    moment = dt.datetime(2024, 2, 9, 10, 20, 30, 5)
    values = (1, 2**64, Decimal("1.50"), 0.5, "a'?", b"\xff", moment.date(), moment, dt.timedelta(hours=30), None)
    assert rows(db, "SELECT " + ", ".join(f"? AS c{n}" for n in range(len(values))), *values) == [values]
    assert rows(db, "SELECT ? / 3 AS a, ? + 1 AS b LIMIT ?", Decimal("1.0"), "2", "1") == [(Decimal("0.33333"), 3.0)]


def test_a_table_of_the_other_dialect_keeps_its_types_and_its_order(db):
    db.sql("CREATE TABLE t (k text PRIMARY KEY, flag boolean, id uuid, at timestamptz DEFAULT now(), n numeric)")
    mysql(db, "INSERT t (k, flag, id, n) VALUES ('a', 1, ?, 1.25), ('A', FALSE, NULL, 1 / 8)", "0" * 32)
    assert db.sql("SELECT n FROM t WHERE flag AND at <= now()").to_dicts() == [{"n": Decimal("1.25")}]
    expected = [("A", 1, None, Decimal("0.1250")), ("a", 2, 36, Decimal("1.25"))]
    assert rows(db, "SELECT k, flag + 1, length(id), n FROM t ORDER BY k") == expected
    assert rows(db, "SELECT k FROM t WHERE k = 'a' AND flag = 1") == [("a",)]


@pytest.mark.parametrize(
    ("statement", "params", "method"),
    [
        ("SELECT c FROM t WHERE id = ?", [1], "Key Lookup"),
        ("SELECT c FROM t WHERE id = ?", ["1"], "Key Lookup"),
        ("SELECT c FROM t WHERE id IN ('1', '2')", [], "Key Lookup"),
        ("SELECT SUM(k) FROM t WHERE id BETWEEN ? AND ?", [1, 9], "Index Scan using t_pkey"),
        ("SELECT DISTINCT c FROM t WHERE id BETWEEN 1 AND 9 ORDER BY c", [], "Index Scan using t_pkey"),
        ("UPDATE t SET k = k + 1 WHERE id = ?", [1], "Key Lookup"),
        ("DELETE FROM t WHERE k = ?", [1], "using .*by_k"),
        ("SELECT id FROM t WHERE c = ?", ["X"], "using .*by_c"),
        ("SELECT id FROM t WHERE c IN ('X', 'y')", [], "using .*by_c"),
        ("SELECT id FROM t WHERE c > ? AND c < ?", ["x1", "X2"], "using .*by_c"),
        ("SELECT id FROM t ORDER BY c DESC LIMIT 1", [], "Backward using .*by_c"),
        ("SELECT b.id FROM t a JOIN t b ON b.c = a.c WHERE a.id = 1", [], "using .*by_c"),
        ("SELECT id FROM t WHERE d = ?", ["2024-01-01"], "using .*by_d"),
    ],
)
def test_conditions_use_keys_and_indexes(indexed, statement, params, method):
    plan = "\n".join(line for (line,) in rows(indexed, f"EXPLAIN FORMAT=TREE {statement}", *params))
    assert re.search(method, plan), plan
    assert "Seq Scan" not in plan


@pytest.fixture(scope="module")
def indexed():
    with au.open(memory=True) as db:
        mysql(
            db,
            "CREATE TABLE t (id int PRIMARY KEY, k int, c char(9), d date, KEY by_k (k), KEY by_c (c), KEY by_d (d))",
        )
        db.sql("INSERT INTO t SELECT n, n, 'x' || n, date '2020-01-01' + n FROM generate_series(1, 2000) n")
        yield db


def test_concurrent_upserts_and_claims_lose_nothing(served):
    workers, rounds = 4, 25
    with served.connect() as setup:
        ask(setup, "CREATE TABLE counts (id int AUTO_INCREMENT PRIMARY KEY, name varchar(9) UNIQUE, n int)")
        ask(setup, "CREATE TABLE jobs (id int PRIMARY KEY, owner int)")
        ask(setup, "INSERT jobs (id) VALUES " + ", ".join(f"({n})" for n in range(workers * rounds)))

        def work(worker):
            with served.connect() as connection, connection.cursor() as cursor:
                for number in range(rounds):
                    name = f"{'kK'[worker % 2]}{number}"
                    cursor.execute("INSERT counts (name, n) VALUES (%s, 1) ON DUPLICATE KEY UPDATE n = n + 1", [name])
                    assert cursor.execute(
                        "UPDATE jobs SET owner = %s WHERE owner IS NULL ORDER BY id LIMIT 1", [worker]
                    )

        with ThreadPoolExecutor(workers) as pool:
            list(pool.map(work, range(workers)))
        assert ask(setup, "SELECT n, COUNT(*) FROM counts GROUP BY n") == [(workers, rounds)]
        assert ask(setup, "SELECT COUNT(*) FROM jobs GROUP BY owner") == [(rounds,)] * workers


def test_a_client_can_ask_for_the_found_rows(served):
    with served.connect(client_flag=pymysql.constants.CLIENT.FOUND_ROWS) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE t (id int PRIMARY KEY, n int)")
        cursor.execute("INSERT t VALUES (1, 1), (2, 2)")
        assert cursor.execute("UPDATE t SET n = 2") == 2
        assert cursor.execute("INSERT t VALUES (1, 2) ON DUPLICATE KEY UPDATE n = 2") == 1


def test_a_forgiven_fault_leaves_a_warning(served):
    with served.connect() as connection:
        ask(connection, "SELECT 1 / 0, 'x' + 1")
        assert sorted(row[1] for row in connection.show_warnings()) == [1292, 1365]


@pytest.mark.parametrize(
    "statement",
    [
        "SELECT WEIGHT_STRING('a')",
        "SELECT JSON_SEARCH('1', 'one', 'a' COLLATE utf8mb4_general_ci)",
        "SELECT CONVERT('é' USING latin2)",
    ],
)
def test_what_is_missing_is_refused(db, statement):
    with pytest.raises(au.SqlError) as caught:
        mysql(db, statement)
    assert caught.value.sqlstate == "0A000"


def nested(form: str, depth: int) -> str:
    text = "1"
    for _ in range(depth):
        text = form.format(text)
    return f"SELECT {text}"


@pytest.mark.parametrize(
    "statement",
    [
        nested("BINARY {}", 5000),
        nested("{} MOD 2", 5000),
        nested("CASE WHEN end THEN {} END", 5000),
        nested("(SELECT AVG({}))", 40),
        nested("(SELECT {} AS a HAVING a AND a)", 40),
    ],
    ids=["prefixes", "chain", "cases", "aggregates", "aliases"],
)
def test_a_statement_that_would_grow_too_deep_or_too_large_is_refused(db, statement):
    with pytest.raises(au.SqlError) as caught:
        mysql(db, statement)
    assert caught.value.sqlstate == "54001"


AWKWARD = [
    *("NULL", "''", "'é😀%'", "x'ff'", "-9223372036854775808", "18446744073709551615", "1e308", "-0.5", "TRUE"),
    *("'9999-12-31 23:59:59.9999999'", "DATE '0001-01-01'", "TIME '-838:59:59'", "JSON_ARRAY(1)", "'$[0]'", "(1, 2)"),
]


def test_no_function_fails_internally_on_awkward_arguments(db):
    text = " ".join(
        path.read_text(encoding="utf-8") for path in case_files.paths(answers.CASES) if "query_" in path.name
    )
    forms = [
        f"{name}({', '.join(['{}'] * count)})"
        for name in set(re.findall(r"\b([A-Z_\d]+)\(", text))
        for count in (1, 2, 3)
    ]
    forms += [f"{{}} {operator} {{}}" for operator in ("+", "/", "DIV", "%", "<<", "<", "<=>", "LIKE")]
    forms += [f"{{}} - INTERVAL {{}} {unit}" for unit in ("SECOND", "YEAR", "DAY_MICROSECOND")]
    forms += [f"CAST({{}} AS {kind})" for kind in ("UNSIGNED", "DECIMAL(65, 30)", "FLOAT", "TIME(6)", "YEAR", "JSON")]
    assert len(forms) > 400
    tries = size(quick=2, full=30)
    for form in forms:
        all_arguments = list(itertools.product(AWKWARD, repeat=form.count("{}")))
        for arguments in all_arguments[:: len(all_arguments) // tries | 1]:
            failure = None
            try:
                mysql(db, f"SELECT {form.format(*arguments)}").to_text()
            except au.AuroraError as error:
                failure = error
            assert getattr(failure, "sqlstate", None) not in ("XX000", "42846"), f"{form.format(*arguments)}: {failure}"


def test_a_long_chain_of_assignments_is_refused(served):
    with served.connect() as connection, connection.cursor() as cursor:
        with pytest.raises(pymysql.MySQLError):
            cursor.execute("select " + "@a := " * 20_000 + "1")
        cursor.execute("select @a := @b := 1")
        assert cursor.fetchall() == ((1,),)
