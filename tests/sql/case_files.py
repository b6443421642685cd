"""Reads and writes the files in ``cases/``: SQL statements, each followed by what PostgreSQL answered.

    -- A comment. Comments and blank lines stand between statements.
    INSERT INTO pets VALUES (1, 'Rex'), (2, NULL);
    = INSERT 0 2
    SELECT id, name
      FROM pets ORDER BY id;
    : id integer | name text
    | 1 | Rex
    | 2 | NULL
    @ ["0"]
    SELECT id / $1 FROM pets;
    ! 22012

A statement ends with the first line that ends in a semicolon outside of ``$$``. The lines of its answer start with a
marker:

    :   the name and type of each column
    |   a row, in PostgreSQL's text output
    =   the command tag, left out if it is SELECT with the number of rows
    !   the SQLSTATE of an error

Where the manual lists a difference, the engine's answer follows that of PostgreSQL, with ``~`` before each line. A
comment gives the reason. Recording keeps those lines, and they must differ from PostgreSQL's.

``NULL`` is a null. A value is written as a JSON string if it would otherwise be ambiguous or invisible.

``@`` gives the parameters of the next statement as a JSON array of scalars. PostgreSQL receives them as text of unknown
type, so the statement must determine their types.

Rows are compared in order if the statement has ORDER BY outside of all parentheses, and that order must be total.
Otherwise they are compared as a multiset. Each file runs in one session of a fresh database, with the time zone UTC and
the collation "C". No answer may depend on the clock.

To add a case, write the statement without an answer and run ``make record-sql``.
"""

import json
import re
import textwrap
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import aurora_engine as au

CASES = Path(__file__).parent / "cases"
LINES_SHOWN_MAX = 6

# The lines of an answer, as a case file holds them.
Answer = list[str]
Parameters = Sequence[str | int | float | bool | None]

_ANSWER_LINE = re.compile(r"(~ )?[:|=!]( |$)")
_TOKEN = re.compile(
    r"""
    --[^\n]* | /\*.*?\*/                                              # comments
    | e'(?:\\.|[^'\\])*' | '[^']*' | "[^"]*" | (\$[a-z_]*\$).*?\1     # quoted text
    | order\s+by\b | \w+ | [()]
    """,
    re.DOTALL | re.IGNORECASE | re.VERBOSE,
)


@dataclass
class Case:
    line: int
    statement: str
    parameters: Parameters | None = None
    answer: Answer = field(default_factory=list)
    # The engine's answer, if it is known to differ.
    own_answer: Answer = field(default_factory=list)

    @property
    def expected(self) -> Answer:
        assert self.own_answer != self.answer, f"line {self.line}: the answer with ~ does not differ; remove it"
        return self.own_answer or self.answer

    def lines(self) -> list[str]:
        return [f"{self.statement};", *self.answer, *(f"~ {line}" for line in self.own_answer)]


@dataclass
class CaseFile:
    path: Path
    # The strings are the lines between cases, kept so that recording preserves them.
    parts: list[str | Case]

    @property
    def cases(self) -> list[Case]:
        return [part for part in self.parts if isinstance(part, Case)]

    def write(self) -> None:
        lines = []
        for part in self.parts:
            lines += part.lines() if isinstance(part, Case) else [part]
        self.path.write_text("".join(f"{line}\n" for line in lines), encoding="utf-8")


def paths(under: Path = CASES) -> list[Path]:
    return sorted(under.rglob("*.sql")) if under.is_dir() else [under]


def _has_open_body(text: str) -> bool:
    return "$$" in re.sub(r"(\$\w*\$).*?\1", "", text, flags=re.DOTALL)


def read(path: Path) -> CaseFile:
    parts: list[str | Case] = []
    unfinished: list[str] = []
    parameters = None
    for number, line in enumerate(path.read_text(encoding="utf-8").rstrip("\n").split("\n"), start=1):
        if not unfinished and _ANSWER_LINE.match(line):
            if not parts or not isinstance(parts[-1], Case):
                raise ValueError(f"{path}:{number}: an answer must follow its statement directly")
            (parts[-1].own_answer if line[0] == "~" else parts[-1].answer).append(line.removeprefix("~ "))
        elif not unfinished and line.startswith("@ "):
            parameters = json.loads(line[2:])
            parts.append(line)
        elif not unfinished and (not line.strip() or line.startswith("--")):
            parts.append(line)
        elif line.rstrip().endswith(";") and not _has_open_body("\n".join([*unfinished, line])):
            parts.append(Case(number - len(unfinished), "\n".join([*unfinished, line.rstrip()[:-1]]), parameters))
            unfinished, parameters = [], None
        else:
            unfinished.append(line)
    if unfinished:
        raise ValueError(f"{path}: the last statement has no semicolon")
    return CaseFile(path, parts)


def format_result(
    columns: Sequence[str], types: Sequence[str], rows: Sequence[Iterable[str | None]], status: str
) -> Answer:
    lines = []
    if columns:
        lines.append(": " + " | ".join(f"{_format_value(n)} {t}" for n, t in zip(columns, types, strict=True)))
        lines += ["| " + " | ".join(map(_format_value, row)) for row in rows]
    if not columns or status != f"SELECT {len(rows)}":
        lines.append(f"= {status}".rstrip())
    return lines


def format_error(sqlstate: str | None) -> Answer:
    return [f"! {sqlstate}"]


def _format_value(value: str | None) -> str:
    if value is None:
        return "NULL"
    is_plain = value not in ("", "NULL") and value == value.strip() and value.isprintable()
    return value if is_plain and "|" not in value and value[0] != '"' else json.dumps(value, ensure_ascii=False)


def is_error(answer: Answer) -> bool:
    return bool(answer) and answer[0].startswith("!")


def ask_engine(session, statement: str, parameters: Parameters | None = None) -> tuple[Answer, str]:
    """Returns the engine's answer, and the message if that is an error."""
    try:
        result = session.sql(statement, parameters)
        rows = result.to_text()
        return format_result(result.columns, result.types, rows, result.status), ""
    except au.AuroraError as error:
        return format_error(getattr(error, "sqlstate", None)), str(error)


def is_ordered(statement: str) -> bool:
    """Whether the statement has ORDER BY outside of all parentheses."""
    depth = 0
    for token in _TOKEN.finditer(statement):
        depth += (token[0] == "(") - (token[0] == ")")
        if depth == 0 and token[0].lower().split() == ["order", "by"]:
            return True
    return False


def difference(statement: str, expected: Answer, got: Answer, message: str = "") -> str | None:
    """Describes how two answers differ, without the lines that they share. Returns None if they agree."""
    if expected == got:
        return None
    missing = list((Counter(expected) - Counter(got)).elements())
    surplus = list((Counter(got) - Counter(expected)).elements())
    if not missing and not surplus:
        if not is_ordered(statement):
            return None
        first = next(index for index, line in enumerate(expected) if line != got[index])
        missing, surplus, message = expected[first:], got[first:], f"the order differs from row {first} on"
    lines = [*_excerpt("expected", missing), *_excerpt("got", surplus)]
    return "\n".join([*lines, f"  {'':8} {message}"] if message else lines)


def _excerpt(label: str, lines: list[str]) -> list[str]:
    shown = lines[:LINES_SHOWN_MAX] or ["(no other lines)"]
    if len(lines) > len(shown):
        shown.append(f"({len(lines) - len(shown)} more)")
    return [f"  {'' if index else label:8} {line}" for index, line in enumerate(shown)]


def record(path: Path, ask: Callable[[Case], tuple[Answer, str]]) -> None:
    """Replaces the answers in a file with those of a reference, which also gives the message of an error."""
    file = read(path)
    changed_count = 0
    for case in file.cases:
        answer, message = ask(case)
        if difference(case.statement, case.answer, answer) is None:
            continue
        case.answer = answer
        changed_count += 1
        # A typing mistake would otherwise become a test of the error that it causes.
        if message:
            print(f"  {answer[0]} {message}: {' '.join(case.statement.split())[:80]}")
    if changed_count:
        file.write()
    print(f"{path}: {len(file.cases)} statements, {changed_count} answers changed")


def check(path: Path, ask: Callable[[Case], tuple[Answer, str]]) -> str | None:
    """Describes all answers that differ from those in a file. Returns None if there is none."""
    cases = read(path).cases
    assert all(case.answer for case in cases), f"{path} has statements without an answer; record them"
    reports = []
    for case in cases:
        try:
            got, message = ask(case)
        except Exception as error:  # noqa: BLE001 - reported together with the file's other differences
            got, message = [f"! {type(error).__name__}"], str(error)
        if found := difference(case.statement, case.expected, got, message):
            reports.append(
                f"{path.name}:{case.line}: {textwrap.shorten(case.statement, 300, placeholder=' ...')}\n{found}"
            )
    return "\n".join([f"{len(reports)} of {len(cases)} answers differ", *reports]) if reports else None
