"""The script behind `make test` reports every step, and fails if any of them does."""

import os
import re
import subprocess
from pathlib import Path

import pytest

from tests.support import PATIENCE_S

SCRIPT = Path(__file__).parents[2] / "tools" / "run_steps.sh"
# Neither "send" nor "receive" can end without the other.
MAKEFILE = """
one two three: ; @echo output of $@
bad: ; @echo output of $@; exit 1
send: ; @echo output of receive > pipe; echo output of send
receive: ; @cat pipe
"""


@pytest.mark.parametrize(
    ("stages", "ran"),
    [
        ("one two", "one two"),
        ("one bad two", "one bad"),
        ("one,send+receive two+three", "one send receive two three"),
        ("bad,one+two three", "bad two"),
        ("one+bad,two three", "one bad"),
    ],
)
def test_steps_are_reported_in_order(tmp_path: Path, stages: str, ran: str) -> None:
    (tmp_path / "Makefile").write_text(MAKEFILE)
    os.mkfifo(tmp_path / "pipe")
    done = subprocess.run(
        [SCRIPT, *stages.split()], cwd=tmp_path, capture_output=True, text=True, timeout=PATIENCE_S, check=False
    )
    assert re.findall(r"^output of (\w+)$", done.stdout, re.MULTILINE) == ran.split()
    assert re.findall(r"^(\w+) +\d+ s", done.stdout, re.MULTILINE) == [*ran.split(), "total"]
    assert re.findall(r"^(\w+) .*FAILED$", done.stdout, re.MULTILINE) == re.findall("bad", ran)
    assert (done.returncode != 0) == ("bad" in ran)
