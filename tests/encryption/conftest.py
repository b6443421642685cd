import pytest

import aurora_engine as au
from tests.encryption.markers import KEY, plant


@pytest.fixture
def encrypted(cluster_dir):
    """A closed cluster with the marker."""
    with au.open(cluster_dir, encryption_key=KEY) as db:
        plant(db)
    return cluster_dir
