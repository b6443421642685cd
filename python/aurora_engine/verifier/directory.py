"""A cluster's directory, when nobody has it open: the manifest, the hot logs, and the nodes.

::

    <cluster>/owner.lock                  who has it open: an OS lock
    <cluster>/manifest-<version>          one of seven places
    <cluster>/az1/log/ … az3/log/         the WAL of each zone's nodes on this device
    <cluster>/log/                        or one WAL that all of them share
    <cluster>/az1/node1/ … az3/node6/     a storage node each; there may be more than six
    <node>/log/                           the hot log of a node on a device of its own

The directory of a storage server has one node::

    <server>/volume                       the newest manifest that it has heard
    <server>/wal/                         its WAL
    <server>/store/                       the node
"""

from __future__ import annotations

import fcntl
import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from aurora_engine.exceptions import AlreadyOpen, Damaged, NotACluster, RestoreIncomplete
from aurora_engine.verifier.checked import Checks, Told
from aurora_engine.verifier.contents import Contents
from aurora_engine.verifier.damage import Problem, check, within
from aurora_engine.verifier.hotlog import FILE_BYTES, ZONE_FILE_BYTES, HotLog, name_below, read_log
from aurora_engine.verifier.manifest import PREFIX, Manifest, Node
from aurora_engine.verifier.node import NodeDirectory
from aurora_engine.verifier.nodefiles import read_identity

_LOCK: Final = "owner.lock"
_RESTORING: Final = "restoring"
_VOLUME: Final = "volume"
_STORE: Final = "store"
_PLACES: Final = 7


class Directory:
    """A cluster, or one node of it. Every file is checked as it is opened.

    Args:
        path: The directory of a cluster, of one of its nodes, or of a storage server.
        checks: Where the results go.
        told: Told of progress.
    """

    def __init__(self, path: Path, checks: Checks, told: Told) -> None:
        self._checks = checks
        self.is_node = (path / "identity").is_file() or (path / _VOLUME).is_file()
        if (path / _VOLUME).is_file():
            self._open_server(path)
        else:
            self._open_embedded(path, told)

    def _open_server(self, path: Path) -> None:
        self.home = path
        with _nobody_has_it_open(path):
            with within(_VOLUME):
                self.manifest = Manifest.decode((path / _VOLUME).read_bytes())
            identity = path / _STORE / "identity"
            with within(f"{_STORE}/identity"):
                check(identity.is_file(), "file (identity)", "none")
                own = read_identity(identity.read_bytes()).node
                listed = [node for node in self.manifest.nodes if node.id == own]
                check(bool(listed), "a node that the manifest lists", f"node {own}")
            log = self._read_log(path / "wal", [own], FILE_BYTES)
            node = NodeDirectory(path / _STORE, _STORE, listed[0], manifest=self.manifest, log=log, checks=self._checks)
            self.nodes = [node]
        if log.groups < self.manifest.wal_groups and not log.problems:
            self._checks.problems.append(
                Problem("wal", None, f"{self.manifest.wal_groups} writes or more", f"{log.groups}")
            )
        with within(_VOLUME):
            # The tables would be those of an older timeline.
            expected = f"the manifest of epoch {node.installed} (let the node run until it has heard the writer)"
            check(node.installed <= self.manifest.epoch, expected, f"epoch {self.manifest.epoch}")

    def _open_embedded(self, path: Path, told: Told) -> None:
        found, is_node = _manifests(path), self.is_node
        if not found:
            raise _not_one(path)
        self.manifest = max(found, key=lambda manifest: manifest.version)
        self.home, wanted = (_home_of(path, self.manifest) if is_node else path), self.manifest.nodes
        if is_node:
            wanted = [node for node in wanted if (self.home / node.path).resolve() == path.resolve()]
        _check_complete(self.home)
        with _nobody_has_it_open(self.home):
            if not is_node:
                self._check_places()
            self._logs = self._read_logs({node.id for node in wanted})
            self.nodes = []
            for done, node in enumerate(wanted):
                told(done, len(wanted), f"node {node.path}")
                name = "" if is_node else node.path
                self.nodes.append(self._node(node, name))
            told(len(wanted), len(wanted), "nodes")

    def _node(self, node: Node, name: str) -> NodeDirectory:
        log = self._logs.get(node.id, HotLog())
        return NodeDirectory(self.home / node.path, name, node, manifest=self.manifest, log=log, checks=self._checks)

    def best(self) -> tuple[Contents | None, list[str]]:
        """What tables are rebuilt from, and what is to be said of the nodes.

        Of six nodes it is the first without damage of those that are filled and have the newest commits. Of more none
        has everything: it is what all of them have together, without damaged ones if it is whole without them.

        Tails keep the end of the log and no pages: there is nothing where only they are looked at.
        """
        full = [node for node in self.nodes if not node.is_tail]
        if not full:
            return None, ["the node is log-only and stores no pages, so no table can be rebuilt from it"]
        if self.manifest.is_spread:
            return self._together(full)
        ends = {node.name: node.contents.latest_lsn() for node in full}
        newest = max(ends.values())
        behind = [f"node {name} is behind: it ends at LSN {lsn:,}" for name, lsn in ends.items() if lsn < newest]
        # One that is being filled has the newest commits too.
        best = max(full, key=lambda node: (node.sound, ends[node.name], node.filled))
        return best.contents, behind

    def _together(self, full: list[NodeDirectory]) -> tuple[Contents | None, list[str]]:
        everything = set(range(len(self.manifest.members)))
        sound = [node for node in full if node.sound]
        for some in (sound, full):
            if everything <= set().union(*(node.groups for node in some)):
                return Contents.together([node.contents for node in some]), []
        return None, ["the node stores only some protection groups, so no table can be rebuilt from it"]

    def _check_places(self) -> None:
        """The manifest's files in the cluster's directory: those of the nodes are checked with the nodes."""
        holders = 0
        for place in [self.home, *(self.home / node.path for node in self.manifest.nodes)]:
            for path in sorted(place.glob(f"{PREFIX}*")):
                data, problems = path.read_bytes(), []
                try:
                    with within(name_below(self.home, path)):
                        holders += Manifest.decode(data).version == self.manifest.version
                except Damaged as error:
                    problems = [Problem.of(error)]
                if place == self.home:
                    self._checks.add(path.name, "manifest", len(data), problems)
        if holders <= _PLACES // 2:
            expected, got = f"manifest version {self.manifest.version} in four of {_PLACES} replicas", f"{holders}"
            self._checks.problems.append(Problem("manifest", None, expected, got))

    def _read_logs(self, wanted: set[int]) -> dict[int, HotLog]:
        logs: dict[int, HotLog] = {}
        # The zones' WALs are on one device and have the same records.
        devices = [({path: blocks}, FILE_BYTES) for path, blocks in self.manifest.logs.items()]
        for wals, file_bytes in [*devices, (self.manifest.zone_logs, ZONE_FILE_BYTES)]:
            nodes = {node for path, blocks in wals.items() for node in (*blocks, *self.manifest.also.get(path, []))}
            if not wanted.isdisjoint(nodes):
                read = {path: self._read_log(self.home / path, blocks, file_bytes) for path, blocks in wals.items()}
                logs |= dict.fromkeys(nodes, self._longest(read))
        return logs

    def _longest(self, wals: dict[str, HotLog]) -> HotLog:
        """The WAL that has the most. A crash leaves the others at most one write behind it."""
        longest = max(wals.values(), key=lambda log: log.groups)
        for path, log in wals.items():
            if log.groups + 1 < longest.groups and not log.problems:
                expected = f"{longest.groups} writes, as in another zone's WAL"
                self._checks.problems.append(Problem(path, None, expected, f"{log.groups}"))
        return longest

    def _read_log(self, path: Path, nodes: list[int], file_bytes: int) -> HotLog:
        try:
            log = read_log(path, nodes, self.manifest.cluster & (1 << 64) - 1, self.home, file_bytes)
        except Damaged as error:
            log = HotLog(problems=[Problem.of(error)])
        by_file: dict[str, list[Problem]] = {}
        for problem in log.problems:
            by_file.setdefault(problem.object, []).append(problem)
        for file in sorted(path.glob("log-*")):
            name = name_below(self.home, file)
            self._checks.add(name, "log", file.stat().st_size, by_file.pop(name, []))
        self._checks.problems += [problem for rest in by_file.values() for problem in rest]
        return log


def _manifests(path: Path) -> list[Manifest]:
    """The manifests that can be read: in the directory itself, or two levels below it, where nodes lie by default."""
    found = []
    for file in [*path.glob(f"{PREFIX}*"), *path.glob(f"*/*/{PREFIX}*")]:
        try:
            found.append(Manifest.decode(file.read_bytes()))
        except Damaged:
            continue  # said again where this file is checked
    return found


def _home_of(path: Path, manifest: Manifest) -> Path:
    """The cluster's directory of a node's."""
    path = path.resolve()
    for node in manifest.nodes:
        parts = Path(node.path).parts
        if Path(node.path).is_absolute() and Path(node.path).resolve() == path:
            # On a disk of its own: its log is its own too.
            return path
        if not Path(node.path).is_absolute() and path.parts[-len(parts) :] == parts:
            return path.parents[len(parts) - 1]
    raise _not_one(path)


def _not_one(path: Path) -> NotACluster:
    expected = "the directory of a cluster, of a storage node, or of a backup"
    return NotACluster(f"{path} is not {expected}", path=str(path), expected=expected, got="none")


def _check_complete(home: Path) -> None:
    """A restore that opened at once leaves holes in its files until everything has come."""
    plan = home / _RESTORING
    if plan.is_file():
        url = str(json.loads(plan.read_bytes().partition(b"\n")[2])["url"])
        raise RestoreIncomplete(
            f"{home}: the restore from {url} is incomplete; open the cluster and call wait_restored()",
            url=url,
        )


@contextmanager
def _nobody_has_it_open(home: Path) -> Iterator[None]:
    """Keeps writers out while files are read; many may read."""
    lock: Path = home / _LOCK
    if not lock.is_file():
        yield
        return
    with lock.open("rb") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except OSError as error:
            text = lock.read_text(errors="replace").strip()
            pid = int(text) if text.isdigit() else None
            message = (
                f"{home} is open in process {text or '?'}; close the cluster before verifying it, or verify a clone"
            )
            raise AlreadyOpen(message, path=str(home), pid=pid) from error
        yield
