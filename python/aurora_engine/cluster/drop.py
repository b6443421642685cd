"""Deletes a cluster, and by default keeps a final snapshot."""

from __future__ import annotations

import contextlib
import datetime as dt
import os
import re
import shutil
from pathlib import Path

from aurora_engine.cluster.open import open as open_cluster
from aurora_engine.exceptions import InvalidOption

OF_NODE = re.compile(
    r"(identity|state|creating)(\.new)?|layers(\.list)?|blobs|log|manifest(-\d+|\.tmp)",
)
"""Matches the files and directories that a storage node creates."""


def drop_cluster(
    path: str | os.PathLike[str],
    *,
    name: str,
    final_snapshot: str | os.PathLike[str] | None = None,
    skip_final_snapshot: bool = False,
) -> Path | None:
    """Deletes a cluster. By default a final snapshot is kept next to it as an independent cluster.

    Args:
        path: The cluster's directory. The cluster must not be open.
        name: The last component of ``path``, repeated as a confirmation.
        final_snapshot: A new directory on the same file system for the final snapshot. Defaults to
            ``<path>.final-<time>``. The snapshot is an ordinary cluster: open it to get the data back.
        skip_final_snapshot: Do not keep a final snapshot.

    Returns:
        The directory of the final snapshot, or ``None`` if it was skipped.

    Raises:
        InvalidOption: ``name`` does not match the directory.
        NotACluster, AlreadyOpen, QuorumLost: The cluster cannot be opened. Nothing was deleted.
    """
    home = Path(path).resolve()
    if name != home.name:
        message = f"option name: expected {home.name!r}, the name of the directory to drop, got {name!r}"
        raise InvalidOption(message, option="name", expected=home.name, got=name)
    if skip_final_snapshot and final_snapshot is not None:
        raise InvalidOption(
            "option final_snapshot cannot be combined with skip_final_snapshot=True",
            option="final_snapshot",
            expected="none with skip_final_snapshot=True",
            got=os.fspath(final_snapshot),
        )
    kept = None
    with open_cluster(home, create=False) as db:
        nodes = [(home / node.path).resolve() for node in db.status().nodes]
        if not skip_final_snapshot:
            time = dt.datetime.now(dt.UTC).strftime("%Y%m%dT%H%M%S%f")
            kept = Path(final_snapshot or f"{home}.final-{time}").resolve()
            db.clone(kept).close()
    # From one moment to the next there is no cluster here any more; what is left of it is only to be cleared away.
    gone = home.with_name(f"{home.name}.dropped-{os.getpid()}")
    home.rename(gone)
    shutil.rmtree(gone)
    for node in nodes:
        if not node.is_relative_to(home):
            _clear(node)
    return kept


def _clear(node: Path) -> None:
    """Remove a node's files from its directory, and that too if nobody else has anything there."""
    for entry in node.iterdir() if node.is_dir() else ():
        if OF_NODE.fullmatch(entry.name):
            if entry.is_dir():
                shutil.rmtree(entry, ignore_errors=True)
            else:
                entry.unlink(missing_ok=True)
    with contextlib.suppress(OSError):
        node.rmdir()
