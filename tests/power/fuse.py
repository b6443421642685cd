"""A FUSE file system with one file for each disk, named by its number. ``linux/fuse.h`` defines the messages.

A loop device on such a file is a disk with a volatile cache and without FUA. It turns each block write into a write of
the file, and each cache flush into an fsync.
"""

import ctypes
import errno
import os
import stat
import struct
from enum import IntEnum
from pathlib import Path

from tests.power.image import BLOCK_BYTES, DISK_BYTES
from tests.power.trace import Disks

DEVICE = Path("/dev/fuse")

_REQUEST = struct.Struct("=IIQQ16x")  # fuse_in_header: length, opcode, request, node
_REPLY = struct.Struct("=IiQ")  # fuse_out_header: length, error, request
_TRANSFER = struct.Struct("=8xQI20x")  # fuse_read_in and fuse_write_in: offset, size
_ROOT_NODE, _FIRST_DISK_NODE = 1, 2
_VERSION = (7, 31)
_BIG_WRITES, _MAX_PAGES, _DIRECT_IO = 1 << 5, 1 << 22, 1
_WRITE_BYTES_MAX = 1 << 20
_VALID_S = 3600


class _Opcode(IntEnum):
    LOOKUP = 1
    FORGET = 2
    GETATTR = 3
    OPEN = 14
    READ = 15
    WRITE = 16
    STATFS = 17
    RELEASE = 18
    FSYNC = 20
    INIT = 26
    INTERRUPT = 36
    BATCH_FORGET = 42


_UNANSWERED = (_Opcode.FORGET, _Opcode.BATCH_FORGET, _Opcode.INTERRUPT)


def mount(directory: Path) -> int:
    """Mounts the file system, and returns the descriptor on which it must be served."""
    connection = os.open(DEVICE, os.O_RDWR)
    options = f"fd={connection},rootmode={stat.S_IFDIR:o},user_id=0,group_id=0"
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.mount(b"aurora-power", bytes(directory), b"fuse", ctypes.c_ulong(0), options.encode()):
        raise OSError(ctypes.get_errno(), f"cannot mount FUSE: {os.strerror(ctypes.get_errno())}")
    return connection


def serve(connection: int, disks: Disks) -> None:
    """Answers requests until the file system is unmounted and no loop device holds a file of it.

    Closes the descriptor in any case, which makes the kernel fail further requests instead of waiting for ever.
    """
    buffer = memoryview(bytearray(_WRITE_BYTES_MAX + BLOCK_BYTES))
    try:
        while True:
            try:
                _answer(connection, buffer[: os.readv(connection, [buffer])], disks)
            except OSError as error:
                if error.errno in (errno.ENODEV, errno.ECONNABORTED):
                    return
                # ENOENT means that the request was withdrawn.
                if error.errno != errno.ENOENT:
                    raise
    finally:
        os.close(connection)


def _answer(connection: int, message: memoryview, disks: Disks) -> None:
    _, opcode, request, node = _REQUEST.unpack_from(message)
    if opcode in _UNANSWERED:
        return
    try:
        status, reply = 0, _reply(opcode, node, message[_REQUEST.size :], disks)
    except OSError as error:
        status, reply = -(error.errno or errno.EIO), b""
    os.writev(connection, [_REPLY.pack(_REPLY.size + len(reply), status, request), reply])


def _reply(opcode: int, node: int, body: memoryview, disks: Disks) -> bytes:
    disk = node - _FIRST_DISK_NODE
    match opcode:
        case _Opcode.READ:
            offset, size = _TRANSFER.unpack_from(body)
            return disks.images[disk].read(offset, max(0, min(size, DISK_BYTES - offset)))
        case _Opcode.WRITE:
            offset, size = _TRANSFER.unpack_from(body)
            disks.write(disk, offset, bytes(body[_TRANSFER.size :][:size]))
            return struct.pack("=I4x", size)
        case _Opcode.FSYNC:
            disks.flush(disk)
            return b""
        case _Opcode.INIT:
            flags, pages = _BIG_WRITES | _MAX_PAGES, _WRITE_BYTES_MAX // BLOCK_BYTES
            return struct.pack("=II4xI4xI4xH34x", *_VERSION, flags, _WRITE_BYTES_MAX, pages)
        case _Opcode.LOOKUP:
            name = bytes(body).rstrip(b"\0")
            if not name.isdigit() or int(name) >= len(disks.images):
                raise OSError(errno.ENOENT, "no such disk")
            found = _FIRST_DISK_NODE + int(name)
            return struct.pack("=Q8xQQ8x", found, _VALID_S, _VALID_S) + _attributes(found)
        case _Opcode.GETATTR:
            return struct.pack("=Q8x", _VALID_S) + _attributes(node)
        case _Opcode.OPEN:
            # The page cache would delay and merge the writes.
            return struct.pack("=8xI4x", _DIRECT_IO)
        case _Opcode.STATFS:
            return struct.pack("=40xIII28x", BLOCK_BYTES, 255, BLOCK_BYTES)
        case _Opcode.RELEASE:
            return b""
    raise OSError(errno.ENOSYS, "not implemented")


def _attributes(node: int) -> bytes:
    """A ``fuse_attr``: the node, its size, mode, number of links and block size."""
    mode, size = (stat.S_IFDIR | 0o700, 0) if node == _ROOT_NODE else (stat.S_IFREG | 0o600, DISK_BYTES)
    return struct.pack("=QQ44xII12xI4x", node, size, mode, 1, BLOCK_BYTES)
