"""The engine answers the statements in ``cases/`` as PostgreSQL did. ``case_files.py`` describes the format."""

import re
import textwrap

import pytest

import aurora_engine as au
from tests.sql import case_files


def runs():
    for path in case_files.paths():
        name = path.relative_to(case_files.CASES).with_suffix("").as_posix()
        has_tables = re.search(r"^CREATE TABLE", path.read_text(encoding="utf-8"), re.IGNORECASE | re.MULTILINE)
        for push_down in ("on", "force") if has_tables else ("on",):
            yield pytest.param(path, push_down, id=f"{name}-{push_down}")


@pytest.mark.parametrize(("path", "push_down"), list(runs()))
def test_the_answers_are_those_of_postgresql(path, push_down):
    cases = case_files.read(path).cases
    assert all(case.answer for case in cases), f"{path} has statements without an answer; run `make record-sql`"
    reports = []
    with au.open(memory=True) as db:
        session = db.sql_session()
        session.sql(f"SET aurora_parallel_query = {push_down}")
        for case in cases:
            try:
                got, message = case_files.ask_engine(session, case.statement, case.parameters)
            except Exception as error:  # noqa: BLE001 - reported together with the file's other differences
                got, message = [f"! {type(error).__name__}"], str(error)
            if difference := case_files.difference(case.statement, case.answer, got, message):
                statement = textwrap.shorten(case.statement, 300, placeholder=" ...")
                reports.append(f"{path.relative_to(case_files.CASES)}:{case.line}: {statement}\n{difference}")
    if reports:
        pytest.fail("\n".join([f"{len(reports)} of {len(cases)} answers differ", *reports]), pytrace=False)


@pytest.mark.parametrize(
    ("statement", "is_ordered"),
    [
        ("SELECT a FROM t order\n by a", True),
        ("(SELECT ')') UNION (SELECT '(') ORDER BY 1", True),
        ("SELECT rank() OVER (ORDER BY a) FROM (SELECT a FROM t ORDER BY a) s", False),
        ("SELECT 'ORDER BY', E'\\' ORDER BY', $$ORDER BY$$ AS \"ORDER BY\" -- ORDER BY", False),
    ],
)
def test_the_order_of_rows_counts_only_under_an_outermost_order_by(statement, is_ordered):
    expected = [": a integer", "| 1", "| 2", "| 2"]
    assert bool(case_files.difference(statement, expected, [": a integer", "| 2", "| 1", "| 2"])) == is_ordered
    assert case_files.difference(statement, expected, [": a integer", "| 1", "| 1", "| 2"])
