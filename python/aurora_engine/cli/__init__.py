"""The command line. Each module adds the commands of one topic, and ``common`` and ``flags`` serve them all."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence
from typing import NoReturn

from aurora_engine._engine import __version__
from aurora_engine._util.text import for_commands, printable_lines
from aurora_engine.audit import acting_as
from aurora_engine.cli import (
    backup,
    certs,
    distributed,
    encryption,
    export,
    failover,
    load,
    regions,
    serve,
    sql,
    status,
    time_travel,
    wait_for_node,
)
from aurora_engine.cli.flags import in_flags
from aurora_engine.exceptions import AuroraError, OwnerUnavailable

__all__ = ["main"]

_NOT_DONE, _INTERRUPTED = 2, 130


class _Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        """The message may repeat an argument, such as a file's name from a wildcard."""
        super().error(printable_lines(message))


def build_parser() -> argparse.ArgumentParser:
    """The parser of all commands."""
    parser: argparse.ArgumentParser = _Parser(
        prog="aurora-engine",
        description="Serve, query and operate aurora-engine clusters.",
        epilog="Run 'aurora-engine COMMAND --help' for the options of a command, and examples.",
    )
    parser.add_argument("--version", action="version", version=f"aurora-engine {__version__}")
    commands = parser.add_subparsers(required=True, metavar="command")
    for topic in (
        serve,
        sql,
        load,
        export,
        status,
        failover,
        time_travel,
        backup,
        encryption,
        regions,
        distributed,
        certs,
        wait_for_node,
    ):
        topic.add_commands(commands)
    return parser


def main(arguments: Sequence[str] | None = None) -> int:
    """Runs a command. Returns 0 on success, 1 for corruption, a failed statement or check, and 2 if it cannot run."""
    options = build_parser().parse_args(arguments)
    try:
        with acting_as("admin", None, interface="command"):
            return int(options.run(options))
    except (AuroraError, OSError) as error:
        # The note of that error only repeats its remedy for callers in Python.
        notes = () if isinstance(error, OwnerUnavailable) else getattr(error, "__notes__", ())
        lines = [for_commands(in_flags(error, options.parser)), *notes]
        message = printable_lines("\n".join(lines))
        print(f"{type(error).__name__}: {message}", file=sys.stderr)
        return _NOT_DONE
    except KeyboardInterrupt:
        print("Canceled.", file=sys.stderr)
        return _INTERRUPTED
