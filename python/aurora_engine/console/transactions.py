"""Follows the transactions of a script, to tell which of its statements have lasted."""

from __future__ import annotations

import re
from typing import Literal

Outcome = Literal["committed", "rolled back", "unknown"]

_TOKEN = re.compile(r'--[^\n]*|/\*.*?\*/|"(?:[^"]|"")*"|[\w$]+', re.DOTALL)


class Transactions:
    """It is told of each statement in turn."""

    def __init__(self) -> None:
        self.outcomes: list[Outcome] = []
        """For each statement that has succeeded. They are final after ``close``."""
        self._begun: int | None = None
        """The position of the open transaction's first statement."""
        self._savepoints: list[tuple[str, int]] = []
        """Each with the position of the statement after it."""

    def note(self, statement: str, status: str | None, *, is_open: bool) -> None:
        """Notes a statement that has succeeded, its command tag, and whether a transaction is open after it."""
        position = len(self.outcomes)
        if status == "SAVEPOINT":
            self._savepoints.append((_words(statement)[-1], position + 1))
        elif status == "RELEASE":
            del self._savepoints[self._savepoint(statement) :]
        elif status == "ROLLBACK" and "to" in _words(statement):
            del self._savepoints[self._savepoint(statement) + 1 :]
            self._mark(self._savepoints[-1][1] if self._savepoints else self._begun, "rolled back")
        elif status in ("COMMIT", "ROLLBACK") or not is_open:
            self._mark(self._begun if status == "ROLLBACK" else None, "rolled back")
            # With AND CHAIN, the next transaction is open already.
            self._begun, self._savepoints = position + 1 if is_open else None, []
        elif self._begun is None:
            self._begun = position
        self.outcomes.append("committed")

    def fail(self, statement: str, *, is_lost: bool) -> None:
        """Notes the statement that has failed. A commit whose connection was lost may have taken effect."""
        if is_lost and _words(statement)[:1] in (["commit"], ["end"]):
            self._mark(self._begun, "unknown")
            self._begun = None

    def close(self) -> bool:
        """Notes the end of the connection, and returns whether a transaction has ended without being asked to."""
        self._mark(self._begun, "rolled back")
        return self._begun is not None

    def _mark(self, start: int | None, outcome: Outcome) -> None:
        for position in range(len(self.outcomes) if start is None else start, len(self.outcomes)):
            if self.outcomes[position] == "committed":
                self.outcomes[position] = outcome

    def _savepoint(self, statement: str) -> int:
        """Returns the place of the latest savepoint with the name that ends the statement."""
        name = _words(statement)[-1]
        return max((place for place, (known, _) in enumerate(self._savepoints) if known == name), default=0)


def _words(statement: str) -> list[str]:
    tokens = (token for token in _TOKEN.findall(statement) if not token.startswith(("--", "/*")))
    return [token[1:-1] if token.startswith('"') else token.lower() for token in tokens]
