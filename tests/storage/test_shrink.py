"""A volume gets smaller when nobody needs some of its protection groups, and fills them again."""

from __future__ import annotations

import datetime as dt
import time
from pathlib import Path

import aurora_engine as au
from aurora_engine.status.metrics import metrics_of
from tests.support import PATIENCE_S

SEGMENT = 1 << 20


class Blob(au.Row, key="id"):
    id: int
    data: bytes


def test_released_groups_are_shown_and_what_fills_them_again_is_verified(tmp_path: Path) -> None:
    rows = [Blob(key, bytes(30_000)) for key in range(200)]
    with au.open(tmp_path / "c", segment_bytes=SEGMENT, window=dt.timedelta(milliseconds=100)) as db:
        kept = db.create_table("kept", Blob)
        db.load(db.create_table("gone", Blob), rows)
        db.drop_table("gone")
        deadline = time.monotonic() + PATIENCE_S
        while db.status().volume_bytes > 2 * SEGMENT or "group released" not in {event.what for event in db.events()}:
            assert time.monotonic() < deadline, db.status()
            with db.transaction() as tx:
                tx.upsert(kept, Blob(0, b""))
        assert db.status().segments_released >= 4
        assert "released)" in repr(db.status())
        metrics = {metric.name: metric.values for metric in metrics_of(db)}
        assert metrics["aurora_engine_volume_bytes"][""] <= 2 * SEGMENT
        db.load(db.create_table("again", Blob), rows[:100])
    report = au.verify(tmp_path / "c")
    assert not report.problems
    assert report.tables["again"].rows == 100
