"""Checks a vector index against the rows of its table. ``docs/reference/formats/vector-indexes.md`` has the format.

Each row must be queued or have a node with its vector. Each node must have such a row, unless the node is queued.
"""

from __future__ import annotations

import hashlib
import struct
from collections.abc import Iterator
from itertools import groupby
from typing import Final

from aurora_engine.verifier.damage import check, damaged
from aurora_engine.verifier.encoding.cursor import Cursor
from aurora_engine.verifier.pages.keys import encoder
from aurora_engine.verifier.storage.volume import Volume
from aurora_engine.verifier.tables.catalogue import Index, Table, VectorSource
from aurora_engine.verifier.tables.inverted import Evaluator, computed_values
from aurora_engine.verifier.tables.rows import Batch, batches

_QUEUE, _STATE, _CENTROIDS, _LINKS, _FIRST_LIST = range(5)
_START: Final = 1
_FLOAT32, _FLOAT16, _SPARSE, _BIT = range(4)
_COSINE: Final = 2
_SQUARE_ROOTS: Final = (1e-18, 1e17)
"""Beyond these magnitudes, a sum of squares in 32 bits may be zero or infinite."""


def _fingerprint(vector: bytes) -> bytes:
    return hashlib.blake2b(vector, digest_size=8).digest()


def records(volume: Volume, index: Index) -> Iterator[tuple[int, int, bytes]]:
    """Yields the section, the id and the bytes of each record."""

    def parts() -> Iterator[tuple[tuple[int, ...], bytes]]:
        for keys, values in batches(volume, index):
            for key, part in zip(keys, values, strict=True):
                if not isinstance(key, int) or not isinstance(part, bytes):
                    raise damaged("a key and bytes", (key, part))
                yield struct.unpack_from(">IQ", key.to_bytes(16, "little")), part

    for (section, node), own in groupby(parts(), lambda pair: pair[0]):
        yield section, node, b"".join(part for _, part in own)


class VectorCheck:
    """Collects the rows of a table, and then compares one index with them."""

    def __init__(self, table: Table, index: Index, source: VectorSource) -> None:
        self._table, self.index, self._source = table, index, source
        self._fingerprints: dict[bytes, bytes] = {}
        self._optional: set[bytes] = set()

    def add(self, batch: Batch, evaluate: Evaluator) -> None:
        """Notes the vectors of some rows."""
        schema, source, key_parts = self._table.schema, self._source, []
        for part in schema.key:
            column = schema.columns[part.column]
            encode = encoder(column.type, nullable=column.nullable, descending=part.descending)
            key_parts.append(map(encode, batch[part.column]))
        computed = computed_values(self._table, self.index, source.expressions, batch, evaluate)[0]
        values = computed if source.column is None else batch[source.column]
        for key, is_included, value in zip(map(b"".join, zip(*key_parts, strict=True)), computed, values, strict=True):
            if not is_included or not isinstance(value, bytes):
                continue
            self._fingerprints[key] = _fingerprint(_packed(value) if source.element == _BIT else value)
            if source.metric == _COSINE and not _has_direction(source.element, value):
                self._optional.add(key)

    def compare(self, stored: Iterator[tuple[int, int, bytes]]) -> None:
        """Raises :class:`Damaged` at the first fault in the index's records."""
        queued, lists, centroids = set[int](), dict[int, int](), set[int]()
        missing, start, has_start = self._fingerprints.keys() - self._optional, None, False
        is_graph, settled = self._source.m > 0, 0
        for section, node, record in stored:
            if section == _QUEUE:
                check(not record or record in self._fingerprints, f"a row for queued node {node}", "none")
                queued.add(node)
                missing.discard(record)
            elif section == _STATE:
                start = Cursor(record, "the start").u64() if node == _START else start
            elif section == _CENTROIDS:
                centroids.add(node)
            elif section == _LINKS:
                lists[node] = self._list_of(record)
            else:
                has_start |= node == start
                if node not in queued:
                    missing.discard(self._row_of(node, record))
                    own = section - _FIRST_LIST
                    check(lists.pop(node, None) == own, f"the links of node {node}", "none for its list")
                    check(is_graph or (own in centroids and own < (start or 0)), f"a centroid of list {own}", "none")
                    settled += 1
        check(not missing, "a node or a queue entry for every row", f"{len(missing)} without one")
        check(lists.keys() <= queued, "a node for all links", f"{len(lists.keys() - queued)} without one")
        check(has_start or not (is_graph and settled), "a node at the start of the graph", start)

    def _row_of(self, node: int, record: bytes) -> bytes:
        end = len(record) - 2 - int.from_bytes(record[-2:], "little")
        key = record[end:-2]
        check(
            self._fingerprints.pop(key, None) == _fingerprint(record[:end]),
            f"a row with the vector of node {node}",
            "none",
        )
        return key

    def _list_of(self, links: bytes) -> int:
        cursor, most = Cursor(links, "links"), 2 * self._source.m
        if not most:
            return cursor.u64()
        while cursor:
            count = cursor.u8()
            check(count <= most, f"at most {most} links", count)
            cursor.take(8 * count)
            most = self._source.m
        return 0


def _packed(digits: bytes) -> bytes:
    number = int(digits.translate(b"01" * 128), 2)
    return (number << -len(digits) % 8).to_bytes((len(digits) + 7) // 8, "big")


def _has_direction(element: int, vector: bytes) -> bool:
    form = f"<{len(vector) // 2}e" if element == _FLOAT16 else f"<{len(vector) // 4}f"
    numbers = struct.unpack_from(form, vector)
    largest = max(map(abs, numbers[2::2] if element == _SPARSE else numbers), default=0.0)
    return bool(_SQUARE_ROOTS[0] < largest < _SQUARE_ROOTS[1])
