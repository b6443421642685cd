"""Statements that web applications send to a shop's database, to find those that are much slower than on PostgreSQL.

Each file of `topics/` holds shapes. A shape is a header and one or more statements, which end with `;` and a new line:

    -- name: by_email
    -- with: ["$email"]
    select id from customers where email = $1;

| Header | Meaning |
|---|---|
| `with` | The parameters, as JSON. The statement is prepared once and then executed. |
| `compare` | `count` if several answers are right, as with `LIMIT` and no order. |
| `setup`, `undo` | A statement to run before or after each run, untimed. A shape with `undo` commits. |

Any other shape that changes or locks rows is rolled back. `$name` stands for one of `shop.values`, so the shapes also
find rows in a small shop.
"""

from __future__ import annotations

import json
import re
from dataclasses import dataclass
from pathlib import Path

from benches.shapes import shop

TOPICS = Path(__file__).with_name("topics")


@dataclass(frozen=True)
class Shape:
    """One entry of a topic's file, with the values filled in."""

    name: str
    """The topic and the name in its file, such as `lookups.by_email`."""
    statements: tuple[str, ...]
    parameters: tuple[str | None, ...] | None = None
    """In PostgreSQL's text format. None if the statement is not prepared."""
    count_only: bool = False
    setup: tuple[str, ...] = ()
    undo: tuple[str, ...] = ()

    @property
    def writes(self) -> bool:
        """Whether it changes or locks rows."""
        return any(re.search(r"\b(insert|update|delete|share)\b", statement) for statement in self.statements)

    @property
    def rolled_back(self) -> bool:
        """Whether it must run in a transaction that is rolled back."""
        return self.writes and not self.undo


def is_ordered(statement: str) -> bool:
    """Return whether the statement itself has an ORDER BY, outside any brackets."""
    removed = 1
    while removed:
        statement, removed = re.subn(r"\([^()]*\)", "", statement)
    return "order by" in statement


def _parse(topic: str, block: str) -> Shape:
    name, _, rest = block.partition("\n")
    headers: dict[str, list[str]] = {"with": [], "compare": [], "setup": [], "undo": []}
    while header := re.match(r"-- (\w+): (.*)\n", rest):
        headers[header[1]].append(header[2])
        rest = rest[header.end() :]
    parameters = None
    if headers["with"]:
        parameters = tuple(None if value is None else str(value) for value in json.loads(headers["with"][0]))
    statements = tuple(rest.strip().removesuffix(";").split(";\n"))
    count_only = headers["compare"] == ["count"]
    return Shape(f"{topic}.{name}", statements, parameters, count_only, tuple(headers["setup"]), tuple(headers["undo"]))


def read(scale: float = 1.0) -> list[Shape]:
    """Return all shapes for a shop of this scale. Those that write come last, since they leave dead rows behind."""
    values = shop.values(scale)
    shapes = []
    for file in sorted(TOPICS.glob("*.sql")):
        text = re.sub(r"\$([a-z]\w*)", lambda name: str(values[name[1]]), file.read_text())
        shapes += [_parse(file.stem, block) for block in text.split("-- name: ")[1:]]
    return sorted(shapes, key=lambda shape: shape.writes)
