"""Starts and supervises six storage nodes and a SQL server in one directory."""

from __future__ import annotations

import fcntl
import json
import os
import select
from collections.abc import Hashable
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any, Self
from urllib.parse import urlsplit

from aurora_engine._engine import MetadataServer, make_certificates
from aurora_engine._local.processes import Member
from aurora_engine._util.reload import on_reload
from aurora_engine.exceptions import AlreadyOpen, NotACluster
from aurora_engine.server.certificates import watching_cluster_certificates

_NAME = "local"
_LOCK = "up.lock"
_NODES = [(zone, f"{zone}-{letter}") for zone in ("az1", "az2", "az3") for letter in "ab"]
_NODE_CACHE = ["--cache-bytes", str(256 << 20)]
"""A node's default assumes that it has a machine to itself."""
_PORTS = {
    "url": "--pg-port", "reader_url": "--reader-port", "mysql_url": "--mysql-port",
    "mysql_reader_url": "--mysql-reader-port", "http_url": "--http-port", "console_url": "--console-port",
}  # fmt: skip
_HEALTH_S = 1.0
_RESTART_POLL_S = 0.05


class LocalCluster:
    """The processes of a cluster. ``serve`` has the arguments of its server, or is ``None`` for no server."""

    def __init__(self, directory: Path, serve: list[str] | None, key_file: str | None = None) -> None:
        self._key = [] if key_file is None else ["--encryption-key-file", key_file]
        self.directory = directory.absolute()
        self.tls = self.directory / "tls"
        self._logs = self.directory / "logs"
        self.nodes: list[Member] = []
        self.server: Member | None = None
        """It supervises the writer and the replicas."""
        self.instances: list[dict[str, Any]] = []
        self.served: dict[str, Any] = {}
        """What the server announced at its first start."""
        with ExitStack() as stack:
            self._own_directory(stack)
            metadata = stack.enter_context(closing(MetadataServer(str(self.directory), str(self.tls))))
            self.url = f"aurora://127.0.0.1:{metadata.port}/{_NAME}"
            stack.enter_context(watching_cluster_certificates(str(self.tls)))
            stack.enter_context(on_reload("the members' files", self._reload_members))
            stack.callback(self._stop_members)
            self._start_nodes()
            if serve is not None:
                self._start_server([*serve, *self._key])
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
            where = [
                "--zone",
                zone,
                "--etcd",
                self.url,
                "--tls",
                str(self.tls),
                *_NODE_CACHE,
                *self._key,
                "--listen",
                "127.0.0.1:0",
            ]
            self.nodes.append(Member(name, ["node", str(self.directory / name), *where], self._logs))
            self.nodes[-1].start()
        for node in self.nodes:
            # A restart keeps the port.
            node.arguments[-1] = node.wait_until_ready()["address"]

    def _start_server(self, serve: list[str]) -> None:
        self.server = Member(
            "server", ["serve", self.url, "--tls", str(self.tls), "--http-port", "0", *serve], self._logs
        )
        self.server.start()
        self.served = self.server.wait_until_ready()
        self.instances = self.served["instances"]
        for key in _PORTS.keys() & self.served.keys():
            self.server.arguments += [_PORTS[key], str(urlsplit(self.served[key]).port)]

    @property
    def members(self) -> list[Member]:
        """The nodes, and then the server."""
        return [*self.nodes, *filter(None, [self.server])]

    def describe(self) -> dict[str, Any]:
        """Where the cluster is, and its processes. The file ``up.json`` in the directory has the same."""
        pids = {member.name: member.pid for member in self.members} | {
            one["name"]: one["pid"] for one in self.instances
        }
        return {
            "cluster_url": self.url,
            "tls": str(self.tls),
            **{key: self.served.get(key) for key in _PORTS},
            "pids": pids | {"writer": next((one["pid"] for one in self.instances if one["role"] == "writer"), None)},
        }

    def refresh(self) -> None:
        """Asks the server for its instances. They stay as they were if it is starting or does not answer."""
        if self.server is None:
            return
        with closing(HTTPConnection(urlsplit(self.served["http_url"]).netloc, timeout=_HEALTH_S)) as connection:
            try:
                connection.request("GET", "/health")
                instances = json.load(connection.getresponse()).get("instances", self.instances)
            except (OSError, HTTPException):
                return
        if instances != self.instances:
            self.instances = instances
            self._publish()

    def _publish(self) -> None:
        temporary = self.directory / "up.tmp"
        temporary.write_text(json.dumps(self.describe(), indent=2), encoding="utf-8")
        temporary.replace(self.directory / "up.json")

    def restart_dead(self, delay_s: float) -> None:
        """Starts the members again that have been dead for ``delay_s``. The server is not kept waiting."""
        for member in self.members:
            if member.is_due(0 if member is self.server else delay_s):
                member.start()
                self._publish()

    def wait_for_death(self, limit_s: float) -> None:
        """Waits until a member exits. While one is dead, it waits only briefly."""
        with ExitStack() as stack:
            exits = select.poll()
            for member in self.members:
                try:
                    descriptor = os.pidfd_open(member.pid or -1)
                except (OSError, AttributeError):
                    # The member is dead, or this system has no descriptors for processes.
                    limit_s = _RESTART_POLL_S
                else:
                    stack.callback(os.close, descriptor)
                    exits.register(descriptor, select.POLLIN)
            exits.poll(1000 * limit_s)

    def signs_of_change(self) -> Hashable:
        """A cheap value that changes with the status: the members log what happens, and the manifest is a file here."""
        times = []
        for path in (self.directory, *(member.log for member in self.members)):
            with suppress(OSError):
                times.append(path.stat().st_mtime_ns)
        return *times, *(member.pid for member in self.members)

    def _reload_members(self) -> None:
        for member in self.members:
            member.ask_to_reload()

    def _stop_members(self) -> None:
        if self.server is not None:
            self.server.stop()
        for node in self.nodes:
            node.ask_to_stop()
        for node in self.nodes:
            node.stop()
        (self.directory / "up.json").unlink(missing_ok=True)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exc: object) -> None:
        self._running.close()
