"""A volume at its end: what is refused, what goes on, and what makes room again."""

from __future__ import annotations

from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex

SEGMENT = 1 << 20
MAX = 12 * SEGMENT


class Blob(au.Row, key="id"):
    id: int
    data: bytes


def fill(db: au.Cluster, table: au.Table[Blob], first: int) -> int:
    """Inserts rows of about a page until there is no room; gives the first key that had none."""
    for key in range(first, first + 1000):
        try:
            with db.transaction() as tx:
                tx.insert(table, Blob(key, bytes(30_000)))
        except ex.VolumeFull as full:
            assert (full.bytes_max, full.segment_bytes) == (MAX, SEGMENT)  # noqa: PT017 - which of the rows it is, is open
            assert "would exceed its limit of 12582912 bytes" in str(full)  # noqa: PT017
            return key
    raise AssertionError("the volume has no end")


def test_a_full_volume_reads_everything_and_goes_on_when_something_goes(tmp_path: Path) -> None:
    with au.open(tmp_path / "c", segment_bytes=SEGMENT, volume_bytes_max=MAX, replicas=1) as db:
        kept, other = db.create_table("kept", Blob), db.create_table("other", Blob)
        with db.transaction() as tx:
            tx.insert(kept, Blob(0, b""))
        end = fill(db, other, 0)
        assert end > 200
        assert db.status().segments == MAX // SEGMENT
        with pytest.raises(ex.VolumeFull):
            db.load(kept, [Blob(key, bytes(30_000)) for key in range(100, 150)])
        # Refused is refused: nothing of it is there, at the writer and at the replica.
        for view in (db.view(), db.reader.view(after=db.vdl)):
            with view:
                assert [row.id for row in view.range(other)] == list(range(end))
                assert [row.id for row in view.range(kept)] == [0]
        db.truncate(other)
        other = db.table("other", Blob)
        again = fill(db, other, 0)
        assert abs(again - end) <= 40
    with au.open(tmp_path / "c", volume_bytes_max=MAX) as db:
        kept = db.table("kept", Blob)
        assert len(list(db.scan(db.table("other", Blob)))) == again
        db.drop_table("other")
        assert fill(db, kept, 1) >= end
    # The bound is that of who has the cluster open.
    with au.open(tmp_path / "c") as db, db.transaction() as tx:
        tx.insert(db.table("kept", Blob), Blob(5000, bytes(30_000)))


@pytest.mark.parametrize("wrong", [0, SEGMENT - 1, (128 << 40) + 1])
def test_bounds_that_no_volume_has_are_refused(wrong: int) -> None:
    with pytest.raises(ex.InvalidOption, match="volume_bytes_max"):
        au.open(memory=True, segment_bytes=SEGMENT, volume_bytes_max=wrong)


def test_a_load_that_failed_leaves_its_room_to_the_next() -> None:
    """The background gave it back every five seconds: until then the corrected load found the volume full."""
    rows = [(key, bytes(3_000)) for key in range(2_500)]
    with au.open(memory=True, segment_bytes=SEGMENT, volume_bytes_max=MAX) as db:
        table = db.create_table("blobs", Blob)
        for _ in range(3):
            with pytest.raises(ex.LoadOrder):
                db.load(table, [*rows, (-1, b"")], sort=False)
        assert db.load(table, rows) == len(rows)
