"""Random access to an object's bytes, in memory or in a file."""

from __future__ import annotations

from pathlib import Path
from typing import Protocol

from aurora_engine.verifier.damage import damaged


class Content(Protocol):
    """Bytes that can be read in pieces."""

    @property
    def size(self) -> int:
        """The length in bytes."""

    def read(self, offset: int, length: int) -> bytes:
        """Reads a range. Raises ``Damaged`` if it extends past the end."""


class Bytes:
    """Bytes in memory."""

    def __init__(self, data: bytes) -> None:
        self._data = data

    @property
    def size(self) -> int:
        """The length in bytes."""
        return len(self._data)

    def read(self, offset: int, length: int) -> bytes:
        """Reads a range."""
        check_within(offset, length, self.size)
        return self._data[offset : offset + length]


class File:
    """A file that is reopened for each read, because a node may have thousands of files."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._size = path.stat().st_size

    @property
    def size(self) -> int:
        """The length in bytes."""
        return self._size

    def read(self, offset: int, length: int) -> bytes:
        """Reads a range."""
        check_within(offset, length, self._size)
        with self._path.open("rb") as file:
            file.seek(offset)
            data = file.read(length)
        check_within(offset, length, offset + len(data))
        return data


def check_within(offset: int, length: int, size: int) -> None:
    """Raises ``Damaged`` if a range extends past the end of an object."""
    if offset + length > size:
        raise damaged(f"{length} bytes at {offset}", f"an object of {size} bytes", None)
