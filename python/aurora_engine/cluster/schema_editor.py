"""Schema changes inside a transaction."""

from __future__ import annotations

from aurora_engine import _engine
from aurora_engine.cluster.ddl import TableChanges
from aurora_engine.cluster.indexes import Indexing
from aurora_engine.cluster.tables import Scope, Tables


class SchemaEditor(Tables, TableChanges, Indexing):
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
