import contextlib
from collections.abc import Iterator

import pytest

from aurora_engine.replication.postgres import follower
from tests.logical.source import SETTINGS, Source
from tests.sql import postgres


@pytest.fixture(scope="module")
def source_server() -> Iterator[postgres.Server]:
    with postgres.running_server(**SETTINGS) as server:
        yield server


@pytest.fixture
def source(source_server: postgres.Server, monkeypatch: pytest.MonkeyPatch) -> Iterator[Source]:
    """List it before the cluster, so that the cluster closes first."""
    # The pause after an error grows with the time that the attempt took, and so with the machine's load.
    monkeypatch.setattr(follower, "_PAUSE_MAX_S", 1.0)
    with contextlib.closing(Source(source_server)) as database:
        yield database
