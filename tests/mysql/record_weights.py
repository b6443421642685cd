"""Records the weights of MySQL's collations from ``WEIGHT_STRING``: ``python -m tests.mysql.record_weights``.

``rust/storage/scan/src/collation/weights.rs`` describes the file. Indexes store these weights, so only add tables.
"""

from collections.abc import Iterator
from pathlib import Path

from tests.mysql import answers, servers

PATH = Path(__file__).parents[2] / "rust/storage/scan/src/collation/weights.txt"
LATIN1 = ["bin", "swedish_ci", "general_ci", "general_cs", "german1_ci", "danish_ci", "spanish_ci"]
# In these languages no two characters sort as one letter.
LANGUAGES = "icelandic latvian romanian slovenian polish estonian spanish swedish turkish persian hungarian german2"
# Elsewhere no character is assigned, so two samples give the weights of a block of 0x8000.
NEXT_CODE = "IF(i < 0x30000 OR i BETWEEN 0xE0000 AND 0xE0200 OR i % 0x8000 = 0, i + 1, (i | 0x7FFF) + 1)"

Weights = dict[int, list[int] | None]


def numbers(data: bytes, width: int) -> list[int]:
    return [int.from_bytes(data[at : at + width], "big") for at in range(0, len(data), width)]


def unicode_weights(cursor, collation: str, base: str | None = None) -> Weights:
    """With a ``base``, only the weights that differ from it."""
    own, other = (f"WEIGHT_STRING(c COLLATE utf8mb4_{name})" for name in (collation, base))
    cursor.execute(f"SELECT i, {own} FROM codes" + (f" WHERE i < 0x10000 AND {own} <> {other}" if base else ""))
    return {code: numbers(data, 2) for code, data in cursor.fetchall()}


def with_gaps(weights: Weights, filler: list[int] | None) -> Weights:
    return {code + 1: filler for code in [-1, *weights]} | weights


def level(weights: list[int], number: int) -> list[int]:
    ends = [-1, *(at for at, weight in enumerate(weights) if weight == 0), len(weights)]
    return weights[ends[number] + 1 : ends[number + 1]]


def tables(cursor) -> Iterator[tuple[str, Weights]]:
    cursor.execute("SET cte_max_recursion_depth = 1000000")
    cursor.execute(
        "CREATE TEMPORARY TABLE codes (i int PRIMARY KEY, c varchar(1)) CHARSET utf8mb4"
        f" WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT {NEXT_CODE} FROM n WHERE i <= 0x108000)"
        " SELECT i, CONVERT(CHAR(i USING utf32) USING utf8mb4) c FROM n WHERE i NOT BETWEEN 0xD800 AND 0xDFFF"
    )
    for name in ["general", "unicode", "unicode_520"]:
        yield name, unicode_weights(cursor, f"{name}_ci")
    all_levels = unicode_weights(cursor, "0900_as_cs")
    for number, name in enumerate(["0900", "0900_accents", "0900_case"]):
        yield name, {code: level(weights, number) for code, weights in all_levels.items()}
    for name in LATIN1:
        char = "CHAR(i USING latin1)"
        cursor.execute(f"SELECT {char}, WEIGHT_STRING({char} COLLATE latin1_{name}) FROM codes WHERE i < 256")
        yield f"latin1_{name}", with_gaps({ord(char): numbers(data, 1) for char, data in cursor.fetchall()}, [0x100])
    for name in LANGUAGES.split():
        yield name, with_gaps(unicode_weights(cursor, f"{name}_ci", "unicode_ci"), None)


def runs(weights: Weights) -> Iterator[str]:
    found = []
    for code, own in sorted(weights.items()):
        first, sign, start = found[-1] if found else (0, "^", None)
        if own is None:
            found.append((code, "^", []))
        elif sign in "=?" and own == start:
            found[-1] = (first, "=", start)
        elif sign in "+?" and start and own == [*start[:-1], start[-1] + code - first]:
            found[-1] = (first, "+", start)
        else:
            found.append((code, "?", own))
    return (f"{code:X}{sign.replace('?', '=')}{'.'.join(f'{w:X}' for w in own)}" for code, sign, own in found)


def record(cursor) -> None:
    with PATH.open("w") as file:
        for name, weights in tables(cursor):
            words = list(runs(weights))
            print(f"[{name}]", *(" ".join(words[at : at + 12]) for at in range(0, len(words), 12)), sep="\n", file=file)


if __name__ == "__main__":
    with servers.running_mysql() as server, answers.fresh_session(server) as connection:
        record(connection.cursor())
