"""Checks the file permissions of private TLS keys."""

from __future__ import annotations

import logging
import os
import shlex
import stat
from pathlib import Path

from aurora_engine._util.text import printable

MEMBER_KEY = "member.key"
"""The key in the directory of a distributed cluster's certificates."""
_log = logging.getLogger("aurora_engine.server")


def warn_of_readable_key(path: Path) -> None:
    """Logs a warning if other users may read a key. Whoever loads the key reports a missing file."""
    try:
        found = path.stat()
    except (OSError, ValueError):
        return
    # As in PostgreSQL, root may share a key with the server's group.
    is_lent = found.st_uid == 0 and os.geteuid() != 0
    if found.st_mode & (stat.S_IROTH if is_lent else stat.S_IROTH | stat.S_IRGRP):
        remedy = f"chmod {'640' if is_lent else '600'} {shlex.quote(str(path))}"
        fault = f"other users can read the private key {path} (mode {stat.S_IMODE(found.st_mode):04o})"
        _log.warning("%s", printable(f"{fault}; run {remedy}"))
