"""What ``Cluster.status()`` returns: plain data with a readable ``repr``."""

from __future__ import annotations

import datetime as dt
from dataclasses import dataclass
from typing import Any, Protocol

from aurora_engine.backup import BackupStatus, DrillReport, RestoreStatus
from aurora_engine.history import BacktrackWindow

_UNITS = ("B", "KiB", "MiB", "GiB", "TiB")


@dataclass(frozen=True, slots=True)
class NodeStatus:
    """One storage node."""

    id: int
    """Its number, from 0."""
    az: str
    """Its Availability Zone."""
    path: str
    """Its directory."""
    device: int
    """The device it lies on: nodes of one device fail together."""
    state: str
    """``healthy``, ``repairing``, ``lost``, ``silent`` while its disk hangs, ``unreachable`` by an injected fault."""
    tail: bool
    """Whether it keeps the end of the log and no pages; see ``tails`` of ``open``."""
    bytes: int
    """Bytes of its layers and blobs."""
    layers: int
    """How many layers it reads from."""
    groups: int
    """How many groups of pages it has a copy of, or is to have: all, where there are six nodes."""
    draining: bool
    """Whether its copies are on their way to others of its zone; see ``drain_node``."""
    complete_to: int
    """The LSN up to which it has every record."""
    progress: float | None
    """How much of what its peers have it has, from 0 to 1, while it is made anew and filled; otherwise ``None``."""


@dataclass(frozen=True, slots=True)
class Points:
    """LSNs of the volume: ``read floor <= vdl <= vcl <= allocated <= lal``."""

    vdl: int
    """Durable: what read-only work sees."""
    vcl: int
    """Complete: every record up to it has its write quorum."""
    allocated: int
    """The newest LSN that was given out."""
    lal: int
    """The limit up to which LSNs may be given out."""
    floor: int
    """The oldest LSN that can still be read."""


@dataclass(frozen=True, slots=True)
class CacheStatus:
    """The buffer pool."""

    hits: int
    """Look-ups that found their page."""
    misses: int
    """Look-ups that asked storage."""
    prefetched: int
    """Pages that were fetched before a reader came to them, by all instances together."""
    bytes: int
    """Bytes of pages held."""
    bytes_max: int
    """The budget."""
    hit_ratio: float
    """Share of look-ups that found their page."""


@dataclass(frozen=True, slots=True)
class InstanceStatus:
    """The writer, or a replica."""

    name: str
    """Its name."""
    role: str
    """``writer``, ``replica``, ``fenced`` or ``crashed``."""
    tier: int
    """Its promotion tier: 0 is first."""
    instance_class: str
    """Its class; the larger, the larger its cache."""
    readable: int
    """What its readers see: everything up to this LSN."""
    lag_ms: float
    """The age of the oldest durable commit that it does not show."""
    lag_lsns: int
    """How many LSNs it is behind."""
    shown_ms_p50: float
    """From a commit's number to the moment at which this replica showed it, the middle of the latest 4096."""
    shown_ms_p99: float
    """The same for all but the slowest hundredth."""
    rejoins: int
    """How often it was too far behind, dropped its cache and went on from the newest change."""
    connections: int
    """Views and transactions open through its endpoints."""
    cache: CacheStatus
    """Its buffer pool."""


@dataclass(frozen=True, slots=True)
class Event:
    """One thing that happened to the cluster's instances or copies."""

    time: dt.datetime
    """When."""
    what: str
    """What: ``failover``, ``replica added``, ``node lost``, ``node repaired``, ``node repair failed``, ..."""
    who: str
    """The instance or node."""
    detail: str | None
    """More, in words."""
    took_s: float | None
    """How long it took; of a failover, for how long nobody could write; of a repair, since the node was lost."""


@dataclass(frozen=True, slots=True)
class BackgroundStatus:
    """Work in the background since the cluster was opened."""

    flushed_bytes: int
    """Bytes written to delta layers."""
    compacted_bytes: int
    """Bytes written by compaction."""
    scrubbed_bytes: int
    """Bytes read by scrub."""
    repaired_records: int
    """Records given to copies that lacked them."""
    mended_parts: int
    """Parts of layers, pages and blobs that were damaged, and have come from a peer."""
    budget_bytes_per_s: int
    """What compaction and scrub may move a second, over all nodes: ``background_bytes_per_s``."""
    repair_bytes_per_s: int
    """What repairs and moves of copies may."""
    repairs_pending: int
    """Copies of groups that are to be filled yet, those of the groups with the fewest healthy copies first."""
    moves_pending: int
    """Copies that are on their way from one node to another, or are to be: nodes were added, drained or lost."""
    segments_ahead: int
    """Segments that were added before anybody needed them."""
    last_error: str | None
    """The last thing that went wrong in the background."""


@dataclass(frozen=True, slots=True, repr=False)
class Status:
    """A cluster at one moment. ``print`` it."""

    cluster: str
    """The cluster's id."""
    path: str | None
    """Its directory; ``None`` in memory."""
    region: str
    """The one region it lives in."""
    state: str
    """``open``, or why not."""
    epoch: int
    """The volume epoch of this owner."""
    points: Points
    """The LSNs of the volume."""
    segments: int
    """Segments of the volume, released ones too."""
    segments_released: int
    """Those that nobody needs any more: they keep no data pages, and are filled again before the volume grows."""
    volume_bytes: int
    """The size of the volume: bytes of the segments that are not released."""
    segment_bytes: int
    """Bytes of a segment."""
    page_bytes: int
    """Bytes of a page."""
    nodes: tuple[NodeStatus, ...]
    """The storage nodes, six or more."""
    copies: dict[int, int]
    """How many groups have so many copies that are healthy, that is with everything that is durable: ``{6: 12}``."""
    devices: int
    """How many devices the copies really lie on."""
    fault_domains: str
    """What that means, in a sentence."""
    used_bytes: int
    """Bytes of one copy of the volume: layers, blobs, and records that are not yet in layers."""
    volume_bytes_max: int
    """The size that the volume may grow to, in whole segments."""
    change_records: int
    """Log records that a backtrack can take back."""
    log_bytes: int
    """Bytes of the hot logs that are not yet in layers."""
    cache: CacheStatus
    """The buffer pool."""
    instances: tuple[InstanceStatus, ...]
    """Writer and replicas, the writer first."""
    background: BackgroundStatus
    """Background work."""
    backup: BackupStatus | None
    """How the backup is doing; ``None`` is unprotected against the loss of every copy."""
    restore: RestoreStatus | None
    """How far the restore is that the cluster began with; ``None`` where it was complete when that was opened."""

    @property
    def missing(self) -> tuple[NodeStatus, ...]:
        """The nodes that hold nothing and acknowledge nothing."""
        return tuple(node for node in self.nodes if node.state == "lost")

    def __repr__(self) -> str:
        points, cache = self.points, self.cache
        released = f" ({self.segments_released:,} released)" if self.segments_released else ""
        lines = [
            f"cluster {self.cluster[:8]} in {self.path or 'memory'} (region {self.region}): {self.state}",
            f"  LSNs      vdl {points.vdl:,}  vcl {points.vcl:,}  allocated {points.allocated:,}  lal {points.lal:,}"
            f"  readable from {points.floor:,}  epoch {self.epoch}",
            f"  volume    {self.segments:,} segments of {size(self.segment_bytes)}{released},"
            f" pages of {size(self.page_bytes)}, {size(self.log_bytes)} in the log",
            f"  cache     {size(cache.bytes)} of {size(cache.bytes_max)}, hit ratio {cache.hit_ratio:.1%}",
            f"  copies    {self.fault_domains}",
            f"  backup    {self.backup or 'none: unprotected against the loss of every copy'}",
        ]
        if self.restore is not None:
            lines.append(f"  restore   {self.restore}")
        for instance in self.instances:
            behind = "" if instance.role == "writer" else f", {instance.lag_ms:.1f} ms behind"
            lines.append(
                f"  {instance.role:<8}  {instance.name} (tier {instance.tier}, {instance.instance_class})"
                f" shows {instance.readable:,}{behind}, {instance.connections} open"
            )
        width = max((len(f"{node.az} {node.path}") for node in self.nodes), default=0)
        for node in self.nodes:
            place = f"{node.az} {node.path}".ljust(width)
            filled = "" if node.progress is None else f", {node.progress:.0%} filled"
            tail = ", a tail" if node.tail else ""
            groups = "" if node.groups == self.segments else f", {node.groups:,} groups"
            draining = ", draining" if node.draining else ""
            lines.append(
                f"  node {node.id}    {place}  {node.state:<11}  {size(node.bytes):>10}"
                f" in {node.layers} layers, complete to {node.complete_to:,}{groups}{filled}{tail}{draining}"
            )
        return "\n".join(lines)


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


def status_of(raw: dict[str, Any], drill: DrillReport | None = None) -> Status:
    """The status that the engine reports as plain dictionaries."""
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
            "nodes": tuple(NodeStatus(**node) for node in raw["nodes"]),
        }
    )


def size(count: float) -> str:
    """A number of bytes for people."""
    for unit in _UNITS[:-1]:
        if count < 1024:
            return f"{count:.0f} {unit}" if unit == "B" else f"{count:.4g} {unit}"
        count /= 1024
    return f"{count:.4g} {_UNITS[-1]}"
