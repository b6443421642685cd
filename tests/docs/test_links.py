"""Every relative link of the README and the manual leads to a file, and to a heading of that file."""

from __future__ import annotations

import pkgutil
import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
API_PAGE = ROOT / "docs/reference/api.md"
CODE_BLOCK = re.compile(r"^ *```.*?^ *```", re.DOTALL | re.MULTILINE)
CODE_SPAN = re.compile(r"`[^`]*`")
LINK = re.compile(r"\]\((?P<target>[^)\s]+)\)")


def prose(page: Path) -> str:
    return CODE_BLOCK.sub("", page.read_text())


def has_anchor(page: Path, anchor: str) -> bool:
    if page == API_PAGE and anchor.startswith("aurora_engine."):
        # The page's entries are generated, and each has the name of its object.
        try:
            pkgutil.resolve_name(anchor)
        except (AttributeError, ImportError):
            return False
        return True
    headings = re.findall(r"^#+ (.*)", LINK.sub("", prose(page)), re.MULTILINE)
    return anchor in {re.sub(r"[-\s]+", "-", re.sub(r"[^-\w\s]", "", text).strip().lower()) for text in headings}


def broken_links(page: Path) -> list[str]:
    broken = []
    for target in LINK.findall(CODE_SPAN.sub("", prose(page))):
        if re.match(r"[a-z]+:", target):
            continue
        name, _, anchor = target.partition("#")
        file = (page.parent / name).resolve() if name else page
        if not file.exists() or (anchor and not has_anchor(file, anchor)):
            broken.append(target)
    return broken


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_the_links_of_a_page_resolve(page: Path) -> None:
    assert broken_links(page) == []


def test_a_missing_file_or_heading_is_reported(tmp_path: Path) -> None:
    page = tmp_path / "page.md"
    page.write_text("# The `up` command\n[a](#the-up-command) [b](page.md#down) [c](other.md) `[d](code.md)`\n")
    assert broken_links(page) == ["page.md#down", "other.md"]
