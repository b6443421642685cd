"""A copy of a crashed cluster's directory shares the nodes outside it, but may lack the end of the WAL."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex

CRASH = """
import os, shutil, sys, aurora_engine as au
nodes = [(f"az{n % 3 + 1}", os.path.abspath(f"disk{n}")) for n in range(6)]
db = au.open("db", nodes=nodes, encryption_key=bytes.fromhex(sys.argv[1]) or None)
db.sql("CREATE TABLE t AS SELECT 1 AS id")
shutil.copytree("db", "early", ignore=shutil.ignore_patterns("*.sock"))
db.sql("INSERT INTO t VALUES (2)")
os._exit(0)
"""


@pytest.fixture(params=[None, bytes(32)], ids=["plain", "encrypted"])
def key(request: pytest.FixtureRequest, tmp_path: Path) -> bytes | None:
    """The key of a cluster that has crashed in ``db``. The copy in ``early`` lacks its last commit."""
    found: bytes | None = request.param
    subprocess.run([sys.executable, "-c", CRASH, (found or b"").hex()], cwd=tmp_path, check=True)
    return found


def ids(db: au.Cluster) -> list[int]:
    with db:
        return [number for (number,) in db.sql("SELECT id FROM t ORDER BY id").to_list()]


@pytest.mark.parametrize("name", ["early", "db"])
def test_a_copy_is_refused_and_the_moved_original_opens(tmp_path: Path, key: bytes | None, name: str) -> None:
    original = (tmp_path / "db").rename(tmp_path / "moved")
    copy = (tmp_path / "early").rename(tmp_path / name)
    with pytest.raises(ex.Corrupt, match="may lack its newest commits"):
        au.open(copy, encryption_key=key)
    assert ids(au.open(original, encryption_key=key)) == [1, 2]


def test_a_copy_is_compared_with_an_original_that_is_still_there(tmp_path: Path, key: bytes | None) -> None:
    with pytest.raises(ex.Corrupt, match="is a stale copy"):
        au.open(tmp_path / "early", encryption_key=key)
    copy = shutil.copytree(tmp_path / "db", tmp_path / "late", ignore=shutil.ignore_patterns("*.sock"))
    assert ids(au.open(copy, encryption_key=key)) == [1, 2]


def test_a_copy_from_after_the_crash_opens_once_confirmed(tmp_path: Path, key: bytes | None) -> None:
    copy = shutil.copytree(tmp_path / "db", tmp_path / "late", ignore=shutil.ignore_patterns("*.sock"))
    shutil.rmtree(tmp_path / "db")
    with pytest.raises(ex.Corrupt, match="pass salvage=True if the copy was made after"):
        au.open(copy, encryption_key=key)
    assert ids(au.open(copy, encryption_key=key, salvage=True)) == [1, 2]
    closed = shutil.copytree(copy, tmp_path / "closed")
    shutil.rmtree(copy)
    assert ids(au.open(closed, encryption_key=key)) == [1, 2], "a clean close records the end of the WAL"
