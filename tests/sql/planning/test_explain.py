"""The figures and the formats of EXPLAIN."""

import json
import re
from xml.etree import ElementTree as ET

import pytest

import aurora_engine as au

ROWS = 5000


@pytest.fixture(scope="module")
def db():
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL, v int, note text)")
        db.sql(f"INSERT INTO t SELECT g, g % 500, g % 10, repeat('x', 100) FROM generate_series(1, {ROWS}) g")
        db.sql("CREATE INDEX by_n ON t (n)")
        yield db


def text(source, statement, **options):
    return "\n".join(line for (line,) in source.sql(statement, **options))


def document(source, statement, **options):
    [(value,)] = source.sql(statement, **options)
    [whole] = json.loads(value) if isinstance(value, str) else value
    return whole


def nodes(node):
    return [node, *(below for child in node.get("Plans", ()) for below in nodes(child))]


def analyzed(source, query, options=""):
    return nodes(document(source, f"EXPLAIN (ANALYZE, FORMAT JSON{options}) {query}")["Plan"])


@pytest.mark.parametrize(
    "query",
    [
        "SELECT v, count(*) FROM t WHERE n < 100 GROUP BY ROLLUP (v) HAVING count(*) > 1 ORDER BY 2 LIMIT 3",
        "SELECT DISTINCT a.v, rank() OVER (ORDER BY b.id) FROM t a LEFT JOIN t b ON b.n = a.id WHERE a.id < 9",
        "WITH w AS (SELECT n FROM t) SELECT (SELECT max(n) FROM w WHERE n < t.id) FROM t WHERE id < 3 EXCEPT TABLE w",
        "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 3) SELECT '\"{', n FROM r",
        "UPDATE t SET v = v WHERE id = 7",
        "SELECT relname FROM pg_class JOIN pg_index ON indexrelid = oid WHERE indrelid = 't'::regclass",
    ],
)
def test_every_operator_has_its_figures_in_both_formats(db, query):
    operators = analyzed(db, query, ", VERBOSE, BUFFERS")
    for node in operators:
        assert node["Plan Rows"] >= 1
        assert {"Node Type", "Actual Startup Time", "Actual Total Time", "Actual Loops", "Shared Hit Blocks"} <= set(
            node
        )
    plan = text(db, f"EXPLAIN ANALYZE {query}")
    figures = re.findall(r"\(estimated rows=(\d+)\) \(actual time=[\d.]+\.\.[\d.]+ rows=(\d+) loops=(\d+)\)", plan)
    expected = [(node["Plan Rows"], node["Actual Rows"], node["Actual Loops"]) for node in operators]
    assert sorted(tuple(map(int, own)) for own in figures) == sorted(expected)
    assert re.search(r"\nPlanning Time: [\d.]+ ms\nExecution Time: [\d.]+ ms$", plan)


@pytest.mark.parametrize(
    "query",
    [
        "SELECT * FROM t",
        "SELECT * FROM t WHERE n < 50",
        "SELECT * FROM t WHERE v = 3",
        "SELECT v, count(*) FROM t GROUP BY v",
        "SELECT * FROM t a JOIN t b ON b.id = a.v WHERE a.n = 7",
    ],
)
def test_estimates_are_near_the_actual_rows_of_even_data(db, query):
    for node in analyzed(db, query):
        assert node["Actual Rows"] / 2 <= node["Plan Rows"] <= node["Actual Rows"] * 2, node


@pytest.mark.parametrize("mode", ["off", "force"])
@pytest.mark.parametrize("output", ["id", "count(*)", "count(DISTINCT id + 1)"])
def test_a_scan_counts_the_rows_that_its_filter_removes(db, mode, output):
    with db.sql_session() as session:
        session.sql(f"SET aurora_parallel_query = {mode}")
        scan = analyzed(session, f"SELECT {output} FROM t WHERE v = 3")[-1]
    assert (scan["Node Type"], scan["Relation Name"]) == ("Seq Scan", "t")
    assert (scan["Actual Rows"], scan["Rows Removed by Filter"]) == (ROWS * 0.1, ROWS * 0.9)
    assert ("Pages Scanned" in scan) == (mode == "force")


def test_a_join_counts_only_the_rows_that_it_removes_itself(db):
    query = "SELECT FROM generate_series(1, 10) a, generate_series(1, 10) b WHERE a > b AND a > 5"
    removed = [{key: node[key] for key in node if "Removed" in key} for node in analyzed(db, query)]
    assert [own for own in removed if own] == [{"Rows Removed by Join Filter": 15}, {"Rows Removed by Filter": 5}]


def test_the_storage_nodes_show_their_work(db):
    with db.sql_session() as session:
        session.sql("SET aurora_parallel_query = force")
        plan = text(session, "EXPLAIN ANALYZE SELECT v, sum(n) FROM t GROUP BY v")
    pages = re.findall(r"Storage Node az\d/\w+: (\d+) pages? in [\d.]+ ms", plan)
    assert sum(map(int, pages)) >= int(re.search(r"Pages Scanned: (\d+)", plan)[1]) > 1


def test_buffers_tell_a_lookup_from_a_scan(db):
    def pages(query):
        with db.sql_session() as session:
            session.sql("SET aurora_parallel_query = off")
            root = analyzed(session, query, ", BUFFERS")[0]
        return root["Shared Hit Blocks"] + root["Shared Read Blocks"]

    assert 0 < pages("SELECT * FROM t WHERE id = 7") < 5 < pages("SELECT * FROM t WHERE note = 'y'")
    assert "Buffers: shared hit=" in text(db, "EXPLAIN (ANALYZE, BUFFERS) SELECT * FROM t WHERE id = 7")


def test_options_switch_figures_on_and_off(db):
    query, condition = "SELECT v FROM t WHERE id = 7", "\n  Index Cond: (t.id = 7)"
    assert text(db, f"EXPLAIN {query}") == "Key Lookup on t  (estimated rows=1)" + condition
    assert text(db, f"EXPLAIN (COSTS OFF) {query}") == "Key Lookup on t" + condition
    plain = text(db, f"EXPLAIN (ANALYZE on, COSTS false, TIMING 0, SUMMARY OFF) {query}")
    assert plain == "Key Lookup on t (actual rows=1 loops=1)" + condition
    assert "\n  Output: t.id, t.v\n" in text(db, f"EXPLAIN VERBOSE {query}")
    assert set(document(db, f"EXPLAIN (SUMMARY, FORMAT 'json') {query}")) == {"Plan", "Planning Time"}


@pytest.mark.parametrize(
    ("options", "state"),
    [("TIMING", "22023"), ("FORMAT x", "22023"), ("FAST", "42601"), ("COSTS 7", "42601"), ("WAL", "22023")],
)
def test_a_bad_option_is_refused(db, options, state):
    with pytest.raises(au.exceptions.SqlError) as raised:
        db.sql(f"EXPLAIN ({options}) SELECT 1")
    assert raised.value.sqlstate == state


@pytest.mark.parametrize("options", ["", "VERBOSE", "(VERBOSE, FORMAT json)", "ANALYZE VERBOSE", "(ANALYZE)"])
def test_a_whole_table_is_explained_after_any_options(db, options):
    assert "Scan" in str(db.sql(f"EXPLAIN {options} TABLE t").to_list())


def test_settings_lists_those_for_queries_that_differ_from_their_defaults(db):
    with db.sql_session() as session:
        assert "Settings" not in text(session, "EXPLAIN (SETTINGS) SELECT 1")
        assert document(session, "EXPLAIN (SETTINGS, FORMAT JSON) SELECT 1")["Settings"] == {}
        for setting in ("aurora_access_paths = off", "work_mem = '8MB'", "application_name = 'shop'"):
            session.sql(f"SET {setting}")
        plan = text(session, "EXPLAIN (ANALYZE, SETTINGS, WAL) SELECT 1")
        assert "\nSettings: aurora_access_paths = 'off', work_mem = '8MB'\n" in plan
        assert document(session, "EXPLAIN (SETTINGS, FORMAT JSON) SELECT 1")["Settings"]["work_mem"] == "8MB"


def test_explain_execute_shows_a_prepared_statement(db):
    with db.sql_session() as session:
        session.sql("PREPARE q(int) AS SELECT id FROM t WHERE n = $1")
        session.sql("PREPARE gone AS DELETE FROM t")
        assert "Delete on t" in text(session, "EXPLAIN EXECUTE gone")
        assert "rows=10 loops=1" in text(session, "EXPLAIN ANALYZE VERBOSE EXECUTE q(7)")
        scan = analyzed(session, "EXECUTE q(3 + 4)")[-1]
        assert (scan["Index Name"], scan["Actual Rows"]) == ("by_n", 10)
        with pytest.raises(au.exceptions.SqlError, match="does not exist"):
            session.sql("EXPLAIN EXECUTE other")


def test_mysql_gets_the_same_figures(db):
    query = "SELECT id FROM t WHERE n = 7"
    for options in ("ANALYZE", "ANALYZE FORMAT=TREE"):
        assert re.search(
            r"estimated rows=\d+\) \(actual time=.* rows=10 ", text(db, f"EXPLAIN {options} {query}", dialect="mysql")
        )
    assert db.sql(f"EXPLAIN FORMAT=JSON {query}", dialect="mysql").columns == ["EXPLAIN"]
    assert document(db, f"EXPLAIN ANALYZE FORMAT=JSON {query}", dialect="mysql")["Plan"]["Actual Rows"] == 10


def test_yaml_and_xml_have_the_keys_of_json(db):
    query = "(SELECT n FROM generate_series(1, 3) n WHERE n < 2) ORDER BY n"
    assert db.sql(f"EXPLAIN {query}").to_list()[0][0].startswith("Sort")
    [([expected],)] = db.sql(f"EXPLAIN (FORMAT JSON) {query}").to_list()
    [(yaml,)] = db.sql(f"EXPLAIN (FORMAT YAML) {query}").to_list()
    assert yaml.startswith('- Plan: \n    Node Type: "Sort"\n')
    assert '\n    Plans: \n      - Parent Relationship: "Outer"\n        Node Type: ' in yaml
    [(xml,)] = db.sql(f"EXPLAIN (FORMAT XML) {query}").to_list()
    plan = ET.fromstring(xml).find("{*}Query/{*}Plan")
    assert [item.text for item in plan.find("{*}Sort-Key")] == expected["Plan"]["Sort Key"]
    assert plan.findtext("{*}Plans/{*}Plan/{*}Filter") == expected["Plan"]["Plans"][0]["Filter"]


@pytest.mark.parametrize(
    "statement", ["CREATE TEMP TABLE made AS SELECT * FROM t WHERE n = 7", "SELECT * INTO TEMP made FROM t WHERE n = 7"]
)
def test_a_table_is_made_of_a_query_only_with_analyze(db, statement):
    with db.sql_session() as session:
        assert text(session, f"EXPLAIN {statement}") == text(session, "EXPLAIN SELECT * FROM t WHERE n = 7")
        assert "rows=10 loops=1" in text(session, f"EXPLAIN (ANALYZE on) {statement}")
        assert session.sql("SELECT count(*) FROM made").to_list() == [(10,)]
        assert not text(session, "EXPLAIN ANALYZE CREATE TEMP TABLE IF NOT EXISTS made AS TABLE t")
        assert "actual" not in text(session, "EXPLAIN ANALYZE CREATE TEMP TABLE bare AS TABLE t WITH NO DATA")
        assert session.sql("TABLE bare").to_list() == []


def test_a_read_only_transaction_explains_a_cursor_and_a_new_table(db):
    with db.sql_session() as session:
        session.sql("BEGIN READ ONLY")
        for query in ("SELECT * FROM t WHERE n = 7", "(SELECT 1)", "TABLE t"):
            for head in ("DECLARE c NO SCROLL CURSOR WITH HOLD FOR", "CREATE TABLE made AS"):
                assert text(session, f"EXPLAIN {head} {query}") == text(session, f"EXPLAIN {query}")
        assert "actual" in text(session, "EXPLAIN ANALYZE DECLARE c CURSOR FOR SELECT 1")
        assert session.sql("SELECT name FROM pg_cursors").to_list() == []
        with pytest.raises(au.exceptions.SqlError, match="read-only"):
            session.sql("EXPLAIN ANALYZE CREATE TABLE made AS SELECT 1")


@pytest.mark.parametrize(("bound", "is_wide"), [(2, False), (400, True)])
def test_the_size_of_a_range_up_to_a_subquery_decides_how_it_is_read(db, bound, is_wide):
    source = f"FROM t WHERE n < (SELECT n FROM t WHERE id = {bound})"
    plan = text(db, f"EXPLAIN ANALYZE SELECT * {source}")
    assert "Index Scan using by_n" in plan
    assert ("Pages Scanned" in plan) == is_wide
    assert len(db.sql(f"SELECT * {source}").to_list()) == 10 * bound
    assert db.sql(f"SELECT count(v) {source}").to_list() == [(10 * bound,)]
    with db.sql_session() as session:
        session.sql("SET aurora_parallel_query = off")
        assert "Pages Scanned" not in text(session, f"EXPLAIN ANALYZE SELECT * {source}")


def test_each_run_of_a_scan_chooses_how_to_read_its_range(db):
    query = "SELECT (SELECT count(v) FROM t WHERE n < x) FROM unnest(ARRAY[1, 400, NULL, 2]) x"
    assert db.sql(query).to_list() == [(10,), (4000,), (0,), (20,)]


def test_a_table_outside_public_has_its_sql_name(db):
    db.sql("CREATE SCHEMA z")
    db.sql("CREATE TABLE z.u (id int PRIMARY KEY)")
    for verbose, name in [("off", "u"), ("on", "z.u")]:
        explain = f"EXPLAIN (COSTS OFF, VERBOSE {verbose})"
        assert f"Lookup on {name} x\n" in text(db, f"{explain} SELECT * FROM z.u x WHERE id = 1")
        assert re.findall(r" on (.*)", text(db, f"{explain} DELETE FROM z.u WHERE id = 1")) == [name, name]
    scan = analyzed(db, "SELECT * FROM z.u", ", VERBOSE")[-1]
    assert (scan["Schema"], scan["Relation Name"], scan["Alias"]) == ("z", "u", "u")


def test_the_limit_below_max_estimates_one_row(db):
    assert "Limit  (estimated rows=1)" in text(db, "EXPLAIN SELECT max(n) FROM t WHERE n < 400")
