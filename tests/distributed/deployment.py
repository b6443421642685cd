"""Runs a real etcd and storage nodes as processes, on free loopback ports."""

from __future__ import annotations

import contextlib
import http.client
import itertools
import json
import shutil
import signal
import socket
import subprocess
import sys
import threading
from base64 import b64encode
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pyarrow as pa

import aurora_engine as au
from aurora_engine.status.survey import survey
from tests.distributed.forked import Forked
from tests.support import PATIENCE_S, eventually, is_still, remove

ZONES = ("az1", "az2", "az3")
NAMES = [f"{zone}-{letter}" for zone in ZONES for letter in "ab"]
COMMAND = [sys.executable, "-W", "error", "-m", "aurora_engine"]


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def announced(process: subprocess.Popen) -> dict[str, Any]:
    """The next JSON object that a command prints."""
    lines = []
    while lines[-1:] != ["}\n"]:
        lines.append(process.stdout.readline())
        assert lines[-1], "the process has exited"
    return json.loads("".join(lines))


def kill(process: subprocess.Popen) -> None:
    process.kill()
    process.communicate()


class Etcd:
    """One member, which lets in only those who have the cluster's certificate."""

    def __init__(self, directory: Path, tls: Path | None, host: str = "127.0.0.1") -> None:
        self.directory, self.tls, self.host = directory, tls, host
        self.flags: dict[str, Any] = {}
        """Further flags for the next start."""
        self.directory.mkdir()
        # Another test may take a port before etcd has it.
        for _ in range(5):
            self.port, self.peer_port = free_ports(2)
            if self.start():
                return
        raise AssertionError((directory / "log").read_text())

    def url(self, name: str) -> str:
        return f"aurora://{self.host}:{self.port}/{name}{'' if self.tls else '?etcd_tls=off'}"

    def start(self) -> bool:
        program = shutil.which("etcd")
        assert program, "etcd is needed: run make etcd"
        client, peer = f"http{'s' if self.tls else ''}://{self.host}:{self.port}", f"http://127.0.0.1:{self.peer_port}"
        flags = {
            "data-dir": self.directory / "data", "listen-client-urls": client, "advertise-client-urls": client,
            "listen-peer-urls": peer, "initial-advertise-peer-urls": peer, "initial-cluster": f"default={peer}",
            "heartbeat-interval": 20, "election-timeout": 100, **self.flags,
        }  # fmt: skip
        if self.tls:
            flags |= {"cert-file": self.tls / "member.pem", "key-file": self.tls / "member.key"}
            flags |= {"trusted-ca-file": self.tls / "ca.pem", "client-cert-auth": "true"}
        log = self.directory / "log"
        with log.open("wb") as file:
            arguments = [f"--{flag}={value}" for flag, value in flags.items()]
            self.process = subprocess.Popen([program, *arguments], stdout=file, stderr=file)
        assert eventually(lambda: self.process.poll() is not None or b"serving " in log.read_bytes(), every_s=0.02)
        return self.process.poll() is None

    def restart(self) -> None:
        """Starts it on its old ports, which another test may have for a while."""
        assert eventually(self.start, every_s=0.2), (self.directory / "log").read_text()

    def stop(self) -> None:
        kill(self.process)

    def post(self, path: str, fields: dict[str, str]) -> dict[str, Any]:
        """Sends a request to the JSON gateway. The member must run without TLS."""
        with contextlib.closing(http.client.HTTPConnection(self.host, self.port, timeout=PATIENCE_S)) as connection:
            connection.request("POST", f"/v3/{path}", json.dumps(fields))
            answer = json.load(connection.getresponse())
        assert "header" in answer, answer
        return answer

    def end_writers_lease(self, cluster: str) -> None:
        """Does what an expiry does. A test can so use a lease that no busy machine lets expire too early."""
        (writer,) = self.post("kv/range", {"key": b64encode(f"/aurora/{cluster}/writer".encode()).decode()})["kvs"]
        self.post("lease/revoke", {"ID": writer["lease"]})

    def lose_data(self, **flags: Any) -> None:
        """Starts it again without its data, and with these flags."""
        self.stop()
        remove(self.directory / "data")
        self.flags = {flag.replace("_", "-"): value for flag, value in flags.items()}
        self.restart()


class Deployment:
    """The storage nodes of one cluster, by name. A name begins with its zone."""

    _numbers = itertools.count()

    def __init__(self, directory: Path, etcd: Etcd, tls: Path) -> None:
        self.directory, self.tls, self.name = directory, tls, f"test-{next(self._numbers)}"
        self.url = etcd.url(self.name)
        self.nodes: dict[str, Forked | subprocess.Popen] = {}
        self.addresses: dict[str, str] = {}
        self.extended: list[str] = []
        """The deadlines to extend in what ``run_node`` starts."""
        self.stack = contextlib.ExitStack()

    def run(self, name: str, *command: str) -> subprocess.Popen:
        """Starts a process that ends with the test."""
        with (self.directory / f"{name}.log").open("ab") as log:
            process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True)
        self.stack.callback(lambda: process.stdout.closed or kill(process))
        return process

    def run_node(self, name: str, command: list[str]) -> Forked | subprocess.Popen:
        process = Forked(command[len(COMMAND) :], self.directory / f"{name}.log", self.extended)
        self.stack.callback(lambda: process.stdout.closed or kill(process))
        return process

    def host(self, _name: str) -> str:
        return "127.0.0.1"

    def node_command(self, name: str, port: int | str) -> list[str]:
        host = self.host(name)
        where = ["--zone", name[:3], "--etcd", self.url, "--tls", str(self.tls), "--listen", f"{host}:{port}"]
        return [*COMMAND, "node", str(self.directory / name), *where, "--json"]

    def start(self, *names: str, moved: bool = False) -> None:
        """Starts nodes. One that ran before gets its old port, unless it has moved."""
        for name in names:
            port = self.addresses[name].rpartition(":")[2] if name in self.addresses and not moved else 0
            self.nodes[name] = self.run_node(name, self.node_command(name, port))
        for name in names:
            try:
                self.addresses[name] = announced(self.nodes[name])["address"]
            except AssertionError:
                # Another test has taken the old port.
                assert name in self.addresses, self.log(name)
                assert not moved, self.log(name)
                self.start(name, moved=True)
        wanted = {self.addresses[name] for name in names}
        assert eventually(lambda: wanted <= {node["address"] for node in self.survey()["nodes"]}, every_s=0.1)

    def kill(self, *names: str) -> None:
        for name in names:
            kill(self.nodes[name])

    def signal(self, number: signal.Signals, *names: str) -> None:
        for name in names:
            self.nodes[name].send_signal(number)
        if number == signal.SIGSTOP:
            assert eventually(lambda: all(is_still(self.nodes[name].pid) for name in names))

    def wipe(self, *names: str) -> None:
        """Replaces the disks of nodes."""
        self.kill(*names)
        for name in names:
            remove(self.directory / name)
        self.start(*names)

    def open(self, **options: Any) -> au.Cluster:
        """Opens the cluster for the rest of the test."""
        return self.stack.enter_context(au.open(self.url, tls=self.tls, **{"lease": PATIENCE_S, **options}))

    def survey(self) -> dict[str, Any]:
        return survey(self.url, str(self.tls))

    def log(self, name: str) -> str:
        return (self.directory / f"{name}.log").read_text()

    def close(self) -> None:
        self.stack.close()
        logs = {file.name: file.read_text() for file in sorted(self.directory.glob("*.log"))}
        print(*(f"--- {name}\n{text}" for name, text in logs.items()), sep="")
        assert not [name for name, text in logs.items() if "panicked" in text or "Traceback" in text]


GARBAGE = b"\xa5" * 512


def corrupt(cluster: Deployment, name: str, pattern: str) -> list[Path]:
    """Overwrites a part of each of these files of a node's store, once there is one."""
    store = cluster.directory / name / "store"
    assert eventually(lambda: any(store.glob(pattern)))
    cluster.signal(signal.SIGSTOP, name)
    paths = list(store.glob(pattern))
    for path in paths:
        with path.open("r+b") as file:
            file.seek(path.stat().st_size // 3)
            file.write(GARBAGE)
    cluster.signal(signal.SIGCONT, name)
    return paths


def is_corrupted(path: Path) -> bool:
    with contextlib.suppress(FileNotFoundError):
        return GARBAGE in path.read_bytes()
    return False


def wait_until_whole(db: au.Cluster) -> None:
    """Waits until six copies have everything."""

    def is_whole() -> bool:
        status = db.status()
        return all(node.state == "healthy" and node.complete_to == status.points.vdl for node in status.nodes)

    assert eventually(is_whole, every_s=0.05), db.status()


def wait_for_event(db: au.Cluster, what: str, times: int = 1) -> None:
    assert eventually(lambda: sum(event.what == what for event in db.events()) >= times, every_s=0.05), db.events()


def insert(db: au.Cluster, keys: range) -> None:
    """Commits each row by itself."""
    db.sql("CREATE TABLE IF NOT EXISTS t (id int PRIMARY KEY, text text)")
    for key in keys:
        db.sql("INSERT INTO t VALUES ($1, $2)", [key, f"row {key}"])


@contextlib.contextmanager
def under_load(db: au.Cluster) -> Iterator[list[int]]:
    """The list has the keys that were committed."""
    committed, done = [], threading.Event()

    def commit() -> None:
        for key in itertools.count():
            insert(db, range(key, key + 1))
            committed.append(key)
            if done.wait(0.01):
                return

    with ThreadPoolExecutor(1) as pool:
        client = pool.submit(commit)
        try:
            yield committed
        finally:
            done.set()
        client.result()


def keys(db: au.Cluster) -> list[int]:
    return [key for (key,) in db.sql("SELECT id FROM t WHERE text = 'row ' || id ORDER BY id").to_list()]


def load_big(db: au.Cluster) -> None:
    """Loads enough rows for a blob."""
    db.load("big", pa.table({"id": range(20_000), "twice": range(0, 40_000, 2)}), key="id")


def check_big(db: au.Cluster) -> None:
    assert db.sql("SELECT count(*) FROM big WHERE twice = 2 * id").to_list() == [(20_000,)]


def fill_wide(db: au.Cluster) -> None:
    """Commits more records than a node keeps in memory, and more pages than one part of a transfer has."""
    db.sql("CREATE TABLE wide (n int PRIMARY KEY, text text)")
    for first in range(0, 3000, 100):
        db.sql(
            "INSERT INTO wide SELECT n, repeat(md5(n::text), 100) FROM generate_series($1::int, $1::int + 99) AS n",
            [first],
        )


def check_wide(db: au.Cluster) -> None:
    assert db.sql("SELECT count(*) FROM wide WHERE text = repeat(md5(n::text), 100)").to_list() == [(3000,)]


@contextlib.contextmanager
def up(directory: Path, *flags: str) -> Iterator[tuple[subprocess.Popen, dict[str, Any]]]:
    command = [*COMMAND, "up", str(directory), "--pg-port", "0", "--json", *flags]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process, announced(process)
        finally:
            process.terminate()
