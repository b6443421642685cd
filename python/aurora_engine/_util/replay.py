"""Lets each attempt of a retried write read the same rows from an iterator."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any

from aurora_engine.exceptions import Retryable


class _SourceError(Exception):
    """Carries a ``Retryable`` error of the iterator past the retry loop. A failed iterator cannot continue."""

    def __init__(self, error: Retryable) -> None:
        self.error = error


class _Replay:
    """Reads rows on demand and remembers them, until they are too many for memory."""

    def __init__(self, rows: Iterable[Any]) -> None:
        self._unread = iter(rows)
        self._read: list[Any] | None = []

    def _aurora_stop_recording(self) -> None:
        """The write calls this when its rows spill to a temporary file."""
        self._read = None

    def __iter__(self) -> Iterator[Any]:
        if self._read is None:
            fault = "the write met a conflict, and its rows were too many to keep for a retry"
            raise _SourceError(Retryable(f"{fault}; call it again with a new iterator"))
        yield from self._read
        try:
            for row in self._unread:
                if self._read is not None:
                    # An iterator may fill the same dict or list again for its next row.
                    self._read.append(row.copy() if type(row) in (dict, list) else row)
                yield row
        except Retryable as error:
            raise _SourceError(error) from None


@contextmanager
def replayable(rows: Any) -> Iterator[Any]:
    """Yields rows that can be iterated again. Any other object is left for the write to refuse."""
    if isinstance(rows, (list, tuple, str, dict)) or not hasattr(rows, "__iter__"):
        yield rows
        return
    try:
        yield _Replay(rows)
    except _SourceError as failed:
        raise failed.error from failed.error.__cause__
