"""The commands ``restore``, ``verify`` and ``confirm-backup``."""

from __future__ import annotations

import argparse
import datetime as dt
import warnings
from collections.abc import Callable
from contextlib import suppress
from dataclasses import asdict
from functools import cache
from pathlib import Path
from typing import TypeVar

from aurora_engine._util.paths import location
from aurora_engine.api import Cluster
from aurora_engine.api.restore import restore
from aurora_engine.api.verify import verify
from aurora_engine.backup import Backups, backups, key_of_backup
from aurora_engine.cli.common import (
    POINT,
    Commands,
    add_audit_log,
    add_command,
    add_directory,
    add_encryption_key,
    add_output,
    add_tls,
    encryption_key,
    has_lsn,
    opener,
    operating,
    point,
    read_key,
    show,
    shows_progress,
)
from aurora_engine.exceptions import AuroraError, BackupWarning

_DAMAGED = 1
_T = TypeVar("_T")


def add_commands(commands: Commands) -> None:
    """Adds ``restore``, ``verify`` and ``confirm-backup``."""
    command = add_command(
        commands, "restore", _restore, "create a new cluster from a backup",
        "s3://bucket/shop data/restored", "backups/shop data/restored --at before-migration",
    )  # fmt: skip
    command.add_argument("url", help="the backup: a path or s3://bucket/prefix")
    command.add_argument("target", type=location, help="a new or empty directory, or the URL of empty storage nodes")
    add_tls(command)
    add_audit_log(command)
    _add_source(command)

    command = add_command(
        commands, "verify", _verify, "check every stored object and rebuild every table",
        "s3://bucket/shop", "data/shop --table orders",
    )  # fmt: skip
    command.description = f"{command.description} Needs the extra aurora-engine[verify]."
    command.add_argument("url", help="a backup (path or s3://bucket/prefix), or the directory of a cluster or a node")
    command.add_argument("--table", dest="tables", action="append", help="rebuild this table only; may be repeated")
    _add_source(command)

    summary = "let a moved, copied or restored cluster write to its backup location"
    command = add_command(commands, "confirm-backup", _confirm, summary, "data/shop")
    add_directory(command)
    add_output(command, progress=True)


def _add_source(command: argparse.ArgumentParser) -> None:
    command.add_argument("--at", metavar="POINT", help=f"{POINT} (default: the latest commit)")
    command.add_argument("--cluster", metavar="ID", help="the history to use, if the backup holds several")
    command.add_argument("--key-file", metavar="FILE", help="a file that contains the backup's 32-byte encryption key")
    add_encryption_key(command)
    add_output(command, progress=True)


def _point(options: argparse.Namespace) -> int | dt.datetime | str | None:
    """The point that ``--at`` names in a backup or a cluster. The command itself reports why one cannot be read."""

    @cache
    def histories() -> list[Backups]:
        with suppress(AuroraError):
            key = key_of_backup(location(options.url), read_key(options.key_file), encryption_key(options))
            clusters = backups(options.url, key=key, cluster=options.cluster).clusters
            return [backups(options.url, key=key, cluster=cluster) for cluster in clusters]
        return []

    def ask(question: Callable[[Cluster], _T], otherwise: _T) -> _T:
        if not histories() and Path(location(options.url)).is_dir():
            with suppress(AuroraError), opener(options)(options.url, read_only=True) as db:
                return question(db)
        return otherwise

    def names() -> list[str]:
        in_backup = [one.name for history in histories() for one in history.snapshots]
        return ask(lambda db: [one.name for one in db.snapshots()], in_backup)

    def is_available(lsn: int) -> bool:
        in_backup = any((one.earliest_lsn or 0) <= lsn <= (one.latest_lsn or -1) for one in histories())
        return ask(lambda db: has_lsn(db, lsn), in_backup)

    return point(options.at, names, is_available)


def _restore(options: argparse.Namespace) -> int:
    at = _point(options)
    with restore(
        options.url, options.target, at=at, key=read_key(options.key_file), cluster=options.cluster, wait=True,
        progress=shows_progress(options), tls=options.tls, encryption_key=encryption_key(options),
        audit_log=options.audit_log,
    ) as db:  # fmt: skip
        plan, holds = db.plan, db.proof.holds
        result = {"path": db.path, "lsn": plan.lsn, "time": plan.time, "source": plan.cluster, "matches_source": holds}
    proof = {None: "", True: " All tables match the source.", False: " Some tables differ from the source."}[holds]
    show(options, result, f"Restored {options.target} as of {plan.time.isoformat()} (LSN {plan.lsn}).{proof}")
    return _DAMAGED if holds is False else 0


def _confirm(options: argparse.Namespace) -> int:
    with warnings.catch_warnings():
        # The open would warn of the very pause that this command ends.
        warnings.simplefilter("ignore", BackupWarning)
        with operating(options, "confirm") as db:
            status = db.backup.confirm()
    result = {"url": status.url, "state": status.state, "last_error": status.last_error}
    show(options, result, f"Confirmed {options.directory} as the writer of its backup.\n{status}")
    return 1 if status.state == "refused" else 0


def _verify(options: argparse.Namespace) -> int:
    at = _point(options)
    with verify(
        options.url, read_key(options.key_file), at=at, cluster=options.cluster, tables=options.tables,
        progress=shows_progress(options), encryption_key=encryption_key(options),
    ) as report:  # fmt: skip
        result = {
            **{
                name: getattr(report, name)
                for name in ("ok", "url", "kind", "lsn", "time", "bytes", "seconds", "notes")
            },
            "objects": len(report.objects),
            "tables": [asdict(table) for table in report.tables.values()],
            "problems": [asdict(problem) for problem in report.problems],
        }
        show(options, result, str(report))
        return 0 if report.ok else _DAMAGED
