"""The URL and the certificates of a distributed cluster."""

from __future__ import annotations

import ipaddress
import os
import re
from pathlib import Path
from typing import TypeGuard

from aurora_engine._util.paths import StrPath, file_path, holds_data
from aurora_engine._util.wording import argument, worded
from aurora_engine.exceptions import InvalidOption

TLS_VARIABLE = "AURORA_TLS"
"""The environment variable that names the directory of the certificates."""

# A `Path` keeps only one of a URL's two slashes.
_MISTYPED = re.compile(r"[A-Za-z][\w+.:-]+://|(aurora|https?|postgres(ql)?|mysql|s3):/|[\w.-]+:\d{4,5}[/,]")


def is_mistyped_url(path: str) -> bool:
    """Whether a path was probably meant as a URL. Two servers would otherwise each create a cluster of their own."""
    return _MISTYPED.match(path) is not None and not holds_data(Path(path))


def is_url(path: object) -> TypeGuard[str]:
    """Whether a cluster's path is the URL of a distributed cluster. A directory of that name that has data wins."""
    return isinstance(path, str) and path.startswith("aurora://") and not holds_data(Path(path))


def is_loopback(host: str) -> bool:
    """Whether a host is certain to be this machine, whatever a name server says."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def tls_directory(tls: StrPath | None) -> str:
    """The directory of the certificates: the given one, or that of the environment."""
    given = os.environ.get(TLS_VARIABLE) if tls is None else tls
    if not given:
        expected = "the directory that `aurora-engine certs` has made, or DIR/tls for `aurora-engine up DIR`"
        remedy = worded("pass ", argument("tls"), f" or set {TLS_VARIABLE} to {expected}")
        message = worded("a distributed cluster needs its certificates; ", remedy)
        raise InvalidOption(message, option="tls", expected=expected, got="none")
    return str(file_path(os.fsdecode(given)))
