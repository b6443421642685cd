"""Schema changes inside a transaction."""

from __future__ import annotations

from aurora_engine import _engine
from aurora_engine.cluster.ddl import TableChanges
from aurora_engine.cluster.indexes import IndexChanges
from aurora_engine.cluster.objects import ObjectChanges
from aurora_engine.cluster.tables import Scope, TableAccess


class SchemaEditor(TableAccess, TableChanges, IndexChanges, ObjectChanges):
    """``tx.schema``: the schema methods of ``Cluster``, as a part of one transaction.

    Others see the changes when the transaction commits, and a rollback leaves nothing. Unlike the cluster's methods,
    each waits for the transactions that write to its table, and keeps new writers waiting until the transaction ends.
    Readers never wait. Handles stay valid after the commit.
    """

    def __init__(self, tx: _engine.Transaction) -> None:
        self._tx = tx

    @property
    def _scope(self) -> Scope:
        return self._tx

    def tables(self) -> list[str]:
        """Returns the names of the tables that the transaction sees."""
        return _engine.table_names(self._tx)
