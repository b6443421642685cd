"""Restores the output of ``mysqldump`` or ``mariadb-dump``, and finds the position at which it was taken."""

from __future__ import annotations

import codecs
import itertools
import logging
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from aurora_engine import _engine
from aurora_engine.exceptions import AuroraError, InvalidOption

_OFFSET = re.compile(rb"(?:-- )?CHANGE (?:MASTER|REPLICATION SOURCE) TO \w+_FILE='([^']+)', \w+_POS=(\d+);")
_GTIDS = re.compile(rb"(?:/\* )?SET @@GLOBAL\.GTID_PURGED=(?:/\*!80000 '\+'\*/ )?'([^']*)'")
_FOR_REPLICA = re.compile(rb"SET (?:@@SESSION\.SQL_LOG_BIN|@MYSQLDUMP_TEMP_LOG_BIN|GLOBAL gtid_slave_pos)\b")
# It keeps the seed of a replica from passing for a backup.
_ONLY_A_SEED = re.compile(rb"/\*!99999 aurora SIGNAL ")
_USE = re.compile(rb"USE `((?:[^`]|``)+)`;")
_CHARSET = re.compile(rb"/\*!\d+ SET character_set_client\s*= (\S+)")
_TRIGGER, _EVENT = b"/*!50003 CREATE*/", b"/*!50106 CREATE*/"
# The settings that a dump gives each stored program.
_PROGRAM_SETTING = b"/*!50003 SET "
# MariaDB and MySQL 5 have this mode by default. It concerns only GRANT, and MySQL 8 refuses it.
_REMOVED_MODE = re.compile(r"NO_AUTO_CREATE_USER,|,?NO_AUTO_CREATE_USER(?!,)")
# MySQL's latin1 is Windows-1252, with control characters in its five gaps.
_LATIN1 = {byte: bytes([byte]).decode("cp1252", "ignore") or chr(byte) for byte in range(0x80, 0xA0)}
_LAST_LINE = b"-- Dump completed"
_SYSTEM_DATABASES = {"mysql", "sys"}
_SHOWN_CHARS = 200
_FOREIGN_KEYS = """
    SELECT k.table_schema, k.table_name, k.constraint_name, k.referenced_table_schema, k.referenced_table_name,
        k.column_name, k.referenced_column_name, c.collation_name
    FROM information_schema.key_column_usage k
    JOIN information_schema.columns c
        ON (c.table_schema, c.table_name, c.column_name) = (k.table_schema, k.table_name, k.column_name)
    WHERE k.referenced_table_name IS NOT NULL
    ORDER BY 1, 2, 3
"""
_log = logging.getLogger("aurora_engine")


def _statements(path: Path) -> Iterator[tuple[int, bytes]]:
    """Yields each statement with the number of its first line.

    A dump ends each statement with its line, and escapes the line breaks in its strings.
    A stored program is written as it was typed, and ends with another delimiter.
    """
    lines: list[bytes] = []
    delimiter, first = b";", 1
    with path.open("rb") as file:
        for number, line in enumerate(itertools.chain([file.readline().removeprefix(codecs.BOM_UTF8)], file), 1):
            first = first if lines else number
            if not lines and line.startswith(b"DELIMITER "):
                delimiter = line.split()[-1]
            elif lines or not (line.isspace() or line.startswith((b"--", b"/*M!999999"))) or _OFFSET.match(line):
                lines.append(line)
                if line.rstrip().endswith((b";", b";*/", b"; */") if delimiter == b";" else delimiter):
                    statement = b"".join(lines)
                    yield first, statement if delimiter == b";" else statement.rstrip().removesuffix(delimiter)
                    lines.clear()
    if lines:
        yield first, b"".join(lines)


@dataclass(frozen=True, slots=True)
class Dump:
    """A file that can be restored and followed from."""

    path: Path
    position: str
    """Its GTID set, or else its file and offset."""
    databases: frozenset[str]


def read(path: Path) -> Dump:
    """Looks through a dump, and refuses one whose restore would fail or mislead."""
    with path.open("rb") as file:
        # Windows PowerShell writes this for `>`. It has then decoded the output in the console's code page.
        if file.read(2) in (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE):
            message = f"{path} was converted to UTF-16, which can alter its text; dump again with --result-file"
            raise _refusal(message, "a dump in UTF-8", "one in UTF-16")
        file.seek(max(0, path.stat().st_size - 200))
        if _LAST_LINE not in file.read():
            message = f"{path} is incomplete: it does not end with '-- Dump completed'; dump again, with comments"
            raise _refusal(message, "a whole dump, which ends with '-- Dump completed'", repr(str(path)))
    gtids, offset, databases = "", "", set()
    for line, statement in _statements(path):
        if found := _GTIDS.match(statement):
            gtids = "".join(found[1].decode(errors="replace").split())
        elif found := _OFFSET.match(statement):
            offset = b":".join(found.groups()).decode(errors="replace")
        elif found := _USE.match(statement):
            databases.add(_text(found[1], line).replace("``", "`"))
        elif statement.startswith(_EVENT):
            message = "the dump has events, which are not supported; dump again without --events"
            raise _refusal(message, "a dump without events", "one with some")
        elif statement.startswith(b"CREATE TABLE") and not databases:
            message = "the dump does not name its database; dump again with --databases"
            raise _refusal(message, "a dump made with --databases", "one that does not name its database")
    if not (gtids or offset):
        message = "the dump has no binary log position; dump again with --source-data or --master-data"
        raise _refusal(message, "a dump made with --source-data or --master-data", "one without a position")
    if databases & _SYSTEM_DATABASES:
        message = "the dump includes the system database mysql or sys; list only your own with --databases"
        raise _refusal(message, "a dump without the databases mysql and sys", "one with them")
    return Dump(path, gtids or offset, frozenset(databases))


def _refusal(message: str, expected: str, got: str) -> InvalidOption:
    return InvalidOption(message, option="dump", expected=expected, got=got)


def _text(statement: bytes, line: int) -> str:
    try:
        return statement.decode()
    except UnicodeDecodeError as error:
        line += statement.count(b"\n", 0, error.start)
        message = f"line {line} of the dump is not valid UTF-8; dump again in UTF-8, with --hex-blob"
        raise _refusal(message, "a dump made with --hex-blob, in UTF-8", "other bytes") from error


def restore(cluster: _engine.Cluster, dump: Dump) -> list[str]:
    """Runs the dump's statements, apart from those that set a MySQL replica up. It replaces no table.

    Returns the statements for ``create_triggers``, so that rows can still be corrected without firing one.
    """
    triggers, charset = [], b""
    with cluster.sql_session(dialect="mysql") as session:
        in_use = session.sql("SELECT DISTINCT table_schema FROM information_schema.tables").to_list()
        if taken := sorted(dump.databases.intersection(name for (name,) in in_use)):
            message = f"the database {taken[0]!r} has tables already; drop it, or restore the dump into a new cluster"
            raise InvalidOption(message, option="dump", expected="databases without tables", got=taken[0])
        for line, statement in _statements(dump.path):
            if any(pattern.match(statement) for pattern in (_OFFSET, _GTIDS, _FOR_REPLICA, _ONLY_A_SEED)):
                continue
            charset = found[1] if (found := _CHARSET.match(statement)) else charset
            text = statement.decode("latin1").translate(_LATIN1) if charset == b"latin1" else _text(statement, line)
            if statement.startswith(_PROGRAM_SETTING):
                text = _REMOVED_MODE.sub("", text)
            if statement.startswith((_TRIGGER, _PROGRAM_SETTING, b"USE ")):
                triggers.append(text)
            if not statement.startswith(_TRIGGER):
                _run(session, text)
        warn_of_references(session)
    return triggers


def create_triggers(cluster: _engine.Cluster, statements: list[str]) -> None:
    """Ends a ``restore``."""
    with cluster.sql_session(dialect="mysql") as session:
        for text in statements:
            _run(session, text)


def _run(session: _engine.SqlSession, text: str) -> None:
    try:
        session.sql(text)
    except AuroraError as error:
        error.add_note(f"in the dump's statement: {text[:_SHOWN_CHARS]}")
        error.add_note("the statements before it were restored; start again in a new cluster")
        raise


def quoted(*parts: str) -> str:
    """A name as MySQL reads it."""
    return ".".join("`" + part.replace("`", "``") + "`" for part in parts)


def warn_of_references(session: _engine.SqlSession) -> None:
    """Logs each of the ``inexact_references``."""
    for fault in inexact_references(session):
        _log.warning("%s; make them equal", fault)


def inexact_references(session: _engine.SqlSession) -> Iterator[str]:
    """Describes each foreign key with a row that only its collation joins to its parent.

    The replica compares foreign keys as its source does, but on columns from before feature level 14 the writes after
    a promotion compare text exactly.
    """
    present = set(session.sql("SELECT table_schema, table_name FROM information_schema.tables").to_list())
    keys = itertools.groupby(session.sql(_FOREIGN_KEYS).to_list(), lambda row: row[:5])
    for (database, table, key, *parent), rows in keys:
        joined, differing, legacy = [], [], []
        for *_, column, referred, collation in rows:
            own, other = quoted("c", column), quoted("p", referred)
            pads = collation and "_0900_" not in collation
            joined.append(f"RTRIM({own}) = RTRIM({other})" if pads else f"{own} = {other}")
            if collation:
                differing.append(f"BINARY {own} <> BINARY {other}")
                legacy += [f"AURORA_LEGACY_COLLATION({name})" for name in (own, other)]
        if not differing or tuple(parent) not in present:
            continue
        condition = f"({' OR '.join(legacy)}) AND ({' OR '.join(differing)})"
        tables = f"{quoted(database, table)} c JOIN {quoted(*parent)} p ON {' AND '.join(joined)}"
        if session.sql(f"SELECT 1 FROM {tables} WHERE {condition} LIMIT 1").to_list():
            yield (
                f"a row of {database + '.' + table!r} spells its foreign key {key!r} differently from its parent, "
                "but after a promotion foreign keys are checked exactly"
            )
