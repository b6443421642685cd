"""Reads a text file as blocks of UTF-8, whatever its compression and encoding."""

from __future__ import annotations

import codecs
import importlib
import logging
import re
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress

from aurora_engine._files.errors import bad_file
from aurora_engine._files.paths import DECOMPRESSORS, File
from aurora_engine._util.text import printable

BLOCK_BYTES = 1 << 20
LINE_END = re.compile(rb"\r\n?|\n")

_WESTERN = "cp1252"
# UTF-32 comes first, because its little-endian mark begins with that of UTF-16.
_MARKS = (
    (codecs.BOM_UTF32_LE, "utf-32"),
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
    (codecs.BOM_UTF8, "utf-8"),
)
# Every file decodes as Windows-1252, so its text must also look Western European. These patterns are what the letters
# of other code pages, and UTF-8, turn into.
_NOT_WESTERN = re.compile(
    r"""
      [^\x00-\x7fÀ-ÏÑ-Üß-ïñ-üÿŒœ€£§©®™°±²³µ·¼½¾ªº«»„“”‘’´–—…•¡¿\xa0]
    | [^\x00-\x7f]{4}
    | [ÂÃ][^\x00-\x7fÀ-ÿ] | â€
    | [£³¼¾ªº][a-zà-ÿ] | [a-z][£¡¿„‘] | [a-ln-z]³ | [Œœ][^uiUI]
    | ø[áí] | [ìùÈ][a-zà-ÿ] | \bè[a-qs-z] | ñ[cks]
    | (?<![A-Za-zÀ-ÿ]) [^\x00-\x7f\xa0«„“‘¡¿] [À-ÿ] (?![A-Za-zÀ-ÿ])
    """,  # noqa: RUF001 - the characters are meant
    re.VERBOSE,
)

_log = logging.getLogger("aurora_engine")


class Text:
    """A text file that can be read several times."""

    def __init__(self, file: File, encoding: str | None, *, has_binary: bool = False) -> None:
        """With ``has_binary``, bytes that are not UTF-8 are passed on, because a column of bytes takes them."""
        self.path, self._warnings = file.path, file.warnings
        self._encoding, self._has_binary = encoding, has_binary

    def blocks(self, on_read: Callable[[int], None] | None = None) -> Iterator[bytes]:
        """Yields the text as UTF-8 without a byte order mark. No block ends between a CR and its LF.

        ``on_read`` receives the position in the file.
        """
        try:
            yield from self._blocks(on_read)
        except _Undecodable as error:
            # Only an error needs the line, so the file is read again to count them.
            line = 1 + _line_breaks(error.before)
            with suppress(_Undecodable):
                for block in self._blocks(None):
                    line += _line_breaks(block)
            fault = f'{error}; pass the file\'s encoding, such as encoding="cp1252", "cp1250" or "shift_jis"'
            raise bad_file(self.path, fault, line, option="encoding") from None

    def _blocks(self, on_read: Callable[[int], None] | None) -> Iterator[bytes]:
        held, is_first = b"", True
        try:
            for decoded in self._decoded(self._stored(on_read)):
                block = held + (decoded.removeprefix(codecs.BOM_UTF8) if is_first else decoded)
                block, held = (block[:-1], b"\r") if block.endswith(b"\r") else (block, b"")
                is_first = is_first and not decoded
                yield block
        except _Undecodable as error:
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
        encoding = self._encoding or _evident_encoding(block)
        if self._has_binary and codecs.lookup(encoding or "utf-8").name == "utf-8":
            yield block
            yield from stored
            return
        decoder = codecs.getincrementaldecoder(encoding or "utf-8")()
        may_be_western, is_western = encoding is None, False
        while True:
            try:
                text = decoder.decode(block, final=not block)
            except UnicodeDecodeError as error:
                before = error.object[: error.start]
                if not (may_be_western and before.isascii()):
                    fault = f"the text is not valid {encoding or 'UTF-8'}"
                    raise _Undecodable(fault, before.decode(error.encoding, "replace")) from None
                decoder = codecs.getincrementaldecoder(_WESTERN)("replace")
                text, is_western = decoder.decode(error.object), True
            if is_western:
                self._check_western(text)
            may_be_western = may_be_western and text.isascii()
            yield text.encode()
            if not block:
                return
            block = next(stored, b"")

    def _check_western(self, text: str) -> None:
        if foreign := _NOT_WESTERN.search(text):
            raise _Undecodable("the text is not valid UTF-8, and its encoding is ambiguous", text[: foreign.start()])
        if "encoding" not in self._warnings:
            self._warnings.add("encoding")
            name = printable(str(self.path))
            _log.warning("%s is not UTF-8 and is read as Windows-1252; pass encoding= to confirm or change", name)


class _Undecodable(Exception):  # noqa: N818 - never leaves this module
    def __init__(self, fault: str, before: str) -> None:
        super().__init__(fault)
        self.before = before.encode()


def _evident_encoding(start: bytes) -> str | None:
    for mark, encoding in _MARKS:
        if start.startswith(mark):
            return encoding
    # Mostly ASCII text in UTF-16 has a zero in every other byte.
    even, odd = start[:64:2], start[1:64:2]
    for zeros, others, encoding in ((odd, even, "utf-16-le"), (even, odd, "utf-16-be")):
        if zeros.count(0) * 2 > len(zeros) and 0 not in others:
            return encoding
    return None


def _line_breaks(text: bytes) -> int:
    return text.count(b"\n") + text.count(b"\r") - text.count(b"\r\n")


def after_lines(blocks: Iterator[bytes], count: int) -> Iterator[bytes]:
    """Yields the blocks without their first ``count`` lines."""
    for block in blocks:
        start = 0
        while count and (end := LINE_END.search(block, start)):
            count, start = count - 1, end.end()
        if not count:
            yield block[start:]
