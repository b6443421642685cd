"""Only a test that fails after a missed deadline is repeated."""

import re
import subprocess
import sys
from pathlib import Path

TESTS = """
import pytest
from tests.deadlines import TRIALS_MAX, deadline, growing

trials = []


@pytest.mark.parametrize(("seconds", "failures"), [(0, 1), (0, 99), (3600, 1)], ids=["late", "broken", "in-time"])
def test_case(tmp_path, seconds, failures):
    (tmp_path / "of this trial").touch(exist_ok=False)
    assert growing(3) == 3 * 2 ** trials.count((seconds, failures))
    trials.append((seconds, failures))
    with deadline(seconds):
        assert trials.count((seconds, failures)) > failures


def test_trials():
    assert trials == [(0, 1)] * 2 + [(0, 99)] * TRIALS_MAX + [(3600, 1)]
"""


def test_a_failure_counts_unless_a_deadline_was_missed(tmp_path: Path) -> None:
    (tmp_path / "test_cases.py").write_text(TESTS)
    options = ["--disable-plugin-autoload", "-p", "tests.deadlines", "-p", "no:cacheprovider"]
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *options, f"--basetemp={tmp_path / 'temp'}", tmp_path],
        cwd=Path(__file__).parents[2], capture_output=True, text=True, check=False,
    )  # fmt: skip
    assert re.findall(r"^FAILED .*\[(.*?)\]", done.stdout, re.MULTILINE) == ["broken", "in-time"], done.stdout
    assert "2 failed, 2 passed" in done.stdout
    assert "trial 1 failed after it had missed a deadline of 0 s" in done.stdout
