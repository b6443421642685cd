"""The databases, file systems and workloads whose power is cut."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Literal


@dataclass(frozen=True)
class FileSystem:
    kind: str
    mkfs: str
    """The arguments of ``mkfs``."""
    superblock: int
    """Its offset. A torn superblock cannot be mounted, so no cut tears that block."""
    mount: str = "defaults"
    needs_fsck: bool = False


# Lazy initialisation would fill the traces with writes of its own.
EXT4 = FileSystem("ext4", "-q -F -b 4096 -N 20000 -E nodiscard,lazy_itable_init=0,lazy_journal_init=0", 1024)
XFS = FileSystem("xfs", "-q -f -K", 0)
BTRFS = FileSystem("btrfs", "-q -f -K", 64 << 10, mount="nodiscard")


@dataclass(frozen=True)
class Scenario:
    name: str
    database: Literal["sqlite", "embedded", "serve", "up"] = "embedded"
    options: Mapping[str, Any] = field(default_factory=dict)
    """Further arguments of ``au.open``."""
    flags: tuple[str, ...] = ()
    """Further arguments of ``serve`` or ``up``."""
    file_system: FileSystem = EXT4
    has_node_disks: bool = False
    is_encrypted: bool = False

    recordings: int = 1
    """Each further recording starts from a cut of the one before, so that recovery is cut too."""
    writers: int = 4
    commits: int = 100
    """For each writer."""
    has_long_rows: bool = True
    operations: tuple[str, ...] = ()
    idle_s: float = 0
    """A pause before the close, for background work."""

    kills: int = 0
    """How often the workload is killed just before a sync. The next open then reads writes that are not durable."""
    error_rate: float = 0
    """The share of writes and flushes that fail once commits have begun."""
    loses_zone: bool = False
    """Each cut also destroys the first zone, and one more node if the nodes have their own disks."""

    must_share_flush: bool = False
    """Fail unless the WALs share a flush. That depends on the kernel, so the test could miss it unnoticed."""
    sabotage: Literal["synchronous off", "skip shared flush"] | None = None
    """Breaks durability on purpose. Such a scenario fails unless it loses a commit."""

    @property
    def disks(self) -> int:
        return 7 if self.has_node_disks else 1


_CONTROL = Scenario("control", writers=1, has_long_rows=False)
_CONTROLS = (
    replace(_CONTROL, name="control-sqlite", database="sqlite"),
    replace(_CONTROL, name="control-sqlite-unsynced", database="sqlite", sabotage="synchronous off"),
    replace(_CONTROL, name="control-unflushed", sabotage="skip shared flush"),
)
_PRODUCT = (
    Scenario("kills", recordings=2, kills=2, has_long_rows=False, must_share_flush=True),
    # The longest WAL would hide that a flush has missed the other two. The first zone's WAL is the one that is synced.
    Scenario("lost-zone", loses_zone=True, must_share_flush=True),
    Scenario("node-disks", has_node_disks=True, loses_zone=True, options={"recovery_wait": 0}),
    Scenario("one-wal", options={"wal": "shared", "tails": True}),
    Scenario("io-errors", error_rate=0.01, recordings=2),
    Scenario("history", operations=("load", "snapshot", "backtrack", "clone"), recordings=2),
    Scenario("encrypted", operations=("backup", "restore", "rekey"), is_encrypted=True, must_share_flush=True),
    Scenario("repair", operations=("rebuild", "lazy_restore"), idle_s=3),
    Scenario("serve", database="serve", writers=8, has_long_rows=False, must_share_flush=True),
    Scenario("distributed", database="up", flags=("--replicas", "0")),
    Scenario("xfs", file_system=XFS, recordings=2),
    Scenario("btrfs", file_system=BTRFS, recordings=2),
    Scenario("ext4-journal", file_system=replace(EXT4, mount="data=journal")),
    Scenario("ext4-writeback", file_system=replace(EXT4, mount="data=writeback")),
    Scenario("ext4-no-journal", file_system=replace(EXT4, mkfs=f"{EXT4.mkfs} -O ^has_journal", needs_fsck=True)),
)
CONTROLS = tuple(scenario.name for scenario in _CONTROLS)
SCENARIOS = {scenario.name: scenario for scenario in (*_CONTROLS, *_PRODUCT)}
