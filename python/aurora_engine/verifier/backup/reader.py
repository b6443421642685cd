"""Reads and checks a backup: its manifests and the objects that they list.

::

    format                                       JSON: the cluster id, page size and encryption
    base/n<node>-<incarnation>/<file>-<crc>      a layer file of a node, unchanged
    blob/<id>                                    a blob file, unchanged
    log/<from>-<to>-<nonce>                      a delta layer of the records with an LSN in (from, to]
    manifests/<number>                           JSON: the backup's contents; the highest number is current

A base backup is all the layers, at some LSN, of nodes that together hold the whole volume. A restore combines a base
with the log ranges from that LSN on. A record that appears in several objects is applied once.
"""

from __future__ import annotations

import json
import os
import shutil
import tempfile
import weakref
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from aurora_engine.exceptions import Damaged, InvalidOption, NewerFormat, NotACluster, OutsideWindow
from aurora_engine.verifier.backup.manifest import BackupManifest, Base, LogRange, Size, Tables, read_manifest
from aurora_engine.verifier.backup.objects import Key, Store
from aurora_engine.verifier.backup.packed import unpack
from aurora_engine.verifier.checked import Checks, ProgressCallback
from aurora_engine.verifier.cluster.manifest import FEATURE_LEVEL
from aurora_engine.verifier.commits import Moment, newest_commit, next_commit, resolve_commit
from aurora_engine.verifier.damage import Problem, check, damaged, within
from aurora_engine.verifier.encoding.cipher import KEY_BYTES, DataKey, hkdf, open_file
from aurora_engine.verifier.encoding.content import Bytes, Content
from aurora_engine.verifier.encoding.crc import crc32c
from aurora_engine.verifier.history import History
from aurora_engine.verifier.pages.extents import Geometry
from aurora_engine.verifier.storage.blob import Blob
from aurora_engine.verifier.storage.layer import DELTA, Layer
from aurora_engine.verifier.storage.records import Commit
from aurora_engine.verifier.storage.volume import Volume

FORMAT: Final = "format"
_MANIFESTS: Final = "manifests/"
_IN_MEMORY_BYTES: Final = 1 << 20
_KEY_INFO: Final = b"aurora-engine backup 1 key check"


def is_backup(path: Path) -> bool:
    """Whether a directory is that of a backup, and not of a cluster or a node."""
    return (path / FORMAT).exists() or (path / _MANIFESTS).is_dir() or any(path.glob(f"clusters/*/{FORMAT}"))


class Backup:
    """One cluster's backup. Opening it checks the manifests. Large objects are unpacked to a temporary directory.

    Args:
        store: Where the objects are.
        key: The key of an encrypted backup, or a function that returns it.
        checks: Collects the results.
        progress: The progress callback.
    """

    def __init__(self, store: Store, key: Key, checks: Checks, progress: ProgressCallback) -> None:
        self._store, self._checks, self._progress = store, checks, progress
        self._object_sizes = store.names()
        self._temp_dir: Path | None = None
        self.notes: list[str] = []
        self._layers: dict[str, Layer] = {}
        self._blobs: dict[int, Blob] = {}
        self._key = self._read_format(key)
        self.manifest = self._read_manifests()

    def check_objects(self) -> None:
        """Checks every object that the manifest lists, and keeps it for reading."""
        self._open_objects()
        self._check_log()

    def close(self) -> None:
        """Removes the temporary files."""
        if self._temp_dir is not None:
            shutil.rmtree(self._temp_dir, ignore_errors=True)

    # ------------------------------------------------------------------------------------------------------ objects

    def _read_format(self, key: Key) -> bytes | None:
        if FORMAT not in self._object_sizes and any(name.startswith(_MANIFESTS) for name in self._object_sizes):
            raise damaged("object", "none", None, FORMAT)
        if FORMAT not in self._object_sizes:
            expected = f"a backup: an object {FORMAT!r}"
            raise NotACluster(
                f"{self._store.url} is not a backup: it has no object {FORMAT!r}",
                path=self._store.url,
                expected=expected,
            )
        data, problems, found = self._store.get(FORMAT), [], None
        try:
            with within(FORMAT):
                found = _json(data)
                form, encryption = found.get("format"), found.get("encryption")
                check(isinstance(form, int) and form > 0, "a format number", form)
                if form != 1:
                    raise NewerFormat(f"{self._store.url}: expected format 1, got {form}", expected=1, got=form)
                check(encryption in (None, "aes-256-gcm"), "null or aes-256-gcm", encryption)
                self._cluster = int(str(found.get("cluster")), 16) if _is_hex(found.get("cluster"), 32) else None
                check(self._cluster is not None, "a cluster ID of 32 hex digits", found.get("cluster"))
                sizes = (found.get("page_bytes"), found.get("segment_pages"))
                check(all(isinstance(size, int) and size > 0 for size in sizes), "sizes of pages and segments", sizes)
        except Damaged as error:
            problems = [Problem.of(error)]
        self.format = found or {}
        self._checks.add(FORMAT, "format", len(data), problems)
        return self._find_key(key)

    def _find_key(self, key: Key) -> bytes | None:
        if self.format.get("encryption") is None:
            return None
        found = key() if callable(key) else key
        if found is None or len(found) != KEY_BYTES:
            got = "none" if found is None else f"{len(found)} bytes"
            raise _wrong_key(f"the backup's {KEY_BYTES}-byte encryption key", got)
        if hkdf(found, b"", _KEY_INFO, 16).hex() != self.format.get("key_check"):
            raise _wrong_key("the backup's encryption key", "a different key")
        return bytes(found)

    def _get(self, name: str, size: Size | None) -> bytes:
        """Downloads and unpacks an object. Checks it against its manifest entry ``size``, if one is given."""
        with within(name):
            data = self._store.get(name)
            if size is not None:
                check(len(data) == size.bytes, f"{size.bytes} bytes", len(data))
            content, sha256 = unpack(data, name, self._key)
            if size is not None:
                check(sha256 == size.sha256, f"SHA-256 {size.sha256}", sha256, len(data) - 40)
                check(len(content) == size.raw, f"{size.raw} raw bytes", len(content), len(data) - 56)
            return content

    # ---------------------------------------------------------------------------------------------------- manifests

    def _read_manifests(self) -> BackupManifest:
        """Checks all manifests and returns the newest. A delta is merged with the full manifest that it builds on."""
        numbers = sorted(_manifest_numbers(self._object_sizes))
        if not numbers:
            expected = "backup manifest"
            raise damaged(expected, "none", None, _MANIFESTS.rstrip("/"))
        read: dict[int, dict[str, Any]] = {}
        for number in range(numbers[0], numbers[-1] + 1):
            name = f"{_MANIFESTS}{number:020}"
            problems = []
            try:
                read[number] = self.one_manifest(number)
            except Damaged as error:
                problems = [Problem.of(error)]
            self._checks.add(name, "manifest", self._object_sizes.get(name, 0), problems)
        newest = numbers[-1]
        with within(f"{_MANIFESTS}{newest:020}"):
            return read_manifest(read, newest)

    def one_manifest(self, number: int) -> dict[str, Any]:
        """Reads and checks one manifest, without merging it."""
        name = f"{_MANIFESTS}{number:020}"
        with within(name):
            found = _json(self._get(name, None))
            self._check_manifest(found, number)
            return found

    def _check_manifest(self, found: dict[str, Any], number: int) -> None:
        form, volume = found.get("format"), found.get("volume")
        level = volume.get("feature_level") if isinstance(volume, dict) else None
        if isinstance(level, int) and level > FEATURE_LEVEL:
            message = f"{self._store.url}: expected feature level {FEATURE_LEVEL} or lower, got {level}"
            raise NewerFormat(message, expected=FEATURE_LEVEL, got=level)
        if isinstance(form, int) and form > 1:
            raise NewerFormat(f"{self._store.url}: expected manifest format 1, got {form}", expected=1, got=form)
        check(form in (1, f"1, feature level {level}"), "manifest format 1", form)
        check(found.get("number") == number, f"manifest {number}", found.get("number"))
        check(
            found.get("cluster") == self.format.get("cluster"),
            f"cluster {self.format.get('cluster')}",
            found.get("cluster"),
        )

    # ------------------------------------------------------------------------------------------- layers, blobs, log

    def _open_objects(self) -> None:
        names = sorted(self.manifest.objects)
        for done, name in enumerate(names):
            self._progress(done, len(names), name)
            problems = self.open_object(name)
            self._checks.add(name, _kind(name), self._object_sizes.get(name, 0), problems)
        self._progress(len(names), len(names), "objects")
        for name in sorted({name for base in self.manifest.bases for name in base.objects} - set(names)):
            self._checks.problems.append(Problem(name, None, "length and SHA-256 in the manifest", "none"))
        known = {*names, FORMAT, *(name for name in self._object_sizes if name.startswith(_MANIFESTS))}
        disputes = {name for name in self._object_sizes if name.startswith("disputes/")}
        if disputes:
            self.notes.append("two instances of one directory have tried to continue this backup")
        unlisted = sorted(self._object_sizes.keys() - known - disputes)
        if unlisted:
            self.notes.append(f"ignored objects that no manifest lists: {len(unlisted)}, such as {unlisted[0]}")

    def open_object(self, name: str) -> list[Problem]:
        """Opens a layer, a blob or a log range, and checks every byte of it."""
        try:
            with within(name):
                raw = self._get(name, self.manifest.objects[name])
                if _kind(name) == "layer":
                    got = f"{crc32c(raw[-512:]):08x}"
                    check(name.endswith(f"-{got}"), f"a name that ends with {got}", name)
        except Damaged as error:
            return [Problem.of(error)]
        try:
            self._open_content(name, self._spill_if_large(raw))
        except Damaged as error:
            # The object's CRCs and SHA-256 match, so its content was already corrupt before the upload.
            place = "" if error.offset is None else f" at byte {error.offset:,} of its content"
            return [Problem(name, None, f"{error.expected}{place}", error.got)]
        return []

    def _open_content(self, name: str, content: Content) -> None:
        if _kind(name) == "blob":
            number = int(name.partition("/")[2], 16)
            self._blobs[number] = Blob(name, content, number)
            self._blobs[number].check()
        else:
            self._layers[name] = Layer(name, content)
            self._layers[name].check()

    def _spill_if_large(self, raw: bytes) -> Content:
        if len(raw) <= _IN_MEMORY_BYTES:
            return Bytes(raw)
        if self._temp_dir is None:
            self._temp_dir = Path(tempfile.mkdtemp(prefix="aurora-verify-"))
            # Remove the files even if the caller never closes the report.
            weakref.finalize(self, shutil.rmtree, self._temp_dir, ignore_errors=True)
        path = self._temp_dir / str(len(self._layers) + len(self._blobs))
        key = None if self._key is None else DataKey(os.urandom(KEY_BYTES))
        if key is None:
            path.write_bytes(raw)
        else:
            key.write_file(path, raw)
        return open_file(path, key)

    def _check_log(self) -> None:
        """Checks that each log range matches its manifest entry."""
        for entry in self.manifest.log:
            layer = self._layers.get(entry.object)
            if layer is None:
                if entry.object not in self.manifest.objects:
                    self._checks.problems.append(Problem(entry.object, None, "log range", "none"))
                continue
            with self._checks.collect_problems(), within(entry.object):
                footer = layer.footer
                check(footer.kind == DELTA, "a delta layer", "an image layer")
                check(footer.entries == entry.records, f"{entry.records} records", footer.entries)
                inside = not footer.entries or (entry.first < footer.first_lsn and footer.last_lsn <= entry.last)
                check(inside, f"LSNs in ({entry.first}, {entry.last}]", f"{footer.first_lsn} to {footer.last_lsn}")
                check(
                    not set(layer.meta.blobs) - set(entry.blobs), "the blobs that the manifest lists", "unlisted blobs"
                )
                missing = [blob for blob in entry.blobs if blob not in self._blobs]
                check(not missing, f"blob {missing[0]:032x}" if missing else "", "none")

    # ----------------------------------------------------------------------------------------------- restore points

    def resolve(self, at: Any) -> Moment:
        """Resolves ``at`` to a restorable commit."""
        floors = [base.floor_commit for base in self.manifest.bases]

        def newest(history: History, upto: int, upto_us: int) -> Commit | None:
            found = newest_commit(self._layers.values(), floors, history, upto, upto_us)
            # A gap in the log could hide a newer commit, so the log must be complete up to the next known one.
            if found is not None and at is not None and not isinstance(at, str) and not hasattr(at, "name"):
                following = next_commit(self._layers.values(), floors, history, found.lsn)
                upto = upto if following is None else min(upto, following.lsn - 1)
                self._check_covered(history, found.lsn - 1, upto, str(at))
            return found

        return resolve_commit(at, self.manifest, newest, self.manifest.covered)

    def _check_covered(self, history: History, above: int, upto: int, what: str) -> None:
        """Raises unless the log ranges and bases cover all LSNs of ``history`` in ``(above, upto]``."""
        known = [(entry.first, entry.last) for entry in self.manifest.log]
        # A base's coverage starts at the last commit at or below its GC horizon, because older commits may have been
        # garbage collected.
        known += [
            (base.floor_commit.lsn - 1 if base.floor_commit else base.floor, _covered_lsn(base, history, upto))
            for base in self.manifest.bases
        ]
        following = history.next_after(above)
        while following is not None and following <= upto:
            last = max((last for first, last in known if first < following <= last), default=None)
            if last is None:
                expected = f"the log above {following - 1}"
                raise OutsideWindow(
                    f"{what} is not restorable: the backup lacks {expected}", what=what, expected=expected, got="none"
                )
            following = history.next_after(last)

    def volume(self, found: Moment) -> Volume:
        """Builds the volume at a commit from the newest usable base and the log ranges after it."""
        usable = [base for base in self.manifest.bases if self._can_restore(base, found)]
        if not usable:
            expected = "a base followed by log ranges without a gap"
            raise OutsideWindow(
                f"LSN {found.lsn} is not restorable: the backup lacks {expected}",
                what=f"LSN {found.lsn}",
                expected=expected,
                got="none",
            )
        base = max(usable, key=lambda base: base.lsn)
        names = [*base.objects, *(entry.object for entry in self._ranges(base, found))]
        missing = [name for name in names if name not in self._layers]
        if missing:
            raise damaged("a readable layer", "corrupt data", None, missing[0])
        geometry = Geometry(self.manifest.page_bytes, self.manifest.segment_pages)
        return Volume(geometry, found.history, [self._layers[name] for name in names], self._blobs)

    def _can_restore(self, base: Base, found: Moment) -> bool:
        history, upto = found.history, found.history.floor(min(found.lsn, base.lsn))
        has_all = any(
            timeline.includes(history.clip(upto)) and (upto >= base.floor or upto == timeline.end)
            for timeline in base.histories
        )
        return has_all and _covers(list(self._ranges(base, found)), history, _covered_lsn(base, history, found.lsn))

    def _ranges(self, base: Base, found: Moment) -> Iterator[LogRange]:
        return (entry for entry in self.manifest.log if entry.last > base.lsn and entry.first < found.lsn)

    @property
    def recorded_digests(self) -> list[tuple[int | str, Tables]]:
        """The row counts and digests that the source cluster recorded, each with its LSN or snapshot name."""
        found: list[tuple[int | str, Tables | None]] = [(base.lsn, base.tables) for base in self.manifest.bases]
        found += self.manifest.snapshot_tables.items()
        return [(at, tables) for at, tables in found if tables is not None]


def _kind(name: str) -> str:
    return {"base": "layer", "blob": "blob", "log": "log range"}.get(name.partition("/")[0], "object")


def _covered_lsn(base: Base, history: History, upto: int) -> int:
    """Returns the LSN up to which a base backup covers the timeline ``history``.

    Normally that is the base's own LSN. But if the base also stores an abandoned timeline that includes ``history``
    through ``upto``, the result is the higher of the base's LSN and ``upto``.
    """
    wanted = history.clip(history.floor(upto))
    has_abandoned = any(not timeline.is_open and timeline.includes(wanted) for timeline in base.histories)
    return upto if has_abandoned and upto > base.lsn else base.lsn


def _covers(ranges: list[LogRange], history: History, above: int) -> bool:
    """Whether the ranges cover every LSN of ``history`` after ``above``."""
    following = history.next_after(above)
    for entry in sorted(ranges, key=lambda entry: entry.first):
        if following is not None and entry.first < following <= entry.last:
            following = history.next_after(entry.last)
    return following is None


def _manifest_numbers(names: dict[str, int]) -> Iterator[int]:
    for name in names:
        number = name.removeprefix(_MANIFESTS)
        if name.startswith(_MANIFESTS) and len(number) == 20 and number.isdigit():
            yield int(number)


def _json(data: bytes) -> dict[str, Any]:
    try:
        found = json.loads(data)
    except ValueError as error:
        raise damaged("JSON", error) from error
    check(isinstance(found, dict), "a JSON object", type(found).__name__)
    return dict(found)


def _is_hex(value: Any, digits: int) -> bool:
    return isinstance(value, str) and len(value) == digits and all(digit in "0123456789abcdef" for digit in value)


def _wrong_key(expected: str, got: str) -> InvalidOption:
    fault = f"the backup is encrypted; pass {expected}" if got == "none" else f"expected {expected}, got {got}"
    return InvalidOption(f"option key: {fault}", option="key", expected=expected, got=got)
