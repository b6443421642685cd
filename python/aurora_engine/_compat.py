"""Keeps the import paths of release 0.1.0 working, for programs and for pickles.

An old path is a second name for the module that replaced it, so both see the same classes and the same state.
"""

from __future__ import annotations

import random
import sys
from importlib import import_module

MOVED_MODULES = {
    "aio_reads": "aio.reads",
    "defaults": "_schema.defaults",
    "definitions": "cluster.ddl",
    "digest": "backup.digest",
    "drill": "cluster.drill",
    "drop": "cluster.drop",
    "expressions": "_query.expressions",
    "indexing": "cluster.indexes",
    "instances": "cluster.instance_classes",
    "isolation": "_query.isolation",
    "live": "status.server",
    "metrics": "status.metrics",
    "moments": "cluster.time_travel",
    "numpy_columns": "_query.numpy",
    "opening": "cluster.open",
    "options": "_util.arguments",
    "partitions": "_query.partitions",
    "progress": "_util.progress",
    "restoration": "history.restore_rows",
    "restore": "cluster.restore",
    "rows": "_schema.rows",
    "rules": "_schema.constraints",
    "sources": "_query.load_sources",
    "statistics": "_schema.statistics",
    "tables": "cluster.tables",
    "types": "_schema.types",
    "verification": "backup.verify",
    "writing": "cluster.writes",
}
"""Old module path to current module path, both relative to the package."""

MOVED_NAMES = {
    "live.Answers": "status.server.StatusServer",
    "live.look": "status.server.fetch_status",
    "moments.Moments": "cluster.time_travel.TimeTravel",
    "options.refused": "_util.arguments.invalid_option",
    "rows.Descending": "_schema.keys.Descending",
    "rows.IndexColumn": "_schema.keys.IndexColumn",
    "rows.KeyColumn": "_schema.keys.KeyColumn",
    "rows.index_parts": "_schema.keys.index_parts",
    "writing.pause_s": "_compat.pause_s",
}
"""Names that were renamed, or that moved to another module than the rest of their old one."""


def pause_s(attempt: int) -> float:
    """Returns a random exponential backoff in seconds. ``run`` gets its own from ``_engine.Retry``."""
    return random.uniform(0, min(1.0, 0.000_2 * 2**attempt))


def install() -> None:
    """Registers the old paths. The package calls this after it has defined its own names."""
    package = sys.modules["aurora_engine"]
    for old, new in MOVED_MODULES.items():
        module = sys.modules[f"aurora_engine.{old}"] = import_module(f"aurora_engine.{new}")
        # `restore` and `drill` are functions of the package, and must stay so.
        vars(package).setdefault(old, module)
    for old, new in MOVED_NAMES.items():
        old_module, _, old_name = f"aurora_engine.{old}".rpartition(".")
        new_module, _, new_name = f"aurora_engine.{new}".rpartition(".")
        setattr(sys.modules[old_module], old_name, getattr(import_module(new_module), new_name))
