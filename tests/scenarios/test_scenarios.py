import contextlib
from pathlib import Path

import pytest

import aurora_engine as au
from tests.mysql import servers
from tests.scenarios import script, sides
from tests.sql import postgres


def scenarios(dialect):
    paths = sorted((Path(__file__).parent / dialect).glob("*.sql"))
    return [pytest.param(steps, id=f"{of.stem}: {name}") for of in paths for name, steps in script.read(of).items()]


@pytest.fixture(scope="module")
def real_postgres():
    with postgres.running_server(deadlock_timeout="1ms") as server:
        server.create_superuser("admin")
        yield server


@pytest.fixture(scope="module")
def real_mysql():
    with servers.running_mysql(log_bin_trust_function_creators="ON") as server:
        yield server


@pytest.fixture
def served(cluster_dir):
    """A shared cluster, as `aurora-engine serve` opens it."""
    with au.open(cluster_dir, shared=True) as db, servers.serving(db) as server:
        yield server, f"postgresql://admin@{servers.HOST}:{server.server.port}/aurora"


def compare(steps, real, ours):
    with contextlib.closing(real), contextlib.closing(ours):
        try:
            expected = script.play(steps, real)
        finally:
            real.clear()
        found = script.play(steps, ours)
    pairs = zip(found, expected, strict=True)
    differences = [f"{own[0]}\n  ours: {own[1]}\n  real: {other[1]}" for own, other in pairs if own != other]
    if differences:
        pytest.fail("\n".join(differences), pytrace=False)


@pytest.mark.parametrize("steps", scenarios("postgresql"))
def test_as_in_postgresql(steps, real_postgres, served):
    compare(steps, sides.Postgres(real_postgres.url("postgres", "admin")), sides.Postgres(served[1]))


@servers.needs_mysql
@pytest.mark.parametrize("steps", scenarios("mysql"))
def test_as_in_mysql(steps, real_mysql, served):
    compare(steps, sides.MySql(real_mysql), sides.OurMySql(*served))
