"""The certificates of a distributed cluster are replaced while it commits, by the steps of the manual."""

from __future__ import annotations

import datetime as dt
import os
import shutil
import signal
import socket
import ssl
import stat
from contextlib import closing
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from cryptography import x509

from aurora_engine import exceptions as ex
from aurora_engine.cli import main
from aurora_engine.status.survey import survey
from tests.cli.serving import ask, committing, complaints, get
from tests.distributed.deployment import NAMES, Deployment, Etcd, insert, keys, under_load, up, wait_until_whole
from tests.support import PATIENCE_S, eventually

STEPS = ("trust", "switch", "finish")
FILES = ("ca.pem", "member.pem", "member.key")
RELOADED = "reloaded the certificates"


def admits(address: str, trusted: Path, shown: Path) -> bool:
    """Whether a member has a certificate of the authority in ``trusted``, and accepts the one in ``shown``."""
    context = ssl.create_default_context(cafile=trusted / "ca.pem")
    context.load_cert_chain(shown / "member.pem", shown / "member.key")
    host, _, port = address.rpartition(":")
    try:
        with (
            socket.create_connection((host, int(port)), PATIENCE_S) as plain,
            context.wrap_socket(plain, server_hostname="aurora-member") as secure,
        ):
            return bool(secure.recv(1))
    except (ssl.SSLError, ConnectionError):
        return False


def member(directory: Path) -> x509.Certificate:
    return x509.load_pem_x509_certificate((directory / "member.pem").read_bytes())


def days_left(directory: Path) -> int:
    return round((member(directory).not_valid_after_utc - dt.datetime.now(dt.UTC)) / dt.timedelta(1))


def test_certificates_expire_only_with_days_and_keep_their_hosts(tmp_path: Path, capsys) -> None:
    certs = tmp_path / "certs"

    def fails(*flags: str) -> str:
        before = {path: path.read_bytes() for path in certs.rglob("*.*")}
        assert main(["certs", str(certs), *flags]) == 2
        assert {path: path.read_bytes() for path in certs.rglob("*.*")} == before
        return capsys.readouterr().err

    assert "no certificates to rotate" in fails("--rotate", "trust")
    assert "days" in fails("--days", "0")
    assert main(["certs", str(certs), "--host", "etcd.internal", "--host", "10.0.0.2"]) == 0
    assert days_left(certs) > 100 * 365
    hosts = list(member(certs).extensions.get_extension_for_class(x509.SubjectAlternativeName).value)
    for step in ("switch", "finish"):
        assert "run --rotate trust first" in fails("--rotate", step)
    assert main(["certs", str(certs), "--rotate", "trust", "--days", "30", "--host", "new.internal"]) == 0
    assert "go on with --rotate switch" in fails("--rotate", "trust")
    assert "run --rotate switch first" in fails("--rotate", "finish")
    assert "with --rotate trust" in fails("--rotate", "switch", "--days", "5")
    for step in ("switch", "switch", "finish"):
        assert main(["certs", str(certs), "--rotate", step]) == 0
    assert {path.name: stat.S_IMODE(path.stat().st_mode) for path in certs.iterdir()} == dict.fromkeys(FILES, 0o600)
    assert days_left(certs) == 30
    names = member(certs).extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert list(names) == [*hosts, x509.DNSName("new.internal")]


@pytest.mark.crash
def test_up_rotates_its_certificates_and_logs_under_load(tmp_path: Path) -> None:
    directory, tls = tmp_path / "shop", tmp_path / "shop/tls"

    def logs() -> str:
        return "".join(path.read_text() for path in sorted(directory.glob("logs/*.log")))

    def hang_up(text: str, processes: int) -> None:
        for path in list(directory.glob("logs/*.log")):
            path.rename(path.with_suffix(".old"))
        process.send_signal(signal.SIGHUP)
        assert eventually(lambda: logs().count(text) == processes, every_s=0.05), logs()
        wait_for_commits()

    with up(directory, "--trust", "--replicas", "1") as (process, started):
        url, old = started["cluster_url"], Path(shutil.copytree(tls, tmp_path / "old"))
        with committing(started["url"]) as wait_for_commits:
            for step in STEPS:
                assert main(["certs", str(tls), "--rotate", step, *["--days", "100"] * (step == "trust")]) == 0
                hang_up(RELOADED, len(NAMES) + 3)
                assert complaints(logs()) == []
            new = Path(shutil.copytree(tls, tmp_path / "new"))
            expires = member(new).not_valid_after_utc.timestamp()
            metrics = get(f"{started['http_url']}/metrics")[1]
            assert float(metrics.partition('{certificate="cluster"} ')[2].split()[0]) == expires

            # The old certificate is well formed, but no longer has an authority.
            for name in FILES[1:]:
                shutil.copy(old / name, tls)
            hang_up("the previous one stays in use: cannot use", len(NAMES) + 2)
            addresses = [node["address"] for node in survey(url, str(new))["nodes"]]
            for address in (*addresses, urlsplit(url).netloc):
                assert (admits(address, new, new), admits(address, new, old)) == (True, False), address

        # The successor needs new connections to every member, although the files are faulty.
        os.kill(started["pids"]["writer"], signal.SIGKILL)
        assert eventually(lambda: "is now the writer" in logs(), every_s=0.1), logs()
        ask(started["url"], "INSERT INTO commits VALUES (-1)")


@pytest.mark.crash
def test_members_on_several_machines_take_each_step_in_turn(tmp_path: Path) -> None:
    source = tmp_path / "source"
    assert main(["certs", str(source), "--days", "3"]) == 0
    copies = {name: Path(shutil.copytree(source, tmp_path / f"{name}-tls")) for name in ("etcd", "writer", *NAMES)}

    class Machines(Deployment):
        def node_command(self, name: str, port: int | str) -> list[str]:
            return [*super().node_command(name, port), "--tls", str(copies[name])]

    def install(name: str) -> None:
        for file in FILES:
            shutil.copy(source / file, copies[name])

    def reload_node(name: str) -> None:
        before = cluster.log(name).count(RELOADED)
        install(name)
        cluster.signal(signal.SIGHUP, name)
        assert eventually(lambda: cluster.log(name).count(RELOADED) > before)

    etcd = Etcd(tmp_path / "etcd", copies["etcd"])
    with closing(Machines(tmp_path, etcd, copies["writer"])) as cluster:
        cluster.stack.callback(etcd.stop)
        cluster.start(*NAMES)
        assert "WARNING: the cluster's certificate expires on" in cluster.log("az1-a")
        db = cluster.open()
        with under_load(db) as committed:
            for step, restarted in zip(STEPS, NAMES, strict=False):
                assert main(["certs", str(source), "--rotate", step]) == 0
                for name in NAMES[:3]:
                    reload_node(name)
                # Its new connections are between members that are one step apart.
                cluster.kill(restarted)
                cluster.start(restarted)
                assert eventually(lambda: {node.state for node in db.status().nodes} == {"healthy"}, every_s=0.1)
                for name in NAMES[3:]:
                    reload_node(name)
                install("writer")
                db.reload_certificates()
                install("etcd")
                if step != "switch":
                    etcd.stop()
                    etcd.restart()
        wait_until_whole(db)
        (copies["writer"] / "ca.pem").write_text("")
        with pytest.raises(ex.InvalidOption, match=r"ca\.pem has no certificate"):
            db.reload_certificates()
        install("writer")
        db.close()
        # A close keeps the lease if the last renewal fell into etcd's restart.
        db = cluster.open(takeover=True)
        insert(db, range(-1, 0))
        assert keys(db) == [-1, *committed]
        assert not [name for name in NAMES if "refused" in cluster.log(name)]
