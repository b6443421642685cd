"""The manual's examples run, and its reference pages cover the whole API."""

from __future__ import annotations

import ast
import inspect
import re
import shlex
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

import aurora_engine as au
from aurora_engine.cli import build_parser

ROOT = Path(__file__).parents[2]
DOCS = ROOT / "docs"
REFERENCE = DOCS / "reference"
TUTORIAL = DOCS / "tutorial.md"
TRANSACTIONS = DOCS / "how-to" / "transactions.md"
# A block with a title is a file for pytest. The other blocks of a page run in order, in one namespace.
BLOCK = re.compile(r'^```python(?: title="(?P<file>[^"]+)")?\n(?P<code>.*?)^```', re.DOTALL | re.MULTILINE)
PAGES = [
    ROOT / "README.md",
    DOCS / "design" / "query.md",
    *(page for page in sorted([*DOCS.glob("how-to/*.md"), *REFERENCE.rglob("*.md")]) if "```py" in page.read_text()),
]


@pytest.fixture(autouse=True)
def in_empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def run_examples(page: Path) -> dict[str, Any]:
    """Runs a page's examples and returns their variables."""
    text = page.read_text()
    blocks = list(BLOCK.finditer(text))
    assert 0 < len(blocks) == text.count("```py"), "every Python block must be one that this test runs"
    names: dict[str, Any] = {"__name__": "__main__"}
    for block in blocks:
        if block["file"]:
            Path(block["file"]).write_text(block["code"])
            subprocess.run([sys.executable, "-m", "pytest", "-q", block["file"]], check=True)
        else:
            # The padding makes a traceback show the page's line numbers.
            padding = "\n" * text.count("\n", 0, block.start("code"))
            exec(compile(padding + block["code"], str(page), "exec", dont_inherit=True), names)
    return names


@pytest.mark.parametrize("page", [page for page in PAGES if page != TRANSACTIONS], ids=lambda page: page.stem)
def test_the_examples_of_a_page_run(page: Path) -> None:
    names = run_examples(page)
    assert "db" not in names or names["db"].closed


def test_the_transaction_examples_leave_the_expected_balances() -> None:
    assert len(BLOCK.findall(TRANSACTIONS.read_text())) >= 3
    names = run_examples(TRANSACTIONS)
    with names["db"] as db:
        balances = {row.id: row.balance for row in db.scan(names["accounts"])}
    # The increment was applied once, and the savepoint undid only the duplicate.
    assert [balances[key] for key in (1, 2, 3, 9, 50, 51)] == [105, 100, 100, 100, 0, 1]


def test_the_readme_example_prints_what_its_comments_say(capsys: pytest.CaptureFixture[str]) -> None:
    readme = ROOT / "README.md"
    run_examples(readme)
    assert capsys.readouterr().out.splitlines() == re.findall(r"print\(.*# (.*)", readme.read_text())


def test_the_tutorial_prints_what_its_comments_say(capsys: pytest.CaptureFixture[str]) -> None:
    assert run_examples(TUTORIAL)["db"].closed
    expected = re.findall(r"print\(.*# (.*)", TUTORIAL.read_text())
    # The status, which the tutorial prints first, varies.
    assert capsys.readouterr().out.splitlines()[-len(expected) :] == expected


def test_the_commands_in_the_guides_have_valid_arguments() -> None:
    pages = [ROOT / "README.md", *DOCS.glob("*.md"), *DOCS.glob("how-to/*.md")]
    text = "".join(page.read_text() for page in pages).replace("\\\n", "")
    commands = re.findall(r"^\w*\$ (?:\w+=\S+ )*aurora-engine (.*)", text, re.MULTILINE)
    assert commands
    for command in commands:
        # A usage error exits, which fails the test.
        build_parser().parse_args(shlex.split(command, comments=True))


def quoted(page: str) -> set[str]:
    return set(re.findall(r"`(\w+)`", (REFERENCE / page).read_text()))


def test_every_option_is_documented() -> None:
    options = set(inspect.signature(au.open).parameters)
    assert options <= quoted("options.md")
    assert options <= set(re.findall(r"^ +(\w+): ", inspect.getdoc(au.open) or "", re.MULTILINE))


def test_every_group_of_exceptions_is_documented() -> None:
    classes = inspect.getmembers(au.exceptions, inspect.isclass)
    assert {name for name, kind in classes if au.AuroraError in kind.__bases__} <= quoted("errors.md")


def test_every_public_name_has_a_docstring_for_the_api_page() -> None:
    assert "\n::: aurora_engine\n" in (REFERENCE / "api.md").read_text(), "the page renders the package's exports"
    # The page is generated from the sources, so a compiled object needs its docstring in the stub.
    stub = ast.parse((Path(au.__file__).parent / "_engine.pyi").read_text())
    definitions = [node for node in stub.body if isinstance(node, ast.ClassDef | ast.FunctionDef)]
    in_stub = {node.name for node in definitions if ast.get_docstring(node)}
    undocumented = []
    for name in au.__all__:
        value = getattr(au, name)
        if inspect.isroutine(value) or inspect.isclass(value) or inspect.ismodule(value):
            is_compiled = getattr(au._engine, name, None) is value
            if not (name in in_stub if is_compiled else value.__doc__):
                undocumented.append(name)
    assert undocumented == []
