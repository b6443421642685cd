"""A cluster that was closed during a repair was called damaged: its tables were rebuilt from the node that was being
filled, which had the newest commit and not the oldest pages."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

import aurora_engine as au


class Note(au.Row, key="id"):
    id: int
    text: str


def test_tables_are_rebuilt_from_a_node_that_is_filled(tmp_path: Path) -> None:
    with au.open(tmp_path) as db:
        db.load(db.create_table("notes", Note), ((key, os.urandom(32).hex()) for key in range(5_000)))
    shutil.rmtree(tmp_path / "az1/node1")
    with au.open(tmp_path, repair_bytes_per_s=1) as db:
        db.insert_many(db.table("notes", Note), [Note(-1, "the newest")])
    with au.verify(tmp_path) as report:
        assert report.ok, str(report)
        assert "rebuilt from node az1/node2" in str(report)
