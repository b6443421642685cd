"""Reads a text file as blocks of UTF-8, whatever its compression and encoding."""

from __future__ import annotations

import codecs
import importlib
import itertools
import re
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress

from aurora_engine._files.errors import bad_file
from aurora_engine._files.paths import DECOMPRESSORS, File
from aurora_engine._util.encodings import Undecodable, decoded, encoding_of, line_breaks
from aurora_engine._util.wording import argument, worded

BLOCK_BYTES = 1 << 20
LINE_END = re.compile(rb"\r\n?|\n")


class Text:
    """A text file that can be read several times."""

    def __init__(self, file: File, encoding: str | None, *, has_binary: bool = False) -> None:
        """With ``has_binary``, bytes that are not UTF-8 are passed on, because a column of bytes takes them."""
        self.path, self._encoding, self._has_binary = file.path, encoding, has_binary

    def blocks(self, on_read: Callable[[int], None] | None = None) -> Iterator[bytes]:
        """Yields the text as UTF-8 without a byte order mark. No block ends between a CR and its LF.

        ``on_read`` receives the position in the file.
        """
        try:
            yield from self._blocks(on_read)
        except Undecodable as error:
            # Only an error needs the line, so the file is read again to count them.
            line = 1 + line_breaks(error.before)
            with suppress(Undecodable):
                for block in self._blocks(None):
                    line += line_breaks(block)
            examples = worded(argument("encoding", '"cp1252"'), ', "utf-16-le" or "shift_jis"')
            fault = worded(f"{error}; pass the file's encoding, such as ", examples)
            raise bad_file(self.path, fault, line, option="encoding") from None

    def _blocks(self, on_read: Callable[[int], None] | None) -> Iterator[bytes]:
        held, is_first = b"", True
        try:
            for text in self._decoded(self._stored(on_read)):
                block = held + (text.removeprefix(codecs.BOM_UTF8) if is_first else text)
                block, held = (block[:-1], b"\r") if block.endswith(b"\r") else (block, b"")
                is_first = is_first and not text
                yield block
        except Undecodable as error:
            error.before = held + error.before
            raise
        yield held

    def _stored(self, on_read: Callable[[int], None] | None) -> Iterator[bytes]:
        with ExitStack() as stack:
            file = stored = stack.enter_context(self.path.open("rb"))
            if module := DECOMPRESSORS.get(self.path.suffix.lower()):
                file = stack.enter_context(importlib.import_module(module).open(stored))
            while block := file.read(BLOCK_BYTES):
                if on_read is not None:
                    on_read(stored.tell())
                yield block

    def _decoded(self, stored: Iterator[bytes]) -> Iterator[bytes]:
        block = next(stored, b"")
        encoding, blocks = self._encoding or encoding_of(block), itertools.chain([block], stored)
        if self._has_binary and codecs.lookup(encoding).name == "utf-8":
            yield from blocks
        else:
            yield from map(str.encode, decoded(blocks, encoding))


def after_lines(blocks: Iterator[bytes], count: int) -> Iterator[bytes]:
    """Yields the blocks without their first ``count`` lines."""
    for block in blocks:
        start = 0
        while count and (end := LINE_END.search(block, start)):
            count, start = count - 1, end.end()
        if not count:
            yield block[start:]
