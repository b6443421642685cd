"""The generator of ``tests/sql`` in MySQL's dialect, with its conversions and its collation.

Texts that differ only in case are equal, and a group may keep any of them. So answers are compared in lower case.
"""

import re
from collections.abc import Iterator

from tests.sql import generator
from tests.sql.generator import VALUES, Chance, Column, Expression, Query, Scope, Statement, Table, listed, names

TYPES = {"float8": "double", "text": "varchar(20)", "timestamp": "datetime(1)", "uuid": "char(32)"}
CASTS = {"numeric": "DECIMAL(8, 2)", "float": "DOUBLE", "date": "DATE", "timestamp": "DATETIME(1)"}
FORMS = {
    "int": [
        *("({int} + {int})", "({int} - {int})", "({int} * 3)", "({int} DIV 2)", "({int} % 3)", "(0 - {int})"),
        *("abs({int})", "length({text})", "datediff({date}, {date})", "month({date})", "({bool} + 1)"),
        *("locate('B', {text})", "if({int}, {int}, 2)", "strcmp({text}, {char})"),
    ],
    "numeric": [
        *("({numeric} + {numeric})", "({numeric} - {int})", "({numeric} * 2)", "round({numeric} * {numeric}, 2)"),
        *("round({numeric} / 3, 2)", "abs({numeric})", "round({int} / 7, 2)"),
    ],
    "float": ["({float} + {float})", "({float} - {float})", "({float} + {int} % 100)", "abs({float})"],
    "text": ["concat({text}, {text})", "upper({text})", "substr({text}, 2)", "concat({int})", "trim({char})"],
    "date": ["({date} + INTERVAL 1 DAY)", "date({timestamp})", "last_day({date})"],
    "timestamp": ["({timestamp} + INTERVAL 12 HOUR)", "({timestamp} - INTERVAL 1 MONTH)"],
}
ODD_VALUES = {
    "int": ["1.5", "2.0", "-0.5", "40000", "-5000000000", "1e20", "2.5e0", "'3'", "'2.5'"],
    "numeric": ["1", "1.255", "0.005", "1e9", "'1.25'"],
    "float": ["1", "0.3"],
    "text": ["'abcdefg'", "'AB'", "'á'"],
    "char": ["'b'", "'abcd'"],
    "date": ["timestamp '2020-02-29 12:00:00'", "'2020-2-29'", "20200229"],
    "timestamp": ["date '2020-02-29'"],
}


def script(seed: int, query_count: int) -> Iterator[Statement]:
    """Creates and fills tables, then alternates between a few queries and a change."""
    chance = Chance(seed)
    tables = [generator.create_table(chance, name)[0] for name in ("small0", "small1", "small2", "large")]
    for table in tables:
        yield from map(Statement, create(chance, table))
    queries = Queries(chance, tables[:-1], tables[-1])
    changes = Changes(chance, queries)
    for first in range(0, query_count, 5):
        table = chance.choice(tables)
        yield Statement(changes.statement(table))
        yield Statement(f"SELECT * FROM {table.name}", is_query=True)
        for _ in range(min(5, query_count - first)):
            yield Statement(queries.statement(), is_query=True)


def create(chance: Chance, table: Table) -> list[str]:
    parts = [f"{of.name} {TYPES.get(of.type, of.type)}{'' if of.is_nullable else ' NOT NULL'}" for of in table.columns]
    keys = [("PRIMARY KEY", table.key), ("UNIQUE", table.unique), *(("KEY", index) for index in table.indexes)]
    parts += [f"{word} ({names(columns)})" for word, columns in keys if columns]
    rows = [chance.row(table) for _ in range(generator.LARGE_ROWS if table.name == "large" else 12)]
    if table.name == "large":
        rows = [re.sub(r"^\([^,]*", f"({number}", row) for number, row in enumerate(rows)]
    return [f"CREATE TABLE {table.name} ({', '.join(parts)})", f"INSERT IGNORE {table.name} VALUES {', '.join(rows)}"]


class Queries(generator.Queries):
    forms = FORMS
    directions = ["", "", " DESC"]  # noqa: RUF012 - it is never changed

    def literal(self, kind: str) -> str:
        value = self.chance.choice(VALUES[kind])
        return f"CAST({value} AS {CASTS[kind]})" if kind in CASTS else f"({value})"

    def constant_to_compare(self, kind: str) -> str:
        if self.chance.percent(3):
            return "NULL"
        return self.chance.choice(ODD_VALUES[kind] if kind in ODD_VALUES and self.chance.percent(20) else VALUES[kind])

    def of_kind(self, kind: str, scope: Scope, depth: int = 1) -> str:
        """MySQL's NULLIF makes a text of a date."""
        sql = super().of_kind(kind, scope, depth)
        return f"CAST({sql} AS {CASTS[kind]})" if kind in ("date", "timestamp") and sql.startswith("nullif") else sql

    def test_of(self, subject: Expression, scope: Scope) -> str:
        test = super().test_of(subject, scope).removeprefix(subject.sql).replace("ILIKE", "LIKE")
        if test.startswith(" IS DISTINCT FROM"):
            return f"NOT {subject.sql} <=>{test.removeprefix(' IS DISTINCT FROM')}"
        return subject.sql + test.replace("IS NOT DISTINCT FROM", "<=>")

    def aggregate(self, scope: Scope, kind: str, *, window: str = "") -> Expression:
        chance = self.chance
        value, number = self.of_kind(kind, scope, chance.choice([0, 0, 1])), self.of_kind("int", scope, 0)
        distinct = "DISTINCT " if not window and chance.percent(20) else ""
        forms = {
            "int": ["count(*)@", f"count({distinct}{self.any(scope, 1).sql})@", f"CAST(sum({value})@ AS SIGNED)"],
            "numeric": [f"sum({distinct}{value})@", f"round(avg({distinct}{number})@, 2)"],
            "float": [f"sum({distinct}{value})@"],
        }.get(kind, [])
        return Expression(chance.choice([*forms, f"min({value})@", f"max({value})@"]).replace("@", window), kind)

    def frame(self, unit: str, has_offsets: bool) -> str:
        return super().frame("RANGE", has_offsets=False) if unit == "GROUPS" else super().frame(unit, has_offsets)

    def window_function(self, scope: Scope, key: Scope) -> Expression:
        """MySQL's ranks are unsigned, so a difference of two could be an error."""
        function = super().window_function(scope, key)
        # MySQL takes a number there for a position.
        sql = re.sub(r"PARTITION BY \(-?\d+\) ", "", function.sql)
        return Expression(f"CAST({sql} AS SIGNED)" if function.kind == "int" else sql, function.kind)

    def limit(self) -> str:
        return self.chance.choice(["", " LIMIT 1", " LIMIT 3", " LIMIT 10", " LIMIT 2, 4"])

    def join(self, left_scope: Scope, right: str, right_scope: Scope) -> str:
        has_several_tables = len({column.sql.split(".")[0] for column in right_scope}) > 1
        sql = super().join(left_scope, f"({right})" if has_several_tables else right, right_scope)
        return sql.replace("FULL JOIN", "LEFT JOIN").replace("IS NOT DISTINCT FROM", "<=>")

    def correlated(self, outer: Scope, kinds: list[str], *, is_scalar: bool = False) -> Query:
        """MySQL takes no LIMIT in the subquery of IN."""
        query = super().correlated(outer, kinds, is_scalar=is_scalar)
        return query if is_scalar else Query(re.sub(r" LIMIT [\d, ]+$", "", query.sql), kinds)

    def distinct_on(self) -> Query:
        source, scope = self.joins()
        return self.select(self.chance.some(scope, 3), source + self.where(scope), "DISTINCT ")

    def grouped(self, table: Table | None = None) -> Query:
        chance = self.chance
        source, scope = self.scan(table) if table else self.joins()
        source += self.where(scope)
        keys = chance.some(scope, 2) if chance.percent(70) else []
        if keys:
            source += f" GROUP BY {listed(keys)}"
        aggregates = [self.aggregate(scope, chance.choice(scope).kind) for _ in range(chance.randint(1, 3))]
        if chance.percent(20):
            source += f" HAVING {self.test_of(self.aggregate(scope, 'int'), [])}"
        return self.select(keys + aggregates, source)

    def set_operation(self) -> Query:
        query = super().set_operation()
        return Query(re.sub(r"(INTERSECT|EXCEPT) ALL", r"\1", query.sql), query.kinds)

    def with_cte(self) -> Query:
        """MySQL 8.4.2 fails with error 1030 when it joins the result of an EXCEPT with itself."""
        query = super().with_cte()
        return Query(re.sub("INTERSECT|EXCEPT", "UNION", query.sql), query.kinds)


class Changes(generator.Changes):
    def statement(self, table: Table) -> str:
        self.queries.begin_statement(0)
        forms = [self.insert, self.update, self.update, self.delete]
        return self.chance.choice([*forms, self.upsert, self.replace] if table.key else forms)(table)

    def returning(self, table: Table) -> str:
        return ""

    def value(self, column: Column, scope: Scope) -> str:
        """A change of case alone may or may not count, depending on which equal text an expression has kept."""
        sql = super().value(column, scope)
        return f"lower({sql})" if column.kind in ("text", "char") else sql

    def insert(self, table: Table) -> str:
        rows = ", ".join(self.chance.row(table) for _ in range(self.chance.randint(1, 3)))
        return f"INSERT {'IGNORE ' * self.chance.percent(60)}INTO {table.name} VALUES {rows}"

    def replace(self, table: Table) -> str:
        return f"REPLACE INTO {table.name} VALUES {self.chance.row(table)}"

    def upsert(self, table: Table) -> str:
        assignments = self.assignments(table, table.scope(table.name) + table.scope("new"))
        return f"INSERT INTO {table.name} VALUES {self.chance.row(table)} AS new ON DUPLICATE KEY UPDATE {assignments}"

    def delete(self, table: Table) -> str:
        condition = self.queries.condition(table.scope(table.name))
        return f"DELETE FROM {table.name} WHERE {condition} AND id % 3 = {self.chance.randrange(3)}"
