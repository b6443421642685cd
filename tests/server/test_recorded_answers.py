"""The recorded answers of PostgreSQL also hold through the wire, where literals may become parameters."""

import pytest

from tests.sql import case_files, postgres
from tests.support import QUICK

PATHS = [path for path in case_files.paths() if not QUICK or path.parent.name == "changes" or "key" in path.name]


@pytest.mark.parametrize("path", PATHS, ids=lambda path: f"{path.parent.name}/{path.stem}")
def test_the_answers_are_those_of_postgresql(connection, path):
    connection.prepare_threshold = None
    session, reports = postgres.Session(connection), []
    for case in case_files.read(path).cases:
        got, message = session.ask(case.statement, case.parameters)
        if difference := case_files.difference(case.statement, case.expected, got, message):
            reports.append(f"line {case.line}: {case.statement[:300]}\n{difference}")
    assert not reports, "\n".join(reports)


def test_a_literal_takes_its_unit_from_the_fields_of_an_interval(connection):
    connection.execute("create domain days as interval day; create table terms (a interval year to month, b days)")
    assert connection.execute("insert into terms (a) values ('14') returning a::text").fetchone() == ("1 year 2 mons",)
    assert connection.execute("insert into terms (b) values ('3') returning b::text").fetchone() == ("3 days",)


def test_copies_of_single_rows_get_their_own_literals(connection):
    connection.execute("CREATE TABLE originals (id int PRIMARY KEY, name text)")
    connection.execute("CREATE TABLE copies (name text, number numeric, label text)")
    connection.execute("INSERT INTO originals VALUES (1, 'a'), (2, 'b')")
    for key in 1, 2, 3:
        connection.execute(
            f"INSERT INTO copies SELECT name, {key}0, concat('x', {key}) FROM originals WHERE id = {key}"
        )
    assert connection.execute("SELECT * FROM copies ORDER BY name").fetchall() == [("a", 10, "x1"), ("b", 20, "x2")]


def test_statements_that_differ_in_their_literals_get_their_own_answers(served, connection):
    connection.execute("create table t (a bigint primary key, b varchar(5), c date)")
    for key in (1, -2147483648, 2147483648, 10**12):
        connection.execute(f"insert into t values ({key}, 'k{key % 7}', '2024-01-0{key % 7 + 1}')")
    for expression in (
        "1",
        "-2147483648",
        "1.5e3",
        "2e+3",
        ".5",
        "b = 'k1'",
        "b = 'k''1'",
        "'a'\n'b'",
        "a::numeric(20, 2)",
    ):
        for key in (1, -2147483648, 2147483648, 10**12, 5):
            statement = f"select {expression}, b, c from t where a = {key}"
            cursor, expected = connection.execute(statement, prepare=False), served.db.sql(statement)
            assert cursor.fetchall() == expected.to_list()
            assert [of.type_code for of in cursor.description] == [of[1] for of in expected._description]
