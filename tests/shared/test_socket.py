"""The owner's socket: who may open it, and peers that are malformed, silent or slow."""

from __future__ import annotations

import contextlib
import os
import random
import re
import socket
import stat
import struct
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_engine.exceptions import AlreadyOpen
from tests.shared.processes import Process, Processes, despite_retryable
from tests.support import PATIENCE_S, count, eventually

MIB = 1 << 20


@contextlib.contextmanager
def connected(cluster: Path) -> Iterator[tuple[socket.socket, bytes]]:
    """A connection to the cluster's socket, and the owner's greeting: a magic number and the protocol version."""
    # The full path may be too long for an address.
    directory = os.open(cluster, os.O_RDONLY)
    with socket.socket(socket.AF_UNIX) as peer:
        try:
            peer.connect(f"/proc/self/fd/{directory}/owner.sock")
        finally:
            os.close(directory)
        peer.settimeout(PATIENCE_S)
        greeting = peer.recv(8, socket.MSG_WAITALL)
        assert (greeting[:4], len(greeting)) == (b"AURS", 8)
        yield peer, greeting


def is_dropped(peer: socket.socket) -> bool:
    """Waits until the owner ends the connection, or sends something."""
    try:
        return peer.recv(1) == b""
    except ConnectionResetError:
        return True


def frame(message: bytes, length: int | None = None) -> bytes:
    return struct.pack("<I", len(message) if length is None else length) + message


def memory_of(process: Process, field: str) -> int:
    status = Path(f"/proc/{process.pid}/status").read_text()
    return int(re.search(rf"{field}:\s*(\d+) kB", status)[1]) << 10


@pytest.mark.parametrize("options", [{}, {"private": False}, {"shared": False}], ids=["shared", "public", "plain"])
def test_only_the_user_can_open_the_socket(processes: Processes, options: dict[str, bool]) -> None:
    owner = processes.new()
    owner.run("os.umask(0)")
    owner.open(**options)
    path = processes.path / "owner.sock"
    assert stat.filemode(path.stat().st_mode) == "srw-------"
    owner.exit()


def test_another_user_cannot_attach(template: Process) -> None:
    # Other users cannot enter pytest's own directories.
    with tempfile.TemporaryDirectory() as parent, Processes(template, Path(parent) / "c") as processes:
        Path(parent).chmod(0o755)
        owner, stranger = processes.new(), processes.new()
        owner.run("os.umask(0o022)")
        owner.open(shared=False, private=False)
        if os.geteuid() == 0:
            stranger.run("os.setuid(65534)")
        else:
            # Only root can become another user. Without any rights on the socket, this user gets the same refusal.
            (processes.path / "owner.sock").chmod(0)
        with pytest.raises(AlreadyOpen):
            stranger.open(shared=False, read_only=True)


def test_the_socket_of_a_successor_is_private_too(processes: Processes) -> None:
    owner, heir = processes.open(), processes.open()
    heir.run("os.umask(0)")
    owner.exit()
    heir.run("put(1, 1)")
    assert stat.filemode((processes.path / "owner.sock").stat().st_mode) == "srw-------"


def test_a_directory_whose_path_is_too_long_for_an_address_can_be_shared(template: Process, tmp_path: Path) -> None:
    with Processes(template, tmp_path / ("long" * 40)) as processes:
        processes.open().run("put(1, 1)")
        assert processes.open().run("balances()") == {1: 1}


def test_malformed_peers_are_dropped_while_others_keep_their_transactions(processes: Processes) -> None:
    owner, member = processes.open(), processes.open()
    before = member.run("tx = begin(); tx.upsert(accounts, Account(0, 0)); db.status().epoch, db.instances")
    with connected(processes.path) as (_, greeting):
        pass
    dice = random.Random(30)
    openings = {
        "another version": greeting[:4] + struct.pack("<I", 0xFFFF) + frame(b"\0"),
        "another protocol": b"GET / HTTP/1.1\r\n\r\n",
        "garbage": dice.randbytes(4096),
        "an oversized length": greeting + frame(b"", length=0xFFFF_FFFF),
        "an empty message": greeting + frame(b""),
        "an unknown message": greeting + frame(b"\x7f"),
        "a truncated message": greeting + frame(b"\0\x01"),
    }
    for number in range(int(count(quick=20, full=500))):
        message = bytes([number % 2]) + dice.randbytes(dice.randrange(200))
        openings[f"random message {number}"] = greeting + frame(message)
    for key, (name, opening) in enumerate(openings.items(), 1):
        with connected(processes.path) as (peer, _):
            peer.sendall(opening)
            member.run(f"put({key}, 0)")
            assert is_dropped(peer), name
    assert member.run("tx.commit(); db.status().epoch, db.instances") == before
    assert owner.run("len(balances())") == len(openings) + 1


def test_peers_that_stall_delay_nobody_and_get_no_memory_for_the_length_they_claim(processes: Processes) -> None:
    owner = processes.open()
    before = memory_of(owner, "VmHWM")
    with contextlib.ExitStack() as stack:
        for number in range(20):
            peer, greeting = stack.enter_context(connected(processes.path))
            peer.sendall(greeting + frame(b"half", length=1 << 30) if number % 2 else b"")
        assert processes.open().run("put(1, 1); len(db.instances)") == 2
        assert memory_of(owner, "VmHWM") - before < 256 * MIB
        owner.exit()
        assert is_dropped(peer)


def test_peers_that_stall_are_dropped_after_a_lease(processes: Processes) -> None:
    processes.open_with_short_lease(name="main")
    member = processes.open_with_short_lease()
    with contextlib.ExitStack() as stack:
        peers = []
        # Nothing, half a greeting, a greeting, half a length, and half a message.
        for sent in (0, 3, 8, 10, 20):
            peer, greeting = stack.enter_context(connected(processes.path))
            with contextlib.suppress(BrokenPipeError):
                peer.sendall((greeting + frame(bytes(16)))[:sent])
            peers.append(peer)
        for key, peer in enumerate(peers):
            despite_retryable(member, f"put({key}, 0)")
            assert is_dropped(peer)
    assert despite_retryable(member, "len(balances())") == len(peers)


def test_a_stopped_follower_costs_the_owner_bounded_memory(processes: Processes) -> None:
    """The lease is long here, so only the limit of 192 MiB on its queue can drop the follower."""
    owner = processes.open(cache_bytes=16 * MIB, wal="shared")
    owner.run("""
        class Blob(au.Row, key="id"):
            id: int
            data: bytes

        blobs = db.create_table("blobs", Blob)

        def write_a_mib():
            db.upsert_many(blobs, [Blob(key, os.urandom(4096)) for key in range(256)])
    """)
    follower = processes.open(role="replica", name="slow")
    assert follower.run("balances()") == {}
    follower.stop()
    written = 0
    while "slow" in owner.run("db.instances"):
        assert written <= 198, "the owner still queues the feed of the follower"
        owner.run("write_a_mib()")
        written += 1
    owner.run("put(1, 1)")
    follower.resume()
    assert eventually(lambda: despite_retryable(follower, "balances()") == {1: 1})
    read = "db.get('blobs', 255).data"
    assert follower.run(read) == owner.run(read)
