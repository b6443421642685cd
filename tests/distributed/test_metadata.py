"""The client of etcd, and the server that stands in for etcd in ``aurora-engine up``."""

from __future__ import annotations

import signal
import socket
import ssl
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine._engine import MetadataServer
from aurora_engine.cli import main
from aurora_engine.status.survey import survey
from tests.distributed.deployment import Deployment, Etcd, insert, keys
from tests.support import PATIENCE_S, eventually, suspend


def test_members_of_etcd_that_refuse_or_hang_are_passed_over(cluster: Deployment, etcd: Etcd) -> None:
    with socket.socket() as refusing, socket.create_server(("127.0.0.1", 0)) as hanging:
        refusing.bind(("127.0.0.1", 0))
        members = [f"127.0.0.1:{one.getsockname()[1]}" for one in (refusing, hanging)]
        url = f"aurora://{','.join(members)},localhost:{etcd.port}/{cluster.name}"
        with au.open(url, tls=cluster.tls, lease=PATIENCE_S) as db:
            insert(db, range(3))
            assert keys(db) == [0, 1, 2]


def test_the_next_member_of_etcd_is_asked_before_a_request_times_out(cluster: Deployment, etcd: Etcd) -> None:
    """Otherwise a member that hangs would end a lease of the default length."""
    request_limit_s = 5
    with socket.create_server(("127.0.0.1", 0)) as hanging:
        url = f"aurora://127.0.0.1:{hanging.getsockname()[1]},127.0.0.1:{etcd.port}/{cluster.name}"

        def is_answered_early() -> bool:
            begun = time.monotonic()
            assert len(survey(url, str(cluster.tls))["nodes"]) == 6
            return time.monotonic() - begun < request_limit_s

        assert eventually(is_answered_early)


RELAY = """
import contextlib, socket, sys, threading

def copy(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)

server = socket.create_server(("127.0.0.1", 0))
print(server.getsockname()[1], flush=True)
while True:
    pair = server.accept()[0], socket.create_connection(("127.0.0.1", int(sys.argv[1])))
    for ends in (pair, pair[::-1]):
        threading.Thread(target=copy, args=ends).start()
"""


def test_a_member_of_etcd_that_falls_silent_does_not_end_the_writers_lease(cluster: Deployment, etcd: Etcd) -> None:
    relay, lease = cluster.run("relay", sys.executable, "-c", RELAY, str(etcd.port)), 15
    url = f"aurora://127.0.0.1:{int(relay.stdout.readline())},127.0.0.1:{etcd.port}/{cluster.name}"
    with au.open(url, tls=cluster.tls, lease=lease):
        suspend(relay.pid)
        end = time.monotonic() + lease + 2
        while time.monotonic() < end:
            time.sleep(0.2)
            assert cluster.survey()["writer"]


def test_the_status_does_not_wait_for_a_change_that_hangs_in_etcd(cluster: Deployment, own_etcd: Etcd) -> None:
    db = cluster.open()
    insert(db, range(3))
    suspend(own_etcd.process.pid)
    with ThreadPoolExecutor(1) as pool:
        snapshot = pool.submit(db.snapshot, "late")
        # By then the snapshot has locked the manifest.
        time.sleep(0.5)
        try:
            assert db.status().state == "open"
            assert db.backtrack_window.abandoned == 0
            assert snapshot.running()
        finally:
            own_etcd.process.send_signal(signal.SIGCONT)
    # It would have timed out if the status had waited for it.
    assert snapshot.result().name == "late"


def is_answered(port: int, tls: Path, certificates: Path | None) -> bool:
    """Whether the server sends its first frame of HTTP/2."""
    context = ssl.create_default_context(cafile=tls / "ca.pem")
    context.set_alpn_protocols(["h2"])
    if certificates:
        context.load_cert_chain(certificates / "member.pem", certificates / "member.key")
    try:
        with (
            socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S) as plain,
            context.wrap_socket(plain, server_hostname="aurora-member") as secure,
        ):
            return bool(secure.recv(1))
    except (ssl.SSLError, ConnectionError):
        return False


def test_the_stand_in_answers_only_members(tmp_path: Path, tls: Path) -> None:
    other = tmp_path / "other"
    assert main(["certs", str(other)]) == 0
    with (
        closing(MetadataServer(str(tmp_path), str(tls))) as server,
        # A peer that sends nothing delays nobody.
        socket.create_connection(("127.0.0.1", server.port)),
    ):
        assert [is_answered(server.port, tls, shown) for shown in (None, other, tls)] == [False, False, True]
        url = f"aurora://127.0.0.1:{server.port}/shop"
        with pytest.raises(ex.ClusterUnreachable, match="does not answer"):
            survey(f"{url}?etcd_tls=off", str(tls))
        assert "no node runs under this name" in survey(url, str(tls))["text"]


@pytest.mark.parametrize("text", ["", '{"AA==": ["AA==", 1', "[]", '{"not Base64": ["", 1]}'])
def test_a_corrupt_file_is_refused_and_kept(text: str, tmp_path: Path, capsys) -> None:
    (tmp_path / "up.lock").touch()
    (tmp_path / "metadata.json").write_text(text)
    assert main(["up", str(tmp_path)]) != 0
    assert "metadata.json is corrupt" in capsys.readouterr().err
    assert (tmp_path / "metadata.json").read_text() == text
