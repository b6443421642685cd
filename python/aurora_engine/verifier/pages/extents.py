"""Extent maps, which assign runs of pages to tables and indexes, and the layout of a segment.

::

    segment   map page ... | extent 0: pages | extent 1: pages | ... | rest, unused
    map page  header 64 | first extent u64, entries u32, zero u32 | entries
    entry     owner u64, used pages u64 (bitmap), load u32, state u8 (0 free, 1 loading, 2 linked), zero

``owner`` is the id of a table or index, and ``load`` the id of the bulk load that allocated the extent.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass, replace
from typing import Final

from aurora_engine.verifier.damage import check

_ENTRIES_AT: Final = 80
_ENTRY_BYTES: Final = 24
_EXTENT_PAGES_MAX: Final = 64
FREE, LOADING, LINKED = range(3)


@dataclass(frozen=True, slots=True)
class Extent:
    """An extent's entry in its map."""

    owner: int = 0
    used: int = 0
    load: int = 0
    state: int = FREE


@dataclass(slots=True)
class ExtentMap:
    """The content of an extent map page: the entries of consecutive extents, starting at extent ``first``."""

    first: int
    entries: list[Extent]

    def set(self, first: int, count: int, extent: Extent) -> None:
        """Sets the owner, load and state of extents. Freeing one or changing its owner clears its page bitmap."""
        check(first + count <= len(self.entries), f"extents below {len(self.entries)}", first + count - 1)
        check(extent.state <= LINKED, "a state from 0 to 2", extent.state)
        for index in range(first, first + count):
            before = self.entries[index]
            keeps_bitmap = before.owner == extent.owner and extent.state != FREE
            self.entries[index] = replace(extent, used=before.used if keeps_bitmap else 0)

    def mark(self, index: int, page: int, *, used: bool) -> None:
        """Marks a page of an extent as used or free."""
        check(index < len(self.entries), f"an extent below {len(self.entries)}", index)
        check(page < _EXTENT_PAGES_MAX, f"a page below {_EXTENT_PAGES_MAX}", page)
        before, bit = self.entries[index], 1 << page
        self.entries[index] = replace(before, used=before.used | bit if used else before.used & ~bit)


def read_plain(page: bytes) -> ExtentMap:
    """Decodes an extent map from an uncompressed page."""
    first, count = struct.unpack_from("<QI", page, 64)
    check(count <= per_map_page(len(page)), f"at most {per_map_page(len(page))} extents", count, 72)
    entries = (struct.unpack_from("<QQIB", page, _ENTRIES_AT + _ENTRY_BYTES * index) for index in range(count))
    return ExtentMap(first, [Extent(*entry) for entry in entries])


def per_map_page(page_bytes: int) -> int:
    """Returns the number of extents that one map page describes."""
    return (page_bytes - _ENTRIES_AT) // _ENTRY_BYTES


@dataclass(frozen=True, slots=True)
class Geometry:
    """How a volume is divided into segments and extents."""

    page_bytes: int
    segment_pages: int

    @property
    def extent_pages(self) -> int:
        """The number of pages per extent: a sixteenth of a segment, clamped to between 1 and 64."""
        return min(max(self.segment_pages // 16, 1), _EXTENT_PAGES_MAX)

    @property
    def map_pages(self) -> int:
        """The number of map pages at the start of each segment: the fewest that can describe all of its extents."""
        per_map = per_map_page(self.page_bytes) * self.extent_pages + 1
        return -(-max(self.segment_pages + 1 - self.extent_pages, 0) // per_map)

    @property
    def extents(self) -> int:
        """The number of extents per segment."""
        return (self.segment_pages - self.map_pages) // self.extent_pages

    def first_page(self, extent: int) -> int:
        """The first page of an extent."""
        segment, index = divmod(extent, self.extents)
        return segment * self.segment_pages + self.map_pages + index * self.extent_pages

    def extent_of(self, page: int) -> int | None:
        """The extent that contains a page. ``None`` for map pages and a segment's unused end."""
        segment, position = divmod(page, self.segment_pages)
        index = (position - self.map_pages) // self.extent_pages
        return segment * self.extents + index if 0 <= index < self.extents else None

    def map_position(self, extent: int) -> tuple[int, int]:
        """The map page that describes an extent, and the extent's index in it."""
        segment, position = divmod(extent, self.extents)
        page, index = divmod(position, per_map_page(self.page_bytes))
        return segment * self.segment_pages + page, index
