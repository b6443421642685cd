"""The small files of a storage node's directory.

::

    identity     magic "AUid" | CRC-32C u32 of what follows | format u16 | node u16 | zero u32 | incarnation u64
                 | cluster u128
    state        magic "AUst" | CRC-32C u32 of what follows | format u16 | then varints: GC horizon,
                 0 or 1 x (LSN, origin, time) of the newest commit at or below it, timelines, each: length, bytes;
                 copies, each: group, node, epoch, installed, timeline, SCL, VDL hint; the quiet LSN where there is one;
                 format 2: count, each: group, the newest record that a log-only copy has discarded
    layers.list  magic "AUll" | CRC-32C u32 of what follows | format u16 | varints: count, each layer's number less the
                 one before

Every listed layer must exist, or be replaced by one that does. This detects a deleted layer file, which would otherwise
expose stale rows that look valid.

In ``state``, ``epoch`` is the epoch at which a copy is fenced, ``installed`` is the epoch whose timeline the copy has
adopted, and ``timeline`` is an index into the list of timelines. The *VDL hint* is the newest VDL that the copy knows
of. The stored SCLs and VDL hints already account for all layer records up to the *quiet LSN*, so startup can skip the
layers that end at or below it.
"""

from __future__ import annotations

from typing import NamedTuple

from aurora_engine.verifier.damage import check
from aurora_engine.verifier.encoding.crc import expect_crc
from aurora_engine.verifier.encoding.cursor import Cursor
from aurora_engine.verifier.history import History
from aurora_engine.verifier.storage.records import Commit


class Identity(NamedTuple):
    """The node and cluster to which a directory belongs."""

    node: int
    incarnation: int
    cluster: int


class State(NamedTuple):
    """A node's state. ``floor`` is its GC horizon, and ``floor_commit`` the newest commit at or below that."""

    floor: int
    floor_commit: Commit | None
    hydrated: frozenset[int] = frozenset()
    """The protection groups with a nonzero segment complete LSN (SCL). It stays 0 until a copy is hydrated."""
    installed: int = 0
    """The newest epoch whose timeline any of the node's protection group copies has adopted."""


def read_identity(data: bytes) -> Identity:
    """Reads ``identity``."""
    cursor = _read_header(data, b"AUid", "an identity")
    node, _, incarnation, cluster = cursor.u16(), cursor.u32(), cursor.u64(), cursor.number(16)
    cursor.end()
    return Identity(node, incarnation, cluster)


def read_state(data: bytes) -> State:
    """Reads ``state``."""
    cursor = _read_header(data, b"AUst", "a node's state", newest=2)
    number = cursor.varint
    floor, commit = number(), None
    if number():
        commit = Commit(number(), number(), cursor.zigzag())
    histories = [History.decode(cursor.sized()) for _ in range(number())]
    hydrated, newest = set(), 0
    for _ in range(number()):
        group, _, _, installed, history, scl, _ = (number() for _ in range(7))
        newest = max(newest, installed)
        if scl:
            hydrated.add(group)
        check(history < len(histories), f"a timeline index below {len(histories)}", history)
    if cursor:
        number()
    if cursor:
        for _ in range(number()):
            number(), number()
    cursor.end()
    return State(floor, commit, frozenset(hydrated), newest)


def read_layer_list(data: bytes) -> list[int]:
    """Reads ``layers.list``."""
    cursor = _read_header(data, b"AUll", "a list of layers")
    numbers, last = [], 0
    for _ in range(cursor.varint()):
        last += cursor.varint()
        numbers.append(last)
    cursor.end()
    return numbers


def _read_header(data: bytes, magic: bytes, what: str, newest: int = 1) -> Cursor:
    cursor = Cursor(data, what)
    got, crc = cursor.take(4), cursor.u32()
    check(got == magic, f"magic {magic.decode()}", got, 0)
    expect_crc(crc, data[8:], what, 4)
    form = cursor.u16()
    check(1 <= form <= newest, f"a format of {what} up to {newest}", form, 8)
    return cursor
