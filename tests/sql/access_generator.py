"""Generates statements that keys and indexes can serve, on tables with every kind of index.

Each statement has exactly one correct answer: a LIMIT follows an order in which only equal rows tie.
"""

from collections.abc import Iterator

from tests.sql.generator import Chance, Statement

ROWS = 400
TEXTS = ["''", "'a'", "'A'", "'ab'", "'Ab'", "'abc'", "'abd'", "'a%'", "'a_c'", "'b'", "'ba'", "'€'", "'€a'", "'zz'"]
# The clocks of the session's time zone go back in the night of the last three values.
TIMES = ["'2020-01-01'", "'2020-06-01 12:00'", "'2020-10-25 00:30'", "'2020-10-25 02:30'", "'2020-10-25 03:00'"]
VALUES = {
    "id": ["1", "2", "3", "57", "58", "200", "399", "400"],
    "a": ["0", "1", "2", "3", "7"],
    "b": ["-2", "0", "1", "4", "5", "9"],
    "n": ["-1.50", "0.00", "1.00", "2.25"],
    "s": TEXTS,
    "e": ["'new'", "'busy'", "'done'"],
    "f": ["true", "false"],
    "ts": TIMES,
    "d": ["'2020-01-01'", "'2020-10-24'", "'2020-10-25'", "'2020-10-26'"],
}
NULLABLE = ["b", "n", "s", "e", "f", "ts"]
PATTERNS = ["'a%'", "'ab%'", "'ab_'", "'a\\\\%%'", "'a'", "''", "'%b'", "'€%'", "'A%c'", "'abcd%'"]

REGEXES = ["'^ab'", "'^ab?'", "'^ab*c'", "'^a|b'", "'^a.c'", "'^(ab)'", "'b'", "'^ab{0}$'"]


class PostgresStatements:
    setup = ("SET TimeZone = 'Europe/Berlin'", "CREATE TYPE state AS ENUM ('new', 'busy', 'done')")
    columns = (
        "id int, a int NOT NULL, b bigint, n numeric(6, 2), s text, e state, f bool, ts timestamp, d date NOT NULL"
    )
    indexes = (
        *("(a)", "(b)", "(b DESC)", "(a, b)", "(a, b DESC)", "(b, a)", "(a DESC, s)", "(s)", "(s DESC, a)", "(n)"),
        *(
            "(e)",
            "(e DESC, b)",
            "(a, e, b)",
            "(b, e, s)",
            "(f, a)",
            "(ts)",
            "(a, ts DESC)",
            "(d)",
            "(lower(s))",
            "(a, lower(s))",
        ),
        *("((a + b))", "(substr(s, 1, 2))", "(b) WHERE f", "(a) WHERE NOT f", "(s) WHERE b IS NULL"),
        *("(b) WHERE b IS NOT NULL", "(a, b) WHERE e = 'new'", "(s) WHERE a IN (1, 2)", "(n) WHERE b > 1"),
    )
    computed = (("lower(s)", "s"), ("a + b", "b"), ("substr(s, 1, 2)", "s"))
    directions = ("", "", " DESC", " DESC", " NULLS FIRST", " DESC NULLS LAST")
    same = "IS NOT DISTINCT FROM"
    matches = "~"
    values = VALUES
    patterns = tuple(pattern.replace("\\\\", "\\") for pattern in PATTERNS)
    odd_values = (
        *(
            ("a", "5000000000"),
            ("a", "1.5"),
            ("n", "1.005"),
            ("id", "-5000000000"),
            ("d", "timestamp '2020-10-25 12:00'"),
        ),
        *(("ts", f"timestamptz '2020-10-25 {time}+00'") for time in ("00:30", "01:00", "01:30", "02:00")),
        *(("d", f"timestamptz '2020-10-24 {time}+00'") for time in ("22:00", "23:00")),
    )

    def __init__(self, seed: int) -> None:
        self.chance = Chance(seed)

    def script(self, query_count: int) -> Iterator[Statement]:
        chance = self.chance
        yield from map(Statement, self.setup)
        for table in ("t", "u"):
            key = chance.choice(["id", "id", "a, id"])
            yield Statement(f"CREATE TABLE {table} ({self.columns}, PRIMARY KEY ({key}))")
            yield Statement(f"INSERT INTO {table} VALUES {', '.join(map(self.row, range(1, ROWS + 1)))}")
            for number, index in enumerate(chance.sample(self.indexes, 9)):
                yield Statement(f"CREATE INDEX {table}{number} ON {table} {index}")
        forms = [self.filtered, self.filtered, self.page, self.page, self.extremes, self.groups, self.distinct]
        forms += [self.union, self.join, self.view, self.exists, self.numbered, self.scalar]
        for _ in range(0, query_count, 10):
            has_changes = chance.percent(30)
            if has_changes:
                yield from (Statement("BEGIN"), Statement(self.change()))
            yield from (Statement(chance.choice(forms)(), is_query=True) for _ in range(9))
            yield from self.prepared()
            if has_changes:
                yield Statement("ROLLBACK")

    def value(self, column: str, null_percent: int = 4) -> str:
        return "NULL" if self.chance.percent(null_percent) else self.chance.choice(self.values[column])

    def row(self, number: int) -> str:
        values = [self.value(column, 15 * (column in NULLABLE)) for column in list(VALUES)[1:]]
        return f"({number}, {', '.join(values)})"

    def subject(self, table: str) -> tuple[str, str]:
        """An expression, and the column whose values it is compared with."""
        if self.chance.percent(15):
            sql, column = self.chance.choice(self.computed)
            return sql.replace("(s", f"({table}.s").replace("a + b", f"{table}.a + {table}.b"), column
        column = self.chance.choice(["a", "a", "b", "b", "s", *VALUES])
        return f"{table}.{column}", column

    def test(self, table: str) -> str:
        chance = self.chance
        subject, column = self.subject(table)
        first, second, third = (self.value(column) for _ in range(3))
        comparison = chance.choice(["=", "=", "<", "<=", ">", ">=", "<>"])
        odd_column, odd_value = chance.choice(self.odd_values)
        pair = chance.choice([("a", "b"), ("b", "a"), ("a", "id"), ("a", "s")])
        row = f"({table}.{pair[0]}, {table}.{pair[1]})"
        rows = [f"({self.value(pair[0])}, {self.value(pair[1])})" for _ in range(chance.choice([2, 12]))]
        tests = [
            *(f"{subject} = {first}", f"{subject} = {first}", f"{subject} {comparison} {first}"),
            *(f"{subject} IN ({first}, {second}, {third})", f"{subject} BETWEEN {first} AND {second}"),
            *(f"{subject} IS NULL", f"{subject} IS NOT NULL", f"{subject} {self.same} {first}"),
            *(f"NOT ({subject} {comparison} {first})", f"{table}.{odd_column} {comparison} {odd_value}"),
            f"{self.value('a')} IN ({table}.a, {table}.b)",
            *(f"{row} IN ({', '.join(rows)})", f"{row} {comparison} {rows[0]}"),
            chance.choice([f"{table}.f", f"NOT {table}.f", f"{table}.e = 'new'", f"{table}.b IS NULL", "1 = 0"]),
            "(" + " OR ".join(f"{subject} = {self.value(column)}" for _ in range(10)) + ")",
        ]
        if column == "s":
            tests += [f"{subject} LIKE {chance.choice(self.patterns)}"] * 6
            tests += [f"{subject} {self.matches} {chance.choice(REGEXES)}"] * 2
        return chance.choice(tests)

    def condition(self, table: str) -> str:
        forms = ["{}", "{}", "{} AND {}", "({} OR {})", "({} OR {})", "{} AND ({} OR {})", "({} AND {} OR {} OR {})"]
        forms.append("(({} OR {}) AND {} OR {})")
        forms += [
            "NOT ({} OR {})",
            "NOT ({} AND {})",
            "({} OR {}) IS TRUE",
            "({}) = false",
            "CASE WHEN {} THEN {} ELSE {} END",
        ]
        return self.chance.choice(forms).format(*(self.test(table) for _ in range(4)))

    def where(self, table: str, likelihood: int = 60) -> str:
        return f" WHERE {self.condition(table)}" * self.chance.percent(likelihood)

    def order(self, items: list[str]) -> str:
        chance, common = self.chance, self.chance.choice(self.directions)
        keys = [item + (common if chance.percent(80) else chance.choice(self.directions)) for item in items]
        limit = chance.choice(["", " LIMIT 1", " LIMIT 7", " LIMIT 50", " LIMIT 5 OFFSET 40"])
        return f" ORDER BY {', '.join(keys)}{limit}"

    def keys(self, table: str) -> list[str]:
        if self.chance.percent(30):
            return [f"{table}.{column}" for column in self.chance.choice(["ab", "ba", "as", "sa", "eb", "aeb", "bes"])]
        return list(dict.fromkeys(self.subject(table)[0] for _ in range(self.chance.randint(1, 2))))

    def filtered(self) -> str:
        items = self.chance.choice(["t.*", "t.id", "count(*)", "t.a, t.b"])
        return f"SELECT {items} FROM t{self.where('t', 100)}"

    def page(self) -> str:
        lock = " FOR UPDATE" * self.chance.percent(15)
        return f"SELECT t.id FROM t{self.where('t')}{self.order([*self.keys('t'), 't.id'])}{lock}"

    def extremes(self) -> str:
        columns = [key for key in self.keys("t") if key != "t.f"] or ["t.b"]
        calls = ", ".join(f"{self.chance.choice(['min', 'max'])}({column})" for column in columns)
        return f"SELECT {calls} FROM t{self.where('t')}"

    def groups(self) -> str:
        keys = self.keys("t")
        having = " HAVING count(*) > 8" * self.chance.percent(30)
        groups = f"FROM t{self.where('t', 40)} GROUP BY {', '.join(keys)}{having}"
        return f"SELECT {', '.join(keys)}, count(*), max(t.id) {groups}{self.order(keys)}"

    def distinct(self) -> str:
        keys = self.keys("t")
        return f"SELECT DISTINCT {', '.join(keys)} FROM t{self.where('t', 40)}{self.order(keys)}"

    def union(self) -> str:
        column = self.chance.choice(list(VALUES))
        first, second = (f"SELECT {column} AS c, id FROM {table}{self.where(table, 40)}" for table in ("t", "u"))
        return f"{first} UNION {self.chance.choice(['ALL ', 'ALL ', ''])}{second}{self.order(['c', 'id'])}"

    def link(self) -> str:
        links = ["u.id = t.id", "u.id = t.b", "u.b = t.id", "u.a = t.a AND u.b = t.b", "u.s = t.s AND u.a = t.id"]
        return self.chance.choice([*links, "(u.id = t.b OR u.b = t.id)", "u.id BETWEEN t.id AND t.id + t.a"])

    def join(self) -> str:
        chance = self.chance
        on = self.link() + f" AND {self.test('u')}" * chance.percent(30)
        source = f"t {chance.choice(['', '', 'LEFT '])}JOIN u ON {on}{self.where(chance.choice('ttu'))}"
        return f"SELECT t.id, u.id FROM {source}{self.order([*self.keys(chance.choice('tu')), 't.id', 'u.id'])}"

    def view(self) -> str:
        column = self.chance.choice(["a", "b", "id"])
        view = self.chance.choice([
            f"SELECT {column} AS k, count(*) AS v FROM u{self.where('u', 30)} GROUP BY {column}",
            f"SELECT DISTINCT {column} AS k, 1 AS v FROM u",
            f"SELECT {column} AS k, id AS v FROM u UNION ALL SELECT id, a FROM u",
        ])  # fmt: skip
        join = self.chance.choice(["JOIN", "LEFT JOIN"])
        return f"SELECT t.id, w.v FROM t {join} ({view}) w ON w.k = t.{self.chance.choice('ab')}{self.where('t', 100)}"

    def exists(self) -> str:
        def one() -> str:
            limit = " LIMIT 1" * self.chance.percent(30)
            negation = "NOT " * self.chance.percent(25)
            return f"{negation}EXISTS (SELECT 1 FROM u WHERE {self.link()} AND {self.test('u')}{limit})"

        condition = self.chance.choice([one(), f"{one()} OR {one()}", f"{self.test('t')} AND {one()}"])
        return f"SELECT t.id FROM t WHERE {condition}{self.order([*self.keys('t'), 't.id'])}"

    def numbered(self) -> str:
        keys = ", ".join(key + self.chance.choice(self.directions) for key in [*self.keys("t"), "t.id"])
        query = f"SELECT t.id, row_number() OVER ({{}}ORDER BY {keys}) AS r FROM t{self.where('t', 40)}"
        return self.chance.choice([
            f"{query.replace('{}', '', 1)} ORDER BY {keys} LIMIT 6 OFFSET 3",
            f"SELECT * FROM ({query.replace('{}', '', 1)}) w WHERE r BETWEEN 5 AND 9",
            f"{query.replace('{}', 'PARTITION BY t.a ', 1)} ORDER BY t.a, r LIMIT 90",
        ])  # fmt: skip

    def scalar(self) -> str:
        column, comparison = self.chance.choice(["id", "a", "b", "s"]), self.chance.choice(["=", ">", "<="])
        value = f"(SELECT {self.chance.choice(['min', 'max'])}({column}) FROM u{self.where('u')})"
        return f"SELECT t.id FROM t WHERE t.{column} {comparison} {value}{self.order([*self.keys('t'), 't.id'])}"

    def change(self) -> str:
        assignment = f"b = {self.value('b', 20)}, s = {self.value('s', 20)}, f = NOT f"
        return self.chance.choice(["DELETE FROM t", f"UPDATE t SET {assignment}"]) + self.where("t", 100)

    def prepared(self) -> Iterator[Statement]:
        """One plan must not serve values for which it is wrong."""
        column = self.chance.choice(["a", "b", "e", "f", "s"])
        ty = {"a": "int", "b": "bigint", "e": "unknown", "f": "bool", "s": "text"}[column]
        tests = [f"{column} = $1", f"({column} = $1 OR $1 IS NULL)", f"{column} > $1", f"{column} {self.same} $1"]
        tests.append(f"CASE WHEN $2 > 100 THEN true ELSE {column} = $1 END AND {column} >= $1")
        tests.append(f"{column} = coalesce($1, {column})")
        test = self.chance.choice(tests + ["s LIKE $1 || '%'"] * (column == "s"))
        order = f"ORDER BY {self.keys('t')[0]}, id LIMIT $2"
        yield Statement(f"PREPARE p ({ty}, int) AS SELECT id FROM t WHERE {test} AND {self.test('t')} {order}")
        for _ in range(4):
            yield Statement(f"EXECUTE p ({self.value(column, 20)}, {self.chance.choice([2, 500])})", is_query=True)
        yield Statement("DEALLOCATE p")
