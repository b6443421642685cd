"""Writes one run into the benchmark page and the README, replacing every figure of the parts that it measured.

Both documents have two parts, each from a run of its own: the groups that go through `serve`, and all others.
`python -m benches.publish [REPORT]` does so from a saved `bench-report.json`, without measuring again.
"""

from __future__ import annotations

import argparse
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from benches import report
from benches.groups import GROUPS, HEADLINE_GROUPS, SECTIONS, SERVED
from benches.report import HEADER, ROOT, Row

if TYPE_CHECKING:
    from collections.abc import Sequence

PAGE = Path("docs/reference/benchmarks.md")
README = Path("README.md")
VERDICTS = {"NO": "**missed**", "noisy": "(noisy)"}


@dataclass(frozen=True)
class Part:
    """Groups whose figures are replaced together, and the marks between which both documents show them."""

    name: str
    groups: tuple[str, ...]

    @property
    def marks(self) -> tuple[str, str]:
        return f"<!-- {self.name} -->\n", f"<!-- /{self.name} -->"


PARTS = (Part("bench-serve", SERVED), Part("bench-table", tuple(group for group in GROUPS if group not in SERVED)))


def _lines(rows: list[Row]) -> list[list[str]]:
    """Return the cells of the rows. A measurement that is compared with several peers is named once."""
    lines, previous = [], list[str]()
    for row in rows:
        cells = row.cells()
        if cells[:2] != previous:
            lines.append(cells)
        elif row.peer is not None:
            lines.append(["", "", *cells[2:]])
        previous = cells[:2]
    return lines


def _page_table(lines: list[list[str]]) -> str:
    """Format a table of the benchmark page. The header names the usual peer, and only unmet targets are marked."""
    header = HEADER[:-1]
    peers = Counter(line[2].rpartition(": ")[0] for line in lines if line[2] != "-")
    usual = next((peer for peer, count in peers.items() if 2 * count > peers.total()), None)
    if usual:
        header[2] = usual if len(peers) == 1 else f"{usual}, or as named"
    body = []
    for what, ours, peer, ratio, target, verdict in lines:
        cells = [what, ours, peer.removeprefix(f"{usual}: "), ratio, target]
        cells = ["" if cell == "-" else cell for cell in cells]
        cells[-1] = f"{cells[-1]} {VERDICTS.get(verdict, '')}".strip()
        body.append(cells)
    used = [column for column in range(len(header)) if any(cells[column] for cells in body)]
    table = [header, ["---"] * len(header), *body]
    return "\n".join(f"|{'|'.join(cells[column] for column in used)}|" for cells in table)


def _machine(env: dict[str, Any]) -> str:
    return f"{env['cores']} cores of {env['cpu']}, with all files on one {env['filesystem']} file system"


def results(part: Part, rows: list[Row], env: dict[str, Any], command: str, resumed: Sequence[str] = ()) -> str:
    """Return a generated part of the benchmark page."""
    names = {"kernel": "Linux", "python": "Python", "sqlite": "SQLite", "duckdb": "DuckDB"}
    versions = ", ".join(f"{name} {env[key]}" for key, name in names.items() if env.get(key))
    parts = [f"The following figures come from one run on {_machine(env)}{f' ({versions})' if versions else ''}:"]
    parts.append(f"```console\n$ {command}\n```")
    if resumed := [group for group in resumed if group in part.groups]:
        parts.append(f"The run was resumed with `--resume` for {', '.join(f'`{group}`' for group in resumed)}.")
    measured = {row.group for row in rows}
    if absent := [f"`{group}`" for group in part.groups if group not in measured]:
        parts.append(f"The run did not include these groups, so they have no figures here: {', '.join(absent)}.")
    for title, groups in SECTIONS.items():
        if section := [row for row in rows if row.group in groups]:
            included = ", ".join(f"`{group}`" for group in groups if group in measured)
            parts += [f"### {title}", f"Groups: {included}.", _page_table(_lines(section))]
    return "\n\n".join(parts)


def headlines(rows: list[Row], env: dict[str, Any]) -> str:
    """Return a generated part of the README."""
    lines = [HEADER, ["---"] * len(HEADER), *_lines([row for row in rows if row.headline])]
    table = "\n".join(f"| {' | '.join(line[:4])} |" for line in lines)
    return f"With default settings, on {_machine(env)}:\n\n{table}"


def put_into(document: str, part: Part, text: str) -> str:
    """Return the document with the text between the marks of a part replaced."""
    head, begin, rest = document.partition(part.marks[0])
    _, end, tail = rest.partition(part.marks[1])
    if not begin or not end:
        raise ValueError(f"the document lacks the marks {part.marks[0].strip()} and {part.marks[1]}")
    return f"{head}{begin}{text}\n{end}{tail}"


def parts_of(groups: set[str], with_headlines: set[str]) -> list[Part]:
    """Return the parts that a run of these groups replaces. Reject it if the README would lose one of its figures."""
    parts = [part for part in PARTS if groups.intersection(part.groups)]
    needed = [group for part in parts for group in part.groups if group in HEADLINE_GROUPS]
    if absent := [group for group in needed if group not in with_headlines]:
        raise ValueError(f"the README needs figures from {', '.join(absent)}; add these groups to the run")
    return parts


def publish(saved: Path, root: Path = ROOT) -> None:
    """Rewrite both documents from a saved report, or neither of them."""
    rows, env, options = report.read(saved)
    if options.get("shared"):
        raise ValueError("the documents show default settings; measure without --shared")
    page, readme = (root / PAGE).read_text(), (root / README).read_text()
    for part in parts_of({row.group for row in rows}, {row.group for row in rows if row.headline}):
        own = [row for row in rows if row.group in part.groups]
        page = put_into(page, part, results(part, own, env, options["command"], options.get("resumed", ())))
        readme = put_into(readme, part, headlines(own, env))
    (root / PAGE).write_text(page)
    (root / README).write_text(readme)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="python -m benches.publish", description=__doc__.splitlines()[0])
    parser.add_argument("report", nargs="?", type=Path, default=ROOT / "bench-report.json")
    try:
        publish(parser.parse_args().report)
    except (OSError, ValueError) as error:
        parser.exit(1, f"nothing was published: {error}\n")
