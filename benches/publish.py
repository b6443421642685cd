"""Writes a run into the benchmark page, and derives the page's summary, its chart and the README's figures from it.

A run replaces the sections of the page in which it has a group. The page names the machine and the command of the last
run that replaced them all, and a section names its own only if they differ.
`python -m benches.publish [REPORT]` publishes a saved `bench-report.json`, without measuring again.
"""

from __future__ import annotations

import argparse
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from benches import report, summary
from benches.groups import GROUPS, HEADLINE_GROUPS, SECTIONS
from benches.report import HEADER, ROOT, Row

PAGE = Path("docs/reference/benchmarks.md")
CHART = PAGE.with_suffix(".svg")
README = Path("README.md")
COLUMNS = HEADER.index("Target")
"""The page shows the columns before this one. Targets are for whoever runs the benchmarks, and stay in the report."""


@dataclass(frozen=True)
class Part:
    """A generated block of a document, and the groups whose figures are replaced together in it."""

    name: str
    groups: tuple[str, ...]
    title: str = ""

    @property
    def marks(self) -> tuple[str, str]:
        return f"<!-- {self.name} -->\n", f"<!-- /{self.name} -->"

    def text_in(self, document: str) -> str:
        """Return what the document has between the marks."""
        return document.partition(self.marks[0])[2].partition(self.marks[1])[0]


PARTS = tuple(Part(f"bench-{groups[0]}", groups, title) for title, groups in SECTIONS.items())
SUMMARY = Part("bench-summary", GROUPS)
RUN = Part("bench-run", GROUPS)


def _lines(rows: list[Row]) -> list[list[str]]:
    """Return the cells of the rows. A measurement that is compared with several peers is named once."""
    lines, previous = [], list[str]()
    for row in rows:
        cells = row.cells()[:COLUMNS]
        if cells[:2] != previous:
            lines.append(cells)
        elif row.peer is not None:
            lines.append(["", "", *cells[2:]])
        previous = cells[:2]
    return lines


def _page_table(lines: list[list[str]]) -> str:
    """Format a table of the benchmark page. The header names the usual peer."""
    header = HEADER[:COLUMNS]
    peers = Counter(line[2].rpartition(": ")[0] for line in lines if line[2] != "-")
    usual = next((peer for peer, count in peers.items() if 2 * count > peers.total()), None)
    if usual:
        header[2] = usual if len(peers) == 1 else f"{usual}, or as named"
    body = []
    for what, ours, peer, ratio in lines:
        body.append(["" if cell == "-" else cell for cell in (what, ours, peer.removeprefix(f"{usual}: "), ratio)])
    used = [column for column in range(len(header)) if any(cells[column] for cells in body)]
    table = [header, ["---"] * len(header), *body]
    return "\n".join(f"|{'|'.join(cells[column] for column in used)}|" for cells in table)


def _describe_run(env: dict[str, Any], command: str) -> str:
    machine = f"{env['cores']} cores of {env['cpu']}, with all files on one {env['filesystem']} file system"
    names = {"kernel": "Linux", "python": "Python", "sqlite": "SQLite", "duckdb": "DuckDB"}
    versions = ", ".join(f"{name} {env[key]}" for key, name in names.items() if env.get(key))
    return f"Measured on {machine}{f' ({versions})' if versions else ''}, by `{command}`."


def results(part: Part, rows: list[Row], own_run: str | None = None) -> str:
    """Return a section of the benchmark page. `own_run` describes its run, if that is not the page's."""
    measured = {row.group for row in rows}
    included = ", ".join(f"`{group}`" for group in part.groups if group in measured)
    paragraphs = [f"### {part.title}", f"Groups: {included}."]
    if absent := [f"`{group}`" for group in part.groups if group not in measured]:
        paragraphs.append(f"The run did not include {', '.join(absent)}.")
    if own_run:
        paragraphs.append(own_run)
    return "\n\n".join([*paragraphs, _page_table(_lines(rows))])


def put_into(document: str, part: Part, text: str) -> str:
    """Return the document with the text between the marks of a part replaced."""
    head, begin, rest = document.partition(part.marks[0])
    _, end, tail = rest.partition(part.marks[1])
    if not begin or not end:
        raise ValueError(f"the document lacks the marks {part.marks[0].strip()} and {part.marks[1]}")
    return f"{head}{begin}{text}\n{end}{tail}"


def parts_of(groups: set[str]) -> list[Part]:
    """Return the parts that a run of these groups replaces."""
    return [part for part in PARTS if groups.intersection(part.groups)]


def check_headlines(groups: set[str], with_headlines: set[str]) -> None:
    """Reject a run of these groups if it would replace a part without that part's headline figures."""
    needed = [group for part in parts_of(groups) for group in part.groups if group in HEADLINE_GROUPS]
    if absent := [group for group in needed if group not in with_headlines]:
        raise ValueError(f"the README needs figures from {', '.join(absent)}; add these groups to the run")


def highlights(page: str) -> list[summary.Highlight]:
    """Return the summary's rows, from the detailed tables of all parts."""
    # A section's own run comes after the page's, and so overrides it.
    return summary.highlights("".join(RUN.text_in(page) + part.text_in(page) for part in PARTS))


def summarised(page: str, readme: str) -> dict[Path, str]:
    """Return the page, its chart and the README, each showing the figures of the page's detailed tables."""
    from benches import chart  # noqa: PLC0415 - matplotlib stays out of the process until all is measured

    rows = highlights(page)
    return {
        PAGE: put_into(page, SUMMARY, summary.tables(rows, summary.machine_of(RUN.text_in(page))) + "\n"),
        CHART: chart.svg(rows),
        README: put_into(readme, SUMMARY, summary.tables([row for row in rows if row.choice.in_readme]) + "\n"),
    }


def publish(saved: Path, root: Path = ROOT) -> None:
    """Rewrite the page, its chart and the README from a saved report, or none of them."""
    rows, env, options = report.read(saved)
    if options.get("shared"):
        raise ValueError("the documents show default settings; measure without --shared")
    page = (root / PAGE).read_text()
    groups = {row.group for row in rows}
    run = _describe_run(env, options["command"])
    if len(parts_of(groups)) == len(PARTS):
        page = put_into(page, RUN, run)
    own_run = None if run == RUN.text_in(page).strip() else run
    for part in parts_of(groups):
        own = [row for row in rows if row.group in part.groups]
        page = put_into(page, part, results(part, own, own_run))
    check_headlines(groups, {row.choice.group for row in highlights(page) if row.choice.in_readme})
    for path, text in summarised(page, (root / README).read_text()).items():
        (root / path).write_text(text)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="python -m benches.publish", description=__doc__.splitlines()[0])
    parser.add_argument("report", nargs="?", type=Path, default=ROOT / "bench-report.json")
    try:
        publish(parser.parse_args().report)
    except (OSError, ValueError) as error:
        parser.exit(1, f"nothing was published: {error}\n")
