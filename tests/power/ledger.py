"""The writers' transactions, and their check.

A writer numbers its transactions. Each adds an entry, deletes an old one and stores its own number in a counter. The
counters therefore say exactly which entries must exist.
"""

import hashlib
from typing import Any

from tests.power.scenarios import Scenario
from tests.power.task import WRITER, Facts, Lost

_ENTRIES_KEPT = 60


def run(connection: Any, *statements: str) -> list[tuple[Any, ...]]:
    """Commits the statements as one transaction, and returns the rows of the last."""
    cursor = connection.cursor()
    for statement in statements:
        cursor.execute(statement)
    rows = [tuple(row) for row in cursor.fetchall()] if cursor.description else []
    connection.commit()
    return rows


def create(connection: Any, scenario: Scenario) -> None:
    run(
        connection,
        "CREATE TABLE IF NOT EXISTS counters (writer int PRIMARY KEY, number int)",
        "CREATE TABLE IF NOT EXISTS entries (writer int, number int, body text, PRIMARY KEY (writer, number))",
        "CREATE INDEX IF NOT EXISTS entries_by_number ON entries (number)",
        *(f"INSERT INTO counters VALUES ({writer}, 0) ON CONFLICT DO NOTHING" for writer in range(scenario.writers)),
    )


def commit(connection: Any, scenario: Scenario, writer: int, number: int) -> None:
    run(
        connection,
        f"INSERT INTO entries VALUES ({writer}, {number}, '{_body(scenario, writer, number)}')",
        f"DELETE FROM entries WHERE writer = {writer} AND number = {number - _ENTRIES_KEPT}",
        f"UPDATE counters SET number = {number} WHERE writer = {writer}",
    )


def counters(connection: Any) -> dict[int, int]:
    return dict(run(connection, "SELECT writer, number FROM counters"))


def acknowledged(scenario: Scenario, facts: Facts) -> list[int]:
    """The number of each writer's last acknowledged commit."""
    return [facts.get(f"{WRITER}{writer}", 0) for writer in range(scenario.writers)]


def check(connection: Any, scenario: Scenario, promised: list[int], place: str) -> None:
    """Fails unless each writer's transactions are there, each whole, and at least up to the promised one."""
    found = counters(connection)
    for writer, number in enumerate(promised):
        if found.get(writer, -1) < number:
            raise Lost(f"{place} has the commits of writer {writer} up to {found.get(writer)}, instead of {number}")
    expected = [
        (writer, number, _body(scenario, writer, number))
        for writer, last in sorted(found.items())
        for number in range(1, last + 1)[-_ENTRIES_KEPT:]
    ]
    entries = run(connection, "SELECT writer, number, body FROM entries ORDER BY writer, number")
    wrong = sorted({entry[:2] for entry in set(entries) ^ set(expected)})
    assert entries == expected, f"in {place}, these entries contradict the counters {found}: {wrong[:10]}"


def _body(scenario: Scenario, writer: int, number: int) -> str:
    """Text that compresses badly. The long ones span sectors, pages, and more than one direct write."""
    lengths = {97: 600_000, 19: 70_000, 4: 3000} if scenario.has_long_rows else {}
    length = next((length for every, length in lengths.items() if number % every == 0), 40)
    return hashlib.shake_128(f"{writer} {number}".encode()).hexdigest(length // 2)
