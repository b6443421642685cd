"""A layer: an immutable file of records, or of sealed (compressed) page images, sorted by page and LSN.

::

    layer    front footer, 512 | block | block | … | meta block | back footer
    footer   at the front:  length u32 | CRC-32C u32 | content | zeros up to 512
             at the back:   content | CRC-32C u32 | length u32
    content  magic "AUly" | format u16 = 1 | kind u8 (1 delta, 2 image) | then varints: entries, first page, pages,
             first LSN, LSNs, weight, floor, meta offset, meta length, count, count x number of a layer that it replaces
    meta     varints: count, count x (first page, pages, first LSN, LSNs, offset, length)                listing blocks
                      count, count x (first LSN, LSNs, first time zigzag, times zigzag, offset, length)  commit blocks
                      count, count x (page, bytes, first LSN, LSNs)                             long chains, freed pages
                      count, count x blob u128, 16 bytes;  length, filter                         blobs; a Bloom filter

A delta layer has blocks of records, then blocks of commits. An image layer has a block for each sealed page, then
blocks that list the images: page id minus the previous entry's, LSN, origin, offset, length. The fields "pages", "LSNs"
and "times" are spans: the last value minus the first.

``weight`` is the total size of the uncompressed records, or of the images. ``floor`` is the GC horizon. A listing block
holds records in a delta layer, and the locations of images in an image layer. ``count, count x (…)`` is a list preceded
by its length. "Long chains, freed pages" lists the pages that have a long chain of records or were freed, for which
compaction may write a new image.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final, NamedTuple

from aurora_engine.verifier.damage import check, damaged, within
from aurora_engine.verifier.encoding.blocks import read_block
from aurora_engine.verifier.encoding.content import Content
from aurora_engine.verifier.encoding.crc import crc32c
from aurora_engine.verifier.encoding.cursor import Cursor, wrap64
from aurora_engine.verifier.pages.page import Page
from aurora_engine.verifier.pages.sealed import read_sealed
from aurora_engine.verifier.storage import bloom
from aurora_engine.verifier.storage.apply import REFERENCE
from aurora_engine.verifier.storage.records import Commit, Record, read_layer_commits, read_layer_records

FRONT_BYTES: Final = 512
DELTA, IMAGE = 1, 2


class Block(NamedTuple):
    """The location of a block of records or image entries, and its ranges of pages and LSNs."""

    first_page: int
    last_page: int
    first_lsn: int
    last_lsn: int
    offset: int
    length: int


class CommitBlock(NamedTuple):
    """The location of a block of commits, and its ranges of LSNs and times."""

    first_lsn: int
    last_lsn: int
    first_us: int
    last_us: int
    offset: int
    length: int


class Image(NamedTuple):
    """The location of a page image: a sealed page as of one LSN."""

    page: int
    lsn: int
    origin: int
    offset: int
    length: int


@dataclass(frozen=True, slots=True)
class Footer:
    """A layer's summary: its kind, its ranges and the location of its meta block."""

    kind: int
    entries: int
    first_page: int
    last_page: int
    first_lsn: int
    last_lsn: int
    floor: int
    meta_offset: int
    meta_length: int
    replaces: tuple[int, ...]

    @classmethod
    def decode(cls, content: bytes) -> Footer:
        """Decodes a footer whose CRC has been verified."""
        cursor = Cursor(content, "a footer")
        magic, form, kind = cursor.take(4), cursor.u16(), cursor.u8()
        check(magic == b"AUly", "magic AUly", magic, 0)
        check(form == 1, "layer format 1", form, 4)
        check(kind in (DELTA, IMAGE), "kind 1 or 2", kind, 6)
        entries, page, pages, lsn, lsns, _, floor, offset, length, count = (cursor.varint() for _ in range(10))
        replaces = tuple(cursor.varint() for _ in range(count))
        cursor.end()
        return cls(kind, entries, page, wrap64(page + pages), lsn, wrap64(lsn + lsns), floor, offset, length, replaces)


@dataclass(frozen=True, slots=True)
class Meta:
    """A layer's index: its blocks, the blobs that it refers to and its Bloom filter."""

    blocks: list[Block]
    commits: list[CommitBlock]
    image_candidates: list[tuple[int, int, int, int]]
    blobs: list[int]
    filter: bytes

    @classmethod
    def decode(cls, data: bytes) -> Meta:
        """Reads the content of the meta block."""
        cursor = Cursor(data, "a layer's meta block")
        number, signed = cursor.varint, cursor.zigzag
        blocks, commits = [], []
        for _ in range(number()):
            page, pages, lsn, lsns, offset, length = (number() for _ in range(6))
            blocks.append(Block(page, wrap64(page + pages), lsn, wrap64(lsn + lsns), offset, length))
        for _ in range(number()):
            lsn, lsns, time, times, offset, length = number(), number(), signed(), signed(), number(), number()
            commits.append(CommitBlock(lsn, wrap64(lsn + lsns), time, time + times, offset, length))
        image_candidates = [(number(), number(), number(), number()) for _ in range(number())]
        blobs = [int.from_bytes(cursor.take(16), "little") for _ in range(number())]
        meta = cls(blocks, commits, image_candidates, blobs, cursor.sized())
        cursor.end()
        return meta


class Layer:
    """An open layer. Each block is verified when it is read, and :meth:`check` verifies the whole file."""

    def __init__(self, name: str, content: Content) -> None:
        self.name, self._content = name, content
        self.footer, self._back_bytes = self._read_footer()
        offset, length = self.footer.meta_offset, self.footer.meta_length
        with within(name, offset, packed="the block"):
            self.meta = Meta.decode(read_block(content.read(offset, length)))

    def _read_footer(self) -> tuple[Footer, int]:
        """Returns the trailing footer and its size."""
        size, name = self._content.size, self.name
        if size < FRONT_BYTES:
            raise damaged(f"a layer of {FRONT_BYTES} bytes or more", size, 0, name)
        crc, length = struct.unpack("<II", self._content.read(size - 8, 8))
        at = size - 8 - length
        if at < FRONT_BYTES:
            raise damaged(f"a footer of at most {FRONT_BYTES - 8} bytes", length, size - 4, name)
        content = self._content.read(at, length)
        got = crc32c(content)
        if got != crc:
            raise damaged(f"a footer with CRC {crc:08x}", f"{got:08x}", at, name)
        with within(name, at):
            return Footer.decode(content), length + 8

    # ------------------------------------------------------------------------------------------------------ reading

    def records(self, block: Block) -> Iterator[Record]:
        """Yields the log records in one block of a delta layer."""
        with within(self.name, block.offset, packed="the block"):
            yield from read_layer_records(read_block(self._content.read(block.offset, block.length)))

    def commits(self, block: CommitBlock) -> Iterator[Commit]:
        """Yields the commits in a commit block."""
        with within(self.name, block.offset, packed="the block"):
            yield from read_layer_commits(read_block(self._content.read(block.offset, block.length)))

    def images(self, block: Block) -> Iterator[Image]:
        """Yields the locations of page images from one index block of an image layer."""
        with within(self.name, block.offset, packed="the block"):
            cursor, page = Cursor(read_block(self._content.read(block.offset, block.length)), "a list of images"), 0
            while cursor:
                page = wrap64(page + cursor.varint())
                yield Image(page, cursor.varint(), cursor.varint(), cursor.varint(), cursor.varint(32))

    def page(self, image: Image) -> Page:
        """Reads and decodes a page image."""
        with within(self.name, image.offset, packed="the sealed page"):
            page = read_sealed(read_block(self._content.read(image.offset, image.length)), image.page)
            expected, got = (image.lsn, image.origin), (page.lsn, page.origin)
            check(expected == got, f"page {image.page} at LSN {image.lsn} of {image.origin:x}", got)
            return page

    def overlaps(self, page: int, above: int, upto: int) -> bool:
        """Whether the layer may have a record or image of the page in LSNs ``(above, upto]``."""
        footer = self.footer
        in_pages = footer.first_page <= page <= footer.last_page
        return (
            in_pages
            and footer.first_lsn <= upto
            and footer.last_lsn > above
            and bloom.may_contain(self.meta.filter, page)
        )

    # ------------------------------------------------------------------------------------------------- verification

    def check(self) -> None:
        """Verifies both footers and every block, and that they agree with each other."""
        self._check_front()
        delta = self.footer.kind == DELTA
        block_ranges = self._check_records() if delta else self._check_images()
        block_ranges += [(block.offset, block.length) for block in self.meta.commits]
        block_ranges += [(self.footer.meta_offset, self.footer.meta_length)]
        at = FRONT_BYTES
        for offset, length in sorted(block_ranges):
            self._expect(offset == at, f"a block at {at}", f"offset {offset}", at)
            at = offset + length
        end = self._content.size - self._back_bytes
        self._expect(at == end, f"blocks up to {end}", f"up to {at}", at)

    def _check_front(self) -> None:
        front = self._content.read(0, FRONT_BYTES)
        back = self._content.read(self._content.size - self._back_bytes, self._back_bytes - 8)
        expected = struct.pack("<II", len(back), crc32c(back)) + back
        self._expect(len(expected) <= FRONT_BYTES, f"a footer of at most {FRONT_BYTES - 8} bytes", len(back), 0)
        expected += bytes(FRONT_BYTES - len(expected))
        at = next((at for at in range(FRONT_BYTES) if front[at] != expected[at]), None)
        self._expect(at is None, "a copy of the trailing footer", "a different footer", at)

    def _check_records(self) -> list[tuple[int, int]]:
        last, entries, blobs, pages = (-1, 0, 0), 0, set[int](), set[int]()
        commits = [commit for block in self.meta.commits for commit in self._commits_of(block)]
        for block in self.meta.blocks:
            records = list(self.records(block))
            self._check_span(block, [(record.page, record.lsn) for record in records])
            for record in records:
                key = (record.page, record.lsn, record.origin)
                self._expect(key > last, f"a record after {last}", key, block.offset)
                last = key
                if record.op[0] == REFERENCE:
                    blobs.add(int.from_bytes(record.op[-16:], "little"))
            entries += len(records)
            pages.update(record.page for record in records)
        self._expect(
            commits == sorted(commits), "commits in ascending order", "unsorted commits", self.footer.meta_offset
        )
        listed = set(self.meta.blobs)
        self._expect(
            blobs == listed, f"the {len(blobs)} blobs that records refer to", len(listed), self.footer.meta_offset
        )
        self._check_counts(entries, pages)
        return [(block.offset, block.length) for block in self.meta.blocks]

    def _commits_of(self, block: CommitBlock) -> list[Commit]:
        commits = list(self.commits(block))
        span = (commits[0].lsn, commits[-1].lsn, min(c.time_us for c in commits), max(c.time_us for c in commits))
        self._expect(span == block[:4], f"commits of {block[:4]}", span, block.offset)
        return commits

    def _check_images(self) -> list[tuple[int, int]]:
        last, entries, pages = (-1, 0, 0), 0, set[int]()
        block_ranges = [(block.offset, block.length) for block in self.meta.blocks]
        for block in self.meta.blocks:
            images = list(self.images(block))
            self._check_span(block, [(image.page, image.lsn) for image in images])
            for image in images:
                self._expect(image[:3] > last, f"an image after {last}", image[:3], block.offset)
                last = image[:3]
                self.page(image)
                block_ranges.append((image.offset, image.length))
            entries += len(images)
            pages.update(image.page for image in images)
        self._check_counts(entries, pages)
        return block_ranges

    def _check_span(self, block: Block, entries: list[tuple[int, int]]) -> None:
        self._expect(len(entries) > 0, "entries in a listing block", "none", block.offset)
        pages, lsns = zip(*entries, strict=True)
        span = (min(pages), max(pages), min(lsns), max(lsns))
        self._expect(span == block[:4], f"pages and LSNs of {block[:4]}", span, block.offset)

    def _check_counts(self, entries: int, pages: set[int]) -> None:
        footer, blocks = self.footer, self.meta.blocks
        self._expect(entries == footer.entries, f"{footer.entries} entries", entries, footer.meta_offset)
        hidden = [page for page in pages if not bloom.may_contain(self.meta.filter, page)]
        self._expect(
            not hidden, "a filter that has every page", f"a filter without page {hidden[:1]}", footer.meta_offset
        )
        if blocks:
            span = (
                min(block.first_page for block in blocks), max(block.last_page for block in blocks),
                min(block.first_lsn for block in blocks), max(block.last_lsn for block in blocks),
            )  # fmt: skip
            declared = (footer.first_page, footer.last_page, footer.first_lsn, footer.last_lsn)
            self._expect(span == declared, f"pages and LSNs of {declared}", span, footer.meta_offset)

    def _expect(self, holds: bool, expected: object, got: object, offset: int | None) -> None:
        if not holds:
            raise damaged(expected, got, offset, self.name)
