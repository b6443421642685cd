"""Samples of where a process spends its CPU time, taken by perf."""

from __future__ import annotations

import re
import subprocess
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pathlib import Path

HERTZ = 2_999
_FRAME = re.compile(r"\s*[0-9a-f]+ (?P<symbol>.*) \((?P<file>[^()]*)\)")


@dataclass(frozen=True)
class Stack:
    """One sample."""

    thread: str
    kernel: tuple[str, ...]
    """The kernel's functions, the innermost first. It is empty if the thread ran its own code."""
    function: str
    """The thread's own function."""


def record(path: Path, seconds: int) -> subprocess.Popen[bytes]:
    """Start to sample all cores. Following one process would miss the threads that it starts later."""
    options = ["--all-cpus", "-g", f"--freq={HERTZ}", "--quiet", f"--output={path}"]
    return subprocess.Popen(["perf", "record", *options, "--", "sleep", str(seconds)])


def parse(script: str) -> list[Stack]:
    """Read what `perf script` has printed."""
    stacks = []
    for sample in filter(str.strip, script.split("\n\n")):
        thread, *lines = sample.strip("\n").splitlines()
        frames = [frame for line in lines if (frame := _FRAME.fullmatch(line))]
        kernel = tuple(frame["symbol"] for frame in frames if "kernel" in frame["file"])
        own = next((frame["symbol"] for frame in frames if "kernel" not in frame["file"]), "")
        stacks.append(Stack(thread.strip(), kernel, own))
    return stacks


def stacks_of(path: Path, pid: int) -> list[Stack]:
    """Return the samples of one process."""
    command = ["perf", "script", f"--input={path}", f"--pid={pid}", "--fields=comm,ip,sym,dso", "--no-inline"]
    return parse(subprocess.run(command, capture_output=True, text=True, check=True).stdout)
