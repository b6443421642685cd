"""EXPLAIN's options GENERIC_PLAN, MEMORY and SERIALIZE."""

import re

import pytest

import aurora_engine as au


@pytest.fixture(scope="module")
def db():
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE t (id int PRIMARY KEY, n bigint, s text)")
        db.sql("CREATE INDEX ON t (n)")
        db.sql("INSERT INTO t SELECT g, g, repeat('x', 1018) FROM generate_series(1, 1000) g")
        db.sql("CREATE TABLE p (id int) PARTITION BY LIST (id)")
        db.sql("CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1)")
        yield db


def lines(db, rest):
    return [line for (line,) in db.sql(f"EXPLAIN {rest}").to_list()]


@pytest.mark.parametrize(
    ("statement", "operator"),
    [
        ("SELECT * FROM t WHERE id = $1", "Key Lookup"),
        ("SELECT * FROM t WHERE n = $1 AND s LIKE $2 LIMIT $3", "t_n_idx"),
        ("SELECT count(*) FROM t WHERE s > $1", "Seq Scan"),
        ("UPDATE t SET s = $2 WHERE id = ANY ($1)", "Update on t"),
        ("SELECT * FROM p WHERE id = $1", "p1"),
    ],
)
def test_a_generic_plan_needs_no_values(db, statement, operator):
    plan = "\n".join(lines(db, f"(GENERIC_PLAN) {statement}"))
    assert operator in plan
    assert "$1" in plan


def test_memory_is_that_of_planning(db):
    def kilobytes(statement):
        *_, heading, line = lines(db, f"(MEMORY) {statement}")
        assert heading == "Planning:"
        return int(re.fullmatch(r"  Memory: used=(\d+)kB  allocated=\d+kB", line)[1])

    assert kilobytes(" UNION ALL ".join(["SELECT * FROM t"] * 90)) > kilobytes("SELECT * FROM t")


@pytest.mark.parametrize(
    ("option", "statement", "line"),
    [
        ("", "SELECT s FROM t", "output=1000kB  format=text"),
        ("TEXT", "SELECT n FROM t", "output=9kB  format=text"),
        ("BINARY", "SELECT n FROM t", "output=14kB  format=binary"),
        ("", "UPDATE t SET n = n WHERE id = 1", "output=0kB  format=text"),
        ("", "CREATE TABLE made AS TABLE t", "output=0kB  format=text"),
    ],
)
def test_serialize_measures_the_rows_for_the_client(db, option, statement, line):
    assert lines(db, f"(ANALYZE, SERIALIZE {option}, TIMING off, SUMMARY off) {statement}")[-1] == (
        f"Serialization: {line}"
    )


def test_a_document_has_the_figures_in_postgresqls_order(db):
    [[document]] = lines(db, "(ANALYZE, SERIALIZE, MEMORY, FORMAT json) SELECT 1")
    assert list(document) == ["Plan", "Planning", "Planning Time", "Serialization", "Execution Time"]
    assert list(document["Planning"]) == ["Memory Used", "Memory Allocated"]
    assert list(document["Serialization"]) == ["Time", "Output Volume", "Format"]
    assert lines(db, "(SERIALIZE NONE) SELECT 1") == lines(db, "SELECT 1")
