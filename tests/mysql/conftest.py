from collections.abc import Iterator

import pytest

import aurora_engine as au
from tests.mysql.servers import Server, serving


@pytest.fixture
def served() -> Iterator[Server]:
    """Our server on an empty cluster in memory."""
    with au.open(memory=True) as db, serving(db) as server:
        yield server


@pytest.fixture(scope="module")
def served_module() -> Iterator[Server]:
    """The same for all tests of a module."""
    with au.open(memory=True) as db, serving(db) as server:
        yield server
