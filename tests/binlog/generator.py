"""Random schemas, settings and changes. The source refuses some of them, and a replica must follow all others."""

import itertools
import random
from collections.abc import Iterator

TEXTS = (
    "''",
    "'a'",
    "'A'",
    "'a '",
    "'é'",
    "'e'",
    "'ß'",
    "'ss'",
    "'€'",
    "'😀'",
    r"'it''s \\'",
    "'12'",
    "'a longer text'",
)
NUMBERS = ("0", "1", "2", "3", "-1", "127", "70000", "1.5", "-0.25", "18446744073709551615")
DATES = (
    "'2024-02-29'",
    "'1999-12-31 23:59:59.5'",
    "'0000-00-00'",
    "'2020-05-00'",
    "'2021-02-31 01:02:03'",
    "'1000-01-01'",
)
TIMES = ("'00:00:00'", "'12:34:56.789'", "'-00:00:00.01'", "'-838:59:59'", "'100:00:01.000001'", "'-01:02:03.5'")
DOCUMENTS = ("'[]'", "'null'", """'{"a": "some longer text", "b": [1, 2.5, {"c": null}], "d e": 70000}'""")
BYTES = ("''", "'a'", "0x00", "0xfffe", "0x6120")
MYSQL_TYPES = {
    **dict.fromkeys(("int", "tinyint", "bool", "mediumint unsigned", "bigint unsigned", "int(5) zerofill"), NUMBERS),
    **dict.fromkeys(("decimal(9,2)", "decimal(50,10)", "float", "float(7,2)", "double", "bit(9)", "year"), NUMBERS),
    **dict.fromkeys(("char(4)", "char(200)", "varchar(5)", "varchar(300)", "varchar(9000)", "text", "longtext"), TEXTS),
    **dict.fromkeys(("binary(3)", "varbinary(9)", "blob"), BYTES),
    **dict.fromkeys(("date", "datetime", "datetime(3)", "timestamp", "timestamp(6)"), DATES),
    **dict.fromkeys(("time", "time(2)", "time(3)", "time(6)"), TIMES),
    "enum('a','é','12')": TEXTS,
    "set('a','é','c','d','e','f','g','h','i')": ("''", "'a'", "'i,é'", "'a,x'", "511"),
    "json": DOCUMENTS,
}
COLLATIONS = """utf8mb4_0900_ai_ci utf8mb4_0900_as_cs utf8mb4_general_ci utf8mb4_unicode_ci utf8mb4_bin
    utf8mb3_general_ci utf8mb3_bin latin1_swedish_ci latin1_general_cs latin1_bin ascii_general_ci `binary`""".split()
MODES = """STRICT_ALL_TABLES PIPES_AS_CONCAT ANSI_QUOTES NO_BACKSLASH_ESCAPES ALLOW_INVALID_DATES
    NO_AUTO_VALUE_ON_ZERO TRADITIONAL NO_UNSIGNED_SUBTRACTION PAD_CHAR_TO_FULL_LENGTH TIME_TRUNCATE_FRACTIONAL
    HIGH_NOT_PRECEDENCE NO_ZERO_DATE ANSI""".split()
SETTINGS = {
    "binlog_row_image": ("full", "minimal", "noblob"),
    "binlog_row_value_options": ("''", "partial_json"),
    "binlog_transaction_compression": ("on", "off"),
    "binlog_rows_query_log_events": ("on", "off"),
    "sql_generate_invisible_primary_key": ("on", "off"),
    "time_zone": ("'+00:00'", "'-05:30'"),
}
ACTIONS = ("cascade", "set null", "restrict")
POSTGRES_TYPES = {
    **dict.fromkeys(("int", "bigint", "smallint", "numeric", "numeric(9,2)", "real", "float8"), NUMBERS[:-1]),
    **dict.fromkeys(("text", "char(20)", "varchar(20)", "varchar(700)", "varchar(9000)", "varchar(16000)"), TEXTS),
    **dict.fromkeys(("date", "timestamp", "timestamptz(3)"), DATES[:2]),
    **dict.fromkeys(("json", "jsonb"), DOCUMENTS),
    "bool": ("true", "false"),
    "bytea": ("''", r"'\x00ff'"),
    "time": TIMES[:2],
    "uuid": ("'00000000-0000-0000-0000-00000000000a'",),
    "int[]": ("'{}'", "'{1,NULL}'"),
    "inet": ("'10.0.0.1'", "'9.0.0.0/8'"),
    "tsvector": ("'a b'",),
    "mood": ("'low'", "'high'"),
}


class Generator:
    """Makes statements, and follows the schema by those that ``run`` accepts."""

    types: dict[str, tuple[str, ...]]
    insert = "insert"

    def __init__(self, seed, run):
        self.random, self.run, self.numbers = random.Random(seed), run, itertools.count(1)
        self.tables: dict[str, dict[str, str]] = {}

    def pick(self, *choices):
        return self.random.choice(choices)

    def maybe(self, text: str, chance: float = 0.25) -> str:
        return text if self.random.random() < chance else ""

    def name(self, prefix: str) -> str:
        return f"{prefix}{next(self.numbers)}"

    def value(self, ty: str) -> str:
        return self.maybe("null", 0.1) or self.pick(*self.types[ty])

    def some(self, columns, most: int) -> list[str]:
        return self.random.sample(list(columns), self.random.randint(1, min(most, len(columns))))

    def column(self, name: str, ty: str) -> str:
        return f"{name} {self.spelled(ty)}{self.maybe(' not null', 0.15)}{self.maybe(f' default {self.value(ty)}')}"

    def spelled(self, ty: str) -> str:
        return ty

    def play(self, steps: int) -> Iterator[None]:
        """Pauses after each step."""
        for _ in range(steps):
            if len(self.tables) < 3:
                self.create()
            else:
                step = self.pick(self.add_rows, self.add_rows, self.change_rows, self.alter, self.other, self.other)
                step(*self.pick(*self.tables.items()))
            yield

    def create(self):
        name = self.name("t")
        columns = {self.name("c"): self.pick(*self.types) for _ in range(self.random.randint(2, 7))}
        if self.run(self.create_table(name, ", ".join(itertools.starmap(self.column, columns.items())))):
            self.tables[name] = columns
            self.add_rows(name, columns)

    def add_rows(self, table, columns):
        for _ in range(3):
            names = self.some(columns, 9)
            values = ", ".join(self.value(columns[name]) for name in names)
            ids = f"{self.random.randrange(12)}, {self.pick('null', self.random.randrange(12))}"
            self.run(f"{self.insert} into {table} (id, up, {', '.join(names)}) values ({ids}, {values})")

    def change_rows(self, table, columns):
        self.run("begin")
        for name in self.some(columns, 3):
            update = f"update {table} set {name} = {self.value(columns[name])}"
            change = self.pick(update, update, update, f"update {table} set id = id + 1", f"delete from {table}")
            self.run(f"{change} where id % 4 = {self.random.randrange(4)}")
        self.run("commit")

    def alter(self, table, columns):
        old, new, ty = self.pick(*columns), self.name("c"), self.pick(*self.types)
        match self.random.randrange(9):
            case 0 | 1 | 2 if self.run(f"alter table {table} add {self.column(new, ty)}"):
                columns[new] = ty
            case 3 if len(columns) > 1 and self.run(f"alter table {table} drop column {old}"):
                del columns[old]
            case 4 if self.run(f"alter table {table} rename column {old} to {new}"):
                columns[new] = columns.pop(old)
            case 5 | 6:
                related = [of for of, values in self.types.items() if values == self.types[columns[old]]]
                ty = self.pick(ty, self.pick(*related))
                if self.run(f"alter table {table} {self.retype(old, ty)}"):
                    columns[old] = ty
            case 7 if self.run(f"alter table {table} rename to t{new}"):
                self.tables[f"t{new}"] = self.tables.pop(table)
            case 8 if self.run(f"drop table {table} cascade"):
                del self.tables[table]

    def foreign_key(self) -> str:
        actions = f"on delete {self.pick(*ACTIONS)} on update {self.pick(*ACTIONS)}"
        return f"foreign key (up) references {self.pick(*self.tables)} (id) {actions}"


class MySqlGenerator(Generator):
    types = MYSQL_TYPES

    def __init__(self, seed, run):
        super().__init__(seed, run)
        for statement in (
            "create database shop",
            "use shop",
            "create table audit (n int)",
            "insert into audit values (0)",
        ):
            run(statement)
        self.change_settings()

    def change_settings(self):
        self.insert = self.pick("insert", "insert ignore", "replace")
        self.run(f"set sql_mode = '{','.join(self.some(MODES, 2))}'")
        self.run(f"set names {self.pick('utf8mb4', 'utf8mb4', 'utf8mb4', 'utf8mb3', 'latin1', 'binary')}")
        for name, values in SETTINGS.items():
            self.run(f"set {name} = {self.pick(*values)}")

    def spelled(self, ty):
        return ty + self.maybe(f" collate {self.pick(*COLLATIONS)}", 0.5 * (self.types[ty] == TEXTS))

    def create_table(self, name, columns):
        key = self.pick("primary key", "auto_increment primary key", "not null unique", "")
        ranges = "range (id) (partition p0 values less than (4), partition p1 values less than (20))"
        partitions = self.maybe(f" partition by {self.pick(ranges, 'hash (id) partitions 3', 'key (id) partitions 2')}")
        return f"create table {name} (id int {key}, up int, {columns}) collate {self.pick(*COLLATIONS)}{partitions}"

    def retype(self, name, ty):
        return f"modify {self.column(name, ty)}{self.maybe(' first')}"

    def change_rows(self, table, columns):
        super().change_rows(table, columns)
        for name in (name for name, ty in columns.items() if ty == "json"):
            path = self.pick("'$.a'", "'$.b[1]'", "'$.b[last].c'", "'$.b[9]'", """'$."d e"'""", "'$.new'")
            edit = self.pick(f"json_set({name}, {path}, 'x', '$.b[0]', id)", f"json_remove({name}, {path})")
            self.run(f"update {table} set {name} = {edit}")

    def other(self, table, columns):
        if self.random.random() < 0.2:
            self.change_settings()
        column, name, alter = self.pick(*columns), self.name("x"), f"alter table {table}"
        parts = ", ".join(
            of + self.maybe("(2)", 0.6 * (self.types[columns[of]] in (TEXTS, BYTES))) for of in self.some(columns, 2)
        )
        generated = self.pick("bigint as (up * 2)", f"int as ({column} is null)", "varchar(20) as (concat(up, 'é'))")
        event = f"{self.pick('before', 'after')} {self.pick('insert', 'update', 'delete')}"
        statement = self.pick(
            f"{alter} add {self.pick('key', 'unique', 'unique', 'primary key')} ({parts})",
            f"{alter} add fulltext ({column})",
            f"{alter} add key ((up + 1))",
            f"{alter} drop key {self.pick(column, '`PRIMARY`')}",
            f"{alter} add {self.foreign_key()}",
            f"{alter} add check (up <> 11)",
            f"{alter} add {name} {generated} {self.pick('stored', 'virtual')}{self.maybe(' invisible')}",
            f"{alter} add {name} timestamp(3) default now(3) on update now(3)",
            f"{alter} alter {column} set {self.pick('invisible', 'visible', f'default {self.value(columns[column])}')}",
            f"{alter} convert to character set {self.pick('utf8mb4', 'latin1', 'utf8mb3')}",
            f"{alter} {self.pick('drop partition p0', 'truncate partition p1', 'remove partitioning', 'force')}",
            f"{alter} add partition (partition {name} values less than ({20 + next(self.numbers)}))",
            f"create trigger {name} {event} on {table} for each row begin update audit set n = n + 1; end",
            f"create procedure {name}(k int) begin delete from {table} where id = k; select 'é'; end",
            f"create function {name}(k int) returns int deterministic return k + 1",
            f"create table {name} {self.pick('like', 'as select * from')} {table}",
            f"create temporary table {name} as select id from {table}",
            f"{self.pick('truncate', 'optimize', 'analyze')} table {table}",
        )
        self.run(statement)


class PostgresGenerator(Generator):
    types = POSTGRES_TYPES

    def __init__(self, seed, run):
        super().__init__(seed, run)
        run("create type mood as enum ('low', 'high')")

    def create_table(self, name, columns):
        key = self.pick(
            "int primary key", "serial primary key", "bigint generated by default as identity unique", "int"
        )
        return f"create table {name} (id {key}, up int, {columns})"

    def retype(self, name, ty):
        return f"alter {name} type {ty} using {name}::text::{ty}"

    def other(self, table, columns):
        column, parts, alter = self.pick(*columns), ", ".join(self.some(columns, 3)), f"alter table {table}"
        # Several tables get the same names.
        name = self.pick("rule", '"Rule"', '"primary"', "r" * 63)
        compared = f"{column} {self.pick('<>', '>=', '<=')} {self.value(columns[column])}"
        condition = self.pick(compared, compared, "id >= 0", "up <> 11", column, f"{column}::text !~ 'z'")
        statement = self.pick(
            f"{alter} add constraint {name} check ({condition}){self.maybe(' not valid')}",
            f"{alter} add check ({condition})",
            f"{alter} add {self.maybe(f'constraint {name}', 0.5)} {self.foreign_key()}{self.maybe(' not valid', 0.6)}",
            f"{alter} add {self.maybe(f'constraint {name}')} {self.pick('unique', 'primary key')} (id, {parts})",
            f"{alter} drop constraint {name}",
            f"{alter} alter {self.pick('id', 'up')} type {self.pick('int', 'bigint')}",
            f"{alter} alter {self.pick(column, 'up')} {self.pick('set', 'drop')} not null",
            f"{alter} add {self.name('g')} int generated always as (id / 2) stored",
            f"create {self.maybe('unique')} index on {table} ({parts}){self.maybe(f' where {condition}')}",
            f"create index on {table} (({self.pick('id + 1', f'lower({column})', f'abs({column})')}))",
            f"create index on {table} using {self.pick('gin', 'hash', 'brin')} ({column})",
            f"comment on column {table}.{column} is '{self.pick('😀', 'c' * 1100)}'",
            f"create table {self.name('x')} (like {table} including all)",
            f"alter type mood add value '{self.name('m')}' before 'high'",
            f"truncate {table} cascade",
        )
        self.run(statement)
