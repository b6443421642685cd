"""Generates definitions of each kind, changes to what they name, and the statements that show what they mean."""

import random
from dataclasses import dataclass, field

ZONES = ["UTC", "Asia/Tokyo", "America/New_York", "Pacific/Auckland", "Asia/Kolkata"]
DATE_STYLES = ["ISO, MDY", "ISO, DMY", "SQL, DMY", "German", "Postgres, MDY"]
INTERVAL_STYLES = ["postgres", "sql_standard", "iso_8601"]
PATHS = ["public", "other, public", "other, pg_catalog, public"]
DEFAULT_SETTINGS = ["SET TimeZone = 'UTC'", "SET DateStyle = 'ISO, MDY'", "RESET IntervalStyle", "RESET search_path"]

# Each instant is valid in both orders of day and month.
INSTANTS = ["2024-01-02", "2024-01-02 05:00", "01/02/2024", "02/01/2024 12:00", "2024-02-01 03:00+00"]
DATES = ["2024-01-02", "01/02/2024", "02/01/2024"]
INTERVALS = ["-1 2:03:04", "1 day", "-1-1", "90 min"]
COLUMNS = {"t": ["k", "a", "b", "at", "d", "span"], "u": ["k", "c", "since"]}
# A column may get one of these names. Many are taken by a column of the other table, an alias or a parameter.
SPARE_NAMES = ["a", "b", "c", "k", "x", "n", "late", "since", "at", "Odd Name", "t", "z"]

SETUP = [
    "CREATE SCHEMA other",
    "CREATE TABLE t (k int PRIMARY KEY, a int, b int, at timestamptz, d date, span interval)",
    "CREATE TABLE u (k int PRIMARY KEY, c int, since timestamptz)",
    """INSERT INTO t SELECT i, i % 3, i % 5, timestamptz '2024-01-01 08:00+00' + (i % 10) * interval '3 hours'
       + (i / 10) * interval '720 hours', date '2024-01-01' + i * 2, (i - 12) * interval '5 hours'
       FROM generate_series(0, 19) i""",
    """INSERT INTO u SELECT i * 2, i, timestamptz '2024-01-01 08:00+00' + i * interval '4 hours'
       FROM generate_series(0, 7) i""",
    "CREATE FUNCTION score(n int) RETURNS int IMMUTABLE RETURN n * 2",
    "CREATE TABLE log (kind text, n int)",
    """CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
       AS $$ BEGIN INSERT INTO public.log VALUES (TG_NAME, 1); RETURN NULL; END $$""",
]
# They would capture names that were looked up again.
DECOYS = [
    "CREATE TABLE other.t (k int, a int, b int)",
    "CREATE TABLE other.u (k int, c int)",
    "CREATE FUNCTION other.score(n int) RETURNS int RETURN -1",
    "CREATE FUNCTION other.abs(n int) RETURNS int RETURN -1",
]


@dataclass
class Script:
    """Each probe is a list of statements, which are undone afterwards."""

    definitions: list[str] = field(default_factory=list)
    changes: list[str] = field(default_factory=list)
    probes: list[list[str]] = field(default_factory=list)
    #: They come last, because they may remove definitions.
    drops: list[str] = field(default_factory=list)


def settings(rng: random.Random, *, with_path: bool = True) -> list[str]:
    chosen = {"TimeZone": ZONES, "DateStyle": DATE_STYLES, "IntervalStyle": INTERVAL_STYLES}
    path = rng.choice(PATHS) if with_path else "public"
    return [*(f"SET {name} = '{rng.choice(values)}'" for name, values in chosen.items()), f"SET search_path = {path}"]


class Generator:
    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self._tables = {"t": "t", "u": "u"}
        self._columns = {table: list(names) for table, names in COLUMNS.items()}

    def _typed(self, texts: list[str], name: str) -> str:
        text = self._rng.choice(texts)
        return self._rng.choice([f"'{text}'::{name}", f"{name} '{text}'", f"CAST('{text}' AS {name})"])

    def _literal(self, texts: list[str], name: str) -> str:
        return self._rng.choice([f"'{self._rng.choice(texts)}'", self._typed(texts, name)])

    def _test(self, row: str, *, is_immutable: bool) -> str:
        rng = self._rng
        instant, compare = self._literal(INSTANTS, "timestamptz"), rng.choice(["<", ">="])
        tests = [
            f"{row}at {compare} {instant}",
            f"{row}at BETWEEN '2024-01-01 20:00' AND {instant}",
            f"{row}at <@ '[2024-01-02,01/02/2024 12:00]'::tstzrange",
            f"{row}at {compare} ANY ('{{2024-01-02 01:00,2024-01-02 04:00}}')",
            f"coalesce(nullif({row}at, '2024-01-01 23:00'), {instant}) {compare} '2024-01-02 09:00'",
            f"{row}d {compare} {self._literal(DATES, 'date')}",
            f"{row}d NOT IN ('01/03/2024', '02/02/2024', '03/01/2024')",
            f"{row}span {compare} {self._literal(INTERVALS, 'interval')}",
            f"score({row}a) {compare} abs({row}b)",
        ]
        if not is_immutable:
            tests.append(f"{row}at + {self._typed(INTERVALS, 'interval')} {compare} {instant}")
        return rng.choice(tests)

    def condition(self, row: str = "", *, is_immutable: bool = False) -> str:
        tests = [self._test(row, is_immutable=is_immutable) for _ in range(self._rng.randint(1, 2))]
        return "(" + self._rng.choice([" AND ", " OR "]).join(tests) + ")"

    def query(self) -> str:
        test, instant = self.condition(), self._literal(INSTANTS, "timestamptz")
        return self._rng.choice([
            f"SELECT * FROM t WHERE {test}",
            f"SELECT k, a, b AS n FROM t WHERE {test} ORDER BY a, b, k LIMIT 5",
            f"SELECT t.*, c FROM t JOIN u ON u.k = t.k WHERE {test} OR since < {instant}",
            f"SELECT * FROM t LEFT JOIN u USING (k) WHERE {test}",
            f"SELECT * FROM t NATURAL JOIN u WHERE {test}",
            f"SELECT a FROM t WHERE k IN (SELECT k FROM u WHERE c > b OR since > {instant})",
            f"SELECT at > {instant} AS late, count(*) AS n FROM t GROUP BY late",
            f"SELECT a + b AS x, max(at) AS at FROM t WHERE {test} GROUP BY a + b HAVING min(k) < 15",
            f"WITH w AS (SELECT a, at FROM t WHERE {test}) SELECT w.a, c FROM w, u WHERE a = c",
            f"SELECT z.a, (SELECT c FROM u WHERE u.k = z.k) FROM (SELECT * FROM t WHERE {test}) z",
            f"SELECT k, at FROM t WHERE {test} UNION SELECT c, since FROM u UNION SELECT 99, {instant}",
            f"SELECT k, sum(b) OVER (PARTITION BY a ORDER BY at) AS n FROM public.t WHERE {test}",
            f"SELECT x, n FROM t AS one (x, n) WHERE {self._rng.choice(['b > 1', f'at < {instant}'])}",
            f"SELECT (ROW(u.*))::text AS x FROM u WHERE since < {instant} AND EXISTS (TABLE t)",
            f"SELECT DISTINCT ON (a) a, t.b FROM t WHERE {test} ORDER BY a, t.b, k",
        ])  # fmt: skip

    def change(self) -> str:
        test, instant = self.condition(), self._literal(INSTANTS, "timestamptz")
        return self._rng.choice([
            f"DELETE FROM t WHERE {test} AND a <> x",
            f"DELETE FROM t USING u WHERE t.k = c AND {test}",
            f"DELETE FROM u WHERE k IN (SELECT k FROM t WHERE {test} AND b < c)",
            f"UPDATE t SET a = b + x, at = {instant} WHERE {test}",
            f"UPDATE t AS one SET (a, b) = (c, one.a) FROM u WHERE u.k = one.k AND {test}",
            f"INSERT INTO u SELECT k + 100, a, at FROM t WHERE {test}",
            f"""INSERT INTO u VALUES (2, x, {instant})
                ON CONFLICT (k) DO UPDATE SET c = u.c + excluded.c, since = excluded.since""",
            f"WITH w AS (DELETE FROM t WHERE {test} RETURNING *) INSERT INTO log SELECT 'gone', a * 10 + b FROM w",
            f"""MERGE INTO u USING t ON t.k = u.k WHEN MATCHED AND {test} AND since IS NOT NULL
                THEN UPDATE SET c = c + a
                WHEN NOT MATCHED THEN INSERT (k, since) VALUES (t.k, {instant})""",
        ])  # fmt: skip

    def _definitions(self) -> list[str]:
        instant = self._typed(INSTANTS, "timestamptz")
        later = f"{instant} + {self._typed(INTERVALS, 'interval')}"
        bound = self._literal(INSTANTS[:2], "timestamptz")
        part, predicate, generated = (self.condition(is_immutable=True) for _ in range(3))
        return [
            *(f"CREATE VIEW v{number} AS {self.query()}" for number in range(4)),
            f"CREATE VIEW simple AS SELECT * FROM t WHERE {self.condition()}",
            f"CREATE MATERIALIZED VIEW m AS {self.query()}",
            f"CREATE FUNCTION f(x int, n timestamptz DEFAULT {later}) RETURNS bigint"
            f" RETURN (SELECT sum(k + x) FROM t WHERE {self.condition()} OR at > n)",
            f"CREATE FUNCTION g() RETURNS SETOF text BEGIN ATOMIC SELECT q::text FROM ({self.query()}) q; END",
            f"CREATE FUNCTION h(n timestamptz) RETURNS boolean RETURN n < {self._literal(INSTANTS, 'timestamptz')}",
            *(f"CREATE PROCEDURE p{number}(x int) BEGIN ATOMIC {self.change()}; END" for number in range(3)),
            f"CREATE POLICY visible ON t USING ({self.condition()} OR EXISTS (SELECT FROM u WHERE c = b + 3))",
            f"CREATE TRIGGER fire AFTER UPDATE ON t FOR EACH ROW WHEN {self.condition('new.')} EXECUTE FUNCTION note()",
            f"CREATE INDEX part ON t (a, {part}) WHERE {predicate}",
            f"CREATE DOMAIN moment AS timestamptz DEFAULT {later} CHECK (VALUE <> '2024-01-02 05:00')",
            f"""CREATE TABLE w (k int, a int, b int, at timestamptz, d date, span interval, m moment,
                computed timestamptz DEFAULT {later}, g boolean GENERATED ALWAYS AS {generated} STORED,
                CHECK {self.condition()})""",
            "CREATE TABLE parted (at timestamptz) PARTITION BY RANGE (at)",
            f"CREATE TABLE early PARTITION OF parted FOR VALUES FROM (MINVALUE) TO ({bound})",
            "CREATE TABLE rest PARTITION OF parted DEFAULT",
        ]

    def _schema_change(self) -> str:
        rng = self._rng
        table = rng.choice(list(self._tables))
        name, columns = self._tables[table], self._columns[table]
        free = rng.choice([spare for spare in SPARE_NAMES if spare not in columns] or [f"c{len(columns)}"])
        kind = rng.choice(["column"] * 4 + ["add"] * 2 + ["table"])
        if kind == "add":
            columns.append(free)
            return f'ALTER TABLE public.{name} ADD "{free}" int DEFAULT 1'
        if kind == "table":
            self._tables[table] = rng.choice(sorted({"t", "u", "one", "z", "events"} - set(self._tables.values())))
            return f"ALTER TABLE public.{name} RENAME TO {self._tables[table]}"
        at = rng.randrange(len(columns))
        old, columns[at] = columns[at], free
        return f'ALTER TABLE public.{name} RENAME "{old}" TO "{free}"'

    def _probes(self) -> list[list[str]]:
        t, u = (f"public.{name}" for name in self._tables.values())
        k, a, b, at, d, span = (f'"{name}"' for name in self._columns["t"][:6])
        tables = [f"TABLE {t}", f"TABLE {u}", "TABLE public.log"]
        row = f"SELECT {k}, {a}, {b}, {at}, {d}, {span} FROM {t}"
        return [
            *([f"TABLE public.v{number}"] for number in range(4)),
            ["DELETE FROM public.simple", f"TABLE {t}"],
            ["REFRESH MATERIALIZED VIEW public.m", "TABLE public.m"],
            ["SELECT public.f(1)"],
            ["SELECT public.g()"],
            [f"SELECT {k} FROM {t} WHERE public.h({at})"],
            *([f"CALL public.p{number}(1)", *tables] for number in range(3)),
            [f"GRANT SELECT ON {t}, {u} TO clerk", f"ALTER TABLE {t} ENABLE ROW LEVEL SECURITY",
             "SET ROLE clerk", f"TABLE {t}"],
            [f"UPDATE {t} SET {k} = {k}", "TABLE public.log"],
            *([f"INSERT INTO public.w {row} WHERE {k} = {key} RETURNING *"] for key in range(0, 20, 3)),
            ["""SELECT ('2024-01-01 20:00+00'::timestamptz + i * interval '30 min')::public.moment
                FROM generate_series(0, 18) i"""],
            [f"INSERT INTO public.parted SELECT {at} FROM {t}", "TABLE public.early"],
        ]  # fmt: skip

    def script(self) -> Script:
        script = Script()
        for definition in self._definitions():
            script.definitions += [*settings(self._rng, with_path=False), definition]
        script.changes = [*DECOYS, *(self._schema_change() for _ in range(self._rng.randint(1, 6)))]
        script.changes += ["ALTER FUNCTION public.score RENAME TO points", "ALTER FUNCTION public.f RENAME TO f2"]
        script.changes += ["ALTER FUNCTION public.f2 RENAME TO f", "ALTER TABLE public.w ALTER k TYPE bigint"]
        script.probes = self._probes()
        for table, name in self._tables.items():
            script.drops += [f'ALTER TABLE public.{name} DROP "{column}"' for column in self._columns[table]]
        script.drops += ["DROP FUNCTION public.points", f"DROP TABLE public.{self._tables['u']} CASCADE"]
        script.drops += [
            "SELECT relname FROM pg_class WHERE relkind IN ('v', 'm') AND relnamespace = 'public'::regnamespace"
        ]
        script.drops += ["SELECT proname FROM pg_proc WHERE pronamespace = 'public'::regnamespace"]
        return script
