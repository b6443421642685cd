"""A random mix of writes, schema changes and loads, and the means to compare clusters after it."""

import contextlib
import itertools
import random

import pyarrow as pa

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.support import PATIENCE_S, size

# From 4,096 rows on, a schema change builds its table by a load.
LOAD_ROWS = size(quick=300, full=4200)
CATALOG = (
    "select table_schema, table_name, column_name, data_type, is_nullable, column_default"
    " from information_schema.columns where table_schema not in ('pg_catalog', 'information_schema')",
    "select indexname, indexdef from pg_indexes where schemaname <> 'pg_catalog'",
    "select conrelid::regclass::text, conname, pg_get_constraintdef(oid) from pg_constraint",
    "select oid::bigint, relname, relkind::text from pg_class",
    "select rolname, rolcanlogin from pg_roles",
)


def rows_of(db, query):
    return sorted((tuple(row) for row in db.sql(query)), key=repr)


def contents(db):
    """All definitions and rows. Each index is read too, so that a wrong entry shows."""
    found = {query: rows_of(db, query) for query in CATALOG}
    names = "select table_schema, table_name from information_schema.tables where table_schema !~ '^(pg_|informa)'"
    for schema, name in rows_of(db, names):
        found[schema, name] = rows_of(db, f'select * from "{schema}"."{name}"')
    for name in db.tables():
        for index in db.table(name).indexes:
            with db.view() as view:
                found[name, index.name] = [repr(row) for row in view.range(index)]
    return found


def catch_up(replica, source):
    replica.wait_for_replication(source.change_log().position, timeout=PATIENCE_S)


class Model:
    """The rows that a consumer of the change stream ends with. It checks each before image."""

    def __init__(self):
        self.tables, self.keys = {}, {}

    def apply(self, commit):
        changes = iter(commit)
        schemas = []
        for change in changes:
            if isinstance(change, au.RowChange):
                changes = itertools.chain([change], changes)
                break
            schemas.append(change)
        self._redefine(schemas)
        for change in changes:
            rows, row = self.tables[change.table], change.before or change.after
            key = tuple(row[name] for name in self.keys[change.table])
            old = rows.pop(key, None)
            assert (old is None) == (change.before is None), change
            # The model does not know what a schema change has done to its rows.
            assert all(change.before[name] == old[name] for name in ("id", "body") if old and name in old), change
            if change.after is not None:
                rows[key] = change.after

    def _redefine(self, changes):
        old = dict(self.tables)
        for change in changes:
            if change.kind == "drop" or change.renamed_from:
                del self.tables[change.renamed_from[2] if change.renamed_from else change.table]
        for change in changes:
            if change.kind != "drop":
                was = change.renamed_from[2] if change.renamed_from else change.table
                self.tables[change.table] = old[was] if change.kind == "alter" else {}
                self.keys[change.table] = [part if isinstance(part, str) else part[0] for part in change.after.key]

    def check(self, db):
        assert sorted(self.tables) == sorted(db.tables())
        for name, rows in self.tables.items():
            ours = sorted(((row["id"], row["body"]) for row in rows.values()), key=repr)
            assert ours == rows_of(db, f"select id, body from {name}"), name


class Workload:
    """Every table has the columns ``id``, ``body`` and ``n``. A step that the database refuses changes nothing."""

    def __init__(self, seed, *, load_rows=LOAD_ROWS):
        self.random, self.numbers, self.load_rows = random.Random(seed), itertools.count(), load_rows

    def step(self, db):
        tables = db.tables()
        if len(tables) < 2:
            statements = self.create(tables)
        elif self.random.random() < 0.03:
            return self.load(db, self.random.choice(tables))
        else:
            count = self.random.randint(1, 3)
            kinds = self.random.choices((self.write, self.alter, self.create), (12, 5, 0.5), k=count)
            table = self.random.choice(tables)
            statements = [one for kind in kinds for one in kind(tables, table)]
        token = f"token-{next(self.numbers)}" if self.random.random() < 0.1 else None
        with contextlib.suppress(au.UsageError, au.SqlError), db.transaction(token=token) as tx:
            for statement in statements:
                tx.sql(statement)
        return None

    def name(self, prefix):
        return f"{prefix}{next(self.numbers)}"

    def body(self):
        return f"repeat('{self.name('x')}', {self.random.choice((1, 1, 1, 20, 9000))})"

    def create(self, tables, table=None):
        name = self.name("t")
        if table and self.random.random() < 0.3:
            return [f"create table {name} as select id, body, n from {table}"]
        key = self.random.choice(("serial primary key", "bigint generated by default as identity primary key", "int"))
        return [
            f"create table {name} (id {key}, body text, n int)",
            f"insert into {name} select g, 'row ' || g, g from generate_series(100, 120) g",
        ]

    def write(self, tables, table):
        key, n = self.random.randint(95, 130), self.random.randint(0, 10**6)
        return [
            self.random.choice(
                (
                    f"insert into {table} (body, n) values ({self.body()}, {n})",
                    f"insert into {table} (id, body, n) values ({key}, {self.body()}, {n}) on conflict do nothing",
                    f"update {table} set body = {self.body()} where id = {key}",
                    f"update {table} set n = 220 - n where id between 100 and 120",
                    f"update {table} set id = id + {n} where id = {key}",
                    f"update {table} set n = null where id = {key}",
                    f"delete from {table} where id = {key}",
                    f"delete from {table} where id > 1000 and id % 2 = 0",
                )
            )
        ]

    def alter(self, tables, table):
        column, member = f"c{self.random.randint(0, 2)}", f"{table}_m{self.random.randint(0, 3)}"
        other, alter, spare = self.random.choice(tables), f"alter table {table}", self.name("t")
        filled = f"update {table} set {column} = 1 where {column} is null"
        return self.random.choice(
            (
                [f"{alter} add column {column} int"],
                [f"{alter} add column {column} int not null default 7"],
                [f"{alter} add column {column} int", filled, f"{alter} alter {column} set not null"],
                [f"{alter} add column {column} timestamptz default clock_timestamp()"],
                [filled, f"{alter} alter {column} set not null"],
                [f"{alter} alter {column} type text", filled, f"{alter} alter {column} set not null"],
                [f"{alter} alter {column} drop not null"],
                [f"{alter} alter {column} type bigint"],
                [f"{alter} drop column {column} cascade"],
                [f"{alter} rename column {column} to c{self.random.randint(0, 2)}"],
                [f"create index {member} on {table} ({self.random.choice((column, 'n', '(n + 1)', 'n desc, id'))})"],
                [f"create index {member} on {table} ({column})", filled, f"{alter} alter {column} set not null"],
                [f"update {table} set n = id", f"create unique index {member} on {table} (n)"],
                [f"drop index {member}"],
                [f"alter index {member} rename to {table}_m{self.random.randint(0, 3)}"],
                [f"{alter} add constraint {member} check (n <> -1)"],
                [
                    f"update {table} set n = null where n not in (select id from {other})",
                    f"{alter} add constraint {member} foreign key (n) references {other} on delete cascade",
                ],
                [f"{alter} drop constraint {member}"],
                [f"{alter} rename to {spare}"],
                [f"alter table {a} rename to {b}" for a, b in ((table, spare), (other, table), (spare, other))],
                [f"truncate {table} cascade"],
                [f"drop table {table} cascade"],
                [f"drop table {table} cascade", f"create table {table} (id int primary key, body text, n int)"],
                [f"create view {self.name('v')} as select id from {table}"],
                [f"create sequence {spare}_s", f"select nextval('{spare}_s')"],
                [f"create role {self.name('r')} login"],
                [f"analyze {table}"],
            )
        )  # fmt: skip

    def load(self, db, table):
        first = self.random.choice((110, 2000, 4000))
        ids = range(first, first + self.random.choice((3, self.load_rows)))
        rows = pa.table({"id": list(ids), "body": [f"loaded {self.name('l')}" for _ in ids]})
        with contextlib.suppress(ex.DuplicateKey, ex.ConstraintViolation, ex.InvalidValue):
            db.load(table, rows, on_conflict=self.random.choice(("replace", "skip")))
