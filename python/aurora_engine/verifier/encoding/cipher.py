"""Decrypts the files of an encrypted cluster. ``docs/reference/formats/encryption.md`` specifies them.

::

    sealed message   nonce, 12 | AES-256-GCM ciphertext | tag, 16
    wrapped key      id, 16 | the sealed data key                     in hexadecimal, in the manifest
    file             header, 32 | sealed unit | sealed unit | …        each but the last has 4 KiB of content
    WAL group        salt, 16 | sealed entries

Each key is HKDF-SHA256 of the data key, except that the key which wraps it derives from the user's.
"""

from __future__ import annotations

import hmac
import os
from pathlib import Path
from typing import Any, Final

from aurora_engine.exceptions import Damaged, InvalidOption, MissingExtra
from aurora_engine.verifier.damage import check, damaged
from aurora_engine.verifier.encoding.content import Content, File, check_within

KEY_BYTES: Final = 32
_NONCE_BYTES: Final = 12
_OVERHEAD_BYTES: Final = _NONCE_BYTES + 16
_SALT_BYTES: Final = 16
_MAGIC: Final = b"AUe1"
_HEADER_BYTES: Final = 32
_UNIT_BYTES: Final = 4096
_STORED_BYTES: Final = _UNIT_BYTES + _OVERHEAD_BYTES
_HOW_TO_PASS: Final = "encryption_key= or --encryption-key-file"


def hkdf(key: bytes, salt: bytes, info: bytes, length: int) -> bytes:
    """HKDF with SHA-256 (RFC 5869)."""
    extracted = hmac.digest(salt or bytes(32), key, "sha256")
    block, out, counter = b"", b"", 0
    while len(out) < length:
        counter += 1
        block = hmac.digest(extracted, block + info + bytes([counter]), "sha256")
        out += block
    return out[:length]


def aes_gcm(key: bytes) -> Any:
    """Returns the AES-256-GCM cipher of a key."""
    try:
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM  # noqa: PLC0415 - an optional library
    except ImportError as error:
        expected = "cryptography: pip install cryptography"
        raise MissingExtra(f"missing library {expected}", expected=expected) from error
    return AESGCM(key)


def _derive(key: bytes, purpose: str, salt: bytes = b"") -> bytes:
    return hkdf(key, salt, f"aurora-engine encryption 1 {purpose}".encode(), KEY_BYTES)


def _open(cipher: Any, context: bytes, sealed: bytes, offset: int | None = None) -> bytes:
    from cryptography.exceptions import InvalidTag  # noqa: PLC0415 - an optional library

    check(len(sealed) >= _OVERHEAD_BYTES, f"{_OVERHEAD_BYTES} bytes or more", len(sealed), offset)
    try:
        return bytes(cipher.decrypt(sealed[:_NONCE_BYTES], sealed[_NONCE_BYTES:], context))
    except InvalidTag as error:
        raise damaged("data encrypted with this key", "an invalid authentication tag", offset) from error


class DataKey:
    """The key from which a cluster's other keys derive."""

    def __init__(self, key: bytes) -> None:
        self._key = key
        self._wal_ciphers: dict[bytes, Any] = {}

    @classmethod
    def unwrap(cls, wrapped_keys: list[str], key: bytes | None, place: object) -> DataKey | None:
        """Returns the first data key that the user's key unwraps, or ``None`` if there is neither."""
        if not wrapped_keys and key is None:
            return None
        if not wrapped_keys:
            raise _refused(f"{place} is not encrypted; omit {_HOW_TO_PASS}", "no key", "a key")
        if key is None:
            raise _refused(f"{place} is encrypted; pass its key as {_HOW_TO_PASS}", "the cluster's key", "no key")
        for wrapped in wrapped_keys:
            try:
                stored = bytes.fromhex(wrapped)
                return cls(_open(aes_gcm(_derive(key, "wrap", stored[:_SALT_BYTES])), b"", stored[_SALT_BYTES:]))
            except (Damaged, ValueError):
                continue
        fault = f"wrong encryption key for {place}; pass its current key as {_HOW_TO_PASS}"
        raise _refused(fault, "the cluster's key", "another key")

    @property
    def backup_key(self) -> bytes:
        """The key of the cluster's backup, unless that has its own."""
        return _derive(self._key, "backup")

    def name(self, stored: str) -> str:
        """Decrypts a name in the manifest."""
        return _open(aes_gcm(_derive(self._key, "name")), b"", bytes.fromhex(stored)).decode()

    def wal_group(self, stored: bytes, wal_salt: int, group: int) -> bytes:
        """Decrypts the entries of one write to a WAL."""
        salt = stored[:_SALT_BYTES]
        if salt not in self._wal_ciphers:
            self._wal_ciphers[salt] = aes_gcm(_derive(self._key, "wal", salt))
        context = wal_salt.to_bytes(8, "little") + group.to_bytes(8, "little")
        return _open(self._wal_ciphers[salt], context, stored[_SALT_BYTES:])

    def file_cipher(self, header: bytes) -> Any:
        """The cipher of the file that has this header."""
        return aes_gcm(_derive(self._key, "file", header))

    def write_file(self, path: Path, content: bytes) -> None:
        """Writes an encrypted file. The verifier writes only temporary files of its own."""
        header = _MAGIC + os.urandom(_HEADER_BYTES - len(_MAGIC))
        cipher = self.file_cipher(header)
        with path.open("wb") as file:
            file.write(header)
            for unit, at in enumerate(range(0, len(content), _UNIT_BYTES)):
                nonce = unit.to_bytes(_NONCE_BYTES, "little")
                file.write(nonce + cipher.encrypt(nonce, content[at : at + _UNIT_BYTES], unit.to_bytes(8, "little")))


class _EncryptedFile:
    """The content of an encrypted file. Errors give offsets in the stored file."""

    def __init__(self, path: Path, key: DataKey) -> None:
        self._stored, self._key = File(path), key
        self._cipher: Any = None

    @property
    def size(self) -> int:
        units, rest = divmod(max(self._stored.size - _HEADER_BYTES, 0), _STORED_BYTES)
        return units * _UNIT_BYTES + max(rest - _OVERHEAD_BYTES, 0)

    def read(self, offset: int, length: int) -> bytes:
        check_within(offset, length, self.size)
        if not length:
            return b""
        if self._cipher is None:
            header = self._stored.read(0, _HEADER_BYTES)
            check(header.startswith(_MAGIC), f"magic {_MAGIC.decode()}", header[: len(_MAGIC)], 0)
            self._cipher = self._key.file_cipher(header)
        first, last = offset // _UNIT_BYTES, (offset + length - 1) // _UNIT_BYTES
        start = _HEADER_BYTES + first * _STORED_BYTES
        stored = self._stored.read(start, min((last + 1 - first) * _STORED_BYTES, self._stored.size - start))
        content = b"".join(
            _open(self._cipher, unit.to_bytes(8, "little"), stored[at : at + _STORED_BYTES], start + at)
            for unit, at in enumerate(range(0, len(stored), _STORED_BYTES), first)
        )
        return content[offset % _UNIT_BYTES :][:length]


def open_file(path: Path, key: DataKey | None) -> Content:
    """Returns the content of a file, which is encrypted if there is a key."""
    return File(path) if key is None else _EncryptedFile(path, key)


def read_file(path: Path, key: DataKey | None) -> bytes:
    """Reads all of that content."""
    content = open_file(path, key)
    return content.read(0, content.size)


def _refused(message: str, expected: str, got: str) -> InvalidOption:
    return InvalidOption(message, option="encryption_key", expected=expected, got=got)
