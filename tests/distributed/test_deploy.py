"""The systemd units and the Kubernetes manifest start commands that exist, with flags that they take."""

import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from aurora_engine.cli import build_parser

DEPLOY = Path(__file__).parents[2] / "deploy"
UNITS = sorted(DEPLOY.glob("systemd/*.service"))


@pytest.mark.parametrize("unit", UNITS, ids=lambda unit: unit.stem)
def test_the_command_of_a_unit_is_valid(unit: Path) -> None:
    (command,) = re.findall(r"^ExecStart=(.*)", unit.read_text().replace("\\\n", ""), re.MULTILINE)
    defined = re.findall(r"^(\w+)=", (unit.parent / "environment").read_text(), re.MULTILINE)
    assert set(re.findall(r"\$\{(\w+)\}", command)) <= set(defined)
    assert build_parser().parse_args(shlex.split(command)[1:])


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="systemd is not installed")
@pytest.mark.parametrize("unit", UNITS, ids=lambda unit: unit.stem)
def test_systemd_accepts_a_unit(unit: Path, tmp_path: Path) -> None:
    copy = tmp_path / unit.name
    copy.write_text(unit.read_text().replace("/opt/aurora/bin/aurora-engine", sys.executable))
    done = subprocess.run(["systemd-analyze", "verify", copy], capture_output=True, text=True, check=False)
    assert (done.returncode, unit.name in done.stdout + done.stderr) == (0, False), done


def test_the_commands_of_the_pods_are_valid() -> None:
    text = (DEPLOY / "kubernetes.yaml").read_text()
    commands = re.findall(r"command: \[aurora-engine, (.*)\]\n(?: *args: \[(.*)\])?", text)
    assert len(commands) == text.count("command:") == 4
    for lists in commands:
        assert build_parser().parse_args([word.strip('"') for one in lists if one for word in one.split(", ")])
