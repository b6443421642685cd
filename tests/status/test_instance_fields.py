"""An instance's status says how it joined, so that nobody has to guess that from its name."""

from pathlib import Path

import pytest

import aurora_engine as au


@pytest.mark.parametrize("name", [None, "worker-1"])
def test_an_owner_shows_whether_it_joined_as_a_worker(cluster_dir: Path, name: str | None) -> None:
    with au.open(cluster_dir, shared=True, name=name) as db:
        (owner,) = db.status().instances
    assert (owner.role, owner.is_worker) == ("writer", name is None)
