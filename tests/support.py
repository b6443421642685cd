"""Helpers that tests of several topics share."""

import os
import time
from collections.abc import Callable

# Long enough for a slow, busy machine. Only a test that fails waits this long.
PATIENCE_S = 180
# `make test` runs the tier "quick". Everything else runs the full counts.
QUICK = os.environ.get("AURORA_TEST_TIER") == "quick"


def count(*, quick: float, full: float) -> float:
    """How many cases, rounds or seconds a random test runs in this tier."""
    return quick if QUICK else full


def eventually(holds: Callable[[], bool]) -> bool:
    """Polls a condition. Returns whether it became true in time."""
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.005)
    return True
