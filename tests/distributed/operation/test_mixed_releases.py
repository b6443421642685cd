"""Members of an earlier release and of this one refuse each other, and say how to upgrade.

The old side is played by its greetings.
"""

from __future__ import annotations

import contextlib
import os
import socket
import ssl
import struct
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.verifier.encoding.crc import crc32c
from tests.distributed.deployment import NAMES, Deployment, Etcd, free_ports, insert, keys
from tests.distributed.test_long_history import Stored
from tests.distributed.test_strangers import connected, frame, hello, version_of
from tests.support import PATIENCE_S, eventually

OLD_VERSION = 7
VERSION_OF_0_3 = 10
OLD_GREETING = b"AURS\x07\0\0\0"
PROCEDURE = "stop all instances, then all storage nodes, install the same release everywhere"
FROM_NEW_SIDE = f"an older release with protocol version 7.*{PROCEDURE}"
PLAIN_ETCD = pytest.mark.parametrize("own_etcd", ["plain"], indirect=True)


@contextlib.contextmanager
def answering(listening: socket.socket, answer: Callable[[socket.socket], None]) -> Iterator[None]:
    def serve() -> None:
        with contextlib.suppress(OSError):
            while True:
                with listening.accept()[0] as peer, contextlib.suppress(OSError):
                    answer(peer)

    thread = threading.Thread(target=serve)
    thread.start()
    try:
        yield
    finally:
        listening.shutdown(socket.SHUT_RDWR)
        thread.join()
        listening.close()


def old_server(cluster: Deployment, address: str) -> contextlib.AbstractContextManager[None]:
    """A storage node or a writer of release 0.2. It greets, reads the peer's greeting, and hangs up."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(cluster.tls / "member.pem", cluster.tls / "member.key")

    def answer(peer: socket.socket) -> None:
        with context.wrap_socket(peer, server_side=True) as secure:
            secure.sendall(hello(cluster.name, OLD_VERSION))
            secure.recv(1024)

    return answering(socket.create_server(("127.0.0.1", int(address.rpartition(":")[2]))), answer)


def test_a_node_and_a_writer_tell_an_old_member_their_version_and_hang_up(cluster: Deployment) -> None:
    cluster.addresses["writer"] = f"127.0.0.1:{free_ports(1)[0]}"
    db = cluster.open(shared=True, listen=cluster.addresses["writer"])
    for name in ("az1-a", "writer"):
        version = version_of(cluster, name)
        assert version > VERSION_OF_0_3
        for old in (OLD_VERSION, VERSION_OF_0_3):
            with connected(cluster, cluster.tls, name) as peer, peer.makefile("rb") as received:
                peer.sendall(hello(cluster.name, old))
                assert received.read() == hello(cluster.name, version)
    assert eventually(lambda: PROCEDURE in cluster.log("az1-a"))
    insert(db, range(3))


@PLAIN_ETCD
def test_a_writer_refuses_old_nodes_and_leaves_their_manifest_alone(cluster: Deployment, own_etcd: Etcd) -> None:
    with cluster.open() as db:
        insert(db, range(3))
    before = Stored(cluster, own_etcd).value()
    assert before[:8] == b"AURORAMF"
    assert struct.unpack_from("<I", before, 8)[0] <= 8, "release 0.2 reads feature levels up to 8"
    cluster.kill(*NAMES)
    with contextlib.ExitStack() as stack:
        for name in NAMES:
            stack.enter_context(old_server(cluster, cluster.addresses[name]))
        with pytest.raises((ex.QuorumLost, ex.ClusterUnreachable), match=FROM_NEW_SIDE):
            cluster.open()
        assert all(PROCEDURE in node["detail"] for node in cluster.survey()["nodes"])
    assert Stored(cluster, own_etcd).value() == before
    cluster.start(*NAMES)
    assert keys(cluster.open()) == [0, 1, 2]


@PLAIN_ETCD
def test_an_instance_refuses_an_old_writer(bare: Deployment, own_etcd: Etcd) -> None:
    address = f"127.0.0.1:{free_ports(1)[0]}"
    holder = f"process 1 on elsewhere\n42\n{address}".encode()
    Stored(bare, own_etcd).call("put", key=f"/aurora/{bare.name}/writer".encode(), value=holder)
    with old_server(bare, address), pytest.raises(ex.ClusterUnreachable, match=f"on elsewhere.*{FROM_NEW_SIDE}"):
        bare.open(shared=True)


@PLAIN_ETCD
def test_a_newer_manifest_is_refused_with_the_procedure(bare: Deployment, own_etcd: Etcd) -> None:
    header = b"AURORAMF" + struct.pack("<III", 99, 0, crc32c(b""))
    stored = Stored(bare, own_etcd)
    stored.call("put", key=stored.key, value=header + struct.pack("<I", crc32c(header)))
    with pytest.raises(ex.NewerFormat, match=r"format 99.*stop every process of the cluster, install that release"):
        bare.open()


@contextlib.contextmanager
def socket_path(directory: Path) -> Iterator[str]:
    """The full path may be too long for an address."""
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        yield f"/proc/self/fd/{descriptor}/owner.sock"
    finally:
        os.close(descriptor)


def test_the_owner_of_a_directory_refuses_an_old_member(tmp_path: Path) -> None:
    with (
        au.open(tmp_path, shared=True) as db,
        socket.socket(socket.AF_UNIX) as peer,
        peer.makefile("rb") as received,
        socket_path(tmp_path) as path,
    ):
        peer.settimeout(PATIENCE_S)
        peer.connect(path)
        peer.sendall(OLD_GREETING + frame(b"\0 the rest of a request to join"))
        greeting = received.read(8)
        assert greeting.startswith(b"AURS")
        assert greeting != OLD_GREETING
        assert eventually(lambda: any(e.what == "member refused" and PROCEDURE in e.detail for e in db.events()))


def test_a_member_refuses_the_old_owner_of_a_directory(tmp_path: Path) -> None:
    def answer(peer: socket.socket) -> None:
        peer.sendall(OLD_GREETING)
        peer.recv(8)

    with au.open(tmp_path, shared=True), socket_path(tmp_path) as path:
        (tmp_path / "owner.sock").unlink()
        with (
            answering(socket.create_server(path, family=socket.AF_UNIX), answer),
            pytest.raises(ex.AuroraError, match=FROM_NEW_SIDE),
        ):
            au.open(tmp_path, shared=True)
