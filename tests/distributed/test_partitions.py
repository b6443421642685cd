"""The workloads of ``test_workloads``, and ``/health``, while the network is cut. Each member has its own namespace.

The test runs this module in a new namespace, so the machine's own network is not touched. A bridge there joins the
members and etcd.
"""

from __future__ import annotations

import contextlib
import shutil
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

import pytest

from aurora_engine.cli import main
from tests.distributed.deployment import NAMES, ZONES, Deployment, Etcd
from tests.distributed.operation.test_health import is_told, serve
from tests.distributed.test_workloads import Faults
from tests.support import QUICK, eventually

ETCD_HOST = "192.0.2.1"
ISOLATED = ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]


def ip(*commands: str, inside: Iterable[str] = ()) -> None:
    subprocess.run([*inside, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


class Hosts(Deployment):
    """Gives each process a namespace and an address, which it keeps when it is started again."""

    def __init__(self, directory: Path, etcd: Etcd, tls: Path) -> None:
        super().__init__(directory, etcd, tls)
        self.hosts: dict[str, tuple[str, list[str]]] = {}

    def place(self, name: str) -> tuple[str, list[str]]:
        """A member's address, and the command that enters its namespace."""
        if name not in self.hosts:
            number = len(self.hosts) + 2
            holder = super().run(name, "unshare", "--net", "sh", "-c", "echo; exec sleep infinity")
            holder.stdout.readline()
            address, inside = f"192.0.2.{number}", ["nsenter", "--net", "--target", str(holder.pid)]
            ip(f"link add v{number} type veth peer eth0 netns {holder.pid}", f"link set v{number} master hub up")
            ip(f"address add {address}/24 dev eth0", "link set eth0 up", "link set lo up", inside=inside)
            self.hosts[name] = address, inside
        return self.hosts[name]

    def host(self, name: str) -> str:
        return self.place(name)[0]

    def run(self, name: str, *command: str) -> subprocess.Popen:
        return super().run(name, *self.place(name)[1], *command)

    def run_node(self, name: str, command: list[str]) -> subprocess.Popen:
        return self.run(name, *command)

    @contextlib.contextmanager
    def cut(self, senders: list[str], receivers: list[str]) -> Iterator[None]:
        """Drops the packets from these members to those. Packets in the other direction still arrive."""

        def change(verb: str) -> None:
            addresses = [ETCD_HOST if name == "etcd" else self.host(name) for name in receivers]
            for name in senders:
                ip(*(f"route {verb} blackhole {address}" for address in addresses), inside=self.place(name)[1])

        change("add")
        yield
        change("del")


class Partitions(Faults):
    def cut_off_writer(self) -> None:
        name = self.writer()
        with self.cluster.cut([name], [*NAMES, "etcd"]), self.cluster.cut(NAMES, [name]):
            self.writer(other_than=name)

    def deafen_writer(self) -> None:
        """It still reaches etcd and the nodes, so it must give up its lease by itself."""
        name = self.writer()
        with self.cluster.cut(NAMES, [name]):
            self.writer(other_than=name)

    def cut_writer_from_etcd(self) -> None:
        """The standby gets the lease while the writer is still committing."""
        name = self.writer()
        with self.cluster.cut([name], ["etcd"]):
            self.writer(other_than=name)

    def cut_off_zone_and_kill_writer(self) -> None:
        zone = self.dice.choice(ZONES)
        inside = [name for name in NAMES if name.startswith(zone)]
        outside = [name for name in NAMES if name not in inside]
        with self.cluster.cut(inside, [*outside, *self.contenders, "etcd"]):
            self.kill_writer()
            self.writer()


def check_health(cluster: Hosts) -> None:
    """Only the packets to an instance are dropped, so it gets no error from its own sends."""
    served = {
        name: serve(cluster, name, "--http-host", cluster.host(name), "--lease", "600")[1]
        for name in ("writer", "replica")
    }

    def expect(**codes: int) -> None:
        assert eventually(lambda: all(is_told(served[name], code) for name, code in codes.items()), every_s=0.1), codes

    expect(writer=200, replica=200)
    with cluster.cut([*NAMES, "writer"], ["replica"]):
        expect(writer=200, replica=503)
    expect(writer=200, replica=200)
    with cluster.cut(NAMES, ["writer"]):
        expect(writer=503, replica=503)
    expect(writer=200, replica=200)


def run(directory: Path, workload: str) -> None:
    ip("link set lo up", "link add hub type bridge", f"address add {ETCD_HOST}/24 dev hub", "link set hub up")
    tls = directory / "tls"
    assert main(["certs", str(tls), "--host", ETCD_HOST]) == 0
    etcd = Etcd(directory / "etcd", tls, ETCD_HOST)
    with contextlib.closing(Hosts(directory, etcd, tls)) as cluster:
        cluster.start(*NAMES)
        if workload == "health":
            check_health(cluster)
            return
        faults = Partitions(cluster, workload)
        faults.run(["cut_off_writer", "deafen_writer", "cut_writer_from_etcd", "cut_off_zone_and_kill_writer"], 2)
        faults.check()


@pytest.mark.crash
@pytest.mark.skipif(QUICK, reason="each partition lasts for a lease")
@pytest.mark.timeout(900)
@pytest.mark.parametrize("workload", ["bank", "append"])
def test_no_acknowledged_commit_is_lost(tmp_path: Path, workload: str) -> None:
    run_isolated(tmp_path, workload)


@pytest.mark.skipif(QUICK, reason="the quick tier stops processes instead")
def test_a_partitioned_instance_is_unhealthy(tmp_path: Path) -> None:
    run_isolated(tmp_path, "health")


def run_isolated(directory: Path, workload: str) -> None:
    if not shutil.which("ip") or subprocess.run([*ISOLATED, "true"], check=False).returncode:
        pytest.skip("it needs iproute2, and the permission to make namespaces")
    command = [*ISOLATED, sys.executable, "-m", __name__, str(directory), workload]
    subprocess.run(command, cwd=Path(__file__).parents[2], check=True)


if __name__ == "__main__":
    run(Path(sys.argv[1]), sys.argv[2])
