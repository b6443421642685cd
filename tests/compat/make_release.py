"""Stores what a release writes and offers: ``python -m tests.compat.make_release tests/data/releases/X.Y``.

Run it once with the release's own build installed, and commit the result. Never regenerate a stored release.
"""

from __future__ import annotations

import json
import multiprocessing
import os
import signal
import sys
import tarfile
import tempfile
import time
from pathlib import Path

import aurora_engine as au
from tests.compat import manual, sample


def write_and_die(path: Path) -> None:
    db = au.open(path)
    sample.write(db)
    os.kill(os.getpid(), signal.SIGKILL)


def write_clusters(folder: Path) -> None:
    """One cluster for each feature level, and one that was killed."""
    with au.open(folder / "closed") as db:
        sample.write(db)
    with au.open(folder / "degraded") as db:
        sample.write(db)
        db.faults.az_down("az3")
        # A zone leaves the quorum after ten minutes.
        while not any(event.what == "zone excluded" for event in db.events()):
            time.sleep(1)
    with au.open(folder / "log-only", tails=True) as db:
        sample.write(db)
    with au.open(folder / "spread", nodes=[(f"az{n % 3 + 1}", f"node{n}") for n in range(9)]) as db:
        sample.write(db)
    child = multiprocessing.get_context("spawn").Process(target=write_and_die, args=(folder / "killed",))
    child.start()
    child.join()
    assert child.exitcode == -signal.SIGKILL


def write_backups(folder: Path) -> None:
    for name, key in (("backup-plain", None), ("backup-encrypted", sample.BACKUP_KEY)):
        with au.open(memory=True, backup=folder / name, backup_key=key) as db:
            db.backup_now()
            sample.write(db)
            db.backup_now()


def main(release: Path) -> None:
    release.mkdir(parents=True)
    with tempfile.TemporaryDirectory() as folder:
        write_clusters(Path(folder))
        write_backups(Path(folder))
        for path in Path(folder).iterdir():
            with tarfile.open(release / f"{path.name}.tar.xz", "w:xz") as archive:
                archive.add(path, ".")
    (release / "manual.json").write_text(json.dumps(manual.shown()) + "\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
