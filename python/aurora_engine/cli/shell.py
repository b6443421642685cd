"""The SQL shell behind ``aurora-engine sql``."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from aurora_engine._engine import SqlSession, split_sql
from aurora_engine._query.sql_results import format_table
from aurora_engine._util.encodings import Undecodable
from aurora_engine._util.text import printable, printable_lines
from aurora_engine.exceptions import AuroraError, SqlError

_FAILED, _INTERRUPTED = 1, 130
_HISTORY_LINES = 1000
_CONTEXT_CHARS = 60
_MAY_HOLD_PASSWORD = re.compile(r"\b(password|identified)\b", re.IGNORECASE)
_PROMPT_MARKS = {"idle": "", "open": "*", "failed": "!"}

_RELATIONS = """
    SELECT nspname AS schema, relname AS name,
        CASE relkind WHEN 'r' THEN 'table' WHEN 'v' THEN 'view' WHEN 'S' THEN 'sequence' ELSE 'index' END AS kind
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE strpos('{}', relkind) > 0 AND nspname NOT IN ('pg_catalog', 'information_schema') ORDER BY 1, 2"""
_LISTS = {
    "\\d": _RELATIONS.format("rvS"),
    "\\dt": _RELATIONS.format("r"),
    "\\dv": _RELATIONS.format("v"),
    "\\di": _RELATIONS.format("i"),
    "\\ds": _RELATIONS.format("S"),
    "\\dn": "SELECT nspname AS name FROM pg_namespace WHERE nspname !~ '^pg_|^information_schema$' ORDER BY 1",
    "\\l": "SELECT datname AS name FROM pg_database ORDER BY 1",
}
_COLUMNS = """
    SELECT attname AS "column", format_type(atttypid, atttypmod) AS type,
        CASE WHEN attnotnull THEN 'not null' ELSE '' END AS nullable,
        coalesce(pg_get_expr(adbin, adrelid), CASE WHEN attidentity = '' THEN '' ELSE 'identity' END) AS "default"
    FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
    WHERE attrelid = $1::regclass AND attnum > 0 ORDER BY attnum"""
_MEMBERS = """
    SELECT conname AS name, pg_get_constraintdef(oid, true) AS definition
    FROM pg_constraint WHERE conrelid = $1::regclass AND contype <> 'n'
    UNION ALL
    SELECT relname, pg_get_indexdef(oid, 0, true) FROM pg_index JOIN pg_class ON oid = indexrelid
    WHERE indrelid = $1::regclass AND oid NOT IN (SELECT conindid FROM pg_constraint WHERE contype IN ('p', 'u'))
    ORDER BY 1"""


class Shell:
    """Runs statements in a session and prints their results."""

    def __init__(self, session: SqlSession) -> None:
        self._session = session

    def run_script(self, lines: Iterable[str]) -> int:
        """Runs statements until one fails, and returns the exit status. The last one needs no semicolon."""
        try:
            if not all(self._run(statement) for statement in _statements(lines)):
                return _FAILED
        except KeyboardInterrupt:
            print("Canceled.", file=sys.stderr)
            return _INTERRUPTED
        except Undecodable as error:
            remedy = "pass the script's encoding, such as --encoding cp1252"
            print(f"ERROR: {error}; the script stopped before that line; {remedy}", file=sys.stderr)
            return _FAILED
        except UnicodeError as error:
            print(f"ERROR: the statement is not valid UTF-8: {error}", file=sys.stderr)
            return _FAILED
        self._warn_of_open_transaction()
        return 0

    def interact(self) -> int:
        """Reads statements from the terminal until its input ends. Ctrl-C cancels a statement or clears the input."""
        print("End a statement with a semicolon. \\d lists the tables. Type \\q or press Ctrl-D to quit.")
        pending = ""
        with _history() as forget_line:
            while True:
                try:
                    mark = _PROMPT_MARKS[self._session.transaction_status]
                    line = input(f"aurora{'-' if pending else '='}{mark}> ")
                    if line and _MAY_HOLD_PASSWORD.search(pending + line):
                        forget_line(line)
                    if not pending and line.strip().rstrip(";") in ("\\q", "quit", "exit"):
                        break
                    if not pending and _is_command(line):
                        self._run(line)
                        continue
                    statements, rest = split_sql(f"{pending}{line}\n")
                    pending = rest if rest.strip() else ""
                    for statement in statements:
                        self._run(statement)
                except KeyboardInterrupt:
                    pending = ""
                    print("\nCanceled.", file=sys.stderr)
                except UnicodeError as error:
                    pending = ""
                    print(f"ERROR: {error}", file=sys.stderr)
                except EOFError:
                    print()
                    break
        self._warn_of_open_transaction()
        return 0

    def _run(self, statement: str) -> bool:
        statement = statement.strip()
        if not _is_command(statement):
            return self._query(statement)
        match statement.rstrip(";").split(maxsplit=1):
            case [command] if command in _LISTS:
                return self._query(_LISTS[command])
            case ["\\d", name]:
                return self._query(_COLUMNS, [name]) and self._query(_MEMBERS, [name])
        print(f"ERROR: unknown command {printable(statement)}; use {', '.join(_LISTS)} or \\d NAME", file=sys.stderr)
        return False

    def _query(self, statement: str, parameters: list[str] | None = None) -> bool:
        try:
            result = self._session.sql(statement, parameters)
            rows, status = result.to_text(), result.status
        except AuroraError as error:
            print(_describe(error, statement), file=sys.stderr)
            return False
        if result.columns:
            print(format_table(result.columns, result.types, rows, len(rows), is_complete=True), flush=True)
        if status and (not result.columns or status.startswith(("INSERT", "UPDATE", "DELETE"))):
            print(printable(status), flush=True)
        return True

    def _warn_of_open_transaction(self) -> None:
        if self._session.transaction_status != "idle":
            print("WARNING: the open transaction was rolled back; end it with COMMIT to keep it", file=sys.stderr)


def _is_command(line: str) -> bool:
    return line.lstrip().startswith("\\")


def _statements(lines: Iterable[str]) -> Iterator[str]:
    pending: list[str] = []
    for line in lines:
        if _is_command(line) and not "".join(pending).strip():
            yield line
            continue
        pending.append(line)
        if ";" in line:
            statements, rest = split_sql("".join(pending))
            pending = [rest]
            yield from statements
    yield "".join(pending)


def _describe(error: AuroraError, statement: str) -> str:
    """The message, and the line of the statement with a mark under the fault."""
    message = printable_lines(f"ERROR {error.sqlstate}: {error}" if error.sqlstate else f"ERROR: {error}")
    if not isinstance(error, SqlError) or error.position is None:
        return message
    before = printable(statement[: error.position - 1].rpartition("\n")[2][-_CONTEXT_CHARS:].expandtabs(1))
    after = printable(statement[error.position - 1 :].partition("\n")[0][:_CONTEXT_CHARS].expandtabs(1).rstrip("\r"))
    return f"{message}\n  {before}{after}\n  {' ' * len(before)}^"


@contextmanager
def _history() -> Iterator[Callable[[str], None]]:
    """Enables line editing, and keeps the history in a file that only its owner can read.

    It yields a function that takes the line which was just entered out of the history.
    """
    try:
        import readline  # noqa: PLC0415 - the import changes how input() works
    except ImportError:
        yield lambda _: None
        return
    path = Path(os.environ.get("AURORA_SQL_HISTORY") or Path.home() / ".aurora_sql_history")
    with suppress(OSError):
        path.touch(mode=0o600)
        readline.read_history_file(path)
    readline.set_history_length(_HISTORY_LINES)

    def forget(line: str) -> None:
        if (count := readline.get_current_history_length()) and readline.get_history_item(count) == line:
            readline.remove_history_item(count - 1)

    try:
        yield forget
    finally:
        # readline replaces the file, which must not happen to /dev/null.
        if path.is_file():
            with suppress(OSError):
                readline.write_history_file(path)
