"""Random queries: steps, each of which is said to the engine, to DuckDB and to pyarrow."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import reduce
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc
from hypothesis import strategies as st

import aurora_engine as au

from .aggregates import Aggregate, aggregates
from .expressions import conditions, expressions, values_for
from .tables import Table
from .terms import Term, bound_of, canonical, column, is_in, widened
from .values import UUID


@dataclass(frozen=True)
class Step:
    ours: Callable[[au.Scan[Any]], au.Scan[Any]]
    sql: str
    """What follows ``from (the step before)``."""
    arrow: Callable[[pa.Table], pa.Table]


@dataclass
class Query:
    steps: list[Step]
    """Up to the one that computes the columns of the result."""
    last_steps: list[Step] = field(default_factory=list)
    """HAVING, ORDER BY and LIMIT."""
    integers: list[str] = field(default_factory=list)
    """The columns of the result that must fit an int64."""
    tolerances: dict[str, dict[str, float]] = field(default_factory=dict)
    unordered_keys: list[str] = field(default_factory=list)
    """The keys of groups that come in no particular order."""

    def ours(self, scan: au.Scan[Any]) -> pa.Table:
        return reduce(lambda scan, step: step.ours(scan), self.steps + self.last_steps, scan).to_arrow()

    def sql(self) -> str:
        return reduce(lambda sql, step: f"from ({sql}) {step.sql}", self.steps + self.last_steps, "from t")

    def arrow(self, rows: pa.Table) -> pa.Table:
        return reduce(lambda rows, step: step.arrow(rows), self.steps + self.last_steps, rows)

    def overflows(self, rows: pa.Table) -> bool:
        """Whether an integer is computed that its column cannot hold."""
        computed = Query(self.steps).arrow(rows)
        ends = [end or 0 for name in self.integers for end in pc.min_max(computed[name]).as_py().values()]
        return not all(-(2**63) <= end < 2**63 for end in ends)

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        """What hypothesis reports."""
        printer.text(self.sql())


def where(condition: Term) -> Step:
    return Step(
        lambda scan: scan.filter(condition.ours),
        f"where {condition.sql}",
        lambda rows: rows.filter(condition.arrow(rows)),
    )


def join(on: Term, keys: list[Any], how: Any, *, wider: bool) -> Step:
    """A semi-join or an anti-join, with keys of the column's type or a wider one."""
    other = pa.array(keys, pa.uuid() if on.type == UUID else on.type)
    found = is_in(on, keys or [None])
    return Step(
        lambda scan: scan.join(widened(other) if wider else other, left_on=on.ours, how=how),
        f"where coalesce({found.sql}, false) = {how == 'semi'}",
        lambda rows: rows.filter(pc.equal(found.arrow(rows).fill_null(False), how == "semi")),
    )


def select_list(named: dict[str, Any]) -> str:
    return "select " + ", ".join(f"{term.sql} as {name}" for name, term in named.items())


def ours_of(named: dict[str, Any]) -> dict[str, Any]:
    return {name: term.ours for name, term in named.items()}


def select(named: dict[str, Term]) -> Step:
    return Step(
        lambda scan: scan.select(**ours_of(named)),
        select_list(named),
        lambda rows: pa.table({name: term.arrow(rows) for name, term in named.items()}),
    )


def group(keys: dict[str, Term], wanted: dict[str, Aggregate]) -> Step:
    def arrow(rows: pa.Table) -> pa.Table:
        terms = keys | {name: aggregate.of for name, aggregate in wanted.items()}
        inputs = pa.table({name: canonical(term.arrow(rows)) for name, term in terms.items()})
        kernels = [(name, *one.arrow) for name, one in wanted.items() if not callable(one.arrow)]
        lists = [(name, "list") for name, one in wanted.items() if callable(one.arrow) and keys]
        groups = inputs.group_by(list(keys), use_threads=False).aggregate([*kernels, *lists, ([], "count_all")])
        result = {name: groups[name] for name in keys}
        for name, one in wanted.items():
            if callable(one.arrow):
                members = [each.values for each in groups[f"{name}_list"]] if keys else [inputs[name]]
                result[name] = pa.array(map(one.arrow, members), pa.float64())
            else:
                result[name] = groups[f"{name}_{one.arrow[0]}"]
        return pa.table(result)

    return Step(
        lambda scan: (scan.group_by(**ours_of(keys)) if keys else scan).agg(**ours_of(wanted)),
        select_list(keys | wanted) + (f" group by {', '.join(keys)}" if keys else ""),
        arrow,
    )


def sort(descending: dict[str, bool]) -> Step:
    """Null is less than any value, and NaN greater."""

    def arrow(rows: pa.Table) -> pa.Table:
        keys, order = {}, []
        for name, down in descending.items():
            nans = [pc.is_nan(rows[name])] if pa.types.is_floating(rows[name].type) else []
            for number, key in enumerate([rows[name].is_valid(), *nans, rows[name]]):
                keys[f"{name}_{number}"] = key
                order.append((f"{name}_{number}", "descending" if down else "ascending"))
        return rows.take(pc.sort_indices(pa.table(keys), order))

    sql = ", ".join(f"{name} {'desc nulls last' if down else 'nulls first'}" for name, down in descending.items())
    return Step(lambda scan: scan.sort(*descending, descending=list(descending.values())), f"order by {sql}", arrow)


def limit(count: int) -> Step:
    return Step(lambda scan: scan.limit(count), f"limit {count}", lambda rows: rows.slice(0, count))


LIMITS = st.lists(st.sampled_from([3, 1, 2, 10, 100, 200, 5_000, 0]).map(limit), max_size=1)


def columns_of(table: Table) -> list[Term]:
    """The columns, with bounds that hold before the changes and after."""
    written, _ = table.changes
    rows = pa.concat_tables([table.first_rows, written])
    some = pa.concat_tables([*(rows.slice(len(rows) * n // 5, 1) for n in (2, 0, 1, 3, 4)), written.slice(0, 2)])
    rare = {f"c{n}": of.rare for n, of in enumerate(table.columns)} | {"id": []}
    return [column(name, rows[name].type, bound_of(rows[name]), some[name].to_pylist() + rare[name]) for name in rare]


def named(prefix: str, terms: list[Any]) -> dict[str, Any]:
    return {f"{prefix}{number}": term for number, term in enumerate(terms)}


def integers_of(outputs: dict[str, Any]) -> list[str]:
    return [name for name, output in outputs.items() if pa.types.is_integer(output.type)]


@st.composite
def filters(draw: st.DrawFn, columns: list[Term]) -> list[Step]:
    steps = [where(draw(conditions(columns))) for _ in range(draw(st.sampled_from([0, 1, 1, 1, 2])))]
    if how := draw(st.sampled_from([None] * 6 + ["semi", "anti"])):
        on = draw(st.sampled_from(columns))
        steps.append(join(on, draw(st.lists(values_for(on) | st.none(), max_size=8)), how, wider=draw(st.booleans())))
    return steps


@st.composite
def orders(draw: st.DrawFn, names: list[str], unique: list[str]) -> Step:
    """An order by some columns, and then by those that leave no ties between different rows."""
    first = draw(st.lists(st.sampled_from(names), min_size=1, max_size=2))
    return sort({name: draw(st.booleans()) for name in first + unique})


@st.composite
def row_queries(draw: st.DrawFn, table: Table) -> Query:
    """Filters and a projection; sorted, or in the order of the key."""
    columns = columns_of(table)
    outputs = named("v", draw(st.lists(expressions(columns), min_size=1, max_size=4)))
    if draw(st.booleans()):
        outputs["id"] = columns[-1]
    order = [draw(orders(list(outputs), ["id"] if "id" in outputs else list(outputs)))] if draw(st.booleans()) else []
    return Query([*draw(filters(columns)), select(outputs)], order + draw(LIMITS), integers_of(outputs))


@st.composite
def group_queries(draw: st.DrawFn, table: Table) -> Query:
    """Filters and aggregates, perhaps with GROUP BY, HAVING, ORDER BY and LIMIT."""
    columns = columns_of(table)
    keys = named("k", [draw(expressions(columns)) for _ in range(draw(st.sampled_from([0, 1, 1, 2, 3])))])
    rows = max(1, table.count, len(table.rows))
    wanted = named("a", draw(st.lists(aggregates(columns, rows), min_size=1, max_size=4)))
    query = Query([*draw(filters(columns)), group(keys, wanted)], integers=integers_of(keys | wanted))
    query.tolerances = {name: one.tolerance for name, one in wanted.items() if one.tolerance}
    # What is only roughly equal cannot decide which rows come, or in which order.
    exact = {name: one for name, one in (wanted | keys).items() if name not in query.tolerances}
    if exact and draw(st.sampled_from([False, False, True])):
        results = [column(name, one.type, one.bound, one.likely) for name, one in exact.items()]
        query.last_steps.append(where(draw(conditions(results, 1))))
    if keys and draw(st.booleans()):
        query.last_steps += [draw(orders(list(exact), list(keys))), *draw(LIMITS)]
    else:
        query.unordered_keys = list(keys)
    return query
