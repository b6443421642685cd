"""A blob: a file of sealed (compressed, immutable) pages that a bulk load wrote. Log records refer to its pages.

::

    blob    head, 64 | block of page 0 | block of page 1 | … | table
    head    magic "AUbl" | CRC-32C u32 of what follows | format u16 = 1 | zero u16 | pages u32 | id u128 | epoch u64
            | table offset u64 | table length u32 | digest u32 | zeros
    table   one block: offset u64, length u32 for each page

``epoch`` is the volume epoch in which the blob was finished. A block holds a sealed page or a column run (adjacent
leaves stored column by column), and ``pages`` counts the blocks. The digest is the CRC-32C of what the blocks hold, one
after another.
"""

from __future__ import annotations

import struct
from typing import Final

from aurora_engine.verifier.damage import check, within
from aurora_engine.verifier.encoding.blocks import read_block
from aurora_engine.verifier.encoding.content import Content
from aurora_engine.verifier.encoding.crc import crc32c, expect_crc
from aurora_engine.verifier.pages.column_run import MAGIC, ColumnRun
from aurora_engine.verifier.pages.page import Page
from aurora_engine.verifier.pages.sealed import read_sealed

_HEAD: Final = struct.Struct("<4sIHHI16sQQII8s")
_ENTRY: Final = struct.Struct("<QI")


class Blob:
    """A blob, ready to be read."""

    def __init__(self, name: str, content: Content, blob_id: int) -> None:
        self.name, self._content = name, content
        with within(name):
            head = content.read(0, _HEAD.size)
            magic, crc, form, zero, pages, number, _, offset, length, self._digest, zeros = _HEAD.unpack(head)
            check(magic == b"AUbl", "magic AUbl", magic, 0)
            expect_crc(crc, head[8:], "a blob header", 4)
            check(form == 1, "blob format 1", form, 8)
            check(zero == 0 and not any(zeros), "zeros", "nonzero bytes", 10)
            check(number == blob_id.to_bytes(16, "little"), f"blob {blob_id:032x}", number[::-1].hex(), 16)
        with within(name, offset, packed="the table"):
            table = read_block(content.read(offset, length))
            check(len(table) == _ENTRY.size * pages, f"a table of {pages} pages", f"{len(table)} bytes")
        self._table_end = offset + length
        self._block_ranges = list(_ENTRY.iter_unpack(table))
        self._last_run: dict[int, ColumnRun] = {}

    def __len__(self) -> int:
        return len(self._block_ranges)

    def page(self, index: int, page_id: int) -> Page:
        """Reads the page at ``index``, which must have the id ``page_id``."""
        with within(self.name):
            check(index < len(self), f"a page below {len(self)}", index)
        with within(self.name, self._block_ranges[index][0], packed="the sealed page"):
            # Cache the last column run, because its leaves are read consecutively.
            if index not in self._last_run:
                sealed = self._read_block(index)
                if not sealed.startswith(MAGIC):
                    return read_sealed(sealed, page_id)
                self._last_run = {index: ColumnRun(sealed)}
            return self._last_run[index].page(page_id)

    def _read_block(self, index: int) -> bytes:
        return read_block(self._content.read(*self._block_ranges[index]))

    def check(self) -> None:
        """Verifies every block and the blob's digest."""
        at, digest = _HEAD.size, 0
        for index, (offset, length) in enumerate(self._block_ranges):
            with within(self.name, offset, packed="the sealed page"):
                check(offset == at, f"a block at {at}", f"offset {offset}")
                sealed = self._read_block(index)
                if sealed.startswith(MAGIC):
                    run = ColumnRun(sealed)
                    for page_id in run.page_ids:
                        run.page(page_id)
                else:
                    # Take the page id from byte 8. Only the record that refers to the page can confirm it.
                    read_sealed(sealed, int.from_bytes(sealed[8:16], "little"))
            digest, at = crc32c(sealed, digest), offset + length
        with within(self.name):
            check(digest == self._digest, f"digest {self._digest:08x}", f"{digest:08x}", 52)
            check(self._table_end == self._content.size, f"{self._table_end} bytes", self._content.size)
