"""Generated statements get the same answers whatever their plans, and in the full tier those of PostgreSQL."""

import contextlib
import functools
from collections.abc import Callable, Iterator

import pytest

import aurora_engine as au
from tests.sql import access_generator, case_files, generator
from tests.sql.search import kinds, search_generator
from tests.support import count

SEEDS = range(int(count(quick=4, full=40)))
QUERIES_PER_SEED = int(count(quick=75, full=100))
REPORTS_MAX = 5
# A duplicate key, and the statements after it in its transaction. Two engines could agree on any other error, too.
EXPECTED_ERRORS = [case_files.format_error("23505"), case_files.format_error("25P02")]
# The values of `aurora_parallel_query` and `aurora_access_paths` that are compared.
MODES = [("off", "off"), ("force", "on"), ("off", "force")]

# Runs a statement. Returns the answer, and the message if that is an error.
Ask = Callable[[str], tuple[case_files.Answer, str]]


@pytest.fixture
def engines(server) -> Iterator[dict[str, Ask]]:
    """Each has an empty database of its own. The first one is the reference."""
    with contextlib.ExitStack() as stack:
        by_name = {"PostgreSQL": stack.enter_context(server.fresh_session()).ask} if server else {}
        for push_down, access_paths in MODES:
            session = stack.enter_context(au.open(memory=True)).sql_session()
            session.sql(f"SET aurora_parallel_query = {push_down}")
            session.sql(f"SET aurora_access_paths = {access_paths}")
            name = f"push-down {push_down}, access paths {access_paths}"
            by_name[name] = functools.partial(case_files.ask_engine, session)
        yield by_name


def disagreements(engines: dict[str, Ask], statement: str, errors: list[case_files.Answer]) -> list[str]:
    (reference, (expected, error)), *others = [(name, ask(statement)) for name, ask in engines.items()]
    if case_files.is_error(expected) and expected not in errors:
        return [f"{reference} failed: {expected[0]} {error}"]
    differences = [(name, case_files.difference(statement, expected, *answer)) for name, answer in others]
    return [f"{name} differs from {reference}:\n{difference}" for name, difference in differences if difference]


def compare(engines: dict[str, Ask], script: Iterator[generator.Statement], errors: list[case_files.Answer]) -> None:
    """Fails if the engines differ on a statement, or the first gives an error that is not one of ``errors``."""
    # The schema and the changes so far, with the failures in their places: a script that reproduces them.
    report = []
    failure_count = shown_length = 0
    for statement in script:
        found = disagreements(engines, statement.sql, errors)
        if found or not statement.is_query:
            report.append(f"{statement.sql};")
        if found:
            report += [f"-- {line}" for line in "\n".join(found).splitlines()]
            failure_count, shown_length = failure_count + 1, len(report)
            # After a change that went wrong, the databases no longer hold the same rows.
            if failure_count == REPORTS_MAX or not statement.is_query:
                break
    if failure_count:
        pytest.fail("\n".join(report[:shown_length]), pytrace=False)


@pytest.mark.parametrize("seed", SEEDS)
def test_generated_statements_get_the_same_answers(engines, seed):
    compare(engines, generator.script(seed, QUERIES_PER_SEED), EXPECTED_ERRORS)


@pytest.mark.parametrize("seed", SEEDS)
def test_statements_that_indexes_serve_get_the_same_answers(engines, seed):
    compare(engines, access_generator.PostgresStatements(seed).script(QUERIES_PER_SEED), [])


@pytest.mark.parametrize("seed", range(int(count(quick=1, full=8))))
@pytest.mark.parametrize("kind", kinds.KINDS)
def test_searches_get_the_same_answers_with_and_without_their_index(engines, kind, seed):
    compare(engines, search_generator.script(kind, seed, int(count(quick=30, full=100))), [])
