"""The HTML of notebook views. All text is escaped, and its size is bounded."""

from __future__ import annotations

from collections.abc import Sequence
from html import escape

COLUMNS_MAX = 30
LINES_MAX = 40
CELL_CHARS_MAX = 80
TEXT_CHARS_MAX = 400


def text(value: object, chars_max: int = TEXT_CHARS_MAX) -> str:
    """Returns a value as escaped text of limited length."""
    shown = str(value[: chars_max + 1] if isinstance(value, bytes) else value)
    return escape(shown if len(shown) <= chars_max else f"{shown[:chars_max]}…")


def paragraph(value: object) -> str:
    """Returns a paragraph of text."""
    return f"<p>{text(value)}</p>"


def grid(head: Sequence[Sequence[object]], body: Sequence[Sequence[object]], chars_max: int = CELL_CHARS_MAX) -> str:
    """Returns a table with these header rows and body rows. An ellipsis stands for the columns and rows left out."""

    def line(tag: str, values: Sequence[object]) -> str:
        cells = ["<i>None</i>" if value is None else text(value, chars_max) for value in values[:COLUMNS_MAX]]
        cells += ["…"] * (len(values) > COLUMNS_MAX)
        return f"<tr>{''.join(f'<{tag}>{cell}</{tag}>' for cell in cells)}</tr>"

    header = "".join(line("th", values) for values in head)
    lines = [line("td", values) for values in body[:LINES_MAX]]
    if len(body) > LINES_MAX:
        lines.append(line("td", [f"… {len(body) - LINES_MAX:,} more"]))
    return f"<table><thead>{header}</thead><tbody>{''.join(lines)}</tbody></table>"
