from collections.abc import Iterator

import psycopg
import pytest

import aurora_engine as au
from tests.server.running import Running, serving


@pytest.fixture
def served() -> Iterator[Running]:
    """A server on an empty cluster in memory."""
    with au.open(memory=True) as db, serving(db) as running:
        yield running


@pytest.fixture(scope="module")
def served_module() -> Iterator[Running]:
    """The same for all tests of a module."""
    with au.open(memory=True) as db, serving(db) as running:
        yield running


@pytest.fixture
def connection(served) -> Iterator[psycopg.Connection]:
    """A connection to ``served`` in autocommit mode."""
    with served.connect() as opened:
        yield opened
