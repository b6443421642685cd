"""Decodes the text that users save: UTF-8, what a byte order mark says, or the encoding that they name."""

from __future__ import annotations

import codecs
import io
import itertools
from collections.abc import Iterable, Iterator

# UTF-32 comes first, because its little-endian mark begins with that of UTF-16.
_MARKS = (
    (codecs.BOM_UTF32_LE, "utf-32"),
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
)


class Undecodable(Exception):  # noqa: N818 - each caller turns it into an error with its own remedy
    """Bytes that are not text in the expected encoding."""

    def __init__(self, fault: str, before: str = "") -> None:
        super().__init__(fault)
        self.before = before.encode()
        """The text before the fault that has not been yielded, as UTF-8."""


def is_encoding(name: object) -> bool:
    """Whether Python has a text encoding of this name."""
    if not isinstance(name, str):
        return False
    try:
        "".encode(name)
        codecs.getincrementaldecoder(name)
    except (LookupError, ValueError):
        return False
    return True


def encoding_of(start: bytes) -> str:
    """The encoding of a text that begins with these bytes, if the user has named none."""
    encoding = next((name for mark, name in _MARKS if start.startswith(mark)), None)
    # Latin letters in UTF-16 are valid UTF-8 with zeros between them, so the decoder would not object.
    if encoding is None and 0 in start[:2]:
        raise Undecodable("the text is not UTF-8, and has no byte order mark")
    return encoding or "UTF-8"


def decoded(blocks: Iterable[bytes], encoding: str) -> Iterator[str]:
    """Yields the text of the blocks. It may begin with a byte order mark."""
    try:
        yield from codecs.iterdecode(blocks, encoding)
    except UnicodeError as error:
        before = ""
        if isinstance(error, UnicodeDecodeError):
            before = error.object[: error.start].decode(error.encoding, "replace")
        raise Undecodable(f"the text is not valid {encoding}", before) from None


def line_breaks(text: bytes) -> int:
    """Counts each LF, CR and CRLF."""
    return text.count(b"\n") + text.count(b"\r") - text.count(b"\r\n")


def text_lines(file: Iterable[bytes], encoding: str | None = None) -> Iterator[str]:
    """Yields the lines of a binary file or a pipe as they arrive, with their line breaks and without a byte order mark.

    Raises:
        Undecodable: Its message begins with the number of the line.
    """
    blocks, count, unfinished = iter(file), 0, ""
    first = next(blocks, b"")
    try:
        for index, text in enumerate(decoded(itertools.chain([first], blocks), encoding or encoding_of(first))):
            lines = io.StringIO(unfinished + text if index else text.removeprefix("\ufeff"), newline="").readlines()
            unfinished = lines.pop() if lines and not lines[-1].endswith("\n") else ""
            count += len(lines)
            yield from lines
    except Undecodable as error:
        raise Undecodable(f"line {count + line_breaks(unfinished.encode() + error.before) + 1}: {error}") from None
    if unfinished:
        yield unfinished
