"""An embedded transactional database that implements Amazon Aurora's storage design.

```python
import aurora_engine as au

class Account(au.Row, key="id"):
    id: int
    owner: str

with au.open("data/bank") as db:
    accounts = db.create_table("accounts", Account, exist_ok=True)
    with db.transaction() as tx:
        tx.insert(accounts, Account(1, "Ann"))
    print(db.get(accounts, 1), tx.committed)
```
"""

from __future__ import annotations

from aurora_engine import _hooks, exceptions, faults  # noqa: F401 - importing _hooks registers them
from aurora_engine._engine import (
    Agg,
    AsyncSavepoint,
    AsyncTransaction,
    Commit,
    Expr,
    GroupBy,
    Index,
    RowIterator,
    Savepoint,
    Scan,
    Schema,
    SqlResult,
    SqlSession,
    Table,
    Transaction,
    View,
    __version__,
    coalesce,
    col,
    count,
    lit,
)
from aurora_engine._files.options import FileOptions
from aurora_engine._query.expressions import when
from aurora_engine._query.isolation import Isolation
from aurora_engine._query.partitions import Partition, Partitions
from aurora_engine._schema.constraints import Check, ForeignKey, auto, check, default, foreign_key, index, now
from aurora_engine._schema.keys import desc
from aurora_engine._schema.rows import Row, asdict, astuple, replace
from aurora_engine._schema.statistics import ColumnStatistics, TableStatistics
from aurora_engine._schema.types import (
    Float32,
    Float64,
    Instant,
    Int8,
    Int16,
    Int32,
    Int64,
    Json,
    precision,
    zoned,
)
from aurora_engine.aio import Aio
from aurora_engine.aio.change_log import AsyncChangeStream
from aurora_engine.aio.notifications import AsyncListener
from aurora_engine.aio.reads import AsyncScan, AsyncView
from aurora_engine.api import Cluster
from aurora_engine.api.drill import drill
from aurora_engine.api.drop import drop_cluster
from aurora_engine.api.open import open  # noqa: A004 - `au.open` is meant
from aurora_engine.api.restore import RestoredCluster, RestoreProof, restore
from aurora_engine.api.verify import verify
from aurora_engine.backup import (
    Backups,
    BackupSnapshot,
    BackupStatus,
    DrillReport,
    RestorePlan,
    RestoreStatus,
    TableDigest,
    TableProof,
    backups,
    copy_snapshot,
    explain_restore,
)
from aurora_engine.change_log import ChangeBatch, ChangeLog, ChangeStream, LoggedCommit, RowChange, TableChange
from aurora_engine.cluster.schema_editor import SchemaEditor
from aurora_engine.endpoints import Endpoint, Failover, Reader
from aurora_engine.exceptions import (
    AuroraError,
    BackupWarning,
    EnvironmentFault,
    OutcomeUnknown,
    Retryable,
    SqlError,
    UsageError,
)
from aurora_engine.history import Backtrack, BacktrackWindow, Change, Changes, Snapshot
from aurora_engine.notifications import Listener, Notification
from aurora_engine.replication.postgres.comparison import TableComparison
from aurora_engine.replication.state import RegionReplica, ReplicationStatus, SubscriptionStatus
from aurora_engine.server import Server
from aurora_engine.status import Event, InstanceStatus, NodeStatus, Status

__all__ = [
    "Agg",
    "Aio",
    "AsyncChangeStream",
    "AsyncListener",
    "AsyncSavepoint",
    "AsyncScan",
    "AsyncTransaction",
    "AsyncView",
    "AuroraError",
    "Backtrack",
    "BacktrackWindow",
    "BackupSnapshot",
    "BackupStatus",
    "BackupWarning",
    "Backups",
    "Change",
    "ChangeBatch",
    "ChangeLog",
    "ChangeStream",
    "Changes",
    "Check",
    "Cluster",
    "ColumnStatistics",
    "Commit",
    "DrillReport",
    "Endpoint",
    "EnvironmentFault",
    "Event",
    "Expr",
    "Failover",
    "FileOptions",
    "Float32",
    "Float64",
    "ForeignKey",
    "GroupBy",
    "Index",
    "InstanceStatus",
    "Instant",
    "Int8",
    "Int16",
    "Int32",
    "Int64",
    "Isolation",
    "Json",
    "Listener",
    "LoggedCommit",
    "NodeStatus",
    "Notification",
    "OutcomeUnknown",
    "Partition",
    "Partitions",
    "Reader",
    "RegionReplica",
    "ReplicationStatus",
    "RestorePlan",
    "RestoreProof",
    "RestoreStatus",
    "RestoredCluster",
    "Retryable",
    "Row",
    "RowChange",
    "RowIterator",
    "Savepoint",
    "Scan",
    "Schema",
    "SchemaEditor",
    "Server",
    "Snapshot",
    "SqlError",
    "SqlResult",
    "SqlSession",
    "Status",
    "SubscriptionStatus",
    "Table",
    "TableChange",
    "TableComparison",
    "TableDigest",
    "TableProof",
    "TableStatistics",
    "Transaction",
    "UsageError",
    "View",
    "__version__",
    "asdict",
    "astuple",
    "auto",
    "backups",
    "check",
    "coalesce",
    "col",
    "copy_snapshot",
    "count",
    "default",
    "desc",
    "drill",
    "drop_cluster",
    "exceptions",
    "explain_restore",
    "faults",
    "foreign_key",
    "index",
    "lit",
    "now",
    "open",
    "precision",
    "replace",
    "restore",
    "verify",
    "when",
    "zoned",
]
