"""Where a scheduled restore drill puts its six copies, and how much space it may take."""

from __future__ import annotations

import contextlib
import errno
import os
import shutil
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from aurora_engine._util.arguments import invalid_option
from aurora_engine._util.urls import is_url

PREFIX = "aurora-drill-"
"""The start of the name of a drill's temporary directory."""


@dataclass(frozen=True)
class DrillSpace:
    """The parent of the temporary directories of scheduled drills."""

    directory: Path | None
    """``None`` restores into memory."""

    @classmethod
    def choose(cls, chosen: Path | None, cluster: str | None, *, read_only: bool) -> DrillSpace:
        """Defaults to the cluster's own storage, because the system's temporary directory is often memory."""
        if chosen is not None or cluster is None:
            return cls(chosen)
        if is_url(cluster):
            return cls(Path(tempfile.gettempdir()))
        home = Path(cluster).absolute()
        return cls(home.parent if read_only else home)

    def guard(self) -> Callable[[], None]:
        """Returns a check that raises ``OSError`` once the free space has halved since its first call."""
        directory = self.directory
        if directory is None:
            return lambda: None
        free_before: int | None = None

        def check() -> None:
            nonlocal free_before
            free = shutil.disk_usage(directory).free
            free_before = free if free_before is None else free_before
            if free < free_before // 2:
                raise OSError(
                    errno.ENOSPC,
                    f"the drill needs more than half of the free space in {directory}; "
                    "pass backup_drill_directory= with a directory on a larger disk",
                )

        return check


def check_drill_directory(directory: object) -> Path | None:
    """Validates the option ``backup_drill_directory``."""
    if directory is None:
        return None
    if not isinstance(directory, (str, os.PathLike)) or not Path(directory).expanduser().is_dir():
        raise invalid_option("backup_drill_directory", "an existing directory", repr(directory))
    return Path(directory).expanduser().absolute()


def remove_killed_drills(cluster: Path) -> None:
    """Removes what the drills of an earlier owner have left in a cluster's directory."""
    # The cluster is open and works without this, also when the process has no descriptor to spare.
    with contextlib.suppress(OSError):
        for leftover in cluster.glob(f"{PREFIX}*"):
            shutil.rmtree(leftover, ignore_errors=True)
