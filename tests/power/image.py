"""The contents of a disk, in memory."""

from __future__ import annotations

import errno
import os
from dataclasses import dataclass, field
from pathlib import Path

DISK_BYTES = 3 << 30
BLOCK_BYTES = 4096
_ZEROS = bytes(BLOCK_BYTES)


@dataclass
class Image:
    blocks: dict[int, bytes] = field(default_factory=dict)
    """The blocks that are not all zeros, by their offsets. Copies share them."""

    def copy(self) -> Image:
        return Image(self.blocks.copy())

    def read(self, offset: int, size: int) -> bytes:
        skipped = offset % BLOCK_BYTES
        starts = range(offset - skipped, offset + size, BLOCK_BYTES)
        return b"".join(self.blocks.get(start, _ZEROS) for start in starts)[skipped : skipped + size]

    def write(self, offset: int, data: bytes) -> None:
        end = offset + len(data)
        first = offset - offset % BLOCK_BYTES
        padded = self.read(first, offset - first) + data + self.read(end, -end % BLOCK_BYTES)
        for at in range(0, len(padded), BLOCK_BYTES):
            if (block := padded[at : at + BLOCK_BYTES]) == _ZEROS:
                self.blocks.pop(first + at, None)
            else:
                self.blocks[first + at] = block

    @classmethod
    def load(cls, path: Path) -> Image:
        """Reads a sparse file."""
        image, offset = cls(), 0
        with path.open("rb", buffering=0) as file:
            while True:
                try:
                    offset = file.seek(offset, os.SEEK_DATA)
                except OSError as error:
                    if error.errno != errno.ENXIO:
                        raise
                    return image
                data = file.read(1 << 20)
                image.write(offset, data)
                offset += len(data)

    def save(self, path: Path) -> None:
        """Writes a sparse file."""
        with path.open("wb") as file:
            file.truncate(DISK_BYTES)
            for offset, block in self.blocks.items():
                os.pwrite(file.fileno(), block, offset)
