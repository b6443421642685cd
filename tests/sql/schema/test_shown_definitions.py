"""The text that the catalog shows for a definition means the same as the definition."""

import re

import pytest

import aurora_engine as au
from tests.sql import case_files

pytestmark = pytest.mark.parametrize("is_pretty", [False, True])


def statements_of(name):
    """Those of a case file that make its definitions, before any of them is changed."""
    statements = [case.statement for case in case_files.read(case_files.CASES / "objects" / name).cases]
    return statements[: next(at for at, text in enumerate(statements) if text.startswith("SELECT"))]


def answer(session, statement):
    lines, _ = case_files.ask_engine(session, statement)
    return sorted(lines)


def test_a_shown_check_has_the_same_values(is_pretty):
    with au.open(memory=True) as db:
        session, written = db.sql_session(), {}
        for statement in statements_of("shown_expressions.sql"):
            session.sql(statement)
            if found := re.fullmatch(r"ALTER TABLE t ADD CONSTRAINT (\w+) CHECK (.*) NOT VALID", statement):
                written[found[1]] = answer(session, f"SELECT id, {found[2]} AS x FROM t")
        session.sql("SET search_path = ''")
        query = "SELECT conname, pg_get_expr(conbin, conrelid, $1) FROM pg_constraint WHERE NOT convalidated"
        shown = dict(session.sql(query, [is_pretty]).to_list())
        assert len(shown) > 100
        for name, text in shown.items():
            assert answer(session, f"SELECT id, {text} AS x FROM public.t") == written[name], text


def test_a_shown_view_has_the_same_rows(is_pretty):
    with au.open(memory=True) as db:
        session = db.sql_session()
        for statement in statements_of("shown_queries.sql"):
            session.sql(statement)
        session.sql("SET search_path = ''")
        query = "SELECT viewname, pg_get_viewdef('public.' || viewname, $1) FROM pg_views WHERE schemaname = 'public'"
        shown = dict(session.sql(query, [is_pretty]).to_list())
        assert len(shown) > 70
        for name, text in shown.items():
            rows = answer(session, f"TABLE public.{name}")
            assert not case_files.is_error(rows), text
            assert answer(session, text) == rows, text
