"""Monitoring: the records of ``Cluster.status()`` and ``Cluster.events()``.

``metrics`` derives metrics from them, and ``server`` serves them to other processes.
"""

from __future__ import annotations

import datetime as dt
from dataclasses import dataclass
from typing import Any, Protocol

from aurora_engine._util import html
from aurora_engine._util.text import plural, printable
from aurora_engine.backup import BackupStatus, DrillReport, RestoreStatus
from aurora_engine.history import BacktrackWindow
from aurora_engine.replication.state import ReplicationStatus, SubscriptionStatus

_UNITS = ("B", "KiB", "MiB", "GiB", "TiB")


@dataclass(frozen=True, slots=True)
class NodeStatus:
    """The state of one storage node."""

    id: int
    """The node's number, counted from 0, as ``ALTER SYSTEM SIMULATE`` takes it."""
    az: str
    """Its Availability Zone."""
    path: str
    """Its name in events, errors and commands: its directory, or in a distributed cluster its ``HOST:PORT``."""
    device: int
    """Its fault domain: nodes on one disk have the same number, also on different partitions or volumes."""
    state: str
    """``healthy``, ``repairing``, ``lost``, ``unresponsive`` (a disk hangs) or ``unreachable`` (an injected fault)."""
    tail: bool
    """Whether the node is log-only: it stores recent log records and no pages. See ``tails`` in ``open``."""
    bytes: int
    """The size of its layer and blob files."""
    layers: int
    """The number of layer files that it reads from."""
    groups: int
    """The number of protection groups assigned to it. With six nodes, every node has all groups."""
    draining: bool
    """Whether its copies are moving to other nodes of its zone. See ``drain_node``."""
    complete_to: int
    """The LSN up to which it has every log record."""
    progress: float | None
    """The fraction of its peers' data that it has, from 0 to 1, while it is being rebuilt. Otherwise ``None``."""

    @property
    def health(self) -> str:
        """The same as ``state``."""
        return self.state

    @property
    def log_only(self) -> bool:
        """The standard name of ``tail``."""
        return self.tail


@dataclass(frozen=True, slots=True)
class Points:
    """The volume's LSNs, ordered as ``floor <= vdl <= vcl <= allocated <= lal``."""

    vdl: int
    """The volume durable LSN. Read-only work sees all commits up to it."""
    vcl: int
    """The volume complete LSN. Every record up to it has reached a write quorum."""
    allocated: int
    """The newest LSN that has been assigned."""
    lal: int
    """The LSN allocation limit. No higher LSN may be assigned."""
    floor: int
    """The garbage collection horizon: the oldest LSN that can still be read."""

    @property
    def gc_horizon(self) -> int:
        """The standard name of ``floor``."""
        return self.floor


@dataclass(frozen=True, slots=True)
class CacheStatus:
    """The counters of a buffer pool."""

    hits: int
    """Page lookups that the cache served."""
    misses: int
    """Page lookups that went to storage."""
    prefetched: int
    """Pages that were prefetched, summed over all instances."""
    bytes: int
    """The size of the cached pages."""
    bytes_max: int
    """The configured size of the pool."""
    hit_ratio: float
    """The fraction of page lookups that the cache served."""


@dataclass(frozen=True, slots=True)
class InstanceStatus:
    """The state of the writer or of a replica."""

    name: str
    """The instance's name."""
    role: str
    """``writer``, ``replica``, ``fenced`` or ``crashed``; in shared mode also ``worker`` or ``reader``."""
    tier: int
    """Its promotion priority. Tier 0 is promoted first."""
    instance_class: str
    """Its instance class. A larger class has a larger cache."""
    readable: int
    """The LSN up to which its readers see commits."""
    lag_ms: float
    """The age of the oldest durable commit that is not yet visible on it."""
    lag_lsns: int
    """Its lag in LSNs."""
    shown_ms_p50: float
    """The median delay from LSN assignment until a commit is visible on this replica, over the latest 4,096."""
    shown_ms_p99: float
    """The 99th percentile of the same delay."""
    rejoins: int
    """How many times it fell too far behind, dropped its cache and resumed from the newest change."""
    connections: int
    """The number of its PostgreSQL clients, and of views and transactions that are open through its endpoints."""
    cache: CacheStatus
    """Its buffer pool."""
    direct_bytes: int = 0
    """The bytes of loads and commits that it has sent to storage servers while another process was the owner."""
    is_worker: bool = False
    """Whether it joined a shared cluster as a worker. A worker that owns the cluster has the role ``writer``."""


@dataclass(frozen=True, slots=True)
class Event:
    """An entry in the cluster's event log."""

    time: dt.datetime
    """When the event happened."""
    what: str
    """The event type, such as ``failover``, ``replica added`` or ``node lost``."""
    who: str
    """The affected instance, node or object."""
    detail: str | None
    """A description for people to read."""
    took_s: float | None
    """The duration. For a failover, the time without a writer. For a repair, the time since the node was lost."""
    planned: bool = False
    """Whether a failover in a shared cluster, or the absence of a storage server, follows an orderly stop."""

    @property
    def kind(self) -> str:
        """The same as ``what``."""
        return self.what


@dataclass(frozen=True, slots=True)
class BackgroundStatus:
    """The counters of background maintenance since the cluster was opened."""

    flushed_bytes: int
    """Bytes written to delta layers."""
    compacted_bytes: int
    """Bytes written by compaction."""
    scrubbed_bytes: int
    """Bytes read by scrubbing."""
    repaired_records: int
    """Log records sent to copies that were missing them."""
    mended_parts: int
    """Corrupt parts of layers, pages and blobs that were repaired from a peer."""
    budget_bytes_per_s: int
    """The I/O rate limit for compaction and scrubbing: ``background_bytes_per_s``."""
    repair_bytes_per_s: int
    """The rate limit for repairing and moving copies."""
    repairs_pending: int
    """Copies that still need repair. Protection groups with the fewest healthy copies are repaired first."""
    moves_pending: int
    """Copies that are moving or waiting to move, because nodes were added, drained or lost."""
    segments_ahead: int
    """Segments that were allocated before they were needed."""
    last_error: str | None
    """The latest error of background maintenance."""

    @property
    def repaired_parts(self) -> int:
        """The standard name of ``mended_parts``."""
        return self.mended_parts


@dataclass(frozen=True, slots=True, repr=False)
class Status:
    """The state of a cluster at one point in time. Print it for a summary."""

    cluster: str
    """The cluster's ID."""
    path: str | None
    """Its directory, or ``None`` for a cluster in memory."""
    region: str
    """Its region."""
    state: str
    """``open``, or the reason why the cluster is not open for normal use."""
    epoch: int
    """The volume epoch of the current owner."""
    points: Points
    """The LSNs of the volume."""
    segments: int
    """The number of segments in the volume, including released ones."""
    segments_released: int
    """The number of unused segments. They store no data pages, and are reused before the volume grows."""
    volume_bytes: int
    """The size of the volume: the total size of the segments that are not released."""
    segment_bytes: int
    """The segment size."""
    page_bytes: int
    """The page size."""
    nodes: tuple[NodeStatus, ...]
    """The storage nodes, six or more."""
    copies: dict[int, int]
    """Maps a number of healthy copies to the number of protection groups that have that many: ``{6: 12}``.

    A copy is healthy if it has every durable record.
    """
    devices: int
    """The number of disks that store the copies. Disks that share a volume count as one."""
    fault_domains: str
    """A sentence that describes which failures this placement survives.

    The partitions, logical volumes and btrfs subvolumes of one disk count as one device. So do the datasets of a ZFS
    pool, the exports of an NFS server and all tmpfs mounts. The cluster cannot see below a virtual disk.
    """
    used_bytes: int
    """The stored size of one copy of the volume: layers, blobs, and records that are not yet in layers."""
    volume_bytes_max: int
    """The maximum size of the volume, in whole segments."""
    change_records: int
    """The number of log records that a backtrack can undo."""
    log_bytes: int
    """The bytes in the write-ahead logs (WAL) that are not yet in layers."""
    cache: CacheStatus
    """The buffer pool."""
    instances: tuple[InstanceStatus, ...]
    """The writer, followed by the replicas."""
    background: BackgroundStatus
    """The counters of background maintenance."""
    backup: BackupStatus | None
    """The state of the backup. ``None`` means that there is no backup, so losing every copy loses the data."""
    restore: RestoreStatus | None
    """The progress of the restore that created the cluster. ``None`` if no restore was pending at open."""
    history_bytes: int | None = None
    """About how much of ``used_bytes`` only past versions need. It is sampled every few seconds in the background, so
    it is ``None`` just after an open, and when no process has the cluster open for writing."""
    replication: ReplicationStatus | None = None
    """How a region replica follows its source. ``None`` for a writable cluster."""
    discarded: tuple[str, ...] = ()
    """An alarm: the folders in which nodes keep records that a recovery has missed, and that may hold acknowledged
    commits. ``au.open(folder, salvage=True, read_only=True)`` reads one, and removing it ends the alarm. In a
    distributed cluster, the node's ``HOST:PORT:`` precedes the path."""
    subscriptions: tuple[SubscriptionStatus, ...] = ()
    """How each subscription of a writable cluster follows its source."""

    @property
    def live_bytes(self) -> int | None:
        """About how much of ``used_bytes`` the present needs."""
        return None if self.history_bytes is None else self.used_bytes - self.history_bytes

    def _stored(self) -> str:
        if self.history_bytes is None:
            return f"{size(self.used_bytes)} per copy"
        return f"{size(self.used_bytes - self.history_bytes)} live and {size(self.history_bytes)} of history per copy"

    @property
    def missing(self) -> tuple[NodeStatus, ...]:
        """The lost nodes, which store no data and acknowledge no writes."""
        return tuple(node for node in self.nodes if node.state == "lost")

    def __repr__(self) -> str:
        points, cache = self.points, self.cache
        released = f" ({self.segments_released:,} released)" if self.segments_released else ""
        lines = [
            f"cluster {self.cluster[:8]} in {self.path or 'memory'} (region {self.region}): {self.state}",
            f"  LSNs      vdl {points.vdl:,}  vcl {points.vcl:,}  allocated {points.allocated:,}  lal {points.lal:,}"
            f"  readable from {points.gc_horizon:,}  epoch {self.epoch}",
            f"  volume    {plural(self.segments, 'segment')} of {size(self.segment_bytes)}{released},"
            f" pages of {size(self.page_bytes)}, {size(self.log_bytes)} in the WAL",
            f"  stored    {self._stored()}",
            f"  cache     {size(cache.bytes)} of {size(cache.bytes_max)}, hit ratio {cache.hit_ratio:.1%}",
            f"  copies    {self.fault_domains}",
            f"  backup    {self.backup or 'none (losing every copy would lose the data)'}",
        ]
        lines += [f"  ALARM     possible data loss: see {folder}" for folder in self.discarded]
        if self.restore is not None:
            lines.append(f"  restore   {self.restore}")
        if self.replication is not None:
            lines.append(f"  role      {self.replication}")
        lines += [f"  follows   subscription {subscription}" for subscription in self.subscriptions]
        for instance in self.instances:
            behind = "" if instance.role == "writer" else f", {instance.lag_ms:.1f} ms behind"
            lines.append(
                f"  {instance.role:<8}  {instance.name} (tier {instance.tier}, {instance.instance_class})"
                f" at LSN {instance.readable:,}{behind}, {plural(instance.connections, 'connection')}"
            )
        width = max((len(f"{node.path}  {node.az}") for node in self.nodes), default=0)
        for node in self.nodes:
            place = node.path.ljust(width - len(node.az)) + node.az
            filled = "" if node.progress is None else f", {node.progress:.0%} rebuilt"
            log_only = ", log-only" if node.log_only else ""
            groups = "" if node.groups == self.segments else f", {plural(node.groups, 'group')}"
            draining = ", draining" if node.draining else ""
            lines.append(
                f"  node      {place}  {node.state:<12}  {size(node.bytes):>10}"
                f" in {plural(node.layers, 'layer')}, complete to LSN {node.complete_to:,}"
                f"{groups}{filled}{log_only}{draining}"
            )
        return "\n".join(map(printable, lines))

    def _repr_html_(self) -> str:
        summary = [
            ("state", self.state),
            ("durable LSN", f"{self.points.vdl:,}"),
            ("stored", f"{self._stored()}, {size(self.log_bytes)} in the WAL"),
            ("cache", f"{size(self.cache.bytes)} of {size(self.cache.bytes_max)}, {self.cache.hit_ratio:.1%} hits"),
            ("copies", self.fault_domains),
            ("backup", self.backup or "none (losing every copy would lose the data)"),
            *(("possible data loss", folder) for folder in self.discarded),
            *([] if self.restore is None else [("restore", self.restore)]),
            *([] if self.replication is None else [("role", self.replication)]),
        ]
        instances = [
            (one.name, one.role, one.instance_class, f"{one.readable:,}", f"{one.lag_ms:.1f} ms", one.connections)
            for one in self.instances
        ]
        # Unhealthy nodes come first, so that a long list is never cut before them.
        nodes = [
            (node.path, node.az, node.state, size(node.bytes), f"{node.complete_to:,}")
            for node in sorted(self.nodes, key=lambda node: node.state == "healthy")
        ]
        grids = (
            html.grid([("cluster", f"{self.cluster[:8]} in {self.path or 'memory'}")], summary, html.TEXT_CHARS_MAX),
            html.grid([("instance", "role", "class", "LSN", "lag", "connections")], instances),
            html.grid([("node", "zone", "health", "size", "complete to LSN")], nodes),
        )
        return f"<div>{''.join(grids)}</div>"


class Monitored(Protocol):
    """The part of a cluster that the metrics and the status server read."""

    @property
    def closed(self) -> bool: ...  # noqa: D102
    @property
    def backtrack_window(self) -> BacktrackWindow: ...  # noqa: D102
    def status(self) -> Status: ...  # noqa: D102
    def events(self) -> list[Event]: ...  # noqa: D102
    def parallel_query_counters(self) -> dict[str, int]: ...  # noqa: D102
    def _activity(self, seconds: int) -> dict[str, float]: ...
    def _quorum_fault(self) -> str | None: ...


def problem_of(cluster: Monitored, status: Status) -> str | None:
    """Returns why an open cluster cannot take commits, if it cannot."""
    return cluster._quorum_fault() if status.state == "open" else status.state  # noqa: SLF001 - made for this


def status_of(raw: dict[str, Any], drill: DrillReport | None = None) -> Status:
    """Converts the binding's dictionaries to a ``Status``."""
    return Status(
        **{
            **raw,
            "points": Points(**raw["points"]),
            "cache": CacheStatus(**raw["cache"]),
            "background": BackgroundStatus(**raw["background"]),
            "backup": None if raw["backup"] is None else BackupStatus(**raw["backup"], drill=drill),
            "restore": None if raw["restore"] is None else RestoreStatus(**raw["restore"]),
            "instances": tuple(
                InstanceStatus(**{**instance, "cache": CacheStatus(**instance["cache"])})
                for instance in raw["instances"]
            ),
            "discarded": tuple(raw["discarded"]),
            "nodes": tuple(NodeStatus(**node) for node in raw["nodes"]),
        }
    )


def size(count: float) -> str:
    """Formats a number of bytes with a binary unit."""
    for unit in _UNITS[:-1]:
        if count < 1024:
            return f"{count:.0f} {unit}" if unit == "B" else f"{count:.4g} {unit}"
        count /= 1024
    return f"{count:.4g} {_UNITS[-1]}"
