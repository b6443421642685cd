"""A table of numbers, for the tests of backup settings, histories and clocks."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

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


@contextlib.contextmanager
def successor(url: str | Path, path: Path | None = None, **options: Any) -> Iterator[au.Cluster]:
    """A cluster that is restored from a location, and confirmed as a writer there."""
    with pytest.warns(au.BackupWarning, match="is paused: this cluster was restored"):
        db = au.restore(url, path, memory=path is None, backup=url, wait=True, **options)
    with db:
        db.backup.confirm()
        yield db


def verified(url: str | Path, **options: Any) -> list[int]:
    with au.verify(url, **options) as report:
        report.raise_for_problems()
        return [row["id"] for row in report.rows("numbers")]


def files(directory: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}
