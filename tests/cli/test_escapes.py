"""Names and values cannot act on the terminal through a command's output or log."""

from __future__ import annotations

import io

import psycopg
import pytest
from rich.console import Console

import aurora_engine as au
from aurora_engine.cli import main
from aurora_engine.watch import watch
from tests.cli.serving import ask, serving

ESCAPES = "\x1b]0;title\x07\x9b2J\r"
SHOWN = r"\x1b]0;title\x07\x9b2J\r"


def check(text):
    assert text.replace("\n", "").isprintable(), text
    assert SHOWN in text


@pytest.fixture
def directory(tmp_path):
    path = tmp_path / f"cluster{ESCAPES}"
    with au.open(path) as db:
        db.snapshot(f"a{ESCAPES}\nforged")
    return path


def test_commands_escape_names_and_values(directory, capsys):
    for command, *arguments in (
        ["status"],
        ["snapshot"],
        ["snapshot", f"b{ESCAPES}"],
        ["backtrack", f"missing{ESCAPES}"],
        ["sql", "-c", f"SELECT '{ESCAPES}'::int"],
        ["sql", "-c", f'TABLE "{ESCAPES}"'],
        ["sql", "-c", f"\\{ESCAPES}x"],
        ["verify"],
    ):
        main([command, str(directory), *arguments])
        text = "".join(capsys.readouterr())
        assert text.replace("\n", "").isprintable(), (command, text)
        assert "title" in text, (command, text)
        assert "\nforged" not in text
    with pytest.raises(SystemExit):
        main(["status", str(directory), ESCAPES])
    check(capsys.readouterr().err)


def test_the_live_view_reads_no_markup(directory):
    with au.open(directory) as db:
        db.snapshot("[/bold]")
        output = io.StringIO()
        watch(directory, every_s=1, looks=1, console=Console(file=output, width=400))
    check(output.getvalue())


def test_the_log_escapes_what_clients_send(tmp_path):
    with serving(tmp_path / "cluster", "--trust", "--slow-query", "0", "--name", "a", "--log-level", "debug") as served:
        ask(served.url, f"SELECT '{ESCAPES}\nforged'")
        with pytest.raises(psycopg.OperationalError):
            ask(served.url, "SELECT 1", user=ESCAPES)
        served.stop()
        assert served.log.replace("\n", "").isprintable()
        assert "title" in served.log
        assert "\nforged" not in served.log
