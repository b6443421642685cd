"""The commands ``snapshot``, ``backtrack`` and ``clone``."""

from __future__ import annotations

import argparse
from dataclasses import asdict

from aurora_engine._util.paths import location
from aurora_engine._util.progress import time_progress
from aurora_engine._util.text import printable
from aurora_engine.api import Cluster
from aurora_engine.backup import read_encryption_key
from aurora_engine.cli.common import (
    POINT,
    Commands,
    add_audit_log,
    add_command,
    add_directory,
    add_output,
    encryption_key,
    join_or_open,
    operating,
    point_in,
    show,
    shows_progress,
)
from aurora_engine.exceptions import InvalidOption


def add_commands(commands: Commands) -> None:
    """Adds ``snapshot``, ``backtrack`` and ``clone``."""
    command = add_command(
        commands, "snapshot", _snapshot, "take, list or delete snapshots",
        "data/shop before-migration", "data/shop", "data/shop before-migration --delete",
    )  # fmt: skip
    add_directory(command)
    command.add_argument("name", nargs="?", help="the snapshot's name; without it, the snapshots are listed")
    action = command.add_mutually_exclusive_group()
    action.add_argument("--delete", action="store_true", help="delete the snapshot")
    action.add_argument("--proof", action="store_true", help="store each table's digest in the backup")
    add_audit_log(command)
    add_output(command, progress=True)

    command = add_command(
        commands, "backtrack", _backtrack, "rewind a cluster in place to a point in time",
        "data/shop before-migration", "data/shop 2026-01-31T12:00:00+00:00", "data/shop",
    )  # fmt: skip
    add_directory(command)
    command.add_argument("to", nargs="?", help=f"{POINT}; without it, the window is shown")
    command.add_argument(
        "--use-earliest", action="store_true", help="go to the earliest point if TO is older or absent"
    )
    add_audit_log(command)
    add_output(command, progress=True)

    command = add_command(
        commands, "clone", _clone, "create a clone of a cluster: copy-on-write, except from or to a URL",
        "data/shop data/staging", "data/shop data/yesterday --at 2026-01-30T18:00:00+00:00",
    )  # fmt: skip
    add_directory(command)
    command.add_argument("target", type=location, help="a new or empty directory, or the URL of empty storage nodes")
    command.add_argument("--at", metavar="POINT", help=f"{POINT} (default: now)")
    text = "the clone's own encryption key, which makes it a full copy (default: --encryption-key-file)"
    command.add_argument("--new-key-file", metavar="FILE", help=text)
    add_output(command, progress=True)


def _snapshot(options: argparse.Namespace) -> int:
    if options.name is None and (options.delete or options.proof):
        message = "--delete and --proof apply to one snapshot; pass its name"
        raise InvalidOption(message, option="name", expected="a name", got="none")
    result: object
    with operating(options, "snapshot") as db:
        if options.name is None:
            found = db.snapshots()
            lines = [f"{one.created:%Y-%m-%d %H:%M:%S %Z}  LSN {one.lsn:<12}  {one.name}" for one in found]
            result, text = (
                [asdict(one) for one in found],
                "\n".join(map(printable, lines)) or "The cluster has no snapshots.",
            )
        elif options.delete:
            db.delete_snapshot(options.name)
            result, text = {"deleted": options.name}, f"Deleted snapshot {options.name}."
        else:
            made = db.snapshot(options.name, proof=options.proof)
            result, text = asdict(made), f"Took snapshot {made.name} at LSN {made.lsn}."
    show(options, result, text)
    return 0


def _show_window(options: argparse.Namespace) -> int:
    with operating(options, "backtrack") as db:
        window = db.backtrack_window
    text = f"The earliest point is {window.earliest.isoformat()}. The target window is {window.target}."
    show(options, asdict(window), text)
    return 0


def _backtrack(options: argparse.Namespace) -> int:
    if options.to is None and not options.use_earliest:
        return _show_window(options)
    with operating(options, "backtrack") as db:
        done = db.backtrack(point_in(db, options.to), use_earliest=options.use_earliest)
    text = f"Backtracked to {done.backtrack_to.isoformat()} (LSN {done.lsn}). To undo it, backtrack to {done.from_lsn}."
    show(options, asdict(done), text)
    return 0


def _open_source(options: argparse.Namespace) -> Cluster:
    """Opens the source of a clone. If it is plain, the key is meant for the clone."""
    try:
        return join_or_open(options.directory, encryption_key(options))
    except InvalidOption as error:
        if (error.option, error.expected) != ("encryption_key", "no key"):
            raise
    return join_or_open(options.directory, None)


def _clone(options: argparse.Namespace) -> int:
    key = read_encryption_key(options.new_key_file) or encryption_key(options)
    with (
        time_progress("clone", shown=shows_progress(options)),
        _open_source(options) as db,
        db.clone(options.target, at=point_in(db, options.at), encryption_key=key) as clone,
    ):
        result = {"path": clone.path, "cluster": clone.status().cluster}
    show(options, result, f"Cloned {options.directory} to {options.target}.")
    return 0
