"""Makes the copies of a cluster that must carry its feature level."""

from collections.abc import Callable
from pathlib import Path

import aurora_engine as au


def closed_copies(folder: Path, fill: Callable, **options) -> list[Path]:
    """Fills a new cluster. Returns its path, and those of a clone and of a restored backup."""
    with au.open(folder / "db", backup=folder / "backup", **options) as db:
        fill(db)
        db.backup_now()
        db.clone(folder / "clone").close()
    au.restore(folder / "backup", folder / "restored", wait=True).close()
    return [folder / name for name in ("db", "clone", "restored")]
