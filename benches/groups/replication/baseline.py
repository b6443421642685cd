"""Embedded commits against a build from before the nodes had a network protocol, which must cost them nothing."""

from __future__ import annotations

import itertools
import os
import subprocess
import sys
from functools import partial
from typing import TYPE_CHECKING

from benches.measure import interleave, paired_row
from benches.report import ROOT, Budget, Row

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from benches.groups import Context

BASELINE = ROOT / ".baseline"
"""`make baseline` builds it."""


def _rate(package: Path, folders: Iterator[Path], threads: int, seconds: float) -> float:
    """Return the commits per second of one build. Two builds do not fit in one process."""
    command = [sys.executable, "-m", "benches.children", "commit", next(folders), str(threads), str(int(seconds * 1e3))]
    environment = {**os.environ, "PYTHONPATH": str(package)}
    done = subprocess.run(command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, text=True, check=True)
    rate, imported = done.stdout.split(maxsplit=1)
    if not imported.startswith(str(package)):
        raise RuntimeError(f"expected the build in {package}, got {imported.strip()}; run `make baseline`")
    return float(rate)


def run(context: Context) -> Iterator[Row]:
    """Compare the rates of one thread and of 16."""
    name = f"commit {(BASELINE / 'commit').read_text().strip()}"
    folders = (context.folder / str(number) for number in itertools.count())
    for threads, what in ((1, "1 thread"), (16, "16 threads")):
        builds = {"ours": ROOT, name: BASELINE}
        slots = {
            key: partial(_rate, root / "python", folders, threads, context.seconds) for key, root in builds.items()
        }
        ours, before = interleave(slots, context.rounds).values()
        yield paired_row("baseline", f"embedded commits, {what}", "/s", ours, (name, before, Budget(">=", 0.95)))
