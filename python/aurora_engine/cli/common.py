"""What the commands share: their arguments, how they open a cluster, and how they print."""

from __future__ import annotations

import argparse
import datetime as dt
import json
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import TypeAlias

from aurora_engine import audit
from aurora_engine._util.arguments import cluster_path
from aurora_engine._util.paths import file_path, location
from aurora_engine._util.process_kind import opening_as
from aurora_engine._util.progress import time_progress
from aurora_engine._util.text import printable_lines
from aurora_engine._util.urls import TLS_VARIABLE, is_url
from aurora_engine.api import Cluster
from aurora_engine.api.open import open as open_cluster
from aurora_engine.backup import read_encryption_key
from aurora_engine.exceptions import AlreadyOpen, InvalidOption, OutsideWindow

Commands: TypeAlias = "argparse._SubParsersAction[argparse.ArgumentParser]"  # noqa: SLF001 - it has no public name
POINT = "an LSN, a time with a UTC offset (2026-01-31T12:00:00+00:00), or a snapshot name"
"""The help for a point in time."""
PLACE = f"directory or URL (for a URL, set {TLS_VARIABLE} to the directory of its certificates)"
"""The help for a cluster in a command that has no ``--tls``."""
_MEMBERS_FILE = "members"


def add_command(
    commands: Commands, name: str, run: Callable[[argparse.Namespace], int], summary: str, *examples: str
) -> argparse.ArgumentParser:
    """Adds a command. Each example is the arguments after its name."""
    command = commands.add_parser(
        name,
        help=summary,
        description=f"{summary[0].upper()}{summary[1:]}.",
        epilog="\n  ".join(["examples:", *(f"aurora-engine {name} {example}" for example in examples)]),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    command.set_defaults(run=run, parser=command)
    return command


def add_directory(command: argparse.ArgumentParser, text: str = f"the cluster's {PLACE}") -> None:
    """Adds the arguments that name the cluster and its key."""
    command.add_argument("directory", type=location, help=text)
    add_encryption_key(command)


def add_encryption_key(command: argparse.ArgumentParser) -> None:
    """Adds ``--encryption-key-file``."""
    text = "a file that contains the 32-byte key of an encrypted cluster"
    command.add_argument("--encryption-key-file", metavar="FILE", help=text)


def encryption_key(options: argparse.Namespace) -> bytes | None:
    """Reads the key that ``--encryption-key-file`` names."""
    return read_encryption_key(options.encryption_key_file)


def opener(options: argparse.Namespace) -> Callable[..., Cluster]:
    """Returns ``aurora_engine.open`` with the command's encryption key."""
    return partial(open_cluster, encryption_key=encryption_key(options))


def is_directory(place: str) -> bool:
    """Whether a command's cluster is a directory that exists. Raises for a URL, so that no message repeats it."""
    cluster_path(place)
    return Path(place).is_dir()


def add_tls(command: argparse.ArgumentParser) -> None:
    """Adds ``--tls``."""
    text = f"the certificates of a distributed cluster (default: the variable {TLS_VARIABLE})"
    command.add_argument("--tls", metavar="DIR", help=text)


def add_memory(command: argparse._ActionsContainer) -> None:
    """Adds ``--memory-bytes`` to a command, or to a group of its arguments."""
    text = "the memory budget of an instance (default: from the available memory)"
    command.add_argument("--memory-bytes", type=int, metavar="N", help=text)


def add_audit_log(command: argparse._ActionsContainer, what: str = "what this command does") -> None:
    """Adds ``--audit-log`` to a command, or to a group of its arguments."""
    command.add_argument("--audit-log", metavar="FILE", help=f"append {what} to this file, as JSON lines")


def add_server_records(command: argparse._ActionsContainer) -> None:
    """Adds the options of a server's audit log and statement statistics."""
    add_audit_log(command, "logins, refused statements, and changes of the schema and the cluster")
    text = "do not count statements for pg_stat_statements"
    command.add_argument("--no-statement-stats", dest="statement_stats", action="store_false", help=text)


def add_log_level(command: argparse.ArgumentParser) -> None:
    """Adds ``--log-level`` and ``--log-file``."""
    levels = ["debug", "info", "warning", "error"]
    command.add_argument("--log-level", choices=levels, default="info", help="what to log (default: info)")
    command.add_argument("--log-file", metavar="FILE", help="log to this file, and reopen it on SIGHUP")


def add_output(command: argparse.ArgumentParser, *, progress: bool = False) -> None:
    """Adds ``--json``, and ``--quiet`` for a command that has a progress bar."""
    command.add_argument("--json", action="store_true", help="print the result as JSON")
    if progress:
        command.add_argument("--quiet", action="store_true", help="do not show a progress bar")


def shows_progress(options: argparse.Namespace) -> bool | None:
    """Returns false if the flags forbid a progress bar, and ``None`` if a terminal gets one."""
    return False if options.quiet or options.json else None


@contextmanager
def operating(options: argparse.Namespace, title: str) -> Iterator[Cluster]:
    """Opens or joins the command's cluster, and shows the time until it is closed again."""
    with (
        time_progress(title, shown=shows_progress(options)),
        join_or_open(options.directory, encryption_key(options)) as db,
    ):
        attach_audit_log(options, db)
        yield db


def attach_audit_log(options: argparse.Namespace, db: Cluster) -> None:
    """Gives a cluster the file of ``--audit-log``, if the command was given one."""
    if (path := getattr(options, "audit_log", None)) is not None:
        audit.attach(db, path)


def join_or_open(
    directory: str, key: bytes | None, *, create: bool = False, shared: bool = False, memory_bytes: int | None = None
) -> Cluster:
    """Opens a closed cluster for this process alone, and joins one that others share."""
    # An exclusive open during a failover would keep the instances of a distributed cluster out.
    if not shared and not is_url(directory):
        try:
            return open_cluster(directory, create=create, memory_bytes=memory_bytes, encryption_key=key)
        except AlreadyOpen:
            # A cluster that was never shared has nobody to wait for.
            if not was_shared(directory):
                raise
    with opening_as("interactive"):
        return open_cluster(directory, create=create, shared=True, memory_bytes=memory_bytes, encryption_key=key)


def was_shared(directory: str) -> bool:
    """Whether a cluster's directory has ever been opened in shared mode."""
    return Path(directory, _MEMBERS_FILE).exists()


def point(
    text: str | None, snapshots: Callable[[], Iterable[str]], has_lsn: Callable[[int], bool]
) -> int | dt.datetime | str | None:
    """Parses a point in time as SQL does. Digits that name both a snapshot and an available LSN need a prefix."""
    if text is None:
        return None
    kind, _, rest = text.partition(":")
    found: int | dt.datetime | str
    if kind == "snapshot" and rest:
        found = rest
    elif kind == "lsn" and rest.isdecimal():
        found = int(rest)
    else:
        try:
            found = int(text) if text.isdecimal() else dt.datetime.fromisoformat(text)
        except ValueError:
            return text
    if text in snapshots():
        if text.isdecimal() and has_lsn(int(text)):
            message = f"{text} is both an LSN and the name of a snapshot; write lsn:{text} or snapshot:{text}"
            raise InvalidOption(message, option="at", expected="a prefix", got=text)
        return text
    if isinstance(found, dt.datetime) and found.tzinfo is None:
        message = f"the time {text} has no UTC offset; add one, as in {found.isoformat()}+00:00"
        raise InvalidOption(message, option="at", expected="a time with an offset", got=text)
    return found


def point_in(db: Cluster, text: str | None) -> int | dt.datetime | str | None:
    """Parses a point in the time of an open cluster."""
    return point(text, lambda: [one.name for one in db.snapshots()], partial(has_lsn, db))


def has_lsn(db: Cluster, lsn: int) -> bool:
    """Whether an LSN is a point that a cluster can go back to."""
    try:
        db._find(lsn)  # noqa: SLF001 - made for this
    except (OutsideWindow, InvalidOption):
        return False
    return True


def read_key(path: str | None) -> bytes | None:
    """Reads the encryption key of a backup."""
    return file_path(path).read_bytes() if path else None


def show(options: argparse.Namespace, result: object, text: str) -> None:
    """Prints a result as JSON or as text. In JSON, a time is in ISO 8601 and a duration is in seconds."""
    print(json.dumps(result, indent=2, default=_plain) if options.json else printable_lines(text), flush=True)


def _plain(value: object) -> object:
    if isinstance(value, dt.timedelta):
        return value.total_seconds()
    return value.isoformat() if isinstance(value, dt.datetime) else str(value)
