"""Turns a cluster's status and events into the documents of the API.

Paths, addresses and the text of storage errors are for members of ``pg_monitor``, as in PostgreSQL. The other roles get
documents without ``details``.
"""

from __future__ import annotations

import datetime as dt
import time
from dataclasses import asdict
from typing import Any

from aurora_engine.cluster import ClusterCore
from aurora_engine.console.storage import COPIES, READ_QUORUM, WRITE_QUORUM, healthy_copies, node_state
from aurora_engine.status import InstanceStatus, NodeStatus, Status, problem_of


def overview(db: ClusterCore, settled_lsn: int, own_faults: list[dict[str, Any]], *, details: bool) -> dict[str, Any]:
    """Returns the present state of the cluster.

    Every copy should by now have reached ``settled_lsn``. ``own_faults`` are those that the console has started.
    """
    status, faults = db.status(), _faults(db, own_faults)
    # A node's name is its path or its address, which only some roles may see.
    aliases = {} if details else db.faults._aliases()  # noqa: SLF001 - the public list has no paths
    settled_lsn, taken_down = min(settled_lsn, status.points.vdl), {fault["target"] for fault in faults}
    nodes = []
    for node in status.nodes:
        name = node.path if details else aliases.get(node.path, str(node.id))
        state = node_state(node, settled_lsn, is_taken_down=not taken_down.isdisjoint((node.path, node.az)))
        nodes.append({"name": name, "state": state, **_node(node, state, status, details=details)})
    if not details:
        public = aliases | {node.az: node.az for node in status.nodes}
        faults = [{**fault, "description": None, "target": public.get(fault["target"])} for fault in faults]
    copies = healthy_copies(status, [node["state"] for node in nodes])
    writer, *others = status.instances
    blocked = problem_of(db, status)
    if blocked and not details:
        blocked = blocked.partition(":")[0]
    critical = [*filter(None, [blocked])]
    critical += [f"possible data loss{f': see {folder}' if details else ''}" for folder in status.discarded]
    warnings = _warnings(status, nodes, copies)
    background, restore, replication = status.background, status.restore, status.replication
    return {
        "id": status.cluster,
        "path": status.path if details else None,
        "region": status.region,
        "health": "critical" if critical else "degraded" if warnings else "healthy",
        "problems": critical + warnings,
        "lsn": status.points.vdl,
        "copies": {
            "total": COPIES, "fewest": min(copies, default=COPIES), "groups": copies,
            # Its later clauses name nodes by their paths.
            "placement": status.fault_domains if details else status.fault_domains.partition(";")[0],
        },
        "quorum": {"write": WRITE_QUORUM, "read": READ_QUORUM, "can_commit": blocked is None},
        "zones": [
            {"name": zone, "nodes": [node for node in nodes if node["zone"] == zone]}
            for zone in sorted({node.az for node in status.nodes})
        ],
        "instances": [_instance(instance) for instance in (writer, *sorted(others, key=lambda one: one.name))],
        "repairs": {
            "pending": background.repairs_pending, "moving": background.moves_pending,
            "repaired_records": background.repaired_records, "last_error": background.last_error if details else None,
        },
        "space": {
            "used_bytes": status.used_bytes, "history_bytes": status.history_bytes, "log_bytes": status.log_bytes,
            "max_bytes": status.volume_bytes_max,
        },
        "backup": _backup(status, details=details),
        "restore": restore and {"bytes": restore.bytes, "total_bytes": restore.bytes_in_all, "done": restore.complete},
        "replication": replication and {
            "state": replication.state, "lag_s": None if replication.lag is None else replication.lag.total_seconds(),
        },
        "faults": faults,
    }  # fmt: skip


def history(db: ClusterCore, *, details: bool) -> dict[str, Any]:
    """Returns the points in time to which the cluster can return."""
    window = db.backtrack_window
    return {
        "now": dt.datetime.now(dt.UTC),
        "lsn": db.vdl,
        "window": {
            "earliest": window.earliest,
            "target_s": window.target.total_seconds(),
            "allowed_s": window.allowed.total_seconds(),
        },
        "abandoned": db._abandoned_timelines(),  # noqa: SLF001 - made for the console
        "snapshots": [asdict(snapshot) for snapshot in db.snapshots()],
        "backup": _backup(db.status(), details=details),
    }


def sample(db: ClusterCore, seconds: int) -> dict[str, Any]:
    """Returns the figures of the charts. It reads only counters that the engine keeps anyway."""
    status, activity = db.status(), db._activity(seconds)  # noqa: SLF001 - made for monitoring
    commits = activity["commits"]
    return {
        "commits_per_s": round(commits / max(activity["seconds"], 1), 2),
        "commit_ms": round(activity["commit_us"] / commits / 1000, 3) if commits else None,
        "lag_ms": max((round(one.lag_ms, 3) for one in status.instances if one.role == "replica"), default=None),
        "connections": sum(one.connections for one in status.instances),
        "volume_bytes": status.used_bytes,
        "lsn": status.points.vdl,
        "caches": {one.name: (one.cache.hits, one.cache.misses) for one in status.instances},
    }


def events(db: ClusterCore, seconds: float) -> list[dict[str, Any]]:
    """Returns the events of the last ``seconds``."""
    since = time.time() - seconds
    recent = [event for event in db.events() if event.time.timestamp() >= since]
    return [
        {
            "time": event.time, "kind": event.kind, "subject": event.who,
            "detail": event.detail, "took_s": event.took_s,
        }
        for event in recent
    ]  # fmt: skip


def _faults(db: ClusterCore, own: list[dict[str, Any]]) -> list[dict[str, Any]]:
    # A new writer numbers its faults from the start.
    known = {(fault["id"], fault["description"]): fault for fault in own}
    return [
        known.get((number, text), {"id": number, "description": text, "target": None, "ends": None})
        for number, text in db.faults._raw.active()  # noqa: SLF001 - the public list has no numbers
    ]


def _warnings(status: Status, nodes: list[dict[str, Any]], copies: dict[int, int]) -> list[str]:
    found = []
    if (fewest := min(copies, default=COPIES)) < COPIES:
        found.append(f"only {fewest} of {COPIES} copies are healthy")
    found += [
        f"{state}: {', '.join(node['name'] for node in nodes if node['state'] == state)}"
        for state in sorted({node["state"] for node in nodes} - {"healthy"})
    ]
    found += [f"{one.name} is {one.role}" for one in status.instances if one.role in ("fenced", "crashed")]
    if (backup := status.backup) is not None and (backup.problem or backup.state == "failing"):
        found.append(backup.problem or "the backup is failing")
    if status.replication is not None and status.replication.state in ("disconnected", "stopped"):
        found.append(f"replication from the source is {status.replication.state}")
    elif status.replication is not None and status.replication.problem:
        found.append(status.replication.problem)
    return found


def _node(node: NodeStatus, state: str, status: Status, *, details: bool) -> dict[str, Any]:
    return {
        "zone": node.az,
        "path": node.path if details else None,
        "bytes": node.bytes,
        "groups": node.groups,
        "lag_lsns": 0 if state == "healthy" else max(status.points.vdl - node.complete_to, 0),
        "progress": node.progress,
        "log_only": node.log_only,
        "draining": node.draining,
    }


def _instance(instance: InstanceStatus) -> dict[str, Any]:
    return {
        "name": instance.name,
        "role": instance.role,
        "tier": instance.tier,
        "lag_ms": instance.lag_ms,
        "connections": instance.connections,
        "cache_bytes": instance.cache.bytes,
    }


def _backup(status: Status, *, details: bool) -> dict[str, Any] | None:
    backup = status.backup
    if backup is None:
        return None
    return {
        "state": backup.state,
        "problem": backup.problem,
        "url": backup.url if details else None,
        "last_error": backup.last_error if details else None,
        "earliest": backup.earliest_restorable_time,
        "latest": backup.latest_restorable_time,
        "lag_s": backup.lag_s,
        "bytes": backup.stored_bytes,
        "snapshots": backup.snapshots,
    }
