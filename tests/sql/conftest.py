from collections.abc import Iterator

import pytest

import aurora_engine as au
from tests.sql import postgres
from tests.support import PATIENCE_S, QUICK


@pytest.fixture(scope="module")
def server() -> Iterator[postgres.Server | None]:
    """PostgreSQL, in the full tier."""
    if QUICK:
        yield None
        return
    with postgres.running_server() as running:
        yield running


@pytest.fixture(params=["exclusive", "follower"])
def members(request, tmp_path):
    """Two ways into one cluster."""
    if request.param == "exclusive":
        with au.open(memory=True) as db:
            yield db, db
    else:
        options = {"shared": True, "lease": PATIENCE_S}
        with au.open(tmp_path / "db", **options) as owner, au.open(tmp_path / "db", **options) as follower:
            yield follower, owner
