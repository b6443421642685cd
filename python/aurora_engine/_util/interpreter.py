"""Runs a module of this package in another process."""

from __future__ import annotations

import os
import sys


def module_command(module: str) -> tuple[list[str], dict[str, str]]:
    """Its command and environment. It must import the same package, whatever is in its working directory."""
    return [sys.executable, "-P", "-m", module], {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
