"""Joins, sorts and groups give the same rows on all cores, and through temporary files, as on one core in memory."""

import contextlib
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

import aurora_engine as au
from tests.interrupts import ctrl_c, is_running
from tests.support import PATIENCE_S, eventually, size

# A sort needs more than 16,384 rows to use a second thread.
ROWS = size(quick=17_000, full=100_000)
FEW = size(quick=2500, full=20_000)
SETUP = [
    "CREATE TABLE big (id int PRIMARY KEY, k int, name text, ratio float8)",
    f"""INSERT INTO big SELECT n, nullif(n * 7 % {ROWS // 2}, 3), 'name ' || n * 13 % 5000, 1.0 / n
        FROM generate_series(1, {ROWS}) n""",
    "CREATE TABLE a (id int PRIMARY KEY, k int, name text)",
    f"INSERT INTO a SELECT id, nullif(id * 7 % {FEW}, 14), name FROM big WHERE id <= {FEW}",
    # A third of the rows share one key, which no partitioning can split.
    "CREATE TABLE b AS SELECT id, CASE WHEN id % 3 = 0 THEN 7 ELSE k + id % 2 END AS k, name FROM a",
]
EVERY_TYPE = """id % 2 = 0, (id / 3.0)::float4, id / 3::float8, round(id / 7.0, id % 30), 'NaN'::numeric,
    name::char(12), name::bytea, date '2020-01-01' + id, time '01:02' + id * interval '1 s', timestamp 'infinity',
    to_timestamp(id), id * interval '1 mon 1 day 1 s', md5(name)::uuid, '{"b":  1}'::json,
    jsonb_build_array(1.10, name), '[2:3][0:0]={{1},{NULL}}'::int[], ARRAY[]::text[], ARRAY[ROW(id, name)], k"""
ENDLESS_JOIN = "SELECT count(*) FROM big x JOIN big y ON x.id % 2 = y.id % 2 AND md5(x.name || y.name) = ''"
ENDLESS_SORT = "SELECT n FROM generate_series(1, 1000000000000) n ORDER BY -n"


@pytest.fixture(scope="module")
def folder(tmp_path_factory) -> Path:
    return tmp_path_factory.mktemp("large") / "cluster"


@pytest.fixture(scope="module")
def db(folder) -> Iterator[au.Cluster]:
    with au.open(folder) as db:
        for statement in SETUP:
            db.sql(statement)
        yield db


def run(db: au.Cluster, query: str, **settings: str) -> list[tuple[str, ...]]:
    with db.sql_session() as session:
        for name, value in settings.items():
            session.sql(f"SET {name} = '{value}'")
        # A result that is fetched whole would itself count against the memory limit.
        return [tuple(map(repr, row)) for row in session.sql(query)]


def summary(db: au.Cluster, query: str, **settings: str) -> str:
    return str(run(db, f"EXPLAIN (ANALYZE, SUMMARY OFF) {query}", **settings)[-2:])


def assert_same(query: str, rows: list[tuple[str, ...]], expected: list[tuple[str, ...]]) -> None:
    if not re.search(r"ORDER BY [^()]*$", query):
        rows, expected = sorted(rows), sorted(expected)
    assert expected
    assert rows == expected


def temporary_files(folder: Path) -> list[Path]:
    """The files without a name that this process holds in a folder."""
    links = [link for link in Path("/proc/self/fd").iterdir() if link.exists()]
    return sorted(link for link in links if os.path.realpath(link).startswith(f"{folder}/#"))


@pytest.mark.parametrize(
    "query",
    [
        "SELECT id, name FROM a ORDER BY k % 10 DESC NULLS LAST, name",
        f"SELECT id FROM a ORDER BY name LIMIT {FEW - 500} OFFSET 10",
        f"SELECT v::text FROM (SELECT {EVERY_TYPE} FROM a WHERE id < 300 ORDER BY -id) v",
        "SELECT DISTINCT name FROM a",
        *(
            f"SELECT k / 2, name < 'name 3' FROM a {operation} SELECT k / 3, name < 'name 4' FROM b"
            for operation in ("INTERSECT", "INTERSECT ALL", "EXCEPT", "EXCEPT ALL")
        ),
        "SELECT k / 2 FROM a EXCEPT SELECT 7",
        "SELECT DISTINCT ON (k / 2) k, id FROM a ORDER BY k / 2, id DESC",
        "SELECT id, rank() OVER w, sum(id) OVER w FROM a WINDOW w AS (PARTITION BY id % 200 ORDER BY k)",
        "SELECT k, count(*), sum(1.0::float8 / id), max(name) FILTER (WHERE id > 9) FROM b GROUP BY k",
        "SELECT k, name, grouping(k), count(*) FROM a GROUP BY ROLLUP (k, name)",
        "SELECT id % 2, count(DISTINCT k / 2), sum(DISTINCT k), count(*) FROM a GROUP BY 1",
        "SELECT id % 50, string_agg(name, '' ORDER BY k), array_agg(id), array_agg(DISTINCT k / 900) FROM a GROUP BY 1",
        "SELECT a.name, b.name FROM a JOIN b USING (k)",
        "SELECT a.id, b.id FROM a JOIN b ON a.name = b.name AND a.k = b.k",
        "SELECT a.id, b.id FROM a LEFT JOIN b ON a.k = b.k AND b.id < a.id * 30",
        "SELECT a.id, b.id FROM a FULL JOIN b ON a.k = b.k AND b.id % 5 > 0",
        "SELECT id FROM a WHERE EXISTS (SELECT FROM b WHERE b.k = a.k AND b.id > a.id)",
        "SELECT id FROM a WHERE NOT EXISTS (SELECT FROM b WHERE b.k = a.k AND b.id < a.id * 30)",
        # The order is that of the key, without a sort.
        f"SELECT a.id, b.name FROM a LEFT JOIN b USING (k) ORDER BY a.id DESC LIMIT {FEW * 2}",
        "SELECT n, (SELECT count(*) FROM a JOIN b USING (k) WHERE a.id > n) FROM generate_series(0, 1) n",
    ],
)
def test_spilled_rows_equal_those_in_memory(db, query):
    small = {"aurora_query_memory": "64kB", "aurora_parallel_query": "off"}
    assert "Temporary files" in summary(db, query, **small)
    assert_same(query, run(db, query, **small), run(db, query))


@pytest.mark.parametrize(
    "query",
    [
        "SELECT id FROM big ORDER BY name DESC",
        "SELECT k, sum(ratio), count(DISTINCT name), string_agg(name, '') FROM big GROUP BY k",
        "SELECT sum(ratio), count(a.id) FROM big LEFT JOIN a ON a.k = big.k AND a.k < 900",
        # Some morsels give far more rows than others.
        "SELECT big.id, b.id FROM big LEFT JOIN b ON b.k = big.k AND b.name < 'name 12' ORDER BY big.id % 3",
    ],
)
def test_parallel_rows_equal_those_of_one_thread(db, query):
    expected = run(db, query, aurora_parallel_query="off")
    assert ("Threads" in summary(db, query)) == (len(os.sched_getaffinity(0)) > 1)
    assert_same(query, run(db, query), expected)
    # The tables of the joins still fit. A join that spills gives its rows in another order.
    assert_same(query, run(db, query, aurora_query_memory="512kB"), expected)


def test_a_parallel_sort_is_stable(db):
    rows = db.sql("SELECT name, id FROM big ORDER BY name").to_list()
    assert rows == sorted(db.sql("SELECT name, id FROM big").to_list())


def test_an_error_in_any_thread_fails_the_statement(db):
    with pytest.raises(au.SqlError) as caught:
        db.sql(f"SELECT sum(ratio / (id - {ROWS})) FROM big")
    assert caught.value.sqlstate == "22012"


@pytest.mark.parametrize(("query", "memory"), [(ENDLESS_JOIN, "1GB"), (ENDLESS_JOIN, "64kB"), (ENDLESS_SORT, "64kB")])
def test_a_stopped_statement_leaves_no_files(db, folder, query, memory):
    before = temporary_files(folder)
    with pytest.raises(au.AuroraError) as caught:
        run(db, query, aurora_query_memory=memory, statement_timeout="300ms")
    assert caught.value.sqlstate == "57014"
    assert temporary_files(folder) == before


def test_ctrl_c_stops_all_threads(db):
    def threads() -> list[str]:
        names = []
        for path in Path("/proc/self/task").glob("*/comm"):
            with contextlib.suppress(OSError):
                names.append(path.read_text().strip())
        return names

    has_one_core = len(os.sched_getaffinity(0)) == 1
    with ctrl_c(lambda: is_running("run") and (has_one_core or "aurora-helper" in threads())):
        run(db, ENDLESS_JOIN)
    assert eventually(lambda: "aurora-helper" not in threads())


def test_temporary_files_have_no_name_and_end_with_their_result(db, folder):
    before, names = temporary_files(folder), set(folder.iterdir())
    with db.sql_session() as session:
        session.sql("SET aurora_query_memory = '64kB'")
        result = session.sql("SELECT id FROM a ORDER BY name")
        assert len(temporary_files(folder)) > len(before)
        assert set(folder.iterdir()) == names
        del result
    assert temporary_files(folder) == before


def test_a_full_disk_is_a_clear_error(tmp_path):
    script = f"""
import resource
import aurora_engine as au

session = au.open(memory=True).sql_session()
session.sql("SET aurora_query_memory = '64kB'")
resource.setrlimit(resource.RLIMIT_FSIZE, (100_000, 100_000))
try:
    session.sql({ENDLESS_SORT!r})
except au.AuroraError as error:
    print(error.sqlstate, error, session.sql("SELECT 1").to_list())
"""
    environment = os.environ | {"TMPDIR": str(tmp_path)}
    child = subprocess.run(
        [sys.executable, "-c", script], env=environment, capture_output=True, text=True, timeout=PATIENCE_S, check=True
    )
    assert child.stdout.startswith(f"53100 no space for the statement's temporary files in {tmp_path}")
    assert child.stdout.endswith("raise aurora_query_memory [(1,)]\n")
    assert list(tmp_path.iterdir()) == []
