"""The batch pipeline gives the rows of the row operators, on any number of threads and within any memory limit."""

import random
import re
from itertools import pairwise

import pytest

import aurora_engine as au
from tests.sql.execution.batch_tables import (
    FACTS,
    KEY_GROUPS,
    SEEDS,
    answer,
    assert_same_on_all_paths,
    filled_cluster,
    listed,
    plan_of,
    session_of,
)

NUMBERS = [
    "{a}.id",
    "{a}.k",
    "{a}.wide",
    "{a}.price",
    "{a}.any_scale",
    "{a}.huge",
    "{a}.k * {b}.id - 3",
    "{a}.id / 7",
    "{a}.price * (1 - {b}.price)",
    "{a}.price / 3",
    "{a}.wide * {b}.price + {a}.any_scale",
    "{a}.huge * {b}.huge",
    "coalesce({a}.price, {b}.k, 0)",
    "CASE WHEN {a}.k <> 0 THEN {b}.id / {a}.k END",
    "CASE WHEN {a}.flag THEN {b}.price WHEN {a}.k > 30 THEN 1 ELSE 0.125 END",
    "extract(month FROM {a}.day)",
    "length({a}.name || {b}.code)",
]
OTHERS = ["{a}.name", "{a}.code", "{a}.day", "{a}.stamp", "upper({a}.name)", "{a}.ratio * {b}.k", "{a}.ratio"]
CONDITIONS = [
    "{a}.id < {b}.id",
    "{a}.k <> {b}.k",
    "{a}.price >= {b}.any_scale",
    "{a}.huge < {b}.price",
    "{a}.ratio <= {b}.ratio",
    "{a}.name > {b}.name",
    "{a}.code <= {b}.code",
    "({a}.day < {b}.day OR {a}.code = '7')",
    "({a}.flag OR NOT {b}.flag AND {a}.k IS NULL)",
    "({a}.k IN (1, 2, 3, 14, 21) OR {b}.name LIKE '%1_')",
    "({a}.k = 0 OR {b}.id / {a}.k > 2)",
    "({a}.k NOT IN (SELECT k FROM small WHERE id < 9 AND k > 0) OR {b}.flag)",
    "{a}.price + {b}.price > (SELECT avg(price) FROM small)",
]
JOINS = ["JOIN", "LEFT JOIN", "FULL JOIN", "EXISTS", "NOT EXISTS"]
RIGHT_SIDES = [
    "small",
    "medium",
    "medium",
    "(SELECT * FROM medium WHERE id % 3 = 0)",
    "(SELECT * FROM small WHERE id < 0)",
    "(SELECT * FROM small UNION ALL SELECT * FROM medium WHERE k > 40)",
    "shared",
]
CALLS = ["count(*)", "count({n})", "sum({n})", "avg({n})", "min({n})", "max({v})", "count(DISTINCT {v})"]
CALLS += ["sum(DISTINCT {n}::int8)"]
# The results of these depend on the order of the rows.
ORDERED_CALLS = ["sum({a}.ratio)", "md5(string_agg({a}.code, ''))"]
WINDOW_CALLS = [
    *("row_number()", "rank()", "dense_rank()", "percent_rank()", "cume_dist()", "ntile(4)", "lag(name)"),
    *("lead(price, 2, any_scale)", "lag(code, -3, 'none')", "first_value(day)", "last_value(id)", "nth_value(huge, 2)"),
    *("count(*)", "count(name) FILTER (WHERE flag)", "sum(k)", "sum(wide)", "avg(price) FILTER (WHERE k > 9)"),
    *("sum(any_scale)", "min(day)", "max(ratio)", "bool_or(flag)"),
]
FRAMES = [
    "",
    "ROWS 2 PRECEDING",
    "ROWS BETWEEN 1 FOLLOWING AND 3 FOLLOWING",
    "ROWS BETWEEN 1 PRECEDING AND 3 PRECEDING",
    "ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING",
    "RANGE BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING",
    "RANGE CURRENT ROW",
    "GROUPS BETWEEN 2 PRECEDING AND 1 FOLLOWING",
    "ROWS 2 PRECEDING EXCLUDE TIES",
]


class Generator:
    """Writes one query over a chain of joins."""

    def __init__(self, rng: random.Random, *, may_rely_on_order: bool) -> None:
        self.rng, self.may_rely_on_order, self.tables = rng, may_rely_on_order, ["t0"]

    def pick(self, texts: list[str]) -> str:
        return self.rng.choice(texts).format(a=self.rng.choice(self.tables), b=self.rng.choice(self.tables))

    def value(self) -> str:
        values = NUMBERS + OTHERS
        # Which of two equal values stands for a group depends on the order.
        return self.pick(values if self.may_rely_on_order else [of for of in values if is_canonical(of)])

    def join_condition(self, right: str) -> str:
        rng, left = self.rng, self.rng.choice(self.tables)
        groups = rng.sample(KEY_GROUPS, rng.choice([1, 1, 2]))
        parts = [f"{left}.{rng.choice(group)} = {right}.{rng.choice(group)}" for group in groups]
        parts += [of.format(a=left, b=right) for of in rng.sample(CONDITIONS, rng.choice([0, 0, 1, 2]))]
        return " AND ".join(parts)

    def source(self) -> str:
        joins, conditions = "facts t0", ["true"]
        for number in range(1, self.rng.choice([2, 2, 3])):
            kind, side = self.rng.choice(JOINS), self.rng.choice(RIGHT_SIDES)
            condition = self.join_condition(f"t{number}")
            if kind.endswith("JOIN"):
                joins += f" {kind} {side} t{number} ON {condition}"
                self.tables.append(f"t{number}")
            else:
                conditions.append(f"{kind} (SELECT FROM {side} t{number} WHERE {condition})")
        conditions += [self.pick(CONDITIONS) for _ in range(self.rng.choice([0, 0, 1]))]
        return f"{joins} WHERE {' AND '.join(conditions)}"

    def call(self) -> str:
        if self.may_rely_on_order and self.rng.random() < 0.2:
            return self.pick(ORDERED_CALLS)
        numbers = NUMBERS if self.may_rely_on_order else [of for of in NUMBERS if is_canonical(of)]
        call = self.rng.choice(CALLS).format(n=f"({self.pick(numbers)})", v=self.value())
        return f"{call} FILTER (WHERE {self.pick(CONDITIONS)})" if self.rng.random() < 0.2 else call

    def query(self) -> str:
        source = self.source()
        first, second, calls = self.value(), self.value(), ", ".join(self.call() for _ in range(3))
        select = self.rng.choice(
            [
                f"SELECT {first}, {second} FROM {source}",
                f"SELECT DISTINCT {first} FROM {source}",
                f"SELECT {first}, {second} FROM {source} ORDER BY 1 DESC, 2 LIMIT 70",
                f"SELECT {first}, rank() OVER (ORDER BY {second}) FROM {source}",
                f"SELECT {calls} FROM {source}",
                f"SELECT {first}, {calls} FROM {source} GROUP BY 1",
                f"SELECT {first}, {second}, {calls} FROM {source} GROUP BY 1, 2",
                f"SELECT t0.k, t0.name, grouping(t0.k), {calls} FROM {source} GROUP BY CUBE (t0.k, t0.name)",
            ]
        )
        return f"WITH shared AS MATERIALIZED (SELECT * FROM medium WHERE k < 50) {select}"


def is_canonical(value: str) -> bool:
    return not re.search(r"any_scale|ratio|coalesce|0\.125", value)


@pytest.fixture(scope="module")
def db():
    with filled_cluster() as db:
        yield db


@pytest.mark.parametrize("seed", range(SEEDS))
def test_generated_queries_give_the_same_rows_in_the_same_order(db, seed):
    rng, answered = random.Random(seed), 0
    for _ in range(8):
        query = Generator(rng, may_rely_on_order=True).query()
        scans = {"parallel_query": rng.choice(["force", "force", "off"])}
        # The storage nodes give their groups in any order.
        if "group by:" in plan_of(db, f"SELECT q::text FROM ({query}) q", "ANALYZE OFF"):
            scans = {"parallel_query": "off"}
        expected = answer(db, query, batch_execution="off", **scans)
        serial = answer(db, query, batch_execution="force", query_threads=1, **scans)
        assert answer(db, query, batch_execution="force", query_threads=rng.choice([2, 5]), **scans) == serial, query
        if "CUBE" in query and expected and serial:
            expected, serial = sorted(expected), sorted(serial)
        assert serial == expected, query
        answered += bool(expected)
    assert answered


@pytest.mark.parametrize("seed", range(SEEDS))
def test_generated_queries_give_the_same_rows_in_little_memory(db, seed):
    rng, answered = random.Random(-1 - seed), 0
    for _ in range(5):
        query = Generator(rng, may_rely_on_order=False).query()
        if (expected := answer(db, query, batch_execution="off")) is not None:
            memory, threads = rng.choice(["96kB", "256kB"]), rng.choice([1, 3])
            rows = answer(db, query, batch_execution="force", query_memory=memory, query_threads=threads)
            assert sorted(rows) == sorted(expected), query
            answered += bool(expected)
    assert answered


@pytest.mark.parametrize("seed", range(SEEDS))
def test_generated_windows_give_the_same_rows_in_the_same_order(db, seed):
    rng, columns = random.Random(seed), sorted({"flag", "id % 3"}.union(*KEY_GROUPS))
    for frame in FRAMES:
        partition = ", ".join(rng.sample(columns, rng.choice([0, 1, 1, 2])))
        directions = ["", "", "DESC", "NULLS FIRST", "DESC NULLS LAST"]
        order = ", ".join(f"{key} {rng.choice(directions)}" for key in rng.sample(columns, rng.choice([1, 2])))
        # The first two of the others can fail, and the last two have no loop.
        other = rng.choice(["avg(ratio)", "lag(id * 2)", "count(k)", "avg(k)", "max(name)", "lag(id, k)"])
        calls = ", ".join(f"{call} OVER w" for call in [*rng.sample(WINDOW_CALLS, 5), other])
        window = f"{partition and 'PARTITION BY'} {partition} ORDER BY {order} {frame}"
        query = f"SELECT id, {calls} FROM facts WHERE id % 1000 < 350 WINDOW w AS ({window})"
        expected = answer(db, query, batch_execution="off")
        assert answer(db, query, batch_execution="force") == expected is not None, query
        memory = rng.choice(["128kB", f"{FACTS}kB", f"{FACTS}kB"])
        rows = answer(db, listed(query), query_memory=memory, query_threads=rng.choice([1, 3]))
        assert rows == answer(db, listed(query), batch_execution="off"), query


@pytest.mark.parametrize(
    "query",
    [
        "SELECT row_number() OVER (), count(*) OVER () FROM facts",
        "SELECT sum(k) OVER (ORDER BY name) FROM facts WHERE k < 0",
        "SELECT rank() OVER (PARTITION BY k ORDER BY day), lag(id) OVER (PARTITION BY k ORDER BY name) FROM facts",
        "SELECT (SELECT lag(k, 1, s.id) OVER (ORDER BY id % s.id, k) FROM medium OFFSET s.id % 2 LIMIT 1) FROM small s",
        "SELECT lead(id, NULL) OVER w, ntile(NULL) OVER w FROM small WINDOW w AS (ORDER BY k)",
        "SELECT sum(k) OVER (ORDER BY day ROWS BETWEEN 1 FOLLOWING AND 9223372036854775807 FOLLOWING) FROM small",
        """SELECT min(id) FILTER (WHERE id % 500 = 0) OVER (PARTITION BY flag ORDER BY id
            ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING) FROM facts""",
        # The table of this join is built once, and has other matches in each run.
        """SELECT (SELECT count(*) FROM (SELECT k FROM medium WHERE k > s.k) m FULL JOIN small USING (k))
            FROM small s""",
    ],
)
def test_unusual_windows_and_full_joins(db, query):
    assert answer(db, query, batch_execution="force") == answer(db, query, batch_execution="off") is not None


@pytest.mark.parametrize("seed", range(SEEDS))
def test_distinct_on_keeps_the_same_rows_in_the_same_order(db, seed):
    rng, columns = random.Random(seed), sorted({"flag", "id / 2"}.union(*KEY_GROUPS))
    for _ in range(6):
        keys, directions = rng.sample(columns, rng.choice([2, 3])), ["", "DESC", "NULLS FIRST", "DESC NULLS LAST"]
        order = ", ".join(f"{key} {rng.choice(directions)}" for key in keys)
        distinct = ", ".join(keys[: rng.choice([1, 2])])
        query = f"SELECT DISTINCT ON ({distinct}) id, name, any_scale, code FROM facts ORDER BY {order}"
        assert_same_on_all_paths(db, query)
        assert answer(db, query, batch_execution="force") == answer(db, query, batch_execution="off"), query


@pytest.mark.parametrize("seed", range(SEEDS))
def test_hashed_subqueries_give_the_same_truth_values(db, seed):
    rng = random.Random(seed)
    for group in KEY_GROUPS:
        groups = [group, *rng.sample(KEY_GROUPS, rng.choice([0, 1]))]
        outer, inner = (", ".join(f"{table}.{rng.choice(of)}" for of in groups) for table in "mf")
        rows = rng.choice(["id % 5 = 0", f"id % 5 > 1 AND ({inner}) IS NOT NULL", "id < 9", "id < 0"])
        member = f"({outer}) IN (SELECT {inner} FROM facts f WHERE {rows})"
        exists = f"EXISTS (SELECT FROM facts f WHERE {rows} AND ({inner}) = ({outer}))"
        assert_same_on_all_paths(db, f"SELECT * FROM (SELECT id, {member}, {exists} FROM medium m OFFSET 0) t")


@pytest.mark.parametrize("kind", ["JOIN", "EXISTS"])
@pytest.mark.parametrize("key", ["n * 7919 % 70001", "n * 7919 % 30011", "n / 3", "n % 30011 * 1000003"])
def test_threads_share_the_index_of_a_large_join(db, key, kind):
    right = f"(SELECT n, {key} AS k FROM generate_series(1::bigint, 70000) n OFFSET 0) r"
    left = f"(SELECT {key} AS k FROM generate_series(1::bigint, 150000) n OFFSET 0) l"
    query = f"SELECT count(*), md5(string_agg(r.n::text, ' ')) FROM {left} LEFT JOIN {right} USING (k)"
    if kind == "EXISTS":
        query = f"SELECT count(*), sum(k) FROM {left} WHERE EXISTS (SELECT FROM {right} WHERE r.k = l.k + 7)"
    expected = answer(db, query, batch_execution="off")
    assert answer(db, query, batch_execution="force", query_threads=2) == expected is not None


@pytest.mark.parametrize(("null_at", "otherwise"), [(0, "2,0"), (1, "0,2"), (2999, "0,2")])
def test_a_null_counts_in_memory_and_in_the_file_of_a_subquery(db, null_at, otherwise):
    member = f"x IN (SELECT nullif(n, {null_at}) FROM generate_series(1, 3000) n)"
    counts = ", ".join(f"count(*) FILTER (WHERE ({member}) IS {truth})" for truth in ["TRUE", "FALSE", "NULL"])
    query = f"SELECT {counts} FROM unnest(ARRAY[-1, 2, 3000, 3001]) x"
    small = {"batch_execution": "force", "query_memory": "160kB"}
    assert "Temporary files" in plan_of(db, query, **small)
    assert answer(db, query, **small) == [f"(2,{otherwise})"]


@pytest.mark.parametrize(
    "condition",
    [
        "n IN (SELECT k FROM small)",
        "n > (SELECT avg(k) FROM small)",
        "n + (SELECT min(id) FROM small) NOT IN (SELECT id FROM small)",
        "EXISTS (SELECT FROM small WHERE k = n)",
    ],
)
def test_helpers_use_the_result_of_a_subquery(db, condition):
    query = f"SELECT sum(CASE WHEN {condition} THEN n END) FROM generate_series(1, 3000) n"
    settings = {"batch_execution": "force", "parallel_query": "off", **MANY_BATCHES}
    assert "Threads: 3" in plan_of(db, query, **settings)
    assert answer(db, query, **settings) == answer(db, query, batch_execution="off") is not None


@pytest.mark.parametrize("key", ["n * 7919 % 5000", "CASE n WHEN 9 THEN 1000000000 ELSE n * 7 % 900 END"])
def test_a_large_window_is_sorted_in_buckets(db, key):
    rows = f"(SELECT n, {key} AS k FROM generate_series(1, 17000) n) r"
    with session_of(db, batch_execution="force", query_threads=3) as session:
        found = session.sql(f"SELECT k, n, lag(n) OVER (PARTITION BY k) FROM {rows}").to_list()
    assert len(found) == 17000
    assert found == sorted(found)
    assert all(lag == (n if k == next_k else None) for (k, n, _), (next_k, _, lag) in pairwise(found))


def test_groups_above_a_window_spill_alike_on_any_number_of_threads(db):
    query = """SELECT n, sum(r), max(r::text)
        FROM (SELECT n, row_number() OVER (PARTITION BY n / 10) r FROM generate_series(1, 3000) n) w GROUP BY n"""
    small = {"batch_execution": "force", "query_memory": "800kB"}
    assert answer(db, query, query_threads=8, **small) == answer(db, query, query_threads=1, **small) is not None


@pytest.mark.parametrize("kind", JOINS)
def test_a_spilled_join_gives_one_order_on_any_number_of_threads(db, kind):
    # The partition of the key 7 is still too large.
    right = """(SELECT n, CASE WHEN n % 2 = 0 THEN 7 ELSE nullif(n, 9) END AS k, md5(n::text) AS name
        FROM generate_series(1, 1600) n OFFSET 0) r"""
    condition = "r.k = nullif(f.id, 11) AND (r.name > f.code OR r.n > f.k)"
    query = f"SELECT f.*, r.n FROM facts f {kind} {right} ON {condition}"
    if kind.endswith("EXISTS"):
        query = f"SELECT * FROM facts f WHERE {kind} (SELECT FROM {right} WHERE {condition})"
    small = {"batch_execution": "force", "query_memory": "96kB"}
    assert "Temporary files" in plan_of(db, query, **small)
    assert sorted(answer(db, query, **small)) == sorted(answer(db, query, batch_execution="off"))
    serial = answer(db, listed(query), query_threads=1, **small)
    assert answer(db, listed(query), query_threads=4, **small) == serial
    assert sorted(serial) == sorted(answer(db, listed(query), batch_execution="off"))


# A small memory limit makes small batches, and so enough of them for several threads.
MANY_BATCHES = {"query_memory": "512kB", "query_threads": 3}
STAR = "SELECT m.name, sum(f.price) FROM facts f JOIN medium m ON m.k = f.k AND m.id <> f.id GROUP BY 1"


@pytest.mark.parametrize(
    "query",
    [
        STAR,
        "SELECT count(*) FROM facts f FULL JOIN medium m ON m.k = f.k AND m.id > f.id + 100",
        "SELECT sum(n) FROM (SELECT rank() OVER (PARTITION BY k ORDER BY day) n FROM facts) r WHERE n % 2 = 0",
        "SELECT sum(f.id * s.id) FROM facts f JOIN small s USING (k) GROUP BY ROLLUP (s.name, f.flag)",
        "SELECT DISTINCT ON (k) id FROM facts ORDER BY k, day",
        "SELECT sum(id) FROM (SELECT DISTINCT ON (id % 500) id FROM facts ORDER BY id % 500, day) d WHERE id % 3 = 0",
        f"SELECT ARRAY(SELECT sum FROM ({STAR}) s)",
        "SELECT count(*) FROM facts f LEFT JOIN small s ON s.k = f.k AND s.id < f.id WHERE s.flag OR f.flag",
        "SELECT count(*) FROM facts f WHERE NOT EXISTS (SELECT FROM medium m WHERE m.k = f.k AND m.id > f.id)",
    ],
)
def test_explain_counts_the_same_rows_on_both_paths(db, query):
    by_rows, in_batches = (plan_of(db, query, batch_execution=mode, **MANY_BATCHES) for mode in ("off", "on"))
    assert "Threads: 3" in in_batches
    assert "Threads" not in by_rows
    counts = r"actual rows=\d+ loops=\d+|Rows Removed.*"
    assert re.findall(counts, in_batches) == re.findall(counts, by_rows)


@pytest.mark.parametrize(
    "query",
    [
        # Only the first candidate of each row is tried, and only the first row is computed.
        "SELECT count(*) FROM facts f WHERE EXISTS (SELECT FROM medium m WHERE m.k = f.k AND f.id / (60 / m.id) >= 0)",
        "SELECT f.id FROM facts f LEFT JOIN medium m ON m.k = f.k AND m.id / (f.id - 2) < 0 LIMIT 1",
        "SELECT sum(m.id / f.k) FILTER (WHERE f.k > 0) FROM facts f JOIN medium m USING (name)",
        """SELECT m, count(*) OVER (PARTITION BY k ORDER BY 1 / (k - 4))
            FROM (SELECT k, rank() OVER (PARTITION BY k ORDER BY id) m FROM facts) r LIMIT 1""",
        """SELECT sum(x) OVER (PARTITION BY k) FROM (SELECT n / 3 AS k, CASE WHEN n > 2 THEN 9e131071 ELSE 1 END x
            FROM generate_series(1, 4) n OFFSET 0) r LIMIT 1""",
        "SELECT count(*) FILTER (WHERE id > 0 OR k IN (SELECT 1 / (id - 1) FROM small)) FROM facts",
        "SELECT count(*) FILTER (WHERE 1 / (id - 1) IN (SELECT k FROM small WHERE id < 0)) FROM facts",
        "SELECT sum(1 / (k - 1)) OVER (PARTITION BY k) FROM facts LIMIT 1",
        "SELECT sum(n) FROM (SELECT lag(9 / (id - 1), 1, 9 / (id - 2)) OVER (ORDER BY -id) n FROM facts) r",
    ],
)
def test_rows_that_are_not_needed_raise_no_error(db, query):
    assert answer(db, query, batch_execution="force") == answer(db, query, batch_execution="off") is not None


@pytest.mark.parametrize("value", ["f.id * 2000000000", "f.wide + m.wide", "f.id / m.k", "f.ratio * 1e308::float8"])
def test_arithmetic_in_batches_fails_where_sql_does(db, value):
    assert answer(db, f"SELECT max({value}) FROM facts f JOIN medium m USING (id)", batch_execution="force") is None


def test_keys_with_one_hash_stay_apart(db):
    # This number has the hash of null.
    key = "CASE id % 3 WHEN 0 THEN 2685821657736338717 WHEN 1 THEN 1 END"
    groups = answer(
        db, f"SELECT {key}, count(*) FROM small GROUP BY 1 ORDER BY 1", batch_execution="force", parallel_query="off"
    )
    assert groups == ["(1,9)", "(2685821657736338717,8)", "(,8)"]
    side = f"(SELECT {key} AS k, id % 2 AS odd FROM small WHERE id < 7)"
    assert answer(db, f"SELECT count(*) FROM {side} a JOIN {side} b USING (k, odd)", batch_execution="force") == ["(4)"]


def test_large_computed_values_shrink_the_batches(db):
    query = "SELECT length(max(repeat(f.id::text || m.id, 2000))) FROM facts f JOIN medium m USING (id)"
    assert answer(db, query, **MANY_BATCHES) == answer(db, query, batch_execution="off") is not None


@pytest.mark.parametrize("call", ["sum(price)", "count(DISTINCT k)"])
def test_the_tables_of_all_grouping_sets_share_the_memory_limit(db, call):
    query = f"SELECT id, name, day, k, {call} FROM facts WHERE id < 400 GROUP BY CUBE (id, name, day, k)"
    rows = answer(db, query, batch_execution="force", query_memory="128kB")
    assert sorted(rows) == sorted(answer(db, query, batch_execution="off"))


def test_all_threads_share_the_set_of_an_array_subquery(db):
    member = "n = ANY(ARRAY(SELECT generate_series(1, 5000)))"
    query = f"SELECT count(*) FILTER (WHERE {member}) FROM generate_series(1, 9000) n"
    assert answer(db, query, batch_execution="force", query_memory="640kB", query_threads=8) == ["(5000)"]


def long_texts(count: int) -> str:
    texts = f"(SELECT n, repeat('x', 3000) || n AS body FROM generate_series(1, {count}) n OFFSET 0) t"
    return f"facts f LEFT JOIN {texts} ON n = f.id % {count} + 1"


def test_a_subquery_that_repeats_a_few_long_values_stays_in_memory(db):
    query = f"SELECT name IN (SELECT body FROM {long_texts(5)}) FROM small"
    assert "Temporary files" not in plan_of(db, query, batch_execution="force", query_memory="64kB")


def test_distinct_on_long_keys_spills(db):
    query = f"SELECT DISTINCT ON (body) id FROM {long_texts(130)} WHERE id <= 130 ORDER BY body, id"
    rows = answer(db, query, batch_execution="force", query_memory="1MB")
    assert rows == answer(db, query, batch_execution="off") is not None


def test_a_late_long_value_makes_a_join_spill(db):
    values = ", ".join(f"CASE WHEN id = 600 THEN repeat('x', 1100) ELSE '{name}' END AS {name}" for name in "abcdef")
    right = f"(SELECT id, {values} FROM facts WHERE id <= 600 OFFSET 0)"
    query = f"SELECT sum(length(a || b || c || d || e || f)) FROM facts LEFT JOIN {right} r USING (id)"
    assert answer(db, query, batch_execution="force", query_memory="176kB") == [f"({6 * (599 + 1100)})"]


def test_integer_keys_that_come_back_keep_their_groups():
    rows = "(SELECT n, nullif(n * 37 % 1500, 7) + n / 5000 * 2000 AS k FROM generate_series(1, 6000) n OFFSET 0) r"
    query = f"SELECT k, count(*), sum(n) FROM {rows} GROUP BY k"
    with au.open(memory=True) as db:
        assert answer(db, query, batch_execution="force", query_memory="1MB") == answer(
            db, query, batch_execution="off"
        )


def test_a_transaction_joins_its_own_changes(db):
    with session_of(db, batch_execution="force") as session:
        session.sql("BEGIN")
        before = set(session.sql(STAR).to_list())
        session.sql("UPDATE facts SET price = price + 1 WHERE id % 3 = 0")
        session.sql("DELETE FROM medium WHERE id % 5 = 0")
        in_batches = set(session.sql(STAR).to_list())
        session.sql("SET aurora_batch_execution = off")
        assert before != in_batches == set(session.sql(STAR).to_list())
        session.sql("ROLLBACK")


def test_a_large_table_of_text_keys_is_built_in_parts():
    keys = "(SELECT n, 'key ' || n % 50000 AS name FROM generate_series(1, 70000) n)"
    query = (
        f"SELECT f.n, k.n FROM (VALUES (7), (19999), (20001), (-1)) f (n) LEFT JOIN {keys} k ON name = 'key ' || f.n"
    )
    with au.open(memory=True) as db:
        rows = answer(db, query, batch_execution="force", query_threads=2)
    assert rows == ["(7,7)", "(7,50007)", "(19999,19999)", "(19999,69999)", "(20001,20001)", "(-1,)"]
