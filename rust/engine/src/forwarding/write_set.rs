//! A transaction as it travels from a follower to the sequencer.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, ObjectId, Value, wire};
use aurora_proto::Volume;
use serde::{Deserialize, Serialize};

use crate::engine::Engine;
use crate::engine::feed::StoredTable;
use crate::error::{Attempt, EngineError};
use crate::forwarding::journal::SentJournal;
use crate::lock_wait::TxnId;
use crate::schema::table::{Table, schema_changed};
use crate::txn::conflicts::KeyMove;
use crate::txn::drafts::Draft;
use crate::txn::{Applied, Isolation, Row, Txn, Write, value_weight};

/// Identifies one commit of a follower, so that its outcome can be queried after a disconnect [17].
///
/// A follower has numbered slots, each with at most one commit in flight. The sequencer stores the commit's time under
/// the session and slot, in the commit's own MTR. So the commit has happened if the stored time is later than
/// `after_us`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CommitId {
    /// A random id that is unique to the follower.
    pub session: u64,
    /// The slot.
    pub slot: u32,
    /// The time of the last commit of that slot; 0 before the first.
    pub after_us: i64,
}

impl CommitId {
    pub(crate) fn token(&self) -> String {
        format!("\0{:016x}.{:x}", self.session, self.slot)
    }
}

/// Identifies one definition of a table across processes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TableRef {
    pub(crate) id: ObjectId,
    name: String,
    since: Lsn,
}

impl TableRef {
    /// The reference to this definition.
    pub fn of(table: &Table) -> TableRef {
        TableRef {
            id: table.id,
            name: table.name.clone(),
            since: table.since,
        }
    }
}

impl<V: Volume> Engine<V> {
    /// Returns the latest definition of a table. Fails with `SchemaChanged` if the table was altered after the
    /// reference was made.
    pub fn resolve(&self, table: &TableRef) -> Attempt<Arc<Table>> {
        let live = self.names.read().live.get(&table.id).cloned();
        let head = live.map_or_else(|| self.latest_table_named(&table.name), Ok)?;
        if (head.id, head.since) == (table.id, table.since) {
            return Ok(head);
        }
        let mut error = schema_changed(&head, head.since);
        if let EngineError::SchemaChanged { since, .. } = &mut error {
            *since = table.since;
        }
        Err(error.into())
    }
}

/// The changes of a transaction, and at SERIALIZABLE what it has read.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WriteSet {
    pub(crate) txn: TxnId,
    pub(crate) isolation: Isolation,
    pub(crate) snapshot: Lsn,
    /// The follower has validated the transaction against every commit up to this LSN.
    pub(crate) validated: Lsn,
    pub(super) rows: Vec<ListedTable>,
    /// Whether the rows are in temporary files. If so, `rows` is empty, and they follow in later messages.
    pub(crate) is_spilled: bool,
    pub(crate) drafts: Vec<Draft<StoredTable>>,
    pub(crate) scratch: Vec<String>,
    pub(crate) applied: Option<Box<Applied>>,
    pub(crate) read_tables: BTreeSet<ObjectId>,
    pub(crate) read_keys: Vec<u64>,
    pub(crate) read_ranges: Vec<ReadRange>,
    pub(crate) has_ignored_foreign_keys: bool,
    pub(crate) number: Option<i64>,
    pub(crate) rekeyed: Vec<KeyMove>,
    pub(super) journal: SentJournal,
}

pub(super) type ListedTable = (TableRef, Vec<RowWrite>);

/// Collects the transaction's row changes. Entries of existing indexes are omitted, because the sequencer derives them
/// from the rows.
fn list_rows(txn: &Txn) -> Vec<ListedTable> {
    let row = |(key, write): (&KeyBuf, &Write)| RowWrite {
        key: KeyBuf::from_slice(key),
        change: RowChange::of(write.clone()),
    };
    let tables = txn.writes.applied_tables().filter(|_| !txn.is_spilled());
    let rows_of = |id| txn.writes.of(id).map(row).collect();
    Vec::from_iter(tables.map(|table| (TableRef::of(table), rows_of(table.id))))
}

/// A range that was read: (table or index, inclusive lower bound, exclusive upper bound).
pub(crate) type ReadRange = (ObjectId, Option<Vec<u8>>, Option<Vec<u8>>);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct RowWrite {
    #[serde(with = "wire::bytes")]
    pub key: KeyBuf,
    pub change: RowChange,
}

/// A [`Write`] on the wire.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum RowChange {
    PutEncoded {
        #[serde(with = "wire::bytes")]
        row: Vec<u8>,
        new: bool,
    },
    Put {
        values: Vec<Value>,
        new: bool,
    },
    Update {
        changes: Vec<(u16, Value)>,
        spill: Vec<u16>,
    },
    Delete,
}

impl WriteSet {
    /// The follower's transaction.
    pub fn txn(&self) -> TxnId {
        self.txn
    }

    /// Whether the transaction has locked any table for a schema change.
    pub fn has_drafts(&self) -> bool {
        !self.drafts.is_empty()
    }

    /// Whether the transaction's rows or its journal follow in later messages.
    pub fn is_spilled(&self) -> bool {
        self.is_spilled || self.journal.is_large
    }

    /// Whether the write set is spilled, or has at least `size` rows or at least `size` KiB.
    pub fn reaches(&self, size: usize) -> bool {
        let (mut rows, mut bytes) = (0, 0);
        self.is_spilled
            || self.rows.iter().flat_map(|(_, of)| of).any(|row| {
                (rows, bytes) = (rows + 1, bytes + row.change.bytes());
                rows.max(bytes >> 10) >= size
            })
    }

    pub(crate) fn of(txn: &Txn, validated: Lsn) -> WriteSet {
        let stored = |draft: &Draft| {
            let Ok(stored) = draft.convert(|table| Ok::<_, Infallible>(StoredTable::of(table)));
            stored
        };
        let (read_keys, ranges) = txn
            .reads
            .as_ref()
            .map(|reads| reads.list())
            .unwrap_or_default();
        let bound = |key: Option<KeyBuf>| key.map(KeyBuf::into_vec);
        let ranges = ranges.into_iter();
        WriteSet {
            txn: txn.id(),
            isolation: txn.isolation,
            snapshot: txn.snapshot(),
            validated,
            rows: list_rows(txn),
            is_spilled: txn.is_spilled(),
            drafts: txn.writes.drafts.iter().map(stored).collect(),
            scratch: txn.writes.scratch.clone(),
            applied: txn.applied.clone(),
            number: txn.number,
            rekeyed: txn.rekeyed.clone(),
            journal: SentJournal::of(&txn.writes),
            has_ignored_foreign_keys: txn.deferred.has_ignored_foreign_keys,
            read_tables: txn
                .reads
                .as_ref()
                .map(|reads| reads.tables())
                .unwrap_or_default(),
            read_keys,
            read_ranges: ranges
                .map(|range| (range.table.id, bound(range.low), bound(range.high)))
                .collect(),
        }
    }
}

impl RowChange {
    pub fn bytes(&self) -> usize {
        match self {
            RowChange::PutEncoded { row, .. } => row.len(),
            RowChange::Put { values, .. } => values.iter().map(value_weight).sum(),
            RowChange::Update { changes, .. } => {
                changes.iter().map(|(_, value)| value_weight(value)).sum()
            }
            RowChange::Delete => 0,
        }
    }

    pub fn of(write: Write) -> RowChange {
        match write {
            Write::Put {
                row: Row::Inline(row),
                new,
            } => RowChange::PutEncoded { row, new },
            Write::Put {
                row: Row::Overflowing { values, .. },
                new,
            } => RowChange::Put { values, new },
            Write::Update { changes, spill } => RowChange::Update {
                changes,
                spill: spill.into_vec(),
            },
            Write::Delete => RowChange::Delete,
        }
    }
}
