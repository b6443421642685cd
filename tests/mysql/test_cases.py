"""The server answers the statements in ``cases/`` as MySQL did. ``answers.py`` describes the format."""

import pytest

from tests.mysql import answers
from tests.sql import case_files


@pytest.mark.parametrize("path", case_files.paths(answers.CASES), ids=lambda path: path.stem)
def test_the_answers_are_those_of_mysql(served, path):
    with answers.fresh_session(served) as connection:
        report = case_files.check(path, lambda case: answers.ask(connection, case.statement))
    if report:
        pytest.fail(report, pytrace=False)
