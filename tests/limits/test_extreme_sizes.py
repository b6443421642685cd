"""No built-in function crashes, takes all memory or outlasts its timeout, whatever the size of its arguments.

The calls are generated from the table of functions. They run in a child process with capped memory. Time is the
processor's, so a busy machine does not matter.
"""

from __future__ import annotations

import random
import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine import _engine
from aurora_engine import exceptions as ex
from tests.limits.child import run_capped
from tests.support import QUICK, size

TIMEOUT_MS = 200
# The promise is one second in an optimized build. Work that grows faster than these arguments takes far longer.
CPU_SECONDS_MAX = 5
SHARDS = 24
# A quick linear pass is not interrupted, and the unoptimized build makes it slow.
TEXT_BYTES = size(quick=300_000, full=1_500_000)
ITEMS = 40_000
# The call has not reached the function: a syntax error, or no function with such arguments.
NOT_CALLED = {"42601", "42883", "42809", "42725", "42804"}

TEXTS = [
    "a" * TEXT_BYTES,
    "a*b|a",
    "é '\\" * (TEXT_BYTES // 5),
    "%" + "a_" * 2000 + "b",
    "9" * TEXT_BYTES,
    "a",
    "[" * TEXT_BYTES,
    "%1$s" * (TEXT_BYTES // 4),
    "$" + "**[*]" * 40,
    "$2a$31$" + "a" * 22,
    "$1$a",
    "",
    "[]",
]
JSONS = [
    "[" + ",".join(f"[{n}]" for n in range(ITEMS)) + "]",
    "[" + ",".join(f"[{ITEMS - 1}]" for _ in range(ITEMS)) + "]",
    "{" + ",".join(f'"{n}":{n}' for n in range(ITEMS)) + "}",
    "[" * 99 + f'"{"a" * TEXT_BYTES}"' + "]" * 99,
    "[" + ",".join(["1e100000"] * 2000) + "]",
]
NUMBERS = ["9" * 131_072, "7" * 100_000 + "." + "3" * 16_383, "1e-16383", "1." + "0" * 5000 + "1", "-2.5", "5999.5"]
INT4 = ["2147483647", "1", "3000000", "-2147483648", "32177"]
VALUES: dict[str, list[Any]] = {
    "text": TEXTS,
    "character": TEXTS[:3],
    "name": TEXTS[:3],
    "bytea": [b"a" * TEXT_BYTES, b"%" + b"a_" * 2000 + b"b", b"\xff" * TEXT_BYTES, b"a"],
    "json": JSONS,
    "jsonb": JSONS,
    "numeric": NUMBERS,
    "smallint": ["32767", "-32768", "1"],
    "integer": INT4,
    "oid": ["4294967295", "0"],
    "bigint": ["9223372036854775807", "-9223372036854775808", *INT4[1:]],
    "real": ["3e38", "1e-45"],
    "double precision": ["1.7e308", "5e-324", "0.5"],
    "boolean": ["true", "false"],
    "ltree": ["a" + ".a" * 65_534, "a" + ".a" * 30_000 + ".b", ""],
    "lquery": ["*" + ".*.a" * 30_000, "a" + "|b%@*" * ITEMS + ".*"],
    "ltxtquery": ["b" + "|b@" * ITEMS, "!(" * ITEMS + "a" + ")" * ITEMS],
    "query_int": ["1" + "|2" * ITEMS, "!(" * ITEMS + "1" + ")" * ITEMS],
    "date": ["5874897-12-31", "4714-11-24 BC"],
    "time without time zone": ["24:00", "00:00"],
    "timestamp without time zone": ["4714-11-25 BC", "294246-12-31"],
    "timestamp with time zone": ["4714-11-25 BC", "294246-12-31"],
    "interval": ["1 us", "2147483647 mons 2147483647 days"],
    "uuid": ["f" * 32],
    "bit": ["10" * (TEXT_BYTES // 2), "1" * 5000 + "0"],
    "bit varying": ["10" * (TEXT_BYTES // 2), "1"],
    "money": ["92233720368547758.07", "-92233720368547758.08"],
    "inet": ["255.255.255.255", "::/0"],
    "numrange": [f"[{NUMBERS[2]},{NUMBERS[0]}]", "(,)"],
    "nummultirange": ["{" + ",".join(f"[{n},{n}.5)" for n in range(ITEMS)) + "}", "{(,)}"],
    "citext": TEXTS[:4],
    "hstore": [",".join(f"{n}=>{n}" for n in range(ITEMS)), f"a=>{TEXTS[0]},b=>{TEXTS[4]}"],
    "jsonpath": ["$" + ".**" * 40, "$.** < $.**", "-" * 6600 + "$", "$" + " * $" * 4900, "$.**.datetime()"],
    "text[]": [[str(n) for n in range(ITEMS)], ["0"] * ITEMS, ["a" * TEXT_BYTES] * 2],
    "integer[]": [[2147483647], [3000, 3000], list(range(ITEMS))],
    "double precision[]": [[0.5] * ITEMS],
    "numeric[]": ["{" + ",".join(["1e100000"] * 2000) + "}", "{" + ",".join(["1e-16383"] * ITEMS) + "}"],
}
# The plain names of these types mean a length of 1.
WITHOUT_LENGTH = {"character": "bpchar", "bit": '"bit"'}
# What stands for a parameter of any type, and for an array of it.
ELEMENTS = ["text", "numeric", "integer"]
RANGES = {"anyrange": "numrange", "anymultirange": "nummultirange"}

# MySQL converts every argument, so its functions get these whatever they declare.
MYSQL_MOMENTS = ["9999-12-31 23:59:59", "838:59:59", TEXTS[4]]
MYSQL_NUMBERS = ["9" * 65, "1e308", "-0." + "0" * 29 + "1", TEXTS[4]]
OWN_SYNTAX = {"mysql_get_format", "mysql_json_object", "mysql_timestampdiff"}
# The syntax that leads to those, and to the functions that only the binder calls.
MYSQL_FORMS = [
    *(f"? {operator} ?" for operator in ["+", "*", "/", "DIV", "%", "<<", "&", "<", "<=>", "LIKE", "REGEXP"]),
    *(f"CAST(? AS {to})" for to in ["SIGNED", "DECIMAL(65,30)", "DOUBLE", "DATETIME", "TIME", "JSON", "BINARY"]),
    *(f"{name}(?, ?)" for name in ["regexp_like", "regexp_substr", "regexp_instr", "locate", "find_in_set", "field"]),
    *(f"{name}(?, ?)" for name in ["greatest", "strcmp", "str_to_date", "round", "truncate", "json_objectagg"]),
    *(f"{name}(?)" for name in ["group_concat", "json_arrayagg", "bit_xor"]),
    "regexp_replace(?, ?, ?)",
    "get_format(DATETIME, ?)",
    "json_object(?, ?)",
    "timestampdiff(MICROSECOND, ?, ?)",
    "? LIKE ? ESCAPE '|'",
    "? MEMBER OF (?)",
    "? + INTERVAL ? DAY_MICROSECOND",
]


@dataclass
class Call:
    dialect: str
    form: str
    """An expression with ``{}`` for each argument."""
    types: list[str]


def form_of(name: str, count: int) -> str:
    arguments = ["{}"] * count
    if not name.isidentifier():
        return f" {name} ".join(arguments) if count == 2 else f"{name} {{}}"
    if name in ("mode", "percentile_cont", "percentile_disc"):
        return f"{name}({', '.join(arguments[1:])}) WITHIN GROUP (ORDER BY {{}})"
    return f'"{name}"({", ".join(arguments)})'


def calls() -> Iterator[Call]:
    for name, _, is_variadic, signatures in _engine.sql_functions():
        for declared in signatures:
            types = declared + declared[-1:] * 2 * is_variadic
            if not types or name.startswith("mysql__") or name in OWN_SYNTAX or "anyenum" in types:
                continue
            if name.startswith("mysql_"):
                yield Call("mysql", f"{name.removeprefix('mysql_')}({', '.join(['{}'] * len(types))})", types)
                continue
            elements = ELEMENTS if any("any" in ty for ty in types) else ELEMENTS[:1]
            if name in ("#=", "populate_record"):
                elements = ["record"]
            for element in ["numeric"] if RANGES.keys() & types else elements:
                array = {"anyarray": f"{element}[]", "anycompatiblearray": f"{element}[]"} | RANGES
                exact = [array.get(ty, element if "any" in ty else ty) for ty in types]
                yield Call("postgresql", form_of(name, len(types)), exact)
    for source in ("text", "numeric", "jsonb", "bytea", "numeric[]"):
        for target in VALUES:
            yield Call("postgresql", f"{{}}::text::{target}", [source])
    for form in MYSQL_FORMS:
        yield Call("mysql", form.replace("?", "{}"), ["text"] * form.count("?"))


def choices(dialect: str, ty: str) -> list[Any]:
    if ty in ("record", '"any"'):
        return TEXTS
    if dialect == "mysql" and ty.startswith(("time", "date", "interval")):
        return MYSQL_MOMENTS
    if dialect == "mysql" and ty == "numeric":
        return MYSQL_NUMBERS
    return VALUES.get(ty, ["{}"])


def argument_lists(call: Call) -> list[tuple[int, ...]]:
    """Positions in the choices for each parameter: the first with the second, equal ones, and some at random."""
    counts = [len(choices(call.dialect, ty)) for ty in call.types]
    chance = random.Random(call.form)
    picks = [tuple(min(at, 1, count - 1) for at, count in enumerate(counts))]
    picks += [tuple(at % count for count in counts) for at in range(max(counts))]
    picks += [tuple(map(chance.randrange, counts)) for _ in range(4 * len(counts))]
    return list(dict.fromkeys(picks))


def statement(call: Call) -> str:
    def parameter(number: int, ty: str) -> str:
        if call.dialect == "mysql":
            return "?"
        return f"ROW(${number}::text)" if ty == "record" else f"${number}::{WITHOUT_LENGTH.get(ty, ty)}"

    expression = call.form.format(*(parameter(number, ty) for number, ty in enumerate(call.types, 1)))
    return f"SELECT count(x) FROM (SELECT {expression} AS x) s"


def faults_of(call: Call, session: au.SqlSession) -> Iterator[str]:
    text, states = statement(call), set()
    for number, picks in enumerate(argument_lists(call)):
        # A function may itself report a syntax error, as for its options, so go on until one call has reached it.
        if number >= size(quick=4, full=100) and not states <= NOT_CALLED:
            break
        # The parent shows this line if the process dies.
        print(text, picks, flush=True)
        arguments = [choices(call.dialect, ty)[at] for ty, at in zip(call.types, picks, strict=True)]
        started, state = time.process_time(), None
        try:
            session.sql(text, arguments)
        except ex.AuroraError as error:
            state = getattr(error, "sqlstate", None) or "XX000"
        states.add(state)
        if (seconds := time.process_time() - started) > CPU_SECONDS_MAX or state == "XX000":
            yield f"{text} with {picks}: {state} after {seconds:.1f} s"
    # Some types report invalid text as a syntax error.
    if states <= NOT_CALLED and "::" not in call.form:
        yield f"{text} does not reach the function: {states}"


def check(first: int, step: int) -> None:
    with au.open(memory=True) as db:
        for (name,) in db.sql("SELECT name FROM pg_available_extensions").to_text():
            db.sql(f'CREATE EXTENSION IF NOT EXISTS "{name}"')
        sessions = {dialect: db.sql_session(dialect=dialect) for dialect in ("postgresql", "mysql")}
        sessions["postgresql"].sql(f"SET statement_timeout = {TIMEOUT_MS}")
        sessions["mysql"].sql(f"SET max_execution_time = {TIMEOUT_MS}")
        faults = [fault for call in list(calls())[first::step] for fault in faults_of(call, sessions[call.dialect])]
    assert not faults, "\n".join(faults)


@pytest.mark.parametrize("shard", range(1 if QUICK else SHARDS))
def test_every_function_ends_in_time(shard: int) -> None:
    child = run_capped(f"from {__name__} import check; check({shard}, {SHARDS})")
    assert child.returncode == 0, f"last call: {child.stdout.splitlines()[-1:]}\n{child.stderr[-4000:]}"
