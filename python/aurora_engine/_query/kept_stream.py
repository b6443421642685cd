"""Makes an Arrow stream that gives its rows only once readable any number of times."""

from __future__ import annotations

import itertools
import os
import threading
import weakref
from collections.abc import Callable, Iterator
from typing import Any

from aurora_engine._engine import BlockFile
from aurora_engine._files.libraries import library
from aurora_engine.exceptions import StreamFailed

_BEGUN: weakref.WeakSet[Any] = weakref.WeakSet()
"""The readers from which rows have been taken. Another registration of one would miss these."""


class KeptStream:
    """Reads a stream as far as it is needed, and keeps its batches in a temporary file. Threads can share it."""

    def __init__(self, data: Any, new_file: Callable[[], BlockFile]) -> None:
        self._arrow = library("pyarrow", "register")
        readers = self._arrow.RecordBatchReader
        try:
            self._reader = data if isinstance(data, readers) else readers.from_stream(data)
        except (self._arrow.ArrowException, OSError) as error:
            raise StreamFailed(f"the Arrow stream could not be read as a table: {error}") from error
        self._check_unread()
        self.schema = self._reader.schema
        self._file = new_file()
        self._process = os.getpid()
        # The reader's own code may query this table, which must fail and not hang.
        self._lock = threading.RLock()
        self._has_begun = self._has_ended = self._is_broken = False

    def __iter__(self) -> Iterator[Any]:
        for number in itertools.count():
            if (batch := self._batch(number)) is None:
                return
            yield batch

    def _batch(self, number: int) -> Any:
        if number == len(self._file) and not self._has_ended:
            if self._process != os.getpid():
                raise StreamFailed("its stream belongs to the parent process; register a new one after the fork")
            with self._lock:
                if number == len(self._file) and not self._has_ended:
                    return self._read_next()
        if number == len(self._file):
            return None
        return self._arrow.ipc.open_stream(self._file.read(number)).read_next_batch()

    def _read_next(self) -> Any:
        if self._is_broken:
            raise StreamFailed("an earlier read of its stream failed or was interrupted; register a new stream")
        if not self._has_begun:
            self._check_unread()
            _BEGUN.add(self._reader)
        # A generator that has raised looks as if it had ended, and a batch that was not kept is lost.
        self._has_begun = self._is_broken = True
        try:
            batch = self._reader.read_next_batch()
        except StopIteration:
            batch, self._has_ended = None, True
        else:
            sink = self._arrow.BufferOutputStream()
            with self._arrow.ipc.new_stream(sink, self.schema) as writer:
                writer.write_batch(batch)
            self._file.append(sink.getvalue().to_pybytes())
        self._is_broken = False
        return batch

    def _check_unread(self) -> None:
        if self._reader in _BEGUN:
            raise StreamFailed("the reader has given its rows to an earlier registration; register a new reader")
