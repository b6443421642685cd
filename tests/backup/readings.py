"""A small backup that the tests of object stores write and read back."""

from __future__ import annotations

import random

import aurora_engine as au
from tests.readings import Reading, content

ROWS = {number: number * number for number in range(50)}


class Photo(au.Row, key="id"):
    id: int
    data: bytes


def add_photos(db: au.Cluster) -> list[Photo]:
    """Commits enough incompressible rows for an object of two parts.

    The cluster needs a long ``backup_interval``, because an upload during the commit would split the object.
    """
    db.backup_now()
    photos = [Photo(number, random.Random(number).randbytes(2_000)) for number in range(5_000)]
    db.insert_many(db.create_table("photos", Photo), photos)
    return photos


def fill(db: au.Cluster, rows: dict[int, int] = ROWS) -> None:
    """Commits rows, and waits until the backup has them."""
    table = db.create_table("readings", Reading, exist_ok=True)
    db.insert_many(table, [Reading(*row) for row in rows.items()])
    db.backup_now()


def back_up(url: str) -> None:
    """Writes a backup of ``ROWS`` with the snapshot ``kept``."""
    with au.open(memory=True, backup=url) as db:
        fill(db)
        db.snapshot("kept")
        db.backup_now()


def restored(url: str) -> dict[int, int]:
    """The rows that the engine restores."""
    with au.restore(url, memory=True) as db:
        return content(db)


def verified(url: str) -> dict[int, int]:
    """The rows that the verifier reads."""
    with au.verify(url) as report:
        report.raise_for_problems()
        return {row["id"]: row["value"] for row in report.rows("readings")}
