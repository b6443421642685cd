"""The command ``sql``."""

from __future__ import annotations

import argparse
import io
import sys

from aurora_engine._util.encodings import is_encoding, text_lines
from aurora_engine._util.urls import is_url
from aurora_engine.cli.common import (
    Commands,
    add_audit_log,
    add_command,
    add_directory,
    add_memory,
    attach_audit_log,
    encryption_key,
    is_directory,
    join_or_open,
    opener,
    was_shared,
)
from aurora_engine.cli.shell import Shell


def add_commands(commands: Commands) -> None:
    """Adds ``sql``."""
    command = add_command(
        commands, "sql", _sql, "run SQL statements, interactively or from standard input",
        "data/shop", "data/shop -c 'SELECT count(*) FROM orders'", "data/shop --create < schema.sql",
    )  # fmt: skip
    add = command.add_argument
    add_directory(command)
    add("-c", "--command", dest="commands", action="append", metavar="SQL", help="run this and exit; may be repeated")
    add("-d", "--database", metavar="NAME", help="the SQL database within the cluster (default: aurora)")
    add("--encoding", type=_encoding, help="of a script that is not UTF-8 and has no byte order mark, such as cp1252")
    add("--create", action="store_true", help="create the cluster if there is none")
    add("--shared", action="store_true", help="open a closed cluster in shared mode, so that others can join")
    add("--read-only", action="store_true", help="open the cluster read-only, even while another process has it open")
    add_memory(command)
    add_audit_log(command)


def _encoding(name: str) -> str:
    if not is_encoding(name):
        raise argparse.ArgumentTypeError(f"expected the name of a text encoding, such as cp1252, got {name!r}")
    return name


def _sql(options: argparse.Namespace) -> int:
    if not (options.create or is_url(options.directory) or is_directory(options.directory)):
        raise NotADirectoryError(f"{options.directory} is not a directory; pass --create to create a cluster")
    how = {"create": options.create, "shared": options.shared, "memory_bytes": options.memory_bytes}
    if options.read_only:
        cluster = opener(options)(options.directory, read_only=True, **how)
    else:
        # A prompt that was opened while a service is down must not keep that service from starting.
        if not options.commands and sys.stdin.isatty() and was_shared(options.directory):
            how["shared"] = True
        cluster = join_or_open(options.directory, encryption_key(options), **how)
    with cluster as db, db.sql_session(database=options.database) as session:
        attach_audit_log(options, db)
        # A result that the locale cannot show must not stop a script whose statement has committed.
        if isinstance(sys.stdout, io.TextIOWrapper):
            sys.stdout.reconfigure(errors="backslashreplace")
        shell = Shell(session)
        if options.commands:
            return shell.run_script(f"{command}\n;" for command in options.commands)
        if sys.stdin.isatty():
            return shell.interact()
        return shell.run_script(text_lines(sys.stdin.buffer, options.encoding))
