"""A node and a writer let in only members of their cluster, and survive whatever they send."""

from __future__ import annotations

import contextlib
import random
import re
import socket
import ssl
import struct
from collections.abc import Iterator
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.cli import main
from tests.distributed.deployment import Deployment, free_ports, insert, keys
from tests.support import PATIENCE_S, damaged, eventually

HEARTBEAT = b"\x01\x00"
GREETING = re.compile(b"AURS.{4}", re.DOTALL)


def frame(body: bytes) -> bytes:
    return struct.pack("<I", len(body)) + body


def hello(cluster: str, version: int) -> bytes:
    return frame(bytes([version, len(cluster)]) + cluster.encode() + b"\x00")


@contextlib.contextmanager
def connected(bare: Deployment, certificates: Path | None, name: str = "az1-a") -> Iterator[ssl.SSLSocket]:
    context = ssl.create_default_context(cafile=bare.tls / "ca.pem")
    if certificates:
        context.load_cert_chain(certificates / "member.pem", certificates / "member.key")
    host, _, port = bare.addresses[name].rpartition(":")
    with (
        socket.create_connection((host, int(port)), timeout=PATIENCE_S) as plain,
        context.wrap_socket(plain, server_hostname="aurora-member") as secure,
    ):
        yield secure


def version_of(bare: Deployment, name: str = "az1-a") -> int:
    """The protocol version in a member's own greeting."""
    with connected(bare, bare.tls, name) as peer, peer.makefile("rb") as received:
        return struct.unpack("<IB", received.read(5))[1]


def is_answered(bare: Deployment, certificates: Path | None, data: bytes) -> bool:
    """Whether the node sends a report, which has its zone, before it ends the connection."""
    received = b""
    with contextlib.suppress(ssl.SSLError, ConnectionError), connected(bare, certificates) as peer:
        peer.sendall(data)
        while b"az1" not in received and (more := peer.recv(4096)):
            received += more
    return b"az1" in received


def test_only_a_member_of_the_cluster_is_answered(bare: Deployment, tmp_path: Path) -> None:
    bare.start("az1-a")
    other = tmp_path / "other"
    assert main(["certs", str(other)]) == 0
    version = version_of(bare)
    own = hello(bare.name, version)
    request = own + frame(HEARTBEAT)
    refused = [
        (None, request, "no certificates"),
        (other, request, "invalid peer certificate"),
        (bare.tls, hello("another", version) + frame(HEARTBEAT), 'belongs to cluster "another"'),
        (bare.tls, hello(bare.name, version=1) + frame(HEARTBEAT), "protocol version 1"),
        (bare.tls, struct.pack("<I", 2000), "exceeds the limit of 1024"),
        (bare.tls, own + b"\xff" * 4, "a frame of 4294967295 bytes"),
        (bare.tls, own + frame(b"\x63") + frame(HEARTBEAT), "invalid frame"),
    ]
    for certificates, data, reason in refused:
        assert not is_answered(bare, certificates, data)
        assert eventually(lambda reason=reason: reason in bare.log("az1-a")), bare.log("az1-a")
    assert is_answered(bare, bare.tls, request)
    with pytest.raises(ex.ClusterUnreachable, match="invalid peer certificate"):
        au.open(bare.url, tls=other)


def test_damaged_frames_do_not_harm_a_node(bare: Deployment) -> None:
    bare.start("az1-a")
    dice = random.Random(35)
    request = hello(bare.name, version_of(bare)) + frame(HEARTBEAT)
    for _ in range(60):
        with contextlib.suppress(ssl.SSLError, ConnectionError), connected(bare, bare.tls) as peer:
            peer.sendall(damaged(request + frame(dice.randbytes(40)), dice))
    assert is_answered(bare, bare.tls, request)


def test_a_writer_answers_only_members_and_survives_damaged_messages(cluster: Deployment, tmp_path: Path) -> None:
    other, dice = tmp_path / "other", random.Random(35)
    assert main(["certs", str(other)]) == 0
    cluster.addresses["writer"] = f"127.0.0.1:{free_ports(1)[0]}"
    db = cluster.open(shared=True, listen=cluster.addresses["writer"])

    def greeting(certificates: Path | None, data: bytes) -> bytes | None:
        """What the owner sends to an admitted instance: a magic number, and the version of the instances' protocol."""
        received = b""
        with contextlib.suppress(ssl.SSLError, ConnectionError), connected(cluster, certificates, "writer") as peer:
            peer.sendall(data)
            while not GREETING.search(received) and (more := peer.recv(4096)):
                received += more
        found = GREETING.search(received)
        return found and found[0]

    version = version_of(cluster, "writer")
    own = hello(cluster.name, version)
    for certificates, data in ((None, own), (other, own), (cluster.tls, hello("another", version))):
        assert not greeting(certificates, data)
    admitted = greeting(cluster.tls, own)
    assert admitted
    for _ in range(30):
        assert greeting(cluster.tls, own + admitted + frame(dice.randbytes(40)))
    insert(cluster.open(shared=True), range(3))
    assert keys(db) == list(range(3))
