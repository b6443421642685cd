"""Keys on text that ignores case, and on prefixes, change no answer."""

import contextlib
import json
from collections.abc import Iterator

import pytest

import aurora_engine as au
from tests.mysql import answers, servers
from tests.mysql.test_generated import asking
from tests.sql import access_generator
from tests.sql.generator import Statement
from tests.sql.language import test_generated
from tests.sql.planning.test_access_paths import rows_read
from tests.support import count

COLLATIONS = ["0900_ai_ci", "unicode_520_ci", "0900_bin", "general_ci", "bin", "0900_as_cs"]
# Equal texts of different lengths, and scripts in which two characters share a weight.
TEXTS = [
    "'a '",
    "'a  b'",
    "'a\\t'",
    "'ß'",
    "'ss'",
    "'ssa'",
    "'ßa'",
    "'aßc'",
    "'assc'",
    "'á'",
    "'เก'",
    "'aเก'",
    "'aเกา'",
    "'й'",
    "'иa'",
    "'王a'",
]


class MySqlStatements(access_generator.PostgresStatements):
    setup = ()
    columns = (
        "id int, a int NOT NULL, b bigint, n decimal(6, 2), s varchar(300) COLLATE {}, "
        "e enum('new', 'busy', 'done'), f bool, ts datetime, d date NOT NULL"
    )
    indexes = (
        *("(a)", "(b DESC)", "(a, b)", "(b, a)", "(s)", "(a, s DESC)", "(s(1))", "(s(2))", "(s(2), a)", "(a, s(2))"),
        *("(s(3) DESC)", "(n)", "(e)", "(f, a)", "(ts)", "(d)", "((a + b))"),
    )
    computed = (("a + b", "b"),)
    directions = ("", " DESC")
    same = "<=>"
    matches = "REGEXP"
    values = access_generator.VALUES | {"s": access_generator.TEXTS + TEXTS}
    patterns = (*access_generator.PATTERNS, "'ss%'", "'ß%'", "'á%'", "'เ%'", "'aเ%'", "'aเก%'", "'и%'", "'王%'")
    odd_values = (("a", "5000000000"), ("a", "1.5"), ("a", "'2'"), ("d", "'2020-10-25 12:00'"))

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.columns = self.columns.format(f"utf8mb4_{COLLATIONS[seed % len(COLLATIONS)]}")

    def keys(self, table: str) -> list[str]:
        """Only a page is ordered by text, because a group may show any of its equal texts."""
        return [key for key in super().keys(table) if not key.endswith(".s")] or [f"{table}.a"]

    def page(self) -> str:
        return f"SELECT t.id FROM t{self.where('t')}{self.order([self.subject('t')[0], 't.id'])}"

    def union(self) -> str:
        return f"SELECT id FROM t WHERE s = {self.value('s')} UNION ALL SELECT id FROM u WHERE s = {self.value('s')}"

    def prepared(self) -> Iterator[Statement]:
        test = self.chance.choice(["s = ?", "s LIKE concat(?, '%')", "s IN (?, 'ab')"])
        yield Statement(f'PREPARE p FROM "SELECT id FROM t WHERE {test}"')
        for _ in range(4):
            yield Statement(f"SET @v = {self.value('s')}")
            yield Statement("EXECUTE p USING @v", is_query=True)


@pytest.mark.parametrize("seed", range(int(count(quick=3, full=30))))
def test_access_paths_change_no_answer(seed):
    with contextlib.ExitStack() as stack:
        engines = {}
        for mode in ("off", "on", "force"):
            server = stack.enter_context(servers.serving(stack.enter_context(au.open(memory=True))))
            connection = stack.enter_context(answers.fresh_session(server))
            connection.query(f"SET aurora_access_paths = '{mode}'")
            engines[f"access paths {mode}"] = asking(connection)
        test_generated.compare(engines, MySqlStatements(seed).script(60), [])


def test_an_equality_in_a_collation_needs_only_the_index(served):
    query = "SELECT id FROM t WHERE status = 'OPEN' AND day <> 2 ORDER BY day"
    with served.connect() as connection:
        connection.query("SET aurora_access_paths = 'force'")
        connection.query("CREATE TABLE t (id int PRIMARY KEY, status varchar(9), day int, KEY (status, day))")
        connection.query("INSERT INTO t VALUES (1, 'open', 3), (2, 'Open', 1), (3, 'opened', 1), (4, 'open', 2)")
        assert "Index Only Scan" in str(servers.ask(connection, f"EXPLAIN FORMAT=TREE {query}"))
        assert servers.ask(connection, query) == [(2,), (1,)]
        assert servers.ask(connection, "SELECT id FROM t WHERE status = 'open' AND status = 'opened'") == []
        assert servers.ask(connection, "SELECT status FROM t WHERE status = 'open' AND day = 1") == [("Open",)]
        connection.begin()
        connection.query("UPDATE t SET status = 'done' WHERE status = 'open' AND day = 1")
        assert servers.ask(connection, query) == [(1,)]


def test_a_join_looks_a_decimal_up_in_an_auto_increment_key(served):
    query = "SELECT parent.id FROM child JOIN parent ON parent.id = child.{} WHERE child.id = {}"
    with served.connect() as connection:
        connection.query("CREATE TABLE parent (id bigint unsigned AUTO_INCREMENT PRIMARY KEY)")
        connection.query("INSERT INTO parent VALUES " + ", ".join(["()"] * 500))
        connection.query("CREATE TABLE child (id int PRIMARY KEY, wide bigint unsigned, exact decimal(3, 1))")
        connection.query("INSERT INTO child VALUES (1, 7, 7), (2, 18446744073709551615, 7.5)")
        for column in ("wide", "exact"):
            assert "Key Lookup on parent" in str(
                servers.ask(connection, "EXPLAIN FORMAT=TREE " + query.format(column, 1))
            )
            assert [servers.ask(connection, query.format(column, key)) for key in (1, 2)] == [[(7,)], []]


def test_distinct_texts_are_sorted_after_their_duplicates_are_gone(served):
    query = "SELECT DISTINCT name FROM t ORDER BY name DESC"
    with served.connect() as connection:
        connection.query("CREATE TABLE t (id int PRIMARY KEY, name varchar(9))")
        connection.query("INSERT INTO t VALUES (1, 'b'), (2, 'Á'), (3, 'B'), (4, NULL), (5, 'a'), (6, 'c'), (7, NULL)")
        assert servers.ask(connection, query) == [("c",), ("b",), ("Á",), (None,)]
        assert servers.ask(connection, f"{query} LIMIT 1, 2") == [("b",), ("Á",)]
        plan = str(servers.ask(connection, f"EXPLAIN FORMAT=TREE {query}"))
        assert plan.index("Sort") < plan.index("Unique")
        assert plan.count("collation_key") == 1
        connection.query("CREATE INDEX by_name ON t (name)")
        connection.query("SET aurora_access_paths = 'force'")
        assert "Sort" not in str(servers.ask(connection, f"EXPLAIN FORMAT=TREE {query} LIMIT 2"))


@pytest.mark.parametrize("direction", ["ASC", "DESC"])
def test_a_range_of_an_unsigned_key_has_exact_ends(served, direction):
    numbers = [0, 1, 127, 128, 254, 255]
    with served.connect() as connection:
        connection.query(f"CREATE TABLE t (id tinyint unsigned, copy int, PRIMARY KEY (id {direction}))")
        connection.query("INSERT INTO t VALUES " + ", ".join(f"({n}, {n})" for n in numbers))
        for low, high in [(-1, 0), (0, 128), (127, 255), (254, 256), (255, 2**40), (-(2**40), 2**40)]:
            found = servers.ask(connection, f"SELECT copy FROM t WHERE id > {low} AND id <= {high} ORDER BY copy")
            assert found == [(n,) for n in numbers if low < n <= high]


@pytest.fixture(scope="module")
def shop() -> Iterator[au.SqlSession]:
    with au.open(memory=True) as db, db.sql_session(dialect="mysql") as session:
        session.sql("CREATE TABLE buyer (id int PRIMARY KEY, mail varchar(20) NOT NULL UNIQUE, age int, KEY (age))")
        session.sql("CREATE TABLE line (sale bigint, place smallint, buyer int, PRIMARY KEY (sale, place))")
        db.sql("INSERT INTO buyer SELECT n, 'm' || n, n % 90 FROM generate_series(1, 3000) n")
        db.sql("INSERT INTO line SELECT n / 2, n % 2, n % 3000 + 1 FROM generate_series(2, 6001) n")
        yield session


def explained(session: au.SqlSession, statement: str, columns: str) -> list[tuple]:
    result = session.sql(f"EXPLAIN {statement}")
    return [tuple(row[result.columns.index(name)] for name in columns.split()) for row in result.to_list()]


CHUNK = "(sale > 1000 OR sale = 1000 AND place >= 1) AND (sale < 1100 OR sale = 1100 AND place <= 0)"


@pytest.mark.parametrize(
    ("statement", "expected"),
    [
        ("SELECT * FROM line", ("ALL", None, None)),
        ("SELECT * FROM line WHERE sale = 5", ("ref", "PRIMARY", "8")),
        ("SELECT * FROM line WHERE sale = 5 AND place >= 1", ("range", "PRIMARY", "10")),
        ("SELECT * FROM line ORDER BY sale, place LIMIT 9, 1", ("index", "PRIMARY", "10")),
        ("SELECT * FROM buyer WHERE mail = 'M7'", ("const", "mail", "82")),
        ("SELECT * FROM buyer WHERE age = 7", ("ref", "age", "5")),
        ("SELECT * FROM buyer WHERE age >= 0", ("ALL", None, None)),
        ("SELECT * FROM buyer FORCE INDEX (AGE) WHERE age >= 0", ("range", "age", "5")),
        ("SELECT * FROM buyer b FORCE KEY (mail) WHERE mail >= 'm' AND age = 7", ("range", "mail", "82")),
        ("SELECT * FROM buyer FORCE INDEX (mail) WHERE id + 1 = 7", ("ALL", None, None)),
        ("UPDATE buyer FORCE INDEX (age) SET mail = id WHERE age >= 0", ("range", "age", "5")),
        (f"SELECT * FROM line FORCE INDEX (PRIMARY) WHERE {CHUNK} LOCK IN SHARE MODE", ("range", "PRIMARY", "10")),
    ],
)
def test_explain_names_the_key_and_its_searched_bytes(shop, statement, expected):
    assert explained(shop, statement, "type key key_len") == [expected]


def test_explain_has_a_row_for_each_table_of_each_query_block(shop):
    joined = "SELECT * FROM line l JOIN buyer b ON b.id = l.buyer WHERE sale = 5"
    assert explained(shop, joined, "table type ref") == [("l", "ref", "const"), ("b", "eq_ref", "aurora.l.buyer")]
    nested = "SELECT (SELECT max(place) FROM line WHERE sale = b.id) FROM buyer b UNION ALL SELECT age FROM buyer"
    blocks = [("PRIMARY", "b"), ("UNION", "buyer"), ("DEPENDENT SUBQUERY", "line")]
    assert explained(shop, nested, "select_type table") == blocks
    copy = "REPLACE INTO line SELECT id, 0, id FROM buyer"
    assert explained(shop, copy, "select_type table") == [("REPLACE", "line"), ("SIMPLE", "buyer")]
    [(rows, percent, notes)] = explained(
        shop, "SELECT * FROM line WHERE buyer < 1500 ORDER BY buyer", "rows filtered Extra"
    )
    assert (rows, percent) == pytest.approx((6000, 50), rel=0.2)
    assert notes == "Using where; Using filesort"


@pytest.mark.parametrize("hint", ["", "FORCE INDEX (PRIMARY)"])
def test_a_chunk_of_a_composite_key_is_read_between_both_its_ends(shop, hint):
    query = f"SELECT sale, place FROM line {hint} WHERE {CHUNK}"
    assert sorted(shop.sql(query).to_list()) == [(n // 2, n % 2) for n in range(2001, 2201)]
    [[plan]] = shop.sql(f"EXPLAIN ANALYZE FORMAT=JSON {query}").to_text()
    assert rows_read(json.loads(plan)[0]["Plan"]) <= 202
