"""Random expressions over some columns, all of them well typed."""

from __future__ import annotations

import operator
from dataclasses import replace
from functools import partial
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc
from hypothesis import strategies as st

import aurora_engine as au

from .terms import Function, Term, arithmetic, binary, comparable, constant, is_in
from .values import values

INT, FLOAT, TEXT, DATE = pa.int64(), pa.float64(), pa.string(), pa.date32()
COMPARISONS = st.sampled_from(["<=", ">=", "<>", "<", ">", "="])


def part(name: str, sql: str, kernel: Any) -> Function:
    return Function(lambda e: getattr(e.dt, name)(), sql + "({})::hugeint", kernel, INT, 10_000)


def search(name: str, sql: str, kernel: Any, patterns: list[str], **options: Any) -> list[Function]:
    def one(pattern: str) -> Function:
        ours = operator.methodcaller(name, pattern, **options)
        return Function(lambda e: ours(e.str), sql.replace("?", f"'{pattern}'"), partial(kernel, pattern=pattern))

    return [one(pattern) for pattern in patterns]


PATTERNS = ["", "%", "a%", "%b", "_", "%ä%", "Ä_%", "a_b", "a\\%b", "a%b", "%A%", "%a%a%", "_%b%", "%1"]
PIECES = ["", "a", "b", "ä", "%", "ab", "aa", "1", "🦀"]
REGEXES = ["a", "^a", "b$", "[ab]+1", "a|ä", "^.b", r"\d", ""]
SEARCHES = [
    *search("like", r"{} like ? escape '\'", pc.match_like, PATTERNS),
    *search("ilike", r"{} ilike ? escape '\'", partial(pc.match_like, ignore_case=True), PATTERNS),
    *search("starts_with", "starts_with({}, ?)", pc.starts_with, PIECES),
    *search("ends_with", "ends_with({}, ?)", pc.ends_with, PIECES),
    *search("contains", "contains({}, ?)", pc.match_substring, PIECES, literal=True),
    *search("contains", "regexp_matches({}, ?)", pc.match_substring_regex, REGEXES),
]

NOT = Function(operator.invert, "not {}", pc.invert)
IS_NULL = Function(lambda e: e.is_null(), "{} is null", pc.is_null)
COALESCE = Function(au.coalesce, "coalesce({}, {})", pc.coalesce)
CASE = Function(
    lambda when, then, otherwise: au.when(when).then(then).otherwise(otherwise),
    "case when {} then {} else {} end",
    lambda when, then, otherwise: pc.if_else(when.fill_null(False), then, otherwise),
)
SIGNS = [Function(operator.neg, "- {}", pc.negate), Function(abs, "abs({})", pc.abs)]
DAYS_BETWEEN = Function(operator.sub, "({} - {})::hugeint", lambda a, b: pc.days_between(b, a), INT, 4_000_000)
CONCATENATE = Function(operator.add, "{} || {}", lambda a, b: pc.binary_join_element_wise(a, b, ""), TEXT)
TO_TEXT = Function(lambda e: e.cast(str), "{}::text", lambda a: a.cast(TEXT), TEXT)
# By way of the text, as the oracles round twice otherwise.
TO_FLOAT = Function(lambda e: e.cast(float), "{}::text::double", lambda a: a.cast(TEXT).cast(FLOAT), FLOAT)
OF_DATES = [
    *(part(name, name, getattr(pc, name)) for name in ("year", "quarter", "month", "day")),
    part("weekday", "isodow", partial(pc.day_of_week, count_from_zero=False)),
    part("ordinal_day", "dayofyear", pc.day_of_year),
    part("week", "week", pc.iso_week),
    part("iso_year", "isoyear", pc.iso_year),
]
OF_TIMES = [part(name, name, getattr(pc, name)) for name in ("hour", "minute", "second")]
OF_MOMENTS = [*OF_DATES, *OF_TIMES, Function(lambda e: e.dt.date(), "{}::date", lambda a: a.cast(DATE), DATE)]
FUNCTIONS = {
    "bool": [NOT, TO_TEXT],
    "int": [TO_TEXT, TO_FLOAT],
    "decimal": [TO_FLOAT],
    "float": [
        Function(lambda e: e.is_nan(), "isnan({})", pc.is_nan),
        Function(lambda e: e.floor(), "floor({})", pc.floor, FLOAT),
        Function(lambda e: e.ceil(), "ceil({})", pc.ceil, FLOAT),
        Function(lambda e: e / 3, "{} / 3", lambda a: pc.divide(a, 3.0), FLOAT),
    ],
    "text": [
        Function(lambda e: e.str.to_lowercase(), "lower({})", pc.utf8_lower, TEXT),
        Function(lambda e: e.str.to_uppercase(), "upper({})", pc.utf8_upper, TEXT),
        Function(lambda e: e.str.strip_chars(), "trim({})", pc.utf8_trim_whitespace, TEXT),
        Function(lambda e: e.str.slice(1, 2), "substr({}, 2, 2)", lambda a: pc.utf8_slice_codeunits(a, 1, 3), TEXT),
        Function(lambda e: e.str.len_chars(), "length({})::hugeint", pc.utf8_length, INT, 100_000),
        Function(lambda e: e.str.len_bytes(), "strlen({})::hugeint", pc.binary_length, INT, 100_000),
    ],
    "date": [*OF_DATES, TO_TEXT],
    "time": OF_TIMES,
    "timestamp": OF_MOMENTS,
    "instant": OF_MOMENTS,
}


def values_for(term: Term) -> st.SearchStrategy[Any]:
    """Values of a term's type, mostly such as it has."""
    likely = [value for value in term.likely if value is not None]
    sources = [st.sampled_from(likely)] * 2 if likely else []
    return st.sampled_from([*sources, values(term.type)]).flatmap(lambda source: source)


@st.composite
def operands(draw: st.DrawFn, columns: list[Term], beside: Term) -> Term:
    """A constant or a column that goes with a term; of exact numbers, also one of another scale."""
    other = constant(draw(values_for(beside)), beside.type)
    match draw(st.sampled_from(["constant", "constant", "column", "scale"])):
        case "column":
            others = [term for term in columns if term is not beside]
        case "scale" if beside.is_exact:
            others = [constant(draw(values(of)), of) for of in (pa.int8(), pa.decimal128(6, 3))]
        case _:
            others = []
    return draw(st.sampled_from([term for term in others if comparable(beside, term)] or [other]))


@st.composite
def expressions(draw: st.DrawFn, columns: list[Term], depth: int = 2) -> Term:
    """An expression of any type. Half are bare columns, for which the kernels have the most shortcuts."""
    if not depth or not draw(st.booleans()):
        return draw(st.sampled_from(columns))
    term = draw(expressions(columns, depth - 1))
    is_number = term.is_exact or term.kind == "float"
    wide = {"int": INT, "float": FLOAT}.get(term.kind, term.type)
    match draw(st.sampled_from(["operator"] * 3 + ["function"] * 3 + ["sign", "choice", "condition"])):
        case "operator" if is_number:
            return arithmetic(term, draw(st.sampled_from("+-*")), draw(operands(columns, term))) or term
        case "operator" if term.kind in {"date", "text"}:
            return (DAYS_BETWEEN if term.kind == "date" else CONCATENATE)(term, draw(operands(columns, term)))
        case "sign" if is_number:
            return replace(draw(st.sampled_from(SIGNS)), type=wide, bound=term.bound)(term)
        case "function" | "operator" if term.kind in FUNCTIONS:
            # The oracles write decimals of many places in ways of their own: 1E-10, .5
            more = [TO_TEXT] if 0 < term.scale <= 6 else []
            return draw(st.sampled_from(FUNCTIONS[term.kind] + more))(term)
        case "condition":
            return draw(conditions(columns, depth - 1))
    other = constant(draw(values_for(term)), term.type)
    function, first = (CASE, [draw(conditions(columns, 0))]) if draw(st.booleans()) else (COALESCE, [])
    return replace(function, type=wide, bound=max(term.bound, other.bound))(*first, term, other)


@st.composite
def conditions(draw: st.DrawFn, columns: list[Term], depth: int = 2) -> Term:
    """An expression that is true, false or null."""
    shape = draw(st.sampled_from(["compare"] * 4 + ["between", "in", "in", "null", "and", "or", "or", "not", "not"]))
    if depth and shape in {"and", "or", "not"}:
        inner = conditions(columns, depth - 1)
        return NOT(draw(inner)) if shape == "not" else binary(draw(inner), shape, draw(inner))
    term = draw(expressions(columns, depth))
    if term.kind in {"text", "bool"} and draw(st.booleans()):
        return draw(st.sampled_from(SEARCHES))(term) if term.kind == "text" else term
    match shape:
        case "null":
            unknown = binary(term, draw(COMPARISONS), constant(None, term.type))
            return draw(st.sampled_from([NOT(IS_NULL(term)), IS_NULL(term), unknown]))
        case "in":
            listed = draw(st.lists(values_for(term), min_size=1, max_size=20))
            return is_in(term, listed + draw(st.sampled_from([[], [], [None]])))
        case "between":
            low, high = (constant(end, term.type) for end in sorted(draw(values_for(term)) for _ in range(2)))
            both = binary(binary(term, ">=", low), "and", binary(term, "<=", high))
            return replace(both, ours=term.ours.is_between(low.ours, high.ours))
    left, right = draw(st.permutations([term, draw(operands(columns, term))]))
    return binary(left, draw(COMPARISONS), right)
