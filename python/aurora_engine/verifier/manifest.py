"""The manifest of a cluster: the one record that says what the volume is.

::

    magic 8 "AURORAMF" | format u32 | body length u32 | body CRC-32C u32 | header CRC-32C u32 | body (postcard)

    body   cluster u128, version u64, epoch u64, state (recovering, open, closed), origin u64, History, since i64,
           abandoned: (History, since i64, until i64, complete: (node u16, incarnation u64)),
           snapshots: (name, History, LSN u64, created i64), region, page bytes u32, segment pages u64, window u64,
           nodes: (id u16, az, path, device u64, incarnation u64),
           groups, as runs of equal ones:
           (count u64, epoch u64, places: held (node u16) | moving (from u16, to u16) | out (node u16)),
           collection floor u64, settings: map of texts, created i64

Format 2 has places that are out, format 3 the setting ``tails``: ids of nodes that keep no pages. Format 4 is that of a
volume with the setting ``spread``, whose nodes have some groups each. The setting ``log:<directory>`` lists the nodes
whose blocks a WAL has, ``also:<directory>`` others whose log it is too. Format 5 has
``zone-log:<directory>`` in the place of ``log:log``: one WAL for each zone, all with the same records. Formats 6
to 8 have the settings ``column-runs``, ``sql-declarations`` and ``change-log``.
Format 10 has ``sql-calls``, and format 11 ``combined-records``.
From format 9 on, a History may be
stored as what it adds to the present one (base 0) or to the one before it (base 1), all in varints::

    0 | base | intervals shared | count | per interval: origin, first - end of the interval before, length (0: open)

Each origin and each distance is the XOR with the one before it. Before the first are the last shared origin, and 0.

It lies in seven places, the cluster's directory and those of the first two nodes of each zone, as ``manifest-`` and 20
digits. A version counts when four of the seven have it.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass
from typing import Final

from aurora_engine.exceptions import NewerFormat
from aurora_engine.verifier.crc import expect_crc
from aurora_engine.verifier.cursor import U64_MAX, Cursor
from aurora_engine.verifier.damage import check
from aurora_engine.verifier.doubtful_times import DoubtfulTimes, read_doubtful_times
from aurora_engine.verifier.extents import Geometry
from aurora_engine.verifier.history import History, Interval
from aurora_engine.verifier.postcard import Postcard

PREFIX: Final = "manifest-"
_HEADER: Final = struct.Struct("<8sIIII")
_FORMAT: Final = 11
#: Nodes in a place that is held, moving, out.
_NODES_OF_PLACE: Final = (1, 2, 1)


@dataclass(frozen=True, slots=True)
class Node:
    """A storage node."""

    id: int
    az: str
    path: str
    incarnation: int


@dataclass(frozen=True, slots=True)
class Snapshot:
    """A moment that is kept by name."""

    name: str
    history: History
    lsn: int


@dataclass(frozen=True, slots=True)
class Era:
    """A History, and when it was the present one: from ``since_us`` up to ``until_us``."""

    history: History
    since_us: int
    until_us: int | None


@dataclass(frozen=True, slots=True)
class Manifest:
    """What a cluster is."""

    cluster: int
    version: int
    eras: list[Era]
    snapshots: list[Snapshot]
    geometry: Geometry
    nodes: list[Node]
    members: list[frozenset[int]]
    logs: dict[str, list[int]]
    zone_logs: dict[str, list[int]]
    also: dict[str, list[int]]
    tails: frozenset[int]
    is_spread: bool
    doubtful_times: list[DoubtfulTimes]
    epoch: int
    wal_groups: int
    """In the copy that a storage server keeps: its WAL has had at least so many groups."""

    @classmethod
    def decode(cls, data: bytes) -> Manifest:
        """Reads one."""
        check(len(data) >= _HEADER.size, f"{_HEADER.size} bytes or more", len(data), 0)
        magic, form, length, body_crc, header_crc = _HEADER.unpack_from(data)
        check(magic == b"AURORAMF", "magic AURORAMF", magic, 0)
        expect_crc(header_crc, data[:20], "a manifest's header", 20)
        if form > _FORMAT:
            raise NewerFormat(f"expected format {_FORMAT}, got {form}", path=None, expected=_FORMAT, got=form)
        check(_HEADER.size + length == len(data), f"{_HEADER.size + length} bytes", len(data), 12)
        expect_crc(body_crc, data[_HEADER.size :], "a manifest's body", 16)
        return cls._body(Postcard(data[_HEADER.size :], "a manifest"))

    @classmethod
    def _body(cls, body: Postcard) -> Manifest:
        number = body.varint
        cluster, version, epoch, _, _ = number(128), number(), number(), number(), number()
        earlier: list[History] = []
        present, since_us = _history(body, earlier), body.zigzag()
        eras = [*body.many(lambda: _abandoned(body, earlier)), Era(present, since_us, None)]
        snapshots = body.many(lambda: _snapshot(body, earlier))
        body.text()
        geometry = Geometry(number(32), number())
        number()  # the window
        nodes = body.many(lambda: _node(body))
        members = [nodes for count, nodes in body.many(lambda: _groups(body)) for _ in range(count)]
        number()  # the collection floor
        settings = dict(body.many(lambda: (body.text(), body.text())))
        body.zigzag()  # when it was created
        body.end()
        logs, zone_logs, also = (
            {
                key.removeprefix(kind): [int(node) for node in value.split(",")]
                for key, value in settings.items()
                if key.startswith(kind)
            }
            for kind in ("log:", "zone-log:", "also:")
        )
        tails = frozenset(map(int, settings.get("tails", "").split()))
        is_spread = "spread" in settings
        doubtful = read_doubtful_times(settings)
        return cls(
            cluster,
            version,
            eras,
            snapshots,
            geometry,
            nodes,
            members,
            logs,
            zone_logs,
            also,
            tails,
            is_spread,
            doubtful,
            epoch,
            int(settings.get("node.marks", "0").split()[0]),
        )

    @property
    def history(self) -> History:
        """The present History."""
        return self.eras[-1].history


def _history(body: Postcard, earlier: list[History]) -> History:
    """Reads the next History, and adds it to those of the manifest."""
    data = body.sized()
    earlier.append(_sharing(data[1:], earlier) if len(data) > 1 and data[0] == 0 else History.decode(data))
    return earlier[-1]


def _sharing(data: bytes, earlier: list[History]) -> History:
    cursor = Cursor(data, "a timeline")
    base, count = cursor.varint(), cursor.varint()
    check(base in (0, 1), "the present timeline or the one before", base)
    intervals = list(earlier[-base].intervals[:count]) if earlier else []
    check(len(intervals) == count, f"at most {len(intervals)} shared intervals", count)
    origin, above = (intervals[-1].origin, intervals[-1].last) if intervals else (0, 0)
    distance = 0
    for _ in range(cursor.varint()):
        origin ^= cursor.varint()
        distance ^= cursor.varint()
        first, length = above + distance, cursor.varint()
        above = first + length - 1 if length else U64_MAX
        intervals.append(Interval(origin, first, above))
    cursor.end()
    return History.of(intervals)


def _abandoned(body: Postcard, earlier: list[History]) -> Era:
    era = Era(_history(body, earlier), body.zigzag(), body.zigzag())
    body.many(lambda: (body.varint(16), body.varint()))
    return era


def _snapshot(body: Postcard, earlier: list[History]) -> Snapshot:
    snapshot = Snapshot(body.text(), _history(body, earlier), body.varint())
    body.zigzag()
    return snapshot


def _node(body: Postcard) -> Node:
    number, az, path = body.varint(16), body.text(), body.text()
    body.varint()  # the device
    return Node(number, az, path, body.varint())


def _groups(body: Postcard) -> tuple[int, frozenset[int]]:
    """How many groups have these members, and which."""
    count = body.varint()
    body.varint()
    places = body.many(lambda: [body.varint(16) for _ in range(_nodes_of_place(body.varint()))])
    return count, frozenset(place[0] for place in places)


def _nodes_of_place(kind: int) -> int:
    check(kind < len(_NODES_OF_PLACE), "a quorum slot that is held, moving or excluded", kind)
    return _NODES_OF_PLACE[kind]
