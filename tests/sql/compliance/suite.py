"""The suite's tests, from the installed package."""

import pytest
from sqlalchemy.testing import suite
from sqlalchemy.testing.suite import *  # noqa: F403


class ComponentReflectionTestExtra(suite.ComponentReflectionTestExtra):
    # Its requirement also means that every index is reflected with a list of included columns.
    test_reflect_covering_index = pytest.mark.skip("INCLUDE is not supported")(
        suite.ComponentReflectionTestExtra.test_reflect_covering_index
    )
