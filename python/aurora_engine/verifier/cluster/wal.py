"""Reads a write-ahead log (WAL): the records that a disk's nodes have accepted but not yet flushed to layers.

::

    file       16 MiB of stripes, a third of that in a zone's WAL; zero-filled on creation, reused once trimmed
    stripe     block of node 0 | block of node 1 | …           4 KiB each; the same fragments in every block
    block      header, 40 | fragment | fragment | … | zeros
    header     magic "AUlb" | CRC-32C u32 of the rest | format u16 | slot u8 | slots u8 | node u16 | zero u16
               | stripe u64 | trim group u64 | trim stripe u64            everything before the trim mark is in layers
    fragment   header CRC-32C u32 | body CRC-32C u32 | length u16 | flags u16 (1: last in its group) | index u32
               | group u64 | body
    group      entries, cut into fragments: kind u8 (1 batch, 2 fence, 3 install, 4 new incarnation)
               | nodes varint, a bit each | length varint | content

``slot`` is a block's position in its stripe, ``slots`` the number of blocks in a stripe, and ``index`` a fragment's
position in its group. ``trim group`` and ``trim stripe`` form the trim mark, where replay starts. ``nodes`` is a bitmap
of the ids of the nodes that an entry applies to.

A block header's CRC is seeded with the WAL's salt, the low 64 bits of the cluster id. A fragment's CRCs are seeded with
the salt, the stripe number and the offset in the block, so stale data in a recycled file fails the check.

In this module, a *group* is one write to the WAL (a group commit), not a protection group. Groups are numbered
consecutively, and the log ends with the last complete one. An incomplete group at the end is a torn write that was
never acknowledged. One that is followed by a later group is corruption.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

from aurora_engine.verifier.damage import Problem, damaged, within
from aurora_engine.verifier.encoding.cipher import DataKey
from aurora_engine.verifier.encoding.crc import crc32c
from aurora_engine.verifier.encoding.cursor import Cursor
from aurora_engine.verifier.storage.records import Batch, read_batch

BLOCK_BYTES: Final = 4096
FILE_BYTES: Final = 16 << 20
ZONE_FILE_BYTES: Final = FILE_BYTES // 3
#: The only file that may be short: format version 1 created it with 1 MiB and extended it on demand. All other files
#: are preallocated.
_GROWING: Final = "log-00000000"
_HEADER: Final = struct.Struct("<4sIHBBHHQQQ")
_FRAGMENT: Final = struct.Struct("<IIHHIQ")
_LAST: Final = 1
_BATCH, _FENCE, _INSTALL, _NEW_INCARNATION = 1, 2, 3, 4


class Entry(NamedTuple):
    """A WAL entry: a batch of records, a fence, an epoch install or a node's new incarnation."""

    kind: int
    nodes: frozenset[int]
    batch: Batch | None
    installed: int
    """The epoch that this entry installs, or 0 for other kinds of entry."""


class _Fragment(NamedTuple):
    group: int
    position: int
    last: bool
    body: bytes


class _Stripe(NamedTuple):
    file: Path
    offset: int
    number: int
    data: bytes


@dataclass(slots=True)
class Wal:
    """A WAL's entries. ``problems`` lists short files, and blocks that differ from the rest of their stripe."""

    entries: list[Entry] = field(default_factory=list)
    problems: list[Problem] = field(default_factory=list)
    groups: int = 0

    def batches_of(self, node: int) -> list[Batch]:
        """The batches for the node's latest incarnation."""
        found: list[Batch] = []
        for entry in self.entries:
            if node in entry.nodes and entry.kind == _NEW_INCARNATION:
                found.clear()
            elif node in entry.nodes and entry.batch is not None:
                found.append(entry.batch)
        return found


def read_log(
    directory: Path,
    nodes: list[int],
    salt: int,
    report_root: Path,
    file_bytes: int = FILE_BYTES,
    *,
    key: DataKey | None = None,
) -> Wal:
    """Reads the WAL in a directory. Problems name their files relative to ``report_root``."""
    return _Scan(nodes, salt, report_root, file_bytes, key).read(directory)


class _Scan:
    def __init__(self, nodes: list[int], salt: int, report_root: Path, file_bytes: int, key: DataKey | None) -> None:
        self._key, self._salt = key, salt
        self._nodes, self._report_root = sorted(nodes), report_root
        self._stripe_bytes = BLOCK_BYTES * len(nodes)
        self._stripes_per_file = max(file_bytes // self._stripe_bytes, 1)
        self._salted = crc32c(salt.to_bytes(8, "little"))
        self._log = Wal()

    def read(self, directory: Path) -> Wal:
        """Decodes consecutive write groups, starting at the newest trim mark (the start of the unflushed log)."""
        stripes, group, first = self._stripes(directory)
        index, body, highest, broken = 0, b"", 0, False
        chain: list[tuple[_Stripe, list[bytes]]] = []
        for stripe in stripes[first:]:
            pieces: list[bytes] = []
            for fragment in self._fragments(stripe):
                if fragment.group < group:
                    pieces.append(fragment.body)
                    continue
                if broken or (fragment.group, fragment.position) != (group, index):
                    highest, broken = max(highest, fragment.group), True
                    continue
                body, index = body + fragment.body, index + 1
                pieces.append(fragment.body)
                if fragment.last:
                    with within(self._name(stripe.file), stripe.offset, packed=f"group {group}"):
                        plain = body if self._key is None else self._key.wal_group(body, self._salt, group)
                        self._log.entries += _entries(plain)
                    body, index, group = b"", 0, group + 1
            if pieces:
                chain.append((stripe, pieces))
        if broken and highest > group:
            last = chain[-1][0] if chain else stripes[first]
            raise damaged(f"group {group}", f"group {highest} after it", last.offset, self._name(last.file))
        self._compare_blocks([stripe for stripe, _ in chain[:-1]])
        self._log.groups = group - 1
        return self._log

    def _stripes(self, directory: Path) -> tuple[list[_Stripe], int, int]:
        """Returns all stripes in order, the group of the newest trim mark, and the index of that mark's stripe."""
        found: list[_Stripe] = []
        trim = (1, 0)
        for file in sorted(directory.glob("log-*")):
            data = file.read_bytes()
            length = 1 << 20 if file.name == _GROWING else self._stripes_per_file * self._stripe_bytes
            if len(data) < length:
                self._log.problems.append(Problem(self._name(file), len(data), f"{length} bytes", f"{len(data)}"))
            for index in range(min(len(data) // self._stripe_bytes, self._stripes_per_file)):
                offset = index * self._stripe_bytes
                stripe = data[offset : offset + self._stripe_bytes]
                headers = [header for slot in range(len(self._nodes)) if (header := self._header(stripe, slot))]
                ours = [header for header in headers if header[0] % self._stripes_per_file == index]
                if ours:
                    trim = max(trim, *(header[1] for header in ours))
                    found.append(_Stripe(file, offset, ours[0][0], stripe))
        if not found and not any(directory.glob("log-*")):
            raise damaged("WAL files", "none", None, self._name(directory))
        found.sort(key=lambda stripe: stripe.number)
        first = next((at for at, stripe in enumerate(found) if stripe.number >= trim[1]), len(found))
        return found, trim[0], first

    def _header(self, stripe: bytes, slot: int) -> tuple[int, tuple[int, int]] | None:
        """A block's stripe number and trim mark, or ``None`` if its header is invalid."""
        block = stripe[slot * BLOCK_BYTES : (slot + 1) * BLOCK_BYTES]
        magic, crc, _, of, slots, node, _, number, group, trimmed = _HEADER.unpack_from(block)
        if magic != b"AUlb" or crc32c(block[8 : _HEADER.size], self._salted) != crc:
            return None
        if (of, slots, node) != (slot, len(self._nodes), self._nodes[slot]):
            return None
        return number, (group, trimmed)

    def _fragments(self, stripe: _Stripe) -> Iterator[_Fragment]:
        """Yields a stripe's fragments, each from the first block in which it is intact."""
        at = _HEADER.size
        while True:
            copies = (self._fragment(stripe, slot, at) for slot in range(len(self._nodes)))
            fragment = next((copy for copy in copies if copy is not None), None)
            if fragment is None:
                return
            yield fragment
            at += _FRAGMENT.size + len(fragment.body)

    def _fragment(self, stripe: _Stripe, slot: int, at: int) -> _Fragment | None:
        start = slot * BLOCK_BYTES + at
        if at + _FRAGMENT.size > BLOCK_BYTES:
            return None
        header_crc, body_crc, length, flags, index, group = _FRAGMENT.unpack_from(stripe.data, start)
        seed = crc32c(at.to_bytes(2, "little"), crc32c(stripe.number.to_bytes(8, "little"), self._salted))
        if crc32c(stripe.data[start + 4 : start + _FRAGMENT.size], seed) != header_crc:
            return None
        body = stripe.data[start + _FRAGMENT.size : start + _FRAGMENT.size + length]
        if at + _FRAGMENT.size + length > BLOCK_BYTES or crc32c(body, seed) != body_crc:
            return None
        return _Fragment(group, index, bool(flags & _LAST), body)

    def _compare_blocks(self, stripes: list[_Stripe]) -> None:
        """Reports blocks that differ from the rest of their stripe. Callers omit the last stripe, which may be torn."""
        for stripe in stripes:
            contents = [
                stripe.data[slot * BLOCK_BYTES + _HEADER.size : (slot + 1) * BLOCK_BYTES]
                for slot in range(len(self._nodes))
            ]
            majority = max(contents, key=contents.count)
            for slot, content in enumerate(contents):
                if content != majority or self._header(stripe.data, slot) is None:
                    at = next((at for at, byte in enumerate(content) if byte != majority[at]), -_HEADER.size)
                    offset = stripe.offset + slot * BLOCK_BYTES + _HEADER.size + at
                    expected = f"the same data for stripe {stripe.number} as on the other nodes"
                    got = f"a different block on node {self._nodes[slot]}"
                    self._log.problems.append(Problem(self._name(stripe.file), offset, expected, got))

    def _name(self, path: Path) -> str:
        return relative_name(self._report_root, path)


def relative_name(home: Path, path: Path) -> str:
    """A file's name for the report: relative to the cluster's directory, unless it is outside it."""
    return path.relative_to(home).as_posix() if path.is_relative_to(home) else str(path)


def _entries(body: bytes) -> Iterator[Entry]:
    cursor = Cursor(body, "a WAL group")
    while cursor:
        at, kind, nodes, content = cursor.at, cursor.u8(), cursor.varint(), cursor.sized()
        if kind not in (_BATCH, _FENCE, _INSTALL, _NEW_INCARNATION):
            raise damaged("an entry of kind 1 to 4", kind, at)
        members = frozenset(node for node in range(64) if nodes >> node & 1)
        installed = Cursor(content, "an install").varint() if kind == _INSTALL else 0
        yield Entry(kind, members, read_batch(content) if kind == _BATCH else None, installed)
