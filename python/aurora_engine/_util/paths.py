"""Converts path arguments to the strings that the engine takes.

A leading ``~`` is the home directory. Data that already exists under a literal ``~`` keeps its path.
"""

from __future__ import annotations

import os
from pathlib import Path

StrPath = str | os.PathLike[str]


def location(path: StrPath) -> str:
    """The directory of a cluster or node, or the directory or URL of a backup."""
    text = os.fsdecode(path)
    return _expanded(text) if text.startswith("~") and not holds_data(Path(text)) else text


def node_path(home: str | None, path: StrPath) -> str:
    """The directory of a node. A relative one is below ``home``, the cluster's directory."""
    text = os.fsdecode(path)
    if not text.startswith("~"):
        return text
    # The first component decides, so that a node keeps its path while it is lost.
    is_literal = home is not None and Path(home, Path(text).parts[0]).is_dir()
    return text if is_literal else _expanded(text)


def file_path(path: StrPath) -> Path:
    """A file, directory or pattern to read."""
    literal = Path(path)
    is_home = str(literal).startswith("~") and not (literal.exists() or any(Path().glob(str(literal))))
    return Path(_expanded(str(literal))) if is_home else literal


def _expanded(text: str) -> str:
    return os.path.expanduser(text)  # noqa: PTH111 - Path.expanduser raises for a name such as "~draft"


def holds_data(directory: Path) -> bool:
    """Whether a directory contains a cluster, a node or a backup."""
    marks = ("manifest-*", "az[1-3]/node*/identity", "manifests/*")
    return any(any(directory.glob(mark)) for mark in marks)
