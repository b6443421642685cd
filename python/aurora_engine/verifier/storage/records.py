"""Log records and their two encodings: in a layer and in a batch.

A record changes one page. It is identified by (origin, LSN), where the origin is the volume that assigned the LSN. It
links back to the previous record of its page and of its protection group.

::

    in a layer   flags u8 | [page - last page] | LSN, zigzag from the last | [origin] | [LSN - previous of the page]
                 | [LSN - previous of the group] | [time, zigzag from the last] | op length | op
                 flags: 1 time follows, 2 no previous of the page, 4 no previous of the group, 8 page as before,
                        16 the record before it is its previous of the page, 32 origin follows

    in a batch   format u8 = 1 | group | epoch | VDL | count | records
    record       flags u8 | [LSN - last LSN] | [origin] | [page, zigzag from the last] | [LSN - previous of the page]
                 | [LSN - previous of the group] | [time, zigzag from the last] | op length | op
                 flags: 1 time follows, 2 no previous of the page, 4 no previous of the group, 8 the record before it is
                        its previous of the group, 16 LSN one above the last, 32 page as before, 64 origin follows

All other numbers are varints. Delta encoding restarts from zero in each block and batch.

Fields in brackets are optional, depending on the flags. "Last" refers to the preceding record in the block or batch,
and "zigzag from the last" is a signed delta from that record's value. "Previous of the page" and "previous of the
group" are the LSNs of the two back-links. A back-link is omitted if there is no such record, or if it points to the
preceding record and a flag says so.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, NamedTuple

from aurora_engine.verifier.damage import check
from aurora_engine.verifier.encoding.cursor import Cursor, wrap64

_TIME, _NO_PREV_PAGE, _NO_PREV_GROUP = 1, 2, 4
_LAYER_SAME_PAGE, _LAYER_CHAINED, _LAYER_ORIGIN = 8, 16, 32
_BATCH_CHAINED, _BATCH_DENSE, _BATCH_SAME_PAGE, _BATCH_ORIGIN = 8, 16, 32, 64
_LAST_INITIALISING_OP: Final = 5


class Record(NamedTuple):
    """A change to one page. ``time_us`` is set only on the last record of a commit."""

    lsn: int
    origin: int
    page: int
    prev_page: int
    prev_group: int
    time_us: int | None
    op: bytes

    @property
    def initialises_page(self) -> bool:
        """Whether the record initialises its page, and so depends on no earlier record."""
        return 1 <= self.op[0] <= _LAST_INITIALISING_OP


class Commit(NamedTuple):
    """The last record of a commit, and the commit time."""

    lsn: int
    origin: int
    time_us: int


def read_layer_records(block: bytes) -> Iterator[Record]:
    """Decodes the log records in a delta layer's block."""
    cursor = Cursor(block, "a layer's records")
    page = lsn = origin = time = 0
    while cursor:
        at, flags = cursor.at, cursor.u8()
        check(flags < 64, "flags below 64", flags, at)
        before = lsn
        if not flags & _LAYER_SAME_PAGE:
            page = wrap64(page + cursor.varint())
        lsn = wrap64(lsn + cursor.zigzag())
        if flags & _LAYER_ORIGIN:
            origin = cursor.varint()
        prev_page = before if flags & _LAYER_CHAINED else 0
        if not flags & (_NO_PREV_PAGE | _LAYER_CHAINED):
            prev_page = wrap64(lsn - cursor.varint())
        prev_group = 0 if flags & _NO_PREV_GROUP else wrap64(lsn - cursor.varint())
        if flags & _TIME:
            time += cursor.zigzag()
        op = cursor.sized()
        check(len(op) > 0, "operation", "none", at)
        yield Record(lsn, origin, page, prev_page, prev_group, time if flags & _TIME else None, op)


def read_layer_commits(block: bytes) -> Iterator[Commit]:
    """Decodes a delta layer's commit block. Each LSN, origin and time is a delta from the previous commit's."""
    cursor = Cursor(block, "a layer's commits")
    lsn = origin = time = 0
    while cursor:
        lsn = wrap64(lsn + cursor.varint())
        origin = wrap64(origin + cursor.zigzag())
        time += cursor.zigzag()
        yield Commit(lsn, origin, time)


class Batch(NamedTuple):
    """Records of one protection group, as the writer sends them."""

    group: int
    epoch: int
    vdl: int
    records: list[Record]


def read_batch(data: bytes) -> Batch:
    """Decodes a batch from the WAL."""
    cursor = Cursor(data, "a batch")
    form = cursor.u8()
    check(form == 1, "batch format 1", form, 0)
    group, epoch, vdl, count = (cursor.varint() for _ in range(4))
    records: list[Record] = []
    page = lsn = origin = time = 0
    for _ in range(count):
        at, flags = cursor.at, cursor.u8()
        relative_flags = _BATCH_CHAINED | _BATCH_DENSE | _BATCH_SAME_PAGE
        check(flags < 128 and (bool(records) or not flags & relative_flags), "consistent flags", flags, at)
        before = lsn
        lsn += 1 if flags & _BATCH_DENSE else cursor.varint()
        check(lsn > before, f"an LSN above {before}", lsn, at)
        if flags & _BATCH_ORIGIN:
            origin = cursor.varint()
        if not flags & _BATCH_SAME_PAGE:
            page = wrap64(page + cursor.zigzag())
        prev_page = 0 if flags & _NO_PREV_PAGE else lsn - cursor.varint()
        prev_group = before if flags & _BATCH_CHAINED else 0
        if not flags & (_NO_PREV_GROUP | _BATCH_CHAINED):
            prev_group = lsn - cursor.varint()
        if flags & _TIME:
            time += cursor.zigzag()
        check(0 <= prev_page < lsn and 0 <= prev_group < lsn, "links to earlier LSNs", (prev_page, prev_group), at)
        op = cursor.sized()
        check(len(op) > 0, "operation", "none", at)
        records.append(Record(lsn, origin, page, prev_page, prev_group, time if flags & _TIME else None, op))
    cursor.end()
    return Batch(group, epoch, vdl, records)
