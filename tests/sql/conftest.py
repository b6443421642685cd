from collections.abc import Iterator

import pytest

from tests.sql import postgres
from tests.support import QUICK


@pytest.fixture(scope="module")
def server() -> Iterator[postgres.Server | None]:
    """PostgreSQL, in the full tier."""
    if QUICK:
        yield None
        return
    if postgres.find_programs() is None:
        pytest.skip(postgres.NOT_INSTALLED)
    with postgres.running_server() as running:
        yield running
