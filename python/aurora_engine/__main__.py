"""The command line: ``python -m aurora_engine``.

``verify URL`` verifies a backup or a closed cluster, and reports the result in its exit status. ``status DIR`` shows a
cluster's status, even while another process has it open. ``--watch`` refreshes it continuously.
``load DIR TABLE FILE...`` loads files into a table, and creates it if ``--key`` is given. ``sql DIR`` runs SQL
statements, interactively or from a script.
"""

from __future__ import annotations

import argparse
import datetime as dt
import json
import os
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from aurora_engine._files.options import FileOptions
from aurora_engine._schema.types import annotation_of
from aurora_engine._shell import Shell
from aurora_engine._util.paths import file_path, location
from aurora_engine.backup.verify import verify
from aurora_engine.cluster.open import open as open_cluster
from aurora_engine.exceptions import AuroraError, MissingExtra
from aurora_engine.status import standard_event
from aurora_engine.status.server import live_status, view_of

_DAMAGED, _NOT_DONE = 1, 2


def main(arguments: Sequence[str] | None = None) -> int:
    """Runs a command. Returns 0 on success, 1 for corruption or a failed statement, and 2 if it could not run."""
    options = _parser().parse_args(arguments)
    try:
        return int(options.run(options))
    except (AuroraError, OSError) as error:
        print(f"{type(error).__name__}: {error}", file=sys.stderr)  # noqa: T201 - a command talks
        return _NOT_DONE


def _verify(options: argparse.Namespace) -> int:
    key = file_path(options.key_file).read_bytes() if options.key_file else None
    at = None if options.at is None else _moment(options.at)
    progress = False if options.quiet else None
    report = verify(options.url, key, at=at, cluster=options.cluster, tables=options.tables, progress=progress)
    with report:
        print(report)  # noqa: T201 - a command talks
        return 0 if report.ok else _DAMAGED


def _status(options: argparse.Namespace) -> int:
    if options.watch:
        return _watch(options)
    view = live_status(options.directory, open_cluster)
    if view is None:
        # Nobody has it open, or a shared cluster is between two owners. A read-only open changes nothing either way.
        with open_cluster(options.directory, read_only=True) as db:
            view = json.loads(json.dumps(view_of(db), default=str))
            kept = db._kept_replicas()  # noqa: SLF001 - made for this
            is_open = db._is_member  # noqa: SLF001
        if not is_open:
            view["kept_replicas"] = [dict(zip(("name", "tier", "instance_class"), one, strict=True)) for one in kept]
            named = ", ".join(f"{name} (tier {tier}, {size})" for name, tier, size in kept)
            waiting = f" Replicas that start when it is opened: {named}." if kept else ""
            view["text"] = f"The cluster is not open.{waiting} Status from a read-only open:\n{view['text']}"
    if options.json:
        print(json.dumps(view, indent=2))  # noqa: T201 - a command talks
        return 0
    print(view["text"])  # noqa: T201
    for event in view["events"][-options.events :] if options.events else ():
        print(_line(event))  # noqa: T201
    return 0


def _load(options: argparse.Namespace) -> int:
    given = {name: value for name, value in vars(options).items() if value is not None}
    described: Any = {name: given[name] for name in FileOptions.__annotations__ if name in given}
    if "columns" in described:
        described["columns"] = {name: column or None for name, column in described["columns"]}
    if not options.key and not Path(options.directory).is_dir():
        raise NotADirectoryError(f"{options.directory} is not a directory; pass --key to create a cluster and a table")
    with open_cluster(options.directory, shared=options.shared) as db:
        rows = db.load(
            options.table, options.files, key=tuple(options.key) if options.key else None, types=dict(options.types),
            on_conflict=options.on_conflict, show_progress=False if options.quiet else None, **described,
        )  # fmt: skip
    print(f"Loaded {rows:,} {'row' if rows == 1 else 'rows'} into {options.table}.")  # noqa: T201 - a command talks
    return 0


def _sql(options: argparse.Namespace) -> int:
    if not options.create and not Path(options.directory).is_dir():
        raise NotADirectoryError(f"{options.directory} is not a directory; pass --create to create a cluster")
    cluster = open_cluster(options.directory, create=options.create, shared=options.shared, read_only=options.read_only)
    with cluster as db, db.sql_session(database=options.database) as session:
        shell = Shell(session)
        if options.commands:
            return shell.run_script(f"{command}\n;" for command in options.commands)
        return shell.interact() if sys.stdin.isatty() else shell.run_script(sys.stdin)


def _watch(options: argparse.Namespace) -> int:
    try:
        from rich.console import Console  # noqa: PLC0415 - an extra

        from aurora_engine.watch import watch  # noqa: PLC0415
    except ImportError as error:
        expected = "rich: pip install 'aurora-engine[watch]'"
        raise MissingExtra(f"--watch needs the library {expected}", expected=expected) from error
    if not Path(options.directory).is_dir():
        raise NotADirectoryError(f"{os.fspath(options.directory)} is not a directory; pass a cluster's directory")
    try:
        watch(options.directory, every_s=options.interval, looks=options.looks, console=Console())
    except KeyboardInterrupt:
        return 0
    return 0


def _line(event: dict[str, Any]) -> str:
    took = "" if event["took_s"] is None else f" in {event['took_s'] * 1000:.1f} ms"
    detail = "" if event["detail"] is None else f": {event['detail']}"
    return f"  {event['time']}  {standard_event(event['what'])} {event['who']}{took}{detail}"


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m aurora_engine")
    commands = parser.add_subparsers(required=True, metavar="command")
    command = commands.add_parser("verify", help="check every stored object and rebuild every table")
    command.add_argument("url", help="a backup (path or s3://bucket/prefix), or the directory of a cluster or a node")
    command.add_argument(
        "--at", help="an LSN, a time with a UTC offset (2026-01-31T12:00:00+00:00), or a snapshot name"
    )
    command.add_argument("--cluster", metavar="ID", help="the history to verify, if the backup holds several")
    command.add_argument("--table", dest="tables", action="append", help="rebuild this table only; may be repeated")
    command.add_argument("--key-file", help="a file that contains the backup's 32-byte encryption key")
    command.add_argument("--quiet", action="store_true", help="do not show a progress bar")
    command.set_defaults(run=_verify)
    command = commands.add_parser("status", help="show a cluster's status, even while another process has it open")
    command.add_argument("directory", type=location, help="the cluster's directory")
    command.add_argument("--watch", action="store_true", help="refresh the status until Ctrl-C")
    command.add_argument("--interval", type=float, default=1.0, help="seconds between refreshes with --watch")
    command.add_argument("--count", "--looks", dest="looks", type=int, metavar="N", help="stop --watch after N updates")
    command.add_argument("--events", type=int, default=10, help="the number of recent events to list")
    command.add_argument("--json", action="store_true", help="print everything as JSON")
    command.set_defaults(run=_status)
    _add_load_arguments(commands.add_parser("load", help="load CSV, JSON Lines or Parquet files into a table"))
    _add_sql_arguments(commands.add_parser("sql", help="run SQL statements, interactively or from standard input"))
    return parser


def _add_sql_arguments(command: argparse.ArgumentParser) -> None:
    add = command.add_argument
    add("directory", type=location, help="the cluster's directory")
    add("-c", "--command", dest="commands", action="append", metavar="SQL", help="run this and exit; may be repeated")
    add("-d", "--database", metavar="NAME", help="the SQL database within the cluster (default: aurora)")
    add("--create", action="store_true", help="create the cluster if there is none")
    add("--shared", action="store_true", help="join the processes that have the cluster open with shared=True")
    add("--read-only", action="store_true", help="open the cluster read-only, even while another process has it open")
    command.set_defaults(run=_sql)


def _add_load_arguments(command: argparse.ArgumentParser) -> None:
    add, either = command.add_argument, argparse.BooleanOptionalAction
    add(
        "directory",
        type=location,
        help="the cluster's directory; with --key, a new cluster is created if there is none",
    )
    add("table", help="the table's name")
    add("files", nargs="+", help="files, folders or patterns")
    add("--key", action="extend", type=_names, metavar="NAMES", help="create the table with these key columns")
    add("--type", dest="types", action="append", default=[], type=_typed, metavar="NAME=TYPE", help="such as zip=text")
    add("--on-conflict", choices=["error", "replace", "skip"], default="error", help="what to do if a key exists")
    add("--shared", action="store_true", help="join the processes that have the cluster open with shared=True")
    add("--quiet", action="store_true", help="do not show a progress bar")
    add("--format", choices=["csv", "jsonl", "parquet"], help="the format, whatever the file's name")
    add("--recursive", action=either, help="whether subfolders are read")
    add("--column", dest="columns", action="append", type=_pair, metavar="NAME=COLUMN", help="NAME= leaves it out")
    add("--encoding", help="such as cp1252")
    add("--delimiter", type=lambda text: text.replace("\\t", "\t"), help="the character between fields; \\t is a tab")
    add("--quote", help="the character around fields, or '' for none")
    add("--skip-rows", type=int, metavar="N", help="the number of lines above the header")
    add("--header", type=_names, metavar="NAMES", help="the columns of a file that has no header")
    add("--no-header", dest="header", action="store_const", const=False, help="columns are in the table's order")
    add("--skip-blank-rows", action=either, help="whether rows of delimiters and spaces are skipped")
    add("--trim-spaces", action=either, help="whether spaces around unquoted text are removed")
    add("--decimal", metavar="MARK", help="the decimal mark: a point or a comma")
    add("--date-format", metavar="FORMAT", help="DMY, MDY or a pattern such as %%d/%%m/%%y")
    for word in ("null", "true", "false"):
        add(f"--{word}-values", action="extend", nargs="+", metavar="TEXT", help=f"the spellings of {word}")
    command.set_defaults(run=_load)


def _names(text: str) -> list[str]:
    return text.split(",")


def _pair(text: str) -> tuple[str, str]:
    name, equals, value = text.rpartition("=")
    if not equals:
        raise argparse.ArgumentTypeError(f"expected NAME=VALUE, got {text!r}")
    return name, value


def _typed(text: str) -> tuple[str, Any]:
    name, kind = _pair(text)
    try:
        return name, annotation_of(kind.replace(", ", ",").replace(",", ", "), nullable=False)
    except KeyError:
        expected = "a stored type such as text, int64, float64, date or decimal(12,2)"
        raise argparse.ArgumentTypeError(f"expected {expected}, got {kind!r}") from None


def _moment(text: str) -> int | dt.datetime | str:
    if text.isdigit():
        return int(text)
    try:
        return dt.datetime.fromisoformat(text)
    except ValueError:
        return text


if __name__ == "__main__":
    sys.exit(main())
