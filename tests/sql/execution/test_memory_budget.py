"""The memory budget of a program that opens a cluster. Each test has a process, because the budget is the process's."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine.exceptions import InvalidOption

MIB = 1 << 20
START = """
import sys, pytest, aurora_engine as au
from aurora_engine.exceptions import SqlError
db = au.open(sys.argv[1] + "/db", memory_bytes=96 << 20)
db.sql("CREATE TABLE notes (id bigint PRIMARY KEY, body text)")
"""


def run(tmp_path: Path, program: str) -> None:
    subprocess.run([sys.executable, "-c", f"{START}{program}\ndb.close()", tmp_path], check=True)


def test_statements_are_charged_until_the_cluster_closes(tmp_path: Path) -> None:
    program = """
assert db.status().cache.bytes_max == 8 << 20
large = "SELECT length(repeat('x', 60000000))"
other = au.open(memory=True)
for dialect in ("postgresql", "mysql"):
    with pytest.raises(SqlError, match="memory_bytes") as raised:
        other.sql(large, dialect=dialect)
    assert raised.value.sqlstate == "53200"
wide = "SELECT repeat('x', 1000000) || n FROM generate_series(1, 200) n"
with pytest.raises(SqlError, match="memory"):
    db.sql(wide).to_list()
assert sum(1 for _ in db.sql(wide)) == 200
db.close()
assert other.sql(large).to_list() == [(60000000,)]
other.close()
"""
    run(tmp_path, program)


def test_write_buffers_and_commits_spill_to_fit(tmp_path: Path) -> None:
    program = """
for keys in (range(1100), range(1100, 1200)):
    with db.transaction() as tx:
        for number in keys:
            tx.insert("notes", {"id": number, "body": "x" * 100_000})
assert db.sql("SELECT count(*) FROM notes").to_list() == [(1200,)]
"""
    run(tmp_path, program)


def test_a_short_result_of_wide_rows_can_be_read_twice(tmp_path: Path) -> None:
    program = """
result = db.sql("SELECT repeat('x', 10000) || n FROM generate_series(1, 100) n")
assert [sum(1 for _ in result) for _ in range(2)] == [100, 100]
"""
    run(tmp_path, program)


def test_a_statement_alone_does_not_wait_for_address_space() -> None:
    program = """
import re, resource, time, aurora_engine as au
hard = resource.getrlimit(resource.RLIMIT_AS)[1]
def leave(room):
    mapped = int(re.search(r"VmSize:\\s*(\\d+)", open("/proc/self/status").read())[1]) << 10
    resource.setrlimit(resource.RLIMIT_AS, (mapped + room, hard))
leave(4 << 30)
with au.open(memory=True) as db:
    db.sql("SELECT 1")
    # The parser's stack fits, but not the spare that a second one would have to leave.
    leave(310 << 20)
    began = time.monotonic()
    assert db.sql("VALUES (2)").to_list() == [(2,)]
    assert time.monotonic() - began < 30
"""
    subprocess.run([sys.executable, "-c", program], check=True)


@pytest.mark.parametrize(
    "options",
    [{"memory_bytes": MIB}, {"memory_bytes": -1}, {"memory_bytes": 100 * MIB, "cache_bytes": 60 * MIB}],
)
def test_a_budget_that_is_too_small_is_refused(options: dict[str, int]) -> None:
    with pytest.raises(InvalidOption) as raised:
        au.open(memory=True, **options)
    assert raised.value.option == "memory_bytes"


def test_printing_a_large_hstore_is_no_internal_error(tmp_path: Path) -> None:
    program = """
db.sql("CREATE EXTENSION hstore")
try:
    db.sql(f"COPY (SELECT hstore('k', repeat(chr(34), 14000000))) TO '{sys.argv[1]}/out'")
except SqlError as error:
    assert error.sqlstate == "53200"
"""
    run(tmp_path, program)


def test_the_strings_that_a_scan_computes_are_charged(tmp_path: Path) -> None:
    program = """
db.sql("INSERT INTO notes SELECT n, 'x' || n FROM generate_series(1, 500) n")
long = au.col("body").str.replace("x", "y" * 1_000_000)
for mode in ("off", "force"):
    notes = db.scan("notes", parallel_query=mode)
    for scan in (notes.agg(last=long.max()), notes.select("id", long=long).sort("id", descending=True)):
        with pytest.raises(au.exceptions.QueryTooLarge, match="memory_bytes"):
            scan.to_dicts()
    assert len(notes.filter(au.col("id") < 4).agg(last=long.max()).to_dicts()[0]["last"]) == 1_000_001
"""
    run(tmp_path, program)


def test_a_volatile_cursor_needs_no_memory_for_its_unread_rows() -> None:
    wide = "SELECT repeat('x', 10000) || n AS body FROM generate_series(1, 500) n"
    with au.open(memory=True) as db, db.sql_session() as session:
        session.sql("SET aurora_query_memory = '1MB'")
        session.sql("BEGIN ISOLATION LEVEL REPEATABLE READ")
        session.sql(f"DECLARE c CURSOR FOR SELECT length(body), gen_random_uuid(), random() FROM ({wide}) w")
        session.sql("CREATE TABLE t (a int)")
        assert len(session.sql("FETCH ALL c").to_list()) == 500
