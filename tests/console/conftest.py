from __future__ import annotations

from collections.abc import Iterator

import pytest

import aurora_engine as au
from aurora_engine.server import Server
from tests.console.client import PASSWORD, Client


@pytest.fixture
def server(db: au.Cluster) -> Iterator[Server]:
    """It has the ordinary role ``ann``, who may read ``shared`` but not ``secret``."""
    db.sql(f"CREATE ROLE ann LOGIN PASSWORD '{PASSWORD}'")
    for table in ("shared", "secret"):
        db.sql(f"CREATE TABLE {table} (id int PRIMARY KEY, note text)")
        db.sql(f"INSERT INTO {table} VALUES (1, 'one'), (2, 'two')")
    db.sql("GRANT SELECT ON shared TO ann")
    with db.serve(port=0, console_port=0, password=PASSWORD) as running:
        yield running


@pytest.fixture
def visitor(server: Server) -> Client:
    return Client(server.console_url)


@pytest.fixture
def admin(visitor: Client) -> Client:
    return visitor.log_in()


@pytest.fixture
def ann(visitor: Client) -> Client:
    return visitor.log_in("ann")
