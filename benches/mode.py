"""Whether the embedded groups open their clusters exclusively, or in shared mode as `aurora-engine serve` does."""

from __future__ import annotations

from contextvars import ContextVar
from typing import TYPE_CHECKING, Any

import aurora_engine as au

if TYPE_CHECKING:
    from pathlib import Path

SHARED = ContextVar("shared", default=False)
"""Set by the runner's `--shared`."""


def open_cluster(path: Path | str, **options: Any) -> au.Cluster:
    """Open a cluster in the mode of this run."""
    return au.open(path, shared=SHARED.get(), **options)
