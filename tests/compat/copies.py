"""Makes the copies of a cluster that must carry its feature level, and those that bring its old forms back."""

import contextlib
from collections.abc import Callable, Iterator
from pathlib import Path
from unittest import mock

import aurora_engine as au
from tests.changes.workload import catch_up

WAYS_BACK = (
    "backup",
    "snapshot in a backup",
    "snapshot",
    "backtrack",
    "backtrack in SQL",
    "promotion",
    "promotion after the upgrade",
)


def closed_copies(folder: Path, fill: Callable, **options) -> list[Path]:
    """Fills a new cluster. Returns its path, and those of a clone and of a restored backup."""
    with au.open(folder / "db", backup=folder / "backup", **options) as db:
        fill(db)
        db.backup_now()
        db.clone(folder / "clone").close()
    au.restore(folder / "backup", folder / "restored", wait=True).close()
    return [folder / name for name in ("db", "clone", "restored")]


@contextlib.contextmanager
def brought_back(old: Path, way: str) -> Iterator[au.Cluster]:
    """Opens a writable cluster that has got the state of an old one in one of the ``WAYS_BACK``."""
    backup, copy = old.with_name("backup"), old.with_name("copy")
    # An earlier release would have made these, so nothing is converted yet.
    with mock.patch("aurora_engine.api.open.upgrade_catalog"), au.open(old, backup=backup) as db:
        db.snapshot("old")
        db.backup_now()
        if way.startswith("promotion"):
            db.create_region_replica(copy, region="elsewhere").close()
    with contextlib.ExitStack() as stack:
        if way not in {"backup", "promotion"}:
            db = stack.enter_context(au.open(old, backup=backup))
        if way == "backtrack":
            db.backtrack("old")
            yield db
        elif way == "backtrack in SQL":
            db.sql("SELECT aurora_backtrack('old')").to_list()
            yield db
        elif way == "snapshot":
            yield stack.enter_context(db.clone(copy, at="old"))
        elif way.startswith("promotion"):
            replica = stack.enter_context(au.open(copy))
            if way != "promotion":
                catch_up(replica, db)
            replica.promote()
            yield replica
        else:
            yield stack.enter_context(au.restore(backup, copy, at=None if way == "backup" else "old", wait=True))
