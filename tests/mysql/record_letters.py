"""Records what ``UPPER`` and ``LOWER`` give in MySQL's collations: ``python -m tests.mysql.record_letters``.

``rust/sql/datum/src/mysql/letters.rs`` describes the file. Indexes store the results, so only add tables.
"""

import json
import textwrap
from collections.abc import Iterator
from pathlib import Path

from tests.mysql import answers, servers

PATH = Path(__file__).parents[2] / "rust/sql/datum/src/mysql/letters.txt"
COLLATIONS = {
    "latin1": "latin1_swedish_ci",
    "general": "utf8mb4_general_ci",
    "520": "utf8mb4_unicode_520_ci",
    "0900": "utf8mb4_0900_ai_ci",
}
# No later character has a case.
CHARACTERS = [chr(code) for code in range(0x80, 0x1F000) if not 0xD800 <= code < 0xE000]


def changes(cursor, function: str, collation: str) -> list[tuple[int, int]]:
    """The characters beyond ASCII that a function changes, each with the distance to its result."""
    text = f"CONVERT(c USING {collation.split('_', maxsplit=1)[0]}) COLLATE {collation}"
    # MySQL drops a letter that grows, unless the text has bytes to spare.
    cursor.execute(
        f"SELECT c, LEFT({function}(CONCAT({text}, '  ')), 1)"
        " FROM JSON_TABLE(%s, '$[*]' COLUMNS (c varchar(1) CHARSET utf8mb4 PATH '$')) t"
        f" WHERE HEX(CONVERT({text} USING utf8mb4)) = HEX(c)",
        [json.dumps(CHARACTERS)],
    )
    return [(ord(given), ord(result) - ord(given)) for given, result in cursor.fetchall() if given != result]


def runs(changed: list[tuple[int, int]]) -> Iterator[str]:
    found: list[list[int]] = []
    for code, distance in changed:
        if found and found[-1][3] == distance:
            first, last, step, _ = found[-1]
            if code - last == step or (first == last and code - last == 2):
                found[-1][1:3] = code, code - last
                continue
        found.append([code, code, 1, distance])
    return (",".join(f"{number:X}" for number in run) for run in found)


def main() -> None:
    lines = []
    with servers.running_mysql() as server, answers.fresh_session(server) as connection:
        for name, collation in COLLATIONS.items():
            for function in ("upper", "lower"):
                lines.append(f"[{function} {name}]")
                lines += textwrap.wrap(
                    " ".join(runs(changes(connection.cursor(), function, collation))), 120, break_on_hyphens=False
                )
    PATH.write_text("\n".join(lines) + "\n")


if __name__ == "__main__":
    main()
