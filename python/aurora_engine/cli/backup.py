"""The commands ``restore`` and ``verify``."""

from __future__ import annotations

import argparse
from dataclasses import asdict

from aurora_engine._util.paths import location
from aurora_engine.backup.verify import verify
from aurora_engine.cli.common import POINT, Commands, add_command, add_output, moment, read_key, show
from aurora_engine.cluster.restore import restore

_DAMAGED = 1


def add_commands(commands: Commands) -> None:
    """Adds ``restore`` and ``verify``."""
    command = add_command(
        commands, "restore", _restore, "create a new cluster from a backup",
        "s3://bucket/shop data/restored", "backups/shop data/restored --at before-migration",
    )  # fmt: skip
    command.add_argument("url", help="the backup: a path or s3://bucket/prefix")
    command.add_argument("target", type=location, help="a new or empty directory")
    _add_source(command)

    command = add_command(
        commands, "verify", _verify, "check every stored object and rebuild every table",
        "s3://bucket/shop", "data/shop --table orders",
    )  # fmt: skip
    command.add_argument("url", help="a backup (path or s3://bucket/prefix), or the directory of a cluster or a node")
    command.add_argument("--table", dest="tables", action="append", help="rebuild this table only; may be repeated")
    _add_source(command)


def _add_source(command: argparse.ArgumentParser) -> None:
    command.add_argument("--at", type=moment, metavar="POINT", help=f"{POINT} (default: the latest commit)")
    command.add_argument("--cluster", metavar="ID", help="the history to use, if the backup holds several")
    command.add_argument("--key-file", metavar="FILE", help="a file that contains the backup's 32-byte encryption key")
    add_output(command, progress=True)


def _restore(options: argparse.Namespace) -> int:
    with restore(
        options.url, options.target, at=options.at, key=read_key(options.key_file), cluster=options.cluster, wait=True,
        progress=False if options.quiet else None,
    ) as db:  # fmt: skip
        plan, holds = db.plan, db.proof.holds
        result = {"path": db.path, "lsn": plan.lsn, "time": plan.time, "source": plan.cluster, "matches_source": holds}
    proof = {None: "", True: " All tables match the source.", False: " Some tables differ from the source."}[holds]
    show(options, result, f"Restored {options.target} as of {plan.time.isoformat()} (LSN {plan.lsn}).{proof}")
    return _DAMAGED if holds is False else 0


def _verify(options: argparse.Namespace) -> int:
    with verify(
        options.url, read_key(options.key_file), at=options.at, cluster=options.cluster, tables=options.tables,
        progress=False if options.quiet else None,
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
