"""The groups of `make bench`, each a module with `run(context)` that yields rows of the report."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

MODULES = {path.stem: f"{__name__}.{path.parent.name}.{path.stem}" for path in Path(__file__).parent.glob("*/[!_]*.py")}
"""The module of each group, in the folder of its subject."""
SECTIONS = {
    "Reporting queries through `serve`": ("serve_tpch", "serve_large_tpch", "serve_star"),
    "TPC-C through `serve`": ("serve_tpcc",),
    "Sustained TPC-C": ("serve_sustained",),
    "Web applications through `serve`": ("serve_shapes", "serve_routines", "serve_wordpress", "serve_catalog"),
    "Large changes through `serve`": ("serve_changes", "serve_large_update", "serve_loads"),
    "Search through `serve`": ("serve_search", "serve_vectors"),
    "The cost of features of `serve`": ("serve_sharing", "serve_encryption", "serve_console"),
    "Commits": ("commit1", "commit16", "hot_row", "commit_async", "busy"),
    "Reads": ("reads", "random_keys"),
    "Loads": ("load", "insert_many"),
    "Queries": ("tpch", "large_tpch", "scan"),
    "SQL": ("sql_lookups", "sql_tpch"),
    "The PostgreSQL server": ("pgbench",),
    "The MySQL server": ("mysql_sysbench",),
    "Mixed workloads": ("mixes", "sysbench"),
    "Startup, disk space and memory": ("open", "reopen", "bytes", "rss"),
    "Replicas and failover": ("replica_lag", "replica_scan", "failover", "postgres_replication"),
    "The change log and region replicas": ("change_log", "slots"),
    "Subscriptions and large transactions": ("subscriptions", "large_transaction"),
    "Several processes": ("shared",),
    "Distributed clusters": ("distributed",),
    "Idle servers": ("idle",),
    "Lost nodes": ("az_lost", "reprotect"),
    "Backtrack, clones and backups": ("backtrack", "clone", "backup", "restore"),
}
"""The sections of the benchmark page, and the groups in each. A section can be published without the others."""
GROUPS = tuple(group for groups in SECTIONS.values() for group in groups)
HEADLINE_GROUPS = ("serve_tpch", "serve_tpcc", "serve_shapes", "commit1", "commit16", "tpch", "shared")
"""The groups whose figures the README must have."""
SHAREABLE = (
    *(
        group
        for title in ("Commits", "Reads", "Loads", "Queries", "SQL", "Mixed workloads")
        for group in SECTIONS[title]
    ),
)
"""The embedded groups that `--shared` can run in shared mode."""


def select(only: str | None) -> list[str]:
    """Return the groups whose names start with one of the comma-separated prefixes; all groups if there is none."""
    prefixes = tuple(filter(None, map(str.strip, (only or "").split(","))))
    for prefix in prefixes:
        if not any(group.startswith(prefix) for group in GROUPS):
            raise ValueError(f"no group starts with {prefix!r}; the groups are {', '.join(GROUPS)}")
    return [group for group in GROUPS if not prefixes or group.startswith(prefixes)]


@dataclass(frozen=True)
class Context:
    """What a group may use: an empty folder on the measured disk, and how much to do."""

    folder: Path
    rounds: int
    seconds: float
    updates: int
    volume_gb: float
    scale: float

    def scaled(self, count: int) -> int:
        """Return a number of rows or tables at this run's scale."""
        return max(round(count * self.scale), 1)

    @property
    def server_seconds(self) -> int:
        """The length of a turn of a client program, which must connect first and counts in whole seconds."""
        return max(round(5 * self.seconds), 1)
