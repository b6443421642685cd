import contextlib
from collections.abc import Iterator

import pytest

from tests.logical.source import SETTINGS, Source
from tests.sql import postgres


@pytest.fixture(scope="module")
def source_server() -> Iterator[postgres.Server]:
    with postgres.running_server(**SETTINGS) as server:
        yield server


@pytest.fixture
def source(source_server: postgres.Server) -> Iterator[Source]:
    """List it before the cluster, so that the cluster closes first."""
    with contextlib.closing(Source(source_server)) as database:
        yield database
