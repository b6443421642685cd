"""A bare write of the three WALs: what the disk takes for one commit's blocks, without an engine."""

from __future__ import annotations

import ctypes
import mmap
import os
import platform
import struct
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

WALS = 3
# One block for each of a zone's two nodes.
STRIPE_BYTES = 2 * 4096
FILE_BYTES = 16 << 20
# A commit of one row rewrites the last stripe about this many times before it is full.
COMMITS_PER_STRIPE = 32
# io_setup, io_destroy, io_submit and io_getevents, which the C library does not wrap.
_CALLS = {"x86_64": (206, 207, 209, 208), "aarch64": (0, 1, 2, 4)}
# The kernel's `struct iocb` and `struct io_event`.
_REQUEST = struct.Struct("QQHhIQQqQQ")
_EVENT = struct.Struct("QQqq")
_PWRITE = 1


class BareWals:
    """Three zero-filled files. A commit writes a stripe to each, durably and directly, with one system call."""

    name = "bare write of three WALs, each synced"
    flags = os.O_DIRECT | os.O_DSYNC

    def __init__(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self._files = [_zero_filled(folder / f"wal{number}", self.flags) for number in range(WALS)]
        # A mapping is aligned, as direct I/O requires.
        self._stripe = mmap.mmap(-1, STRIPE_BYTES)
        self._syscall = ctypes.CDLL(None, use_errno=True).syscall
        setup, self._destroy, self._submit, self._wait = _CALLS[platform.machine()]
        self._context = ctypes.c_ulong()
        if self._syscall(setup, WALS, ctypes.byref(self._context)) != 0:
            raise OSError(ctypes.get_errno(), "io_setup has failed")

    def committer(self, thread: int, threads: int) -> Callable[[int], None]:
        address = ctypes.addressof(ctypes.c_char.from_buffer(self._stripe))
        # All requests are prepared beforehand, so that Python adds as little time as it can.
        requests = [
            [
                ctypes.create_string_buffer(_REQUEST.pack(0, 0, _PWRITE, 0, file, address, STRIPE_BYTES, at, 0, 0))
                for file in self._files
            ]
            for at in range(0, FILE_BYTES, STRIPE_BYTES)
        ]
        batches = [((ctypes.c_void_p * WALS)(*map(ctypes.addressof, batch)), batch) for batch in requests]
        events, count = ctypes.create_string_buffer(WALS * _EVENT.size), ctypes.c_long(WALS)
        results, written = memoryview(events).cast("B").cast("q")[2::4], [STRIPE_BYTES] * WALS
        syscall, context, submit, wait = self._syscall, self._context, self._submit, self._wait

        def commit(n: int) -> None:
            submitted = syscall(submit, context, count, batches[n // COMMITS_PER_STRIPE % len(batches)][0])
            if submitted != WALS or syscall(wait, context, count, count, events, None) != WALS:
                raise OSError(ctypes.get_errno(), "the writes were not all submitted and completed")
            if results.tolist() != written:
                raise OSError(f"a write has failed: {results.tolist()}")

        return commit

    def close(self) -> None:
        self._syscall(self._destroy, self._context)
        for file in self._files:
            os.close(file)


class BareWalsOneFlush(BareWals):
    """The same writes, made durable by one flush of the disk's cache, as the engine does on ext4 without FUA."""

    name = "bare write of three WALs, one flush"
    flags = os.O_DIRECT

    def committer(self, thread: int, threads: int) -> Callable[[int], None]:
        write, first = super().committer(thread, threads), self._files[0]

        def commit(n: int) -> None:
            write(n)
            os.fdatasync(first)

        return commit


def _zero_filled(path: Path, flags: int) -> int:
    with path.open("wb", buffering=0) as file:
        file.write(bytes(FILE_BYTES))
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    return os.open(path, os.O_WRONLY | flags)
