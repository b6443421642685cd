"""The container format of a backup's layers, blobs and manifests: chunked, compressed and optionally encrypted.

::

    object   head, 48 | chunk 0 | chunk 1 | … | table, 12 x chunks | tail, 56
    head     magic "AUbk" | format u16 = 1 | flags u16: bit 0 = encrypted | salt, 32 bytes: zeros where not encrypted
             | maximum raw length of a chunk u32 | CRC-32C u32 of bytes 0..44
    chunk    one zstd frame; in an encrypted object, the frame's AES-256-GCM ciphertext and then its 16-byte tag
    table    for each chunk: stored length u32 | raw length u32 | CRC-32C u32 of the stored bytes
    tail     raw length of the whole u64 | chunks u32 | CRC-32C u32 of the table | SHA-256 of everything before the tail
             | CRC-32C u32 of tail bytes 0..48 | magic "kbUA"

An object's key is HKDF-SHA256 of the backup's key, with the head's salt. The HKDF info is ``aurora-engine backup 1``, a
space and the object's name. The nonce of chunk *i* is *i* as u64, followed by four zero bytes.

In the layout, sizes are in bytes, and "raw" means uncompressed.
"""

from __future__ import annotations

import hashlib
import struct
from typing import Any, Final

from aurora_engine.exceptions import MissingExtra
from aurora_engine.verifier.damage import check, damaged
from aurora_engine.verifier.encoding.cipher import KEY_BYTES, aes_gcm, hkdf
from aurora_engine.verifier.encoding.crc import expect_crc

_HEAD: Final = struct.Struct("<4sHH32sII")
_ENTRY: Final = struct.Struct("<III")
_TAIL: Final = struct.Struct("<QII32sI4s")
_ENCRYPTED: Final = 1
_TAG_BYTES: Final = 16


def unpack(data: bytes, name: str, key: bytes | None) -> tuple[bytes, str]:
    """Verifies and unpacks an object. Returns its content and the SHA-256 in its trailer."""
    least = _HEAD.size + _TAIL.size
    check(len(data) >= least, f"an object of {least} bytes or more", len(data), 0)
    magic, form, flags, salt, chunk_bytes, crc = _HEAD.unpack_from(data)
    check(magic == b"AUbk", "magic AUbk", magic, 0)
    expect_crc(crc, data[: _HEAD.size - 4], "an object header", 44)
    check(form == 1, "object format 1", form, 4)
    check(flags <= _ENCRYPTED, "flags 0 or 1", flags, 6)
    tail_at = len(data) - _TAIL.size
    raw, chunks, table_crc, digest, tail_crc, end = _TAIL.unpack_from(data, tail_at)
    check(end == b"kbUA", "magic kbUA", end, tail_at + 52)
    expect_crc(tail_crc, data[tail_at : tail_at + 48], "an object trailer", tail_at + 48)
    table_at = tail_at - _ENTRY.size * chunks
    check(table_at >= _HEAD.size, f"a table of {chunks} chunks", f"an object of {len(data)} bytes", tail_at + 8)
    expect_crc(table_crc, data[table_at:tail_at], "an object's table", table_at)
    cipher = _cipher(key, salt, name) if flags & _ENCRYPTED else None
    content = _chunks(data, table_at, chunks, chunk_bytes, cipher)
    check(len(content) == raw, f"{raw} bytes", len(content), tail_at)
    got = hashlib.sha256(data[:tail_at]).digest()
    check(got == digest, f"SHA-256 {digest.hex()}", got.hex(), tail_at + 16)
    check(flags & _ENCRYPTED or not any(salt), "a salt of zeros", salt.hex(), 8)
    return content, digest.hex()


def _chunks(data: bytes, table_at: int, chunks: int, chunk_bytes: int, cipher: Any) -> bytes:
    entries = [_ENTRY.unpack_from(data, table_at + _ENTRY.size * index) for index in range(chunks)]
    content, at = bytearray(), _HEAD.size
    for index, (stored, raw, crc) in enumerate(entries):
        check(at + stored <= table_at, f"chunks up to byte {table_at}", at + stored, at)
        check(raw <= chunk_bytes, f"a chunk of at most {chunk_bytes} bytes", raw, table_at + _ENTRY.size * index + 4)
        expect_crc(crc, data[at : at + stored], f"chunk {index}", at)
        frame = data[at : at + stored] if cipher is None else _decrypt(cipher, index, data[at : at + stored], at)
        content += _decompress(frame, raw, at)
        at += stored
    check(at == table_at, f"chunks up to byte {table_at}", at, at)
    return bytes(content)


def _decompress(frame: bytes, raw: int, offset: int) -> bytes:
    try:
        import zstandard  # noqa: PLC0415 - an optional library
    except ImportError as error:
        raise _missing("zstandard") from error
    try:
        reader = zstandard.ZstdDecompressor().decompressobj()
        content = reader.decompress(frame)
    except zstandard.ZstdError as error:
        raise damaged(f"a zstd frame of {raw} bytes", error, offset) from error
    check(len(content) == raw and reader.eof and not reader.unused_data, f"{raw} bytes", len(content), offset)
    return bytes(content)


def _decrypt(cipher: Any, index: int, stored: bytes, offset: int) -> bytes:
    from cryptography.exceptions import InvalidTag  # noqa: PLC0415 - an optional library

    check(len(stored) >= _TAG_BYTES, f"{_TAG_BYTES} bytes or more", len(stored), offset)
    try:
        return bytes(cipher.decrypt(index.to_bytes(8, "little") + bytes(4), stored, None))
    except InvalidTag as error:
        raise damaged(
            "data encrypted with this key and object name", "an invalid authentication tag", offset
        ) from error


def _cipher(key: bytes | None, salt: bytes, name: str) -> Any:
    """Returns an object's cipher, whose key is derived from the backup's key."""
    if key is None:
        raise damaged("an unencrypted object", "an encrypted object", 6)
    return aes_gcm(hkdf(key, salt, f"aurora-engine backup 1 {name}".encode(), KEY_BYTES))


def _missing(library: str) -> MissingExtra:
    expected = f"{library}: pip install {library}"
    return MissingExtra(f"missing library {expected}", expected=expected)
