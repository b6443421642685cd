"""Other engines, each behind the same few methods, so that one driver measures all of them alike.

A peer of the commit groups has a `name`, `close()` and `committer(thread, threads)`. The last returns what one thread
calls: it changes row `n` of those that belong to the thread, durably.
"""

ROWS = 10_000
PAYLOAD_BYTES = 100


def own_row(thread: int, threads: int, n: int) -> int:
    """Return the n-th row of a thread: threads never meet on a row, so that no engine pays for conflicts."""
    return (n * threads + thread) % (ROWS - ROWS % threads)
