"""Runs a verification: opens the source, resolves the point in time, rebuilds the tables and compares digests."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, Protocol

from aurora_engine.exceptions import Damaged, OutsideWindow
from aurora_engine.verifier.backup.histories import choose_history, derived_key
from aurora_engine.verifier.backup.objects import Key, open_store
from aurora_engine.verifier.backup.reader import Backup, is_backup
from aurora_engine.verifier.checked import Checks, ProgressCallback
from aurora_engine.verifier.cluster.directory import Directory
from aurora_engine.verifier.commits import Moment
from aurora_engine.verifier.damage import Problem
from aurora_engine.verifier.rebuild import Rebuild, Recorded
from aurora_engine.verifier.report import Report, TableReport
from aurora_engine.verifier.storage.volume import Volume
from aurora_engine.verifier.tables.catalogue import Table, tables
from aurora_engine.verifier.tables.change_log import ENTRIES, check_entries
from aurora_engine.verifier.tables.inverted import Evaluator


class Source(Protocol):
    """A source of pages: a backup, or the data of storage nodes."""

    @property
    def recorded_digests(self) -> list[tuple[int | str, Recorded]]:
        """The row counts and digests that the source cluster recorded, each with its LSN or snapshot name."""

    def resolve(self, at: Any) -> Moment:
        """Resolves ``at`` to a commit."""

    def volume(self, found: Moment) -> Volume:
        """The volume as of a commit."""


class Verification:
    """One verification, step by step.

    Args:
        url: The location of a backup, cluster or node.
        key: The key of an encrypted backup.
        at: The point in time at which tables are rebuilt.
        names: The tables to rebuild; all if it is ``None``.
        progress: The progress callback.
        evaluate: Computes the SQL expressions of indexes.
        cluster: The id of the cluster to verify, if the location has backups of several.
        encryption_key: The key of an encrypted cluster.
    """

    def __init__(
        self,
        url: str,
        key: Key,
        at: Any,
        names: Iterable[str] | None,
        progress: ProgressCallback,
        *,
        evaluate: Evaluator,
        cluster: str | None = None,
        encryption_key: bytes | None = None,
    ) -> None:
        self._started = time.monotonic()
        self._url, self._at, self._progress, self._evaluate = url, at, progress, evaluate
        self._names = None if names is None else list(names)
        self._checks = Checks()
        self._notes: list[str] = []
        self._close: Callable[[], object] = lambda: None
        self._kind, self._source = self._open(key, cluster, encryption_key)

    def _open(self, key: Key, cluster: str | None, encryption_key: bytes | None) -> tuple[str, Source | None]:
        path = _local(self._url)
        if path is not None and not is_backup(path):
            try:
                directory = Directory(path, self._checks, self._progress, encryption_key)
            except Damaged as error:
                self._checks.problems.append(Problem.of(error))
                return "node", None
            best, notes = directory.best_contents()
            if directory.is_node:
                self._notes += notes
                return "node", best
            self._notes += [f"tables were rebuilt from node {best.name}", *notes] if best else notes
            return "cluster", best
        try:
            root = open_store(self._url)
            key = derived_key(root, encryption_key) if key is None else key
            store, notes = choose_history(root, key, cluster, self._at)
            self._notes += notes
            backup = Backup(store, key, self._checks, self._progress)
            backup.check_objects()
        except Damaged as error:
            self._checks.problems.append(Problem.of(error))
            return "backup", None
        self._close = backup.close
        self._notes += backup.notes
        return "backup", backup

    def run(self) -> Report:
        """Rebuilds the tables, and reports."""
        moment = volume = None
        catalogue: dict[str, Table] = {}
        found: dict[str, TableReport] = {}
        try:
            if self._source is not None:
                moment = self._source.resolve(self._at)
                volume = self._source.volume(moment)
                catalogue = _catalogue(volume)
                found = self._rebuild(self._source, moment, volume, catalogue)
        except Damaged as error:
            self._checks.problems.append(Problem.of(error))
        except OutsideWindow as error:
            # If corruption has left no readable commit, report the corruption instead of raising.
            if self._at is not None or not self._checks.all_problems:
                raise
            self._notes.append(str(error))
        return Report(
            self._url,
            self._kind,
            moment,
            self._checks.objects,
            found,
            list(dict.fromkeys(self._checks.all_problems)),
            self._notes,
            time.monotonic() - self._started,
            volume,
            catalogue,
            self._close,
        )

    def _rebuild(
        self, source: Source, moment: Moment, volume: Volume, catalogue: dict[str, Table]
    ) -> dict[str, TableReport]:
        """Rebuilds the tables at ``moment``. Without ``at`` or ``names``, also checks every other recorded digest."""
        recorded: Recorded = {}
        others: list[tuple[int | str, Moment, Recorded]] = []
        for at, tables_then in source.recorded_digests:
            try:
                then = source.resolve(at)
            except OutsideWindow as error:
                self._notes.append(f"the source's digests at {at} can no longer be checked: {error}")
                continue
            if (then.lsn, then.history) == (moment.lsn, moment.history):
                recorded = tables_then
            elif self._at is None and self._names is None:
                others.append((at, then, tables_then))
        found = Rebuild(volume, catalogue, self._checks, self._evaluate).all(self._names, recorded, self._progress)
        if ENTRIES in catalogue and self._names is None:
            with self._checks.collect_problems():
                check_entries(volume, catalogue[ENTRIES])
        for at, then, tables_then in others:
            self._check_recorded(source, at, then, tables_then)
        return found

    def _check_recorded(self, source: Source, at: int | str, then: Moment, recorded: Recorded) -> None:
        """Compares the row counts and digests at another commit with those that the source recorded."""
        of = f" at {f'snapshot {at}' if isinstance(at, str) else f'LSN {at}'}"
        before = len(self._checks.all_problems)
        with self._checks.collect_problems():
            volume = source.volume(then)
            Rebuild(volume, _catalogue(volume), self._checks, self._evaluate, of).all(None, recorded, self._progress)
        if len(self._checks.all_problems) == before:
            count = f"{len(recorded)} table{'s' if len(recorded) != 1 else ''}"
            self._notes.append(f"{count}{of}: row counts and digests match the source")


def _catalogue(volume: Volume) -> dict[str, Table]:
    return {table.name: table for table in tables(volume)}


def _local(url: str) -> Path | None:
    """The path of a local URL; ``None`` for any other."""
    if url.startswith("file://"):
        return Path(url.removeprefix("file://"))
    return None if "://" in url else Path(url)
