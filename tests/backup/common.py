"""A table of numbers, for the tests of backup settings, histories and clocks."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import aurora_engine as au

KEY = bytes(range(32))


class Number(au.Row, key="id"):
    id: int


def add(db: au.Cluster, number: int) -> au.Commit:
    table = db.create_table("numbers", Number, exist_ok=True)
    with db.transaction() as tx:
        tx.insert(table, Number(number))
    assert tx.committed is not None
    return tx.committed


def numbers(db: au.Cluster) -> list[int]:
    return sorted(row.id for row in db.scan(db.table("numbers", Number)))


def restored(url: str | Path, **options: Any) -> list[int]:
    with au.restore(url, memory=True, **options) as db:
        return numbers(db)


def verified(url: str | Path, **options: Any) -> list[int]:
    with au.verify(url, **options) as report:
        report.raise_for_problems()
        return [row["id"] for row in report.rows("numbers")]


def files(directory: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}
