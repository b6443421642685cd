"""Keys on text that ignores case, and on prefixes, change no answer."""

import contextlib
from collections.abc import Iterator

import pytest

import aurora_engine as au
from tests.mysql import answers, servers
from tests.mysql.test_generated import asking
from tests.sql import access_generator
from tests.sql.generator import Statement
from tests.sql.language import test_generated
from tests.support import count

COLLATIONS = ["0900_ai_ci", "unicode_520_ci", "0900_bin", "general_ci", "bin", "0900_as_cs"]
# Equal texts of different lengths, and scripts in which two characters share a weight.
TEXTS = [
    "'a '",
    "'a  b'",
    "'a\\t'",
    "'ß'",
    "'ss'",
    "'ssa'",
    "'ßa'",
    "'aßc'",
    "'assc'",
    "'á'",
    "'เก'",
    "'aเก'",
    "'aเกา'",
    "'й'",
    "'иa'",
    "'王a'",
]


class MySqlStatements(access_generator.PostgresStatements):
    setup = ()
    columns = (
        "id int, a int NOT NULL, b bigint, n decimal(6, 2), s varchar(300) COLLATE {}, "
        "e enum('new', 'busy', 'done'), f bool, ts datetime, d date NOT NULL"
    )
    indexes = (
        *("(a)", "(b DESC)", "(a, b)", "(b, a)", "(s)", "(a, s DESC)", "(s(1))", "(s(2))", "(s(2), a)", "(a, s(2))"),
        *("(s(3) DESC)", "(n)", "(e)", "(f, a)", "(ts)", "(d)", "((a + b))"),
    )
    computed = (("a + b", "b"),)
    directions = ("", " DESC")
    same = "<=>"
    matches = "REGEXP"
    values = access_generator.VALUES | {"s": access_generator.TEXTS + TEXTS}
    patterns = (*access_generator.PATTERNS, "'ss%'", "'ß%'", "'á%'", "'เ%'", "'aเ%'", "'aเก%'", "'и%'", "'王%'")
    odd_values = (("a", "5000000000"), ("a", "1.5"), ("a", "'2'"), ("d", "'2020-10-25 12:00'"))

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.columns = self.columns.format(f"utf8mb4_{COLLATIONS[seed % len(COLLATIONS)]}")

    def keys(self, table: str) -> list[str]:
        """Only a page is ordered by text, because a group may show any of its equal texts."""
        return [key for key in super().keys(table) if not key.endswith(".s")] or [f"{table}.a"]

    def page(self) -> str:
        return f"SELECT t.id FROM t{self.where('t')}{self.order([self.subject('t')[0], 't.id'])}"

    def union(self) -> str:
        return f"SELECT id FROM t WHERE s = {self.value('s')} UNION ALL SELECT id FROM u WHERE s = {self.value('s')}"

    def prepared(self) -> Iterator[Statement]:
        test = self.chance.choice(["s = ?", "s LIKE concat(?, '%')", "s IN (?, 'ab')"])
        yield Statement(f'PREPARE p FROM "SELECT id FROM t WHERE {test}"')
        for _ in range(4):
            yield Statement(f"SET @v = {self.value('s')}")
            yield Statement("EXECUTE p USING @v", is_query=True)


@pytest.mark.parametrize("seed", range(int(count(quick=3, full=30))))
def test_access_paths_change_no_answer(seed):
    with contextlib.ExitStack() as stack:
        engines = {}
        for mode in ("off", "on", "force"):
            server = stack.enter_context(servers.serving(stack.enter_context(au.open(memory=True))))
            connection = stack.enter_context(answers.fresh_session(server))
            connection.query(f"SET aurora_access_paths = '{mode}'")
            engines[f"access paths {mode}"] = asking(connection)
        test_generated.compare(engines, MySqlStatements(seed).script(60), [])
