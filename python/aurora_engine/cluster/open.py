"""Opening a cluster: its options, checked before anything is touched."""

from __future__ import annotations

import contextlib
import datetime as dt
import os
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Literal

from aurora_engine._util.arguments import MIB, REPLICAS_MAX, TIB, check_flag, check_size, invalid_option
from aurora_engine.backup import BYTES_PER_S, RETENTION_DAYS, place_of, rest_of
from aurora_engine.backup import Key as BackupKey
from aurora_engine.cluster import Cluster
from aurora_engine.cluster.drill import Drills
from aurora_engine.cluster.instance_classes import instance
from aurora_engine.exceptions import InvalidOption
from aurora_engine.status.server import StatusServer

DETECTION = dt.timedelta(seconds=1)
"""A writer that has crashed is waited for so long."""
DETECTION_MIN = dt.timedelta(milliseconds=10)
"""A shorter silence happens to the living."""


def open(  # noqa: A001 - `au.open` reads like the built-in it is modelled on
    path: str | os.PathLike[str] | None = None,
    *,
    memory: bool = False,
    create: bool = True,
    read_only: bool = False,
    takeover: bool = False,
    region: str | None = None,
    cache_bytes: int | None = None,
    scan_cache_bytes: int | None = None,
    page_bytes: int | None = None,
    segment_bytes: int | None = None,
    tails: bool | None = None,
    window: dt.timedelta | None = None,
    nodes: Sequence[tuple[str, str | os.PathLike[str]]] | None = None,
    repair_across_zones: bool = False,
    background_bytes_per_s: int = 64 * MIB,
    repair_bytes_per_s: int = 2048 * MIB,
    parallel_query: Literal["off", "auto", "force"] = "auto",
    instance_class: str | None = None,
    replicas: int = 0,
    detection: dt.timedelta = DETECTION,
    conflict_bytes: int = 16 * MIB,
    volume_bytes_max: int = 128 * TIB,
    backup: str | os.PathLike[str] | None = None,
    backup_retention_days: int = RETENTION_DAYS,
    backup_key: BackupKey | None = None,
    backup_bytes_per_s: int = BYTES_PER_S,
    backup_drill: dt.timedelta | None = None,
    restore_key: BackupKey | None = None,
    restore_url: str | os.PathLike[str] | None = None,
    restore_bytes_per_s: int | None = None,
) -> Cluster:
    """Opens the cluster in a directory, and makes it there if there is none.

    Args:
        path: The cluster's directory. Six node directories lie below it unless ``nodes`` says otherwise.
        memory: Keep everything in memory instead: the same code, gone at ``close()``.
        create: Make the cluster if the directory is missing or empty; otherwise raise ``NotACluster``.
        read_only: Take no ownership of the volume and refuse writes.
        takeover: End the process that has the directory open, wait for it to be gone, and open it.
        region: The region the cluster is made in, or is expected to be in.
        cache_bytes: Budget of the buffer pool, 256 MiB by default.
        scan_cache_bytes: Budget for what the storage nodes keep of scanned tables, beside ``cache_bytes``. By default
            they have what the writer's buffer pool does not use of that, and give it back as the pool grows.
        page_bytes: Page size of a new volume: 16, 32 (the default) or 64 KiB.
        segment_bytes: Segment size of a new volume, 10 GiB by default.
        tails: Make a new volume with three full copies and three tails, one of each in a zone: a tail keeps the end of
            the log and no pages. What was committed is as safe, with about half the bytes; three nodes serve reads and
            scans instead of six. ``False`` by default, fixed when the cluster is made, and need not be given again.
        window: How far back older versions are kept for ``view(at=...)``.
        nodes: Availability Zone and directory of each node, two per zone: put them on six disks. With more, up to 60,
            each has a part. A relative directory is one below ``path``. They need not be given again; ``add_node``,
            ``drain_node`` and ``remove_node`` change them.
        repair_across_zones: Where a node is away for long and its zone has no other, a spare node of another zone takes
            its copies until it has. Writes then bear the loss of two nodes again, but not that of the zone with three
            copies, and with one node more a commit may be lost. ``status().fault_domains`` says so.
        background_bytes_per_s: What compaction and scrub may read and write per second.
        repair_bytes_per_s: What may be moved per second to copies that are filled: lost ones, those that are behind,
            those that go to another node. The lower, the less commits feel it, and the longer a copy is missing.
        parallel_query: Whether the storage nodes run queries: never, when it pays, or always.
        instance_class: What the instance is, such as ``db.r6g.large``: it gives ``cache_bytes`` unless that is given,
            and ``db.t2`` and ``db.t3`` run no parallel query.
        replicas: How many replicas there are at least, up to 15. Those that the cluster lacks are added for as long as
            it is open; one that stays is made by ``Cluster.add_replica``.
        detection: So long after the writer has crashed, a replica takes its place.
        conflict_bytes: Budget for remembering which keys were changed since the oldest transaction began; over it, old
            transactions that write get ``SnapshotTooOld``.
        volume_bytes_max: The volume is not to become larger than this, nor than 128 TiB: writes that need more raise
            ``VolumeFull``. It holds for as long as the cluster is open.
        backup: Where the cluster is backed up continuously: a directory, or ``s3://bucket/prefix``. The object store is
            never waited for: what goes wrong there is in ``status().backup`` and in the events.
        backup_retention_days: For how many days every commit can be restored, 1 to 35.
        backup_key: 32 bytes with which the backup is encrypted, or a function that gives them.
        backup_bytes_per_s: What the upload of a base may use.
        backup_drill: How often the backup is restored into a temporary directory, every row read and compared with the
            cluster's; see ``drill``. The last report is in ``status().backup.drill``, and each is an event.
        restore_key: Where a restore into this directory is not complete yet (``status().restore``): the key of the
            encrypted backup that it comes from, or a function that gives it.
        restore_url: Where that backup lies by now, if not where it lay.
        restore_bytes_per_s: What the rest of it may use in the background; as much as there is by default.

    Raises:
        RestoreIncomplete: a restore into this directory is not complete, and what opening reads cannot be had.
        InvalidOption, NotACluster, NewerFormat, AlreadyOpen, RegionMismatch, QuorumLost, ReadOnlyCluster, DiskFull,
        Corrupt: each says what was expected and what is there.
    """
    if memory == (path is not None):
        raise InvalidOption(
            "open: expected a path or memory=True, got " + ("both" if memory else "neither"),
            option="path", expected="a path or memory=True", got="both" if memory else "neither",
        )  # fmt: skip
    directory = None if path is None else os.fsdecode(path)
    if directory == "":
        raise invalid_option("path", "a directory", "an empty one")
    cluster_class = None if instance_class is None else instance(instance_class)
    if parallel_query not in ("off", "auto", "force"):
        raise invalid_option("parallel_query", '"off", "auto" or "force"', parallel_query)
    if cache_bytes is None:
        cache_bytes = 256 * MIB if cluster_class is None else cluster_class.cache_bytes
    for option, size in (
        ("cache_bytes", cache_bytes), ("page_bytes", page_bytes), ("segment_bytes", segment_bytes),
        ("background_bytes_per_s", background_bytes_per_s), ("conflict_bytes", conflict_bytes),
        ("backup_bytes_per_s", backup_bytes_per_s), ("restore_bytes_per_s", restore_bytes_per_s),
        ("volume_bytes_max", volume_bytes_max), ("scan_cache_bytes", scan_cache_bytes),
        ("repair_bytes_per_s", repair_bytes_per_s),
    ):  # fmt: skip
        check_size(option, size)
    check_flag("tails", False if tails is None else tails)
    check_flag("repair_across_zones", repair_across_zones)
    if window is not None and not isinstance(window, dt.timedelta):
        raise invalid_option("window", "a datetime.timedelta", window)
    if not isinstance(detection, dt.timedelta) or detection < DETECTION_MIN:
        raise invalid_option("detection", f"a datetime.timedelta of at least {DETECTION_MIN}", repr(detection))
    if not isinstance(replicas, int) or isinstance(replicas, bool) or not 0 <= replicas <= REPLICAS_MAX:
        raise invalid_option("replicas", f"0 to {REPLICAS_MAX}", repr(replicas))
    _check_drill(backup_drill, backup)
    placed = None if nodes is None else _placements(nodes)
    place = place_of(backup, backup_retention_days, backup_key, backup_bytes_per_s)
    cluster = Cluster(
        directory,
        create=create,
        read_only=read_only,
        takeover=takeover,
        region=region,
        cache_bytes=cache_bytes,
        scan_cache_bytes=scan_cache_bytes,
        page_bytes=page_bytes,
        segment_bytes=segment_bytes,
        tails=tails,
        window_s=None if window is None else window.total_seconds(),
        nodes=placed,
        repair_across_zones=repair_across_zones,
        background_bytes_per_s=background_bytes_per_s,
        repair_bytes_per_s=repair_bytes_per_s,
        replicas=replicas,
        detection_s=detection.total_seconds(),
        conflict_bytes=conflict_bytes,
        volume_bytes_max=volume_bytes_max,
        backup=place,
        restore_rest=rest_of(restore_url, restore_key),
        restore_bytes_per_s=restore_bytes_per_s,
    )
    cluster.set_parallel_query(parallel_query, instance_class)
    if placed is not None:
        there = [(node.az, node.path) for node in cluster.status().nodes]
        if _resolved(directory, there) != _resolved(directory, placed):
            cluster.close()
            raise invalid_option("nodes", f"{there}, which the cluster has by now, or None", placed)
    if backup_drill is not None and place is not None:
        cluster._drills = Drills(cluster, place[0], place[2], backup_drill)  # noqa: SLF001
    if directory is not None and not read_only:
        # The cluster also works in a directory that cannot hold a socket.
        with contextlib.suppress(OSError):
            cluster._status_server = StatusServer(cluster, Path(directory))  # noqa: SLF001
    return cluster


def _check_drill(every: object, backup: object) -> None:
    if every is None:
        return
    if not isinstance(every, dt.timedelta) or every <= dt.timedelta():
        raise invalid_option("backup_drill", "a datetime.timedelta above 0", repr(every))
    if backup is None:
        raise invalid_option("backup_drill", "backup= beside it", "none")


def _placements(nodes: Any) -> list[tuple[str, str]]:
    """The nodes as pairs of zone and directory."""
    placed = []
    for node in nodes:
        pair = node if isinstance(node, (tuple, list)) else ()
        if len(pair) != 2 or not isinstance(pair[0], str) or not isinstance(pair[1], (str, os.PathLike)):
            raise invalid_option("nodes", 'pairs of zone and directory, as ("az1", "/disk1")', repr(node))
        placed.append((pair[0], os.fspath(pair[1])))
    return placed


def _resolved(directory: str | None, nodes: list[tuple[str, str]]) -> list[tuple[str, str]]:
    return [(az, os.path.realpath(Path(directory or "") / path)) for az, path in nodes]
