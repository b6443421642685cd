"""Starts and supervises six storage nodes and a writer in one directory."""

from __future__ import annotations

import fcntl
import json
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Self

from aurora_engine._engine import make_certificates
from aurora_engine._local.metadata import Store, serving
from aurora_engine._local.processes import Member
from aurora_engine.exceptions import AlreadyOpen, NotACluster

_NAME = "local"
_LOCK = "up.lock"
_NODES = [(zone, f"{zone}-{letter}") for zone in ("az1", "az2", "az3") for letter in "ab"]


class LocalCluster:
    """The processes of a cluster. ``serve`` has further arguments for the writer, or is ``None`` for no writer."""

    def __init__(self, directory: Path, serve: list[str] | None) -> None:
        self.directory = directory.absolute()
        self.tls = self.directory / "tls"
        self._logs = self.directory / "logs"
        self.nodes: list[Member] = []
        self.writer: Member | None = None
        self.served: dict[str, Any] = {}
        """What the writer announced at its first start."""
        with ExitStack() as stack:
            self._own_directory(stack)
            self._store = Store(self.directory / "metadata.json")
            self.url = f"aurora://127.0.0.1:{stack.enter_context(serving(self._store, self.tls))}/{_NAME}"
            stack.callback(self._stop_members)
            self._start_nodes()
            if serve is not None:
                self._start_writer(serve)
            self._publish()
            self._running = stack.pop_all()

    def _own_directory(self, stack: ExitStack) -> None:
        self.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        if not (self.directory / _LOCK).exists() and (other := next(self.directory.iterdir(), None)):
            got, expected = (
                f"a directory with other files ({other.name})",
                "an empty directory, or one that up has made",
            )
            message = f"cannot use {self.directory}: it is {got}; pass {expected}"
            raise NotACluster(message, path=str(self.directory), expected=expected, got=got)
        lock = stack.enter_context((self.directory / _LOCK).open("a"))
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            message = f"{self.directory} is up already; stop the other process first"
            raise AlreadyOpen(message, path=str(self.directory), pid=None) from None
        self._logs.mkdir(mode=0o700, exist_ok=True)
        if not self.tls.exists():
            make_certificates(str(self.tls), [])

    def _start_nodes(self) -> None:
        for zone, name in _NODES:
            where = ["--zone", zone, "--etcd", self.url, "--tls", str(self.tls), "--listen", "127.0.0.1:0"]
            self.nodes.append(Member(name, ["node", str(self.directory / name), *where], self._logs))
            self.nodes[-1].start()
        for node in self.nodes:
            # A restart keeps the port.
            node.arguments[-1] = node.wait_until_ready()["address"]

    def _start_writer(self, serve: list[str]) -> None:
        self.writer = Member("writer", ["serve", self.url, "--tls", str(self.tls), *serve], self._logs)
        self.writer.start()
        self.served = self.writer.wait_until_ready()
        for flag, key in (("--pg-port", "url"), ("--mysql-port", "mysql_url")):
            if key in self.served:
                self.writer.arguments += [flag, self.served[key].rpartition(":")[2].partition("/")[0]]

    @property
    def members(self) -> list[Member]:
        """The nodes, and then the writer."""
        return [*self.nodes, *filter(None, [self.writer])]

    def describe(self) -> dict[str, Any]:
        """Where the cluster is, and its processes. The file ``up.json`` in the directory has the same."""
        return {
            "cluster_url": self.url,
            "tls": str(self.tls),
            "url": self.served.get("url"),
            "mysql_url": self.served.get("mysql_url"),
            "pids": {member.name: member.pid for member in self.members},
        }

    def _publish(self) -> None:
        temporary = self.directory / "up.tmp"
        temporary.write_text(json.dumps(self.describe(), indent=2), encoding="utf-8")
        temporary.replace(self.directory / "up.json")

    def restart_dead(self, delay_s: float) -> None:
        """Starts the members again that have been dead for ``delay_s``. The writer is not kept waiting."""
        for member in self.members:
            if member.is_due(0 if member is self.writer else delay_s):
                if member is self.writer:
                    self._store.end_lease_of(f"/aurora/{_NAME}/writer")
                member.start()
                self._publish()

    def _stop_members(self) -> None:
        if self.writer is not None:
            self.writer.stop()
        for node in self.nodes:
            node.ask_to_stop()
        for node in self.nodes:
            node.stop()
        (self.directory / "up.json").unlink(missing_ok=True)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exc: object) -> None:
        self._running.close()
