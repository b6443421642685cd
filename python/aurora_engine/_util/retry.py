"""Retry limits and backoff, shared by the blocking and the asynchronous ``run``."""

from __future__ import annotations

import random

from aurora_engine._util.arguments import invalid_option

RETRIES = 50
"""How often ``run`` tries a transaction that meets others."""
_PAUSE_S = 0.000_2
_PAUSE_S_MAX = 1.0


def pause_s(attempt: int) -> float:
    """How long to wait before a transaction is tried again: longer each time, never the same for two."""
    return random.uniform(0, min(_PAUSE_S_MAX, _PAUSE_S * 2**attempt))


def check_retries(retries: int) -> None:
    """Refuses a number of retries that is none."""
    if not isinstance(retries, int) or retries < 0:
        raise invalid_option("retries", "a whole number from 0 up", retries)
