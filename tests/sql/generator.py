"""Generates tables, queries and changes from a seed. Each statement has exactly one correct answer.

What could differ between two correct engines is avoided by construction:

- Floats are multiples of 1/4 and are only added and subtracted, so every sum is exact and no zero is negative.
- Numerics have two decimal places, so equal values have the same text, whichever of them a group keeps.
- LIMIT, DISTINCT ON, ordered aggregates and ROWS frames have an order in which only equal rows tie.
- Only ASCII letters have a case, because upper() and lower() of other letters depend on the server's locale.
- No expression can fail: values stay small, and divisors are not zero.
- The only error is a duplicate key, and it does not depend on the order in which rows are changed.
"""

import itertools
import random
from collections.abc import Iterator
from dataclasses import dataclass

SMALL_ROWS_MAX = 14
# Enough for several pages. Only statements that read no other table use the large one.
LARGE_ROWS = 600
# Bounds the work for a statement, in which joins and correlated subqueries multiply.
SCANS_MAX = 4

# Types of one kind can be compared and combined. The first is the type of the kind's literals.
TYPES = {
    "int": ["integer", "smallint", "bigint"],
    "numeric": ["numeric(8, 2)"],
    "float": ["float8"],
    "text": ["text", "varchar(5)"],
    "char": ["char(3)"],
    "bool": ["boolean"],
    "date": ["date"],
    "timestamp": ["timestamp"],
    "uuid": ["uuid"],
}
# Few values, so that joins match and groups have several rows.
VALUES = {
    "int": ["-3", "-1", "0", "1", "2", "3", "4", "5", "7", "12"],
    "numeric": ["-2.50", "0.00", "0.01", "1.00", "1.25", "2.00", "3.00", "99.99"],
    "float": ["'-1.5'", "'0'", "'0.25'", "'1'", "'2'", "'2.75'", "'100'"],
    "text": ["''", "'a'", "'A'", "'a '", "'ab'", "'abc'", "'b'", "'b%'", "'€'", "'zz'"],
    "char": ["''", "'a'", "'ab'", "'abc'", "'B'"],
    "bool": ["true", "false"],
    "date": ["'1969-12-31'", "'2000-01-01'", "'2020-02-28'", "'2020-02-29'", "'2020-03-01'"],
    "timestamp": ["'1969-12-31 23:59:59.5'", "'2000-01-01'", "'2020-02-29'", "'2020-02-29 12:30'"],
    "uuid": [f"'{digit * 32}'" for digit in "078f"],
}
# Constants for comparisons that a column of the kind cannot hold, or that have another type.
ODD_VALUES = {
    "int": ["1.5", "2.0", "-0.5", "40000", "-5000000000", "1e20", "2.5::float8", "'3'"],
    "numeric": ["1", "1.255", "0.005", "1e9", "-1e9", "1.25::float8"],
    "float": ["1", "0.3", "'NaN'", "'-Infinity'"],
    "text": ["'abcdefg'", "'aa'"],
    "char": ["'a    '", "'abcd'"],
    "date": ["timestamp '2020-02-29 12:00'", "timestamp '2020-02-29'"],
    "timestamp": ["date '2020-02-29'", "timestamptz '2020-02-29 13:30+01'"],
}
# Each {kind} stands for an expression of that kind.
FORMS = {
    "int": [
        *("({int} + {int})", "({int} - {int})", "({int} * 3)", "({int} / 2)", "({int} % 3)", "(- {int})", "abs({int})"),
        *("({int} / nullif({int}, 0))", "length({text})", "({date} - {date})", "extract(month FROM {date})::int"),
    ],
    "numeric": [
        *("({numeric} + {numeric})", "({numeric} - {int})", "({numeric} * 2)", "round({numeric} * {numeric}, 2)"),
        *("round({numeric} / 3, 2)", "abs({numeric})"),
    ],
    "float": ["({float} + {float})", "({float} - {float})", "({float} + {int} % 100)", "abs({float})"],
    "text": [
        "({text} || {text})",
        "upper({text})",
        "lower({text})",
        "substr({text}, 2)",
        "{int}::text",
        "{char}::text",
    ],
    "date": ["({date} + 1)", "{timestamp}::date"],
    "timestamp": ["({timestamp} + interval '12 hours')", "date_trunc('month', {timestamp})", "{date}::timestamp"],
}
# Brings a value into the range of every column of its kind.
STORED_FORMS = {"int": "{} % 20", "numeric": "{} % 100", "text": "left({}, 5)"}
# Repeated entries are chosen more often.
KINDS = ["int", "int", "int", "int", "text", "text", "numeric", *TYPES]
COMPARISONS = ["=", "=", "<", "<=", ">", ">=", "<>"]
DIRECTIONS = ["", "", "", " DESC", " DESC", " NULLS FIRST", " DESC NULLS LAST"]


@dataclass(frozen=True)
class Expression:
    sql: str
    kind: str


@dataclass(frozen=True)
class Column:
    name: str
    kind: str
    type: str
    is_nullable: bool


@dataclass
class Table:
    name: str
    columns: list[Column]
    key: list[Column]
    unique: list[Column]
    indexes: list[list[Column]]

    def scope(self, alias: str, columns: list[Column] | None = None) -> list[Expression]:
        chosen = self.columns if columns is None else columns
        return [Expression(f"{alias}.{column.name}", column.kind) for column in chosen]


@dataclass(frozen=True)
class Query:
    """A query whose columns are named c0, c1 and so on."""

    sql: str
    kinds: list[str]

    def scope(self, alias: str) -> list[Expression]:
        return [Expression(f"{alias}.c{index}", kind) for index, kind in enumerate(self.kinds)]


@dataclass(frozen=True)
class Statement:
    sql: str
    is_query: bool = False


# The columns that an expression may use.
Scope = list[Expression]


def script(seed: int, query_count: int) -> Iterator[Statement]:
    """Creates and fills tables, then alternates between a few queries and a change."""
    chance = Chance(seed)
    tables = []
    for name in ("small0", "small1", "small2", "large"):
        table, statements = create_table(chance, name)
        tables.append(table)
        yield from map(Statement, statements)
    if chance.percent(50):
        yield Statement("ANALYZE")
    queries = Queries(chance, tables[:-1], tables[-1])
    changes = Changes(chance, queries)
    for first in range(0, query_count, 5):
        in_transaction = chance.percent(25)
        if in_transaction:
            yield Statement("BEGIN")
        if first:
            table = chance.choice(tables)
            yield Statement(changes.statement(table))
            yield Statement(f"SELECT * FROM {table.name}", is_query=True)
        for _ in range(min(5, query_count - first)):
            yield Statement(queries.statement(), is_query=True)
        if in_transaction:
            yield Statement(chance.choice(["COMMIT", "ROLLBACK"]))


class Chance(random.Random):
    def percent(self, likelihood: int) -> bool:
        return self.randrange(100) < likelihood

    def some(self, items: list, count_max: int) -> list:
        """At least one of the items, in random order."""
        return self.sample(items, self.randint(1, min(count_max, len(items))))

    def stored_value(self, column: Column) -> str:
        if column.is_nullable and self.percent(20):
            return "NULL"
        return "5000000000" if column.type == "bigint" and self.percent(5) else self.choice(VALUES[column.kind])

    def row(self, table: Table) -> str:
        return f"({', '.join(map(self.stored_value, table.columns))})"


def names(columns: list[Column]) -> str:
    return ", ".join(column.name for column in columns)


def listed(expressions: list[Expression]) -> str:
    return ", ".join(expression.sql for expression in expressions)


def create_table(chance: Chance, name: str) -> tuple[Table, list[str]]:
    """Returns a table, and the statements that create and fill it."""
    is_large = name == "large"
    key_size = chance.choice([1, 2] if is_large else [0, 1, 1, 1, 2])
    columns = [Column("id", "int", chance.choice(["integer", "bigint"]), is_nullable=key_size == 0)]
    for index, kind in enumerate(["int", "text", *chance.choices(KINDS, k=chance.randint(1, 4))]):
        columns.append(Column(f"{kind[0]}{index}", kind, chance.choice(TYPES[kind]), chance.percent(75)))
    key = columns[:key_size]
    if key_size == 2:
        place = chance.randrange(1, len(columns))
        columns[place] = Column(columns[place].name, columns[place].kind, columns[place].type, is_nullable=False)
        key = chance.sample([columns[0], columns[place]], 2)
    unique = chance.sample(columns[1:], 2) if not is_large and chance.percent(30) else []
    table = Table(name, columns, key, unique, [chance.some(columns, 2) for _ in range(chance.randint(0, 3))])

    parts = [f"{column.name} {column.type}{'' if column.is_nullable else ' NOT NULL'}" for column in columns]
    parts += [f"{word} ({names(part)})" for word, part in (("PRIMARY KEY", key), ("UNIQUE", unique)) if part]
    later = [
        f"CREATE INDEX ON {name} ({', '.join(column.name + chance.choice(['', '', ' DESC']) for column in index)})"
        for index in table.indexes
    ]
    if is_large:
        later.append(fill_large_table(chance, table))
    elif chance.percent(95):
        rows = ", ".join(chance.row(table) for _ in range(chance.randint(SMALL_ROWS_MAX // 2, SMALL_ROWS_MAX)))
        later.append(f"INSERT INTO {name} VALUES {rows} ON CONFLICT DO NOTHING")
    # Some indexes are built from existing rows, and others are maintained by the insert.
    chance.shuffle(later)
    return table, [f"CREATE TABLE {name} ({', '.join(parts)})", *later]


def fill_large_table(chance: Chance, table: Table) -> str:
    items = ["n"]
    for column in table.columns[1:]:
        cycle = [chance.stored_value(column) for _ in range(chance.randint(5, 13))]
        run = chance.choice([1, 1, 3, 100])
        items.append(f"(ARRAY[{', '.join(cycle)}]::{column.type}[])[1 + n / {run} % {len(cycle)}]")
    return f"INSERT INTO {table.name} SELECT {', '.join(items)} FROM generate_series(1, {LARGE_ROWS}) n"


class Expressions:
    """Expressions without subqueries."""

    forms = FORMS
    directions = DIRECTIONS

    def __init__(self, chance: Chance) -> None:
        self.chance = chance

    def literal(self, kind: str) -> str:
        value = "NULL" if self.chance.percent(5) else self.chance.choice(VALUES[kind])
        if value.startswith("-"):
            return f"({value})"
        return f"{value}::{TYPES[kind][0]}" if value.startswith(("'", "NULL")) else value

    def constant_to_compare(self, kind: str) -> str:
        if self.chance.percent(3):
            return "NULL"
        return self.chance.choice(ODD_VALUES[kind] if kind in ODD_VALUES and self.chance.percent(20) else VALUES[kind])

    def any(self, scope: Scope, depth: int = 2) -> Expression:
        column = self.chance.choice(scope)
        return column if self.chance.percent(60) else Expression(self.of_kind(column.kind, scope, depth), column.kind)

    def of_kind(self, kind: str, scope: Scope, depth: int = 1) -> str:
        chance = self.chance
        if depth == 0 or chance.percent(30):
            columns = [column for column in scope if column.kind == kind]
            return chance.choice(columns).sql if columns and chance.percent(85) else self.literal(kind)
        if kind == "bool":
            return f"({self.condition(scope, depth - 1)})"
        forms = self.forms.get(kind)
        if not forms or chance.percent(30):
            forms = ["coalesce(#, #)", "nullif(#, #)", "greatest(#, #)", "least(#, #)", "CASE WHEN {bool} THEN # END"]
            forms = [form.replace("#", f"{{{kind}}}") for form in [*forms, "CASE WHEN {bool} THEN # ELSE # END"]]
        return chance.choice(forms).format_map(_Operands(self, scope, depth - 1))

    def condition(self, scope: Scope, depth: int = 2) -> str:
        chance = self.chance
        if depth == 0 or chance.percent(55):
            return self.test_of(self.any(scope, depth), scope)
        form = chance.choice(["{} AND {}", "({} OR {})", "({} OR {})", "NOT ({} AND {})", "({}) IS NOT TRUE"])
        return form.format(self.condition(scope, depth - 1), self.condition(scope, depth - 1))

    def test_of(self, subject: Expression, scope: Scope) -> str:
        chance, kind = self.chance, subject.kind
        first, second = self.constant_to_compare(kind), self.constant_to_compare(kind)
        comparison, negation = chance.choice(COMPARISONS), chance.choice(["", "", "NOT "])
        low, high = sorted(chance.choices(VALUES[kind], k=2), key=VALUES[kind].index)
        tests = [
            *(f"{comparison} {first}", f"{comparison} {second}", f"{comparison} {self.of_kind(kind, scope, 0)}"),
            *(f"{negation}BETWEEN {low} AND {high}", f"{negation}IN ({low}, {high}, {first})", f"IS {negation}NULL"),
            f"IS {negation}DISTINCT FROM {self.of_kind(kind, scope, 0)}",
        ]
        if kind in ("text", "char"):
            pattern = chance.choice(["a%", "%b%", "_", "a_", "", "b\\%", "%"])
            tests += [f"{negation}{operator} '{pattern}'" for operator in ("LIKE", "LIKE", "ILIKE")]
        return f"{subject.sql} {chance.choice(tests)}"

    def link(self, left: Scope, right: Scope, comparison: str = "=") -> str | None:
        """Compares a column of one side with a column of the other, if any two can be compared."""
        pairs = [(a, b) for a in left for b in right if a.kind == b.kind or {a.kind, b.kind} == {"int", "numeric"}]
        if not pairs:
            return None
        return f" {comparison} ".join(column.sql for column in self.chance.sample(self.chance.choice(pairs), 2))

    def aggregate(self, scope: Scope, kind: str, *, window: str = "") -> Expression:
        """An aggregate whose result is of this kind. With a window it has neither DISTINCT nor ORDER BY."""
        chance = self.chance
        value, anything = self.of_kind(kind, scope, chance.choice([0, 0, 1])), self.any(scope, 1).sql
        number = self.of_kind(chance.choice(["int", "numeric"]), scope, 0)
        distinct = "DISTINCT " if not window and chance.percent(20) else ""
        # "@" marks the place of FILTER and OVER.
        forms = {
            "int": ["count(*)@", f"count({distinct}{anything})@", *[f"(sum({distinct}{value})@)::bigint"] * 2],
            "numeric": [f"sum({distinct}{value})@", f"round(avg({distinct}{number})@, 2)"],
            "float": [f"sum({distinct}{value})@"],
            "bool": [f"bool_and({value})@", f"bool_or({value})@"],
            "text": [f"(avg({number})@)::text"],
        }.get(kind, [])
        if kind == "text" and not window:
            forms.append(f"md5(string_agg({distinct}{value}::text, ',' ORDER BY {value}::text)@)")
        if kind == "uuid":
            forms.append(f"(max({value}::text)@)::uuid")
        elif kind != "bool":
            forms += [f"min({value})@", f"max({value})@"]
        clauses = f" FILTER (WHERE {self.condition(scope, 0)})" if chance.percent(15) else ""
        return Expression(chance.choice(forms).replace("@", clauses + window), kind)

    def ordering(self, items: list[str]) -> str:
        return "ORDER BY " + ", ".join(item + self.chance.choice(self.directions) for item in items)

    def window_function(self, scope: Scope, key: Scope) -> Expression:
        """Functions that tell peers apart are used only if there is a key to order them by."""
        chance = self.chance
        partition = f"PARTITION BY {self.any(scope, 1).sql} " if chance.percent(60) else ""
        first, value = chance.choice(scope), chance.choice(scope)
        is_total = bool(key) and chance.percent(60)
        window = partition + self.ordering([column.sql for column in [first, *(key if is_total else [])]])
        if chance.percent(25):
            functions = ["rank()", "dense_rank()", *(["row_number()", "ntile(3)"] if is_total else [])]
            return Expression(f"{chance.choice(functions)} OVER ({window})", "int")
        if chance.percent(70):
            unit = chance.choice(["RANGE", "GROUPS", *(["ROWS", "ROWS"] if is_total else [])])
            window += self.frame(unit, unit != "RANGE" or (not is_total and first.kind in ("int", "numeric", "float")))
        if is_total and chance.percent(40):
            function = chance.choice(
                ["lag({})", "lead({}, 2)", "first_value({})", "last_value({})", "nth_value({}, 2)"]
            )
            return Expression(f"{function.format(value.sql)} OVER ({window})", value.kind)
        return self.aggregate(scope, value.kind, window=f" OVER ({partition if chance.percent(15) else window})")

    def frame(self, unit: str, has_offsets: bool) -> str:
        inner = ["2 PRECEDING", "1 PRECEDING", "CURRENT ROW", "1 FOLLOWING", "3 FOLLOWING"]
        bounds = ["UNBOUNDED PRECEDING", *(inner if has_offsets else ["CURRENT ROW"]), "UNBOUNDED FOLLOWING"]
        start = self.chance.randrange(len(bounds) - 1)
        end = self.chance.randrange(max(start, 1), len(bounds))
        return f" {unit} BETWEEN {bounds[start]} AND {bounds[end]}"


@dataclass
class _Operands:
    """Gives ``str.format_map`` a new expression for each placeholder."""

    expressions: Expressions
    scope: Scope
    depth: int

    def __getitem__(self, kind: str) -> str:
        return self.expressions.of_kind(kind, self.scope, self.depth)


class Queries(Expressions):
    def __init__(self, chance: Chance, tables: list[Table], large: Table) -> None:
        super().__init__(chance)
        self.tables, self.large = tables, large
        self.begin_statement()

    def begin_statement(self, scans_left: int = SCANS_MAX) -> None:
        self.scans_left = scans_left
        self.aliases = (f"a{number}" for number in itertools.count())

    def statement(self) -> str:
        self.begin_statement()
        forms = [self.query] * 5 + [self.index_range, self.one_table_aggregate] * 2 + [self.with_cte]
        return self.chance.choice(forms)().sql

    def query(self) -> Query:
        forms = [self.plain, self.plain, self.plain, self.grouped, self.grouped, self.windowed, self.distinct_on]
        form = self.chance.choice([*forms, self.set_operation] if self.scans_left > 1 else forms)
        query = form()
        return self.limited(query) if form != self.distinct_on and self.chance.percent(30) else query

    def select(self, items: list[Expression], rest: str, quantifier: str = "") -> Query:
        targets = ", ".join(f"{item.sql} AS c{index}" for index, item in enumerate(items))
        return Query(f"SELECT {quantifier}{targets} FROM {rest}", [item.kind for item in items])

    def limited(self, query: Query) -> Query:
        positions = [str(index + 1) for index in range(len(query.kinds))]
        self.chance.shuffle(positions)
        return Query(f"{query.sql} {self.ordering(positions)}{self.limit()}", query.kinds)

    def limit(self) -> str:
        return self.chance.choice(["", " LIMIT 1", " LIMIT 3", " LIMIT 10", " LIMIT 4 OFFSET 2", " OFFSET 1"])

    def scan(self, table: Table | None = None) -> tuple[str, Scope]:
        self.scans_left -= 1
        table, alias = table or self.chance.choice(self.tables), next(self.aliases)
        return f"{table.name} {alias}", table.scope(alias)

    def from_item(self) -> tuple[str, Scope]:
        if self.scans_left < 2 or self.chance.percent(80):
            return self.scan()
        # The item gets one scan less than is left, which bounds the nesting.
        self.scans_left -= 1
        query, alias = self.query(), next(self.aliases)
        self.scans_left += 1
        return f"({query.sql}) {alias}", query.scope(alias)

    def joins(self) -> tuple[str, Scope]:
        chance = self.chance
        sql, scope = self.from_item()
        while self.scans_left > 0 and chance.percent(40):
            if chance.percent(12):
                query, alias = self.correlated(scope, chance.choices(KINDS, k=2)), next(self.aliases)
                sql += f" {chance.choice(['', 'LEFT '])}JOIN LATERAL ({query.sql}) {alias} ON true"
                scope = scope + query.scope(alias)
                continue
            right, right_scope = self.joins() if chance.percent(20) else self.from_item()
            sql += " " + self.join(scope, right, right_scope)
            scope = scope + right_scope
        return sql, scope

    def join(self, left_scope: Scope, right: str, right_scope: Scope) -> str:
        chance = self.chance
        kind = chance.choice(["INNER", "INNER", "LEFT", "LEFT", "RIGHT", "FULL"])
        # PostgreSQL refuses a full join without an equality.
        is_equality = kind == "FULL" or chance.percent(80)
        comparison = "=" if is_equality else chance.choice([*COMPARISONS, "IS NOT DISTINCT FROM"])
        condition = self.link(left_scope, right_scope, comparison)
        if condition is None:
            return f"{kind} JOIN {right} ON true"
        if chance.percent(35):
            connective = "OR" if kind != "FULL" and chance.percent(25) else "AND"
            condition += f" {connective} {self.condition(left_scope + right_scope, 1)}"
        return f"{kind} JOIN {right} ON {condition}"

    def where(self, scope: Scope, likelihood: int = 55) -> str:
        chance = self.chance
        conditions = [self.condition(scope)] if chance.percent(likelihood) else []
        if self.scans_left > 0 and chance.percent(30):
            conditions.append(self.subquery_test(scope))
        return " WHERE " + chance.choice([" AND ", " AND ", " OR "]).join(conditions) if conditions else ""

    def correlated(self, outer: Scope, kinds: list[str], *, is_scalar: bool = False) -> Query:
        """A query with columns of these kinds, which usually refers to the outer columns."""
        chance = self.chance
        source, scope = self.scan()
        links = [self.link(outer, scope, chance.choice(["=", "=", "=", "<", "<>"])) if chance.percent(70) else None]
        links.append(self.condition(scope + outer, 1) if chance.percent(40) else None)
        links.append(self.subquery_test(scope + outer) if self.scans_left > 0 and chance.percent(15) else None)
        if any(links):
            source += " WHERE " + " AND ".join(filter(None, links))
        if chance.percent(60 if is_scalar else 15):
            # An aggregate of outer columns would belong to the outer query.
            return self.select([self.aggregate(scope, kind) for kind in kinds], source)
        visible = scope + outer if chance.percent(15) else scope
        query = self.select([Expression(self.of_kind(kind, visible), kind) for kind in kinds], source)
        if is_scalar:
            return Query(f"{query.sql} {self.ordering(['1'])} LIMIT 1", kinds)
        return self.limited(query) if chance.percent(20) else query

    def subquery_test(self, scope: Scope) -> str:
        chance = self.chance
        subjects, negation = chance.some(scope, 2), chance.choice(["", "NOT "])
        form = chance.choice(["exists", "exists", "in", "in", "row", "quantified", "scalar"])
        if form != "row":
            subjects = subjects[:1]
        query = self.correlated(scope, [subject.kind for subject in subjects], is_scalar=form == "scalar").sql
        if form == "exists":
            return f"{negation}EXISTS ({query})"
        if form in ("in", "row"):
            return f"({listed(subjects)}) {negation}IN ({query})"
        quantifier = chance.choice(["ANY ", "ALL "]) if form == "quantified" else ""
        return f"{subjects[0].sql} {chance.choice(COMPARISONS)} {quantifier}({query})"

    def item(self, scope: Scope) -> Expression:
        if self.scans_left <= 0 or self.chance.percent(88):
            return self.any(scope)
        if self.chance.percent(30):
            return Expression(f"({self.subquery_test(scope)})", "bool")
        kind = self.chance.choice(KINDS)
        return Expression(f"({self.correlated(scope, [kind], is_scalar=True).sql})", kind)

    def plain(self) -> Query:
        source, scope = self.joins()
        source += self.where(scope)
        items = [self.item(scope) for _ in range(self.chance.randint(1, 4))]
        return self.select(items, source, "DISTINCT " if self.chance.percent(15) else "")

    def distinct_on(self) -> Query:
        source, scope = self.joins()
        items = self.chance.some(scope, 3)
        order = self.ordering([item.sql for item in items])
        return self.select(items, f"{source}{self.where(scope)} {order}", f"DISTINCT ON ({items[0].sql}) ")

    def grouped(self, table: Table | None = None) -> Query:
        chance = self.chance
        source, scope = self.scan(table) if table else self.joins()
        source += self.where(scope)
        keys = []
        if chance.percent(15):
            keys = chance.some(scope, 2)
            grouping = chance.choice(["ROLLUP ({})", "CUBE ({})", "GROUPING SETS ({}, ())"])
            source += f" GROUP BY {grouping.format(listed(keys))}"
            keys.append(Expression(f"grouping({listed(keys)})", "int"))
        elif chance.percent(65):
            keys = [self.any(scope, 1) for _ in range(chance.randint(1, 2))]
            source += f" GROUP BY {', '.join(str(index + 1) for index in range(len(keys)))}"
        if chance.percent(20):
            source += f" HAVING {self.test_of(self.aggregate(scope, chance.choice(scope).kind), [])}"
        aggregates = [self.aggregate(scope, chance.choice(scope).kind) for _ in range(chance.randint(1, 3))]
        return self.select(keys + aggregates, source)

    def windowed(self) -> Query:
        chance = self.chance
        if chance.percent(70):
            table = chance.choice(self.tables)
            source, scope = self.scan(table)
            key = [scope[table.columns.index(column)] for column in table.key]
        else:
            (source, scope), key = self.joins(), []
        functions = [self.window_function(scope, key) for _ in range(chance.randint(1, 2))]
        return self.select(chance.some(scope, 2) + functions, source + self.where(scope, 30))

    def set_operation(self) -> Query:
        chance = self.chance
        self.scans_left -= 1
        left = self.query()
        self.scans_left += 1
        source, scope = self.scan()
        items = [Expression(self.of_kind(kind, scope, chance.choice([0, 0, 1])), kind) for kind in left.kinds]
        operator = chance.choice(["UNION", "UNION", "INTERSECT", "EXCEPT"]) + chance.choice(["", " ALL"])
        return Query(f"({left.sql}) {operator} {self.select(items, source + self.where(scope, 30)).sql}", left.kinds)

    def with_cte(self) -> Query:
        """Joins a common table expression with itself."""
        self.scans_left = SCANS_MAX // 2
        cte = self.query()
        scope = cte.scope("x") + cte.scope("y")
        source = f"cte x {self.join(cte.scope('x'), 'cte y', cte.scope('y'))}"
        self.scans_left = 0
        query = self.select([self.any(scope), self.any(scope)], source + self.where(scope))
        return Query(f"WITH cte AS ({cte.sql}) {query.sql}", query.kinds)

    def only_table(self) -> Table:
        self.scans_left = 0
        return self.large if self.chance.percent(50) else self.chance.choice(self.tables)

    def one_table_aggregate(self) -> Query:
        """The shape of query that the storage layer can compute."""
        return self.grouped(self.only_table())

    def index_range(self) -> Query:
        """Conditions on the columns of a key or an index, often with their order."""
        chance, table = self.chance, self.only_table()
        index = chance.choice([*table.indexes, table.key or table.columns[:1], table.unique or table.columns[:1]])
        indexed = table.scope(table.name, index)
        conditions = [self.test_of(chance.choice(indexed), []) for _ in range(chance.randint(0, 2))]
        if len(indexed) == 2 and chance.percent(50):
            first, second = (self.constant_to_compare(column.kind) for column in indexed)
            row_test = f"({listed(indexed)}) {chance.choice(COMPARISONS)} ({first}, {second})"
            conditions[:1] = [chance.choice([row_test, f"{indexed[0].sql} = {first}"])]
        source = table.name + (" WHERE " + chance.choice([" AND "] * 3 + [" OR "]).join(conditions)) * bool(conditions)
        items = indexed + table.scope(table.name, table.key)
        if chance.percent(60):
            direction = chance.choice(self.directions)
            uniform = "ORDER BY " + ", ".join(item.sql + direction for item in items)
            source += " " + chance.choice([uniform, self.ordering([item.sql for item in items])]) + self.limit()
        return self.select(items + (chance.some(table.scope(table.name), 2) if table.key else []), source)


class Changes:
    def __init__(self, chance: Chance, queries: Queries) -> None:
        self.chance, self.queries = chance, queries
        # Doubled for each use, so it exceeds the sum of all earlier shifts and no shifted id is taken.
        self.id_shift = 2 * LARGE_ROWS

    def statement(self, table: Table) -> str:
        self.queries.begin_statement(0 if table is self.queries.large else 2)
        forms = [self.insert, self.insert_select, self.update, self.update, self.update_from, self.delete]
        return self.chance.choice([*forms, self.upsert, self.update_key] if table.key else forms)(table)

    def returning(self, table: Table) -> str:
        return f" RETURNING {self.queries.any(table.scope(table.name)).sql} AS c0" * self.chance.percent(40)

    def value(self, column: Column, scope: Scope) -> str:
        sql = STORED_FORMS.get(column.kind, "{}").format(self.queries.of_kind(column.kind, scope))
        return sql if column.is_nullable else f"coalesce({sql}, {self.chance.choice(VALUES[column.kind])})"

    def assignments(self, table: Table, scope: Scope) -> str:
        """Leaves unique columns alone: PostgreSQL checks them after each row, so the order of the rows would matter."""
        free = [column for column in table.columns if column not in table.key + table.unique]
        if not free:
            return "id = " + table.scope(table.name)[0].sql
        return ", ".join(f"{column.name} = {self.value(column, scope)}" for column in self.chance.some(free, 2))

    def insert(self, table: Table) -> str:
        rows = ", ".join(self.chance.row(table) for _ in range(self.chance.randint(1, 3)))
        conflict = " ON CONFLICT DO NOTHING" * self.chance.percent(60)
        return f"INSERT INTO {table.name} VALUES {rows}{conflict}{self.returning(table)}"

    def insert_select(self, table: Table) -> str:
        source, scope = self.queries.scan()
        values = ", ".join(self.value(column, scope) for column in table.columns)
        order = self.queries.ordering([str(index + 1) for index in range(len(table.columns))])
        query = f"SELECT {values} FROM {source}{self.queries.where(scope)} {order} LIMIT 4"
        return f"INSERT INTO {table.name} {query} ON CONFLICT DO NOTHING"

    def upsert(self, table: Table) -> str:
        scope = table.scope(table.name) + table.scope("excluded")
        condition = f" WHERE {self.queries.condition(scope, 1)}" * self.chance.percent(30)
        action = f"ON CONFLICT ({names(table.key)}) DO UPDATE SET {self.assignments(table, scope)}{condition}"
        return f"INSERT INTO {table.name} VALUES {self.chance.row(table)} {action}{self.returning(table)}"

    def update(self, table: Table) -> str:
        scope = table.scope(table.name)
        where = self.queries.where(scope, 90)
        return f"UPDATE {table.name} SET {self.assignments(table, scope)}{where}{self.returning(table)}"

    def update_from(self, table: Table) -> str:
        """The other side is grouped by the join column, so that no row has two matches."""
        source, scope = self.queries.scan()
        group, value = self.chance.choice(scope[:2]), self.queries.aggregate(scope, self.chance.choice(scope).kind)
        other = self.queries.select([group, value], f"{source} GROUP BY 1")
        own = table.scope(table.name)
        assignments = self.assignments(table, own + other.scope("other"))
        link = f"other.c0 = {self.chance.choice(own[:2]).sql}"
        return f"UPDATE {table.name} SET {assignments} FROM ({other.sql}) other WHERE {link}{self.returning(table)}"

    def update_key(self, table: Table) -> str:
        """Changes one row, which may collide, or moves many to ids that cannot."""
        chance = self.chance
        if self.id_shift > 100_000 or chance.percent(50):
            column = chance.choice(table.key + table.unique)
            row = " AND ".join(f"{part.name} = {chance.choice(VALUES[part.kind])}" for part in table.key)
            return f"UPDATE {table.name} SET {column.name} = {chance.choice(VALUES[column.kind])} WHERE {row}"
        self.id_shift *= 2
        condition = self.queries.condition(table.scope(table.name), 0)
        return f"UPDATE {table.name} SET id = id + {self.id_shift} WHERE {condition} AND id % 3 = 0"

    def delete(self, table: Table) -> str:
        """Spares most ids, so that later queries still have rows to read."""
        scope = table.scope(table.name)
        using, condition = "", self.queries.condition(scope)
        if self.chance.percent(30):
            source, other = self.queries.scan()
            using, condition = f" USING {source}", self.queries.link(scope, other)
        elif self.queries.scans_left and self.chance.percent(40):
            condition = self.queries.subquery_test(scope)
        share = f"{table.name}.id % 3 = {self.chance.randrange(3)}"
        return f"DELETE FROM {table.name}{using} WHERE {condition} AND {share}{self.returning(table)}"
