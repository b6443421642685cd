"""Reads the directory of a closed cluster: the manifest, the WALs and the nodes.

::

    <cluster>/owner.lock                  an OS lock, held while the cluster is open
    <cluster>/manifest-<version>          one of the manifest's seven replicas
    <cluster>/az1/log/ … az3/log/         one WAL per zone, for its nodes on the cluster directory's device
    <cluster>/log/                        alternatively, one WAL for all nodes on that device
    <cluster>/az1/node1/ … az3/node6/     a storage node each; there may be more than six
    <node>/log/                           the WAL of a node on a device of its own

The directory of a storage server has one node::

    <server>/volume                       the newest manifest that it has received
    <server>/wal/                         its WAL
    <server>/store/                       the node
"""

from __future__ import annotations

import fcntl
import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Final

from aurora_engine.exceptions import AlreadyOpen, Damaged, NotACluster, RestoreIncomplete
from aurora_engine.verifier.checked import Checks, ProgressCallback
from aurora_engine.verifier.cluster.contents import Contents
from aurora_engine.verifier.cluster.manifest import PREFIX, Manifest, Node
from aurora_engine.verifier.cluster.node import NodeDirectory
from aurora_engine.verifier.cluster.nodefiles import read_identity
from aurora_engine.verifier.cluster.wal import FILE_BYTES, ZONE_FILE_BYTES, Wal, read_log, relative_name
from aurora_engine.verifier.damage import Problem, check, within
from aurora_engine.verifier.encoding.cipher import DataKey, read_file

_LOCK: Final = "owner.lock"
_RESTORING: Final = "restoring"
_VOLUME: Final = "volume"
_STORE: Final = "store"
_MANIFEST_REPLICAS: Final = 7


class Directory:
    """A cluster, or one node of it. Every file is checked as it is opened.

    Args:
        path: The directory of a cluster, of one of its nodes, or of a storage server.
        checks: Collects the results.
        progress: The progress callback.
        encryption_key: The key of an encrypted cluster.
    """

    def __init__(
        self, path: Path, checks: Checks, progress: ProgressCallback, encryption_key: bytes | None = None
    ) -> None:
        self._checks, self._encryption_key = checks, encryption_key
        self._key: DataKey | None = None
        self.is_node = (path / "identity").is_file() or (path / _VOLUME).is_file()
        if (path / _VOLUME).is_file():
            self._open_server(path)
        else:
            self._open_embedded(path, progress)

    def _unlock(self, manifest: Manifest, path: Path) -> Manifest:
        """Unwraps the data key. Returns the manifest with the names of its snapshots decrypted."""
        wrapped_keys = [] if manifest.wrapped_key is None else [manifest.wrapped_key]
        self._key = key = DataKey.unwrap(wrapped_keys, self._encryption_key, path)
        if key is None:
            return manifest
        return replace(manifest, snapshots=[replace(one, name=key.name(one.name)) for one in manifest.snapshots])

    def _open_server(self, path: Path) -> None:
        self.home = path
        with _shared_lock(path):
            with within(_VOLUME):
                self.manifest = self._unlock(Manifest.decode((path / _VOLUME).read_bytes()), path)
            identity = path / _STORE / "identity"
            with within(f"{_STORE}/identity"):
                check(identity.is_file(), "file (identity)", "none")
                own = read_identity(identity.read_bytes()).node
                listed = [node for node in self.manifest.nodes if node.id == own]
                check(bool(listed), "a node that the manifest lists", f"node {own}")
            log = self._read_log(path / "wal", [own], FILE_BYTES)
            node = NodeDirectory(
                path / _STORE, _STORE, listed[0], manifest=self.manifest, log=log, checks=self._checks, key=self._key
            )
            self.nodes = [node]
        if log.groups < self.manifest.wal_groups and not log.problems:
            self._checks.problems.append(
                Problem("wal", None, f"{self.manifest.wal_groups} writes or more", f"{log.groups}")
            )
        with within(_VOLUME):
            # Reject a manifest older than the node's epoch, because the tables would be rebuilt from a stale timeline.
            expected = f"the manifest of epoch {node.installed} (let the node run until it has heard the writer)"
            check(node.installed <= self.manifest.epoch, expected, f"epoch {self.manifest.epoch}")

    def _open_embedded(self, path: Path, progress: ProgressCallback) -> None:
        found, is_node = _manifests(path), self.is_node
        if not found:
            raise _not_a_cluster(path)
        self.manifest = self._unlock(max(found, key=lambda manifest: manifest.version), path)
        self.home, wanted = (_home_of(path, self.manifest) if is_node else path), self.manifest.nodes
        if is_node:
            wanted = [node for node in wanted if (self.home / node.path).resolve() == path.resolve()]
        _check_complete(self.home, self._key)
        with _shared_lock(self.home):
            if not is_node:
                self._check_manifest_replicas()
            self._logs = self._read_logs({node.id for node in wanted})
            self.nodes = []
            for done, node in enumerate(wanted):
                progress(done, len(wanted), f"node {node.path}")
                name = "" if is_node else node.path
                self.nodes.append(self._node(node, name))
            progress(len(wanted), len(wanted), "nodes")

    def _node(self, node: Node, name: str) -> NodeDirectory:
        log = self._logs.get(node.id, Wal())
        return NodeDirectory(
            self.home / node.path, name, node, manifest=self.manifest, log=log, checks=self._checks, key=self._key
        )

    def best_contents(self) -> tuple[Contents | None, list[str]]:
        """Chooses the data from which to rebuild tables. Also returns notes for the report.

        If every node holds every protection group, one node is chosen. Intact nodes are preferred, then those with the
        newest commit, then those with the most hydrated (fully populated) groups. If each node holds only some groups,
        the nodes' data is combined. Corrupt nodes are left out if the others cover all groups. Log-only nodes have no
        pages and are never used.
        """
        full = [node for node in self.nodes if not node.is_tail]
        if not full:
            return None, ["the node is log-only and stores no pages, so no table can be rebuilt from it"]
        if self.manifest.is_spread:
            return self._combine(full)
        ends = {node.name: node.contents.latest_lsn() for node in full}
        newest = max(ends.values())
        behind = [f"node {name} is behind: it ends at LSN {lsn:,}" for name, lsn in ends.items() if lsn < newest]
        # Break ties by the number of hydrated groups: a node that is still copying old data from its peers already has
        # the newest commits, so its last LSN does not show that it is incomplete.
        best = max(full, key=lambda node: (node.sound, ends[node.name], node.hydrated_groups))
        return best.contents, behind

    def _combine(self, full: list[NodeDirectory]) -> tuple[Contents | None, list[str]]:
        everything = set(range(len(self.manifest.members)))
        sound = [node for node in full if node.sound]
        for some in (sound, full):
            if everything <= set().union(*(node.groups for node in some)):
                return Contents.union([node.contents for node in some]), []
        return None, ["the node stores only some protection groups, so no table can be rebuilt from it"]

    def _check_manifest_replicas(self) -> None:
        """Checks that the manifest has a quorum of replicas. Corrupt replicas in a node are reported with that node."""
        holders = 0
        for directory in [self.home, *(self.home / node.path for node in self.manifest.nodes)]:
            for path in sorted(directory.glob(f"{PREFIX}*")):
                data, problems = path.read_bytes(), []
                try:
                    with within(relative_name(self.home, path)):
                        holders += Manifest.decode(data).version == self.manifest.version
                except Damaged as error:
                    problems = [Problem.of(error)]
                if directory == self.home:
                    self._checks.add(path.name, "manifest", len(data), problems)
        if holders <= _MANIFEST_REPLICAS // 2:
            expected, got = (
                f"manifest version {self.manifest.version} in four of {_MANIFEST_REPLICAS} replicas",
                f"{holders}",
            )
            self._checks.problems.append(Problem("manifest", None, expected, got))

    def _read_logs(self, wanted: set[int]) -> dict[int, Wal]:
        logs: dict[int, Wal] = {}
        # Read the per-zone WALs as one set and use the longest, because they share a device and hold the same records.
        devices = [({path: blocks}, FILE_BYTES) for path, blocks in self.manifest.logs.items()]
        for wals, file_bytes in [*devices, (self.manifest.zone_logs, ZONE_FILE_BYTES)]:
            nodes = {node for path, blocks in wals.items() for node in (*blocks, *self.manifest.also.get(path, []))}
            if not wanted.isdisjoint(nodes):
                read = {path: self._read_log(self.home / path, blocks, file_bytes) for path, blocks in wals.items()}
                logs |= dict.fromkeys(nodes, self._longest(read))
        return logs

    def _longest(self, wals: dict[str, Wal]) -> Wal:
        """Returns the longest WAL. A crash leaves the others at most one write behind it."""
        longest = max(wals.values(), key=lambda log: log.groups)
        for path, log in wals.items():
            if log.groups + 1 < longest.groups and not log.problems:
                expected = f"{longest.groups} writes, as in another zone's WAL"
                self._checks.problems.append(Problem(path, None, expected, f"{log.groups}"))
        return longest

    def _read_log(self, path: Path, nodes: list[int], file_bytes: int) -> Wal:
        try:
            log = read_log(path, nodes, self.manifest.cluster & (1 << 64) - 1, self.home, file_bytes, key=self._key)
        except Damaged as error:
            log = Wal(problems=[Problem.of(error)])
        by_file: dict[str, list[Problem]] = {}
        for problem in log.problems:
            by_file.setdefault(problem.object, []).append(problem)
        for file in sorted(path.glob("log-*")):
            name = relative_name(self.home, file)
            self._checks.add(name, "log", file.stat().st_size, by_file.pop(name, []))
        self._checks.problems += [problem for rest in by_file.values() for problem in rest]
        return log


def _manifests(path: Path) -> list[Manifest]:
    """The readable manifests in the directory or two levels below it, where the nodes are by default."""
    found = []
    for file in [*path.glob(f"{PREFIX}*"), *path.glob(f"*/*/{PREFIX}*")]:
        try:
            found.append(Manifest.decode(file.read_bytes()))
        except Damaged:
            continue  # reported later, when this file is checked
    return found


def _home_of(path: Path, manifest: Manifest) -> Path:
    """Finds the cluster's directory from that of one of its nodes."""
    path = path.resolve()
    for node in manifest.nodes:
        parts = Path(node.path).parts
        if Path(node.path).is_absolute() and Path(node.path).resolve() == path:
            # A node with an absolute path is on its own disk and has its own WAL, so its directory can stand in for the
            # cluster's.
            return path
        if not Path(node.path).is_absolute() and path.parts[-len(parts) :] == parts:
            return path.parents[len(parts) - 1]
    raise _not_a_cluster(path)


def _not_a_cluster(path: Path) -> NotACluster:
    expected = "the directory of a cluster, of a storage node, or of a backup"
    return NotACluster(f"{path} is not {expected}", path=str(path), expected=expected, got="none")


def _check_complete(home: Path, key: DataKey | None) -> None:
    """Raises if a lazy restore is unfinished, because its files still have holes."""
    plan = home / _RESTORING
    if plan.is_file():
        url = str(json.loads(read_file(plan, key).partition(b"\n")[2])["url"])
        raise RestoreIncomplete(
            f"{home}: the restore from {url} is incomplete; open the cluster and call wait_restored()",
            url=url,
        )


@contextmanager
def _shared_lock(home: Path) -> Iterator[None]:
    """Holds a shared lock on the cluster, which keeps writers out while files are read."""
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
