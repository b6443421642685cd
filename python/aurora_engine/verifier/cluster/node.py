"""Reads a storage node's directory: its layers, its blobs and its records in the WAL.

::

    identity | state | layers.list | manifest-<version> | layers/layer-<16 digits> | blobs/blob-<32 hex digits>
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Final

from aurora_engine.exceptions import Damaged
from aurora_engine.verifier.checked import Checks
from aurora_engine.verifier.cluster.contents import Contents
from aurora_engine.verifier.cluster.manifest import PREFIX, Manifest, Node
from aurora_engine.verifier.cluster.nodefiles import State, read_identity, read_layer_list, read_state
from aurora_engine.verifier.cluster.wal import Wal
from aurora_engine.verifier.damage import Problem, check, damaged, within
from aurora_engine.verifier.encoding.cipher import DataKey, open_file, read_file
from aurora_engine.verifier.storage.blob import Blob
from aurora_engine.verifier.storage.layer import Layer

_LAYER: Final = "layer-"
_BLOB: Final = "blob-"


class NodeDirectory:
    """A node, checked file by file as it is opened.

    Args:
        home: The node's directory.
        name: The prefix of its files' names in the report.
        node: The node, as the manifest has it.
        manifest: The cluster's manifest.
        log: The WAL that has its newest records.
        checks: Collects the results.
        key: The data key of an encrypted cluster.
    """

    def __init__(
        self,
        home: Path,
        name: str,
        node: Node,
        *,
        manifest: Manifest,
        log: Wal,
        checks: Checks,
        key: DataKey | None = None,
    ) -> None:
        self._key = key
        self._home, self.name, self._node, self._manifest, self._checks = home, name, node, manifest, checks
        self._state = State(0, None)
        before = len(checks.all_problems)
        if not home.is_dir():
            checks.problems.append(Problem(name or ".", None, "node directory", "none"))
        else:
            self._check_identity()
            self._file("state", "state", self._read_state)
        layers, blobs = self._layers(), self._open_blobs()
        recent = [record for batch in log.batches_of(node.id) for record in batch.records]
        floor, floor_commit = self._state.floor, self._state.floor_commit
        self.installed = max([self._state.installed, *(entry.installed for entry in log.entries)])
        self.contents = Contents(
            name=name,
            manifest=manifest,
            layers=layers,
            blobs=blobs,
            recent=recent,
            floor=floor,
            floor_commits=[floor_commit],
        )
        self.sound = len(checks.all_problems) == before

    @property
    def is_tail(self) -> bool:
        """Whether the node is log-only."""
        return self._node.id in self._manifest.tails

    @property
    def groups(self) -> frozenset[int]:
        """The protection groups of which the node has a copy."""
        members = enumerate(self._manifest.members)
        return frozenset(group for group, nodes in members if self._node.id in nodes)

    @property
    def hydrated_groups(self) -> int:
        """The number of protection groups known to be fully populated.

        An original node has all of its groups. A rebuilt node copies them from its peers, and its state file records
        which are complete.
        """
        return len(self.groups if self._node.incarnation == 1 else self.groups & self._state.hydrated)

    def _path_name(self, *parts: str) -> str:
        return "/".join((self.name, *parts)) if self.name else "/".join(parts)

    def _file(self, kind: str, file: str, read: Callable[[bytes], object]) -> None:
        path, name, problems = self._home / file, self._path_name(file), []
        data = b""
        try:
            with within(name):
                check(path.is_file(), f"file ({kind})", "none")
                data = read_file(path, None if kind in ("identity", "manifest") else self._key)
                read(data)
        except Damaged as error:
            problems = [Problem.of(error)]
        self._checks.add(name, kind, len(data), problems)

    def _check_identity(self) -> None:
        def read(data: bytes) -> None:
            identity = read_identity(data)
            expected = (self._node.id, self._node.incarnation, self._manifest.cluster)
            check(tuple(identity) == expected, f"node, incarnation and cluster {expected}", tuple(identity))

        self._file("identity", "identity", read)
        for path in sorted(self._home.glob(f"{PREFIX}*")):
            self._file("manifest", path.name, Manifest.decode)

    def _read_state(self, data: bytes) -> None:
        self._state = read_state(data)

    def _layers(self) -> list[Layer]:
        """Checks all layer files, and returns those that no other layer replaces."""
        found: dict[int, Layer] = {}
        for path in sorted((self._home / "layers").glob(f"{_LAYER}*")):
            layer = self._layer(path)
            if layer is not None:
                found[int(path.name.removeprefix(_LAYER))] = layer
        replaced = {number for layer in found.values() for number in layer.footer.replaces}
        if self._home.is_dir():
            self._file("list of layers", "layers.list", lambda data: self._check_list(data, replaced))
        return [layer for number, layer in found.items() if number not in replaced]

    def _check_list(self, data: bytes, replaced: set[int]) -> None:
        for number in read_layer_list(data):
            name = f"{_LAYER}{number:016}"
            if number not in replaced and not (self._home / "layers" / name).is_file():
                raise damaged("layer", "none", None, self._path_name("layers", name))

    def _layer(self, path: Path) -> Layer | None:
        name, content = self._path_name("layers", path.name), open_file(path, self._key)
        layer = None
        problems = []
        try:
            with within(name):
                layer = Layer(name, content)
                layer.check()
        except Damaged as error:
            problems = [Problem.of(error)]
        self._checks.add(name, "layer", content.size, problems)
        return layer

    def _open_blobs(self) -> dict[int, Blob]:
        found: dict[int, Blob] = {}
        for path in sorted((self._home / "blobs").glob(f"{_BLOB}*")):
            name, content, problems = self._path_name("blobs", path.name), open_file(path, self._key), []
            number = int(path.name.removeprefix(_BLOB), 16)
            try:
                with within(name):
                    found[number] = Blob(name, content, number)
                    found[number].check()
            except Damaged as error:
                problems = [Problem.of(error)]
            self._checks.add(name, "blob", content.size, problems)
        return found
