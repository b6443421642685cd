"""The engine answers the statements in ``cases/`` as PostgreSQL did. ``case_files.py`` describes the format."""

import re

import pytest

import aurora_engine as au
from tests.sql import case_files


def runs():
    for path in case_files.paths():
        name = path.relative_to(case_files.CASES).with_suffix("").as_posix()
        has_tables = re.search(r"^CREATE TABLE", path.read_text(encoding="utf-8"), re.IGNORECASE | re.MULTILINE)
        for push_down in ("on", "force") if has_tables else ("on",):
            yield pytest.param(path, push_down, None, id=f"{name}-{push_down}")
        if has_tables:
            yield pytest.param(path, "on", 256, id=f"{name}-spilled")


@pytest.mark.parametrize(("path", "push_down", "spill_bytes"), list(runs()))
def test_the_answers_are_those_of_postgresql(path, push_down, spill_bytes):
    with au.open(memory=True, transaction_spill_bytes=spill_bytes) as db:
        session = db.sql_session()
        session.sql(f"SET aurora_parallel_query = {push_down}")
        report = case_files.check(path, lambda case: case_files.ask_engine(session, case.statement, case.parameters))
    if report:
        pytest.fail(report, pytrace=False)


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
