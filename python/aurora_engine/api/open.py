"""Opens a cluster, after validating its options."""

from __future__ import annotations

import contextlib
import datetime as dt
import logging
import os
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any, Literal

from aurora_engine import audit
from aurora_engine._engine import bounded, derived_backup_key
from aurora_engine._util.arguments import (
    MIB,
    REPLICAS_MAX,
    TIB,
    check_flag,
    check_number,
    check_path_or_memory,
    check_size,
    cluster_place,
    describe,
    invalid_option,
    node_directory,
    seconds_of,
)
from aurora_engine._util.wording import argument, worded
from aurora_engine.api import Cluster
from aurora_engine.api.drill import Drills
from aurora_engine.api.drill_space import DrillSpace, check_drill_directory, remove_killed_drills
from aurora_engine.backup import BYTES_PER_S, RETENTION_DAYS, Place, key_of, place_of, rest_of
from aurora_engine.backup import Key as BackupKey
from aurora_engine.cluster.instance_classes import instance
from aurora_engine.cluster.shared import Role, close_at_exit, shared_options
from aurora_engine.cluster.upgrade import upgrade_catalog
from aurora_engine.exceptions import InvalidOption
from aurora_engine.status.server import StatusServer

DETECTION = dt.timedelta(seconds=1)
"""The default delay before a crashed writer is replaced."""
DETECTION_MIN = dt.timedelta(milliseconds=10)
"""The shortest such delay. A healthy writer can be unresponsive for less than this."""


def open(  # noqa: A001 - `au.open` reads like the built-in it is modelled on
    path: str | os.PathLike[str] | None = None,
    *,
    memory: bool = False,
    create: bool = True,
    read_only: bool = False,
    shared: bool = False,
    role: Role | None = None,
    name: str | None = None,
    tier: int | None = None,
    writers: int | None = None,
    lease: dt.timedelta | float | None = None,
    timeout: dt.timedelta | float | None = None,
    tls: str | os.PathLike[str] | None = None,
    listen: str | None = None,
    direct_commits: bool = False,
    share_queries: bool = False,
    takeover: bool = False,
    audit_log: str | os.PathLike[str] | None = None,
    statement_stats: bool = True,
    private: bool = True,
    encryption_key: BackupKey | None = None,
    salvage: bool = False,
    recovery_wait: dt.timedelta | float | None = None,
    wal: Literal["zone", "shared"] | None = None,
    region: str | None = None,
    memory_bytes: int | None = None,
    cache_bytes: int | None = None,
    scan_cache_bytes: int | None = None,
    disk_cache_bytes: int | None = None,
    repack: bool = True,
    page_bytes: int | None = None,
    segment_bytes: int | None = None,
    tails: bool | None = None,
    window: dt.timedelta | None = None,
    nodes: Sequence[tuple[str, str | os.PathLike[str]]] | None = None,
    repair_across_zones: bool = False,
    replace_after: dt.timedelta | float | None = None,
    exclude_zone_after: dt.timedelta | float | None = None,
    background_bytes_per_s: int = 64 * MIB,
    repair_bytes_per_s: int = 2048 * MIB,
    parallel_query: Literal["off", "auto", "force"] = "auto",
    instance_class: str | None = None,
    replicas: int = 0,
    detection: dt.timedelta = DETECTION,
    conflict_bytes: int = 16 * MIB,
    transaction_spill_bytes: int | None = None,
    volume_bytes_max: int = 128 * TIB,
    backup: str | os.PathLike[str] | Literal[False] | None = None,
    backup_retention_days: int = RETENTION_DAYS,
    backup_key: BackupKey | None = None,
    backup_bytes_per_s: int = BYTES_PER_S,
    backup_interval: dt.timedelta | float | None = None,
    backup_drill: dt.timedelta | None = None,
    backup_drill_directory: str | os.PathLike[str] | None = None,
    restore_key: BackupKey | None = None,
    restore_url: str | os.PathLike[str] | None = None,
    restore_bytes_per_s: int | None = None,
) -> Cluster:
    """Opens the cluster in a directory or at a URL, and creates it if it does not exist.

    Args:
        path: The cluster's directory. It contains the six node directories, unless ``nodes`` places them elsewhere. A
            URL such as ``aurora://etcd-host:2379/shop`` opens a distributed cluster. ``":memory:"`` is refused.
        memory: Keep the cluster in memory instead. It runs the same code, and its data is lost at ``close()``.
        create: Create the cluster if the directory is missing or empty. If false, raise ``NotACluster`` instead.
        read_only: Do not take ownership of the volume, and reject writes. If another process has the cluster open,
            attach to it and see its commits. Otherwise keep writers out. A distributed cluster must be open in another
            process.
        shared: Share the cluster with other processes that also pass ``shared=True``. One of them owns the storage, and
            another takes over when it exits or dies. Ownership also moves to a server, and to a process that writes.
            The handle works in the child of a fork too.
        role: In a shared cluster: a ``"worker"`` reads and writes, and has no name. A ``"writer"`` does the same as a
            named instance. A ``"replica"`` only reads, may lag, and takes writes once it is promoted. The default is
            ``"writer"`` if ``name``, ``tier`` or ``writers`` is given, and ``"worker"`` otherwise.
        name: The name of a writer or replica. Defaults to ``writer-N`` or ``replica-N``.
        tier: Its promotion priority, from 0 (first) to 15, and 1 by default. Writers take over before replicas, and
            workers last. An interactive process comes after all of them, unless it has a ``tier`` or ``role="writer"``.
        writers: How many named writers a shared cluster admits, from 1 (the default) to 4.
        lease: How long a process of a shared cluster may be unresponsive, in seconds or as a ``timedelta``. Then it
            loses its locks, or, if it is the owner, the others raise ``OwnerUnavailable``. The writer of a distributed
            cluster may then be replaced. Defaults to 5 seconds, and is at least 0.5. A warning is logged if etcd
            raises it to its own minimum.
        timeout: How long to wait for a cluster that another process has open. Without it, only a shared open waits,
            up to 30 seconds for an owner that is starting, plus ``recovery_wait`` in a distributed cluster.
        tls: The directory with a distributed cluster's certificates. Defaults to the variable ``AURORA_TLS``.
        listen: The ``HOST:PORT`` at which the other processes of a distributed cluster reach this one while it is the
            owner. Defaults to any free port of the address from which it reaches etcd.
        direct_commits: In a distributed, shared cluster: send this process's commits to the six nodes itself, once the
            owner has numbered them. That takes traffic off the owner's network, and adds a hop to each commit.
        share_queries: In a distributed, shared cluster: divide this process's large queries among the replicas. Each
            merges the nodes' results for its share. It needs two replicas, and about 128 MB to scan.
        takeover: Terminate the process that has the directory open, wait for it to exit, then open the cluster. In a
            shared cluster: terminate an owner whenever it has been unresponsive for a ``lease``. In a distributed
            cluster: fence that process instead of terminating it.
        audit_log: A file to which this handle and its servers append JSON lines: logins, refused statements, changes of
            roles, grants and schemas, failovers, backtracks and snapshots.
        statement_stats: Count this handle's SQL statements for ``pg_stat_statements``.
        private: Let only this user read a new cluster and a new backup directory (modes 0700 and 0600). If false, the
            umask decides. Existing clusters and backups keep their modes.
        encryption_key: A 32-byte key, or a function that returns it. A new cluster is encrypted with it, and every
            later open needs it. Its backups are encrypted too, with ``backup_key`` or else with this key.
        salvage: Open a cluster that has lost too many nodes or WAL files to be sure of its newest commits. It opens
            with what is left, and a ``salvaged`` event says what was lost. Damaged files are kept. Add
            ``read_only=True`` to look first. It also skips ``recovery_wait``, and has no other effect on a cluster
            that opens without it. A distributed cluster cannot be looked at first. If it has lost more than three
            nodes, it needs an empty node for each missing one, and the old nodes become spares.
        recovery_wait: How long a recovery waits for absent nodes or unmounted disks when the nodes that are there have
            crashed, and so may have lost the end of their WALs. Defaults to 30 seconds. There is no wait after a clean
            close, or in a failover whose nodes kept running.
        wal: ``"zone"`` (the default) gives each zone its own WAL, so that no single file can lose a commit.
            ``"shared"`` keeps one WAL for all nodes on the cluster directory's disk: commits are faster, but damage to
            that WAL loses the newest ones. A writable open converts the cluster, and the choice is remembered.
        region: The region of a new cluster (``"local"`` by default), or the expected region of an existing one.
        memory_bytes: The memory budget of the engine in this process: at least 64 MiB, and twice the caches. Work that
            does not fit spills, waits or fails. Defaults to the available memory, but at least half of the machine's
            or of the cgroup's limit. If several open clusters name one, the least applies to all.
        cache_bytes: The most memory for the buffer pool, at least 4 MiB. The pool grows as it is used. Defaults to a
            quarter of ``memory_bytes`` less 16 MiB, and to at most 256 MiB for a replica. In a shared cluster the
            owner has the large pool, and other processes have at most 256 MiB. Once a pool of the default size
            has pages that have been idle for two minutes, those that writes add replace rarely used ones.
        scan_cache_bytes: The size of the storage nodes' scan cache, in addition to ``cache_bytes``. By default the scan
            cache borrows the unused part of the writer's buffer pool, and returns it as the pool grows.
        disk_cache_bytes: The most disk space for a temporary file of pages that the buffer pool keeps missing. Defaults
            to 8 GiB, and 0 turns it off. It grows to at most a tenth of the free space.
        repack: Rewrite rows that a parallel query had to read whole as column runs, in the background. Later queries
            then read only their columns.
        page_bytes: The page size of a new volume: 16, 32 (the default) or 64 KiB.
        segment_bytes: The segment size of a new volume. Defaults to 10 GiB. Smaller values are for tests.
        tails: Give a new volume one full copy and one log-only copy (Aurora's tail segment) per zone. A log-only copy
            stores recent log records and no pages. Commits are equally durable in about half the space, but three nodes
            serve reads and scans instead of six. Defaults to ``False``. The choice is fixed at creation and can be
            omitted later.
        window: How long old versions are kept for time travel: 24 hours by default, and up to 72.
        nodes: The Availability Zone and directory of each storage node. Give two per zone, ideally on six disks. With
            more nodes, up to 60, each stores part of the volume. Relative directories are resolved against ``path``.
            The list must match or be omitted later; ``add_node``, ``drain_node`` and ``remove_node`` change it.
        repair_across_zones: If a node stays unreachable and its zone has no spare, let a spare node in another zone
            hold its copies until the zone has one. Writes then survive the loss of two nodes again, but not the loss of
            the zone with three copies; losing that zone and one more node can lose a commit. ``status().fault_domains``
            reports this state.
        replace_after: How long a node may be unreachable before a spare node gets its copies. Defaults to 60 seconds.
        exclude_zone_after: How long a whole zone may be unreachable before it leaves the quorum. Writes then need three
            of the other four copies, and so survive the loss of one more node. Defaults to 10 minutes. A distributed
            cluster does this only if it has never had more than six nodes.
        background_bytes_per_s: The I/O rate limit for compaction and scrubbing. In a distributed cluster it applies to
            each node.
        repair_bytes_per_s: The rate limit for filling copies that are lost, behind, or moving to another node. A lower
            limit disturbs commits less, but leaves a copy missing for longer. Commits are least affected at 128 MiB or
            less. In a distributed cluster, it applies to each storage server.
        parallel_query: Whether queries run on the storage nodes: never, when it is cheaper, or always.
        instance_class: An instance class such as ``db.r6g.large``. ``cache_bytes`` then defaults to three quarters of
            its memory, unless ``memory_bytes`` is given. The ``db.t2`` and ``db.t3`` families do not support parallel
            query.
        replicas: The minimum number of replicas, up to 15. Missing replicas are added until the cluster closes. Use
            ``Cluster.add_replica`` for a permanent one.
        detection: How long after a writer crash a replica takes over: 1 second by default, and at least 10 ms.
        conflict_bytes: The memory budget for tracking keys that changed since the oldest open transaction began. When
            it is exceeded, old transactions find conflicts by comparing rows, which is slower.
        transaction_spill_bytes: The size at which a transaction's changes move from memory to a temporary file. The
            default is 32 MiB. A value above 128 MiB counts as 128 MiB.
        volume_bytes_max: The maximum volume size, at most 128 TiB. Writes that need more raise ``VolumeFull``. The
            limit applies until the cluster closes.
        backup: The destination of a continuous backup: a directory or ``s3://bucket/prefix``. Commits never wait for
            the backup. The cluster stores the location, retention, rate and interval, and uses them at later opens
            until you pass ``False``. A backup that does not work issues a ``BackupWarning``.
        backup_retention_days: The number of days for which every commit can be restored, from 1 to 35.
        backup_key: The backup's 32-byte encryption key, or a function that returns it. It is not stored: pass it at
            every open, or the backup pauses.
        backup_bytes_per_s: The upload rate limit for base backups.
        backup_interval: The pause between two uploads, in seconds or as a ``timedelta``: 0.1 seconds to 24 hours.
            Defaults to one second. A longer pause makes fewer requests, and the backup lags by that much more.
        backup_drill: The interval between restore drills. A drill restores the backup into a temporary directory and
            compares every row with the cluster; see ``drill``. Each drill is logged as an event, and the latest report
            is in ``status().backup.drill``.
        backup_drill_directory: Where those temporary directories go. Defaults to the cluster's directory, to its parent
            with ``read_only``, to memory for a cluster in memory, and to the temporary directory for a distributed
            one. A drill fails instead of using more than half of the free disk space.
        restore_key: For an unfinished restore into this directory (see ``status().restore``): the encryption key of the
            source backup, or a function that returns it.
        restore_url: For an unfinished restore: the new location of the source backup, if it has moved.
        restore_bytes_per_s: For an unfinished restore: the background download rate limit. Unlimited by default.

    Raises:
        InvalidOption: An option has an invalid value, or the encryption key is wrong or missing.
        NotACluster, NewerFormat, RegionMismatch: The directory has no cluster, a newer format or another region.
        AlreadyOpen: The directory is already open, and not both opens are shared.
        ClusterUnreachable: The etcd of a distributed cluster does not answer, or too few nodes run to create it.
        OwnerUnavailable: The process that owns the cluster does not answer.
        RestoreIncomplete: A restore is unfinished, and data that is needed to open the cluster cannot be fetched.
        QuorumLost, ReadOnlyCluster, DiskFull, Corrupt: The storage is not usable. The message has the details.
    """
    check_path_or_memory("open", path, memory=memory)
    where, remote = cluster_place(path, tls, lease, listen)
    directory = None if remote else where
    cluster_class = None if instance_class is None else instance(instance_class)
    if parallel_query not in ("off", "auto", "force"):
        raise invalid_option("parallel_query", '"off", "auto" or "force"', parallel_query)
    cache_bytes = cluster_class.cache_bytes if cluster_class and cache_bytes is memory_bytes is None else cache_bytes
    for option, size in (
        ("cache_bytes", cache_bytes), ("page_bytes", page_bytes), ("segment_bytes", segment_bytes),
        ("background_bytes_per_s", background_bytes_per_s), ("conflict_bytes", conflict_bytes),
        ("backup_bytes_per_s", backup_bytes_per_s), ("restore_bytes_per_s", restore_bytes_per_s),
        ("volume_bytes_max", volume_bytes_max), ("scan_cache_bytes", scan_cache_bytes),
        ("repair_bytes_per_s", repair_bytes_per_s), ("disk_cache_bytes", disk_cache_bytes),
        ("memory_bytes", memory_bytes), ("transaction_spill_bytes", transaction_spill_bytes),
    ):  # fmt: skip
        check_size(option, size)
    for option, flag in (
        ("tails", False if tails is None else tails), ("private", private), ("salvage", salvage), ("repack", repack),
        ("repair_across_zones", repair_across_zones), ("shared", shared),
        ("statement_stats", statement_stats),
    ):  # fmt: skip
        check_flag(option, flag)
    if wal not in (None, "zone", "shared"):
        raise invalid_option("wal", '"zone" or "shared"', repr(wal))
    if window is not None and not isinstance(window, dt.timedelta):
        raise invalid_option("window", "a datetime.timedelta", window)
    _check_replicas(replicas, detection, shared=shared)
    sharing = shared_options(
        shared=shared, role=role, name=name, tier=tier, writers=writers, lease=None if remote else lease,
        direct_commits=direct_commits, share_queries=share_queries, is_distributed=remote is not None,
    )  # fmt: skip
    _check_drill(backup_drill)
    drill_directory = check_drill_directory(backup_drill_directory)
    placed = None if nodes is None else _placements(directory, nodes)
    url = None if backup is False else backup
    place = place_of(url, backup_retention_days, backup_key, backup_bytes_per_s, backup_interval)
    audit.check(audit_log, directory)
    cluster = Cluster(
        where,
        remote=remote,
        replace_after_s=None if replace_after is None else seconds_of("replace_after", replace_after),
        narrow_after_s=None if exclude_zone_after is None else seconds_of("exclude_zone_after", exclude_zone_after),
        recovery_wait_s=None if recovery_wait is None else seconds_of("recovery_wait", recovery_wait),
        create=create,
        read_only=read_only,
        shared=sharing,
        timeout_s=None if timeout is None else seconds_of("timeout", timeout),
        takeover=takeover,
        private=private,
        encryption_key=key_of(encryption_key, "encryption_key"),
        salvage=salvage,
        shared_wal=None if wal is None else wal == "shared",
        region=region,
        memory_bytes=memory_bytes,
        cache_bytes=cache_bytes,
        scan_cache_bytes=scan_cache_bytes,
        disk_cache_bytes=disk_cache_bytes,
        repack=repack,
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
        transaction_spill_bytes=transaction_spill_bytes,
        volume_bytes_max=volume_bytes_max,
        backup=place,
        backup_off=backup is False,
        restore_rest=rest_of(restore_url, restore_key),
        restore_bytes_per_s=restore_bytes_per_s,
    )
    cluster.set_parallel_query(parallel_query, instance_class)
    if placed is not None:
        there = [(node.az, node.path) for node in cluster.status().nodes]
        if _resolved(directory, there) != _resolved(directory, placed):
            cluster.close()
            raise invalid_option("nodes", f"None or the cluster's current nodes {there}", placed)
    try:
        cluster._set_recording(audit_log, statement_stats=statement_stats)  # noqa: SLF001
        # Another process of a shared cluster may be running its drill.
        if directory is not None and not read_only and (not shared or len(cluster.instances) == 1):
            remove_killed_drills(Path(directory))
        _start_drills(cluster, place, backup_drill, DrillSpace.choose(drill_directory, where, read_only=read_only))
        cluster._watch_backup()  # noqa: SLF001
        _log_raised_lease(cluster)
        if not read_only:
            is_named = sharing is not None and sharing[0] != "worker"
            # Workers are many and short-lived, so they leave it to the process that has opened the cluster first.
            upgrade_catalog(cluster, only_as_owner=not is_named)
            cluster._start_following(is_named=is_named, only_as_owner=True)  # noqa: SLF001
            cluster._watch_subscriptions()  # noqa: SLF001
    except BaseException:
        # The warning may have been turned into an error.
        cluster.close()
        raise
    if shared or remote:
        close_at_exit(cluster)
    elif directory is not None and not read_only:
        # The cluster also works in a directory that cannot hold a socket.
        with contextlib.suppress(OSError):
            cluster._status_server = StatusServer(cluster, Path(directory))  # noqa: SLF001
    return cluster


def _log_raised_lease(cluster: Cluster) -> None:
    if raised := cluster._raised_lease():  # noqa: SLF001
        logging.getLogger("aurora_engine").warning("%s", raised)


def _check_replicas(replicas: int, detection: dt.timedelta, *, shared: bool) -> None:
    if not isinstance(detection, dt.timedelta) or detection < DETECTION_MIN:
        raise invalid_option("detection", f"a datetime.timedelta of at least {DETECTION_MIN}", repr(detection))
    check_number("replicas", replicas, 0, REPLICAS_MAX)
    if shared and replicas:
        message = 'a replica of a shared cluster is a process of its own; open it there with role="replica"'
        raise InvalidOption(message, option="replicas", expected="0 with shared=True", got=str(replicas))


def _check_drill(every: object) -> None:
    if every is not None and (not isinstance(every, dt.timedelta) or every <= dt.timedelta()):
        raise invalid_option("backup_drill", "a datetime.timedelta above 0", repr(every))


def _start_drills(cluster: Cluster, place: Place, every: dt.timedelta | None, space: DrillSpace) -> None:
    if every is None:
        return
    status = cluster.status()
    if status.backup is None:
        message = worded("option backup_drill requires a backup; also pass ", argument("backup"))
        raise InvalidOption(message, option="backup_drill", expected="backup=", got="none")
    # A paused backup makes no requests.
    if status.backup.state != "paused":
        # The status has a directory as an absolute path, but omits the password of a URL.
        url = place[0] if place[0].startswith("s3://") else status.backup.url
        cluster._drills = Drills(cluster, url, place[2] or derived_backup_key(cluster), every, space)  # noqa: SLF001


def _placements(directory: str | None, nodes: Any) -> list[tuple[str, str]]:
    """The nodes as pairs of zone and directory."""
    if not isinstance(nodes, Iterable):
        raise TypeError(f"option nodes: expected a list of (zone, directory) pairs, got {describe(nodes)}")
    placed = []
    for node in bounded("nodes", nodes):
        pair = node if isinstance(node, (tuple, list)) else ()
        if len(pair) != 2 or not isinstance(pair[0], str) or not isinstance(pair[1], (str, os.PathLike)):
            raise invalid_option("nodes", '(zone, directory) pairs such as ("az1", "/disk1")', repr(node))
        placed.append((pair[0], node_directory("nodes", directory, pair[1])))
    return placed


def _resolved(directory: str | None, nodes: list[tuple[str, str]]) -> list[tuple[str, str]]:
    return [(az, os.path.realpath(Path(directory or "") / path)) for az, path in nodes]
