"""A cluster that crashed in a backtrack, whose manifest still has the roles to put back."""

from ast import literal_eval
from pathlib import Path

import pytest

import aurora_engine as au
from tests.compat.releases import FORMAT_15, unpack
from tests.sql.cluster.test_backtracked_roles import check_backtracked, crash_in_a_backtrack, is_incomplete

KEYS = {"plain": b"", "encrypted": bytes(range(32))}


def create_sample(folder: Path) -> None:
    for name, key in KEYS.items():
        (folder / f"{name}.roles").write_text(repr(crash_in_a_backtrack(folder / name, key)))


@pytest.mark.parametrize("name", KEYS)
def test_an_open_completes_a_stored_backtrack(tmp_path: Path, name: str) -> None:
    folder = unpack(FORMAT_15, "backtrack", tmp_path)
    assert is_incomplete(folder / name)
    with au.open(folder / name, create=False, encryption_key=KEYS[name] or None) as db:
        check_backtracked(db, literal_eval((folder / f"{name}.roles").read_text()))
    assert not is_incomplete(folder / name)
