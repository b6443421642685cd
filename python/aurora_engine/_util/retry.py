"""The retry limit of the blocking and the asynchronous ``run``. The policy itself is ``_engine.Retry``."""

from __future__ import annotations

from aurora_engine._util.arguments import invalid_option

RETRIES = 50
"""How often ``run`` retries a transaction by default."""


def check_retries(retries: int) -> int:
    """Return ``retries`` if it is a non-negative integer."""
    if not isinstance(retries, int) or retries < 0:
        raise invalid_option("retries", "a non-negative integer", retries)
    return retries
