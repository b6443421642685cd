"""Selects the rows of the benchmark page's summary and of the README.

They are read from the page's detailed tables, because a partial run's report lacks the figures of the other groups.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator


@dataclass(frozen=True)
class Choice:
    """A row of the detailed tables that the summary repeats."""

    group: str
    pattern: str
    """A regular expression for the measurement's whole name."""
    peer: str
    """The start of the peer's name. If several peers match, the summary shows the strongest."""
    label: str
    """The name in the summary, which can refer to the pattern's groups."""
    in_readme: bool = False


CHOICES = (
    Choice("serve_tpcc", "(TPC-C new orders, .*)", "PostgreSQL", r"\1", in_readme=True),
    Choice("serve_tpch", "(22 TPC-H queries .*)", "PostgreSQL", r"\1", in_readme=True),
    Choice("serve_tpch", "(22 TPC-H queries .*)", "DuckDB", r"\1", in_readme=True),
    Choice("serve_shapes", r"(\d+ statements of web .*)", "PostgreSQL", r"\1", in_readme=True),
    Choice("serve_shapes", "the worst of .*", "PostgreSQL", "The worst of those that take over 1 ms", in_readme=True),
    Choice("serve_loads", "pg_restore of a shop .*", "PostgreSQL", "pg_restore with many indexes and foreign keys"),
    Choice("mysql_sysbench", "(sysbench oltp_read_write.*)", "MariaDB", r"\1"),
    Choice("mysql_sysbench", r"(sysbench oltp_write_only, \d+ threads)", "MariaDB", r"\1"),
    Choice("distributed", "commits of one row from (.*)", "PostgreSQL", r"Distributed: commits from \1"),
    Choice("commit1", "(durable commits, 1 thread)", "SQLite", r"Embedded: \1", in_readme=True),
    Choice("commit16", "(durable commits, 16 threads)", "SQLite", r"Embedded: \1", in_readme=True),
    Choice("reads", "point reads of typed rows", "SQLite", "Embedded: point reads in the cache"),
    Choice("mixes", "(index lookups, 1 thread), data ten .*", "SQLite", r"Embedded: \1, beyond the cache"),
    Choice("tpch", "load of lineitem from Parquet.*", "DuckDB", "Embedded: load from Parquet"),
    Choice("tpch", r"(TPC-H Q6 at scale [\d.]+, repeated)", "DuckDB", r"Embedded: \1", in_readme=True),
    Choice("sql_tpch", "(22 TPC-H queries) in SQL(.*)", "DuckDB", r"Embedded: \1\2", in_readme=True),
    Choice("shared", "kill -9 of the owner.*", "PostgreSQL", "Failover after kill -9: gap in commits", in_readme=True),
    Choice("restore", "restore of (.* GB, to completion)", "pg_basebackup", r"Restore of \1"),
)


@dataclass(frozen=True)
class Comparison:
    """Two figures of a measurement, as the page prints them."""

    machine: str
    groups: tuple[str, ...]
    """The groups whose rows share the table."""
    what: str
    ours: str
    peer_name: str
    peer: str

    @property
    def speedup(self) -> float:
        """How many times faster aurora-engine is, for a rate or a time. Below 1 it is slower."""
        ours, peer = (float(figure.split()[0].replace(",", "")) for figure in (self.ours, self.peer))
        return ours / peer if "/" in self.ours else peer / ours

    @property
    def result(self) -> str:
        """The speedup in words."""
        factor = f"{max(self.speedup, 1 / self.speedup):.1f}"
        return "about equal" if factor == "1.0" else f"{factor} x {'faster' if self.speedup > 1 else 'slower'}"


@dataclass(frozen=True)
class Highlight:
    """A row of the summary."""

    choice: Choice
    label: str
    comparison: Comparison


def machine_of(text: str) -> str | None:
    """Return the machine that the description of a run names."""
    found = re.search("Measured on (.* file system)", text)
    return found[1] if found else None


def comparisons(results: str) -> Iterator[Comparison]:
    """Read the rows that have two figures back from the text that `publish.results` wrote."""
    machine = usual_peer = what = ours = ""
    groups: tuple[str, ...] = ()
    for line in results.splitlines():
        cells = line.split("|")[1:-1]
        if named := machine_of(line):
            machine = named
        elif line.startswith("Groups: "):
            groups = tuple(re.findall(r"`(\w+)`", line))
        elif line.startswith("|Measurement|"):
            usual_peer = cells[2].removesuffix(", or as named") if "Ratio" in cells else ""
        elif cells and usual_peer:
            # A row without a name compares the measurement above it with another peer.
            what, ours = cells[:2] if cells[0] else (what, ours)
            peer_name, _, peer = cells[2].rpartition(": ")
            if all(re.match("[0.]*[1-9]", figure) for figure in (ours, peer)):
                yield Comparison(machine, groups, what, ours, peer_name or usual_peer, peer)


def highlights(results: str) -> list[Highlight]:
    """Return the summary's rows. A choice that was not measured is left out."""
    rows, chosen = list(comparisons(results)), []
    for choice in CHOICES:
        candidates = [
            Highlight(choice, found.expand(choice.label), row)
            for row in rows
            if choice.group in row.groups and row.peer_name.startswith(choice.peer)
            if (found := re.fullmatch(choice.pattern, row.what))
        ]
        # A later group of the same table may repeat the measurement at another scale.
        if first := [it for it in candidates if it.comparison.what == candidates[0].comparison.what]:
            chosen.append(min(first, key=lambda it: it.comparison.speedup))
    return chosen


def tables(rows: list[Highlight], stated_machine: str | None = None) -> str:
    """Format the rows as one Markdown table for each machine. A sole machine that is already stated gets no caption."""
    parts = []
    machines = list(dict.fromkeys(row.comparison.machine for row in rows))
    for machine in machines:
        lines = ["| Measurement | aurora-engine | Compared with | Result |", "|---|---|---|---|"]
        for row in (row for row in rows if row.comparison.machine == machine):
            it = row.comparison
            lines.append(f"| {row.label} | {it.ours} | {it.peer_name}: {it.peer} | {it.result} |")
        if machines != [stated_machine]:
            parts.append(f"On {machine}:")
        parts.append("\n".join(lines))
    return "\n\n".join(parts)
