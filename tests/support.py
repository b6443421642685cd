"""Helpers that tests of several topics share."""

import time
from collections.abc import Callable

# Long enough for a slow, busy machine. Only a test that fails waits this long.
PATIENCE_S = 180


def eventually(holds: Callable[[], bool]) -> bool:
    """Polls a condition. Returns whether it became true in time."""
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.005)
    return True
