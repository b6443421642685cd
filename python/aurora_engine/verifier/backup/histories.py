"""Chooses which cluster's backup (its *history*) to verify in a location, by the same rule as a restore.

The first cluster's history is at the top of the location, and a restored cluster's is below ``clusters/<id>/``.
"""

from __future__ import annotations

import datetime as dt
import re
from dataclasses import dataclass
from typing import Any, Final

from aurora_engine.exceptions import InvalidOption
from aurora_engine.verifier.backup.manifest import BackupManifest
from aurora_engine.verifier.backup.objects import Key, Store
from aurora_engine.verifier.backup.reader import FORMAT, Backup
from aurora_engine.verifier.checked import Checks
from aurora_engine.verifier.commits import microseconds
from aurora_engine.verifier.encoding.cipher import DataKey

_RESTORED: Final = re.compile(r"clusters/([0-9a-f]{32})/")
_KEYS: Final = "keys/"


class _ClusterStore:
    """A view of the object store that contains only one cluster's backup."""

    def __init__(self, store: Store, names: dict[str, int], restored: str | None) -> None:
        self.url, self._store = store.url, store
        self._prefix = "" if restored is None else f"clusters/{restored}/"
        self._names = {
            name.removeprefix(self._prefix): size
            for name, size in names.items()
            if _cluster_of(name) == restored and not name.startswith(_KEYS)
        }

    def names(self) -> dict[str, int]:
        return self._names

    def get(self, name: str) -> bytes:
        return self._store.get(self._prefix + name)


@dataclass(frozen=True, slots=True)
class _Candidate:
    store: Store
    cluster: str
    manifest: BackupManifest
    begun_us: float

    def contains(self, at: Any) -> bool:
        if at is None:
            return True
        if isinstance(at, dt.datetime):
            return at.utcoffset() is None or self.begun_us <= microseconds(at)
        if isinstance(name := getattr(at, "name", at), str):
            return any(snapshot.name == name for snapshot in self.manifest.snapshots)
        lsn = getattr(at, "lsn", at)
        if not isinstance(lsn, int) or not self.manifest.earliest_lsn <= lsn <= self.manifest.covered:
            return False
        return any(era.history.floor(lsn) == lsn for era in self.manifest.eras)


def derived_key(store: Store, encryption_key: bytes | None) -> bytes | None:
    """Returns the key of a backup that an encrypted cluster made without a backup key."""
    wrapped_keys = [store.get(name).decode(errors="replace") for name in store.names() if name.startswith(_KEYS)]
    if not wrapped_keys:
        return None
    data_key = DataKey.unwrap(wrapped_keys, encryption_key, f"the backup at {store.url}")
    return None if data_key is None else data_key.backup_key


def choose_history(store: Store, key: Key, cluster: str | None, at: Any) -> tuple[Store, list[str]]:
    """Returns the objects of the history to verify, and notes for the report."""
    names = store.names()
    restored = sorted({owner for name in names if (owner := _cluster_of(name)) and "/manifests/" in name})
    if cluster in restored or (cluster is None and not restored):
        return _ClusterStore(store, names, cluster), []
    owners = [None, *restored] if FORMAT in names or not restored else [*restored]
    candidates = [_candidate(_ClusterStore(store, names, owner), key, is_first=owner is None) for owner in owners]
    candidates.sort(key=lambda it: (bool(it.manifest.bases), max(it.manifest.latest_us, it.begun_us)), reverse=True)
    if cluster is not None:
        named = [it.store for it in candidates if it.cluster == cluster]
        if not named:
            expected = f"one of {', '.join(it.cluster for it in candidates)}"
            message = f"option cluster: expected {expected}, got {cluster!r}"
            raise InvalidOption(message, option="cluster", expected=expected, got=cluster)
        return named[0], []
    chosen = next((it for it in candidates if it.contains(at)), candidates[0])
    others = ", ".join(it.cluster for it in candidates if it is not chosen)
    note = f"this is the history of cluster {chosen.cluster}; pass cluster= to verify {others}"
    return chosen.store, [note] if others else []


def _candidate(store: Store, key: Key, *, is_first: bool) -> _Candidate:
    backup = Backup(store, key, Checks(), lambda _done, _total, _what: None)
    begun_us = float("-inf") if is_first else backup.format.get("created_us", 0)
    return _Candidate(store, backup.format.get("cluster", ""), backup.manifest, begun_us)


def _cluster_of(name: str) -> str | None:
    """Returns the id of the restored cluster that owns an object, or ``None`` if the first cluster owns it."""
    found = _RESTORED.match(name)
    return None if found is None else found[1]
