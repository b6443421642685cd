from collections.abc import Iterator

import pytest

import aurora_engine as au
from tests.binlog.peers import reset
from tests.mysql.servers import NOT_INSTALLED, PROGRAMS, Server, running_mysql, serving


@pytest.fixture
def logged() -> Iterator[Server]:
    """Our server on an empty cluster whose change log is on."""
    with au.open(memory=True) as db, serving(db) as server:
        db.enable_change_log()
        yield server


@pytest.fixture(scope="package")
def _one_mysql() -> Iterator[Server]:
    if not (PROGRAMS / "mysqld").exists():
        pytest.skip(NOT_INSTALLED)
    # Without workers, the status has the text of an error.
    with running_mysql(replica_parallel_workers=0) as server:
        yield server


@pytest.fixture
def mysql(_one_mysql: Server) -> Iterator[Server]:
    """A real MySQL with no databases, no source and an empty log."""
    yield _one_mysql
    reset(_one_mysql)
