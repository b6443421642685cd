"""Computes the next item of an iterator in a thread, while the caller works on the current one."""

from __future__ import annotations

from collections.abc import Generator, Iterator
from typing import TypeVar

T = TypeVar("T")


def read_ahead(items: Iterator[T]) -> Generator[T, None, None]:
    """Yields the items, none of which may be None. Closing the generator waits for the thread."""
    try:
        from concurrent.futures.thread import ThreadPoolExecutor  # noqa: PLC0415 - only a load needs it
    except RuntimeError:  # The module cannot be imported while the interpreter shuts down.
        yield from items
        return
    with ThreadPoolExecutor(1, "aurora-read-ahead") as pool:
        item = next(items, None)
        while item is not None:
            try:
                coming = pool.submit(next, items, None).result
            except RuntimeError:  # No thread starts while the interpreter shuts down.
                yield item
                yield from items
                return
            yield item
            item = coming()
