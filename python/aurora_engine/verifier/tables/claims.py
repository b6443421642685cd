"""Derives a row's entry in an exclusion constraint, as ``docs/reference/formats/sql-calls.md`` defines it."""

from __future__ import annotations

import struct
from collections.abc import Sequence
from typing import Final

from aurora_engine.verifier.encoding.cursor import Cursor

_PART: Final = 255
_EQUAL: Final = 0
_UNEQUAL: Final = 1


def _fnv(data: bytes) -> int:
    value = 0xCBF29CE484222325
    for byte in data:
        value = (value ^ byte) * 0x100000001B3 % 2**64
    return value


def split_claim(results: Sequence[bytes]) -> tuple[list[bytes], list[bytes]]:
    """Splits the results of a row's parts into their key lists, and the key of the claim if the row has one."""
    key_lists, claims, equal, positions = [], [], b"", []
    for result in results:
        cursor = Cursor(result, "a claim")
        if cursor and cursor.flag():
            operator = cursor.u8()
            if operator == _EQUAL:
                equal += cursor.sized()
            elif operator == _UNEQUAL:
                cursor.sized()
            else:
                for _ in range(2 * cursor.varint()):
                    cursor.sized()
                positions.append((cursor.varint(), cursor.varint()))
                cursor.take(2)
            claims.append(result[: cursor.at])
        key_lists.append(cursor.rest())
    if len(claims) < len(results):
        return key_lists, []
    low, high = positions[0] if positions else (0, 0)
    level = ((high - low).bit_length() + 1) // 2
    return key_lists, [struct.pack(">BQBQQQ", _PART, _fnv(equal), level, low, high, _fnv(b"".join(claims)))]
