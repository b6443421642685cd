"""What several parts of a cluster ask of their arguments."""

from __future__ import annotations

import datetime as dt
import math
from typing import SupportsFloat

from aurora_engine.exceptions import InvalidOption

MIB = 1 << 20
TIB = 1 << 40
REPLICAS_MAX = 15
"""Most replicas of a cluster."""
_BYTES_MAX = 2**63 - 1


def invalid_option(option: str, expected: str, got: object) -> InvalidOption:
    """The error for an option that is not what it should be."""
    said = got if isinstance(got, str) else f"{type(got).__name__} {got!r}"
    return InvalidOption(f"option {option}: expected {expected}, got {said}", option=option, expected=expected, got=got)


def check_name(option: str, name: object) -> None:
    """Refuses what is neither the name of an instance nor ``None``."""
    if not isinstance(name, str | None):
        raise invalid_option(option, "the name of an instance, a str", name)


def check_flag(option: str, flag: object) -> None:
    """Refuses what is no ``bool``."""
    if not isinstance(flag, bool):
        raise invalid_option(option, "True or False", repr(flag))


def check_size(option: str, size: object) -> None:
    """Refuses what is neither a number of bytes nor ``None``."""
    if size is None:
        return
    if not isinstance(size, int) or isinstance(size, bool) or not 0 <= size <= _BYTES_MAX:
        raise invalid_option(option, "a number of bytes, an int", size)


def seconds_of(option: str, limit: object) -> float:
    """A time limit in seconds, which was given so or as a ``timedelta``; infinite for ``None``."""
    if limit is None:
        return math.inf
    seconds = limit.total_seconds() if isinstance(limit, dt.timedelta) else limit
    if not isinstance(seconds, SupportsFloat) or isinstance(seconds, bool) or not float(seconds) >= 0:
        raise invalid_option(option, "seconds or a timedelta, not negative, or None to wait for ever", repr(limit))
    return float(seconds)
