"""Argument validation that several modules share."""

from __future__ import annotations

import datetime as dt
import math
import os
from pathlib import Path
from typing import Any, SupportsFloat

from aurora_engine._util.keys import MEMBER_KEY, warn_of_readable_key
from aurora_engine._util.paths import holds_data, location, node_path
from aurora_engine._util.urls import is_mistyped_url, is_url, tls_directory
from aurora_engine.exceptions import InvalidOption

MIB = 1 << 20
TIB = 1 << 40
REPLICAS_MAX = 15
"""The maximum number of replicas per cluster."""
_BYTES_MAX = 2**63 - 1


def describe(value: object) -> str:
    """Shows a value in a message, with its type unless the ``repr`` names that already."""
    kind, text = type(value).__name__, repr(value)
    is_named = value is None or text.startswith("<") or text.partition("(")[0].rpartition(".")[2] == kind
    return text if is_named else f"{kind} {text}"


def invalid_option(option: str, expected: str, got: object) -> InvalidOption:
    """Returns the error for an option with an invalid value."""
    said = got if isinstance(got, str) else describe(got)
    return InvalidOption(f"option {option}: expected {expected}, got {said}", option=option, expected=expected, got=got)


Remote = tuple[str, float | None, str | None]
"""The certificates, the lease and the listening address of a process of a distributed cluster."""


def cluster_place(
    path: str | os.PathLike[str] | None,
    tls: str | os.PathLike[str] | None,
    lease: dt.timedelta | float | None = None,
    listen: str | None = None,
) -> tuple[str | None, Remote | None]:
    """The directory or URL of a cluster, and how to reach it if it is distributed."""
    if is_url(path):
        if listen is not None and not isinstance(listen, str):
            raise invalid_option("listen", "a string such as 10.0.1.7:7401", listen)
        certificates = tls_directory(tls)
        warn_of_readable_key(Path(certificates, MEMBER_KEY))
        return path, (certificates, None if lease is None else seconds_of("lease", lease), listen)
    for option, given in (("tls", tls), ("listen", listen)):
        if given is not None:
            message = f"option {option} applies to a distributed cluster; pass its aurora:// URL as a string"
            raise InvalidOption(message, option=option, expected="an aurora:// URL", got=str(path))
    return cluster_path(path), None


def cluster_path(path: str | os.PathLike[str] | None) -> str | None:
    """The directory of a cluster, or ``None`` for one in memory."""
    if path is None:
        return None
    text = path_of("path", path)
    if text == "":
        raise invalid_option("path", "a directory", "an empty string")
    if is_url(text):
        raise invalid_option("path", "a directory, not the URL of a distributed cluster", repr(text))
    if is_mistyped_url(text):
        # The rest may hold a password.
        start = text.partition("/")[0]
        raise invalid_option(
            "path", "a URL such as aurora://HOST:PORT/NAME, or a directory (write ./ first)", repr(f"{start}/...")
        )
    if text == ":memory:" and not holds_data(Path(text)):
        raise invalid_option("path", "a directory (pass memory=True for a cluster in memory)", repr(text))
    return text


def node_directory(option: str, home: str | None, path: str | os.PathLike[str]) -> str:
    """The directory of a storage node. A URL would become a local folder such as ``s3:``."""
    text = node_path(home, path)
    # The node of an earlier release may be in such a folder.
    if is_mistyped_url(text) and not Path(home or "", text).is_dir():
        expected = "a directory on this machine (object storage holds only backups; pass its URL as backup=)"
        raise invalid_option(option, expected, repr(f"{text.partition('/')[0]}/..."))
    return text


def check_path_or_memory(operation: str, path: object, *, memory: bool) -> None:
    """Raises unless exactly one of ``path`` and ``memory`` says where a new cluster goes."""
    if memory == (path is not None):
        fault = "a path and memory=True cannot be combined" if memory else "no location was given"
        raise InvalidOption(
            f"{operation}: {fault}; pass either a path or memory=True",
            option="path", expected="a path or memory=True", got="both" if memory else "neither",
        )  # fmt: skip


def path_of(option: str, path: Any) -> str:
    """Converts the path or URL of a cluster or backup to a string, and expands a leading ``~``."""
    if not isinstance(path, str | bytes | os.PathLike):
        raise TypeError(f"option {option}: expected a str or a path, got {describe(path)}")
    return location(os.fsdecode(path))


def check_name(option: str, name: object) -> None:
    """Raises unless the value is an instance name or ``None``."""
    if not isinstance(name, str | None):
        raise invalid_option(option, "an instance name (str)", name)


def check_flag(option: str, flag: object) -> None:
    """Raises unless the value is a ``bool``."""
    if not isinstance(flag, bool):
        raise invalid_option(option, "True or False", repr(flag))


def check_size(option: str, size: object) -> None:
    """Raises unless the value is a number of bytes or ``None``."""
    if size is None:
        return
    if not isinstance(size, int) or isinstance(size, bool) or not 0 <= size <= _BYTES_MAX:
        raise invalid_option(option, "a number of bytes (int) from 0 to 2**63 - 1", size)


def seconds_of(option: str, limit: object) -> float:
    """Converts a number or a ``timedelta`` to seconds. ``None`` means no limit, and gives infinity."""
    if limit is None:
        return math.inf
    seconds = limit.total_seconds() if isinstance(limit, dt.timedelta) else limit
    if not isinstance(seconds, SupportsFloat) or isinstance(seconds, bool) or not float(seconds) >= 0:
        raise invalid_option(option, "non-negative seconds or a timedelta, or None for no limit", repr(limit))
    return float(seconds)


def check_number(option: str, value: object, least: int, most: int) -> None:
    """Rejects anything but an integer from ``least`` to ``most``."""
    if not isinstance(value, int) or isinstance(value, bool) or not least <= value <= most:
        raise invalid_option(option, f"{least} to {most}", repr(value))
