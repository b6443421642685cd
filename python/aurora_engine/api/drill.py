"""Restore drills, which test a backup by restoring it, either once or on a schedule."""

from __future__ import annotations

import datetime as dt
import os
import threading
import time
import weakref
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from aurora_engine._files.paths import StrPath
from aurora_engine._util.arguments import path_of
from aurora_engine.api import Cluster
from aurora_engine.api.drill_space import PREFIX, DrillSpace
from aurora_engine.api.restore import RestoredCluster, restore_watched, scratch_key
from aurora_engine.backup import DrillReport, Key, RestorePlan, TableDigest, TableProof, backups, key_of_backup
from aurora_engine.backup.digest import digest_of
from aurora_engine.exceptions import AuroraError
from aurora_engine.history import Moment

Report = Callable[[int, int], None]


def drill(
    url: str | os.PathLike[str],
    *,
    at: Moment | None = None,
    key: Key | None = None,
    cluster: str | None = None,
    source: Cluster | None = None,
    memory: bool = False,
    directory: StrPath | None = None,
    encryption_key: Key | None = None,
) -> DrillReport:
    """Tests a backup: restores it to a temporary location, verifies every object and reads every row.

    The rows are compared with the source at the same commit if possible, using ``source`` or a snapshot that was taken
    with ``proof=True``. Problems with the backup appear in the report and are not raised.

    Args:
        url: The backup's location.
        at: A commit, an LSN, a timezone-aware datetime, a snapshot or a snapshot name. Defaults to the latest commit.
        key: The backup's encryption key, or a function that returns it.
        cluster: The ID of the cluster whose history to test, as in ``restore``. Defaults to that of ``source``.
        source: The open source cluster to compare against.
        memory: Restore into memory instead of a temporary directory.
        directory: The parent of the temporary directory. Defaults to the system's temporary directory.
        encryption_key: Instead of ``key``, the key of the encrypted cluster that made the backup.
    """
    place = path_of("url", url)
    run = _Run(place, key_of_backup(place, key, encryption_key), source, lambda _done, _total: None, cluster)
    return run.through(at, memory=memory, directory=directory)


@dataclass
class _Run:
    """A drill under way."""

    url: str
    key: bytes | None
    source: Cluster | None
    told: Report
    cluster: str | None = None
    began: dt.datetime = field(default_factory=lambda: dt.datetime.now(dt.UTC))
    begun: float = field(default_factory=time.monotonic)
    plan: RestorePlan | None = None
    restore_seconds: float | None = None
    tables: list[TableDigest] = field(default_factory=list)
    compared: list[TableProof] = field(default_factory=list)
    error: str | None = None

    def through(self, at: Moment | None, *, memory: bool, directory: StrPath | None) -> DrillReport:
        """Restores, and reads every row."""
        try:
            history = self.cluster or self._history_of_source()
            restore = partial(restore_watched, source_cluster=history, encryption_key=scratch_key(self.key))
            if memory:
                self._read(restore(self.url, None, at, self.key, self.told))
            else:
                with TemporaryDirectory(prefix=PREFIX, dir=directory) as scratch:
                    # An open finds manifests down to two levels below a cluster's directory, so this one is deeper.
                    (Path(scratch) / "copy").mkdir()
                    path = str(Path(scratch) / "copy" / "restored")
                    self._read(restore(self.url, path, at, self.key, self.told))
        except (AuroraError, OSError) as error:
            self.error = f"{type(error).__name__}: {error}"
        return self.report()

    def _history_of_source(self) -> str | None:
        """The source's ID, unless it has no history here, as a clone has not."""
        if self.source is None:
            return None
        own = self.source.status().cluster
        return own if own in backups(self.url, key=self.key).clusters else None

    def _read(self, db: RestoredCluster) -> None:
        self.plan, self.restore_seconds = db.plan, time.monotonic() - self.begun
        counted = None if db.plan.tables is None else {table.name: table for table in db.plan.tables}
        with db, db.view() as view:
            for name in sorted(db.tables()):
                found = digest_of(db.table(name), view)
                self.tables.append(found)
                self.told(0, 0)
                recorded = _at_source(self.source, name, db.plan.lsn) if counted is None else counted.get(name)
                if recorded is not None or counted is not None:
                    self.compared.append(TableProof(name, recorded, found))
            lacking = set(counted or ()) - {table.name for table in self.tables}
            self.compared.extend(TableProof(name, (counted or {})[name], None) for name in sorted(lacking))

    def report(self) -> DrillReport:
        """What has become of it."""
        plan = self.plan
        return DrillReport(
            url=self.url,
            began=self.began,
            seconds=time.monotonic() - self.begun,
            restore_seconds=self.restore_seconds,
            lsn=None if plan is None else plan.lsn,
            time=None if plan is None else plan.time,
            objects=0 if plan is None else len(plan.objects),
            bytes=0 if plan is None else plan.bytes,
            tables=tuple(self.tables),
            compared=tuple(self.compared),
            error=self.error,
        )


def _at_source(source: Cluster | None, name: str, lsn: int) -> TableDigest | None:
    """A table as the source had it; ``None`` where it cannot say any more."""
    if source is None or name not in source.tables():
        return None
    try:
        with source.view(at=lsn) as view:
            return digest_of(source.table(name), view)
    except AuroraError:
        return None


class _Stopped(Exception):  # noqa: N818 - nobody sees it
    """The cluster is closing."""


class Drills:
    """Runs restore drills for an open cluster at a fixed interval, in a background thread."""

    def __init__(
        self, cluster: Cluster, url: str, key: bytes | None, every: dt.timedelta, space: DrillSpace | None = None
    ) -> None:
        self.last: DrillReport | None = None
        self._cluster = weakref.ref(cluster)
        self._url, self._key, self._every_s = url, key, every.total_seconds()
        self._space = space or DrillSpace.choose(None, cluster.path, read_only=False)
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run, name="aurora-drill", daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """Cancels the running drill and all future drills."""
        self._stop.set()
        if self._thread is not threading.current_thread():
            self._thread.join()

    def _run(self) -> None:
        while not self._stop.wait(self._every_s):
            cluster = self._cluster()
            if cluster is None or cluster.closed:
                return
            try:
                check, directory = partial(self._check, self._space.guard()), self._space.directory
                run = _Run(self._url, self._key, cluster, check, cluster.status().cluster)
                report = run.through(None, memory=directory is None, directory=directory)
                # The event comes first, so that whoever sees the report also finds its event.
                cluster._note_drill(report.ok, str(report), report.seconds)  # noqa: SLF001 - made for this
                self.last = report
            except (_Stopped, AuroraError):
                return
            del cluster, run

    def _check(self, check_space: Callable[[], None], _done: int, _total: int) -> None:
        if self._stop.is_set():
            raise _Stopped
        check_space()
