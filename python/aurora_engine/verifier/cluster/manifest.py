"""Decodes a cluster's manifest: its nodes, protection groups, timelines and settings.

::

    magic 8 "AURORAMF" | format u32 | body length u32 | body CRC-32C u32 | header CRC-32C u32 | body (postcard)

    body   cluster u128, version u64, epoch u64, state (recovering, open, closed), origin u64, timeline, since i64,
           abandoned: (timeline, since i64, until i64, complete: (node u16, incarnation u64)),
           snapshots: (name, timeline, LSN u64, created i64), region, page bytes u32, segment pages u64, window u64,
           nodes: (id u16, az, path, device u64, incarnation u64),
           groups, as runs of equal ones:
           (count u64, epoch u64, quorum slots: held (node u16) | moving (from u16, to u16) | out (node u16)),
           GC horizon u64, settings: map of strings, created i64

``origin`` is the volume's id. ``since`` and ``until`` are the times between which a timeline was current. ``complete``
lists the nodes that have all records of an abandoned timeline. ``window`` is the LSN allocation limit. A quorum slot is
one of a protection group's member positions: held by a node, moving between two nodes, or excluded from the quorum.

Each format version adds a feature:

- 2: quorum slots that are excluded (``out``).
- 3: the setting ``tails``, the ids of the log-only nodes.
- 4: the setting ``spread``, for a volume whose nodes each hold only some groups.
- 5: ``zone-log:<directory>`` instead of ``log:log``: one WAL per zone, all with the same records.
- 6 to 8: the settings ``column-runs``, ``sql-declarations`` and ``change-log``.
- 9: timelines that share a prefix, as described below.
- 10 to 13: the settings ``sql-calls``, ``combined-records``, ``row-writers`` and ``spilled-commits``.
- 14: the setting ``search-indexes``.
- 15: the setting ``encryption``, the wrapped data key. The names of snapshots are then sealed.
- 16: the setting ``host-accounts``.
- 17: the setting ``bound-definitions``.

A WAL stores each write several times, in one block per node (see the ``wal`` module). The setting ``log:<directory>``
lists those nodes. ``also:<directory>`` lists further nodes that use the same WAL without blocks of their own.

To save space, a timeline may reuse the first intervals of a base timeline: the current timeline (base 0) or the one
that precedes it in the manifest (base 1). A leading 0 marks this encoding, and all fields are varints::

    0 | base | intervals shared | count | per interval: origin, first - end of the interval before, length (0: open)

``first`` is an interval's first LSN, stored as a distance from the end of the previous interval. Each origin is XORed
with the previous interval's origin, and each distance with the previous distance (0 for the first unshared interval).

The manifest has seven replicas: in the cluster's directory and in the first two nodes of each zone. Each is named
``manifest-`` plus a 20-digit version. A version is committed once four replicas have it.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass
from typing import Final

from aurora_engine.exceptions import NewerFormat
from aurora_engine.verifier.damage import check
from aurora_engine.verifier.doubtful_times import DoubtfulTimes, read_doubtful_times
from aurora_engine.verifier.encoding.crc import expect_crc
from aurora_engine.verifier.encoding.cursor import U64_MAX, Cursor
from aurora_engine.verifier.encoding.postcard import Postcard
from aurora_engine.verifier.history import History, Interval
from aurora_engine.verifier.pages.extents import Geometry

PREFIX: Final = "manifest-"
_HEADER: Final = struct.Struct("<8sIIII")
FEATURE_LEVEL: Final = 17
#: The number of node ids in a quorum slot that is held, moving or excluded.
_NODES_PER_SLOT: Final = (1, 2, 1)


@dataclass(frozen=True, slots=True)
class Node:
    """A storage node."""

    id: int
    az: str
    path: str
    incarnation: int


@dataclass(frozen=True, slots=True)
class Snapshot:
    """A named point in time."""

    name: str
    history: History
    lsn: int


@dataclass(frozen=True, slots=True)
class Era:
    """A timeline and the period during which it was current."""

    history: History
    since_us: int
    until_us: int | None


@dataclass(frozen=True, slots=True)
class Manifest:
    """The fields of a cluster's manifest that the verifier needs."""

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
    """A lower bound on the number of writes to a storage server's WAL. Set only in the server's own manifest file."""
    wrapped_key: str | None
    """The data key of an encrypted cluster."""

    @classmethod
    def decode(cls, data: bytes) -> Manifest:
        """Verifies and decodes a manifest file."""
        check(len(data) >= _HEADER.size, f"{_HEADER.size} bytes or more", len(data), 0)
        magic, form, length, body_crc, header_crc = _HEADER.unpack_from(data)
        check(magic == b"AURORAMF", "magic AURORAMF", magic, 0)
        expect_crc(header_crc, data[:20], "a manifest's header", 20)
        if form > FEATURE_LEVEL:
            raise NewerFormat(
                f"expected format {FEATURE_LEVEL}, got {form}", path=None, expected=FEATURE_LEVEL, got=form
            )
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
        number()  # the LSN allocation limit
        nodes = body.many(lambda: _node(body))
        members = [nodes for count, nodes in body.many(lambda: _groups(body)) for _ in range(count)]
        number()  # the GC horizon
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
            settings.get("encryption"),
        )

    @property
    def history(self) -> History:
        """The current timeline."""
        return self.eras[-1].history


def _history(body: Postcard, earlier: list[History]) -> History:
    """Reads the next timeline and appends it to ``earlier``."""
    data = body.sized()
    earlier.append(_read_shared_timeline(data[1:], earlier) if len(data) > 1 and data[0] == 0 else History.decode(data))
    return earlier[-1]


def _read_shared_timeline(data: bytes, earlier: list[History]) -> History:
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
    """Reads a run of groups with the same members. Returns its length and the members."""
    count = body.varint()
    body.varint()
    quorum_slots = body.many(lambda: [body.varint(16) for _ in range(_nodes_per_slot(body.varint()))])
    return count, frozenset(slot[0] for slot in quorum_slots)


def _nodes_per_slot(kind: int) -> int:
    check(kind < len(_NODES_PER_SLOT), "a quorum slot that is held, moving or excluded", kind)
    return _NODES_PER_SLOT[kind]
