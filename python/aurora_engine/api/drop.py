"""Deletes a cluster, and by default keeps a final snapshot."""

from __future__ import annotations

import contextlib
import datetime as dt
import errno
import glob
import os
import re
import shutil
import warnings
from pathlib import Path
from urllib.parse import urlsplit

from aurora_engine._engine import drop_distributed
from aurora_engine._util.arguments import cluster_place
from aurora_engine._util.paths import location
from aurora_engine._util.urls import is_url
from aurora_engine.api.open import open as open_cluster
from aurora_engine.backup import Key, key_of
from aurora_engine.exceptions import AlreadyOpen, InvalidOption

OF_NODE = re.compile(
    r"(identity|state|creating)(\.new)?|layers(\.list)?|blobs|log|manifest(-\d+|\.tmp)|\.damaged-\d+",
)
"""Matches the files and directories that a storage node creates."""
OF_CLUSTER = re.compile(
    r"(creating|restoring|events|warm)(\.new)?|log|sort|members|owner\.(lock|sock)|status\.sock|manifest(-\d+|\.tmp)",
)
"""Matches what a cluster creates in its directory, besides nodes."""


def drop_cluster(
    path: str | os.PathLike[str],
    *,
    name: str,
    final_snapshot: str | os.PathLike[str] | None = None,
    skip_final_snapshot: bool = False,
    tls: str | os.PathLike[str] | None = None,
    encryption_key: Key | None = None,
) -> Path | None:
    """Deletes a cluster. By default a final snapshot is kept next to it as an independent cluster.

    A directory stays if it is a mount point, or if it has other files, such as a key or a backup. The nodes of a
    distributed cluster are erased and become spares. A warning names those that did not answer.

    Args:
        path: The cluster's directory or URL. The cluster must not be open.
        name: The last component of ``path``, repeated as a confirmation.
        final_snapshot: A new directory for the final snapshot. Defaults to ``<path>.final-<time>``. The snapshot is an
            ordinary cluster: open it to get the data back. A distributed cluster has no default.
        skip_final_snapshot: Do not keep a final snapshot.
        tls: For a URL, as in ``open``.
        encryption_key: The key of an encrypted cluster, which the final snapshot keeps.

    Returns:
        The directory of the final snapshot, or ``None`` if it was skipped.

    Raises:
        InvalidOption: ``name`` does not match the directory.
        NotACluster, AlreadyOpen, QuorumLost: The cluster cannot be opened. Nothing was deleted.
    """
    if skip_final_snapshot and final_snapshot is not None:
        raise InvalidOption(
            "option final_snapshot cannot be combined with skip_final_snapshot=True",
            option="final_snapshot",
            expected="none with skip_final_snapshot=True",
            got=os.fspath(final_snapshot),
        )
    url, remote = cluster_place(path, tls) if tls is not None or is_url(path) else (None, None)
    if url is not None and remote is not None:
        _confirm(name, urlsplit(url).path.strip("/"), "cluster")
        return _drop_distributed(
            url, remote[0], final_snapshot, encryption_key, skip_final_snapshot=skip_final_snapshot
        )
    home, kept = Path(location(path)).resolve(), None
    _confirm(name, home.name, "directory")
    with open_cluster(home, create=False, encryption_key=encryption_key) as db:
        nodes = [(home / node.path).resolve() for node in db.status().nodes]
        if not skip_final_snapshot:
            time = dt.datetime.now(dt.UTC).strftime("%Y%m%dT%H%M%S%f")
            kept = Path(location(final_snapshot or f"{home}.final-{time}")).resolve()
            db.clone(kept).close()
    has_mounts = any(above.is_mount() for node in nodes for above in _between(home, node))
    zones = {wal.parent.parent for wal in home.glob("*/log/log-[0-9]*")}
    ours = {*zones, *(above for node in nodes for above in _between(home, node))}
    has_others = any(entry not in ours and not OF_CLUSTER.fullmatch(entry.name) for entry in home.iterdir())
    if has_mounts or has_others or not _remove(home):
        _clear(home, OF_CLUSTER)
        for zone in zones:
            shutil.rmtree(zone / "log")
    for node in nodes:
        _clear(node, OF_NODE)
        if node.is_relative_to(home):
            for aside in node.parent.glob(f"{glob.escape(node.name)}.damaged-*"):
                shutil.rmtree(aside)
    for directory in (*(above for node in nodes for above in (node, *_between(home, node))), *zones, home):
        with contextlib.suppress(OSError):
            directory.rmdir()
    return kept


def _confirm(name: str, expected: str, kind: str) -> None:
    if name != expected:
        message = f"option name: expected {expected!r}, the name of the {kind} to drop, got {name!r}"
        raise InvalidOption(message, option="name", expected=expected, got=name)


def _drop_distributed(
    url: str, tls: str, final_snapshot: str | os.PathLike[str] | None, key: Key | None, *, skip_final_snapshot: bool
) -> Path | None:
    kept = None if final_snapshot is None else Path(location(final_snapshot)).resolve()
    if kept is None and not skip_final_snapshot:
        message = (
            "the final snapshot of a distributed cluster has no default; pass final_snapshot or skip_final_snapshot"
        )
        raise InvalidOption(message, option="final_snapshot", expected="a new directory", got=None)
    try:
        if kept is not None:
            with open_cluster(url, tls=tls, create=False, encryption_key=key) as db:
                db.clone(kept).close()
        left = drop_distributed(url, tls, key_of(key, "encryption_key"))
    except AlreadyOpen as error:
        message = (
            f"cannot drop {url}: it is open; stop its SQL servers and close all handles, but leave the nodes running"
        )
        raise AlreadyOpen(message, path=error.path, pid=error.pid) from error
    if left:
        message = f"the cluster is dropped, but {', '.join(left)} did not answer; empty the node directories there"
        warnings.warn(message, RuntimeWarning, stacklevel=3)
    return kept


def _between(home: Path, node: Path) -> list[Path]:
    """A node's directory and those above it, as far as they are below the cluster's directory."""
    return [above for above in (node, *node.parents) if home in above.parents]


def _remove(home: Path) -> bool:
    """Removes the cluster's directory. Returns false if the directory has to stay, as a mount point does."""
    # From one moment to the next there is no cluster here any more; what is left of it is only to be cleared away.
    gone = home.with_name(f"{home.name}.dropped-{os.getpid()}")
    try:
        home.rename(gone)
    except OSError as error:
        if error.errno in (errno.EBUSY, errno.EACCES, errno.EPERM, errno.EROFS):
            return False
        raise
    shutil.rmtree(gone)
    return True


def _clear(directory: Path, ours: re.Pattern[str]) -> None:
    """Removes our files from a directory."""
    for entry in directory.iterdir() if directory.is_dir() else ():
        if ours.fullmatch(entry.name):
            if entry.is_dir():
                shutil.rmtree(entry, ignore_errors=True)
            else:
                entry.unlink(missing_ok=True)
