"""Restores the output of ``mysqldump`` or ``mariadb-dump``, and finds the position at which it was taken."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

from aurora_engine import _engine
from aurora_engine._util.arguments import invalid_option
from aurora_engine.exceptions import AuroraError

_OFFSET = re.compile(rb"(?:-- )?CHANGE (?:MASTER|REPLICATION SOURCE) TO \w+_FILE='([^']+)', \w+_POS=(\d+);")
_GTIDS = re.compile(rb"(?:/\* )?SET @@GLOBAL\.GTID_PURGED=(?:/\*!80000 '\+'\*/ )?'([^']*)'")
_FOR_REPLICA = re.compile(rb"SET (?:@@SESSION\.SQL_LOG_BIN|@MYSQLDUMP_TEMP_LOG_BIN|GLOBAL gtid_slave_pos)\b")
_LAST_LINE = b"-- Dump completed"
_SHOWN_CHARS = 200


def _statements(path: Path) -> Iterator[bytes]:
    """A dump ends each statement with its line, and escapes the line breaks in its strings."""
    lines: list[bytes] = []
    with path.open("rb") as file:
        for line in file:
            if lines or not line.startswith((b"--", b"\n", b"/*M!999999")) or _OFFSET.match(line):
                lines.append(line)
                if line.rstrip().endswith((b";", b";*/", b"; */")):
                    yield b"".join(lines)
                    lines.clear()
    if lines:
        yield b"".join(lines)


def position_of(path: Path) -> str:
    """The dump's GTID set, or else its file and offset. It refuses a dump that was cut short."""
    with path.open("rb") as file:
        file.seek(max(0, path.stat().st_size - 200))
        if _LAST_LINE not in file.read():
            raise invalid_option("dump", "a whole dump, which ends with '-- Dump completed'", repr(str(path)))
    offset = None
    for statement in _statements(path):
        if (found := _GTIDS.match(statement)) and found[1]:
            return "".join(found[1].decode(errors="replace").split())
        if found := _OFFSET.match(statement):
            offset = b":".join(found.groups()).decode(errors="replace")
    if offset is None:
        raise invalid_option("dump", "a dump made with --source-data or --master-data", "one without a position")
    return offset


def _text(statement: bytes) -> str:
    try:
        return statement.decode()
    except UnicodeDecodeError as error:
        raise invalid_option("dump", "a dump made with --hex-blob, in UTF-8", "other bytes") from error


def restore(cluster: _engine.Cluster, path: Path) -> None:
    """Runs the dump's statements, apart from those that set a MySQL replica up."""
    with cluster.sql_session(dialect="mysql") as session:
        for statement in _statements(path):
            if not any(pattern.match(statement) for pattern in (_OFFSET, _GTIDS, _FOR_REPLICA)):
                text = _text(statement)
                try:
                    session.sql(text)
                except AuroraError as error:
                    error.add_note(f"in the dump's statement: {text[:_SHOWN_CHARS]}")
                    raise
